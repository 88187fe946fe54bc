package store

import (
	"testing"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestKeptBucketBlocksTheDeletionWithItsRemedy(t *testing.T) {
	f, store := running(t, "")
	record := &bucketv1alpha1.ObjectBucket{Name: "kept-1", Labels: map[string]string{names.KeptForLabel: "team"}}
	record.Spec.AdditionalState = map[string]string{"objectStoreName": store.Name, "objectStoreNamespace": store.Namespace}
	f.play(
		childtest.Create(record),
		write(ceph.Object{Pool: "my-store.rgw.meta", Namespace: "root", Name: "photos"}),
		childtest.Delete(store),
		childtest.Expect(store, blocked, kit.ReasonHasDependents, "bucket photos", "kubectl castellan -n rook-ceph bucket ls"),
		intact(),
	)
}
