package mon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/pvctemplate"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// readKeptPVCs reads the PVCs on which mons stay, and which StorageClasses can expand them.
func (c *Controller) readKeptPVCs(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !specUsesPVCs(cl) || observed.State.Frozen {
		return nil
	}

	observed.KeptPVCs = map[string]*corev1.PersistentVolumeClaim{}
	for _, id := range observed.State.List.IDs() {
		mon := observed.State.Mons[id]
		if mon.Skipped || mon.Leaving {
			continue
		}

		// Other conditions report a mon that needs another kind of volume, and a template that is refused.
		zone := observed.zoneOf(cl, id)
		if mon.WrongVolume || cl.Spec.Mon.ClaimFor(zone) == nil || observed.templateRefusal(cl, zone) != "" {
			continue
		}

		pvc, err := c.readDataPVC(ctx, observed.Deployments[id])
		if err != nil {
			return err
		}
		if pvc != nil && !kube.Skipped(pvc) {
			observed.KeptPVCs[id] = pvc
		}
	}

	classes, err := kube.List(ctx, c.Cache, &storagev1.StorageClassList{})
	if err != nil {
		return fmt.Errorf("listing StorageClasses: %w", err)
	}
	observed.Expandable = map[string]bool{}
	for _, class := range classes.Items {
		observed.Expandable[class.Name] = ptr.Deref(class.AllowVolumeExpansion, false)
	}
	return nil
}

// planVolumes expands the mons' PVCs to the size of their templates, and returns the condition that names the
// remaining differences and the unused PVCs. It needs neither a quorum nor the disruption budget: it stops no mon, and a full
// volume may be why a mon is down.
func (s *Observed) planVolumes(cl *cephv1.CephCluster) (expansions kit.Each, condition kit.Condition) {
	var differences []cephv1.Problem
	for _, id := range s.State.List.IDs() {
		pvc := s.KeptPVCs[id]
		if pvc == nil {
			continue
		}

		zone := s.zoneOf(cl, id)
		claim := cl.Spec.Mon.ClaimFor(zone)
		template := claim.ToPVC()

		grow, difference := pvctemplate.Resize(pvc, template, s.Expandable, "move its mon")
		if grow {
			expansions = append(expansions, kit.Edit("expanding PVC "+pvc.Name, pvc, func(to *corev1.PersistentVolumeClaim) { pvctemplate.Grow(to, template) }))
		}

		problem := cephv1.Problem{Reason: "PVCsDiffer", Severity: cephv1.Warning, Message: difference, Remedy: s.moveMon("to give it a new PVC", id)}
		isExpanding := difference != "" && pvc.Spec.Resources.Requests.Storage().Equal(*template.Spec.Resources.Requests.Storage())
		switch {
		case isExpanding:
			problem.Severity = cephv1.Waiting
		case difference == "" && pvc.Annotations[names.MonClaimAnnotation] != claimVersion(s.Cluster, claim):
			// A PVC that was made from the current template can differ from it only through an admission webhook. That is not
			// reported, because a new PVC would differ in the same way.
			problem = problem.Because(s.otherDifference(id, pvc, template))
		}
		if problem.Message != "" {
			problem.Message = templateField(cl, zone) + ": " + problem.Message
			differences = append(differences, problem)
		}
	}
	return expansions, kit.Reporting(names.ConditionMonVolumesApplied, append(differences, s.UnusedPVCs...)...)
}

// findUnusedPVCs returns a warning for each PVC of a mon that has left the cluster, as after a repair or a restore. It returns
// none unless all mons are in quorum, because any store may be needed until then.
func (c *Controller) findUnusedPVCs(ctx context.Context, state plan.State) (problems []cephv1.Problem, _ error) {
	ids := state.List.IDs()
	someAreOut := slices.ContainsFunc(ids, func(id string) bool { return !state.Mons[id].InQuorum })
	if len(ids) < state.Spec.Count || someAreOut {
		return nil, nil
	}

	pvcs, err := kube.List(ctx, c.Cache, &corev1.PersistentVolumeClaimList{}, client.InNamespace(state.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return nil, fmt.Errorf("listing the mons' PVCs: %w", err)
	}
	slices.SortFunc(pvcs.Items, func(a, b corev1.PersistentVolumeClaim) int { return strings.Compare(a.Name, b.Name) })

	for _, pvc := range pvcs.Items {
		// State.Mons has every mon that is listed, is in the monmap, or has another object.
		id := pvc.Labels["mon"]
		_, isKnown := state.Mons[id]
		if isKnown || id == state.List.Placing || pvc.Name != spec.Name(id) || pvc.DeletionTimestamp != nil {
			continue
		}
		problems = append(problems, cephv1.Problem{
			Reason: "PVCUnused", Severity: cephv1.Warning,
			Message: "PVC " + pvc.Name + " is no longer used, because mon " + id + " has left the cluster",
			Remedy:  advice.Do("once the cluster is healthy, delete it with that mon's old store").Kubectl(state.Namespace, "delete pvc %s", pvc.Name),
		})
	}
	return problems, nil
}

// otherDifference says how a mon's PVC differs from its template apart from the size, or returns nil. It has a remedy
// only if the PVC can be corrected in place.
func (s *Observed) otherDifference(id string, pvc, template *corev1.PersistentVolumeClaim) *cephv1.Problem {
	if !pvctemplate.Follows(pvc, template) {
		return &cephv1.Problem{Message: "PVC " + pvc.Name + " keeps its earlier accessModes or selector"}
	}

	own := podspec.Labels(s.Cluster, spec.Daemon(s.Cluster, spec.Mon{ID: id}))
	setByOperator := func(key string) bool { return own[key] != "" || key == names.MonClaimAnnotation }
	if found := pvctemplate.Lacking(pvc, template, setByOperator); len(found) > 0 {
		return &cephv1.Problem{
			Message: "PVC " + pvc.Name + " lacks the template's " + kit.Few(found),
			Remedy:  advice.Do("edit the PVC").Kubectl(pvc.Namespace, "edit pvc %s", pvc.Name),
		}
	}
	return nil
}
