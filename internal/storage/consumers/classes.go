package consumers

import (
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

// OwnClasses returns the StorageClasses whose volumes are in the cluster. It lists the classes from cache.
func (r Resolver) OwnClasses(ctx context.Context, cache client.Reader) (volumes.OwnClasses, error) {
	classes, err := kube.List(ctx, cache, &storagev1.StorageClassList{})
	if err != nil {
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
