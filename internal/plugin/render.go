package plugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// View holds the data that the status command prints.
type View struct {
	Cluster *cephv1.CephCluster `json:"cluster"`
	Nodes   []NodeDevices       `json:"nodes"`
	Drivers []csiv1.Driver      `json:"drivers"`
	// Problems are read errors.
	Problems []string `json:"problems,omitempty"`
	// Now is the time that ages refer to.
	Now time.Time `json:"-"`
}

// NodeDevices lists the disks that a node has reported.
type NodeDevices struct {
	Node    string        `json:"node"`
	Devices []wire.Device `json:"devices"`
}

// Table writes rows with aligned columns.
func Table(out io.Writer, rows ...[]string) error { return table(out, "", rows) }

func table(out io.Writer, indent string, rows [][]string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		cells := slices.Clone(row)
		for i := range cells {
			cells[i] = OneLine(cells[i])
		}
		if _, err := fmt.Fprintln(w, indent+strings.TrimRight(strings.Join(cells, "\t"), "\t")); err != nil {
			return err
		}
	}
	return w.Flush()
}

// section writes a heading and a table below it, if there are rows.
func section(out io.Writer, heading string, header []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(out, "\n%s\n", heading)
	return cmp.Or(err, table(out, "  ", slices.Insert(rows, 0, header)))
}

// Render writes the status for people.
func (v View) Render(out io.Writer) error {
	err := cmp.Or(
		Table(out, clusterRows(v.Cluster, v.Now)...),
		section(out, "Blocked by", []string{"SUBJECT", "SINCE", "REASON", "MESSAGE"}, blockedRows(v.Cluster, v.Now)),
		section(out, "Replacements", replacementHeader(), replacementRows(v.Cluster, v.Now)),
		section(out, "Disks", []string{"NODE", "DEVICE", "SIZE", "TYPE", "USED", "REASON", "WHY"}, deviceRows(v.Nodes)),
		section(out, "CSI drivers", []string{"NAME", "PHASE", "CONTROLLER", "NODES", "MESSAGE"}, driverRows(v.Drivers)),
	)
	for _, p := range v.Problems {
		if err == nil {
			_, err = fmt.Fprintf(out, "\nnot shown: %s\n", p)
		}
	}
	return err
}

func clusterRows(c *cephv1.CephCluster, now time.Time) (rows [][]string) {
	s := c.Status
	row := func(name, value string) { rows = append(rows, []string{name, value}) }
	row("Cluster", c.Namespace+"/"+c.Name)
	phase := cmp.Or(string(s.Phase), "not reconciled yet: is the operator running?")
	if s.Message != "" {
		phase += ": " + s.Message
	}
	if s.ObservedGeneration != 0 && s.ObservedGeneration < c.Generation {
		phase += " (the newest spec is not in effect yet)"
	}
	row("Phase", phase)
	if h := s.CephStatus; h != nil {
		health := h.Health
		if at, err := time.Parse(time.RFC3339, h.LastChecked); err == nil {
			health += fmt.Sprintf(" (checked %s ago)", age(now, at))
		}
		row("Health", health)
		for _, code := range slices.Sorted(maps.Keys(h.Details)) {
			row("", code+": "+h.Details[code].Message)
		}
		if cap := h.Capacity; cap.TotalBytes > 0 {
			row("Capacity", fmt.Sprintf("%s of %s used, %s free", Size(cap.UsedBytes), Size(cap.TotalBytes), Size(cap.AvailableBytes)))
		}
	}
	if s.CephVersion != nil {
		row("Ceph", strings.TrimSpace(s.CephVersion.Version+" "+s.CephVersion.Image))
	}
	if s.Mon != nil {
		row("Mons", fmt.Sprintf("%d of %d in quorum", s.Mon.InQuorum, s.Mon.Desired))
	}
	if s.OSD != nil {
		row("OSDs", fmt.Sprintf("%d up, %d in, of %d", s.OSD.Up, s.OSD.In, s.OSD.Total))
	}
	if c := cephv1.FindCondition(s.Conditions, names.ConditionDisruptionBudgetIdle); c != nil && c.Status == corev1.ConditionFalse {
		row("Disruptions", c.Message)
	}
	return rows
}

