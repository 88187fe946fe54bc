package budget

import (
	"context"
	"maps"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Evictions is what a node drain may do to the OSDs.
type Evictions struct {
	// Plan updates the PDB.
	Plan kit.Plan
	// Closed is why not every OSD may be evicted, or nil.
	Closed *kit.Wait
	// Offered names the cordoned node whose drain may begin despite Closed, or is "".
	Offered string
	// Down lists the failure domains that lack an OSD. Draining lists those of the node whose drain has
	// begun, starting with one that is in Down. Both are empty if Closed is nil.
	Draining, Down []string
	// Blocked is why the rest of that node may not be evicted or, before a drain has begun, why a cordoned node
	// gets no offer. It may be nil.
	Blocked *kit.Wait
	// Waiting lists the cordoned nodes with OSDs that may not be evicted.
	Waiting []string
	// NoOut holds the failure domains that have the flag noout. It is nil if Ceph was not read.
	NoOut map[string]bool
}

// openTimeout limits each command while the PDB allows an eviction, so that a hung Ceph closes it soon.
const openTimeout = 5 * time.Second

// Evictions allows one eviction if any OSD may stop. The first eviction then chooses the node, because some
// tools cordon all nodes before they drain any. The rest of that node follows once Ceph can spare it. If only
// some OSDs may stop, the cordoned nodes take turns: see turns.go. A failed read is returned as a refusal.
func (b Budget) Evictions(ctx context.Context) Evictions {
	s, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return Evictions{Plan: b.closeFromCache(ctx), Closed: Unanswered("an OSD", err)}
	}
	if s.allowsEviction() {
		s.budget.Ceph = ceph.WithTimeout(b.Ceph, openTimeout)
	}
	if err := s.readOSDs(ctx); err != nil {
		return Evictions{Plan: s.planPDB(0, nil), Closed: Unanswered("an OSD", err)}
	}
	return s.planEvictions(ctx)
}

// planEvictions is Evictions once the OSDs have been read. It updates s.turn.
func (s *State) planEvictions(ctx context.Context) Evictions {
	if len(s.nodesToDrain()) == 0 {
		s.turn = turn{}
	}

	// A drain often evicts the active mgr, and must be recognized without its PG statistics.
	e := Evictions{NoOut: s.noOut()}
	pgErr := s.readPGs(ctx)
	if pgErr != nil {
		e.Closed = Unanswered("an OSD", pgErr)
	} else {
		e.Closed = s.decide(Request{eviction: true}, nil)
	}
	if e.Closed == nil {
		e.Plan = s.planOpen()
		return e
	}

	down := domainsOf(where(s.daemons, daemon.absent))
	drained := s.osdsOfDrainedNode(down)
	e.Down = sets.List(down)
	draining := domainsOf(drained)
	e.Draining = slices.Concat(sets.List(draining.Intersection(down)), sets.List(draining.Difference(down)))

	var granted []daemon
	switch {
	case pgErr != nil:
		e.Blocked = e.Closed
	case len(drained) > 0:
		granted, e.Blocked = s.askForDrain(ctx, drained)
	default:
		granted, e.Blocked = s.offer(ctx)
		if len(granted) > 0 {
			e.Offered = s.turn.node
		}
	}

	exempt := sets.New(namesOf(slices.Concat(granted, where(s.daemons, daemon.needsNoPDB)))...)
	e.Plan = s.planPDB(0, where(s.daemons, func(d daemon) bool { return exempt.Has(d.name) }))
	e.Waiting = waitingNodes(where(s.daemons, func(d daemon) bool { return !exempt.Has(d.name) }))
	return e
}

// closeFromCache closes the OSDs' PDB after a failed read, and keeps what is recorded on it.
func (b Budget) closeFromCache(ctx context.Context) kit.Plan {
	pdb, err := kube.Lookup[policyv1.PodDisruptionBudget](ctx, b.Cache, b.key(OSDPDB))
	if err != nil {
		return kit.Plan{Err: err}
	}
	s := &State{budget: b, kind: names.OSD, pdb: pdb}
	if pdb != nil {
		s.turn = turnOf(pdb)
	}
	return s.planPDB(0, nil)
}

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

