package rollout

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// observeCordons finds the outdated daemons whose new pod could not be scheduled on their node.
func (s *State) observeCordons(ctx context.Context, g Group) error {
	outdated := s.where(func(m *member) bool { return m.outdated && m.running() })
	if len(outdated) == 0 {
		return nil
	}
	nodes, err := kube.List(ctx, g.Cache, &corev1.NodeList{})
	if err != nil {
		return err
	}
	cordoned := map[string]bool{}
	for i := range nodes.Items {
		if host := nodes.Items[i].Labels[corev1.LabelHostname]; host != "" && nodes.Items[i].Spec.Unschedulable {
			cordoned[host] = true
		}
	}
	for _, m := range outdated {
		host := m.Live.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if cordoned[host] && !m.nextPodToleratesCordon() {
			m.cordoned = true
			m.problem = "node " + host + " is cordoned"
		}
		if len(cordoned) > 0 && s.portable(m) {
			if node := onlyCordonedFit(m, nodes.Items); node != "" {
				m.cordoned = true
				m.problem = "node " + node + " is cordoned, and no other fits"
			}
		}
	}
	return nil
}

// observeEvicted finds the portable OSDs that wait for the end of a drain, as pinned ones do.
func (s *State) observeEvicted(ctx context.Context, g Group) error {
	failing := s.where(func(m *member) bool { return m.failing() && s.portable(m) })
	if len(failing) == 0 {
		return nil
	}
	nodes, err := kube.List(ctx, g.Cache, &corev1.NodeList{})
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

// onlyCordonedFit returns a cordoned node that a daemon's next pod selects, or "" if it also selects a usable one.
func onlyCordonedFit(m *member, nodes []corev1.Node) string {
	pod := &corev1.Pod{Spec: m.desiredDeployment().Spec.Template.Spec}
	affinity := nodeaffinity.GetRequiredNodeAffinity(pod)
	var cordoned string
	for i := range nodes {
		n := &nodes[i]
		if fits, _ := affinity.Match(n); !fits || !kube.NodeReady(n) {
			continue
		}
		if !n.Spec.Unschedulable || slices.ContainsFunc(pod.Spec.Tolerations, toleratesCordon) {
			return ""
		}
		cordoned = max(cordoned, n.Name)
	}
	return cordoned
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
		Object:  list[0].Name,
		For:     pollBlocked,
		Hint:    "uncordon or drain the node",
	}
}
