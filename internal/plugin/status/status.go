// Package status implements "kubectl castellan status": what it reads from Kubernetes, how it is printed, and --watch.
package status

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// View holds the data that the status command prints.
type View struct {
	Cluster *cephv1.CephCluster `json:"cluster"`
	Nodes   []NodeDevices       `json:"nodes"`
	Drivers []csiv1.Driver      `json:"drivers"`
	// Upgrade is set while daemons are yet to get the accepted Ceph image.
	Upgrade []rollout.Stage `json:"upgrade,omitempty"`
	// KnownDefects are those of the Ceph versions in use.
	KnownDefects []string `json:"knownDefects,omitempty"`
	// Diagnosis has the causes that "why cluster" finds, one per line. It is "" if that finds nothing but Ceph's warnings.
	Diagnosis string `json:"diagnosis,omitempty"`
	// Unknown says why Ceph could not be asked.
	Unknown string `json:"unknown,omitempty"`
	// Pools and Unreported, a number of OSDs, are set by SetCapacity.
	Pools      []capacity.Pool `json:"pools,omitempty"`
	Unreported int             `json:"unreportedOSDs,omitempty"`
	// Problems are read errors.
	Problems []string `json:"problems,omitempty"`
	// OperatorDown means that nothing keeps the status current.
	OperatorDown bool `json:"operatorDown,omitempty"`
	// AllDevices makes Render list every device, instead of a few unused disks.
	AllDevices bool `json:"-"`
	// AllPools makes Render list every pool, instead of the largest.
	AllPools bool `json:"-"`
	// Now is the time that ages refer to.
	Now time.Time `json:"-"`
}

// SetUnknown records that Ceph could not be asked. Of what the operator last reported, the health checks remain.
// Like SetCeph and SetCapacity, it needs a cluster that has status.ceph.
func (v *View) SetUnknown(reason string) {
	v.Unknown = reason
	s := &v.Cluster.Status
	s.CephStatus.Health = cephstatus.HealthUnknown
	s.CephStatus.Capacity = cephv1.Capacity{}
	s.Mon = nil
	s.OSD = nil
}

// SetCeph replaces what the operator last reported with Ceph's status. The capacity is empty until SetCapacity.
func (v *View) SetCeph(live cephstatus.Status) {
	s := &v.Cluster.Status
	if s.CephStatus.Health != live.Health.Status {
		s.CephStatus.Health = live.Health.Status
		s.CephStatus.LastChanged = ""
	}
	s.CephStatus.Capacity = cephv1.Capacity{}
	s.CephStatus.Details = map[string]cephv1.CephHealthMessage{}
	for code, c := range live.Health.Checks {
		if !c.Muted {
			s.CephStatus.Details[code] = cephv1.CephHealthMessage{Severity: c.Severity, Message: c.Summary.Message}
		}
	}
	if s.Mon != nil {
		s.Mon = &cephv1.MonStatus{InQuorum: len(live.QuorumNames), Desired: s.Mon.Desired}
	}
	s.OSD = &cephv1.OSDSummary{Up: live.OSDMap.NumUp, In: live.OSDMap.NumIn, Total: live.OSDMap.NumOSDs}
}

// SetCapacity sets the capacity of the OSDs and of the pools.
func (v *View) SetCapacity(raw capacity.Raw, pools []capacity.Pool) {
	v.Cluster.Status.CephStatus.Capacity = cephv1.Capacity{
		TotalBytes: uint64(max(raw.Total, 0)), UsedBytes: uint64(max(raw.Used, 0)), AvailableBytes: uint64(max(raw.Free, 0)),
	}
	v.Unreported = raw.Unreported
	v.Pools = pools
}

// maxReplacements limits their rows in the status.
const maxReplacements = 8

