package fencing

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

const reasonAwaitingReboot = "AwaitingReboot"

// describeUnfenced reports a node that is not due to be fenced.
func (s Observed) describeUnfenced(cl *cephv1.CephCluster, suspect *suspect) decision {
	node := s.Nodes[suspect.Name]
	result := decision{State: cephv1.NodeLost, Addresses: s.addressesOf(suspect.Name)}

	hasDaemons := slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == suspect.Name && pod.Status.Phase == corev1.PodRunning && !servesOnlyItsNode(&pod)
	})
	unused := len(suspect.HeldVolumes) == 0 && !hasDaemons
	timeout := cl.Spec.NodeFencing.Timeout
	maintenance := notInMaintenance(s, cl, suspect)

	switch {
	case !isLost(node) || unused:
		return decision{}

	// A node in maintenance is expected back, so neither the advice to remove it nor the timeout applies.
	case maintenance != nil:
		result.Explanation = *maintenance

	case len(suspect.HeldVolumes) == 0:
		result.Explanation = explanation{"Unreachable", "it is unreachable; it runs Ceph daemons, but uses no volume of this cluster",
			"start it, or " + removeHint(cl, suspect.Name)}

	case timeout == nil:
		result.Explanation = explanation{"Unreachable", "it is unreachable and holds volume " + kit.Few(suspect.HeldVolumes), fenceHint(cl, suspect.Name)}

	default:
		due := s.dueAt(cl, suspect)
		result.Next = due.Sub(s.Now)
		if result.Next > watchTime {
			result.Next -= watchTime // see isAlmostDue
		}

		message := fmt.Sprintf("it is unreachable and holds volume %s; spec.nodeFencing.timeout ends at %s",
			kit.Few(suspect.HeldVolumes), due.UTC().Format(time.RFC3339))
		result.Explanation = explanation{"WaitingForTimeout", message, fenceHint(cl, suspect.Name)}
	}
	return result
}

// servesOnlyItsNode reports whether a pod is useless without its node. Such a pod stays on a removed node until the Node is
// deleted, and must not keep the node in status.lostNodes.
func servesOnlyItsNode(pod *corev1.Pod) bool {
	app := pod.Labels["app"]
	return app == names.Exporter.App() || app == names.CrashCollector.App() || pod.Labels[batchv1.JobNameLabel] != ""
}

// describeFenced reports a complete fence of a machine that has not rebooted.
func (s Observed) describeFenced(cl *cephv1.CephCluster, suspect *suspect, saved fence) explanation {
	node := s.Nodes[suspect.Name]
	attached := s.oldAttachments(saved)
	ifGone := removeHint(cl, suspect.Name)

	// The cases about attached volumes come before those that ask for a reboot, because applications are waiting for the volumes.
	// The exception is a node in service, whose kubelet can release the volumes in a drain.
	switch {
	case node == nil:
		return explanation{reasonAwaitingReboot, "its Node is deleted, and Kubernetes moves its volumes six minutes later", ifGone}
	case bootOf(node) != saved.Boot:
		return explanation{reasonAwaitingReboot, "another machine has taken its name, and the fenced one may still run",
			"if the fenced machine is gone for good, run " + unfenceCommand(cl, suspect.Name)}
	case inService(node):
		message := "it has returned and is given pods, but cannot mount volumes until its old mounts are gone"
		return explanation{reasonAwaitingReboot, message, "run kubectl cordon " + suspect.Name + "; then drain it, reboot it and uncordon it"}
	case len(attached) > 0 && !outOfService(node):
		return explanation{"TaintMissing", "it is blocklisted, but keeps volume " + kit.Few(attached) + " until it is tainted", "run " + taintCommand(suspect.Name)}
	case len(attached) > 0 && s.Now.Sub(saved.Since) < detachTime:
		return explanation{Reason: "Detaching", Message: "Kubernetes is detaching volume " + kit.Few(attached)}
	case len(attached) > 0:
		hint := "check kubectl get volumeattachments for the error, and delete any pod that tolerates the taint"
		return explanation{"DetachStuck", "Kubernetes has not detached volume " + kit.Few(attached), hint}
	case isReady(node) && slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == suspect.Name && isMonOrOSD(&pod) }):
		message := "it has returned and may run mons and OSDs, but cannot mount volumes until its old mounts are gone"
		return explanation{reasonAwaitingReboot, message, "drain it, reboot it and uncordon it"}
	case isReady(node):
		return explanation{reasonAwaitingReboot, "it has returned, but cannot mount volumes until its old mounts are gone", "reboot it"}
	}
	return explanation{reasonAwaitingReboot, "its volumes are released, and it is unfenced when it has rebooted", "reboot it, or " + ifGone}
}

