package plugin

import (
	"context"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// RecoveryEnv lets the commands of package recovery work on the selected cluster.
func (p *Plugin) RecoveryEnv(target Target) recovery.Env {
	return recovery.Env{
		User: p, Containers: p, Client: p.Client, Now: p.Now, Timeout: p.Timeout, ClusterIDs: p.ClusterIDs, ToolNotFound: ToolNotFound,
		SelectedCluster:   func(ctx context.Context) (*cephv1.CephCluster, error) { return p.ManagedCluster(ctx, target) },
		SelectedNamespace: func(ctx context.Context) (string, error) { return p.Namespace(ctx, target) },
		Connect: func(ctx context.Context, namespace string) (ceph.Commander, func(), error) {
			operator, err := p.Connect(ctx, namespace)
			if err != nil {
				return nil, nil, err
			}
			return operator.Ceph(namespace), operator.Close, nil
		},
		Volumes: func(ctx context.Context, namespace string, q provisioned.Query) ([]provisioned.Volume, error) {
			operator, err := p.Connect(ctx, namespace)
			if err != nil {
				return nil, err
			}
			defer operator.Close()
			return operator.Volumes(p.ShowProgress(ctx, "  read %d of %d volumes"), namespace, q)
		},
	}
}

// Recovering returns a cluster with the means that the commands of package recovery need to work on it.
func (p *Plugin) Recovering(cluster *cephv1.CephCluster) recovery.Cluster {
	target := Target{Namespace: cluster.Namespace, Explicit: true, Name: cluster.Name}
	return recovery.Cluster{Env: p.RecoveryEnv(target), Object: cluster, Namespace: cluster.Namespace}
}
