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
	"github.com/castellan-storage/castellan/internal/names"
)

const reasonAwaitingReboot = "AwaitingReboot"

// describeUnfenced reports a node that is not due to be fenced.
func (s Observed) describeUnfenced(cl *cephv1.CephCluster, n *suspect) decision {
	node := s.Nodes[n.Name]
	d := decision{State: cephv1.NodeLost, Addresses: s.addressesOf(n.Name)}
	hasDaemons := slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == n.Name && pod.Status.Phase == corev1.PodRunning && !servesOnlyItsNode(&pod)
	})
	unused := len(n.HeldVolumes) == 0 && !hasDaemons
	timeout := cl.Spec.NodeFencing.Timeout
	switch {
	case s.isReleased(n) || len(n.Detached) > 0:
		volumes := "its former volumes"
		if len(n.HeldVolumes) > 0 {
			volumes = "volume " + kit.Few(sortedUnion(n.HeldVolumes))
		}
		d.Explanation = explanation{
			Reason: "ReleasedWithoutFence",
			Message: "it was not fenced before the out-of-service taint or the deletion of its Node or pods; " +
				"if the machine still runs, it can corrupt " + volumes,
			Hint: fmt.Sprintf("keep the machine off, or run kubectl castellan -n %s node fence %s", cl.Namespace, n.Name),
		}
	case !isLost(node) || unused:
		return decision{}
	case len(n.HeldVolumes) == 0:
		d.Explanation = explanation{"Unreachable", "it is unreachable and has daemons, but no volume of this cluster", "start it, or " + removeHint(cl, n.Name)}
	case timeout == nil || outOfService(node):
		d.Explanation = explanation{"Unreachable", "it is unreachable and holds volume " + kit.Few(n.HeldVolumes), fenceHint(cl, n.Name)}
	default:
		due := s.dueAt(cl, n)
		d.Next = due.Sub(s.Now)
		if d.Next > watchTime {
			d.Next -= watchTime // see isAlmostDue
		}
		message := fmt.Sprintf("it is unreachable and holds volume %s; spec.nodeFencing.timeout ends at %s", kit.Few(n.HeldVolumes), due.UTC().Format(time.RFC3339))
		d.Explanation = explanation{"WaitingForTimeout", message, fenceHint(cl, n.Name)}
	}
	return d
}

// servesOnlyItsNode reports whether the cluster misses nothing without a pod. Such a pod stays on a removed node until
// its Node is deleted.
func servesOnlyItsNode(pod *corev1.Pod) bool {
	app := pod.Labels["app"]
	return app == names.Exporter.App() || app == names.CrashCollector.App() || pod.Labels[batchv1.JobNameLabel] != ""
}

// describeFenced reports a complete fence of a machine that has not rebooted.
func (s Observed) describeFenced(cl *cephv1.CephCluster, n *suspect, f fence) explanation {
	node := s.Nodes[n.Name]
	old := s.oldAttachments(f)
	ifGone := removeHint(cl, n.Name)
	switch {
	case node == nil:
		return explanation{reasonAwaitingReboot, "its Node is deleted, and Kubernetes moves its volumes six minutes later", ifGone}
	case bootOf(node) != f.Boot:
		return explanation{reasonAwaitingReboot, "another machine has taken its name, and the fenced one may still run",
			"if the fenced machine is gone for good, run " + unfenceCommand(cl, n.Name)}
	case len(old) > 0 && !outOfService(node):
		return explanation{"TaintMissing", "it is blocklisted, but keeps volume " + kit.Few(old) + " until it is tainted", "run " + taintCommand(n.Name)}
	case len(old) > 0 && s.Now.Sub(f.Since) < detachTime:
		return explanation{Reason: "Detaching", Message: "Kubernetes is detaching volume " + kit.Few(old)}
	case len(old) > 0:
		hint := "check kubectl get volumeattachments for the error, and delete any pod that tolerates the taint"
		return explanation{"DetachStuck", "Kubernetes has not detached volume " + kit.Few(old), hint}
	case isReady(node) && slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == n.Name && isMonOrOSD(&pod) }):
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
	for _, r := range s.Blocklist {
		hit := slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool { return !r.Prefix.Contains(ip) })
		if ip := r.Prefix.Addr(); r.Prefix.IsSingleIP() && inPodCIDR(node, ip) && !s.belongsToOtherNode(ip, name) {
			hit = append(hit, ip)
		}
		if len(hit) == 0 {
			continue
		}
		blocked = union(blocked, hit)
		other := s.otherFenceOf(hit[0], name)
		switch {
		case !r.Prefix.IsSingleIP():
			hints = append(hints, fmt.Sprintf("if the range is no longer needed, remove its NetworkFence or run ceph osd blocklist range rm %s", r.Prefix))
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

// belongsToOtherNode reports whether an address is known for another existing Node. Some network plugins ignore pod CIDRs.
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
		d := decisions[name]
		old := before[name]
		if d.State == "" {
			if s.CephErr != nil && old.State == cephv1.NodeBlocklisted {
				list = append(list, old)
			}
			continue
		}
		since := metav1.NewTime(s.Now.Truncate(time.Second))
		switch {
		case old.State == d.State:
			since = old.Since
		case d.State == cephv1.NodeLost && isLost(s.Nodes[name]):
			_, lostAt := readiness(s.Nodes[name])
			since = metav1.NewTime(lostAt)
		}
		list = append(list, cephv1.LostNode{
			Name: name, State: d.State, Since: since, Addresses: addressStrings(d.Addresses),
			Reason: d.Explanation.Reason, Message: d.Explanation.Message, Hint: d.Explanation.Hint,
		})
	}
	return list
}

// condition describes the most urgent node, and names the others.
func condition(list []cephv1.LostNode) kit.Condition {
	if len(list) == 0 {
		return kit.Condition{Type: names.ConditionNodeLost}
	}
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
	if first.Hint != "" {
		message += " (" + first.Hint + ")"
	}
	return kit.Condition{Type: names.ConditionNodeLost, Status: metav1.ConditionTrue, Reason: "Node" + string(first.State), Message: message}
}
