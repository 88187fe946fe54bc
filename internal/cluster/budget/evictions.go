package budget

import (
	"context"
	"maps"
	"slices"
	"strings"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Names of the PDBs, part of the compatibility contract.
const (
	OSDPDB = "rook-ceph-osd"
	MonPDB = "rook-ceph-mon-pdb"
)

func (s *State) recoveredRecord() string {
	if s.pdb == nil {
		return ""
	}
	return s.pdb.Annotations[names.RecoveredOSDsAnnotation]
}

// recovered returns the next value of names.RecoveredOSDsAnnotation.
func (s *State) recovered() string {
	if s.pgs == nil {
		return s.recoveredRecord()
	}
	var boots []string
	for i, o := range s.osdMap.OSDs {
		// Without a PDB, being out has stood in for it.
		if s.daemons[i].recovered && (s.pdb != nil || s.pgs.Except(pg.Redundant) == "") {
			boots = append(boots, lastBoot(o))
		}
	}
	return strings.Join(boots, " ")
}

// Labels of pods, part of the compatibility contract.
const monLabel = "mon"

// desiredPDB covers all daemons but the exempt ones, so that a new daemon is always protected. It keeps
// Kubernetes' default for unready pods, because such a daemon may still serve.
func (s *State) desiredPDB(maxUnavailable int, exempt []daemon) *policyv1.PodDisruptionBudget {
	ofType := map[string]string{"app": s.kind.App(), names.ClusterLabel: s.budget.Cluster.Namespace}
	selector := &metav1.LabelSelector{MatchLabels: ofType}
	pdb := &policyv1.PodDisruptionBudget{
		ObjectMeta: s.budget.meta(pdbOf(s.kind), ""),
		Spec:       policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt(maxUnavailable)), Selector: selector},
	}
	if s.pdb != nil {
		pdb.ResourceVersion = s.pdb.ResourceVersion
	}
	if recovered := s.recovered(); recovered != "" {
		metav1.SetMetaDataAnnotation(&pdb.ObjectMeta, names.RecoveredOSDsAnnotation, recovered)
	}
	ids := metav1.LabelSelectorRequirement{Key: names.OSDIDLabel, Operator: metav1.LabelSelectorOpNotIn}
	if s.kind == names.OSD {
		pdb.Labels = maps.Clone(ofType)
	} else {
		// A canary has no scalable controller, so Kubernetes could not count the expected pods and
		// would deny every eviction.
		ids.Key, selector.MatchExpressions = monLabel, []metav1.LabelSelectorRequirement{{Key: names.MonCanaryLabel, Operator: metav1.LabelSelectorOpDoesNotExist}}
	}
	for _, d := range exempt {
		ids.Values = append(ids.Values, idOf(d.name))
	}
	if len(exempt) > 0 {
		selector.MatchExpressions = append(selector.MatchExpressions, ids)
	}
	return pdb
}

func pdbOf(k names.DaemonType) string {
	return map[names.DaemonType]string{names.OSD: OSDPDB, names.Mon: MonPDB}[k]
}

// edited names the change to a PDB that applying cannot undo, or returns "".
func edited(pdb *policyv1.PodDisruptionBudget) string {
	switch {
	case kube.Skipped(pdb):
		return "the label " + names.DoNotReconcileLabel
	case pdb.Spec.MinAvailable != nil:
		return "minAvailable"
	}
	return ""
}

func (s *State) planPDB(maxUnavailable int, exempt []daemon) kit.Plan {
	if s.pdb != nil && edited(s.pdb) != "" && !kube.Skipped(s.pdb) {
		return kit.Plan{Delete: []kit.Object{s.pdb}} // the next reconcile recreates it
	}
	return kit.Plan{Apply: []kit.Object{s.desiredPDB(maxUnavailable, exempt)}}
}

// Evictions is what a node drain may do to the OSDs.
type Evictions struct {
	// Plan updates the PDB.
	Plan kit.Plan
	// Closed is why not every OSD may be evicted, or nil.
	Closed *kit.Wait
	// Draining lists the failure domains that have a cordoned node and lack an OSD. Down also has those
	// without a cordoned node. Both are empty if Closed is nil.
	Draining, Down []string
	// Blocked is why the rest of Draining[0] may not be evicted, or nil.
	Blocked *kit.Wait
	// Waiting lists the cordoned nodes with OSDs that may not be evicted.
	Waiting []string
	// NoOut holds the failure domains that have the flag noout. It is nil if Ceph was not read.
	NoOut map[string]bool
}

