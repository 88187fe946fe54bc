package dr

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Storage holds the block storage and CSI objects of all namespaces.
type Storage struct {
	Pools        cephv1.CephBlockPoolList
	profiles     csiv1.ClientProfileList
	mappings     csiv1.ClientProfileMappingList
	replications csiv1.ClientProfileReplicationList
}

// ReadStorage lists the objects of a Storage. A kind that is not installed has no objects.
func ReadStorage(ctx context.Context, p *plugin.Plugin) (s Storage, err error) {
	for _, list := range []client.ObjectList{&s.Pools, &s.profiles, &s.mappings, &s.replications} {
		if err := p.Client.List(ctx, list); kube.IgnoreUninstalled(err) != nil {
			return s, plugin.Explain(err, "listing pools and CSI objects in all namespaces")
		}
	}
	return s, nil
}

// ClusterOf returns the namespace of the CephCluster that a ClientProfile connects to, or "" if there is no such profile.
// The operator names a cluster's CephConnection after the cluster's namespace.
func (s Storage) ClusterOf(profile string) string {
	if i := slices.IndexFunc(s.profiles.Items, func(p csiv1.ClientProfile) bool { return p.Name == profile }); i >= 0 {
		return s.profiles.Items[i].Spec.CephConnectionRef.Name
	}
	return ""
}
