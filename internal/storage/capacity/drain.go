package capacity

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// This file decides whether OSDs can be drained, that is, whether the other OSDs can take their data.

// Eventual returns the model of the cluster after all current replacements have finished, when the Returning OSDs take data
// again. It separates two cases: a drain that does not fit even then is refused, and one that fits only then has to wait.
func (c Model) Eventual() Model {
	c.eventual = true
	return c
}

// takesData reports whether an OSD is in, or counts as returned.
func (c Model) takesData(o cephosd.OSD) bool { return bool(o.In) || c.countsAsReturned(o.ID) }

// countsAsReturned reports whether an OSD is out for replacement, and the model comes from Eventual.
func (c Model) countsAsReturned(id int) bool { return c.eventual && c.Returning[id] }

// Fits returns why the leaving OSDs cannot be drained, or nil if it finds no obstacle. OSDs that are out
// offer no capacity. A drain that fails for a reason which Fits misses only stalls, and the OSD keeps its data.
func (c Model) Fits(leaving []int) *cephv1.Problem {
	c = c.indexed()
	for _, pool := range c.Map.Pools {
		for _, spread := range c.spreads(pool) {
			if problem := c.fitsFailureDomains(spread, leaving); problem != nil {
				return problem
			}
		}
	}

	if problem := c.fitsFreeSpace(leaving); problem != nil {
		return problem
	}

	anyStillIn := slices.ContainsFunc(leaving, func(id int) bool { return !c.isOut(id) })
	if !anyStillIn {
		return nil // their data has moved already, or is moving
	}
	return c.FitsBelowNearfull(leaving)
}

// tooFull returns the problem of a drain for which the other OSDs lack space.
func tooFull(format string, args ...any) *cephv1.Problem {
	return &cephv1.Problem{Message: fmt.Sprintf(format, args...), Remedy: advice.Do("add OSDs, or delete data")}
}

// FitsBelowNearfull is the part of Fits that checks that the other OSDs stay below the nearfull ratio. It ignores pools that
// lack a failure domain without the leaving OSDs, because their data does not move. The estimate is an average, which
// single OSDs exceed; see Overfilled.
func (c Model) FitsBelowNearfull(leaving []int) *cephv1.Problem {
	c = c.indexed()
	leaves := func(id int) bool { return slices.Contains(leaving, id) }
	usage := 0.0
	for _, pool := range c.Map.Pools {
		for _, spread := range c.spreads(pool) {
			_, remaining := c.domainsWithout(spread, leaving)
			if len(remaining) >= spread.copies {
				domainOf := func(id int) string { return c.domainOf(id, spread.root, spread.class, spread.domain) }
				usage = max(usage, c.usageWithout(leaves, spread.copies, domainOf))
			}
		}
	}

	if usage <= c.drainLimit() {
		return nil
	}
	return tooFull("the OSDs that take the data would be %.0f%% full, above the nearfull ratio of %.0f%%", 100*usage, 100*c.drainLimit())
}

