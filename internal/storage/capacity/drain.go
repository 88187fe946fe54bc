package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Eventual returns the model after all current replacements have finished. An OSD whose data does not fit
// even then can never be drained. Any other OSD only has to wait.
func (c Model) Eventual() Model {
	c.eventual = true
	return c
}

// takesData reports whether an OSD is in, or counts as returned.
func (c Model) takesData(o cephosd.OSD) bool { return bool(o.In) || c.countsAsReturned(o.ID) }

// countsAsReturned reports whether an OSD is out for replacement, and the model is that of Eventual.
func (c Model) countsAsReturned(id int) bool { return c.eventual && c.Returning[id] }

// Fits returns why the OSDs in set cannot be drained, and a remedy; both are "" if no obstacle is
// found. OSDs that are out offer no capacity. A drain that is impossible for
// another reason stalls, and the OSD keeps its data.
func (c Model) Fits(set []int) (why, hint string) {
	c = c.indexed()
	for _, p := range c.Map.Pools {
		for _, s := range c.spreads(p) {
			if why, hint := c.fitsFailureDomains(s, set); why != "" {
				return why, hint
			}
		}
	}
	return c.fitsFreeSpace(set)
}

// fitsFailureDomains checks that a pool has as many failure domains as copies without the set, and room in them.
func (c Model) fitsFailureDomains(s spread, set []int) (why, hint string) {
	// Both are in KiB, by failure domain.
	toMove := map[string]int64{}
	remaining := map[string]int64{}
	for _, o := range c.Map.OSDs {
		domain := c.domainOf(o.ID, s.root, s.class, s.domain)
		if domain == "" {
			continue
		}
		if slices.Contains(set, o.ID) {
			toMove[domain] += c.usedKiB(o.ID)
			continue
		}
		if c.takesData(o) {
			remaining[domain] += c.freeKiB(o.ID)
		}
	}
	if len(toMove) == 0 {
		return "", "" // the pool does not use the set
	}
	if len(remaining) < s.copies {
		if s.movable {
			return "", ""
		}
		why = fmt.Sprintf("pool %s keeps %d copies in different failure domains of type %s, and without it only %d are left",
			s.name, s.copies, s.domain, len(remaining))
		return why, fmt.Sprintf("add a %s with OSDs, or another OSD to the same %s", s.domain, s.domain)
	}
	if len(remaining) > s.copies || s.domain == "osd" {
		return "", ""
	}
	// With exactly as many failure domains as copies, data must stay within its domain.
	for domain, kb := range toMove {
		if free, ok := remaining[domain]; ok && free < kb {
			why = fmt.Sprintf("the %d GiB on it must stay in %s %s, where %d GiB are free below the backfillfull ratio", gib(kb), s.domain, domain, gib(free))
			return why, fmt.Sprintf("add an OSD to that %s, or another %s", s.domain, s.domain)
		}
	}
	return "", ""
}

// Shrink is Fits for OSDs that will not return, with a forecast for the OSD id. The others must stay
// below the nearfull ratio, because the estimate is an average and single OSDs exceed it.
func (c Model) Shrink(id int, leaving []int) (forecast cephv1.OSDRemovalForecast, why, hint string) {
	c = c.indexed()
	leaves := func(id int) bool { return slices.Contains(leaving, id) }
	usage := c.usageWithout(leaves, 0, func(int) string { return "cluster" })
	for _, p := range c.Map.Pools {
		for _, s := range c.spreads(p) {
			usage = max(usage, c.usageWithout(leaves, s.copies, func(id int) string { return c.domainOf(id, s.root, s.class, s.domain) }))
		}
	}
	forecast = cephv1.OSDRemovalForecast{BytesToMove: c.usedKiB(id) * 1024, UsedPercentAfter: int(math.Round(100 * usage))}
	limit := cmp.Or(c.Map.NearfullRatio, 0.85) // Ceph's default of mon_osd_nearfull_ratio
	dataMustMove := slices.ContainsFunc(leaving, func(id int) bool { return !c.isOut(id) })
	why, hint = c.Fits(leaving)
	if why == "" && dataMustMove && usage > limit {
		why = fmt.Sprintf("the OSDs that take the data would be %d%% full, above the nearfull ratio of %.0f%%",
			forecast.UsedPercentAfter, 100*limit)
		hint = "add OSDs, or delete data"
	}
	return forecast, why, hint
}

// fitsFreeSpace checks that the set's data fits into the total free space of the other OSDs.
func (c Model) fitsFreeSpace(set []int) (why, hint string) {
	var need, free int64
	for _, o := range c.Map.OSDs {
		if slices.Contains(set, o.ID) {
			need += c.usedKiB(o.ID)
		} else if c.takesData(o) {
			free += c.freeKiB(o.ID)
		}
	}
	if need <= free {
		return "", ""
	}
	return fmt.Sprintf("%d GiB must go elsewhere, and the other OSDs have %d GiB below the backfillfull ratio", gib(need), gib(free)), "add OSDs, or delete data"
}

// gib converts KiB to GiB, rounding up.
func gib(kb int64) int64 { return (kb + 1<<20 - 1) >> 20 }

// freeKiB returns an OSD's free space below the backfillfull ratio, in KiB.
func (c Model) freeKiB(id int) int64 {
	ratio := c.backfillLimit()
	if n := c.osds[id].usage; n.KB > 0 {
		return max(int64(float64(n.KB)*ratio)-n.KBUsed, 0)
	}
	// Ceph reports no size for a missing disk. Use the weight, which is the size in TiB.
	if c.countsAsReturned(id) {
		return int64(c.osds[id].node.CrushWeight * (1 << 30) * ratio)
	}
	return 0
}

// Turn returns why the OSDs in mine must wait for capacity before they are marked out, or "".
// ahead lists the unfinished replacements that precede them, in request order.
func (c Model) Turn(mine, ahead []int) string {
	c = c.indexed()
	// draining holds the OSDs of ahead that are draining, or can start to.
	draining := []int{}
	for _, id := range ahead {
		why, _ := c.Fits(append(slices.Clone(draining), id))
		if why == "" || c.isOut(id) {
			draining = append(draining, id)
		}
	}
	why, _ := c.Fits(append(slices.Clone(draining), mine...))
	if why == "" {
		return ""
	}
	if len(draining) == 0 {
		return "it has to wait: " + why
	}
	var names []string
	for _, id := range draining {
		names = append(names, ceph.OSDName(id))
	}
	return fmt.Sprintf("it waits for %s: together, %s", strings.Join(names, ", "), why)
}

func (c Model) isOut(id int) bool {
	return c.osds[id].out
}
