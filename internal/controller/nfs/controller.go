// Package nfs reconciles CephNFSes: their NFS-Ganesha servers, the grace database that these share, and
// the exports declared in the spec.
//
// Ganesha keeps its shared state in RADOS objects of the pool .nfs. The index is the object that includes the configuration
// of each export. The grace database lists the servers, its members, so that they can agree on a grace period in which
// clients reclaim their locks after a restart.
package nfs

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// Wait reasons, in addition to those of packages child, daemons and rollout.
const (
	ReasonProvisioning = "Provisioning"
	ReasonNoPool       = "PoolNotReady"
	ReasonNoFilesystem = "FilesystemNotReady"
	ReasonServerDown   = "ServerDown"
)

type controller struct{ reader access.Reader }

// Define returns the CephNFS controller.
func Define(reader access.Reader) kit.Definition {
	return child.Define(reader, &controller{reader}, kit.Options{
		PlanWhileBlocked: true,
		Watches:          daemons.Watches(names.NFS, &cephv1.CephNFSList{}, kube.ToLabel(names.NFSLabel), &corev1.Service{}, &corev1.ConfigMap{}),
	})
}

// state is the observed state of a CephNFS.
type state struct {
	// Builder has the CephNFS, as the field NFS, and builds the servers' objects.
	Builder
	// invalid is an error in the spec, or a missing Secret or ConfigMap. While it is set, the servers are left as they are.
	invalid error
	// pools has all pools of the cluster.
	pools pools.State
	// pool is nil if it does not exist. poolOwner is the CephBlockPool that defines it, if any.
	pool      *pool.Detail
	poolOwner string
	// lossWait reports that the pool was deleted or renamed in Ceph. It is nil once that is accepted.
	lossWait *kit.Wait
	// index is the content of the index object, or nil if that does not exist.
	index []byte
	// kerberos is the content of kerberosObject. It is read only if the index includes that object.
	kerberos []byte
	// members is the grace database, by node ID, or nil if it does not exist.
	members map[string][]byte

	// services are keyed by server ID.
	services map[string]*corev1.Service
	// mounted are the IDs of the servers that have left the spec, but keep running because volumes still name them.
	// serverInUse is the wait that reports this.
	mounted     []string
	serverInUse *kit.Wait
	// lost are the server pods that are stuck on an unreachable node.
	lost    daemons.LostPods
	servers daemons.State

	// The fields of these two are declared in exports.go and teardown.go.
	exports
	deletion
}

func (*controller) New() *cephv1.CephNFS { return &cephv1.CephNFS{} }

func (c *controller) Observe(ctx context.Context, nfs *cephv1.CephNFS, cluster access.Cluster) (observed state, err error) {
	if CheckName(nfs) != nil {
		return observed, nil // no server can exist, and Plan reports the name
	}

	observed.Builder = Builder{NFS: nfs, Cluster: cluster.Pods, MonHost: cluster.List.MonHost()}
	observed.invalid = checkServers(nfs, cluster.Settings.Children)

	// The order matters: the exports need the pool, the deletion needs the exports and Services, and the servers come last.
	for _, observe := range []func(context.Context, *state, access.Cluster) error{
		c.observeSources,
		c.observePool,
		c.observeMountedServers,
		c.observeServices,
		c.observeLoss,
		c.observeSessionIDs,
		c.observeLostPods,
		observeExports,
		c.observeMountedExports,
		c.observeDeletion,
		c.observeServers,
	} {
		if err := observe(ctx, &observed, cluster); err != nil {
			return observed, err
		}
	}
	return observed, nil
}

// checkServers extends CheckServers by the limits that the operator's settings put on pods.
func checkServers(n *cephv1.CephNFS, limits settings.Children) error {
	return cmp.Or(CheckServers(n), child.CheckPods(limits, &n.Spec))
}

func (*controller) Plan(nfs *cephv1.CephNFS, cluster access.Cluster, observed state) kit.Plan {
	if err := CheckName(nfs); err != nil {
		return kit.Plan{Err: err}
	}

	plan := observed.planPrerequisites()
	if plan.Wait == nil {
		plan = kit.Join(plan, observed.servers.Plan(), observed.planExports(cluster))
	}
	plan = kit.Join(observed.lost.Plan(), plan)
	if nfs.DeletionTimestamp == nil { // a blocked deletion names the same volumes
		plan.Await(observed.serverInUse)
	}

	updated := nfs.DeepCopy()
	updated.Status.Cephx.Daemon = observed.servers.KeyStatus(nfs.Status.Cephx.Daemon)
	plan.Status = updated
	return plan
}
