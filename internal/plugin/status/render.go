package status

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// maxCauses limits the causes, so that the figures below them stay on the screen while many things are wrong.
const maxCauses = 3

// screenLines is the height that the status keeps to, unless its problems or its first warning need more.
const screenLines = 30

// Render writes the verdict and the worst causes, and then the figures. With -o wide, it writes all causes and all lists.
func (v View) Render(out io.Writer) error {
	page := display.NewPage(out)

	// A problem, or else the worst warning, must not scroll out of sight. Other warnings, notes and versions make room for it.
	brief := v.Diagnosis.Causes() > 0 && !page.Wide() && !v.fitsScreen()
	v.writeSummary(page, brief)

	// A problem usually holds up an upgrade, so the stages' times would mean little.
	if v.Diagnosis.State != why.Problem || page.Wide() {
		page.TableSection("Upgrade", display.Columns("DAEMONS", "NEW IMAGE", "TIME LEFT"), upgradeRows(v.Upgrade))
	}
	if v.AllPools || page.Wide() {
		v.writePools(page)
	}
	if v.AllDevices || page.Wide() {
		page.TableSection("Devices", display.Columns("NODE", "DEVICE", "SIZE", "TYPE", "USED", "REASON", "WHY"), deviceRows(v.Nodes))
	}
	if page.Wide() {
		page.TableSection("CSI drivers", display.Columns("NAME", "PHASE", "CONTROLLER", "NODES", "MESSAGE"), driverRows(v.Drivers))
	}

	if !brief {
		why.WriteNotes(page, v.Diagnosis.Notes)
	}
	if len(v.Problems) > 0 {
		page.Paragraph()
		page.Text("Not shown: " + kit.FewOf(v.Problems, "; "))
	}
	return page.Err()
}

// fitsScreen reports whether the whole summary and the notes have room in screenLines.
func (v View) fitsScreen() bool {
	var text strings.Builder
	page := display.NewPage(&text)
	const brief = false
	v.writeSummary(page, brief)
	why.WriteNotes(page, v.Diagnosis.Notes)
	return strings.Count(text.String(), "\n") <= screenLines
}

// writeSummary writes the diagnosis and the figures.
func (v View) writeSummary(page display.Page, brief bool) {
	limit := maxCauses
	software := v.softwareFields()
	switch {
	case page.Wide():
		limit = v.Diagnosis.Causes()
	case brief && v.Diagnosis.State == why.Problem:
		limit = min(limit, len(v.Diagnosis.RootCauses))
		software = nil
	case brief:
		limit = 1
		software = nil
	}

	v.writeDiagnosis(page, limit)
	page.Paragraph()
	page.Fields(slices.Concat(v.healthFields(), v.daemonFields(), v.capacityFields(), v.diskFields(), software, v.upgradeFields())...)
}

// writeDiagnosis writes the verdict and up to limit causes.
func (v View) writeDiagnosis(page display.Page, limit int) {
	v.Diagnosis.WriteVerdict(page, limit)
	if all := v.Diagnosis.Causes(); all > limit {
		page.Paragraph()
		page.Text(fmt.Sprintf("These are the worst %d of %d causes. To see them all, run:", limit, all))
		page.Command("kubectl castellan -n " + v.Cluster.Namespace + " why cluster")
	}
	v.Diagnosis.WriteUnchecked(page)
}

// figuresAreCurrent reports whether the figures about Ceph describe the present. They do not if the operator is down, Ceph did not
// answer, or the cluster is stopped.
func (v View) figuresAreCurrent() bool {
	reported := v.Cluster.Status.CephStatus
	unknown := reported != nil && reported.Health == cephstatus.HealthUnknown
	return !v.OperatorDown && !unknown && downtime.Paused(v.Cluster) == nil
}

