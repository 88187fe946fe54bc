package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// findDataDirConflict looks for a CephCluster in another namespace that may use the same data directory on the same
// node, where both would share mon a's store. Only the later of the two reports the conflict.
//
// A CephCluster that is already bootstrapped is not checked. A new one that adopts a retained cluster is, because the
// other cluster may have started using the directory in the meantime.
func (c *Controller) findDataDirConflict(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if pods.Bootstrapped(cl) {
		return nil
	}

	list, err := kube.List(ctx, c.Cache, &cephv1.CephClusterList{})
	if err != nil {
		return fmt.Errorf("listing CephClusters: %w", err)
	}

	var nodes *corev1.NodeList
	for i := range list.Items {
		other := &list.Items[i]
		if other.Namespace == cl.Namespace || other.Spec.External.Enable {
			continue
		}

		sameDir := path.Clean(other.Spec.DataDirHostPath) == path.Clean(cl.Spec.DataDirHostPath)
		cameFirst := pods.Bootstrapped(other) || access.Precedes(other, cl)
		if !sameDir || !cameFirst {
			continue
		}

		// The nodes are listed only once they are needed.
		if nodes == nil {
			nodes, err = kube.List(ctx, c.Cache, &corev1.NodeList{})
			if err != nil {
				return fmt.Errorf("listing nodes: %w", err)
			}
		}

		mine := candidateNodes(cl, nodes.Items)
		theirs := candidateNodes(other, nodes.Items)
		for _, node := range slices.Sorted(maps.Keys(mine)) {
			if theirs[node] {
				observed.DataDirConflict = fmt.Sprintf("CephCluster %s/%s, which may run on node %s too", other.Namespace, other.Name, node)
				return nil
			}
		}
	}
	return nil
}

// candidateNodes returns the nodes that may run the cluster's mons, mgrs and OSDs.
func candidateNodes(cl *cephv1.CephCluster, nodes []corev1.Node) map[string]bool {
	candidates := map[string]bool{}
	for _, key := range []cephv1.KeyType{cephv1.KeyMon, cephv1.KeyMgr} {
		affinity := cl.Spec.Placement.ForDaemon(key).NodeAffinity
		var selector *nodeaffinity.NodeSelector
		if affinity != nil && affinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
			var err error
			selector, err = nodeaffinity.NewNodeSelector(affinity.RequiredDuringSchedulingIgnoredDuringExecution)
			if err != nil {
				continue // no pod can be created with an invalid affinity
			}
		}

		for i := range nodes {
			if selector == nil || selector.Match(&nodes[i]) {
				candidates[nodes[i].Name] = true
			}
		}
	}

	for _, node := range selection.Resolve(&cl.Spec, nodes, corev1.LabelHostname).Nodes {
		candidates[node.Name] = true
	}
	return candidates
}
