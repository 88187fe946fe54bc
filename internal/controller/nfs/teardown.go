package nfs

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// maxRemoveCommands is the number of exports for which a blocked deletion shows the command that removes them.
const maxRemoveCommands = 5

// deletion is the state that is read only during a deletion.
type deletion struct {
	// blockers are the volumes that use the servers, and the exports that did not come from the spec.
	blockers kit.Blockers
	// objects are all RADOS objects of this NFS cluster.
	objects []ceph.Object
	// users are those of servers and exports, including any that a former operator left behind.
	users []string
	// poolStaysManaged means that another CephNFS needs the pool, or that a CephBlockPool defines it.
	poolStaysManaged bool
}

// removing reports whether the CephNFS is being deleted and nothing blocks that.
func (s *state) removing() bool { return s.NFS.DeletionTimestamp != nil && len(s.blockers) == 0 }

// observeDeletion reads what blocks the deletion of the CephNFS, and what it has to remove from Ceph.
func (c *controller) observeDeletion(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	if observed.NFS.DeletionTimestamp == nil {
		return nil
	}

	// The provider of an external cluster may have an NFS cluster of the same name, so its objects, users and other exports stay.
	if cluster.External() {
		found, err := child.Consumers(c.reader, cluster).Find(ctx, observed.places()...)
		observed.blockers = found.Blockers()
		return err
	}

	all, err := kube.List(ctx, c.reader.Live, &cephv1.CephNFSList{}, client.InNamespace(observed.NFS.Namespace))
	if err != nil {
		return err
	}
	anotherStays := slices.ContainsFunc(all.Items, func(other cephv1.CephNFS) bool { return other.DeletionTimestamp == nil })
	observed.poolStaysManaged = anotherStays || observed.poolOwner != ""

	// The objects to delete are listed first, so that they include no export that the check below has not seen.
	if observed.objects, err = observed.Ganesha().List(ctx, cluster.Objects); err != nil {
		return err
	}

	// The name alone does not identify a user: those of a CephNFS "my.x" begin like those of "my". The OSD caps do,
	// because they begin with access to this cluster's RADOS namespace.
	entities, authErr := auth.New(cluster.Ceph).List(ctx)
	for _, e := range entities {
		named := strings.HasPrefix(e.Name, observed.User("").Entity) || strings.HasPrefix(e.Name, "client.nfs."+observed.NFS.Name+".")
		hasServerCaps := strings.HasPrefix(e.Caps["osd"]+",", observed.User("").Caps["osd"]+",")
		if named && hasServerCaps {
			observed.users = append(observed.users, e.Name)
		}
	}

	// An export that did not come from the spec blocks the deletion.
	stored, storedErr := ganesha.StoredExports(ctx, cluster.Objects)
	var foreign []string
	for _, e := range stored {
		if e.Cluster == observed.Ganesha() && !observed.owns(e) {
			foreign = append(foreign, e.Pseudo)
		}
	}

	found, err := child.Consumers(c.reader, cluster).Find(ctx, observed.places()...)
	observed.blockers = found.Blockers()
	remove := advice.Do("remove them, which keeps their files")
	for _, path := range foreign[:min(len(foreign), maxRemoveCommands)] {
		remove = remove.Plugin(observed.NFS.Namespace, "ceph nfs export rm %s %s", observed.NFS.Name, path)
	}
	observed.blockers.Add(kit.Blocker{Kind: "export", Names: foreign, Remedy: remove, Empty: true})
	return errors.Join(authErr, storedErr, err)
}

// places returns the names by which volumes refer to the servers.
func (s *state) places() []consumers.Place {
	places := []consumers.Place{consumers.NFSCluster(s.NFS.Name)}
	for id, svc := range s.services {
		places = append(places, s.addressesOf(id, svc)...)
	}
	return places
}

// addressesOf returns the names by which volumes refer to one server. service may be nil.
func (s *state) addressesOf(id string, service *corev1.Service) []consumers.Place {
	places := []consumers.Place{consumers.NFSHost(s.Name(id) + "." + s.NFS.Namespace)}
	if service != nil {
		for _, ip := range service.Spec.ClusterIPs {
			places = append(places, consumers.NFSHost(ip))
		}
	}
	return places
}

// TeardownSparesProvider implements child.SparesProvider.
func (*controller) TeardownSparesProvider() {}

// Teardown removes the declared exports, then the servers, then all that is left in Ceph. The pool stays,
// because all CephNFSes share it.
func (*controller) Teardown(nfs *cephv1.CephNFS, _ access.Cluster, observed state) kit.Plan {
	if CheckName(nfs) != nil {
		return kit.Plan{}
	}
	if !observed.removing() {
		return kit.Plan{Wait: observed.blockers.Wait(kit.DeleteThem)}
	}

	// The exports are removed while the servers still run, because a running server unmounts a removed export. A server that is
	// stopped keeps its CephFS sessions instead, and other clients would wait five minutes for the files that it had open.
	if observed.listErr != nil {
		return kit.Plan{Wait: child.ModuleFailed(observed.listErr)}
	}
	if removal := observed.planExportRemoval(nil); len(removal.Do) > 0 {
		return removal
	}

	plan := kit.Join(observed.lost.Plan(), observed.servers.Plan())
	if plan.Pending() {
		return plan
	}

	for _, user := range observed.users {
		plan.Do = append(plan.Do, kit.IfStillPlanned(auth.Remove(user)))
	}
	for _, object := range observed.objects {
		if object.Name == string(exportsRecord) && len(observed.objects) > 1 {
			// The record is removed last. Without it, exports from the spec would look foreign, and block the deletion.
			continue
		}
		plan.Do = append(plan.Do, kit.IfStillPlanned(observed.Ganesha().Remove(object.Name)))
	}
	if !observed.poolStaysManaged {
		plan.Do = append(plan.Do, observed.pools.ReleasePool(ganesha.Pool)...)
	}
	return plan
}
