package config

import (
	"context"
	"fmt"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// defaultRoot is the CRUSH root that a new cluster has, and that its rule replicated_rule takes.
const defaultRoot = "default"

// pendingRoot returns the spec's crushRoot if defaultRoot is to be renamed to it, or "". Without the renaming, the OSDs
// would go under the new root, and the pools that Ceph creates, such as .mgr, would have none. Only the empty root of a
// cluster without pools is renamed.
func pendingRoot(ctx context.Context, cl *cephv1.CephCluster, recent ceph.Recent, pools int) (string, error) {
	root, _, _ := strings.Cut(cl.Spec.Storage.Config[storageconfig.CrushRoot], "~") // ROOT~CLASS names a device class of a root
	if root == "" || root == defaultRoot || pools > 0 {
		return "", nil
	}

	crushMap, err := crush.Recent(ctx, recent)
	if err != nil {
		return "", fmt.Errorf("reading the CRUSH map: %w", err)
	}

	empty := slices.ContainsFunc(crushMap.Buckets, func(b crush.Bucket) bool { return b.Name == defaultRoot && len(b.Items) == 0 })
	taken := slices.ContainsFunc(crushMap.Buckets, func(b crush.Bucket) bool { return b.Name == root })
	if !empty || taken {
		return "", nil
	}
	return root, nil
}
