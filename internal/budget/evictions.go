package budget

import (
	"context"
	"maps"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file plans the PDBs, which decide what a node drain may evict. The package comment defines open, closed and exempt.

// Evictions is what a node drain may do to the OSDs.
type Evictions struct {
	// Plan updates the PDB.
	Plan kit.Plan
	// Closed is why the PDB is closed. It is nil if the PDB is open, so that any one OSD may be evicted.
	Closed *kit.Wait
	// Offered names the cordoned node whose drain may begin despite Closed, or is "".
	Offered string
	// Draining lists the failure domains of the node whose drain has begun, starting with a domain that is in Down.
	// It is empty if Closed is nil.
	Draining []string
	// Down lists the failure domains that lack an OSD. It is empty if Closed is nil.
	Down []string
	// Blocked is why the remaining OSDs of the draining node may not be evicted. Before a drain has begun, it is why a
	// cordoned node gets no offer. It may be nil.
	Blocked *kit.Wait
	// Waiting lists the cordoned nodes with OSDs that may not be evicted.
	Waiting []string
	// NoOut holds the failure domains that have the flag noout. It is nil if Ceph was not read.
	NoOut map[string]bool
}

// openTimeout limits each command while the PDB allows an eviction, so that a hung Ceph closes it soon.
const openTimeout = 5 * time.Second

// Evictions plans the OSDs' PDB. There are three situations:
//   - Any OSD may stop. The PDB is open for one eviction, which shows the node that is being drained. A cordon does not
//     show that, because some tools cordon all nodes before they drain any.
//   - A drain has begun. The PDB is closed, and exempts the other OSDs of that node once Ceph can spare them.
//   - Only some OSDs may stop. The PDB is closed, and the cordoned nodes take turns at being exempt (turns.go).
//
// A failed read closes the PDB, and is returned in Closed.
func (b Budget) Evictions(ctx context.Context) Evictions {
	state, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return Evictions{Plan: b.closeFromCache(ctx), Closed: Unanswered("an OSD", err)}
	}

	if state.allowsEviction() {
		state.budget.Ceph = ceph.WithTimeout(b.Ceph, openTimeout)
	}
	if err := state.readOSDs(ctx); err != nil {
		return Evictions{Plan: state.planPDB(0, nil), Closed: Unanswered("an OSD", err)}
	}
	return state.planEvictions(ctx)
}

// planEvictions is Evictions once the OSDs have been read. It updates s.turn.
func (s *State) planEvictions(ctx context.Context) Evictions {
	if len(s.nodesToDrain()) == 0 {
		s.turn = turn{}
	}

	// A failure to read the PGs closes the PDB, but does not end the plan: a drain often evicts the active mgr, and must be
	// recognized without the mgr's statistics.
	evictions := Evictions{NoOut: s.noOut()}
	pgErr := s.readPGs(ctx)
	if pgErr != nil {
		evictions.Closed = Unanswered("an OSD", pgErr)
	} else {
		evictions.Closed = s.decide(Request{eviction: true}, nil)
	}
	if evictions.Closed == nil {
		evictions.Plan = s.planOpen()
		return evictions
	}

	down := domainsOf(where(s.daemons, daemon.absent))
	drained := s.osdsOfDrainedNode(down)
	evictions.Down = sets.List(down)
	draining := domainsOf(drained)
	evictions.Draining = slices.Concat(sets.List(draining.Intersection(down)), sets.List(draining.Difference(down)))

	// The PDB is closed, and leaves out the OSDs that may be evicted all the same. A drain that has begun is continued
	// before any other node gets an offer.
	var evictable []daemon
	switch {
	case pgErr != nil:
		evictions.Blocked = evictions.Closed
	case len(drained) > 0:
		evictable, evictions.Blocked = s.askForDrain(ctx, drained)
	default:
		evictable, evictions.Blocked = s.offer(ctx)
		if len(evictable) > 0 {
			evictions.Offered = s.turn.node
		}
	}

	exempt := sets.New(namesOf(slices.Concat(evictable, where(s.daemons, daemon.needsNoPDB)))...)
	evictions.Plan = s.planPDB(0, where(s.daemons, func(d daemon) bool { return exempt.Has(d.name) }))
	evictions.Waiting = waitingNodes(where(s.daemons, func(d daemon) bool { return !exempt.Has(d.name) }))
	return evictions
}

// closeFromCache closes the OSDs' PDB after a failed read, and keeps what is recorded on it.
func (b Budget) closeFromCache(ctx context.Context) kit.Plan {
	pdb, err := kube.Lookup[policyv1.PodDisruptionBudget](ctx, b.Cache, b.key(OSDPDB))
	if err != nil {
		return kit.Plan{Err: err}
	}

	state := &State{budget: b, kind: names.OSD, pdb: pdb}
	if pdb != nil {
		state.turn = turnOf(pdb)
	}
	return state.planPDB(0, nil)
}

