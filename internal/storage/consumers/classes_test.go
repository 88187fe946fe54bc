package consumers_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// One kubectl apply creates a StorageClass and names it in the spec. The caches of the two kinds advance independently.
func TestOwnClassIsRefusedBeforeItIsCached(t *testing.T) {
	resolver, fixture := newResolver(t)
	staleCache := childtest.New(t).Client
	class := &storagev1.StorageClass{Name: "own", Provisioner: "rook-ceph.rbd.csi.ceph.com", Parameters: map[string]string{"clusterID": "rook-ceph"}}
	if err := fixture.Client.Create(t.Context(), class); err != nil {
		t.Fatal(err)
	}

	own, err := resolver.OwnClasses(t.Context(), staleCache, 1)
	if err != nil {
		t.Fatal(err)
	}
	pvc := &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}}
	if own.Refusal(pvc) == "" {
		t.Error("the class is accepted, want it refused although the cache lacks it")
	}
}
