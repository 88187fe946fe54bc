package store

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// keptBucketsRemedy returns the last step for buckets that block a deletion, or nil if no deleted claim has left a bucket in the
// store. Such a bucket blocks the deletion like any other, but has neither a claim to delete nor a key that works.
func keptBucketsRemedy(ctx context.Context, live client.Reader, store *cephv1.CephObjectStore) advice.Remedy {
	// The buckets of a zone member belong to its zone, and block nothing here.
	if store.Spec.IsMultisite() {
		return nil
	}

	records, _ := keptbuckets.List(ctx, live, "") // a failed read only shortens the remedy
	if !slices.ContainsFunc(records, func(r keptbuckets.Record) bool { return r.Store() == client.ObjectKeyFromObject(store) }) {
		return nil
	}
	return advice.Do("the buckets of deleted claims are kept until they expire or you purge them; list them").Plugin(store.Namespace, "bucket ls")
}
