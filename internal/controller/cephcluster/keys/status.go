package keys

import (
	"cmp"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
)

// group is a set of keys that are reported together, in one field of status.cephx. The ungrouped keys have no field.
type group int

const (
	ungrouped group = iota
	admin
	mons
	mgrs
	osds
	crashCollectors
	exporters
	peers
)

// fields returns the address of each group's field, so that the field can be read or set.
func fields(s *cephv1.ClusterCephxStatus) map[group]**cephv1.CephxStatus {
	return map[group]**cephv1.CephxStatus{
		admin: &s.Admin, mons: &s.Mon, mgrs: &s.Mgr, osds: &s.OSD, crashCollectors: &s.CrashCollector, exporters: &s.CephExporter, peers: &s.RBDMirrorPeer,
	}
}

// isNew reports whether the cluster's first keys are being created.
func isNew(c access.Cluster) bool {
	status := &c.Object.Status
	return c.BootstrappedFor == c.Object.UID && status.ObservedGeneration == 0 && (status.Cephx == nil || status.Cephx.Admin == nil)
}

// currentStatus completes status.cephx. The keys of a new cluster have the generation of the spec at
// once, and those of unknown origin have generation 0.
func currentStatus(cluster access.Cluster) map[group]cephv1.CephxStatus {
	status := map[group]cephv1.CephxStatus{}
	cephxSpec := cluster.Object.Spec.Security.CephX
	for keyGroup, field := range fields(cmp.Or(cluster.Object.Status.Cephx, &cephv1.ClusterCephxStatus{})) {
		// An existing status is kept. A cluster that another CephCluster has bootstrapped has keys of unknown origin.
		if *field != nil || cluster.BootstrappedFor != cluster.Object.UID {
			status[keyGroup] = ptr.Deref(*field, cephv1.CephxStatus{})
			continue
		}

		// This CephCluster has created the keys, so they are of the first generation.
		first := cephv1.CephxStatus{KeyGeneration: 1, KeyCephVersion: cluster.Pods.CephVersion}
		spec := cephxSpec.Daemon
		switch keyGroup {
		case admin, mons:
			first.KeyType = cephx.TypeOf(cluster.Identity.Key)
		case peers:
			spec = cephxSpec.RBDMirrorPeer
		}

		if isNew(cluster) && spec.RotationWanted(first) {
			first.KeyGeneration = spec.KeyGeneration
		}
		status[keyGroup] = first
	}
	return status
}

// withStatus returns a copy of cl with status.cephx set. Groups at generation 0 are left out.
func withStatus(cl *cephv1.CephCluster, status map[group]cephv1.CephxStatus) *cephv1.CephCluster {
	cl = cl.DeepCopy()
	for g, value := range status {
		if value.KeyGeneration > 0 {
			cl.Status.Cephx = cmp.Or(cl.Status.Cephx, &cephv1.ClusterCephxStatus{})
			*fields(cl.Status.Cephx)[g] = &value
		}
	}
	return cl
}

// rotationDue reports whether the spec asks for a rotation of the daemon keys that has not begun.
func (observed *Observed) rotationDue() bool {
	// The recorded generation counts too, so that a rotation in progress does not begin again.
	reached := min(observed.status[admin].KeyGeneration, observed.status[mgrs].KeyGeneration, observed.status[osds].KeyGeneration)
	return observed.spec().Daemon.RotationWanted(cephv1.CephxStatus{KeyGeneration: max(reached, observed.rotation.Generation)})
}
