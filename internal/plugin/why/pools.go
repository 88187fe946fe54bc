package why

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// poolFilter selects pools by their name and their application metadata.
type poolFilter func(name string, t poolApplications) bool

func anyPool(string, poolApplications) bool { return true }

// pools explains the matching pools that exist and have something to report.
func (q *inquiry) pools(namespace string, match poolFilter) (findings []*Finding) {
	if q.cephCluster(namespace) == nil {
		return nil
	}
	inCeph := q.ceph(namespace)
	if inCeph.failure != nil {
		return []*Finding{inCeph.failure}
	}

	for _, p := range inCeph.osdMap.Pools {
		if match(p.Name, p.Applications) {
			findings = append(findings, q.pool(namespace, p.Name).nilIfOK())
		}
	}
	return append(findings, inCeph.outdatedMap())
}

// pool explains a pool, with the health checks that concern it.
func (q *inquiry) pool(namespace, name string) *Finding {
	f := q.newCephFinding(namespace, "pool "+name)
	inCeph := q.ceph(namespace)
	f.needs(inCeph.outdatedMap())

	if inCeph.noQuorum {
		return f.is(Problem, "unavailable").needs(q.cluster(namespace))
	}
	// Ceph could not be asked, so the status of the CephBlockPool is the best evidence, if there is one.
	if inCeph.failure != nil {
		return f.is(Unknown, "not checked").needs(cmp.Or(q.blockPool(f, namespace, name), inCeph.failure))
	}

	i := slices.IndexFunc(inCeph.osdMap.Pools, func(p osd.Pool) bool { return p.Name == name })
	if i < 0 {
		return q.missingPool(f, namespace, name)
	}
	pool := inCeph.osdMap.Pools[i]

	// The steps below return findings of their own, which take over the note that the OSD map is outdated.
	notes := f.DependsOn
	if full := q.fullPool(namespace, pool); full != nil {
		return full.needs(notes...)
	}
	pgs := q.placementGroups(namespace, pool).needs(asWarnings(q.reported(namespace, ofType(names.ConditionCRUSHHostMismatch)))...).needs(notes...)
	return q.withChecks(pgs, namespace, inCeph.poolSubject(pool))
}

// missingPool completes and returns f, the finding about a pool that is not in the OSD map.
func (q *inquiry) missingPool(f *Finding, namespace, name string) *Finding {
	inCeph := q.ceph(namespace)

	// The pool may have been created since the operator copied the map.
	if inCeph.osdMapAge > 0 {
		return f.is(Unknown, "did not exist %s ago", inCeph.osdMapAge).needs(q.blockPool(f, namespace, name))
	}

	names := mapped(inCeph.osdMap.Pools, func(p osd.Pool) string { return p.Name })
	f.absent = true
	return f.is(Problem, "does not exist; Ceph has %s", cmp.Or(kit.Few(names), "no pools")).
		suggest(advice.Do("create the pool, for example as a CephBlockPool in namespace %s", namespace)).
		needs(q.blockPool(f, namespace, name))
}

// poolAndOwner explains a pool, and what its CephBlockPool reports. A pool that works may still differ from its spec.
func (q *inquiry) poolAndOwner(namespace, name string) *Finding {
	f := q.pool(namespace, name)
	if f.State != OK {
		// The deletion goes beside the pool's own trouble, because neither is the cause of the other.
		if deletion := q.deletedBlockPool(namespace, name); deletion != nil {
			return newFinding(f.Subject).needs(deletion, f)
		}
		return f
	}
	if owner := q.blockPool(f, namespace, name); owner != nil {
		f.needs(owner.anyProblemAsWarning().nilIfOK())
	}
	return f
}

// newPoolFinding starts the finding about a pool that exists.
func (q *inquiry) newPoolFinding(namespace string, p osd.Pool) *Finding {
	f := q.newCephFinding(namespace, "pool "+p.Name)
	f.effect.hidden = IsCephsOwnPool(p.Name)
	return f
}

