package budget

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// This file finds out which OSDs are affected by a cordoned node or by a node in maintenance.

// readNodes sets daemon.cordonedNode and maintainedNode. podsOf is keyed by the name of the OSD.
func (s *State) readNodes(ctx context.Context, podsOf map[string][]*corev1.Pod) error {
	nodes, err := kube.List(ctx, s.budget.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}

	var cordoned []*corev1.Node
	cordonedByHostname := map[string]string{}
	maintainedByHostname := map[string]string{}
	inMaintenance := downtime.Nodes(s.budget.Cluster)
	for i := range nodes.Items {
		node := &nodes.Items[i]
		if node.Spec.Unschedulable {
			cordoned = append(cordoned, node)
			cordonedByHostname[node.Labels[corev1.LabelHostname]] = node.Name
		}
		if slices.Contains(inMaintenance, node.Name) {
			maintainedByHostname[node.Labels[corev1.LabelHostname]] = node.Name
		}
	}
	sortByLikelyDrain(cordoned, podsOf)

	for i := range s.daemons {
		osd := &s.daemons[i]
		deployment := s.deployments[deploymentOf(osd.name)]
		if deployment == nil {
			continue
		}

		// An OSD that is pinned to a host names its node. A portable OSD, on a PVC, can run on any node that fits.
		if hostname := deployment.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]; hostname != "" {
			osd.cordonedNode = cordonedByHostname[hostname]
			osd.maintainedNode = maintainedByHostname[hostname]
			continue
		}
		osd.cordonedNode = cordonOfPortable(deployment, podsOf[osd.name], cordoned)
	}
	return nil
}

// sortByLikelyDrain sorts the nodes so that the first is the node from which an OSD has most likely been evicted. An evicted
// pod leaves no trace of its node, so the guess is a node that has lost some of its OSDs, but not all: nodes with fewer OSD
// pods come first, and nodes without any come last.
func sortByLikelyDrain(cordoned []*corev1.Node, podsOf map[string][]*corev1.Pod) {
	osdsOnNode := map[string]int{}
	for _, pods := range podsOf {
		osdsOnNode[pods[0].Spec.NodeName]++
	}

	rank := func(n *corev1.Node) int {
		if osdsOnNode[n.Name] == 0 {
			return math.MaxInt
		}
		return osdsOnNode[n.Name]
	}
	slices.SortFunc(cordoned, func(a, b *corev1.Node) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
}

// cordonOfPortable returns the cordoned node that a portable OSD is on or may have been evicted from,
// or "". An OSD whose pod fails on another node is not waiting for a drain.
func cordonOfPortable(deployment *appsv1.Deployment, pods []*corev1.Pod, cordoned []*corev1.Node) string {
	// The OSD may have been evicted if it should run and does not, and nothing else explains that.
	evicted := !kube.RolledOut(deployment) && diagnose.Deployment(deployment, nil) == nil && ptr.Deref(deployment.Spec.Replicas, 1) > 0
	for _, pod := range pods {
		if slices.ContainsFunc(cordoned, func(n *corev1.Node) bool { return n.Name == pod.Spec.NodeName }) {
			return pod.Spec.NodeName
		}
		failsOnOtherNode := pod.Spec.NodeName != "" && diagnose.Pod(pod) != nil
		if failsOnOtherNode {
			evicted = false
		}
	}
	if !evicted {
		return ""
	}

	// The OSD has no pod on a cordoned node any more, so the likeliest cordoned node that it could have run on is assumed.
	affinity := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: deployment.Spec.Template.Spec})
	for _, n := range cordoned {
		if fits, _ := affinity.Match(n); fits {
			return n.Name
		}
	}
	return ""
}