// findBlocklisted reports an unfenced Node that has an address in Ceph's blocklist. Its pod CIDR counts too,
// because the address of its pod bridge is recorded only while the node has mounts.
func (s Observed) findBlocklisted(cl *cephv1.CephCluster, name string) decision {
	node := s.Nodes[name]
	if node == nil || len(s.Blocklist) == 0 {
		return decision{}
	}

	var blocked []netip.Addr
	var hints []string
	addresses := s.addressesOf(name)
	for _, entry := range s.Blocklist {
		hit := slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool { return !entry.Prefix.Contains(ip) })
		ip := entry.Prefix.Addr()
		if entry.Prefix.IsSingleIP() && inPodCIDR(node, ip) && !s.belongsToOtherNode(ip, name) {
			hit = append(hit, ip)
		}
		if len(hit) == 0 {
			continue
		}

		blocked = union(blocked, hit)
		other := s.otherFenceOf(hit[0], name)
		switch {
		case !entry.Prefix.IsSingleIP():
			hints = append(hints, fmt.Sprintf("if the range is no longer needed, remove its NetworkFence or run ceph osd blocklist range rm %s", entry.Prefix))
		case other != "":
			hints = append(hints, fmt.Sprintf("if the machine of node %s is gone for good, run %s", other, unfenceCommand(cl, other)))
		default:
			hints = append(hints, "if it has rebooted since it was fenced, run "+unfenceCommand(cl, name))
		}
	}

	if len(blocked) == 0 {
		return decision{}
	}
	message := "Ceph blocklists " + kit.Few(addressStrings(blocked)) + ", so its mounts fail"
	return decision{State: cephv1.NodeBlocklisted, Addresses: blocked, Explanation: explanation{"Blocklisted", message, strings.Join(sortedUnion(hints), "; ")}}
}

func inPodCIDR(node *corev1.Node, ip netip.Addr) bool {
	return slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(ip)
	})
}

// belongsToOtherNode reports whether an address is known for another existing Node. That can be true of an address in this
// node's pod CIDR, because some network plugins ignore pod CIDRs.
func (s Observed) belongsToOtherNode(ip netip.Addr, node string) bool {
	for name := range s.Nodes {
		if name != node && slices.Contains(union(s.addressesOf(name), s.Fences[name].Value.Addresses), ip) {
			return true
		}
	}
	return false
}

// lostNodes returns status.lostNodes. While the blocklist cannot be read, a blocklisted node stays listed.
func (s Observed) lostNodes(cl *cephv1.CephCluster, decisions map[string]decision) []cephv1.LostNode {
	before := map[string]cephv1.LostNode{}
	for _, entry := range cl.Status.LostNodes {
		before[entry.Name] = entry
	}

	var list []cephv1.LostNode
	for _, name := range slices.Sorted(maps.Keys(decisions)) {
		result := decisions[name]
		old := before[name]
		if result.State == "" {
			if s.CephErr != nil && old.State == cephv1.NodeBlocklisted {
				list = append(list, old)
			}
			continue
		}

		// Since stays the same for as long as the state does, so that a steady state writes no status.
		since := metav1.NewTime(s.Now.Truncate(time.Second))
		switch {
		case old.State == result.State:
			since = old.Since
		case result.State == cephv1.NodeLost && isLost(s.Nodes[name]):
			_, lostAt := kube.NodeReadiness(s.Nodes[name])
			since = metav1.NewTime(lostAt)
		}

		list = append(list, cephv1.LostNode{
			Name: name, State: result.State, Since: since, Addresses: addressStrings(result.Addresses),
			Reason: result.Explanation.Reason, Message: result.Explanation.Message, Hint: result.Explanation.Hint,
		})
	}
	return list
}

// condition describes the most urgent node, and names the others.
func condition(list []cephv1.LostNode) kit.Condition {
	if len(list) == 0 {
		return kit.Condition{Type: names.ConditionNodeLost}
	}

	// A lost node may still write, and a blocklisted node cannot mount. A fenced node only waits for its reboot.
	urgency := []cephv1.LostNodeState{cephv1.NodeLost, cephv1.NodeBlocklisted, cephv1.NodeFenced}
	list = slices.SortedStableFunc(slices.Values(list), func(a, b cephv1.LostNode) int {
		return cmp.Compare(slices.Index(urgency, a.State), slices.Index(urgency, b.State))
	})
	first := list[0]

	message := fmt.Sprintf("node %s is %s: %s", first.Name, strings.ToLower(string(first.State)), first.Message)
	var others []string
	for _, entry := range list[1:] {
		others = append(others, entry.Name)
	}
	if len(others) > 0 {
		message += "; status.lostNodes also has " + kit.Few(others)
	}
	return kit.Condition{Type: names.ConditionNodeLost, Status: metav1.ConditionTrue, Reason: "Node" + string(first.State), Message: message, Hint: first.Hint}
}