func blockedRows(c *cephv1.CephCluster, now time.Time) [][]string {
	var rows [][]string
	for _, b := range c.Status.BlockedBy {
		rows = append(rows, []string{b.Subject, since(now, b.Since), b.Reason, b.Message})
	}
	return rows
}

func replacementsOf(c *cephv1.CephCluster) []cephv1.OSDReplacement {
	if c.Status.CephStorage == nil {
		return nil
	}
	return c.Status.CephStorage.Replacements
}

// Replacements is the result of "osd replace status". Its JSON form is status.storage.replacements.
type Replacements struct {
	cluster *cephv1.CephCluster
	now     time.Time
}

// MarshalJSON implements json.Marshaler. It never returns null.
func (r Replacements) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]cephv1.OSDReplacement{}, replacementsOf(r.cluster)...))
}

// Render writes a table.
func (r Replacements) Render(out io.Writer) error {
	rows := replacementRows(r.cluster, r.now)
	if len(rows) == 0 {
		_, err := fmt.Fprintf(out, "no OSD of %s/%s is being replaced\n", r.cluster.Namespace, r.cluster.Name)
		return err
	}
	return Table(out, slices.Insert(rows, 0, replacementHeader())...)
}

func replacementHeader() []string {
	return []string{"OSD", "NODE", "PHASE", "SINCE", "PROGRESS", "DISK", "WAITING FOR"}
}

func replacementRows(c *cephv1.CephCluster, now time.Time) (rows [][]string) {
	byID := func(a, b cephv1.OSDReplacement) int { return cmp.Compare(a.ID, b.ID) }
	for _, r := range slices.SortedFunc(slices.Values(replacementsOf(c)), byID) {
		name := fmt.Sprintf("osd.%d", r.ID)
		rows = append(rows, []string{name, dash(r.Node), phaseText(r), since(now, r.Since), dash(r.Progress), dash(disk(r.Disk)), r.WaitingFor})
	}
	return rows
}

// disk names a disk so that it can be found in a chassis.
func disk(d *cephv1.OSDDisk) string {
	if d == nil {
		return ""
	}
	var parts []string
	if d.Serial != "" {
		parts = append(parts, "serial "+d.Serial)
	}
	if d.Slot != "" {
		parts = append(parts, "slot "+d.Slot)
	}
	if d.Path != "" {
		parts = append(parts, d.Path)
	}
	return strings.Join(parts, ", ")
}

func deviceRows(nodes []NodeDevices) [][]string {
	var rows [][]string
	for _, n := range nodes {
		for _, d := range n.Devices {
			used := "no"
			if d.Use || d.Reason == wire.InUse { // Use is only for a disk that the last scan found blank
				used = "yes"
			}
			rows = append(rows, []string{n.Node, d.Path, Size(d.Size), dash(string(d.Type)), used, string(d.Reason), d.Message})
		}
	}
	return rows
}

func driverRows(list []csiv1.Driver) [][]string {
	var rows [][]string
	for _, d := range list {
		s := d.Status
		rows = append(rows, []string{d.Namespace + "/" + d.Name, dash(s.Phase), count(s.ControllerPlugin), count(s.NodePlugin), s.Message})
	}
	return rows
}

func count(c *csiv1.PodCount) string {
	if c == nil {
		return "-"
	}
	return fmt.Sprintf("%d/%d", c.Available, c.Desired)
}

func since(now time.Time, t metav1.Time) string {
	if t.IsZero() {
		return "-"
	}
	return age(now, t.Time)
}

func age(now, t time.Time) string { return duration.HumanDuration(now.Sub(t)) }

func dash(s string) string { return cmp.Or(s, "-") }

// Size formats bytes in binary units.
func Size(b uint64) string {
	if b == 0 {
		return "-"
	}
	f := float64(b)
	for _, unit := range []string{"B", "KiB", "MiB", "GiB", "TiB"} {
		if f < 1024 {
			return fmt.Sprintf("%.3g %s", f, unit)
		}
		f /= 1024
	}
	return fmt.Sprintf("%.3g PiB", f)
}
