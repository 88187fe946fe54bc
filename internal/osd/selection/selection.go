// Package selection says what spec.storage means: which nodes get OSDs, which devices they scan, and
// the settings and CRUSH location of each OSD. Nothing else interprets those fields.
//
// It is pure and never guesses. An invalid setting, unknown node or malformed pattern is reported
// as a Problem naming the field, and the affected node gets no request.
package selection

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Node is a node selected to run OSDs.
type Node struct {
	// Name is the Node's name. Host is its kubernetes.io/hostname label, which pins pods
	// regardless of the label spec.storage.nodes uses.
	Name, Host string
	// Machine is the system UUID and machine ID from the kubelet. It distinguishes installations
	// with the same node name.
	Machine string
	// Index is the position of the node's entry in spec.storage.nodes, or -1 with useAllNodes.
	Index int
	// Selection says which of its devices get OSDs, and with what settings.
	Selection wire.Selection
	// Refused explains why the node is only scanned for existing OSDs, with an empty Selection, or is "".
	Refused string
}

// MachineOf returns Node.Machine.
func MachineOf(node *corev1.Node) string {
	return node.Status.NodeInfo.SystemUUID + node.Status.NodeInfo.MachineID
}

// Problem describes an invalid field. A problem on one node does not block other nodes.
type Problem struct {
	Field   string
	Message string
	// Node is the node that gets no OSDs as a result, or "" for all nodes.
	Node string
}

// String returns the field and the message.
func (p Problem) String() string { return p.Field + ": " + p.Message }

// Result is what Resolve makes of spec.storage.
type Result struct {
	Nodes    []Node
	Problems []Problem
	// Waiting maps selected nodes that cannot currently accept pods to the reason.
	Waiting map[string]string
}

// Resolve returns the nodes that run OSDs and the device selection for each. nodes lists all
// cluster nodes; nameLabel is the label that spec.storage.nodes refers to.
func Resolve(cluster *cephv1.ClusterSpec, nodes []corev1.Node, nameLabel string) Result {
	return NewResolver(cluster, nodes, nameLabel).Nodes()
}

