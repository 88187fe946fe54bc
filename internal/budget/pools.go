package budget

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file recognizes the pools for which waiting cannot help, and names pools in refusals.

// needsAllCopies reports whether a pool's PGs are inactive without any one of their OSDs, as with size 1.
// ok-to-stop never agrees to stop an OSD of such a pool.
func needsAllCopies(p cephosd.Pool) bool { return p.Size <= p.MinSize }

// DescribePauses says which of the pools serve no I/O during a restart of one of their OSDs, or returns "".
func DescribePauses(pools []cephosd.Pool) string {
	var pausing []string
	for _, p := range pools {
		if needsAllCopies(p) {
			pausing = append(pausing, strconv.Quote(p.Name))
		}
	}
	if len(pausing) == 0 {
		return ""
	}
	return "I/O of pool " + kit.Few(pausing) + " pauses while one of its OSDs restarts, because its min_size equals its size"
}

// toleratesNoFailure reports whether a PG's pool needs all of its copies to be active.
func (s *State) toleratesNoFailure(pgID string) bool {
	pool, ok := s.poolOf(pgID)
	return ok && needsAllCopies(pool)
}

func (s *State) poolOf(pgID string) (cephosd.Pool, bool) {
	id := pg.PG{ID: pgID}.Pool()
	for _, p := range s.osdMap.Pools {
		if p.ID == id {
			return p, true
		}
	}
	return cephosd.Pool{}, false
}

// describePools names the pools of PGs: `pool "a", "b"`. A pool that is newer than the OSD map is named by its ID.
func (s *State) describePools(pgIDs []string) string {
	pools := sets.New[string]()
	for _, id := range pgIDs {
		name, _, _ := strings.Cut(id, ".")
		if pool, ok := s.poolOf(id); ok {
			name = strconv.Quote(pool.Name)
		}
		pools.Insert(name)
	}
	return "pool " + kit.Few(sets.List(pools))
}

// shortage is a pool with more copies than there are failure domains for them.
type shortage struct {
	pool cephosd.Pool
	// domainType is the pool's type of failure domain, such as "host". domains counts those that have any of osds.
	domains    int
	domainType string
	// osds names the OSDs that the pool's CRUSH rule can use.
	osds sets.Set[string]
}

// shortages returns the pools that cannot become clean without the absent OSDs, or with all OSDs if absent is empty.
// It may miss a pool with an unusual rule, but does not return one that CRUSH can place.
func (s *State) shortages(absent []daemon) []shortage {
	leftOut := sets.New(namesOf(absent)...)
	byRule := map[int]shortage{}
	for _, rule := range s.rules {
		inUse := slices.ContainsFunc(s.osdMap.Pools, func(p cephosd.Pool) bool { return p.CrushRule == rule.ID })
		if domainType := leafDomain(rule); inUse && domainType != "" {
			byRule[rule.ID] = s.countDomains(rule.ID, domainType, leftOut)
		}
	}

	var found []shortage
	for _, p := range s.osdMap.Pools {
		if short, ok := byRule[p.CrushRule]; ok && short.domains < p.Size {
			short.pool = p
			found = append(found, short)
		}
	}
	return found
}

// countDomains counts the failure domains that a CRUSH rule can use without the OSDs in leftOut. The caller sets the pool.
func (s *State) countDomains(rule int, domainType string, leftOut sets.Set[string]) shortage {
	bucketOf := s.tree.Buckets(domainType)
	osds := sets.New[string]()
	domains := sets.New[string]()
	for _, id := range s.osdsOfRule(rule) {
		name := ceph.OSDName(id)
		if id < 0 || leftOut.Has(name) { // a negative ID is a bucket
			continue
		}

		osds.Insert(name)
		if domainType == "osd" {
			domains.Insert(name)
		} else if bucket := bucketOf[name]; bucket != "" {
			domains.Insert(bucket)
		}
	}
	return shortage{domains: domains.Len(), domainType: domainType, osds: osds}
}

// leafDomain returns the bucket type of which each bucket gets at most one copy from a rule. It returns "" for a
// rule with several roots, because each root may use the same bucket.
func leafDomain(rule crush.Rule) string {
	domainType := ""
	roots := 0
	for _, step := range rule.Steps {
		if step.Op == "take" {
			roots++
		} else if strings.HasPrefix(step.Op, "choose") {
			domainType = step.Type
		}
	}
	if roots != 1 {
		return ""
	}
	return domainType
}

// blockingShortages returns the shortages that keep the requested OSDs from stopping: the pool uses one of these OSDs, and
// would be left with fewer copies than its min_size, or with a single one.
func (q question) blockingShortages() []shortage {
	return slices.DeleteFunc(q.shortages(nil), func(short shortage) bool {
		hasSpare := short.domains > max(short.pool.MinSize, 2)
		usesCandidate := short.osds.HasAny(namesOf(q.candidates())...)
		return hasSpare || !usesCandidate
	})
}

// neverClean returns the refusal for pools that lack failure domains. list must not be empty.
func (q question) neverClean(reason string, list []shortage) *kit.Wait {
	// Pools usually share their size and rule, so the first one stands for all that are like it.
	first := list[0]
	var pools, quoted []string
	resizable := first.domains >= 3 // size 2 is never advised, because Ceph then accepts writes to a single copy
	for _, short := range list {
		if short.pool.Size == first.pool.Size && short.domains == first.domains && short.domainType == first.domainType {
			pools = append(pools, short.pool.Name)
			quoted = append(quoted, strconv.Quote(short.pool.Name))
			resizable = resizable && short.pool.Type != erasureCoded
		}
	}

	remedy := advice.Do("add OSDs in another %s", first.domainType)
	if first.domainType == "osd" {
		remedy = advice.Do("add OSDs")
	}
	if resizable {
		remedy = remedy.Then("or set replicated.size of pool %s to %d", advice.List(pools, ", "), first.domains)
	}

	wait := &kit.Wait{
		Reason: reason, Remedy: remedy,
		Message: fmt.Sprintf("pool %s needs %d failure domains of type %s and has %d, so its PGs never become clean and waiting does not help",
			kit.Few(quoted), first.pool.Size, first.domainType, first.domains),
	}

	// A request without daemons only plans the PDB, so no stop is blocked yet. A new cluster, whose OSDs appear one by one,
	// has such a shortage for a while, and must not be reported as blocked.
	if len(q.Daemons) > 0 {
		wait.Severity = cephv1.Blocked
	}
	return wait
}

// erasureCoded is the Type of an erasure-coded pool in the OSD map.
const erasureCoded = 3
