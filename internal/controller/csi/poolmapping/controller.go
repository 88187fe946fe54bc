// Package poolmapping lets CSI drivers locate mirrored volumes in a peer cluster. From the mirroring
// status of pools and RADOS namespaces it writes a ClientProfileMapping for volumes replicated from the
// peer, and a ClientProfileReplication per profile for volumes replicated to it.
//
// It never contacts Ceph and never removes a mapping that a volume may need. Problems are reported in a
// non-blocking CephCluster condition.
package poolmapping

import (
	"context"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Define returns the controller.
func Define(reader access.Reader) kit.Definition {
	opt := kit.Options{Name: "csi-pool-mapping", Report: kit.Report{None: true}}

	mirroringChanged := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return !reflect.DeepEqual(linkOf(e.ObjectOld), linkOf(e.ObjectNew)) }}
	for _, kind := range []kit.Object{&cephv1.CephBlockPool{}, &cephv1.CephBlockPoolRadosNamespace{}} {
		opt.Watches = append(opt.Watches, kit.Watch{Object: kind, Map: kube.ToAll(&cephv1.CephClusterList{}), When: mirroringChanged})
	}

	allClusters := func(ctx context.Context, cache client.Reader, _ kit.Object) []kit.Key {
		return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, "")
	}
	for _, kind := range []kit.Object{&csiv1.ClientProfileReplication{}, &csiv1.ClientProfileMapping{}, &csiv1.ClientProfile{}} {
		opt.Watches = append(opt.Watches, kit.Watch{Object: kind, Map: allClusters, When: kube.SpecChanged(), Optional: true})
	}

	return kit.Define(controller{reader}, opt)
}

type controller struct{ reader access.Reader }

// state is the observed state for a CephCluster. It shares its objects with the cache, so copy one before changing it.
type state struct {
	// Cluster is the CephCluster's namespace, and Drivers that of the CSI objects.
	Cluster, Drivers string
	// Links has an entry for each mirrored pool and RADOS namespace.
	Links []link
	// NoCRDs is true if the kinds of csi.ceph.io are not installed.
	NoCRDs       bool
	Mappings     csiv1.ClientProfileMappingList
	Replications csiv1.ClientProfileReplicationList
	Profiles     csiv1.ClientProfileList
}

func (controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

func (c controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (state, error) {
	observed := state{Cluster: cl.Namespace, Drivers: c.reader.Operator.Namespace}
	pools := &cephv1.CephBlockPoolList{}
	namespaces := &cephv1.CephBlockPoolRadosNamespaceList{}
	if err := c.list(ctx, observed.Cluster, pools, namespaces); err != nil {
		return observed, err
	}
	observed.Links = links(pools.Items, namespaces.Items)

	err := c.list(ctx, observed.Drivers, &observed.Mappings, &observed.Replications, &observed.Profiles)
	observed.NoCRDs = meta.IsNoMatchError(err)
	if observed.NoCRDs {
		return observed, nil
	}

	// The deletion of a RADOS namespace waits for its profile, and a replication blocks the profile's deletion. To avoid a
	// deadlock, the link is dropped once both are terminating, which deletes the replication.
	for i := range observed.Profiles.Items {
		profile := &observed.Profiles.Items[i]
		if profile.DeletionTimestamp != nil {
			observed.Links = slices.DeleteFunc(observed.Links, func(l link) bool { return l.Profile == profile.Name && l.Deleting })
		}
	}
	return observed, err
}

func (c controller) list(ctx context.Context, namespace string, lists ...client.ObjectList) error {
	for _, list := range lists {
		if _, err := kube.List(ctx, c.reader.Cache, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
	}
	return nil
}

func (controller) Plan(cl *cephv1.CephCluster, s state) kit.Plan { return s.plan(cl) }

// Teardown deletes each generated replication once its last pool is gone. The mapping stays, because volumes may need it.
func (controller) Teardown(cl *cephv1.CephCluster, s state) kit.Plan {
	return kit.Plan{Delete: s.plan(cl).Delete}
}