// Overfilled describes the first OSD that the drain of the leaving OSDs takes past the nearfull ratio, or returns "". Unlike
// Fits, it knows where CRUSH puts each PG, but only once the leaving OSDs are out. It needs only the model's Map and Usage.
//
// remapped holds the cluster's remapped PGs. A PG's Acting OSDs hold it now, and its Up OSDs will hold it after the backfill.
// pgsOf returns the PGs of an OSD, or none if they are not known. It is asked only about an OSD that may get too full.
func (c Model) Overfilled(leaving []int, remapped []pg.PG, pgsOf func(osd int) []pg.PG) string {
	c = c.indexed()
	isLeaving := func(id int) bool { return slices.Contains(leaving, id) }

	// Drains that each fit can overfill an OSD together, so the PGs of every OSD that is out count. A backfill that is under
	// way counts in full, although a part of it is in the OSD's usage already.
	incomingKiB := map[int]int64{}
	surelyIncomingKiB := map[int]int64{}
	getsDrainedData := map[int]bool{}
	for _, group := range remapped {
		// A PG that is undersized may have lost its copy on a leaving OSD while that OSD was down.
		inThisDrain := slices.ContainsFunc(group.Acting, isLeaving) || group.Has("undersized")
		if !inThisDrain && !slices.ContainsFunc(group.Acting, c.isOut) {
			continue
		}

		for _, id := range group.Up {
			if slices.Contains(group.Acting, id) {
				continue
			}
			getsDrainedData[id] = getsDrainedData[id] || (inThisDrain && c.CopyKiB(group) > 0)
			incomingKiB[id] += c.CopyKiB(group)

			// An undersized PG may be going to an OSD that has just returned, and still has most of its data.
			if !group.Has("undersized") {
				surelyIncomingKiB[id] += c.CopyKiB(group)
			}
		}
	}

	// Only an OSD that gets data from this drain is reported, because stopping the drain would not help any other.
	for _, osd := range c.Usage.Nodes {
		usageWith := func(moreKiB int64) float64 { return float64(osd.KBUsed+moreKiB) / float64(osd.KB) }
		atMost := usageWith(incomingKiB[osd.ID])
		if !getsDrainedData[osd.ID] || osd.KB == 0 || atMost <= c.drainLimit() {
			continue
		}

		// The PGs that CRUSH assigns to the OSD tell how much it still lacks, whichever operation or outage has moved them. Their
		// sizes leave out compression and overhead, so they decide only between the two bounds.
		lackingKiB := c.assignedKiB(osd.ID, pgsOf(osd.ID)) - osd.KBUsedData
		usage := min(usageWith(max(lackingKiB, surelyIncomingKiB[osd.ID])), atMost)
		if usage > c.drainLimit() {
			return fmt.Sprintf("the drain would make %s %.0f%% full, above the nearfull ratio of %.0f%%", ceph.OSDName(osd.ID), 100*usage, 100*c.drainLimit())
		}
	}
	return ""
}

// assignedKiB returns how much of some PGs an OSD holds once all backfills have ended.
func (c Model) assignedKiB(id int, pgs []pg.PG) (kib int64) {
	for _, group := range pgs {
		if slices.Contains(group.Up, id) {
			kib += c.CopyKiB(group)
		}
	}
	return kib
}

// CopyKiB returns how much of a PG one OSD holds: a whole copy of a replicated PG, or one of the k data shards of an
// erasure-coded PG. It needs only the model's Map.
func (c Model) CopyKiB(group pg.PG) int64 {
	shards := 0
	poolID := group.Pool()
	for _, pool := range c.Map.Pools {
		if pool.ID == poolID {
			shards, _ = strconv.Atoi(c.Map.ErasureCodeProfiles[pool.ErasureCodeProfile]["k"])
		}
	}
	return group.Objects.Bytes / 1024 / int64(max(shards, 1))
}

// domainsWithout returns the data of the leaving OSDs, and the free space of the other OSDs that take data. Both are in KiB,
// by failure domain. A domain is in remaining even if it is full, so len(remaining) is the number of domains left.
func (c Model) domainsWithout(spread spread, leaving []int) (toMove, remaining map[string]int64) {
	toMove = map[string]int64{}
	remaining = map[string]int64{}
	for _, osd := range c.Map.OSDs {
		domain := c.domainOf(osd.ID, spread.root, spread.class, spread.domain)
		if domain == "" {
			continue
		}
		if slices.Contains(leaving, osd.ID) {
			toMove[domain] += c.toMoveKiB(osd.ID)
			continue
		}
		if c.takesData(osd) {
			remaining[domain] += c.freeKiB(osd.ID)
		}
	}
	return toMove, remaining
}

// fitsFailureDomains checks that a spread still has a failure domain for each copy without the leaving OSDs. If it has no
// domain to spare, it also checks that each domain has room for the data of its own leaving OSDs.
func (c Model) fitsFailureDomains(spread spread, leaving []int) *cephv1.Problem {
	toMove, remaining := c.domainsWithout(spread, leaving)
	if len(toMove) == 0 {
		return nil // the pool does not use the leaving OSDs
	}

	if len(remaining) < spread.copies {
		if spread.movable {
			return nil
		}
		problem := &cephv1.Problem{
			Message: fmt.Sprintf("pool %s keeps %d copies in different failure domains of type %s, and without it only %d are left",
				spread.name, spread.copies, spread.domain, len(remaining)),
			Remedy: advice.Do("add a %s with OSDs, or another OSD to the same %[1]s", spread.domain),
		}

		// If the pool lacks a failure domain even with the leaving OSDs, another OSD in their domain would not help.
		if all := len(sets.KeySet(remaining).Union(sets.KeySet(toMove))); all < spread.copies {
			problem.Remedy = advice.Do("the pool needs %d more: add a %s with OSDs, bring back one whose OSDs are out, or lower the size of a replicated pool",
				spread.copies-len(remaining), spread.domain)
		}
		return problem
	}

	// With a domain to spare, the data can go to other domains, and the other checks of Fits judge the room.
	if len(remaining) > spread.copies || spread.domain == "osd" {
		return nil
	}

	// With exactly as many failure domains as copies, data must stay within its domain.
	// The order is fixed, so that the message does not change between reconciles.
	for _, domain := range slices.Sorted(maps.Keys(toMove)) {
		kb := toMove[domain]
		if free, ok := remaining[domain]; ok && free < kb {
			return &cephv1.Problem{
				Message: fmt.Sprintf("the %d GiB on it must stay in %s %s, where %d GiB are free below the nearfull ratio",
					gib(kb), spread.domain, domain, gib(free)),
				Remedy: advice.Do("add an OSD to that %s, or another %[1]s", spread.domain),
			}
		}
	}
	return nil
}