// Render writes the status for people.
func (v View) Render(out io.Writer) error {
	heading := "Devices"
	devices := deviceRows(v.Nodes, func(wire.Device) bool { return true })
	if !v.AllDevices {
		heading, devices = unusedDisks(v.Nodes)
	}
	operations := "Replacements"
	replacements := osd.ReplacementRows(v.Cluster, v.Now)
	if len(replacements) > maxReplacements {
		operations += fmt.Sprintf(" (%d of %d; osd replace status lists them)", maxReplacements, len(replacements))
		replacements = replacements[:maxReplacements]
	}
	var pools [][]string
	if v.AllPools {
		pools = poolRows(v.Pools)
	}
	err := cmp.Or(
		renderLostNodes(out, v.Cluster, v.Now),
		plugin.Table(out, v.clusterRows()...),
		plugin.Section(out, "Pools", []string{"NAME", "STORED", "USABLE", "LARGEST FAILURE DOMAIN"}, pools),
		plugin.Section(out, "Upgrade", []string{"DAEMONS", "NEW IMAGE", "TIME LEFT"}, upgradeRows(v.Upgrade)),
		plugin.Section(out, "Blocked by", []string{"SUBJECT", "SINCE", "REASON", "MESSAGE"}, blockedRows(v.Cluster, v.Now)),
		plugin.Section(out, operations, osd.ReplacementHeader(), replacements),
		plugin.Section(out, heading, []string{"NODE", "DEVICE", "SIZE", "TYPE", "USED", "REASON", "WHY"}, devices),
		plugin.Section(out, "CSI drivers", []string{"NAME", "PHASE", "CONTROLLER", "NODES", "MESSAGE"}, driverRows(v.Drivers)),
	)
	if err == nil && len(v.Problems) > 0 {
		_, err = fmt.Fprintf(out, "\nnot shown: %s\n", kit.FewOf(v.Problems, "\nnot shown: "))
	}
	return err
}

func (v View) clusterRows() (rows [][]string) {
	c := v.Cluster
	s := v.Cluster.Status
	row := func(name, value string) { rows = append(rows, []string{name, value}) }
	row("Cluster", c.Namespace+"/"+c.Name)
	phase := cmp.Or(string(s.Phase), "not reconciled yet: is the operator running?")
	if s.Message != "" && !slices.ContainsFunc(s.BlockedBy, func(b cephv1.BlockedBy) bool { return b.Message == s.Message }) {
		phase += ": " + s.Message
	}
	if s.ObservedGeneration != 0 && s.ObservedGeneration < c.Generation {
		phase += " (the newest spec is not in effect yet)"
	}
	row("Phase", phase)
	known := !v.OperatorDown && (s.CephStatus == nil || s.CephStatus.Health != cephstatus.HealthUnknown)
	if h := s.CephStatus; h != nil {
		rows = append(rows, v.healthRows(h)...)
	}
	label := "Diagnosis"
	for line := range strings.Lines(v.Diagnosis) {
		row(label, strings.TrimSuffix(line, "\n"))
		label = ""
	}
	if h := s.CephStatus; h != nil && known && h.Capacity.TotalBytes > 0 {
		text := fmt.Sprintf("%s of %s used, %s free",
			plugin.Size(h.Capacity.UsedBytes), plugin.Size(h.Capacity.TotalBytes), plugin.Size(h.Capacity.AvailableBytes))
		if v.Unreported > 0 {
			text += fmt.Sprintf(", without %d OSDs that have not reported their size yet", v.Unreported)
		}
		row("Capacity", text)
	}
	rows = append(rows, capacityRows(v.Pools)...)
	if advice := plugin.ReclaimAdvice(c); advice != "" && known {
		row("Low on space", advice)
	}
	if s.CephVersion != nil {
		row("Ceph", strings.TrimSpace(s.CephVersion.Version+" "+s.CephVersion.Image))
	}
	for _, defect := range v.KnownDefects {
		row("Defect", defect)
	}
	if v.Upgrade != nil {
		progress, left := upgradeLine(v.Upgrade)
		row("Upgrade", progress+", "+left+" if nothing holds it up")
	}
	if s.Mon != nil && known {
		row("Mons", fmt.Sprintf("%d of %d in quorum", s.Mon.InQuorum, s.Mon.Desired))
	}
	if s.OSD != nil && known {
		row("OSDs", fmt.Sprintf("%d up, %d in, of %d", s.OSD.Up, s.OSD.In, s.OSD.Total))
	}
	if all := len(deviceRows(v.Nodes, func(wire.Device) bool { return true })); all > 0 {
		row("Devices", fmt.Sprintf("%d of %d used, on %d nodes (--devices lists all)", len(deviceRows(v.Nodes, used)), all, len(v.Nodes)))
	}
	running := downtime.Paused(v.Cluster) == nil
	if budget := s.Components[names.ComponentDisruption]; running && budget.Unfinished() {
		row("Disruptions", budget.Text())
	}
	for _, r := range [][2]string{{"Stop", names.ConditionStopped}, {"Maintenance", names.ConditionNodeMaintenance}, {"Swapped", names.ConditionDiskSwapped}} {
		if c := cephv1.FindCondition(s.Conditions, cephv1.ConditionType(r[1])); c != nil && c.Message != s.Message {
			row(r[0], c.Message)
		}
	}
	return rows
}