// Evictions allows one eviction while any OSD may stop. The first eviction then chooses the failure
// domain, because some tools cordon all nodes before they drain any. The rest of that domain follows once
// Ceph can spare it. A failed read is returned as a refusal.
func (b Budget) Evictions(ctx context.Context) Evictions {
	s, err := b.read(ctx, names.OSD, b.Cache)
	if err != nil {
		s = &State{budget: b, kind: names.OSD}
	} else {
		err = s.readOSDs(ctx)
	}
	if err != nil {
		return Evictions{Plan: s.planPDB(0, nil), Closed: Unanswered("an OSD", err)}
	}
	// A drain often evicts the active mgr, and must be recognized without its PG statistics.
	e, exempt, pgErr := Evictions{NoOut: s.noOut()}, daemon.released, s.readPGs(ctx)
	if pgErr != nil {
		e.Closed = Unanswered("an OSD", pgErr)
	} else {
		e.Closed = s.decide(Request{eviction: true}, nil)
	}
	if e.Closed == nil {
		e.Plan = s.planPDB(1, where(s.daemons, exempt))
		return e
	}
	down, cordoned := sets.New[string](), sets.New[string]()
	for _, d := range s.daemons {
		if d.missing() || d.up && d.unready {
			down.Insert(d.domain)
		}
		if d.cordoned != "" {
			cordoned.Insert(d.domain)
		}
	}
	if e.Down, e.Draining = sets.List(down), sets.List(down.Intersection(cordoned)); len(e.Draining) > 0 {
		inDomain := func(d daemon) bool { return d.domain == e.Draining[0] }
		if pgErr != nil {
			e.Blocked = e.Closed
		} else if e.Blocked, err = s.refusal(ctx, Request{Daemons: namesOf(where(s.daemons, inDomain)), eviction: true}); err != nil {
			e.Blocked = Unanswered("the OSDs of "+e.Draining[0], err)
		}
		if e.Blocked == nil {
			exempt = func(d daemon) bool { return d.released() || inDomain(d) }
		}
	}
	waiting := sets.New[string]()
	for _, d := range where(s.daemons, func(d daemon) bool { return d.cordoned != "" && !d.unready && !exempt(d) }) {
		waiting.Insert(d.cordoned)
	}
	e.Plan, e.Waiting = s.planPDB(0, where(s.daemons, exempt)), sets.List(waiting)
	return e
}

// StaysOpen returns the plan of an open PDB if nothing has happened that could close it. It makes polling
// a healthy cluster cost one small query. Otherwise call Evictions.
func (b Budget) StaysOpen(ctx context.Context) (kit.Plan, bool) {
	b.Live = b.Cache
	s, err := b.read(ctx, names.OSD, b.Cache)
	if err != nil || s.allows() != 1 || s.pdb.Spec.Selector == nil || s.recoveredRecord() != "" ||
		len(s.ledger.byDaemon)+len(s.locked)+len(s.untested)+len(s.pdb.Spec.Selector.MatchExpressions) > 0 {
		return kit.Plan{}, false
	}
	for _, d := range s.deployments {
		if !kube.RolledOut(d) || !s.covers.Matches(labels.Set(d.Spec.Template.Labels)) {
			return kit.Plan{}, false
		}
	}
	stat, err := pg.New(b.Ceph).Stat(ctx)
	return s.planPDB(1, nil), err == nil && stat.Except(pg.Redundant)+stat.Except(s.question(Request{eviction: true}).isHealthy) == ""
}

// NoEvictions closes the PDBs of the mons and OSDs, for as long as no controller keeps them current.
func (b Budget) NoEvictions(ctx context.Context) (p kit.Plan, _ error) {
	for _, k := range []names.DaemonType{names.Mon, names.OSD} {
		s, err := b.read(ctx, k, b.Cache)
		if err != nil {
			return kit.Plan{}, err
		}
		if spec := &b.Cluster.Spec; k == names.Mon && spec.Mon.EffectiveCount() >= 3 || k == names.OSD && spec.DisruptionManagement.ManagePodBudgets {
			p = kit.Join(p, s.planPDB(0, nil))
		}
	}
	return p, nil
}

// allows returns the PDB's maxUnavailable, or -1.
func (s *State) allows() int {
	if s.pdb == nil || s.pdb.Spec.MaxUnavailable == nil {
		return -1
	}
	return s.pdb.Spec.MaxUnavailable.IntValue()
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
// quorum. In steady state it reads only the cache.
func (b Budget) MonEvictions(ctx context.Context, inQuorum map[string]bool, stretched bool) (kit.Plan, error) {
	if len(inQuorum) < 3 { // they have no quorum to protect
		return kit.Plan{Delete: []kit.Object{&policyv1.PodDisruptionBudget{ObjectMeta: b.meta(MonPDB, "")}}}, nil
	}
	tolerated := 1
	if len(inQuorum) >= 5 && !stretched { // two could be all the mons of a zone
		tolerated = 2
	}
	cached := b
	cached.Live = b.Cache
	var s *State
	for _, from := range []Budget{cached, b} {
		var err error
		if s, err = from.read(ctx, names.Mon, from.Live); err != nil {
			return kit.Plan{}, err
		}
		for _, id := range slices.Sorted(maps.Keys(inQuorum)) {
			s.add(daemon{name: string(names.Mon) + "." + id, up: inQuorum[id]})
		}
		if s.allows() >= s.spareMons(tolerated) {
			break // only opening the PDB needs the latest grants
		}
	}
	var exempt []daemon
	if slices.ContainsFunc(s.daemons, isUp) { // otherwise nothing is known about any of them
		exempt = where(s.daemons, daemon.released)
	}
	return s.planPDB(s.spareMons(tolerated), exempt), nil
}

func (s *State) spareMons(tolerated int) int {
	return max(tolerated-len(where(s.daemons, func(d daemon) bool { return d.missing() || d.stopping() })), 0)
}
