package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// capacityRows sums up any number of pools in a few lines.
func capacityRows(pools []capacity.Pool) [][]string {
	if len(pools) == 0 {
		return nil
	}
	var free []string
	for _, p := range pools[:min(len(pools), 2)] {
		free = append(free, kit.Bytes(float64(p.Free))+" in "+p.Name)
	}
	usable := strings.Join(free, ", ")
	if len(pools) > len(free) {
		usable += fmt.Sprintf(" (--pools lists all %d)", len(pools))
	}

	rows := [][]string{{"Usable", usable}}
	label := "Self-healing"
	for _, line := range selfHealing(pools) {
		rows = append(rows, []string{label, line})
		label = ""
	}
	return rows
}

// selfHealing says what the loss of one failure domain would do. It has a line for each obstacle, the worst first.
func selfHealing(pools []capacity.Pool) (lines []string) {
	worstFirst := slices.SortedStableFunc(slices.Values(pools), func(a, b capacity.Pool) int { return capacity.Worse(a.Recovery, b.Recovery) })
	if r := worstFirst[0].Recovery; r.Possible {
		return []string{fmt.Sprintf("yes: if %s fails, Ceph restores all copies, and the other OSDs are then up to %.0f%% full", r.Domain, 100*r.Fill)}
	}

	// Pools with the same obstacle share a line.
	type obstacle struct{ cause, effect string }
	var obstacles []obstacle
	affected := map[obstacle][]string{}
	for _, p := range worstFirst {
		r := p.Recovery
		kind, _, _ := strings.Cut(r.Domain, " ")
		if kind == "" || kind == "osd" {
			kind = "OSD"
		}

		var o obstacle
		switch {
		case r.Possible:
			continue
		case r.Single:
			o = obstacle{"no redundancy: if one " + kind + " fails", "would lose data"}
		case r.Domains <= r.Needed:
			o = obstacle{"no spare " + kind + ": if one fails", "would stay degraded until it returns"}
		default:
			o = obstacle{"too little free space: if " + r.Domain + " fails", "would stay degraded until it returns"}
		}
		if affected[o] == nil {
			obstacles = append(obstacles, o)
		}
		affected[o] = append(affected[o], p.Name)
	}

	for _, o := range obstacles {
		subject := fmt.Sprintf("%d pools", len(affected[o]))
		if len(affected[o]) == 1 {
			subject = "pool " + affected[o][0]
		}
		lines = append(lines, o.cause+", "+subject+" "+o.effect)
	}
	return lines
}

func poolRows(pools []capacity.Pool) (rows [][]string) {
	for _, p := range pools {
		rows = append(rows, []string{p.Name, kit.Bytes(float64(p.Stored)), kit.Bytes(float64(p.Free)), p.Recovery.String()})
	}
	return rows
}