// osdsOfDrainedNode returns the OSDs of one cordoned node in a failure domain that lacks an OSD, if there is any. It
// prefers a node with OSDs left to evict, and then one that has lost an OSD itself. A node whose OSDs have all
// stopped and are out no longer counts, because it may stay cordoned for good.
func (s *State) osdsOfDrainedNode(down sets.Set[string]) []daemon {
	candidates := sets.New[string]()
	unfinished := sets.New[string]()
	withReadyOSD := sets.New[string]()
	withAbsentOSD := sets.New[string]()
	for _, d := range where(s.daemons, func(d daemon) bool { return d.cordonedNode != "" }) {
		if down.Has(d.domain) {
			candidates.Insert(d.cordonedNode)
		}
		if !d.fullyStopped() || !d.out {
			unfinished.Insert(d.cordonedNode)
		}
		if !d.unready {
			withReadyOSD.Insert(d.cordonedNode)
		}
		if d.absent() {
			withAbsentOSD.Insert(d.cordonedNode)
		}
	}
	candidates = candidates.Intersection(unfinished)
	if len(candidates) == 0 {
		return nil
	}
	for _, preferred := range []sets.Set[string]{withReadyOSD, withAbsentOSD} {
		if narrowed := candidates.Intersection(preferred); len(narrowed) > 0 {
			candidates = narrowed
		}
	}
	node := sets.List(candidates)[0]
	return where(s.daemons, func(d daemon) bool { return d.cordonedNode == node })
}

// askForDrain returns the OSDs that may be evicted: the whole failure domains of a node's OSDs, so that the
// nodes of a zone can be drained together, or else those OSDs alone.
func (s *State) askForDrain(ctx context.Context, onNode []daemon) (granted []daemon, refusal *kit.Wait) {
	wholeDomains := s.question(Request{Daemons: namesOf(onNode), eviction: true}).domain
	choices := [][]daemon{wholeDomains}
	if len(wholeDomains) > len(onNode) {
		choices = append(choices, onNode)
	}
	for _, osds := range choices {
		var err error
		refusal, err = s.refusal(ctx, Request{Daemons: namesOf(osds), eviction: true})
		if err != nil {
			return nil, Unanswered("the OSDs of node "+onNode[0].cordonedNode, err)
		}
		if refusal == nil {
			return osds, nil
		}
	}
	return nil, refusal
}

// waitingNodes returns the cordoned nodes on which any of these OSDs runs.
func waitingNodes(held []daemon) []string {
	nodes := sets.New[string]()
	for _, d := range held {
		if d.cordonedNode != "" && !d.unready {
			nodes.Insert(d.cordonedNode)
		}
	}
	return sets.List(nodes)
}

// StaysOpen returns the plan of an open PDB if nothing has happened that could close it. It makes polling
// a healthy cluster cost one small query. Otherwise call Evictions.
func (b Budget) StaysOpen(ctx context.Context) (kit.Plan, bool) {
	b.Live = b.Cache
	s, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return kit.Plan{}, false
	}
	if s.maxUnavailable() != 1 {
		return kit.Plan{}, false
	}
	selector := s.pdb.Spec.Selector
	coversAll := selector != nil && len(selector.MatchExpressions) == 0
	recordsStops := s.recoveredRecord() != "" || len(s.grants.byDaemon) > 0 || !s.turn.since.IsZero()
	keysInDoubt := len(s.keyMissing) > 0 || len(s.keyUntested) > 0
	if !coversAll || recordsStops || keysInDoubt {
		return kit.Plan{}, false
	}
	for _, d := range s.deployments {
		if !kube.RolledOut(d) || !s.pdbSelector.Matches(labels.Set(d.Spec.Template.Labels)) {
			return kit.Plan{}, false
		}
	}
	stat, err := pg.New(ceph.WithTimeout(b.Ceph, openTimeout)).Stat(ctx)
	if err != nil {
		return kit.Plan{}, false
	}
	redundant := stat.Except(pg.Redundant) == ""
	healthy := stat.Except(s.question(Request{eviction: true}).isHealthy) == ""
	return s.planPDB(1, nil), redundant && healthy
}

