package volume

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	schedulinghelper "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// check fails unless the swap can run to its end. It writes nothing.
func (s *swap) check(ctx context.Context) error {
	if s.pvc == nil {
		return fmt.Errorf("there is no PVC %s: check -n, or see `volume undelete` for a deleted one", s.key)
	}
	if s.pvc.DeletionTimestamp != nil && !isHeld(s.pv, s.key) {
		return fmt.Errorf("PVC %s is being deleted: see `volume undelete` to keep it", s.key)
	}
	if s.old != nil && s.old.DeletionTimestamp != nil {
		return fmt.Errorf("PersistentVolume %s is being deleted, so it would go with PVC %s: see `kubectl castellan why pv/%[1]s`", s.old.Name, s.key)
	}
	if err := checkCanMove(ctx, s.p.Client, s.pv, s.key); err != nil {
		return err
	}

	for _, check := range []func(context.Context) error{s.checkUnused, s.checkFits, s.checkNodes, s.checkAllowed} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused fails if a pod or a daemon of Ceph has one of the PVCs.
func (s *swap) checkUnused(ctx context.Context) error {
	for _, pvc := range []*corev1.PersistentVolumeClaim{s.pvc, s.other} {
		if pvc == nil {
			continue
		}

		key := client.ObjectKeyFromObject(pvc)
		if controllerutil.ContainsFinalizer(pvc, names.DisasterProtectionFinalizer) {
			return fmt.Errorf("PVC %s holds a mon or an OSD: replace that daemon instead", key)
		}
		pods, err := podsUsing(ctx, s.p.Client, key)
		if err != nil {
			return err
		}
		if len(pods) > 0 {
			return fmt.Errorf("pod %s uses PVC %s: scale its application to zero, or delete the pod if it has ended", kit.Few(pods), key)
		}
	}
	return nil
}

// checkFits fails if Kubernetes would pass over the new volume, and provision an empty one, when the PVC's owner creates the PVC.
func (s *swap) checkFits(ctx context.Context) error {
	if err := checkFit(s.pv, s.pvc); err != nil {
		return err
	}

	// A StatefulSet creates the PVC from its template, which may ask for more than the present PVC does.
	var sets appsv1.StatefulSetList
	if err := s.p.Client.List(ctx, &sets, client.InNamespace(s.key.Namespace)); err != nil {
		return plugin.Explain(err, "listing StatefulSets")
	}
	for _, set := range sets.Items {
		for _, template := range set.Spec.VolumeClaimTemplates {
			if strings.TrimRight(s.key.Name, "0123456789") != template.Name+"-"+set.Name+"-" {
				continue
			}
			template.Namespace, template.Name = s.key.Namespace, s.key.Name
			if err := checkFit(s.pv, &template); err != nil {
				return fmt.Errorf("as StatefulSet %s creates it, %w", set.Name, err)
			}
		}
	}
	return nil
}

// checkFit fails unless Kubernetes would bind a reserved volume to a PVC that does not name it. Their classes may differ.
func checkFit(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) error {
	lacksMode := func(mode corev1.PersistentVolumeAccessMode) bool { return !slices.Contains(pv.Spec.AccessModes, mode) }
	request := pvc.Spec.Resources.Requests.Storage()
	attributes := ptr.Deref(pvc.Spec.VolumeAttributesClassName, "")

	switch {
	case request.Cmp(*pv.Spec.Capacity.Storage()) > 0:
		return fmt.Errorf("%s asks for %s, and the new volume has only %s: grow that volume first", kit.Name(pvc), request, pv.Spec.Capacity.Storage())
	case slices.ContainsFunc(pvc.Spec.AccessModes, lacksMode):
		return fmt.Errorf("%s has the access modes %s, and the new volume only %s: make the copy with the same modes",
			kit.Name(pvc), pvc.Spec.AccessModes, pv.Spec.AccessModes)
	case attributes != ptr.Deref(pv.Spec.VolumeAttributesClassName, ""):
		return fmt.Errorf("%s has the VolumeAttributesClass %q, and the new volume another: give both PVCs the same", kit.Name(pvc), attributes)
	}
	return checkVolumeMode(pv, pvc)
}

// checkNodes fails if the new volume is tied to nodes that do not exist, because no pod could start with it.
func (s *swap) checkNodes(ctx context.Context) error {
	affinity := ptr.Deref(s.pv.Spec.NodeAffinity, corev1.VolumeNodeAffinity{}).Required
	if affinity == nil {
		return nil
	}

	reachable := false
	if err := kube.Each(ctx, s.p.Client, &corev1.NodeList{}, func(node *corev1.Node) {
		matches, _ := schedulinghelper.MatchNodeSelectorTerms(node, affinity) // the scheduler also takes an invalid term as no match
		reachable = reachable || matches
	}); err != nil {
		return plugin.Explain(err, "listing nodes")
	}
	if !reachable {
		return fmt.Errorf("no node matches the node affinity of PersistentVolume %s: bring its node back first", s.volume)
	}
	return nil
}

// checkAllowed fails if the API server would refuse one of the writes.
func (s *swap) checkAllowed(ctx context.Context) error {
	if err := s.p.Require(ctx, "", "patch persistentvolumes"); err != nil {
		return err
	}
	if err := s.p.Require(ctx, s.key.Namespace, "create,patch,delete persistentvolumeclaims"); err != nil {
		return err
	}

	// The swap leaves one PVC in place of two, so it needs no room in a quota.
	if err := recreate.DryRun(ctx, s.p.Client, unstructuredPVC(s.successorOf(s.pvc))); err != nil && !recreate.OverQuota(err) {
		return fmt.Errorf("PVC %s could not be created again: %w", s.key, err)
	}
	return nil
}