// healthRows gives the age of the health, not of the last check: the operator does not write a timestamp alone.
func (v View) healthRows(h *cephv1.CephStatus) [][]string {
	if downtime.Paused(v.Cluster) != nil && !v.OperatorDown {
		return nil
	}
	if v.OperatorDown {
		return [][]string{{"Health", "unknown: the operator is not running, so this status may be out of date"}}
	}
	health := h.Health
	note := ""
	if v.Unknown != "" {
		health = "unknown: " + v.Unknown
		note = " (as last reported by the operator)"
	} else if at, err := time.Parse(time.RFC3339, h.LastChanged); err == nil {
		health += " for " + plugin.Age(v.Now, at)
	}
	rows := [][]string{{"Health", health}}
	codes := slices.Sorted(maps.Keys(h.Details))
	for _, code := range codes {
		if !diagnose.AESKeyCheck(code) {
			rows = append(rows, []string{"", code + ": " + h.Details[code].Message + note})
		}
	}
	if slices.ContainsFunc(codes, diagnose.AESKeyCheck) {
		rows = append(rows, []string{"", diagnose.AESKeysCode + ": aes keys are allowed"})
	}
	return rows
}

func blockedRows(c *cephv1.CephCluster, now time.Time) [][]string {
	var rows [][]string
	for _, b := range c.Status.BlockedBy {
		rows = append(rows, []string{b.Subject, plugin.Since(now, b.Since), b.Reason, b.Message})
	}
	return rows
}

// used reports whether a device is, or is about to be, part of an OSD. Use is only for a disk that the last scan found blank.
func used(d wire.Device) bool {
	return d.Use || d.Reason == wire.InUse || d.Reason == wire.MetadataOnly
}

// unusable reports whether a device could never become an OSD, such as the system's disk or an unbound loop device.
func unusable(d wire.Device) bool {
	return (d.Size == 0 && d.Reason != wire.NoSuchDevice && d.Reason != wire.DuplicateEntry) || slices.Contains([]wire.DeviceReason{
		wire.UnsupportedDeviceType, wire.NoDeviceNode, wire.NotADisk, wire.ReadOnly, wire.Mounted, wire.HasHolders, wire.TooSmall, wire.NotSelectedByName,
	}, d.Reason)
}

// maxUnusedDisks lets the status of a healthy cluster of any size fit 24 lines.
const maxUnusedDisks = 4

