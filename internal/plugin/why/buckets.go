package why

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// objectBucket returns the ObjectBucket of a claim, or nil. Unlike the claim's own fields, a tenant cannot write it. The
// finding is nil unless a read has failed.
func (q *inquiry) objectBucket(claim client.ObjectKey) (_ *bucketv1alpha1.ObjectBucket, readFailure *Finding) {
	for _, name := range bucketnames.ObjectBuckets(claim) {
		ob, read := q.getOnce[bucketv1alpha1.ObjectBucket]("ObjectBucket", name)
		if read.absent {
			continue
		}
		if ob == nil {
			return nil, read
		}

		ref := ptr.Deref(ob.Spec.ClaimRef, corev1.ObjectReference{})
		if ref.Namespace == claim.Namespace && ref.Name == claim.Name && ob.Spec.Endpoint != nil {
			return ob, nil
		}
	}
	return nil, nil
}

// storeOf returns the CephObjectStore that an ObjectBucket records. Early releases of Rook recorded none.
func storeOf(ob *bucketv1alpha1.ObjectBucket) client.ObjectKey {
	record := ob.Spec.AdditionalState
	return client.ObjectKey{Namespace: record[bucketnames.StateStoreNamespace], Name: record[bucketnames.StateStoreName]}
}

// sourceOfBucket explains a claim's StorageClass or, if that was deleted after the claim got its bucket, the bucket's store.
// Such a claim no longer needs the class, and the usual remedy, to recreate the claim, would delete its objects.
func (q *inquiry) sourceOfBucket(claim client.ObjectKey, className string) *Finding {
	class := q.class(className)
	if !class.absent {
		return class
	}

	ob, readFailure := q.objectBucket(claim)
	switch {
	case readFailure != nil:
		return readFailure
	case ob == nil:
		return class
	case storeOf(ob).Name == "":
		return nil // the claim's own condition says whether it needs the class
	}
	return q.resource("CephObjectStore", storeOf(ob).Namespace, storeOf(ob).Name)
}
