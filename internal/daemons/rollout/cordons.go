package rollout

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file keeps a rollout from stopping a daemon that could not start again because a node is cordoned.

// observeCordons finds the running, outdated daemons whose next pod could not be scheduled because of a cordon. A restart
// would keep such a daemon down until the node is uncordoned.
func (s *State) observeCordons(ctx context.Context, group Group) error {
	outdated := s.where(func(m *member) bool { return m.outdated && m.running() })
	if len(outdated) == 0 {
		return nil
	}

	nodes, err := kube.List(ctx, group.Cache, &corev1.NodeList{})
	if err != nil {
		return err
	}

	// A pinned pod names its node by the hostname label, and a running pod by the name of the Node, so both are indexed.
	cordonedHosts := map[string]bool{}
	cordonedNodes := map[string]bool{}
	for i := range nodes.Items {
		if node := &nodes.Items[i]; node.Spec.Unschedulable {
			cordonedHosts[node.Labels[corev1.LabelHostname]] = true
			cordonedNodes[node.Name] = true
		}
	}
	if len(cordonedNodes) == 0 {
		return nil
	}

	podsOf, err := listPods(ctx, group.Cache, s.where(func(m *member) bool { return m.Live != nil && m.running() }))
	if err != nil {
		return err
	}

	for _, daemon := range outdated {
		pinnedTo := daemon.Live.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		currentNode := runningOn(podsOf[daemon])

		var problem string
		switch {
		case daemon.nextPodToleratesCordon():
			// The cordon does not affect this daemon.
		case pinnedTo != "":
			if cordonedHosts[pinnedTo] {
				problem = "node " + pinnedTo + " is cordoned"
			}
		case s.kind == names.Mon && cordonedNodes[currentNode]:
			// A mon on a PVC is not pinned, but the other mons or its volume often leave it no other node.
			problem = "node " + currentNode + " is cordoned"
		default:
			if node := onlyCordonedFit(daemon, allowedByAntiAffinity(nodes.Items, daemon, podsOf)); node != "" {
				problem = "node " + node + " is cordoned, and no other fits"
			}
		}

		if problem != "" {
			daemon.cordoned = true
			daemon.problem = &cephv1.Problem{Message: problem}
		}
	}
	return nil
}

// runningOn returns the node of a running daemon's pods, or "". pods must come from listPods, which omits those that have ended.
func runningOn(pods []corev1.Pod) string {
	for i := range pods {
		if pod := &pods[i]; pod.Spec.NodeName != "" && pod.DeletionTimestamp == nil {
			return pod.Spec.NodeName
		}
	}
	return ""
}

// observeEvicted finds the portable OSDs that have no node only because of a cordon. They count as away and not as failing,
// like the pinned OSDs of a drained node.
func (s *State) observeEvicted(ctx context.Context, group Group) error {
	failing := s.where(func(m *member) bool { return m.failing() && s.portable(m) })
	if len(failing) == 0 {
		return nil
	}

	nodes, err := kube.List(ctx, group.Cache, &corev1.NodeList{})
	if err != nil {
		return err
	}
	for _, m := range failing {
		m.away = onlyCordonedFit(m, nodes.Items) != ""
	}
	return nil
}

// portable reports whether a daemon is an OSD that may run on any node that its affinity selects.
func (s *State) portable(m *member) bool {
	pod := &m.Live.Spec.Template.Spec
	return s.kind == names.OSD && pod.NodeSelector[corev1.LabelHostname] == ""
}

// onlyCordonedFit returns the name of a cordoned node if all nodes that fit a daemon's next pod are cordoned. It returns "" if
// the pod can be scheduled, and also if no node fits at all.
func onlyCordonedFit(m *member, nodes []corev1.Node) string {
	pod := &corev1.Pod{Spec: m.desiredDeployment().Spec.Template.Spec}
	affinity := nodeaffinity.GetRequiredNodeAffinity(pod)

	// Taints must be checked, because a control plane node is usually ready and not cordoned, and only its taint keeps the pod
	// away. The taint of the cordon itself is left to the loop below.
	repels := func(taint corev1.Taint) bool {
		binding := taint.Effect != corev1.TaintEffectPreferNoSchedule
		return binding && taint.Key != corev1.TaintNodeUnschedulable && !podspec.Tolerates(pod.Spec.Tolerations, taint)
	}

	var cordoned string
	for i := range nodes {
		node := &nodes[i]
		selected, _ := affinity.Match(node)
		if !selected || !kube.NodeReady(node) || slices.ContainsFunc(node.Spec.Taints, repels) {
			continue
		}
		if !node.Spec.Unschedulable || slices.ContainsFunc(pod.Spec.Tolerations, toleratesCordon) {
			return ""
		}
		cordoned = max(cordoned, node.Name)
	}
	return cordoned
}

// allowedByAntiAffinity returns the nodes that the required anti-affinity of a daemon's next pod leaves to it, given where the
// other daemons of the group run. It rules out only those daemons' own nodes, even if the term is for a whole zone.
func allowedByAntiAffinity(nodes []corev1.Node, daemon *member, podsOf map[*member][]corev1.Pod) []corev1.Node {
	affinity := daemon.desiredDeployment().Spec.Template.Spec.Affinity
	if affinity == nil || affinity.PodAntiAffinity == nil {
		return nodes
	}

	taken := map[string]bool{}
	for _, term := range affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
		if err != nil {
			continue // the API server refuses the template, so no pod stops
		}
		for other, pods := range podsOf {
			if other != daemon && selector.Matches(labels.Set(other.Live.Spec.Template.Labels)) {
				taken[runningOn(pods)] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node corev1.Node) bool { return taken[node.Name] })
}

func (m *member) nextPodToleratesCordon() bool {
	return slices.ContainsFunc(m.desiredDeployment().Spec.Template.Spec.Tolerations, toleratesCordon)
}

func toleratesCordon(t corev1.Toleration) bool {
	matchesKey := t.Key == "" || t.Key == corev1.TaintNodeUnschedulable
	matchesEffect := t.Effect == "" || t.Effect == corev1.TaintEffectNoSchedule
	return matchesKey && matchesEffect
}

// cordonWait returns the wait for running daemons on cordoned nodes, or nil.
func (s State) cordonWait() *kit.Wait {
	list := s.where(func(m *member) bool { return m.cordoned })
	if len(list) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason:  ReasonCordoned,
		Message: describe(list) + " is not restarted, because it could not start again on its cordoned node",
		Subject: list[0].Name,
		For:     pollBlocked,
		Remedy:  advice.Do("uncordon the node, or drain it if the daemon may stay down"),
	}
}
