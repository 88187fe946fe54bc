package osd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/osd/selection"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kube"
)

// foreign finds the clusters whose disks may be wiped. If that is unknown, none is, and blank disks
// are still provisioned.
func (c *Provisioner) foreign(ctx context.Context, cl *cephv1.CephCluster, observed *scan.Observed) {
	if !cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters {
		return
	}
	reported := map[string]bool{}
	for _, r := range observed.Reports {
		for _, fsid := range r.Foreign {
			reported[fsid] = true
		}
		for _, d := range r.Unused {
			if d.Withheld && d.Foreign != "" {
				reported[d.Foreign] = true
			}
		}
	}
	var err error
	if observed.Gone, err = goneClusters(ctx, c.Live, reported); err != nil {
		observed.Resolved.Problems = append(observed.Resolved.Problems, selection.Problem{
			Field: "spec.cleanupPolicy.wipeDevicesFromOtherClusters", Message: "no disk is wiped: " + err.Error(),
		})
	}
}

// goneClusters returns the fsids that no namespace has. A deleted CephCluster whose identity was
// retained can be adopted again, so it still exists.
func goneClusters(ctx context.Context, live client.Reader, fsids map[string]bool) ([]string, error) {
	if len(fsids) == 0 {
		return nil, nil
	}
	clusters, err := kube.List(ctx, live, &cephv1.CephClusterList{})
	if err != nil {
		return nil, fmt.Errorf("listing the CephClusters of all namespaces: %w", err)
	}
	secrets, err := kube.List(ctx, live, &corev1.SecretList{}, client.MatchingFields{"metadata.name": identity.Secret})
	if err != nil {
		return nil, fmt.Errorf("listing the Secrets %s of all namespaces: %w", identity.Secret, err)
	}
	known := map[string]bool{}
	for i := range secrets.Items {
		// A Secret that was restored by hand may spell it differently.
		fsid := strings.ToLower(strings.TrimSpace(string(secrets.Items[i].Data["fsid"])))
		known[secrets.Items[i].Namespace] = fsid != ""
		delete(fsids, fsid)
	}
	for i := range clusters.Items {
		cl := &clusters.Items[i]
		if s := cl.Status.CephStatus; s != nil && s.FSID != "" {
			delete(fsids, s.FSID)
		} else if !known[cl.Namespace] {
			return nil, fmt.Errorf("the disks may belong to CephCluster %s/%s, whose fsid is not known yet", cl.Namespace, cl.Name)
		}
	}
	return slices.Sorted(maps.Keys(fsids)), nil
}
