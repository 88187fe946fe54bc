package osd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// With spec.cleanupPolicy.wipeDevicesFromOtherClusters, disks that hold an OSD of another Ceph cluster are wiped and reused.
// This file makes sure that the other cluster no longer exists in any namespace.

// findWipeableClusters sets observed.WipeableFSIDs to the other clusters that nodes have found on disks and that no longer exist.
// If the lookup fails, it adds a problem. No disk is wiped then, but blank disks are still provisioned.
func (c *Provisioner) findWipeableClusters(ctx context.Context, cl *cephv1.CephCluster, observed *scan.Observed) {
	if !cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters {
		return
	}

	reported := sets.New[string]()
	for _, report := range observed.Reports {
		reported.Insert(report.Foreign...)
		for _, disk := range report.Unused {
			if disk.Withheld && disk.Foreign != "" {
				reported.Insert(disk.Foreign)
			}
		}
	}

	var err error
	observed.WipeableFSIDs, err = goneClusters(ctx, c.Live, reported)
	if err != nil {
		// The setting may have been left in a Git repository from an earlier installation. It does not prove that the user wants
		// to lose this data, so the remedy first says how to keep it.
		fsids := sets.List(reported)
		remedy := reports.KeepOtherCluster(cl, "")
		if len(fsids) == 1 {
			remedy = reports.KeepOtherCluster(cl, fsids[0])
		}
		if apierrors.IsForbidden(err) {
			remedy = remedy.Then("only to DESTROY that data instead, set rbacClusterWide in the chart rook-ceph until the disks are wiped, " +
				"which lets the operator read every Secret")
		}

		observed.WipeProblem = &cephv1.Problem{
			Message: "spec.cleanupPolicy.wipeDevicesFromOtherClusters: no disk of cluster " + kit.Few(fsids) + " is wiped: " + err.Error(),
			Remedy:  remedy,
		}
	}
}

// clustersToSpare returns the fsids of the clusters whose OSDs must not be wiped from a PVC that is being prepared.
// It returns nil if no PVC is being prepared, or if the spec asks for no wiping.
func (c *Provisioner) clustersToSpare(ctx context.Context, cl *cephv1.CephCluster, inventory deviceset.Inventory) ([]string, error) {
	preparing := slices.ContainsFunc(inventory.Members, func(m deviceset.Member) bool { return m.UUID == "" })
	if !preparing || !cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters {
		return nil, nil
	}
	return existingClusters(ctx, c.Live)
}

// goneClusters returns those of fsids that belong to no cluster in any namespace.
func goneClusters(ctx context.Context, live client.Reader, fsids sets.Set[string]) ([]string, error) {
	if len(fsids) == 0 {
		return nil, nil
	}

	existing, err := existingClusters(ctx, live)
	if err != nil {
		return nil, err
	}

	return sets.List(fsids.Difference(sets.New(existing...))), nil
}

// existingClusters returns the fsids of all namespaces, sorted. A deleted CephCluster whose identity was
// retained can be adopted again, so it still exists.
func existingClusters(ctx context.Context, live client.Reader) ([]string, error) {
	clusters, err := kube.List(ctx, live, &cephv1.CephClusterList{})
	if err != nil {
		return nil, fmt.Errorf("listing the CephClusters of all namespaces: %w", err)
	}
	secrets, err := kube.List(ctx, live, &corev1.SecretList{}, client.MatchingFields{"metadata.name": identity.Secret})
	if err != nil {
		return nil, fmt.Errorf("listing the Secrets %s of all namespaces: %w", identity.Secret, err)
	}

	fsids := map[string]bool{}
	hasFSID := map[string]bool{}
	for i := range secrets.Items {
		// In a Secret that was restored by hand, the fsid may have upper-case letters or a trailing newline.
		fsid := strings.ToLower(strings.TrimSpace(string(secrets.Items[i].Data["fsid"])))
		hasFSID[secrets.Items[i].Namespace] = fsid != ""
		fsids[fsid] = true
	}

	for i := range clusters.Items {
		cl := &clusters.Items[i]
		if status := cl.Status.CephStatus; status != nil && status.FSID != "" {
			fsids[status.FSID] = true
		} else if !hasFSID[cl.Namespace] {
			return nil, fmt.Errorf("the disks may belong to CephCluster %s/%s, whose fsid is not known yet", cl.Namespace, cl.Name)
		}
	}

	return slices.Sorted(maps.Keys(fsids)), nil
}
