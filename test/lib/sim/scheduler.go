package sim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	schedulinghelper "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// schedule binds a pod to the first node that fits, or says why none does.
func (w *World) schedule(ctx context.Context, p *corev1.Pod, all []corev1.Pod) error {
	s, err := w.scheduling(ctx, p, all)
	if err != nil {
		return err
	}
	bound, err := w.bind(ctx, p)
	if err != nil {
		return err
	}
	if !bound {
		return w.unschedulable(ctx, p, len(s.nodes), "pod has unbound immediate PersistentVolumeClaims")
	}
	var fits []string
	refusals := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(s.nodes)) {
		if reason := s.refusal(s.nodes[name]); reason != "" {
			refusals[reason]++
		} else {
			fits = append(fits, name)
		}
	}
	if len(fits) == 0 {
		var reasons []string
		for _, reason := range slices.Sorted(maps.Keys(refusals)) {
			reasons = append(reasons, fmt.Sprint(refusals[reason], " ", reason))
		}
		return w.unschedulable(ctx, p, len(s.nodes), strings.Join(reasons, ", "))
	}
	best := slices.MinFunc(fits, func(a, b string) int { return w.crowding(p, a, s.nodes, all) - w.crowding(p, b, s.nodes, all) })
	return w.assign(ctx, p, best)
}

func (w *World) assign(ctx context.Context, p *corev1.Pod, node string) error {
	p.Spec.NodeName = node
	if w.memory {
		return w.c.Update(ctx, p)
	}
	binding := &corev1.Binding{
		Name: p.Name, Namespace: p.Namespace,
		Target: corev1.ObjectReference{Kind: "Node", Name: node},
	}
	return w.c.SubResource("binding").Create(ctx, p, binding)
}

func (w *World) unschedulable(ctx context.Context, p *corev1.Pod, nodes int, reasons string) error {
	message := fmt.Sprintf("0/%d nodes are available: %s.", nodes, reasons)
	if conditionOf(p, corev1.PodScheduled).Message == message {
		return nil
	}
	condition := w.condition(p, corev1.PodScheduled, false)
	condition.Reason = corev1.PodReasonUnschedulable
	condition.Message = message
	p.Status.Conditions = []corev1.PodCondition{condition}
	return w.c.Status().Update(ctx, p)
}

// scheduling is what the scheduler knows while it places one pod.
type scheduling struct {
	pod   *corev1.Pod
	nodes map[string]*corev1.Node
	alive map[string]bool
	// placed are the pods that take room on a node, including those that are terminating.
	placed []*corev1.Pod
}

func (w *World) scheduling(ctx context.Context, p *corev1.Pod, all []corev1.Pod) (scheduling, error) {
	s := scheduling{pod: p, nodes: map[string]*corev1.Node{}, alive: map[string]bool{}}
	var nodes corev1.NodeList
	if err := w.c.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return s, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range nodes.Items {
		if n := w.nodes[nodes.Items[i].Name]; n != nil {
			s.nodes[n.Name] = &nodes.Items[i]
			s.alive[n.Name] = n.Alive
		}
	}
	for i := range all {
		finished := all[i].Status.Phase == corev1.PodSucceeded || all[i].Status.Phase == corev1.PodFailed
		if s.nodes[all[i].Spec.NodeName] != nil && !finished {
			s.placed = append(s.placed, &all[i])
		}
	}
	return s, nil
}

// refusal returns why the pod does not fit a node, in the words and the order of kube-scheduler's filters, or "".
func (s scheduling) refusal(n *corev1.Node) string {
	cordon := corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}
	selected, err := nodeaffinity.GetRequiredNodeAffinity(s.pod).Match(n)
	switch {
	case n.Spec.Unschedulable && s.keptOffBy(cordon):
		return "node(s) were unschedulable"
	case !s.alive[n.Name] || slices.ContainsFunc(n.Spec.Taints, s.keptOffBy):
		return "node(s) had untolerated taint(s)"
	case err != nil || !selected:
		return "node(s) didn't match Pod's node affinity/selector"
	case s.portTaken(n):
		return "node(s) didn't have free ports for the requested pod ports"
	case slices.ContainsFunc(s.pod.Spec.Containers, tooLarge):
		return "Insufficient cpu"
	case !s.attracted(n):
		return "node(s) didn't match pod affinity rules"
	case s.repelled(n):
		return "node(s) didn't match pod anti-affinity rules"
	}
	return ""
}

func (s scheduling) keptOffBy(taint corev1.Taint) bool {
	// A real API server taints each new node as not ready, and no node controller runs here to remove that.
	if taint.Effect == corev1.TaintEffectPreferNoSchedule || taint.Key == corev1.TaintNodeNotReady {
		return false
	}
	return !schedulinghelper.TolerationsTolerateTaint(logr.Discard(), s.pod.Spec.Tolerations, &taint, true)
}

func (s scheduling) portTaken(n *corev1.Node) bool {
	for _, port := range hostPorts(s.pod) {
		for _, other := range s.placed {
			if other.Spec.NodeName == n.Name && slices.Contains(hostPorts(other), port) {
				return true
			}
		}
	}
	return false
}

// hostPorts includes all ports of a pod on the host network, as the API server's defaults do.
func hostPorts(p *corev1.Pod) (ports []corev1.ContainerPort) {
	for _, c := range p.Spec.Containers {
		for _, port := range c.Ports {
			if p.Spec.HostNetwork {
				port.HostPort = port.ContainerPort
			}
			if port.HostPort != 0 {
				ports = append(ports, corev1.ContainerPort{HostPort: port.HostPort, Protocol: cmp.Or(port.Protocol, corev1.ProtocolTCP)})
			}
		}
	}
	return ports
}

// attracted checks required pod affinity. The first of a group of pods that select each other may go anywhere.
func (s scheduling) attracted(n *corev1.Node) bool {
	affinity := s.pod.Spec.Affinity
	if affinity == nil || affinity.PodAffinity == nil {
		return true
	}
	for _, term := range affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		peers := slices.DeleteFunc(slices.Clone(s.placed), func(o *corev1.Pod) bool { return !selects(term, o) })
		first := len(peers) == 0 && selects(term, s.pod)
		if !first && !slices.ContainsFunc(peers, func(o *corev1.Pod) bool { return s.sameDomain(term, n, o) }) {
			return false
		}
	}
	return true
}

// repelled checks required pod anti-affinity, that of the pod and that of the others.
func (s scheduling) repelled(n *corev1.Node) bool {
	for _, other := range s.placed {
		for _, term := range antiAffinity(s.pod) {
			if s.sameDomain(term, n, other) && selects(term, other) {
				return true
			}
		}
		for _, term := range antiAffinity(other) {
			if s.sameDomain(term, n, other) && selects(term, s.pod) {
				return true
			}
		}
	}
	return false
}

func (s scheduling) sameDomain(term corev1.PodAffinityTerm, n *corev1.Node, placed *corev1.Pod) bool {
	domain := n.Labels[term.TopologyKey]
	return domain != "" && s.nodes[placed.Spec.NodeName].Labels[term.TopologyKey] == domain
}

func antiAffinity(p *corev1.Pod) []corev1.PodAffinityTerm {
	if p.Spec.Affinity == nil || p.Spec.Affinity.PodAntiAffinity == nil {
		return nil
	}
	return p.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}

func selects(term corev1.PodAffinityTerm, p *corev1.Pod) bool {
	selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
	return err == nil && selector.Matches(labels.Set(p.Labels))
}