// allowsEviction reports whether the live PDB lets any running OSD be evicted, because it is open or leaves that OSD out.
func (s *State) allowsEviction() bool {
	for _, d := range s.deployments {
		if kube.RolledOut(d) && s.exempts(d) {
			return true
		}
	}
	return s.maxUnavailable() != 0
}

// absent reports whether an OSD is missing, or has stopped without Ceph noticing.
func (d daemon) absent() bool {
	unnoticed := d.up && d.unready
	return d.missing() || unnoticed
}

// osdsOfDrainedNode returns the OSDs of the node that is taken to be draining: a cordoned node in a failure domain that
// lacks an OSD. It returns nil if there is no such node.
func (s *State) osdsOfDrainedNode(down sets.Set[string]) []daemon {
	candidates := sets.New[string]()
	unfinished := sets.New[string]()
	withReadyOSD := sets.New[string]()
	withAbsentOSD := sets.New[string]()
	for _, osd := range where(s.daemons, func(d daemon) bool { return d.cordonedNode != "" }) {
		if down.Has(osd.domain) {
			candidates.Insert(osd.cordonedNode)
		}
		if !osd.fullyStopped() || !osd.out {
			unfinished.Insert(osd.cordonedNode)
		}
		if !osd.unready {
			withReadyOSD.Insert(osd.cordonedNode)
		}
		if osd.absent() {
			withAbsentOSD.Insert(osd.cordonedNode)
		}
	}

	// A node whose OSDs have all stopped and are out no longer counts, because it may stay cordoned for good.
	candidates = candidates.Intersection(unfinished)
	if len(candidates) == 0 {
		return nil
	}

	// Of several nodes, the drain is most likely on a node that has OSDs left to evict, and then on a node that has lost an
	// OSD itself.
	for _, preferred := range []sets.Set[string]{withReadyOSD, withAbsentOSD} {
		if narrowed := candidates.Intersection(preferred); len(narrowed) > 0 {
			candidates = narrowed
		}
	}
	node := sets.List(candidates)[0]
	return where(s.daemons, func(d daemon) bool { return d.cordonedNode == node })
}

// askForDrain returns the OSDs that may be evicted for the drain of a node, or the refusal. It first asks for all OSDs in the
// node's failure domains, so that the nodes of a zone can be drained together, and then only for the node's own OSDs.
func (s *State) askForDrain(ctx context.Context, onNode []daemon) (granted []daemon, refusal *kit.Wait) {
	wholeDomains := s.question(Request{Daemons: namesOf(onNode), eviction: true}).sameDomain
	node := onNode[0].cordonedNode

	granted, refusal = s.askToEvict(ctx, node, wholeDomains)
	if refusal == nil || refusal.Reason == ReasonCheckFailed || len(wholeDomains) == len(onNode) {
		return granted, refusal
	}

	return s.askToEvict(ctx, node, onNode)
}

// askToEvict returns osds if they may all be evicted for the drain of a node, and otherwise the refusal.
func (s *State) askToEvict(ctx context.Context, node string, osds []daemon) ([]daemon, *kit.Wait) {
	refusal, err := s.refusal(ctx, Request{Daemons: namesOf(osds), eviction: true})
	if err != nil {
		return nil, Unanswered("the OSDs of node "+node, err)
	}
	if refusal != nil {
		return nil, refusal
	}

	return osds, nil
}

// waitingNodes returns the cordoned nodes on which any of these OSDs runs.
func waitingNodes(osds []daemon) []string {
	nodes := sets.New[string]()
	for _, d := range osds {
		if d.cordonedNode != "" && !d.unready {
			nodes.Insert(d.cordonedNode)
		}
	}
	return sets.List(nodes)
}

// StaysOpen returns the plan of an open PDB, and true, if nothing has happened that could close the PDB. Polling a healthy
// cluster thus costs one small query. If it returns false, call Evictions.
func (b Budget) StaysOpen(ctx context.Context) (kit.Plan, bool) {
	// The cache is good enough here, because this shortcut never opens a PDB. It only leaves an open PDB as it is.
	b.Live = b.Cache
	state, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return kit.Plan{}, false
	}
	if state.maxUnavailable() != 1 {
		return kit.Plan{}, false
	}

	state.budget.Ceph = ceph.WithTimeout(b.Ceph, openTimeout)
	if state.readKeys(ctx) != nil {
		return kit.Plan{}, false
	}

	// Anything that only Evictions can update or clean up rules the shortcut out.
	selector := state.pdb.Spec.Selector
	coversAll := selector != nil && len(selector.MatchExpressions) == 0
	recordsStops := state.recoveredRecord() != "" || len(state.grants.byDaemon) > 0 || !state.turn.since.IsZero()
	keysInDoubt := len(state.keyMissing) > 0 || len(state.keyUntested) > 0
	if !coversAll || recordsStops || keysInDoubt {
		return kit.Plan{}, false
	}

	for _, d := range state.deployments {
		if !kube.RolledOut(d) || state.exempts(d) {
			return kit.Plan{}, false
		}
	}

	stat, err := pg.New(ceph.WithTimeout(b.Ceph, openTimeout)).Stat(ctx)
	if err != nil {
		return kit.Plan{}, false
	}
	redundant := stat.Except(pg.Redundant) == ""
	healthy := stat.Except(state.question(Request{eviction: true}).isHealthy) == ""
	return state.planPDB(1, nil), redundant && healthy
}