// unusedDisks returns a few disks that could be OSDs and are not, starting with those that the spec selects.
func unusedDisks(nodes []NodeDevices) (heading string, rows [][]string) {
	for _, selected := range []bool{true, false} {
		rows = append(rows, deviceRows(nodes, func(d wire.Device) bool {
			return !used(d) && !unusable(d) && (d.Reason != wire.NotSelected) == selected
		})...)
	}
	if len(rows) > maxUnusedDisks {
		return fmt.Sprintf("Unused disks (%d of %d)", maxUnusedDisks, len(rows)), rows[:maxUnusedDisks]
	}
	return "Unused disks", rows
}

func deviceRows(nodes []NodeDevices, match func(wire.Device) bool) [][]string {
	var rows [][]string
	for _, n := range nodes {
		for _, d := range n.Devices {
			if match(d) {
				isUsed := map[bool]string{true: "yes", false: "no"}[used(d)]
				rows = append(rows, []string{n.Node, d.Path, plugin.Size(d.Size), plugin.Dash(string(d.Type)), isUsed, string(d.Reason), d.Message})
			}
		}
	}
	return rows
}

func driverRows(list []csiv1.Driver) [][]string {
	var rows [][]string
	for _, d := range list {
		s := d.Status
		rows = append(rows, []string{d.Namespace + "/" + d.Name, plugin.Dash(s.Phase), count(s.ControllerPlugin), count(s.NodePlugin), s.Message})
	}
	return rows
}

func count(c *csiv1.PodCount) string {
	if c == nil {
		return "-"
	}
	return fmt.Sprintf("%d/%d", c.Available, c.Desired)
}

// renderLostNodes writes the section that begins the status, if there are any.
func renderLostNodes(out io.Writer, c *cephv1.CephCluster, now time.Time) error {
	if len(c.Status.LostNodes) == 0 {
		return nil
	}
	rows := [][]string{{"NODE", "STATE", "SINCE", "MESSAGE"}}
	for _, n := range c.Status.LostNodes {
		rows = append(rows, []string{n.Name, string(n.State), plugin.Since(now, n.Since), plugin.Dash(n.Message)})
		if n.Hint != "" {
			rows = append(rows, []string{"", "", "", "Do: " + n.Hint})
		}
	}
	var text strings.Builder
	if err := plugin.IndentedTable(&text, "  ", rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "Lost nodes\n%s\n", &text)
	return err
}

// Read reads what Kubernetes knows of a cluster: its status, and why disks are unused. why.Status adds Ceph's view.
func Read(ctx context.Context, p *plugin.Plugin, w plugin.Target) (View, error) {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return View{}, err
	}
	v := View{Cluster: c, KnownDefects: pods.KnownDefects(c), Now: p.Now()}
	// A user who may not read the operator's Deployment still gets the status.
	if d, err := p.OperatorDeployment(ctx, plugin.Target{Namespace: c.Namespace, Explicit: true}); err == nil {
		v.OperatorDown = d.Status.ReadyReplicas == 0
	}
	daemons, err := daemonMetadata(ctx, p, c)
	if err != nil {
		v.Problems = append(v.Problems, err.Error())
	}
	v.Upgrade = rollout.Upgrade(ctx, p.Client, c, daemons, v.Now)
	statusMaps, err := reports.StatusMaps(ctx, p.Client, c.Namespace)
	if err != nil {
		v.Problems = append(v.Problems, err.Error())
	}
	for _, cm := range statusMaps {
		node, err := readNodeDevices(cm)
		if err != nil {
			v.Problems = append(v.Problems, err.Error())
			continue
		}
		v.Nodes = append(v.Nodes, node)
	}
	slices.SortFunc(v.Nodes, func(a, b NodeDevices) int { return cmp.Compare(a.Node, b.Node) })
	var drivers csiv1.DriverList
	err = p.Client.List(ctx, &drivers, client.InNamespace(c.Namespace))
	if err != nil && !meta.IsNoMatchError(err) { // the CSI CRDs may not be installed
		v.Problems = append(v.Problems, "listing CSI drivers: "+err.Error())
	}
	v.Drivers = drivers.Items
	c.ManagedFields = nil
	return v, nil
}
