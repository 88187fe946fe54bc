// Package user reconciles CephObjectStoreUsers and CephObjectStoreAccounts through the Admin Ops
// API, and publishes their keys in Secrets.
package user

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// base is what the controllers of users and of accounts share.
type base[T kit.Object] struct {
	reader  access.Reader
	stores  *objectstore.Opener
	storeOf func(T) kit.Key
}

// Standalone implements child.Standalone: the store may be external.
func (base[T]) Standalone(T) bool { return true }

// Do implements child.Doer.
func (b base[T]) Do(ctx context.Context, obj T, _ access.Cluster, action kit.Action) error {
	err := b.stores.Do(ctx, b.storeOf(obj), action)
	if objectstore.HasCode(err, "InvalidCapability") {
		return kit.Waiting(*kit.NeedsCeph("spec.capabilities: accounts or userInfoWithoutKeys", "19.2.3"))
	}
	return err
}

// inStore returns the objects of a store. list is an empty list of the kind. The objects are shared
// with the cache.
func (b base[T]) inStore(ctx context.Context, list client.ObjectList, store kit.Key, opts ...client.ListOption) (objs []T, err error) {
	if err := b.reader.Cache.List(ctx, list, append(opts, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, err
	}

	items, err := meta.ExtractList(list)
	for _, item := range items {
		if obj := item.(T); b.storeOf(obj) == store {
			objs = append(objs, obj)
		}
	}
	return objs, err
}

// options returns the options that both controllers have. list is an empty list of the kind.
func (b base[T]) options(list client.ObjectList) kit.Options {
	return kit.Options{
		Owns:         []kit.Object{&corev1.Secret{}},
		OwnsIf:       kube.NotCreated(),
		PerNamespace: rgwuser.Workers,
		Concurrency:  2 * rgwuser.Workers,
		PollGap:      rgwuser.PollGap,
		// There are no anchors outside the store's namespace, because any other namespace may be a tenant's.
		Anchors: kit.Anchors{Off: func(obj kit.Object) bool { return b.storeOf(obj.(T)).Namespace != obj.GetNamespace() }},
		Watches: objectstore.Watches(func(ctx context.Context, cache client.Reader, store kit.Key) []kit.Key {
			return kube.KeysWhere(ctx, cache, list, "", func(obj T) bool { return b.storeOf(obj) == store })
		}),
	}
}

// errStoreGone means that a deleted object has nothing to clean up: its store or its cluster is gone, or is leaving.
var errStoreGone = errors.New("the store needs no cleanup")

// open opens the object's store. During a deletion it may return errStoreGone.
func (b base[T]) open(ctx context.Context, obj T, cluster access.Cluster) (*objectstore.Store, error) {
	key := b.storeOf(obj)
	store, err := b.stores.Open(ctx, key)
	if obj.GetDeletionTimestamp().IsZero() {
		return store, err
	}

	if objectstore.NotFound(err) {
		return nil, errStoreGone
	}
	if err != nil {
		return store, err
	}
	if key.Namespace == child.ClusterNamespace(obj) && store.NeedsNoCleanup(obj, cluster.Object) {
		return nil, errStoreGone
	}
	return store, nil
}
