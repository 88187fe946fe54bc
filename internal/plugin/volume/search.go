package volume

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
)

// newSearch returns the search for the users of a cluster's data. others are further Kubernetes clusters that use the storage.
func newSearch(p *plugin.Plugin, operator *remote.Client, cluster *cephv1.CephCluster, others []*plugin.Plugin) usage.Search {
	readers := []client.Reader{p.Client}
	for _, other := range others {
		readers = append(readers, other.Client)
	}

	return usage.Search{
		Cluster: cluster, Ceph: operator.Ceph(cluster.Namespace), ConsumersNamed: len(others) > 0,
		References: func(ctx context.Context) (*usage.References, error) { return usage.ReadReferences(ctx, readers...) },
		Activity: func(ctx context.Context, at consumers.Location) (usage.Activity, error) {
			return operator.Activity(ctx, cluster.Namespace, at)
		},
	}
}

// searchEach calls check with the data of a PersistentVolume, and the search for its users, in each cluster that it leads to.
func searchEach(ctx context.Context, p *plugin.Plugin, others []*plugin.Plugin, pv *corev1.PersistentVolume, check func(usage.Search, usage.Data) error) error {
	found, err := usage.Locate(ctx, p.Client, pv, p.Consumers)
	if err != nil {
		return err
	}

	for _, data := range found {
		operator, err := p.Connect(ctx, data.Cluster.Namespace)
		if err != nil {
			return fmt.Errorf("only the operator can ask Ceph whether %s is used: %w", data, err)
		}
		err = check(newSearch(p, operator, data.Cluster, others), data.Data)
		operator.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// describeLoss says what goes with the data. origin says whose the data was, and sites is the result of CheckUnused.
func describeLoss(data usage.Data, origin string, sites []string) string {
	text := data.String() + " (" + origin + ")"
	if len(sites) > 0 {
		text += " and, once mirroring has caught up, its copy in " + strings.Join(sites, " and ")
	}
	return plugin.OneLine(text)
}