// Shrink is Fits for OSDs that are removed for good. The forecast has the data that moves off the OSD id, and the usage
// after all leaving OSDs are gone.
func (c Model) Shrink(id int, leaving []int) (cephv1.OSDRemovalForecast, *cephv1.Problem) {
	c = c.indexed()
	leaves := func(id int) bool { return slices.Contains(leaving, id) }

	// The forecast is the cluster's average usage, or that of the fullest failure domain of any pool if that is higher.
	const averageOfAll = 0
	usage := c.usageWithout(leaves, averageOfAll, func(int) string { return "cluster" })
	for _, pool := range c.Map.Pools {
		for _, spread := range c.spreads(pool) {
			domainOf := func(id int) string { return c.domainOf(id, spread.root, spread.class, spread.domain) }
			usage = max(usage, c.usageWithout(leaves, spread.copies, domainOf))
		}
	}
	forecast := cephv1.OSDRemovalForecast{BytesToMove: c.toMoveKiB(id) * 1024, UsedPercentAfter: int(math.Round(100 * usage))}

	// Fits skips FitsBelowNearfull if all leaving OSDs are out. A removal needs that check even then: purging an OSD changes
	// the weight of its host, which moves data again.
	if problem := c.Fits(leaving); problem != nil {
		return forecast, problem
	}
	return forecast, c.FitsBelowNearfull(leaving)
}

// fitsFreeSpace checks that the data of the leaving OSDs fits into the total free space of the other OSDs.
func (c Model) fitsFreeSpace(leaving []int) *cephv1.Problem {
	var need, free int64
	for _, osd := range c.Map.OSDs {
		if slices.Contains(leaving, osd.ID) {
			need += c.toMoveKiB(osd.ID)
		} else if c.takesData(osd) {
			free += c.freeKiB(osd.ID)
		}
	}

	if need <= free {
		return nil
	}
	return tooFull("%d GiB must go elsewhere, and the other OSDs have %d GiB below the nearfull ratio", gib(need), gib(free))
}

// gib converts KiB to GiB, rounding up.
func gib(kb int64) int64 { return (kb + 1<<20 - 1) >> 20 }

// freeKiB returns an OSD's free space below the nearfull ratio, in KiB.
func (c Model) freeKiB(id int) int64 {
	return max(int64(float64(c.sizeKiB(id))*c.drainLimit())-c.osds[id].usage.KBUsed, 0)
}

// Turn returns why the requested OSDs must wait for capacity before they are marked out, or "" if it is their turn.
// ahead lists the OSDs of the unfinished replacements that were requested earlier, in request order.
func (c Model) Turn(requested, ahead []int) string {
	c = c.indexed()

	// draining holds the OSDs of ahead that are draining, or can start to.
	draining := []int{}
	for _, id := range ahead {
		if c.Fits(append(slices.Clone(draining), id)) == nil || c.isOut(id) {
			draining = append(draining, id)
		}
	}

	problem := c.Fits(append(slices.Clone(draining), requested...))
	if problem == nil {
		return ""
	}
	if len(draining) == 0 {
		return "it has to wait: " + problem.Message
	}

	var names []string
	for _, id := range draining {
		names = append(names, ceph.OSDName(id))
	}
	return fmt.Sprintf("it waits for %s: together, %s", strings.Join(names, ", "), problem.Message)
}

func (c Model) isOut(id int) bool {
	return c.osds[id].out
}
