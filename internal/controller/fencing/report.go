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
	"github.com/castellan-storage/castellan/internal/advice"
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
		result.Explanation = blocked("Unreachable", "it is unreachable; it runs Ceph daemons, but uses no volume of this cluster",
			advice.Do("start it").And(removeRemedy(cl, suspect.Name)))

	case timeout == nil:
		result.Explanation = blocked("Unreachable", "it is unreachable and holds volume "+kit.Few(suspect.HeldVolumes), fenceRemedy(cl, suspect.Name))

	default:
		due := s.dueAt(cl, suspect)
		result.Next = due.Sub(s.Now)
		if result.Next > watchTime {
			result.Next -= watchTime // see isAlmostDue
		}

		message := fmt.Sprintf("it is unreachable and holds volume %s; spec.nodeFencing.timeout ends at %s",
			kit.Few(suspect.HeldVolumes), due.UTC().Format(time.RFC3339))
		result.Explanation = blocked("WaitingForTimeout", message, fenceRemedy(cl, suspect.Name))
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
func (s Observed) describeFenced(cl *cephv1.CephCluster, suspect *suspect, saved fence) cephv1.Problem {
	node := s.Nodes[suspect.Name]
	attached := s.oldAttachments(saved)
	ifGone := removeRemedy(cl, suspect.Name)

	// The cases about attached volumes come before those that ask for a reboot, because applications are waiting for the volumes.
	// The exception is a node in service, whose kubelet can release the volumes in a drain.
	switch {
	case node == nil:
		return blocked(reasonAwaitingReboot, "its Node is deleted, and Kubernetes moves its volumes six minutes later", ifGone)
	case bootOf(node) != saved.Boot:
		return blocked(reasonAwaitingReboot, "another machine has taken its name, and the fenced one may still run",
			unfenceRemedy(cl, suspect.Name, "if the fenced machine is gone for good"))
	case inService(node):
		message := "it has returned and is given pods, but cannot mount volumes until its old mounts are gone"
		return blocked(reasonAwaitingReboot, message,
			advice.Do("cordon it").Command("kubectl cordon %s", suspect.Name).Then("drain it, reboot it and uncordon it"))
	case len(attached) > 0 && !outOfService(node):
		return blocked("TaintMissing", "it is blocklisted, but keeps volume "+kit.Few(attached)+" until it is tainted", taintRemedy(suspect.Name))
	case len(attached) > 0 && s.Now.Sub(saved.Since) < detachTime:
		return waiting("Detaching", "Kubernetes is detaching volume "+kit.Few(attached))
	case len(attached) > 0:
		remedy := advice.Do("look for the error").Command("kubectl describe volumeattachments").Then("delete any pod that tolerates the taint")
		return blocked("DetachStuck", "Kubernetes has not detached volume "+kit.Few(attached), remedy)
	case kube.NodeReady(node) && slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == suspect.Name && isMonOrOSD(&pod) }):
		message := "it has returned and may run mons and OSDs, but cannot mount volumes until its old mounts are gone"
		return blocked(reasonAwaitingReboot, message, advice.Do("drain it, reboot it and uncordon it"))
	case kube.NodeReady(node):
		return blocked(reasonAwaitingReboot, "it has returned, but cannot mount volumes until its old mounts are gone", advice.Do("reboot it"))
	}
	return blocked(reasonAwaitingReboot, "its volumes are released, and it is unfenced when it has rebooted", advice.Do("reboot it").And(ifGone))
}

// findBlocklisted reports an unfenced Node that has an address in Ceph's blocklist. Its pod CIDR counts too,
// because the address of its pod bridge is recorded only while the node has mounts.
func (s Observed) findBlocklisted(cl *cephv1.CephCluster, name string) decision {
	node := s.Nodes[name]
	if node == nil || len(s.Blocklist) == 0 {
		return decision{}
	}

	var refused []netip.Addr
	var remedy advice.Remedy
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

		refused = union(refused, hit)
		other := s.otherFenceOf(hit[0], name)
		switch {
		case !entry.Prefix.IsSingleIP():
			remedy = remedy.Then("if the range is no longer needed, remove its NetworkFence, or its entry").
				Plugin(cl.Namespace, "ceph osd blocklist range rm %s", advice.Text(entry.Prefix.String())) // a parsed range is safe to print
		case other != "":
			remedy = remedy.And(unfenceRemedy(cl, other, advice.Format("if the machine of node %s is gone for good", other)))
		default:
			remedy = remedy.And(unfenceRemedy(cl, name, "if it has rebooted since it was fenced"))
		}
	}

	if len(refused) == 0 {
		return decision{}
	}
	message := "Ceph blocklists " + kit.Few(addressStrings(refused)) + ", so its mounts fail"
	return decision{State: cephv1.NodeBlocklisted, Addresses: refused, Explanation: blocked("Blocklisted", message, slices.Compact(remedy))}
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
			Reason: result.Explanation.Reason, Message: result.Explanation.Message, Remedy: result.Explanation.Remedy, Hint: result.Explanation.Hint(),
		})
	}
	return list
}

// condition reports the nodes of status.lostNodes, the most urgent first.
func condition(list []cephv1.LostNode, decisions map[string]decision) kit.Condition {
	// A lost node may still write, and a blocklisted node cannot mount. A fenced node only waits for its reboot.
	urgency := []cephv1.LostNodeState{cephv1.NodeLost, cephv1.NodeBlocklisted, cephv1.NodeFenced}
	list = slices.SortedStableFunc(slices.Values(list), func(a, b cephv1.LostNode) int {
		return cmp.Compare(slices.Index(urgency, a.State), slices.Index(urgency, b.State))
	})

	var problems []cephv1.Problem
	for _, entry := range list {
		problems = append(problems, cephv1.Problem{
			Reason: "Node" + string(entry.State), Severity: decisions[entry.Name].Explanation.Severity, Subject: "node/" + entry.Name,
			Message: fmt.Sprintf("node %s is %s: %s", entry.Name, strings.ToLower(string(entry.State)), entry.Message),
			Remedy:  entry.Remedy,
		})
	}
	return kit.Reporting(names.ConditionNodeLost, problems...)
}