// fullPool explains a pool that takes no more writes, or returns nil.
func (q *inquiry) fullPool(namespace string, pool osd.Pool) *Finding {
	f := q.newPoolFinding(namespace, pool)
	flags := strings.Split(pool.FlagsNames, ",")

	// A pool at its quota has both flags.
	if slices.Contains(flags, "full_quota") {
		f.is(Problem, "has reached its quota, so writes block")
		remove := func(when advice.Text) advice.Remedy {
			return advice.Do(when).Plugin(namespace, "ceph osd pool set-quota %s max_bytes 0", pool.Name).
				Then("and").Plugin(namespace, "ceph osd pool set-quota %s max_objects 0", pool.Name)
		}
		if owner := q.ownerOf(f, namespace, pool); owner != "" {
			return f.suggest(advice.Do("raise the pool's quotas in the spec of %s", owner).And(remove("if that has none, they were set by hand, so remove them")))
		}
		return f.suggest(remove("remove the quota"))
	}

	if !slices.Contains(flags, "full") {
		return nil
	}
	f.is(Problem, "has a full OSD, so writes block").suggest(health.FullRemedy(namespace))
	for _, check := range q.ceph(namespace).checks {
		if check.Code == "OSD_FULL" { // that check names the full OSDs
			f.needs(q.checkFinding(namespace, check))
		}
	}
	return f
}

// ownerOf returns the kind and name of the resource whose spec describes a pool, or "" for a pool that was created by hand.
func (q *inquiry) ownerOf(f *Finding, namespace string, p osd.Pool) advice.Text {
	if name := q.blockPoolName(f, namespace, p.Name); name != "" {
		return "CephBlockPool " + advice.Name(name)
	}
	if name := cmp.Or(p.Applications["cephfs"]["data"], p.Applications["cephfs"]["metadata"]); name != "" {
		return "CephFilesystem " + advice.Name(name)
	}
	if name, _, ok := strings.Cut(p.Name, ".rgw."); ok && name != "" {
		return "CephObjectStore or CephObjectZone " + advice.Name(name)
	}
	return ""
}

// blockPoolName returns the name of a pool's CephBlockPool, or "".
func (q *inquiry) blockPoolName(f *Finding, namespace, pool string) string {
	for _, blockPool := range q.list[*cephv1.CephBlockPool](&cephv1.CephBlockPoolList{}, client.InNamespace(namespace)).itemsFor(f) {
		if blocknames.Pool(blockPool) == pool {
			return blockPool.Name
		}
	}
	return ""
}

// blockPool explains the CephBlockPool of a pool, or returns nil if there is none.
func (q *inquiry) blockPool(f *Finding, namespace, pool string) *Finding {
	if name := q.blockPoolName(f, namespace, pool); name != "" {
		return q.resource("CephBlockPool", namespace, name)
	}
	return nil
}

// placementGroups explains whether a pool's PGs serve I/O, and which OSDs they miss.
func (q *inquiry) placementGroups(namespace string, pool osd.Pool) *Finding {
	f := q.newPoolFinding(namespace, pool)
	inCeph := q.ceph(namespace)
	osds := inCeph.osdsOf(pool)
	ofThisPool := func(ids []string) []string {
		return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !osds[id] })
	}

	outage := q.outage(namespace, "osd")
	down := ofThisPool(outage.ids)
	f.needs(q.daemons(namespace, "osd", down)...).needs(outage.failures...)
	if mgr := q.mgrProblem(namespace); mgr != nil {
		return f.is(Unknown, "only a mgr knows the state of its PGs").needs(mgr.problemAsWarning())
	}

	pgs, err := inCeph.pgs()
	if err != nil {
		return f.is(Unknown, "%v", err)
	}
	count := countPGs(pgs, pool)

	// A pool with OSDs that are down already has its cause, which was added above. Otherwise the cause is still to be found.
	withCause := func(f *Finding) *Finding {
		if len(down) > 0 {
			return f
		}
		return q.explainUncleanPGs(f, namespace, pool, count, ofThisPool(inCeph.outOSDs()))
	}
	stillUpInCeph := func(id string) bool { return q.downInCeph(namespace, "osd", id) == "" }

	// The worst state comes first. A flapping OSD's PGs look fine most of the time, and their clients hang anyway.
	switch {
	case len(osds) == 0:
		return f.is(Problem, "its CRUSH rule matches no OSD").
			suggest(advice.Do("add OSDs, or correct the pool's deviceClass and crushRoot")).needs(q.unusedSelectedDisks(namespace)...)
	case count.inactive > 0:
		states := kit.Few(slices.Sorted(maps.Keys(count.inactiveStates)))
		return withCause(f.is(Problem, "%d of %d PGs serve no I/O: %s", count.inactive, pool.PGNum, states))
	case len(ofThisPool(q.flappingOSDs(namespace))) > 0:
		return f.is(Problem, "I/O may block: an OSD is flapping")
	case slices.ContainsFunc(down, stillUpInCeph):
		return f.is(Problem, "I/O may block: Ceph still counts on OSDs whose pods are not ready")
	case count.unclean > 0:
		return withCause(f.is(Warning, "serves I/O; %d of %d PGs are degraded or moving", count.unclean, pool.PGNum))
	case len(down) > 0:
		return f.is(Warning, "serves I/O; its PGs are clean, but not all of its OSDs are up")
	}

	// An OSD that has lost its weight or has moved to another host keeps the copies that have nowhere to go, so the PGs look clean.
	return cmp.Or(q.domainShortage(namespace, pool, Warning), f.is(OK, "all PGs are active and clean"))
}