// NoEvictions returns the plan that closes the PDBs of the mons and OSDs. It is for times when no controller keeps them current.
func (b Budget) NoEvictions(ctx context.Context) (kit.Plan, error) {
	var plan kit.Plan
	if b.Unguarded {
		return plan, nil
	}

	for _, kind := range []names.DaemonType{names.Mon, names.OSD} {
		state, err := b.readKubernetes(ctx, kind, b.Cache)
		if err != nil {
			return kit.Plan{}, err
		}
		// A cluster with fewer than three mons has no PDB for them, and does not get one here.
		if kind == names.OSD || b.Cluster.Spec.Mon.EffectiveCount() >= 3 {
			plan = kit.Join(plan, state.planPDB(0, nil))
		}
	}
	return plan, nil
}

// noOut returns which CRUSH buckets and OSDs have the flag noout, by name.
func (s *State) noOut() map[string]bool {
	flagged := map[string]bool{}
	for bucket, flags := range s.osdMap.CrushNodeFlags {
		flagged[bucket] = slices.Contains(flags, "noout")
	}

	// If the failure domain is osd, the flag is on the OSD itself.
	for i, o := range s.osdMap.OSDs {
		flagged[s.daemons[i].name] = o.Is("noout")
	}
	return flagged
}

// MonEvictions plans the mons' PDB. In steady state it reads only the cache.
//
// inQuorum says for each mon, by its ID, whether it is in quorum. Without a quorum, all entries are false. stretched is true
// for a stretch cluster. unjoined has the IDs of new mons that are not in the monmap yet, which the PDB exempts.
func (b Budget) MonEvictions(ctx context.Context, inQuorum map[string]bool, stretched bool, unjoined ...string) (kit.Plan, error) {
	// With fewer than three mons, every eviction breaks the quorum. If the spec asks for no more, a PDB would block drains
	// for good, so there is none. If it asks for more, drains wait for the third mon.
	noneToSpare := len(inQuorum) < 3
	waitingCannotHelp := noneToSpare && b.Cluster.Spec.Mon.EffectiveCount() < 3
	if waitingCannotHelp || b.Unguarded {
		return kit.Plan{Delete: []kit.Object{&policyv1.PodDisruptionBudget{ObjectMeta: b.meta(MonPDB, "")}}}, nil
	}

	// Five mons can spare two, except in a stretch cluster, where those two could be all the mons of a zone.
	maxDown := 1
	if len(inQuorum) >= 5 && !stretched {
		maxDown = 2
	}
	if noneToSpare {
		maxDown = 0
	}

	// The cache is good enough to keep or close the PDB. Opening it needs the latest grants, so they are then read live.
	cached := b
	cached.Live = b.Cache
	state, err := cached.readMons(ctx, inQuorum)
	if err != nil {
		return kit.Plan{}, err
	}
	if state.maxUnavailable() < state.spareMons(maxDown) {
		state, err = b.readMons(ctx, inQuorum)
		if err != nil {
			return kit.Plan{}, err
		}
	}

	// If no mon is up, there is no quorum to tell which mons run, so none of them is left out as stopped.
	var exempt []daemon
	if slices.ContainsFunc(state.daemons, isUp) {
		exempt = where(state.daemons, daemon.needsNoPDB)
	}
	for _, id := range unjoined {
		exempt = append(exempt, daemon{name: string(names.Mon) + "." + id})
	}
	return state.planPDB(state.spareMons(maxDown), exempt), nil
}

// readMons reads the state of the mons in inQuorum, without asking Ceph.
func (b Budget) readMons(ctx context.Context, inQuorum map[string]bool) (*State, error) {
	state, err := b.readKubernetes(ctx, names.Mon, b.Live)
	if err != nil {
		return nil, err
	}

	for _, id := range slices.Sorted(maps.Keys(inQuorum)) {
		state.addDaemon(daemon{name: string(names.Mon) + "." + id, up: inQuorum[id]})
	}
	return state, nil
}

// spareMons returns how many more mons may stop, if at most maxDown may be unavailable at a time.
func (s *State) spareMons(maxDown int) int {
	unavailable := where(s.daemons, func(d daemon) bool { return d.missing() || d.stopping() })
	return max(maxDown-len(unavailable), 0)
}
