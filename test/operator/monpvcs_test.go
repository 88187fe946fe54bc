package operator_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// heldPVCs returns the names of the deleted PVCs that the operator's finalizer keeps.
func (w *world) heldPVCs() (held []string) {
	var pvcs corev1.PersistentVolumeClaimList
	w.must(w.client.List(w.Context(), &pvcs, client.InNamespace(ns)))
	for _, pvc := range pvcs.Items {
		if pvcguard.Held(&pvc) {
			held = append(held, pvc.Name)
		}
	}
	return held
}

// The OSDs are on hosts. One kubectl delete pvc -l must not cost the cluster its mons' stores, and the remedy must end the problem.
func TestDeletedMonPVCsAreHeldAndReported(t *testing.T) {
	w := newWorld(t)
	w.addZones()
	w.patchCluster(`{"spec": {"mon": {"volumeClaimTemplate": {"spec": {"storageClassName": "fast"}}}}}`)
	w.awaitMons("d", "e", "f")

	all := []string{"rook-ceph-mon-d", "rook-ceph-mon-e", "rook-ceph-mon-f"}
	for _, name := range all {
		w.must(w.client.Delete(w.Context(), &corev1.PersistentVolumeClaim{Namespace: ns, Name: name}))
	}
	w.settle()
	if held := w.heldPVCs(); !slices.Equal(held, all) {
		t.Fatalf("the held PVCs are %v, want %v", held, all)
	}
	w.health(why.Problem)
	w.statusMatches(`(?s)deleted\s+PVC\s+rook-ceph-mon-d.*mons move`)

	w.moveMon("d")
	w.awaitMons("e", "f", "g")
	if held := w.heldPVCs(); !slices.Equal(held, all[1:]) {
		t.Fatalf("with one mon on a new PVC, the held PVCs are %v, want %v", held, all[1:])
	}

	w.moveMon("e")
	w.awaitMons("f", "g", "h")
	w.moveMon("f")
	w.awaitMons("g", "h", "i")
	if held, condition := w.heldPVCs(), w.clusterCondition("MonPVCDeleted"); len(held) > 0 || condition.Status != "" {
		t.Errorf("the held PVCs are %v and the condition is %+v, want neither", held, condition)
	}
}