// explainUncleanPGs explains why a pool has PGs that are not clean although all its OSDs are up. f is the finding that counts
// those PGs, and out lists the pool's OSDs that are out.
func (q *inquiry) explainUncleanPGs(f *Finding, namespace string, pool osd.Pool, count pgCount, out []string) *Finding {
	if shortage := q.domainShortage(namespace, pool, f.State); shortage != nil {
		if count.inactive > 0 {
			shortage.Message += "; " + f.Message // the shortage alone does not say that I/O blocks
		}
		return shortage
	}
	if len(out) > 0 {
		return f.needs(asCausesOf(f.State, q.daemons(namespace, "osd", out))...)
	}

	// PGs recover and peer by themselves. Pools share their OSDs and so do that together, and the key merges them into one root
	// cause. Ceph raises PG_AVAILABILITY once peering has taken too long.
	remedy := count.remedy(namespace)
	recovers := slices.Equal(remedy, health.RecoveryRemedy(namespace))
	peers := slices.Equal(remedy, health.PeeringRemedy(namespace)) && !count.states.Has("laggy") && !hasCheck(q.ceph(namespace).status, "PG_AVAILABILITY")
	if recovers || peers {
		f.InProgress = true
		f.causeKey = "recovery"
	}
	return f.suggest(remedy)
}

// asWarnings applies problemAsWarning to each finding.
func asWarnings(findings []*Finding) []*Finding { return mapped(findings, (*Finding).problemAsWarning) }

// asCausesOf returns copies of causes in which each warning has the given state, which is that of their effect. An OSD that
// is out is a warning by itself, but a problem if it makes a pool block I/O.
func asCausesOf(state State, causes []*Finding) (copies []*Finding) {
	for _, cause := range causes {
		c := *cause
		if c.State == Warning {
			c.State = state
		}
		copies = append(copies, &c)
	}
	return copies
}

// domainShortage explains a pool that has fewer failure domains than it needs, or returns nil.
func (q *inquiry) domainShortage(namespace string, pool osd.Pool, state State) *Finding {
	inCeph := q.ceph(namespace)
	s, lacking := capacity.Model{Map: inCeph.osdMap, Tree: inCeph.crushTree, Rules: inCeph.rules}.Shortage(pool)
	if !lacking {
		return nil
	}

	f := q.newPoolFinding(namespace, pool)
	f.is(state, "cannot become clean: it needs %d failure domains of type %s, and %d have OSDs", s.Needed, s.Domain, s.Have)
	add := advice.Do("add another %s with a blank disk", s.Domain)

	// A smaller size is offered only to a replicated pool that would still have safeSize copies.
	const replicated = 1 // Ceph's number for this type of pool
	const safeSize = 3
	switch owner := q.ownerOf(f, namespace, pool); {
	case pool.Type != replicated || s.Have < safeSize: // an erasure-coded pool cannot be resized
		f.suggest(add)
		f.causeKey = fmt.Sprint("shortage ", s) // one step cures all such pools
	case owner != "":
		f.suggest(add.Then("or set the pool's replicated.size to %d in the spec of %s", s.Have, owner))
	default:
		f.suggest(add.Then("or keep fewer copies").Plugin(namespace, "ceph osd pool set %s size %d", pool.Name, s.Have))
	}

	q.addSpareDisksTip(f, namespace, func(n nodeDisks) bool { return s.Domain == "osd" || !n.hasOSD() })
	return f.needs(q.unusedSelectedDisks(namespace)...).needs(asCausesOf(state, q.daemons(namespace, "osd", inCeph.weightlessOSDs()))...)
}

