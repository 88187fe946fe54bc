package budget

import (
	"context"
	"slices"
	"strconv"
	"strings"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// ProtectedPDB allows no eviction of the OSDs that it covers, so that OSDPDB can be open for the others. The
// eviction API fails for a pod with two PDBs, so OSDPDB leaves the protected OSDs out. OSDPDB also lists them
// in an annotation, so that its resourceVersion guards both PDBs.
const ProtectedPDB = OSDPDB + "-protected"

func protectedBy(pdb *policyv1.PodDisruptionBudget) sets.Set[string] {
	ids := sets.New[string]()
	for id := range strings.FieldsSeq(pdb.Annotations[names.ProtectedOSDsAnnotation]) {
		if _, err := strconv.ParseUint(id, 10, 31); err == nil {
			ids.Insert(id)
		}
	}
	return ids
}

// protectedPDB returns ProtectedPDB, or nothing if it has no OSDs. The disruption controller then deletes it.
func (s *State) protectedPDB() []kit.Object {
	if len(s.protected) == 0 {
		return nil
	}
	pdb := &policyv1.PodDisruptionBudget{ObjectMeta: s.budget.meta(ProtectedPDB, "")}
	pdb.Labels = s.podLabels()
	// Unlike maxUnavailable, this never counts the pod of a Deployment that is scaled down as a spare one.
	pdb.Spec.MinAvailable = new(intstr.FromInt(len(s.protected)))
	pdb.Spec.Selector = &metav1.LabelSelector{
		MatchLabels:      s.podLabels(),
		MatchExpressions: []metav1.LabelSelectorRequirement{{Key: names.OSDIDLabel, Operator: metav1.LabelSelectorOpIn, Values: sets.List(s.protected)}},
	}
	return []kit.Object{pdb}
}

// toProtect returns the OSDs that need protection, together with the other OSDs of their nodes, because a drain
// of such a node could begin but not end. ok means that unprotected OSDs remain, that any one of them may stop,
// and that the operator may write ProtectedPDB now.
func (s *State) toProtect(ctx context.Context) (protected []daemon, ok bool) {
	nodes := sets.New[string]()
	for _, d := range where(s.daemons, daemon.needsProtection) {
		nodes.Insert(d.node)
	}
	covered := where(s.daemons, func(d daemon) bool { return !d.needsNoPDB() })
	protected = where(covered, func(d daemon) bool { return nodes.Has(d.node) })
	unprotected := where(covered, func(d daemon) bool { return !nodes.Has(d.node) })
	if len(unprotected) == 0 || s.moveOnlyDisturbsDrains(protected, unprotected) {
		return nil, false
	}
	if refusal := s.decide(Request{eviction: true, exceptProtected: true}, nil); refusal != nil {
		return nil, false
	}
	pdb, err := kube.Lookup[policyv1.PodDisruptionBudget](ctx, s.budget.Cache, s.budget.key(ProtectedPDB))
	if err != nil {
		return nil, false
	}
	frozen := pdb != nil && kube.Skipped(pdb)
	return protected, !frozen
}

// moveOnlyDisturbsDrains reports whether moving OSDs to ProtectedPDB could make a drain fail, and lets none go on.
// An OSD has both PDBs while it moves. kubectl drain retries a refused eviction, but gives up on that error.
func (s *State) moveOnlyDisturbsDrains(protected, unprotected []daemon) bool {
	moving := where(protected, func(d daemon) bool { return !s.protected.Has(idOf(d.name)) })
	disturbsDrain := len(waitingNodes(moving)) > 0
	helpsDrain := len(waitingNodes(unprotected)) > 0
	return disturbsDrain && !helpsDrain
}

// planOpen allows one eviction among all but the protected OSDs. An OSD that moves between the two PDBs is added to
// the new one before it is removed from the old one, so that it is never without a PDB.
func (s *State) planOpen(protected []daemon) kit.Plan {
	exempt := where(s.daemons, daemon.needsNoPDB)
	ids := sets.New[string]()
	for _, d := range protected {
		ids.Insert(idOf(d.name))
	}
	if s.protected.IsSuperset(ids) {
		s.protected = ids
		return s.planPDB(1, exempt)
	}
	if s.maxUnavailable() != 0 { // close OSDPDB first, in case ProtectedPDB cannot be written
		return s.planPDB(0, exempt)
	}
	s.protected = s.protected.Union(ids)
	p := s.planPDB(1, exempt)
	slices.Reverse(p.Apply) // ProtectedPDB first
	return p
}
