package pools

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The mons give an autoscaled pool one PG unless they are told a count, whatever its pg_num_min. Since Ceph 20.2.5, the
// autoscaler may leave it at that for good: it changes no pool while all pools together would exceed its target. The operator
// therefore gives a pool its minimum itself.

// Ceph's autoscaler gives even an empty pool 32 PGs. On three OSDs, every OSD holds all PGs of a pool of size 3, so a
// block pool, a filesystem and an object store would leave room for only two more pools below mon_max_pg_per_osd, 250.
// On so few OSDs, a new pool therefore gets a minimum of 16 PGs. Four OSDs need no help: they have room for five more pools.
const (
	fewOSDs         = 3
	minPGsOnFewOSDs = 16
)

// pgsOfNewPool returns the pg_num and pg_num_min with which a pool is created on a CRUSH rule. 0 leaves a value to Ceph.
func (s State) pgsOfNewPool(desired Desired, rule string) (count, minimum int) {
	minimum = desired.number("pg_num_min")
	if !leavesCountToAutoscaler(desired, cmp.Or(s.Option("osd_pool_default_pg_autoscale_mode"), "on")) {
		return desired.number("pg_num"), minimum
	}

	// The minimum is only a lower bound: the autoscaler still adds PGs when the pool fills or the cluster grows.
	specSetsBounds := desired.Spec.Parameters["pg_num_min"] != "" || desired.Spec.Parameters["pg_num_max"] != ""
	if !specSetsBounds && s.osdsOf(desired) <= fewOSDs {
		minimum = minPGsOnFewOSDs
	}

	// A pool with one PG is better than none. planFirstSplit reports it, and adds its PGs once they fit.
	count = fewestPGs(cmp.Or(minimum, desired.DefaultMinPGs), desired.number("pg_num_max"))
	if !s.hasRoomFor(count, desired, rule) {
		return 0, minimum
	}
	return count, minimum
}

// planFirstSplit gives its minimum to a pool that the autoscaler has left at one PG. If the mons would refuse that, it
// returns a warning instead.
func (s State) planFirstSplit(desired Desired, have pool.Detail) (do []kit.Action, warning *cephv1.Problem) {
	count := fewestPGs(have.Number("pg_num_min"), have.Number("pg_num_max"))
	stuck := have.PGNumTarget == 1 && count > 1
	frozen := s.NoAutoscale || have.HasFlag("nopgchange")
	if !stuck || frozen || !leavesCountToAutoscaler(desired, have.AutoscaleMode) {
		return nil, nil
	}

	rule, _ := s.ruleByID(have.CrushRule)
	if !s.hasRoomFor(count-1, desired, rule.Name) {
		return nil, &cephv1.Problem{
			Message: fmt.Sprintf("pool %s has one PG, because %d would exceed mon_max_pg_per_osd", have.Name, count),
			Remedy:  advice.Do("add OSDs, or raise that option in spec.cephConfig.global"),
		}
	}

	_, storedBytes := s.Stored(have.ID)
	return []kit.Action{kit.WithEvent{
		Then: set(have.Name, setting{"pg_num", strconv.Itoa(count), desired.Field}),
		Event: kit.Event{Reason: ReasonDataMovement,
			Message: fmt.Sprintf("pool %s had one PG and now gets %d; part of its data (%s) is being moved", have.Name, count, Size(storedBytes))},
	}}, nil
}

// leavesCountToAutoscaler reports whether the spec has no pg_num and the autoscaler is on. mode applies unless the spec has one.
func leavesCountToAutoscaler(desired Desired, mode string) bool {
	parameters := desired.Spec.Parameters
	return parameters["pg_num"] == "" && cmp.Or(parameters["pg_autoscale_mode"], mode) == "on"
}

// fewestPGs returns the count that the autoscaler aims at for an empty pool. A bound of 0 is not set.
func fewestPGs(minimum, maximum int) int {
	return min(cmp.Or(minimum, pool.DefaultMinPGs), cmp.Or(maximum, math.MaxInt))
}

// hasRoomFor reports whether the mons accept more PGs for a pool. They count only the pools that have the same CRUSH rule,
// and assume at least three OSDs (OSDMonitor::check_pg_num).
func (s State) hasRoomFor(more int, desired Desired, rule string) bool {
	replicas := more * desired.size()
	for _, other := range s.Pools {
		if itsRule, _ := s.ruleByID(other.CrushRule); itsRule.Name == rule {
			replicas += other.PGNumTarget * other.Size
		}
	}

	limit, _ := strconv.Atoi(s.Option("mon_max_pg_per_osd"))
	return replicas/max(s.osdsOf(desired), 3) <= cmp.Or(limit, pool.MaxPGsPerOSD)
}

// osdsOf counts the OSDs that a pool can use.
func (s State) osdsOf(desired Desired) int {
	return s.domains(subtree(s.rootAndClass(desired)), "osd").Len()
}
