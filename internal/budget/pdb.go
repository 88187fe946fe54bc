package budget

import (
	"strings"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Names of the PDBs, which must stay compatible with Rook.
const (
	OSDPDB = "rook-ceph-osd"
	MonPDB = "rook-ceph-mon-pdb"
)

// recoveredRecord returns the PDB's names.RecoveredOSDsAnnotation: the lastBoot of each recovered OSD, separated by spaces.
func (s *State) recoveredRecord() string {
	if s.pdb == nil {
		return ""
	}
	return s.pdb.Annotations[names.RecoveredOSDsAnnotation]
}

// desiredRecoveredRecord returns the next value of names.RecoveredOSDsAnnotation. The record keeps an OSD that is down for
// good from counting as missing again whenever PGs are degraded for another reason.
func (s *State) desiredRecoveredRecord() string {
	// Without the PGs nothing new is known, so the record stays as it is.
	if s.pgs == nil {
		return s.recoveredRecord()
	}

	var boots []string
	for i, osd := range s.osdMap.OSDs {
		if !s.daemons[i].recovered {
			continue
		}
		// While there was no PDB, an OSD counted as recovered merely because it was out (see knownRecovered). That is
		// recorded only if the PGs confirm it.
		if s.pdb != nil || s.pgs.Except(pg.Redundant) == "" {
			boots = append(boots, lastBoot(osd))
		}
	}
	return strings.Join(boots, " ")
}

// monLabel holds a mon's ID on its pod. It must stay compatible with Rook.
const monLabel = "mon"

func (s *State) podLabels() map[string]string {
	return map[string]string{"app": s.kind.App(), names.ClusterLabel: s.budget.Cluster.Namespace}
}

// desiredPDB selects all daemons but the exempt ones, so that a new daemon is covered at once. It keeps
// Kubernetes' default policy for unready pods, because the daemon of an unready pod may still serve.
func (s *State) desiredPDB(maxUnavailable int, exempt []daemon) *policyv1.PodDisruptionBudget {
	selector := &metav1.LabelSelector{MatchLabels: s.podLabels()}
	pdb := &policyv1.PodDisruptionBudget{
		ObjectMeta: s.budget.meta(pdbOf(s.kind), ""),
		Spec:       policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt(maxUnavailable)), Selector: selector},
	}
	if s.pdb != nil {
		pdb.ResourceVersion = s.pdb.ResourceVersion
	}

	if recovered := s.desiredRecoveredRecord(); recovered != "" {
		metav1.SetMetaDataAnnotation(&pdb.ObjectMeta, names.RecoveredOSDsAnnotation, recovered)
	}
	if turn := s.turn.String(); turn != "" {
		metav1.SetMetaDataAnnotation(&pdb.ObjectMeta, names.DrainTurnAnnotation, turn)
	}

	notExempt := metav1.LabelSelectorRequirement{Key: names.OSDIDLabel, Operator: metav1.LabelSelectorOpNotIn}
	if s.kind == names.OSD {
		pdb.Labels = s.podLabels()
	} else {
		// The mons' canary pods are left out. A canary has no scalable controller, so Kubernetes could not count the
		// expected pods, and would deny every eviction.
		notExempt.Key = monLabel
		selector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: names.MonCanaryLabel, Operator: metav1.LabelSelectorOpDoesNotExist}}
	}

	for _, d := range exempt {
		notExempt.Values = append(notExempt.Values, idOf(d.name))
	}
	if len(notExempt.Values) > 0 {
		selector.MatchExpressions = append(selector.MatchExpressions, notExempt)
	}
	return pdb
}

// pdbOf returns the name of the PDB for a type of daemon, or "" if the type has none.
func pdbOf(kind names.DaemonType) string {
	return map[names.DaemonType]string{names.OSD: OSDPDB, names.Mon: MonPDB}[kind]
}

// foreignEdit names what someone else has added to a PDB that keeps the operator from controlling it with an apply, or
// returns "".
func foreignEdit(pdb *policyv1.PodDisruptionBudget) string {
	switch {
	case kube.Skipped(pdb):
		return "the label " + names.DoNotReconcileLabel
	case pdb.Spec.MinAvailable != nil:
		return "minAvailable"
	}
	return ""
}

// planPDB returns the plan that writes the PDB. A PDB to which someone has added minAvailable is deleted instead, because an
// apply cannot remove that field. The next reconcile creates the PDB again.
func (s *State) planPDB(maxUnavailable int, exempt []daemon) kit.Plan {
	if s.pdb != nil && foreignEdit(s.pdb) != "" && !kube.Skipped(s.pdb) {
		return kit.Plan{Delete: []kit.Object{s.pdb}}
	}
	return kit.Plan{Apply: []kit.Object{s.desiredPDB(maxUnavailable, exempt)}}
}

// maxUnavailable returns the PDB's maxUnavailable, or -1 if there is no PDB or the field is not set.
func (s *State) maxUnavailable() int {
	if s.pdb == nil || s.pdb.Spec.MaxUnavailable == nil {
		return -1
	}
	return s.pdb.Spec.MaxUnavailable.IntValue()
}
