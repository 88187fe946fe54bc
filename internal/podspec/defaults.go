package podspec

import (
	"maps"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// UseSafeDefaults gives the pods the defaults of a cluster with names.SafeDefaultsAnnotation.
func (c *Cluster) UseSafeDefaults(spec *cephv1.ClusterSpec) {
	c.PriorityClasses = defaultPriorityClasses(spec.PriorityClassNames)
	c.ZoneLabel = spec.Mon.EffectiveFailureDomainLabel()
}

// defaultPriorityClasses returns the classes of the daemons that I/O depends on, unless chosen names one for them.
// An empty name counts as a choice, because some clusters reserve these classes.
func defaultPriorityClasses(chosen cephv1.PriorityClassNamesSpec) map[names.DaemonType]string {
	classes := map[names.DaemonType]string{
		names.Mon: names.NodeCritical, names.OSD: names.NodeCritical, names.Mgr: names.ClusterCritical,
		names.MDS: names.ClusterCritical, names.RGW: names.ClusterCritical, names.NFS: names.ClusterCritical, names.NVMeOF: names.ClusterCritical,
	}
	for key := range chosen {
		maps.DeleteFunc(classes, func(daemon names.DaemonType, _ string) bool {
			return key == cephv1.KeyAll || string(key) == string(daemon)
		})
	}
	return classes
}
