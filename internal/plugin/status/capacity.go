package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// capacityFields sums up the OSDs and any number of pools in a few lines.
func (v View) capacityFields() (fields []display.Field) {
	if reported := v.Cluster.Status.CephStatus; reported != nil && v.figuresAreCurrent() && reported.Capacity.TotalBytes > 0 {
		raw := reported.Capacity
		text := fmt.Sprintf("%s of %s used, %s free", plugin.Size(raw.UsedBytes), plugin.Size(raw.TotalBytes), plugin.Size(raw.AvailableBytes))
		if v.Unreported > 0 {
			text += fmt.Sprintf(", without %d OSDs that have not reported their size yet", v.Unreported)
		}
		fields = append(fields, display.Field{Label: "Capacity", Value: text})
	}

	// Ceph's own pools, such as .mgr, hold no data of users and are left out. Only if there is no other pool are they used to
	// show what a failure would do.
	pools := slices.DeleteFunc(slices.Clone(v.Pools), func(p capacity.Pool) bool { return why.IsCephsOwnPool(p.Name) })
	if len(pools) > 0 {
		fields = append(fields, display.Field{Label: "Usable", Value: usable(pools, len(v.Pools))})
	} else {
		pools = v.Pools
	}
	if len(pools) == 0 {
		return fields
	}

	// Only the first line has the label.
	label := "Self-healing"
	for _, line := range selfHealing(pools) {
		fields = append(fields, display.Field{Label: label, Value: line})
		label = ""
	}
	return fields
}

// usable returns the free space of the first two pools. total is the number of rows that --pools would list.
func usable(pools []capacity.Pool, total int) string {
	var free []string
	for _, p := range pools[:min(len(pools), 2)] {
		free = append(free, kit.Bytes(float64(p.Free))+" in "+p.Name)
	}

	text := strings.Join(free, ", ")
	if len(pools) > len(free) {
		text += fmt.Sprintf(" (--pools lists all %d)", total)
	}
	return text
}

// selfHealing says whether Ceph could restore all copies after the loss of one failure domain. If not, it returns a line for
// each obstacle, the worst first.
func selfHealing(pools []capacity.Pool) (lines []string) {
	worstFirst := slices.SortedStableFunc(slices.Values(pools), func(a, b capacity.Pool) int { return capacity.Worse(a.Recovery, b.Recovery) })
	if recovery := worstFirst[0].Recovery; recovery.Possible {
		return []string{fmt.Sprintf("yes: if %s fails, Ceph restores all copies, and the other OSDs are then up to %.0f%% full", recovery.Domain, 100*recovery.Fill)}
	}

	// Pools with the same obstacle share a line.
	type obstacle struct{ cause, effect string }
	var obstacles []obstacle
	affected := map[obstacle][]string{}
	for _, pool := range worstFirst {
		recovery := pool.Recovery
		kind, _, _ := strings.Cut(recovery.Domain, " ")
		if kind == "" || kind == "osd" {
			kind = "OSD"
		}

		var found obstacle
		switch {
		case recovery.Possible:
			continue
		case recovery.Single:
			found = obstacle{"no redundancy: if one " + kind + " fails", "would lose data"}
		case recovery.Domains <= recovery.Needed:
			found = obstacle{"no spare " + kind + ": if one fails", "would stay degraded until it returns"}
		default:
			found = obstacle{"too little free space: if " + recovery.Domain + " fails", "would stay degraded until it returns"}
		}
		if affected[found] == nil {
			obstacles = append(obstacles, found)
		}
		affected[found] = append(affected[found], pool.Name)
	}

	for _, found := range obstacles {
		subject := fmt.Sprintf("%d pools", len(affected[found]))
		if len(affected[found]) == 1 {
			subject = "pool " + affected[found][0]
		}
		lines = append(lines, found.cause+", "+subject+" "+found.effect)
	}
	return lines
}

func poolRows(pools []capacity.Pool) (rows [][]string) {
	for _, p := range pools {
		rows = append(rows, []string{p.Name, kit.Bytes(float64(p.Stored)), kit.Bytes(float64(p.Free)), p.Recovery.String()})
	}
	return rows
}
