package podspec

import (
	"maps"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// The PriorityClasses that every Kubernetes cluster has. The kubelet does not evict their pods when a node runs short of
// memory or space, and they displace other pods if they would not fit.
const (
	NodeCritical    = "system-node-critical"
	ClusterCritical = "system-cluster-critical"
)

// DefaultPriorityClasses returns the classes of the daemons that I/O depends on, unless chosen names one for them.
// An empty name counts as a choice, because some clusters reserve these classes.
func DefaultPriorityClasses(chosen cephv1.PriorityClassNamesSpec) map[names.DaemonType]string {
	classes := map[names.DaemonType]string{
		names.Mon: NodeCritical, names.OSD: NodeCritical,
		names.Mgr: ClusterCritical, names.MDS: ClusterCritical, names.RGW: ClusterCritical, names.NFS: ClusterCritical, names.NVMeOF: ClusterCritical,
	}
	for key := range chosen {
		maps.DeleteFunc(classes, func(daemon names.DaemonType, _ string) bool { return key == cephv1.KeyAll || string(key) == string(daemon) })
	}
	return classes
}