// healthFields returns the phase, Ceph's health, and what the user has put on hold.
func (v View) healthFields() []display.Field {
	status := v.Cluster.Status
	phase := cmp.Or(string(status.Phase), "not reconciled yet")
	if status.ObservedGeneration != 0 && status.ObservedGeneration < v.Cluster.Generation {
		phase += " (the newest spec is not in effect yet)"
	}
	fields := []display.Field{{Label: "Phase", Value: phase}}

	// While the cluster is stopping or stopped, that is a cause, and Ceph has no health.
	if downtime.Paused(v.Cluster) != nil {
		return fields
	}
	if status.CephStatus != nil {
		fields = append(fields, v.healthField(status.CephStatus))
	}

	if stop := cephv1.FindCondition(status.Conditions, names.ConditionStopped); stop != nil {
		fields = append(fields, v.conditionFields("Stop", *stop)...)
	}
	if maintenance := cephv1.FindCondition(status.Conditions, names.ConditionNodeMaintenance); maintenance != nil {
		fields = append(fields, v.conditionFields("Maintenance", *maintenance)...)
	}
	return fields
}

// conditionFields shows what a condition reports as warnings, each with its remedy below it.
func (v View) conditionFields(label string, condition cephv1.Condition) (fields []display.Field) {
	for _, problem := range plugin.ConditionProblems(v.Cluster, condition) {
		fields = append(fields, display.Field{Label: label, Value: problem.Statement(), Severity: display.Warning, Remedy: problem.Remedy})
	}
	return fields
}

// healthField names Ceph's health checks only by their codes, because the causes explain them.
func (v View) healthField(reported *cephv1.CephStatus) display.Field {
	field := display.Field{Label: "Health", Value: reported.Health, Severity: display.Warning}
	if !v.figuresAreCurrent() {
		field.Value = "unknown"
		return field
	}

	switch reported.Health {
	case cephstatus.HealthOK:
		field.Severity = display.Good
	case cephstatus.HealthErr:
		field.Severity = display.Problem
	}

	// The age is that of the last change of the health. The time of the last check would mislead, because the operator does
	// not update the status if only that time has changed.
	if at, err := time.Parse(time.RFC3339, reported.LastChanged); err == nil {
		field.Value += " for " + plugin.Age(v.Now, at)
	}

	codes := slices.Sorted(maps.Keys(reported.Details))

	// The several checks about keys of the type aes are shown as one code, as in the causes.
	if slices.ContainsFunc(codes, diagnose.AESKeyCheck) {
		codes = append(slices.DeleteFunc(codes, diagnose.AESKeyCheck), diagnose.AESKeysCode)
	}
	if len(codes) > 0 {
		field.Value += ": " + strings.Join(codes, ", ")
	}
	return field
}

// daemonFields returns the numbers of mons, OSDs and PGs that are in service, and what is stopping daemons or waits to.
func (v View) daemonFields() (fields []display.Field) {
	if !v.figuresAreCurrent() {
		return nil
	}

	if mons := v.Cluster.Status.Mon; mons != nil {
		value := fmt.Sprintf("%d of %d in quorum", mons.InQuorum, mons.Desired)
		fields = append(fields, display.Field{Label: "Mons", Value: value, Severity: warningIf(mons.InQuorum < mons.Desired)})
	}
	if osds := v.Cluster.Status.OSD; osds != nil {
		value := fmt.Sprintf("%d up, %d in, of %d", osds.Up, osds.In, osds.Total)
		fields = append(fields, display.Field{Label: "OSDs", Value: value, Severity: warningIf(min(osds.Up, osds.In) < osds.Total)})
	}
	if len(v.PGs) > 0 {
		fields = append(fields, dataField(v.PGs))
	}
	if v.Recovery != nil {
		fields = append(fields, display.Field{Label: "Recovery", Value: v.Recovery.line()})
	}
	return append(fields, v.budgetFields()...)
}