// hiddenShortages explains the pools that lack failure domains although Ceph is healthy. Their PGs keep the copies that have
// nowhere to go, such as on a disk that was moved, so they are remapped for good.
func (q *inquiry) hiddenShortages(namespace string) []*Finding {
	if !q.ceph(namespace).hasPGs("remapped") {
		return nil
	}
	return q.domainShortages(namespace, anyPool)
}

// domainShortages warns of the matching pools that lack failure domains.
func (q *inquiry) domainShortages(namespace string, match poolFilter) (findings []*Finding) {
	for _, p := range q.ceph(namespace).usersPoolsFirst() {
		if match(p.Name, p.Applications) {
			findings = append(findings, q.domainShortage(namespace, p, Warning))
		}
	}
	return withoutNil(findings)
}

// IsCephsOwnPool reports whether a pool holds no data of users, such as .mgr. Ceph reserves the names with a leading dot.
func IsCephsOwnPool(name string) bool { return strings.HasPrefix(name, ".") }

// usersPoolsFirst returns all pools, with Ceph's own at the end. The first pool of a list often stands for the others.
func (s *cephState) usersPoolsFirst() []osd.Pool {
	isOwn := func(p osd.Pool) bool { return IsCephsOwnPool(p.Name) }
	users := slices.DeleteFunc(slices.Clone(s.osdMap.Pools), isOwn)
	return append(users, filter(s.osdMap.Pools, isOwn)...)
}

// pgCount counts the PGs of a pool that serve no I/O, and those that do but are not clean.
type pgCount struct {
	inactive, unclean int
	inactiveStates    map[string]bool
	// states has the words in the states of the PGs that were listed, such as "active" and "degraded".
	states sets.Set[string]
}

// remedy returns the remedy for PGs whose OSDs are all up and in. The cases begin with the states that waiting is least
// likely to end.
func (c pgCount) remedy(namespace string) advice.Remedy {
	switch {
	case c.states.HasAny("incomplete", "down", "stale", "recovery_unfound", "backfill_unfound"):
		return health.MissingCopyRemedy(namespace)
	case c.states.HasAny("backfill_toofull", "recovery_toofull"):
		return health.NearlyFullRemedy(namespace)
	case c.inactive > 0:
		return health.PeeringRemedy(namespace)
	}
	return health.RecoveryRemedy(namespace)
}

// servesIO reports whether clients can use a PG in this state.
func servesIO(state string) bool {
	return pg.HasState(state, "active") && !pg.HasState(state, "stale") && !pg.HasState(state, "laggy")
}

// hasPGs reports whether the state of any PG has a word, such as "remapped".
func (s *cephState) hasPGs(word string) bool {
	return slices.ContainsFunc(s.status.PGMap.ByState, func(count status.StateCount) bool { return pg.HasState(count.State, word) })
}

func countPGs(pgs []pg.PG, p osd.Pool) pgCount {
	count := pgCount{inactiveStates: map[string]bool{}, states: sets.New[string]()}
	prefix := fmt.Sprintf("%d.", p.ID)
	for _, g := range pgs {
		switch {
		case !strings.HasPrefix(g.ID, prefix):
			continue
		case !servesIO(g.State):
			count.inactive++
			count.inactiveStates[g.State] = true
		case !pg.Clean(g.State):
			count.unclean++
		}
		count.states.Insert(strings.Split(g.State, "+")...)
	}
	return count
}

// uncleanPools explains the pools that have PGs which are not clean. The pools with the most copies or chunks come first,
// because they are the first to lack failure domains.
func (q *inquiry) uncleanPools(namespace string) []*Finding {
	inCeph := q.ceph(namespace)
	if !q.mgrAnswers(namespace) {
		return nil
	}
	pgs, err := inCeph.pgs()
	if err != nil {
		return []*Finding{failedRead("pools", err)}
	}

	unclean := slices.DeleteFunc(inCeph.usersPoolsFirst(), func(p osd.Pool) bool {
		count := countPGs(pgs, p)
		return count.inactive+count.unclean == 0
	})
	slices.SortStableFunc(unclean, func(a, b osd.Pool) int { return b.Size - a.Size })
	return explainFew(unclean, func(p osd.Pool) *Finding { return q.placementGroups(namespace, p) })
}
