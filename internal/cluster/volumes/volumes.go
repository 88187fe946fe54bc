// Package volumes finds the PersistentVolumes that use a cluster, pool or filesystem, which block
// its deletion. It reads from the API server, since the operator does not cache them.
package volumes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kube"
)

// The Ceph CSI drivers, without the prefix that an installation adds.
const (
	RBD    = "rbd.csi.ceph.com"
	CephFS = "cephfs.csi.ceph.com"
	NFS    = "nfs.csi.ceph.com"
	NVMeoF = "nvmeof.csi.ceph.com"
)

const pageSize = 500

// Volume is a PersistentVolume of a Ceph CSI driver.
type Volume struct {
	// Driver is one of the constants above.
	Driver    string
	ClusterID string
	// Attributes is spec.csi.volumeAttributes: pool, dataPool, fsName, ...
	Attributes map[string]string
}

// Using returns the sorted names of the PersistentVolumes that match, in any phase.
func Using(ctx context.Context, live client.Reader, match func(Volume) bool) ([]string, error) {
	return Find(ctx, live, func(pv *corev1.PersistentVolume) bool {
		v, ok := Of(pv)
		return ok && match(v)
	})
}

// Of returns pv as a Volume if it belongs to a Ceph CSI driver.
func Of(pv *corev1.PersistentVolume) (Volume, bool) {
	for _, driver := range []string{RBD, CephFS, NFS, NVMeoF} {
		if csi := pv.Spec.CSI; csi != nil && strings.HasSuffix("."+csi.Driver, "."+driver) {
			return Volume{Driver: driver, ClusterID: csi.VolumeAttributes["clusterID"], Attributes: csi.VolumeAttributes}, true
		}
	}
	return Volume{}, false
}

// Find is Using for PersistentVolumes of any type.
func Find(ctx context.Context, live client.Reader, match func(*corev1.PersistentVolume) bool) ([]string, error) {
	var names []string
	for next := ""; ; {
		page := &corev1.PersistentVolumeList{}
		if err := live.List(ctx, page, client.Limit(pageSize), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
		}
		for i := range page.Items {
			if match(&page.Items[i]) {
				names = append(names, page.Items[i].Name)
			}
		}
		if next = page.Continue; next == "" {
			slices.Sort(names)
			return names, nil
		}
	}
}

// ClusterIDs returns the clusterIDs that lead to the cluster in clusterNamespace: that namespace,
// the name of every ClientProfile of its CephConnection, and the profiles mapped to those. A volume
// keeps the peer's clusterID after a failover.
func ClusterIDs(ctx context.Context, live client.Reader, operatorNamespace, clusterNamespace string) (sets.Set[string], error) {
	profiles, err := kube.List(ctx, live, &csiv1.ClientProfileList{}, client.InNamespace(operatorNamespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	ids := sets.New(clusterNamespace)
	for i := range profiles.Items {
		if p := &profiles.Items[i]; p.Spec.CephConnectionRef.Name == clusterNamespace {
			ids.Insert(p.Name)
		}
	}
	mappings, err := kube.List(ctx, live, &csiv1.ClientProfileMappingList{}, client.InNamespace(operatorNamespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, err
	}
	own := ids.Clone()
	for i := range mappings.Items {
		for _, m := range mappings.Items[i].Spec.Mappings {
			if own.HasAny(m.LocalClientProfile, m.RemoteClientProfile) { // drivers apply a mapping both ways
				ids.Insert(m.LocalClientProfile, m.RemoteClientProfile)
			}
		}
	}
	return ids, nil
}
