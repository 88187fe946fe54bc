// Package csi implements "kubectl castellan csi destination".
package csi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/destination"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/dr"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
)

// Destination prints where a replicated volume is located in the peer cluster, and why.
func Destination(ctx context.Context, p *plugin.Plugin, target plugin.Target, handle string) error {
	h, err := destination.Read(handle)
	if err != nil {
		return fmt.Errorf("%w; the handle is in spec.csi.volumeHandle of a PersistentVolume", err)
	}

	cm, err := findDriverConfig(ctx, p, target, h.ClusterID)
	if err != nil {
		return err
	}
	cfg, err := destination.Parse(cm.Data[clusterconfig.ConfigKey], cm.Data[clusterconfig.MappingKey])
	if err != nil {
		return fmt.Errorf("reading the ConfigMap %s/%s: %w", cm.Namespace, cm.Name, err)
	}

	text, err := destination.Explain(cfg, handle, func(at destination.Location) (string, error) {
		return poolName(ctx, p, at.Profile, at.Pool)
	})
	if err != nil {
		return err
	}

	_, err = fmt.Fprintf(p.Out, "config    %s/%s\n%s", cm.Namespace, cm.Name, text)
	return err
}

// findDriverConfig returns the CSI drivers' ConfigMap from the target's namespace. If that has none and -n was not given,
// it searches all namespaces. Among several, it takes the only one that mentions profile, the clusterID in the volume's handle.
func findDriverConfig(ctx context.Context, p *plugin.Plugin, target plugin.Target, profile string) (*corev1.ConfigMap, error) {
	var list corev1.ConfigMapList
	named := client.MatchingFields{"metadata.name": clusterconfig.ConfigMapName}
	if err := p.Search(ctx, target, "ConfigMap "+clusterconfig.ConfigMapName, &list, named); err != nil {
		return nil, err
	}
	if len(list.Items) == 1 {
		return &list.Items[0], nil
	}

	var namespaces []string
	var found []*corev1.ConfigMap
	for i := range list.Items {
		cm := &list.Items[i]
		namespaces = append(namespaces, cm.Namespace)
		if strings.Contains(cm.Data[clusterconfig.ConfigKey]+cm.Data[clusterconfig.MappingKey], `"`+profile+`"`) {
			found = append(found, cm)
		}
	}

	slices.Sort(namespaces)
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(namespaces) == 0:
		return nil, fmt.Errorf("there is no ConfigMap %s: no CSI driver is installed, or you are looking at another cluster", clusterconfig.ConfigMapName)
	}
	return nil, fmt.Errorf("drivers have configurations in several namespaces: name one with -n: %s", strings.Join(namespaces, ", "))
}

// poolName returns the Ceph name of the pool with an ID, in the cluster of a ClientProfile. It knows only the pools that
// have a CephBlockPool, so an error does not mean that the pool is missing in Ceph.
func poolName(ctx context.Context, p *plugin.Plugin, profile string, pool int64) (string, error) {
	// The default profile of a CephCluster has the name of its namespace.
	var list cephv1.CephBlockPoolList
	if err := p.Client.List(ctx, &list, client.InNamespace(profile)); kube.IgnoreUninstalled(err) != nil {
		return "", plugin.Explain(err, "listing CephBlockPools in namespace "+profile)
	}

	if len(list.Items) == 0 {
		// The profile may be that of a RADOS namespace, so look up which cluster it connects to. That needs access to all
		// namespaces. The error is ignored, because without that access the pool merely stays unknown.
		s, _ := dr.ReadStorage(ctx, p)
		list.Items = slices.DeleteFunc(s.Pools.Items, func(bp cephv1.CephBlockPool) bool { return bp.Namespace != s.ClusterOf(profile) })
	}

	for i := range list.Items {
		if bp := &list.Items[i]; pool != 0 && int64(bp.Status.PoolID) == pool {
			return blocknames.Pool(bp), nil
		}
	}
	return "", fmt.Errorf("found no CephBlockPool with id %d for client profile %q", pool, profile)
}
