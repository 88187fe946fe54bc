package nfs

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/controller/nfs/spec"
	"github.com/castellan-storage/castellan/internal/kit"
)

// deletion is the state that is read only during a deletion.
type deletion struct {
	blockers child.Blockers
	objects  []ceph.Object
	// users are those of servers and exports, including any that a former operator left behind.
	users []string
}

func (s *state) removing() bool { return s.NFS.DeletionTimestamp != nil && len(s.blockers) == 0 }

func (c *controller) observeDeletion(ctx context.Context, s *state, cluster access.Cluster) (err error) {
	if s.NFS.DeletionTimestamp == nil {
		return nil
	}
	// First, so that it has no export that the check below has not seen.
	if s.objects, err = s.Ganesha().List(ctx, cluster.Objects); err != nil {
		return err
	}
	entities, authErr := auth.New(cluster.Ceph).List(ctx)
	for _, e := range entities {
		named := strings.HasPrefix(e.Name, s.User("").Entity) || strings.HasPrefix(e.Name, "client.nfs."+s.NFS.Name+".")
		if named && strings.HasPrefix(e.Caps["osd"]+",", s.User("").Caps["osd"]+",") {
			s.users = append(s.users, e.Name)
		}
	}
	stored, storedErr := ganesha.StoredExports(ctx, cluster.Objects)
	var foreign []string
	for _, e := range stored {
		if e.Cluster == s.Ganesha() && !s.owns(e) {
			foreign = append(foreign, e.Pseudo)
		}
	}
	clusterIDs, idErr := volumes.ClusterIDs(ctx, c.reader.Live, c.reader.Operator.Namespace, s.NFS.Namespace)
	pvs, err := volumes.Find(ctx, c.reader.Live, func(pv *corev1.PersistentVolume) bool { return s.serves(pv, clusterIDs) })
	s.blockers.Add("exports", foreign)
	s.blockers.Add("PersistentVolumes", pvs)
	return errors.Join(authErr, storedErr, idErr, err)
}

// serves reports whether ceph-csi provisioned a volume on the servers, or it mounts one of their Services.
func (s *state) serves(pv *corev1.PersistentVolume, clusterIDs sets.Set[string]) bool {
	var server string
	switch v, _ := volumes.Of(pv); {
	case v.Driver == volumes.NFS && clusterIDs.Has(v.ClusterID) && v.Attributes["nfsCluster"] == s.NFS.Name:
		return true
	case pv.Spec.NFS != nil:
		server = pv.Spec.NFS.Server
	case pv.Spec.CSI != nil:
		server = pv.Spec.CSI.VolumeAttributes["server"]
	}
	for id, svc := range s.services {
		if strings.HasPrefix(server+".", s.Name(id)+"."+s.NFS.Namespace+".") || svc != nil && slices.Contains(svc.Spec.ClusterIPs, strings.Trim(server, "[]")) {
			return true
		}
	}
	return false
}

// Teardown removes the servers, then the declared exports, then all that is left in Ceph. The pool stays,
// because all CephNFSes share it.
func (c *controller) Teardown(n *cephv1.CephNFS, cluster access.Cluster, s state) kit.Plan {
	if spec.CheckName(n) != nil {
		return kit.Plan{}
	}
	if !s.removing() {
		p := kit.Join(kit.Plan{Wait: s.blockers.Wait("delete the volumes, and remove other exports with `ceph nfs export rm " + n.Name + " PATH`")}, c.Plan(n, cluster, s))
		p.Phase = ""
		return p
	}
	p := kit.Join(s.planLostPods(), s.servers.Plan())
	if p.Wait != nil {
		return p
	}
	if s.listErr != nil {
		return kit.Plan{Wait: child.ModuleFailed(s.listErr)} // the mgr would remember the exports
	}
	if p = kit.Join(p, s.planExportRemoval(nil)); len(p.Do) > 0 {
		return p
	}
	for _, user := range s.users {
		p.Do = append(p.Do, child.IfStillPlanned(auth.Remove(user)))
	}
	for _, object := range s.objects {
		if object.Name != recordObject || len(s.objects) == 1 { // without it, declared exports would block
			p.Do = append(p.Do, child.IfStillPlanned(s.Ganesha().Remove(object.Name)))
		}
	}
	return p
}
