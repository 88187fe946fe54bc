package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

var drainMetric = describe(names.MetricDrainBlocked)

// collectDrains reports the cordoned nodes whose drain a PDB blocks. It goes by the status of the PDBs, as the eviction API does.
// It sends nothing until the cache has synced.
func (s *Status) collectDrains(ctx context.Context, out chan<- prometheus.Metric) {
	nodes, err := kube.List(ctx, s.cache, &corev1.NodeList{})
	if err != nil {
		return
	}

	cordoned := sets.New[string]()
	for i := range nodes.Items {
		if n := &nodes.Items[i]; n.Spec.Unschedulable {
			cordoned.Insert(n.Name)
		}
	}
	if len(cordoned) == 0 {
		return
	}

	var budgets policyv1.PodDisruptionBudgetList
	if err := s.cache.List(ctx, &budgets); err != nil {
		return
	}
	for i := range budgets.Items {
		pdb := &budgets.Items[i]
		for node := range s.nodesBlockedBy(ctx, pdb).Intersection(cordoned) {
			out <- gauge(drainMetric, 1, pdb.Namespace, node, pdb.Name, s.refusalOf(ctx, pdb))
		}
	}
}

// nodesBlockedBy returns the nodes with a pod that a PDB refuses to evict.
func (s *Status) nodesBlockedBy(ctx context.Context, pdb *policyv1.PodDisruptionBudget) sets.Set[string] {
	selector, err := metav1.LabelSelectorAsSelector(pdb.Spec.Selector)
	if err != nil || pdb.Status.DisruptionsAllowed > 0 {
		return nil
	}

	pods, err := kube.List(ctx, s.cache, &corev1.PodList{}, client.InNamespace(pdb.Namespace), client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return nil
	}

	nodes := sets.New[string]()
	for i := range pods.Items {
		if p := &pods.Items[i]; p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			nodes.Insert(p.Spec.NodeName)
		}
	}
	return nodes
}

// refusalOf returns the reason why a PDB allows no eviction.
func (s *Status) refusalOf(ctx context.Context, pdb *policyv1.PodDisruptionBudget) string {
	var clusters cephv1.CephClusterList
	if pdb.Name == budget.OSDPDB {
		// For the OSDs, the CephCluster's status has the exact reason. If it cannot be read, the general reason will do.
		_ = s.cache.List(ctx, &clusters, client.InNamespace(pdb.Namespace), client.UnsafeDisableDeepCopy)
	}

	for i := range clusters.Items {
		if c := clusters.Items[i].Status.Components[names.ComponentDisruption]; c.Unfinished() {
			return c.Reason
		}
	}
	return "AnotherDaemonDown"
}
