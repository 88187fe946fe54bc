package migrate

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// checkCephSettings names the settings of Ceph and its pools that mean something else than in Rook, where data
// or availability can be affected. docs/reference/differences.md has all of them.
func (in *Installation) checkCephSettings(obj client.Object, f *findings) {
	switch o := obj.(type) {
	case *cephv1.CephCluster:
		if !o.Spec.IsExternal() {
			checkRatios(o, f)
			in.checkOverrides(o, f)
		}
	case *cephv1.CephFilesystem:
		in.checkMDSCache(o, f)
	}

	for _, p := range poolsOf(obj) {
		if p.spec.IsErasureCoded() && ptr.Deref(p.spec.EnableCrushUpdates, false) {
			f.warn(obj, "%s.enableCrushUpdates: unlike in Rook, a later edit of this erasure coded pool's placement moves its data", p.field)
		}
		for _, key := range []string{"min_size", "pg_autoscale_mode", "pg_num_max", "pg_num_min", "target_size_bytes", "target_size_ratio"} {
			if p.spec.Parameters[key] != "" {
				f.warn(obj, "%s.parameters.%s: unlike in Rook, removing it later restores Ceph's default", p.field, key)
			}
		}
	}
}

// checkRatios warns that Castellan resets a full ratio once it is removed from the spec.
func checkRatios(cl *cephv1.CephCluster, f *findings) {
	if s := &cl.Spec.Storage; s.FullRatio != nil || s.BackfillFullRatio != nil {
		f.warn(cl, "spec.storage.fullRatio, backfillFullRatio: unlike in Rook, removing one later restores Ceph's default, which may be below the usage")
	}
}

// checkOverrides warns of a faulty ConfigMap rook-config-override, and of the ConfigMaps of single nodes that it would override.
func (in *Installation) checkOverrides(cl *cephv1.CephCluster, f *findings) {
	common := in.objectNamed[*corev1.ConfigMap](cl.Namespace, podspec.ConfigOverride)
	if w := pods.CheckOverride(common); w != nil {
		f.warn(common, "%s; correct it", w.Message)
	}

	if common == nil || strings.TrimSpace(common.Data[pods.OverrideKey]) == "" {
		return
	}
	for _, cm := range in.objectsOf[*corev1.ConfigMap](cl.Namespace) {
		if _, ofNode := cm.Labels[names.NodeConfigLabel]; ofNode {
			f.warn(cm, "after their next update, this node's OSDs also read %s, which wins; move the options that differ from there to spec.cephConfig",
				common.Name)
		}
	}
}

// checkMDSCache warns if both the filesystem's resources and the cluster's spec.cephConfig determine the size of the MDS cache.
func (in *Installation) checkMDSCache(fs *cephv1.CephFilesystem, f *findings) {
	if fs.Spec.MetadataServer.CacheMemoryLimit() == 0 {
		return
	}
	for _, cl := range in.objectsOf[*cephv1.CephCluster](fs.Namespace) {
		for _, who := range []string{"global", "mds"} {
			for name := range cl.Spec.CephConfig[who] {
				if options.Normalize(name) == "mds_cache_memory_limit" {
					f.warn(fs, "unlike in Rook, spec.cephConfig[%s][%s] of the CephCluster wins over the cache size for spec.metadataServer.resources; "+
						"make sure that it fits the pods' memory", who, name)
				}
			}
		}
	}
}
