package osd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
)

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
	rows := ReplacementRows(r.cluster, r.now)
	if len(rows) == 0 {
		_, err := fmt.Fprintf(out, "no OSD of %s/%s is being replaced\n", r.cluster.Namespace, r.cluster.Name)
		return err
	}
	return plugin.Table(out, slices.Insert(rows, 0, ReplacementHeader())...)
}

// ReplacementHeader names the columns of ReplacementRows.
func ReplacementHeader() []string {
	return []string{"OSD", "NODE", "PHASE", "SINCE", "PROGRESS", "DISK", "WAITING FOR"}
}

// ReplacementRows has a row for each replacement, removal and migration.
func ReplacementRows(c *cephv1.CephCluster, now time.Time) (rows [][]string) {
	byID := func(a, b cephv1.OSDReplacement) int { return cmp.Compare(a.ID, b.ID) }
	for _, r := range slices.SortedFunc(slices.Values(replacementsOf(c)), byID) {
		name := fmt.Sprintf("osd.%d", r.ID)
		rows = append(rows, []string{name, plugin.Dash(r.Node), phaseText(r), plugin.Since(now, r.Since), plugin.Dash(r.Progress), plugin.Dash(disk(r.Disk)), r.WaitingFor})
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

// ReplaceStatus reads a cluster's replacements, removals and migrations.
func ReplaceStatus(ctx context.Context, p *plugin.Plugin, w plugin.Target) (Replacements, error) {
	c, err := p.Cluster(ctx, w)
	return Replacements{c, p.Now()}, err
}