// NoEvictions closes the PDBs of the mons and OSDs, for as long as no controller keeps them current.
func (b Budget) NoEvictions(ctx context.Context) (kit.Plan, error) {
	var p kit.Plan
	if !b.Cluster.Spec.DisruptionManagement.ManagePodBudgets {
		return p, nil
	}
	for _, k := range []names.DaemonType{names.Mon, names.OSD} {
		s, err := b.readKubernetes(ctx, k, b.Cache)
		if err != nil {
			return kit.Plan{}, err
		}
		if k == names.OSD || b.Cluster.Spec.Mon.EffectiveCount() >= 3 {
			p = kit.Join(p, s.planPDB(0, nil))
		}
	}
	return p, nil
}

func (s *State) noOut() map[string]bool {
	flagged := map[string]bool{}
	for bucket, flags := range s.osdMap.CrushNodeFlags {
		flagged[bucket] = slices.Contains(flags, "noout")
	}
	for i, o := range s.osdMap.OSDs { // with the failure domain osd, the flag is on the OSD
		flagged[s.daemons[i].name] = o.Is("noout")
	}
	return flagged
}

// MonEvictions plans the mons' PDB. inQuorum has an entry for each mon by its ID; none is true without a
// quorum. The new mons in unjoined are not in the monmap, so the PDB leaves them out. In steady state it reads only the cache.
func (b Budget) MonEvictions(ctx context.Context, inQuorum map[string]bool, stretched bool, unjoined ...string) (kit.Plan, error) {
	noneToSpare := len(inQuorum) < 3
	waitingCannotHelp := noneToSpare && b.Cluster.Spec.Mon.EffectiveCount() < 3
	if waitingCannotHelp || !b.Cluster.Spec.DisruptionManagement.ManagePodBudgets {
		return kit.Plan{Delete: []kit.Object{&policyv1.PodDisruptionBudget{ObjectMeta: b.meta(MonPDB, "")}}}, nil
	}
	tolerated := 1
	if len(inQuorum) >= 5 && !stretched { // two could be all the mons of a zone
		tolerated = 2
	}
	if noneToSpare {
		tolerated = 0
	}
	cached := b
	cached.Live = b.Cache
	s, err := cached.readMons(ctx, inQuorum)
	if err != nil {
		return kit.Plan{}, err
	}
	if s.maxUnavailable() < s.spareMons(tolerated) { // only opening the PDB needs the latest grants
		s, err = b.readMons(ctx, inQuorum)
		if err != nil {
			return kit.Plan{}, err
		}
	}
	var exempt []daemon
	if slices.ContainsFunc(s.daemons, isUp) { // otherwise nothing is known about any of them
		exempt = where(s.daemons, daemon.needsNoPDB)
	}
	for _, id := range unjoined {
		exempt = append(exempt, daemon{name: string(names.Mon) + "." + id})
	}
	return s.planPDB(s.spareMons(tolerated), exempt), nil
}

// readMons reads the state of the mons in inQuorum, without asking Ceph.
func (b Budget) readMons(ctx context.Context, inQuorum map[string]bool) (*State, error) {
	s, err := b.readKubernetes(ctx, names.Mon, b.Live)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(inQuorum)) {
		s.addDaemon(daemon{name: string(names.Mon) + "." + id, up: inQuorum[id]})
	}
	return s, nil
}

// spareMons returns how many more mons may stop, if tolerated mons may be unavailable in all.
func (s *State) spareMons(tolerated int) int {
	unavailable := where(s.daemons, func(d daemon) bool { return d.missing() || d.stopping() })
	return max(tolerated-len(unavailable), 0)
}
