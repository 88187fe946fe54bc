package consumers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// OwnClasses returns the StorageClasses whose volumes are in the cluster. generation is that of the CephCluster.
func (r Resolver) OwnClasses(ctx context.Context, cache client.Reader, generation int64) (volumes.OwnClasses, error) {
	// A class may be applied together with the spec that names it, and reach the cache later than that spec. So the cache only
	// shows when a class has changed. The classes are read live then, and after each edit of the spec.
	cached, cacheErr := kube.List(ctx, cache, &storagev1.StorageClassList{})
	classes, liveErr := kit.Memo(ctx, "StorageClasses", []any{generation, cached.Items}, func() (*storagev1.StorageClassList, error) {
		return kube.List(ctx, r.Live, &storagev1.StorageClassList{})
	})
	if err := cmp.Or(cacheErr, liveErr); err != nil {
		return volumes.OwnClasses{}, fmt.Errorf("listing StorageClasses: %w", err)
	}

	// The cluster's main clusterID is its namespace. Finding its other clusterIDs needs live reads, which are skipped if no
	// Ceph StorageClass has another ID, as in most clusters.
	hasOtherID := func(class storagev1.StorageClass) bool {
		return volumes.DriverOf(class.Provisioner) != "" && class.Parameters["clusterID"] != r.Namespace
	}
	if !slices.ContainsFunc(classes.Items, hasOtherID) {
		return volumes.FindOwnClasses(classes.Items, r.Namespace), nil
	}

	own, err := kit.Unwatched(ctx, "clusterIDs", func() (routes, error) { return r.routes(ctx) })
	if err != nil {
		return volumes.OwnClasses{}, fmt.Errorf("finding the cluster's clusterIDs: %w", err)
	}
	return volumes.FindOwnClasses(classes.Items, slices.Collect(maps.Keys(own))...), nil
}