// budgetFields says who holds the disruption budget and who waits for it, if anyone does. That cannot be left to the effects of a
// cause: a drain usually waits for a recovery, which is not listed beside a problem such as the cordon of the drained node.
func (v View) budgetFields() (fields []display.Field) {
	isUnwanted := func(report cephv1.Problem) bool { return report.Subject == "" }
	for _, report := range slices.DeleteFunc(kube.ProblemsOf(v.Cluster, names.ComponentDisruption), isUnwanted) {
		fields = append(fields, display.Field{Label: "Disruptions", Value: report.Message})
	}
	return fields
}

func warningIf(lacking bool) display.Severity {
	if lacking {
		return display.Warning
	}
	return display.Plain
}

// dataField says what the worst state among the PGs means for the data.
func dataField(states []cephstatus.StateCount) display.Field {
	var total, inactive, damaged, degraded, unclean int
	for _, s := range states {
		total += s.Count
		switch {
		case !pg.HasState(s.State, "active"), pg.HasState(s.State, "stale"), pg.HasState(s.State, "laggy"):
			inactive += s.Count
		case pg.HasState(s.State, "inconsistent"), pg.HasState(s.State, "recovery_unfound"), pg.HasState(s.State, "backfill_unfound"):
			damaged += s.Count
		case pg.HasState(s.State, "degraded"), pg.HasState(s.State, "undersized"):
			degraded += s.Count
		case !pg.Clean(s.State):
			unclean += s.Count
		}
	}

	field := display.Field{Label: "Data", Value: fmt.Sprintf("all %d PGs are active and clean", total)}
	switch {
	case inactive > 0:
		field.Value = fmt.Sprintf("%d of %d PGs serve no I/O", inactive, total)
		field.Severity = display.Problem
	case damaged > 0:
		field.Value = fmt.Sprintf("%d of %d PGs have damaged or missing objects", damaged, total)
		field.Severity = display.Problem
	case degraded > 0:
		field.Value = fmt.Sprintf("all PGs are active; %d of %d lack a copy", degraded, total)
		field.Severity = display.Warning
	case unclean > 0:
		field.Value = fmt.Sprintf("all PGs are active; %d of %d are not clean", unclean, total)
		field.Severity = display.Warning
	}
	return field
}

func (v View) diskFields() []display.Field {
	if disks := describeDisks(v.Nodes); disks != "" {
		return []display.Field{{Label: "Disks", Value: disks}}
	}
	return nil
}

// softwareFields returns the CSI drivers and the version of Ceph.
func (v View) softwareFields() (fields []display.Field) {
	var drivers []string
	for _, d := range v.Drivers {
		kind, _ := layout.TypeOf(d.Name)
		drivers = append(drivers, cmp.Or(string(kind), d.Name)+" "+cmp.Or(d.Status.Phase, "not reconciled yet"))
	}
	if len(drivers) > 0 {
		fields = append(fields, display.Field{Label: "CSI drivers", Value: kit.Few(drivers)})
	}

	if version := v.Cluster.Status.CephVersion; version != nil {
		fields = append(fields, display.Field{Label: "Ceph", Value: strings.TrimSpace(version.Version + " " + version.Image)})
	}
	return fields
}

func (v View) upgradeFields() []display.Field {
	if v.Upgrade == nil {
		return nil
	}
	progress, left := upgradeLine(v.Upgrade)
	return []display.Field{{Label: "Upgrade", Value: progress + ", " + left + " if nothing holds it up"}}
}

func driverRows(list []csiv1.Driver) (rows []display.Row) {
	for _, d := range list {
		s := d.Status
		rows = append(rows, display.Row{Cells: []string{d.Name, plugin.Dash(s.Phase), podCount(s.ControllerPlugin), podCount(s.NodePlugin), s.Message}})
	}
	return rows
}

func podCount(c *csiv1.PodCount) string {
	if c == nil {
		return "-"
	}
	return fmt.Sprintf("%d/%d", c.Available, c.Desired)
}