// Nodes is Resolve for the Resolver's nodes.
func (r *Resolver) Nodes() Result {
	// A problem with the cluster-wide settings concerns every node, so no node is selected.
	result := Result{Waiting: map[string]string{}, Problems: slices.Clone(r.problems)}
	if problem := arbiterProblem(r.cluster); problem != nil {
		result.Problems = append(result.Problems, *problem)
	}
	if len(result.Problems) > 0 {
		return result
	}

	nodes, problems := r.candidates()
	result.Problems = problems
	doubt := doubtAbout(&r.cluster.Storage)
	for _, node := range nodes {
		resolved := r.resolveNode(node)
		resolved.request.Doubt = doubt
		problems := slices.Concat(r.sharedHostname(node), resolved.problems)
		for _, problem := range problems {
			problem.Node = node.Name
			result.Problems = append(result.Problems, problem)
		}
		if len(problems) > 0 {
			continue
		}

		// A node that is cordoned or not ready stays selected, because it is expected back. Only its scan has to wait.
		if why := unavailable(node); why != "" && !r.cluster.Storage.ScheduleAlways {
			result.Waiting[node.Name] = why
		}
		result.Nodes = append(result.Nodes, Node{
			Name: node.Name, Host: node.Labels[corev1.LabelHostname], Machine: MachineOf(node),
			Index: r.entryOf(node), Selection: resolved.request,
		})
	}

	slices.SortFunc(result.Nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	return result
}

// candidates returns the nodes that the spec asks for and that placement allows, and a problem for each
// listed node that is not among them.
func (r *Resolver) candidates() (nodes []*corev1.Node, problems []Problem) {
	// With useAllNodes, placement is the way to leave nodes out, so an excluded node is not a problem.
	if r.cluster.Storage.UseAllNodes {
		for i := range r.nodes {
			if r.excluded(&r.nodes[i]) == "" {
				nodes = append(nodes, &r.nodes[i])
			}
		}
		return nodes, nil
	}

	for i, entry := range r.cluster.Storage.Nodes {
		problem := Problem{Field: nodeField(i) + ".name", Node: entry.Name}
		node := r.bySpecName[entry.Name]
		switch {
		case node == nil:
			problem.Message = fmt.Sprintf("no node has the label %s=%s, or that name", r.nameLabel, entry.Name)
		case r.entryOf(node) != i:
			continue // Only the first entry of a node counts.
		case len(r.sharedHostname(node)) == 0:
			// A node with a shared hostname skips this check, so that Nodes reports the more serious problem.
			problem.Message = r.excluded(node)
		}

		if problem.Message != "" {
			problems = append(problems, problem)
			continue
		}
		nodes = append(nodes, node)
	}

	return nodes, problems
}

// sharedHostname returns a problem if a node's prepare pod could run on another node and consume its disks.
func (r *Resolver) sharedHostname(node *corev1.Node) []Problem {
	host := node.Labels[corev1.LabelHostname]
	if len(r.byHost[host]) == 1 {
		return nil
	}

	var same []string
	for _, n := range r.byHost[host] {
		same = append(same, n.Name)
	}
	field := "spec.storage.useAllNodes"
	if i := r.entryOf(node); i >= 0 {
		field = nodeField(i) + ".name"
	}
	return []Problem{{Field: field, Message: fmt.Sprintf("the nodes %s all have the label %s=%s, "+
		"so a pod for node %s could run on the wrong node; give each node a unique value",
		strings.Join(same, ", "), corev1.LabelHostname, host, node.Name)}}
}

// arbiterProblem returns a problem if a stretch cluster does not say which zone must stay without OSDs, or else nil.
func arbiterProblem(cluster *cephv1.ClusterSpec) *Problem {
	if layout := zones.Of(cluster); layout != nil && layout.Arbiter == "" {
		return &Problem{Field: zones.Field + ".zones", Message: "no OSD is created, because no zone is the arbiter; set arbiter: true on one"}
	}
	return nil
}

// WhyUnselected returns why the spec leaves a node out, or "".
func (r *Resolver) WhyUnselected(node *corev1.Node) string {
	if !r.cluster.Storage.UseAllNodes && r.entryOf(node) < 0 {
		return "spec.storage.nodes does not list it"
	}
	return r.excluded(node)
}

// excluded returns why a node's disks get no OSDs, or "". A cordon only delays provisioning.
func (r *Resolver) excluded(node *corev1.Node) string {
	// r.pod.Placement is what the pods get, and lacks placement.all with onlyApplyOSDPlacement. The choice of nodes considers
	// placement.all even then, and is stricter than the scheduler: a PreferNoSchedule taint excludes a node too.
	merged := r.cluster.Placement[cephv1.KeyAll].Merge(r.cluster.Placement[cephv1.KeyOSD])
	why := cmp.Or(
		unmatched(node, merged),
		untolerated(node, merged, corev1.TaintEffectPreferNoSchedule),
		Unschedulable(node, r.pod.Placement),
	)
	if why != "" {
		return "placement keeps OSDs off this node: " + why
	}

	// The prepare Job has to run on the node too.
	if why := unmatched(node, r.cluster.Placement[cephv1.KeyOSDPrepare]); why != "" {
		return "placement.prepareosd keeps OSDs off this node: " + why
	}

	// A stretch cluster keeps its data in two zones. The arbiter's zone only runs a mon.
	if layout := zones.Of(r.cluster); layout != nil && !slices.Contains(layout.Data, node.Labels[layout.Label]) {
		return fmt.Sprintf("node %s has the label %s=%q, but a stretch cluster has OSDs only in %s",
			node.Name, layout.Label, node.Labels[layout.Label], strings.Join(layout.Data, " and "))
	}
	return ""
}

// Unschedulable returns why a pod with a placement can never run on a node, or "".
func Unschedulable(node *corev1.Node, placement cephv1.Placement) string {
	return cmp.Or(unmatched(node, placement), untolerated(node, placement, corev1.TaintEffectNoSchedule, corev1.TaintEffectNoExecute))
}

// unmatched returns why a node fails a required node affinity, or "".
func unmatched(node *corev1.Node, placement cephv1.Placement) string {
	if placement.NodeAffinity == nil || placement.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return ""
	}

	selector, err := nodeaffinity.NewNodeSelector(placement.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
	if err != nil {
		return "its nodeAffinity cannot be read: " + err.Error()
	}
	if !selector.Match(node) {
		return "the node does not match its nodeAffinity"
	}
	return ""
}

// Tolerates reports whether no lasting taint keeps a pod with the placement off the node.
func Tolerates(node *corev1.Node, placement cephv1.Placement) bool {
	return untolerated(node, placement, corev1.TaintEffectNoSchedule, corev1.TaintEffectNoExecute) == ""
}

// untolerated describes a lasting taint with one of the effects that placement does not tolerate, or returns "".
func untolerated(node *corev1.Node, placement cephv1.Placement, effects ...corev1.TaintEffect) string {
	for _, taint := range node.Spec.Taints {
		if !slices.Contains(effects, taint.Effect) || transient(taint) {
			continue
		}
		if !podspec.Tolerates(placement.Tolerations, taint) {
			return fmt.Sprintf("taint %s=%s:%s is not tolerated", taint.Key, taint.Value, taint.Effect)
		}
	}
	return ""
}

// transient reports whether a taint reflects a node's current condition rather than its role.
func transient(t corev1.Taint) bool { return strings.HasPrefix(t.Key, "node.kubernetes.io/") }

// unavailable returns why a node cannot accept pods, or "".
func unavailable(node *corev1.Node) string {
	if node.Spec.Unschedulable {
		return "the node is cordoned"
	}
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status != corev1.ConditionTrue {
			return "the node is not ready: " + condition.Message
		}
	}
	return ""
}
