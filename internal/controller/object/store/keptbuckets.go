package store

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// keptBucketsHint returns the end of the hint for a blocked deletion, or "" if no deleted claim has left a bucket in the
// store. Such a bucket blocks the deletion like any other, but has neither a claim to delete nor a key that works.
func keptBucketsHint(ctx context.Context, live client.Reader, store *cephv1.CephObjectStore) string {
	// The buckets of a zone member belong to its zone, and block nothing here.
	if store.Spec.IsMultisite() {
		return ""
	}

	records, _ := keptbuckets.List(ctx, live, "") // a failed read only shortens the hint
	if !slices.ContainsFunc(records, func(r keptbuckets.Record) bool { return r.Store() == client.ObjectKeyFromObject(store) }) {
		return ""
	}
	return "; the buckets of deleted claims are kept until they expire or you purge them, so run kubectl castellan -n " + store.Namespace + " bucket ls"
}
