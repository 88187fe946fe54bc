package fencing

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	year = 365 * 24 * time.Hour
	// entryLifetime is the duration of a new blocklist entry. It is this long because the CSI driver removes entries of less
	// than three years, whether or not the node has rebooted.
	entryLifetime = 10 * year
	// minLifetime is how long an existing entry, such as the CSI driver's own, must still last in order to be kept. Ceph
	// cannot extend an entry, and replacing the entry lets its clients write for a moment.
	minLifetime = year
	// clientLifetime is the duration of an entry for a single client. It is shorter than entryLifetime because nothing
	// removes these entries, and each of them takes space in the OSD map.
	clientLifetime = year

	// The controller polls, because Ceph sends no event when its blocklist or its clients change.
	pollActive  = 3 * time.Second
	pollWaiting = 15 * time.Second
	pollIdle    = time.Minute
)

// decision is the plan for one node.
type decision struct {
	// State is "" if the node is not listed in status.lostNodes.
	State cephv1.LostNodeState
	// Explanation is what happens next with the node, or what prevents it.
	Explanation cephv1.Problem
	// Addresses are shown in status.lostNodes.
	Addresses []netip.Addr
	// Steps run in order, and stop at the first failure.
	Steps []kit.Action
	// NewFence is the fence that Steps begin, if any.
	NewFence *fence
	// AnsweredAnnotation is set once the user's request for this node is done or refused. It names the annotation of the
	// CephCluster that holds the request, from which the node is then removed.
	AnsweredAnnotation string
	// Refusal says why the answered request had no effect, or is "".
	Refusal string
	// Next is the time until the node is looked at again. Zero means pollIdle.
	Next time.Duration
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := kit.Plan{Next: pollIdle}
	decisions := map[string]decision{}

	// The loop adds each new fence to this copy, so that the checks of the next suspects count it. Otherwise one reconcile
	// could fence several failure domains at once.
	observed.Fences = maps.Clone(observed.Fences)

	// The nodes are independent of each other, but the steps for one node stop at the first failure.
	var steps kit.Each
	for _, suspect := range observed.Suspects {
		result := observed.decide(cl, suspect)
		decisions[suspect.Name] = result
		plan.Next = min(plan.Next, cmp.Or(result.Next, pollIdle))

		if len(result.Steps) > 0 {
			steps = append(steps, kit.Sequence{What: "updating the fence of node " + suspect.Name, Steps: result.Steps})
			plan.Next = min(plan.Next, pollActive)
		}
		steps = append(steps, observed.releasePods(cl, suspect)...)

		if result.NewFence != nil {
			observed.Fences[suspect.Name] = stored[fence]{Value: *result.NewFence}
			plan.IfUnchanged = append(plan.IfUnchanged, observed.fencePreconditions(suspect.Name)...)
		}
	}

	steps = append(steps, observed.admitDaemons()...)
	steps = append(steps, removeAnsweredRequests(cl, decisions)...)
	if len(steps) > 0 {
		plan.Do = []kit.Action{steps}
	}

	// A node that has nothing else to report may still be unable to mount, because one of its addresses is blocklisted.
	for name := range observed.Nodes {
		if decisions[name].State == "" {
			decisions[name] = observed.findBlocklisted(cl, name)
		}
	}

	status := cl.DeepCopy()
	status.Status.LostNodes = observed.lostNodes(cl, decisions)
	plan.Status = status
	plan.Conditions = []kit.Condition{condition(status.Status.LostNodes, decisions)}
	return plan
}

// admitDaemons adds a toleration for the operator's taint to the unscheduled pods of mons and OSDs, so that they can start on
// a fenced node. Most have it from their template, but an adopted daemon keeps the former operator's template until its first update.
func (s Observed) admitDaemons() []kit.Action {
	isTainted := func(n *suspect) bool { return hasTaint(s.Nodes[n.Name], isOurs) }
	if !slices.ContainsFunc(s.Suspects, isTainted) {
		return nil
	}

	var steps []kit.Action
	for i := range s.Pods {
		pod := &s.Pods[i]
		waiting := pod.Spec.NodeName == "" && pod.DeletionTimestamp == nil
		if !waiting || !isMonOrOSD(pod) || slices.Contains(pod.Spec.Tolerations, podspec.FenceToleration()) {
			continue
		}

		edit := kit.Edit("letting pod "+pod.Name+" run on a fenced node", pod, func(pod *corev1.Pod) {
			pod.Spec.Tolerations = append(pod.Spec.Tolerations, podspec.FenceToleration())
		})
		edit.IfExists = true
		steps = append(steps, edit)
	}
	return steps
}

func isMonOrOSD(pod *corev1.Pod) bool {
	return pod.Labels["app"] == names.Mon.App() || pod.Labels["app"] == names.OSD.App()
}

// fencePreconditions returns the objects that must be unchanged when the fence of a node begins.
func (s Observed) fencePreconditions(name string) []kit.Object {
	if node := s.Nodes[name]; node != nil {
		return []kit.Object{node} // the node may have returned during the lookups
	}

	// A deleted Node is fenced because of its attachments. The deletion was read live, but the attachments come from the
	// cache, which may still have some that were removed before the Node was deleted.
	var attachments []kit.Object
	for _, a := range s.Attachments[name] {
		attachments = append(attachments, a)
	}
	return attachments
}

// Teardown implements kit.Controller. The records are garbage collected, and the entries stay as long as the data.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

// decide returns the plan for one suspect. A node that is declared gone is fenced like any other node, so its retirement
// builds on the usual decision.
func (s Observed) decide(cl *cephv1.CephCluster, suspect *suspect) decision {
	result := s.decideFence(cl, suspect)
	if declaredGone(cl, suspect.Name) {
		return s.retire(cl, suspect, result)
	}
	return result
}

// decideFence decides whether to begin, maintain or lift the fence of a node.
func (s Observed) decideFence(cl *cephv1.CephCluster, suspect *suspect) decision {
	// A request to unfence comes first, because maintainFence would keep the entries in place. While Ceph is unreachable the
	// entries cannot be removed, so the request stays in its annotation.
	switch {
	case unfenceRequested(cl, suspect.Name) && s.CephErr == nil:
		return s.unfence(cl, suspect)
	case s.hasBegun(suspect):
		return s.maintainFence(cl, suspect)
	}

	// A saved fence that gets here has cut no client off. It is dropped unless the node is still due to be fenced.
	result := s.beginFence(cl, suspect)
	if saved := s.Fences[suspect.Name].Object; saved != nil && result.NewFence == nil {
		result.Steps = []kit.Action{kit.Delete{Object: saved}}
	}
	return result
}

// hasBegun reports whether a fence may have cut a client off. Such a fence must be completed even if the node returns,
// because its mounts are broken. A fence that has only been saved is decided afresh.
func (s Observed) hasBegun(suspect *suspect) bool {
	saved, ok := s.Fences[suspect.Name]
	if !ok {
		return false
	}

	// A blocklist that cannot be read may have the entries.
	mayHaveEntries := s.CephErr != nil || len(s.withEntries(saved.Value.Addresses)) > 0
	return saved.Value.Complete || mayHaveEntries
}

// withEntries returns those addresses that have a blocklist entry of their own.
func (s Observed) withEntries(addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool {
		_, found := entryOf(s.Blocklist, ip)
		return !found
	})
}

// isReleased reports whether Kubernetes moves volumes that a node may still have mounted. It does so if the Node is deleted
// or tainted out-of-service, and six minutes after a pod was deleted by force from a node that is not Ready. Before a fence
// has begun, that means that someone else has released the volumes.
func (s Observed) isReleased(suspect *suspect) bool {
	node := s.Nodes[suspect.Name]
	record := s.currentRecord(suspect.Name)

	switch {
	case node == nil:
		return record.Node != "" // the record of a node that had unmounted is gone
	case outOfService(node) && !kube.NodeReady(node):
		// Kubernetes now deletes the pods by force, so the fence does not wait for the first detach.
		return len(record.ClientIPs) > 0 || len(suspect.HeldVolumes) > 0
	}
	return !inService(node) && len(suspect.Detached) > 0
}

// causeOf returns why a node is due to be fenced, or "" if it is not. The cause selects the checks that may refuse the
// fence, so the order matters: volumes that are moving already come first, then a request, and last the timeout, which has
// the most checks.
func (s Observed) causeOf(cl *cephv1.CephCluster, suspect *suspect) cause {
	node := s.Nodes[suspect.Name]
	timeout := cl.Spec.NodeFencing.Timeout
	isRequested := s.wantsFence(cl, suspect)

	// The machine of a deleted Node may still be unmounting, and causeDeleted gives it time for that. A request skips the wait.
	if !isRequested && node == nil && s.isReleased(suspect) {
		return causeDeleted
	}
	if s.isReleased(suspect) || s.isFencedByDriver(suspect) {
		return causeReleased
	}

	if isRequested && s.refuseRequest(suspect) == "" {
		return causeRequest
	}

	// A fence costs the node a reboot, so the timeout applies only to a node that keeps volumes from moving.
	_, lostAt := kube.NodeReadiness(node)
	blocksVolumes := isLost(node) && len(suspect.HeldVolumes) > 0
	timedOut := timeout != nil && s.Now.Sub(lostAt) >= timeout.Duration
	if blocksVolumes && timedOut {
		return causeTimeout
	}
	return ""
}

// isFencedByDriver reports whether the CSI driver has blocklisted a tainted node, which it does only at the addresses that it
// has stored. The operator adopts that fence, in order to complete it and to lift it after the reboot.
func (s Observed) isFencedByDriver(suspect *suspect) bool {
	_, recorded := s.Clients[suspect.Name]
	return recorded && outOfService(s.Nodes[suspect.Name]) && len(s.withEntries(s.ownAddresses(suspect.Name))) > 0
}

// refuseRequest returns why a request to fence a node is dropped, or "". The request is dropped as soon as the kubelet
// answers, even if the node is not Ready. Otherwise a request that has been waiting could hit a node that has just rebooted.
func (s Observed) refuseRequest(suspect *suspect) string {
	switch node := s.Nodes[suspect.Name]; {
	case node == nil:
		return "there is no such Node, and no record of its addresses" // a deleted Node with a record is released
	case kube.NodeReady(node):
		return "it is Ready; drain it instead"
	case !isLost(node):
		return "its kubelet answers; drain it, or switch it off first"
	}
	return ""
}

// beginFence decides about a node whose fence has not begun: it begins the fence, or explains why there is none.
func (s Observed) beginFence(cl *cephv1.CephCluster, suspect *suspect) decision {
	fenceCause := s.causeOf(cl, suspect)
	if fenceCause == "" {
		result := s.describeUnfenced(cl, suspect)
		if fenceRequested(cl, suspect.Name) {
			result.AnsweredAnnotation = names.FenceNodesAnnotation
			result.Refusal = s.refuseRequest(suspect)
		}
		return result
	}

	result := decision{State: cephv1.NodeLost, Addresses: s.addressesOf(suspect.Name), Next: s.pollInterval(cl, suspect)}
	if s.CephErr != nil {
		result.Explanation = s.cephUnreachable()
		return result
	}

	addresses := s.ownAddresses(suspect.Name)
	refused := s.refusal(cl, suspect, fenceCause)

	// A deleted Node does not always get a full fence, because the same machine or its successor may need its addresses again.
	if refused == nil && fenceCause == causeDeleted {
		if reason := s.whyOnlyClients(suspect); reason != "" {
			return s.keepOnlyClients(suspect, reason)
		}
	}

	// A node that someone else has released skips the checks of its addresses, and is fenced as far as possible. If that
	// leaves no address to blocklist, these two checks say why.
	if refused == nil && len(addresses) == 0 {
		refused = cmp.Or(addressesAreItsOwn(s, cl, suspect), clientsAreKnown(s, cl, suspect))
	}
	if refused != nil {
		result.Explanation = *refused
		return result
	}

	newFence := s.newFence(suspect, addresses, fenceCause)
	result.NewFence = &newFence
	result.Explanation = waiting("Blocklisting", "its addresses are being blocklisted")

	// The fence is saved before the first entry is added, so that a crash cannot leave entries that nothing would remove.
	message := fmt.Sprintf("blocklisting %s of node %s (cause: %s)", kit.Few(addressStrings(addresses)), suspect.Name, fenceCause)
	event := kit.Event{Warning: true, Reason: "FencingNode", Message: message}
	result.Steps = []kit.Action{kit.WithEvent{Event: event, Then: kit.Apply{Object: newFence.configMap(cl, nil)}}}

	// The CSI driver's fence may be adopted after the machine has rebooted. It is then saved only in order to be lifted.
	if !newFence.Boot.ended(s.Nodes[suspect.Name]) {
		result.Steps = append(result.Steps, s.blocklistSteps(addresses)...)
	}
	return result
}

// whyOnlyClients returns why only the old clients of a deleted Node are to be blocklisted, and not its addresses. It returns
// "" if the Node needs a full fence.
func (s Observed) whyOnlyClients(suspect *suspect) string {
	addresses := s.addressesOf(suspect.Name)
	if heir := s.heirOf(fence{Node: suspect.Name, Addresses: addresses, Since: s.Now}); heir != "" {
		return "node " + heir + " has inherited its address"
	}

	// A machine that was cut off leaves sessions and locks behind. A machine that has unmounted leaves none. It may register
	// again, and should then be able to mount without a reboot.
	unknown, _ := s.unknownWriters(suspect)
	sessions := kernelClients(s.Sessions.at(addresses))
	leftNoTrace := len(sessions) == 0 && len(suspect.Writers.Clients) == 0 && suspect.Writers.Live == ""
	if leftNoTrace && len(unknown) == 0 {
		return "its Node is deleted, and Ceph shows none of its clients"
	}
	return ""
}

// heirOf returns a Node that has taken over an address of a fence from a machine that has left the cluster, or "".
// While the fenced machine still has its Node, a second Node with that address shares it and is no heir.
func (s Observed) heirOf(saved fence) string {
	if node := s.Nodes[saved.Node]; node != nil && !saved.Boot.replacedBy(node) {
		return ""
	}
	return s.inheritorOf(saved, "")
}

// inheritorOf returns a Node, other than except, that has an address of a fence or runs one of the cluster's pods at it, or "".
func (s Observed) inheritorOf(saved fence, except string) string {
	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		node := s.Nodes[name]

		// Some network plugins ignore pod CIDRs, so a pod CIDR counts only if the Node was created after the fence began.
		isNew := node.CreationTimestamp.After(saved.Since)
		inherited := func(ip netip.Addr) bool {
			return slices.Contains(internalIPs(node), ip) || (isNew && inPodCIDR(node, ip))
		}
		if name != except && slices.ContainsFunc(saved.Addresses, inherited) {
			return name
		}
	}

	// Where pods and machines get their addresses from one subnet, a Ceph daemon can get that of a deleted machine. The status
	// of a pod that has ended, or whose node is not Ready, may show an address that the pod no longer has.
	for i := range s.Pods {
		pod := &s.Pods[i]
		node := pod.Spec.NodeName
		inherited := slices.ContainsFunc(saved.Addresses, func(ip netip.Addr) bool {
			return slices.Contains(pod.Status.PodIPs, corev1.PodIP{IP: ip.String()})
		})
		if inherited && !kube.PodEnded(pod) && node != except && kube.NodeReady(s.Nodes[node]) {
			return node
		}
	}
	return ""
}

// keepOnlyClients adds a blocklist entry for each client that a machine has had, and then lifts its fence, if it has one,
// and deletes its record. The machine's old mounts stay cut off, and new mounts from its addresses work.
func (s Observed) keepOnlyClients(suspect *suspect, why string) decision {
	saved, fenced := s.Fences[suspect.Name]
	record := s.Clients[suspect.Name]

	// If the record is from another boot than the fence, its clients are not those of the fenced machine.
	clients := saved.Value.Clients
	if !fenced || record.Value.Boot == saved.Value.Boot {
		clients = uniqueClients(clients, record.Value.allClients())
	}
	if s.Nodes[suspect.Name] == nil {
		clients = uniqueClients(clients, suspect.Writers.Clients)
	}
	return s.narrowTo(clients, suspect, why)
}

// narrowTo is keepOnlyClients for the given clients.
func (s Observed) narrowTo(clients []cephClient, suspect *suspect, why string) decision {
	var steps []kit.Action
	for _, c := range clients {
		steps = append(steps, cephosd.BlocklistClient(c.IP, c.Nonce, clientLifetime))
	}

	// The clients are blocklisted before the addresses are freed or the record is deleted. The old mounts can then never
	// write in between, and a crash does not lose the list of clients.
	why += ", so only its old clients stay blocklisted"
	if _, fenced := s.Fences[suspect.Name]; fenced {
		result := s.liftFence(suspect, why)
		result.Steps = append(steps, result.Steps...)
		return result
	}

	event := kit.Event{Reason: "ClientsBlocklisted", Message: "node " + suspect.Name + " needs no fence: " + why}
	steps = append(steps, kit.WithEvent{Event: event, Then: kit.Delete{Object: s.Clients[suspect.Name].Object}})
	return decision{State: cephv1.NodeLost, Explanation: waiting("Blocklisting", why), Steps: steps}
}

// knownClients returns the clients that a node has, or had when it was lost.
func (s Observed) knownClients(suspect *suspect) []cephClient {
	connected := clientsOfSessions(s.Sessions.at(s.ownAddresses(suspect.Name)))
	return uniqueClients(s.currentRecord(suspect.Name).allClients(), suspect.Writers.Clients, connected)
}

// newFence returns the record of a fence that begins now.
func (s Observed) newFence(suspect *suspect, addresses []netip.Addr, why cause) fence {
	created := fence{
		Node: suspect.Name, Addresses: addresses, Since: s.Now.UTC().Truncate(time.Second), Cause: why,
		Clients: s.knownClients(suspect), Seen: suspect.Writers.Seen, Mounts: suspect.mounts,
	}

	// The fence is lifted when the boot that it names has ended. That is usually the Node's current boot. It is the recorded boot
	// if the Node is deleted, or if the CSI driver's fence is adopted after a reboot. In the latter case, causeOf has found the
	// driver's entries, but isReleased is false because the current boot has no mounts.
	fromEarlierBoot := why == causeReleased && !s.isReleased(suspect)
	if fromEarlierBoot || s.Nodes[suspect.Name] == nil {
		created.Boot = s.Clients[suspect.Name].Value.Boot
	} else {
		created.Boot = bootOf(s.Nodes[suspect.Name])
	}

	// The UIDs tell these attachments from later ones with the same names, for which the fence does not wait.
	for _, attachment := range s.Attachments[suspect.Name] {
		created.Attachments = append(created.Attachments, attachment.UID)
	}
	return created
}

// ownAddresses returns a node's addresses, without those that are also another node's.
func (s Observed) ownAddresses(node string) []netip.Addr {
	others := s.othersByAddress(node)
	return slices.DeleteFunc(s.addressesOf(node), func(ip netip.Addr) bool { return others[ip] != "" })
}

// blocklistSteps adds the missing entries, and replaces those that end too soon.
func (s Observed) blocklistSteps(addresses []netip.Addr) []kit.Action {
	var steps []kit.Action
	for _, ip := range withoutLastingEntry(s.Blocklist, addresses, s.Now) {
		if _, tooShort := entryOf(s.Blocklist, ip); tooShort {
			steps = append(steps, cephosd.Unblocklist(ip))
		}
		steps = append(steps, cephosd.Blocklist(ip, entryLifetime))
	}
	return steps
}

// pollInterval returns how soon to look again at a node that is due but not fenced yet. The interval grows with the time
// since the loss, because each look may start processes.
func (s Observed) pollInterval(cl *cephv1.CephCluster, suspect *suspect) time.Duration {
	_, lostAt := kube.NodeReadiness(s.Nodes[suspect.Name])
	if s.Nodes[suspect.Name] == nil {
		lostAt = s.deletedAt(suspect.Name)
	}

	if timeout := cl.Spec.NodeFencing.Timeout; timeout != nil && s.Now.Sub(lostAt) < timeout.Duration+detachTime {
		return pollActive
	}
	if s.Now.Sub(lostAt) < time.Hour || kube.NodeReady(s.Nodes[suspect.Name]) {
		return pollWaiting
	}
	return pollIdle
}

func (s Observed) cephUnreachable() cephv1.Problem {
	message := "its fence cannot be set or confirmed: " + s.CephErr.Error()
	return blocked("CephUnreachable", message, advice.Do("restore the mons' quorum first; no volume can be mounted elsewhere until then"))
}

// maintainFence completes a fence, keeps its entries in place, and lifts it when the old mounts are gone.
func (s Observed) maintainFence(cl *cephv1.CephCluster, suspect *suspect) decision {
	current := s.Fences[suspect.Name].Value
	node := s.Nodes[suspect.Name]
	result := decision{State: cephv1.NodeLost, Addresses: current.Addresses, Next: pollWaiting}
	if current.Complete {
		result.State = cephv1.NodeFenced
	}

	if s.CephErr != nil {
		result.Explanation = s.cephUnreachable()

		// A rebooted machine has no old mounts, and Ceph may need its daemons in order to answer again. So its taint is
		// removed now, and its entries when Ceph answers.
		switch {
		case !current.Boot.ended(node) || !outOfService(node):
			return result
		case hasTaint(node, isOurs) && s.MayTaint:
			result.Steps = []kit.Action{removeTaint(node)}
		default:
			result.Explanation.Remedy = untaintRemedy(suspect.Name, "it has rebooted, so let its daemons start")
		}
		return result
	}

	// The ways in which a fence ends by itself come first, so that no entry is added to a fence that is being lifted.
	if current.Boot.ended(node) {
		return s.liftAfterReboot(cl, suspect)
	}
	if heir := s.heirOf(current); heir != "" {
		return s.keepOnlyClients(suspect, "another machine, node "+heir+", has inherited its address")
	}

	// A node without a taint is given pods, so it must be able to mount as soon as that is safe. The clients in its record
	// are left out, because they may have connected since its return.
	if !s.MayTaint && inService(node) && current.isUnmountedOn(node) {
		return s.narrowTo(current.Clients, suspect, "its kubelet has unmounted its old volumes")
	}

	// Further addresses of the fenced machine may have been found since the fence began. They too are saved before they are
	// blocklisted. The addresses of another machine with the same name do not belong in this fence.
	sameBoot := node == nil || bootOf(node) == current.Boot
	if own := s.ownAddresses(suspect.Name); sameBoot && current.lacks(own) {
		current.Addresses = union(current.Addresses, own)
		result.Steps = []kit.Action{kit.Apply{Object: current.configMap(cl, s.Fences[suspect.Name].Object)}}
	}
	missing, shared := s.missingEntries(cl, current)
	result.Steps = append(result.Steps, s.blocklistSteps(missing)...)

	// A successor is another machine that has registered under the fenced node's name.
	mayHaveMounts := len(suspect.HeldVolumes) > 0 || s.isReleased(suspect)
	successorIsLost := !sameBoot && !inService(node) && mayHaveMounts

	// The order matters: a fence is completed, and the volumes released, only by a reconcile that finds every entry in place.
	switch {
	case len(result.Steps) > 0:
		result.State = cephv1.NodeLost
		result.Explanation = waiting("Blocklisting", "its addresses are being blocklisted")
		return result

	case shared != nil:
		result.State = cephv1.NodeLost
		result.Explanation = *shared
		return result

	case successorIsLost:
		// There is one fence for each node name, and this fence does not cover the mounts of the machine that has the name now.
		result.State = cephv1.NodeLost
		result.Explanation = blocked("NameReused", "it cannot be fenced while an earlier machine with its name is",
			unfenceRemedy(cl, suspect.Name, "if the earlier machine is gone for good"))
		return result

	case !current.Complete:
		return s.completeFence(cl, suspect, current)

	case sameBoot && inService(node) && s.MayTaint:
		// The fenced machine is back with its old mounts and without a taint, so it would be given pods that cannot mount.
		// The fence is therefore reopened, with a cause for which completeFence sets the taint.
		current.Cause = causeTimeout
		current.Complete = false
		result.Steps = []kit.Action{kit.Apply{Object: current.configMap(cl, s.Fences[suspect.Name].Object)}}
	}

	// The node is fenced, so a request to fence it is done.
	result.AnsweredAnnotation = names.FenceNodesAnnotation
	result.Explanation = s.describeFenced(cl, suspect, current)
	if result.Explanation.Reason == reasonAwaitingReboot && !inService(node) {
		result.Next = pollIdle
	}

	// The state Fenced tells the user that the machine cannot write, so a fence with a gap is reported as Lost.
	if gap := s.findGap(cl, suspect, current); gap != nil && sameBoot {
		result.State = cephv1.NodeLost
		result.Explanation = *gap
	}
	return result
}

// findGap describes an address or a mount that a complete fence does not cover. It returns nil if there is none.
func (s Observed) findGap(cl *cephv1.CephCluster, suspect *suspect, saved fence) *cephv1.Problem {
	shared := addressesAreItsOwn(s, cl, suspect)
	if shared != nil && saved.lacks(s.addressesOf(suspect.Name)) {
		return shared
	}

	if len(saved.Missed) > 0 {
		message := "it was released before Ceph had shown from which address it mounted volume " + kit.Few(saved.Missed)
		return new(blocked("AddressUnknown", message, s.powerOffRemedy(cl, suspect.Name)))
	}

	// Mounts without a VolumeAttachment cannot be found. clientsAreKnown has the message for that.
	if len(s.DriversWithoutAttach) > 0 {
		return clientsAreKnown(s, cl, suspect)
	}
	return nil
}

// missingEntries returns the addresses of a fence that need an entry. It leaves out the addresses that another node uses
// too, because an entry would cut that node off, and describes one of them in shared.
func (s Observed) missingEntries(cl *cephv1.CephCluster, saved fence) (missing []netip.Addr, shared *cephv1.Problem) {
	for _, ip := range withoutLastingEntry(s.Blocklist, saved.Addresses, s.Now) {
		other := s.othersByAddress(saved.Node)[ip]

		// Another machine that has taken the fenced node's name counts as another node.
		node := s.Nodes[saved.Node]
		nameReused := node != nil && bootOf(node) != saved.Boot
		if nameReused && slices.Contains(s.addressesOf(saved.Node), ip) {
			other = saved.Node
		}

		if other == "" {
			missing = append(missing, ip)
			continue
		}
		message := fmt.Sprintf("its address %s is not blocklisted, because it is now that of node %s", ip, other)
		shared = new(blocked("AddressShared", message, unfenceRemedy(cl, saved.Node, "once you are sure that the fenced machine is off")))
	}
	return missing, shared
}

// completeFence taints a node whose entries are all in place, if that is due, and saves the fence as complete.
func (s Observed) completeFence(cl *cephv1.CephCluster, suspect *suspect, current fence) decision {
	result := decision{State: cephv1.NodeLost, Addresses: current.Addresses, Next: pollActive}
	node := s.Nodes[suspect.Name]
	release := kit.Sequence{What: "releasing the volumes of node " + suspect.Name}

	// Only the fenced machine is tainted. If someone else has tainted or deleted its Node, the volumes move already. Without
	// the permission to taint, the fence is completed all the same, and describeFenced asks the user for the taint.
	sameBoot := node != nil && bootOf(node) == current.Boot
	releasedByOthers := current.Cause == causeReleased || current.Cause == causeDeleted
	needsTaint := !releasedByOthers && sameBoot && !outOfService(node)
	if needsTaint && s.MayTaint {
		// The node may have mounted something since the fence began, so its addresses and writers are checked again. The checks of
		// causeRequest are exactly these. The further checks of causeTimeout spare a running node, which is pointless now that its
		// mounts are broken. The exception is noForeignVolumes: only a request may release volumes that the blocklist does not protect.
		refused := s.refusal(cl, suspect, causeRequest)
		if current.Cause == causeTimeout && !s.wantsFence(cl, suspect) {
			refused = cmp.Or(refused, noForeignVolumes(s, cl, suspect))
		}
		if refused != nil {
			result.Explanation = *refused
			result.Explanation.Message = "it is blocklisted but not released: " + refused.Message
			result.Next = pollWaiting
			return result
		}

		taint := kit.Edit("tainting node "+suspect.Name, node, func(node *corev1.Node) { node.Spec.Taints = append(node.Spec.Taints, podspec.FenceTaint()) })
		event := kit.Event{Warning: true, Reason: "NodeFenced", Message: "node " + suspect.Name + " is blocklisted and tainted, so its pods and volumes move"}

		// The guard reads the blocklist again just before the taint. It also covers the writers that Ceph has just shown, in
		// case the records have missed their addresses.
		guard := blocklisted{Addresses: union(current.Addresses, ipsOfClients(suspect.Writers.Clients)), Now: s.Now}
		release.Steps = []kit.Action{kit.Confirmed{Check: guard, Then: kit.WithEvent{Event: event, Then: taint}}}
	}

	// The writers are not looked up for a complete fence, so what they have shown is saved now.
	if sameBoot || node == nil {
		current.Clients = uniqueClients(current.Clients, s.knownClients(suspect))
		current.Missed, _ = s.unknownWriters(suspect)
	}

	// The fence is saved as complete after the taint, so that a crash in between cannot skip the taint.
	current.Complete = true
	release.Steps = append(release.Steps, kit.Apply{Object: current.configMap(cl, s.Fences[suspect.Name].Object)})

	// The failovers and the release are independent steps, because a failover that Ceph refuses must not hold the volumes back.
	result.Steps = []kit.Action{append(s.failOver(current.Addresses), release)}
	result.Explanation = waiting("Releasing", "Ceph has confirmed the fence, and its volumes are being released")
	return result
}

// failOver replaces the active mgr and MDSs that the entries have cut off from the OSDs, if there is a standby. This
// concerns daemons on the host network, which have the same addresses as the node's mounts.
func (s Observed) failOver(addresses []netip.Addr) kit.Each {
	isCutOff := func(ips []netip.Addr) bool {
		return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return slices.Contains(addresses, ip) })
	}

	var steps kit.Each
	if mgrs := s.Daemons.Mgrs; isCutOff(ipsOf(mgrs.ActiveAddrs)) && len(mgrs.Standbys) > 0 {
		steps = append(steps, cephmgr.Fail(mgrs.Active))
	}

	mdsByName := s.Daemons.MDSs.Daemons()
	for _, name := range slices.Sorted(maps.Keys(mdsByName)) {
		mds := mdsByName[name]
		hasStandby := slices.ContainsFunc(slices.Collect(maps.Values(mdsByName)), func(other fs.MDS) bool {
			mayServeFS := other.FS == "" || other.FS == mds.FS
			return !other.HoldsRank() && mayServeFS && !isCutOff(ipsOf(other.Addrs))
		})
		if mds.HoldsRank() && isCutOff(ipsOf(mds.Addrs)) && hasStandby {
			steps = append(steps, fs.FailMDS(mds, true))
		}
	}
	return steps
}

// liftAfterReboot lifts the fence of a rebooted node. It first waits for the old volumes to be detached, because
// while the node is tainted, each detach lets the CSI driver add a blocklist entry.
func (s Observed) liftAfterReboot(cl *cephv1.CephCluster, suspect *suspect) decision {
	saved := s.Fences[suspect.Name].Value
	node := s.Nodes[suspect.Name]
	result := decision{State: cephv1.NodeFenced, Addresses: saved.Addresses, Next: pollActive}

	_, returnedAt := kube.NodeReadiness(node)
	attached := s.oldAttachments(saved)
	detaching := outOfService(node) && len(attached) > 0

	// The operator may not remove someone else's taint, and the CSI driver can add entries for as long as that taint stays.
	switch {
	case taintedByOthers(node):
		result.Next = pollIdle
		result.Explanation = blocked("TaintRemains", "it has rebooted, but someone else has tainted it out-of-service",
			untaintRemedy(suspect.Name, "remove the taint"))
	case detaching && s.Now.Sub(returnedAt) < detachTime:
		result.Explanation = waiting("Detaching", "it has rebooted, and is unfenced when Kubernetes has detached volume "+kit.Few(attached))
	default:
		return s.liftFence(suspect, "it has rebooted")
	}
	return result
}

// liftFence removes a fence's entries, its taint and its record, in that order. The node thus gets no pods before it can
// mount, and a crash leaves the record from which the next reconcile continues.
func (s Observed) liftFence(suspect *suspect, why string) decision {
	saved := s.Fences[suspect.Name]
	node := s.Nodes[suspect.Name]
	result := decision{State: cephv1.NodeFenced, Addresses: saved.Value.Addresses, Explanation: waiting("Unfencing", why)}

	// An entry stays while the fence of another node has the same address.
	for _, ip := range s.withEntries(saved.Value.Addresses) {
		if s.otherFenceOf(ip, suspect.Name) == "" {
			result.Steps = append(result.Steps, cephosd.Unblocklist(ip))
		}
	}

	if hasTaint(node, isOurs) {
		if !s.MayTaint {
			result.Explanation = blocked("PermissionMissing", why+", but the operator may no longer remove its taint",
				untaintRemedy(suspect.Name, "remove the taint"))
			return result
		}
		result.Steps = append(result.Steps, removeTaint(node))
	}

	// A node plugin keeps its connection to Ceph, which never recovers from the blocklist. A reboot has replaced it already.
	if node != nil && bootOf(node) == saved.Value.Boot {
		for i := range suspect.nodePlugins {
			result.Steps = append(result.Steps, kit.Delete{Object: &suspect.nodePlugins[i]})
		}
	}

	// The record of the fenced boot's clients is deleted too, or the node would be fenced again.
	if clients := s.Clients[suspect.Name]; clients.Object != nil && clients.Value.Boot == saved.Value.Boot {
		result.Steps = append(result.Steps, kit.Delete{Object: clients.Object})
	}

	event := kit.Event{Reason: "NodeUnfenced", Message: "node " + suspect.Name + " is unfenced: " + why}
	result.Steps = append(result.Steps, kit.WithEvent{Event: event, Then: kit.Delete{Object: saved.Object}})
	return result
}

func removeTaint(node *corev1.Node) kit.Action {
	return kit.Edit("removing the taint of node "+node.Name, node, func(node *corev1.Node) {
		node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, isOurs)
	})
}

// otherFenceOf returns another node whose fence has an address, or "".
func (s Observed) otherFenceOf(ip netip.Addr, node string) string {
	for _, name := range slices.Sorted(maps.Keys(s.Fences)) {
		if name != node && slices.Contains(s.Fences[name].Value.Addresses, ip) {
			return name
		}
	}
	return ""
}

// unfence handles a request to unfence a node. The request stays in the annotation until nothing is left to do.
func (s Observed) unfence(cl *cephv1.CephCluster, suspect *suspect) decision {
	saved, fenced := s.Fences[suspect.Name]
	node := s.Nodes[suspect.Name]

	// The request is for a machine that is off. A kubelet that answers from the fenced boot proves that the old mounts still exist.
	kubeletAnswers := node != nil && !isLost(node)
	if fenced && kubeletAnswers && bootOf(node) == saved.Value.Boot {
		result := s.maintainFence(cl, suspect)
		result.AnsweredAnnotation = names.UnfenceNodesAnnotation
		result.Refusal = "it runs and has not rebooted, so its old mounts would write again; reboot it"
		return result
	}

	// The user may be wrong about the machine, so its known clients stay blocklisted.
	if fenced {
		return s.keepOnlyClients(suspect, "it was requested")
	}

	// Without a fence, the request is about entries that the CSI driver or a person has added.
	result := s.findBlocklisted(cl, suspect.Name)
	for _, ip := range s.withEntries(result.Addresses) {
		if other := s.otherFenceOf(ip, suspect.Name); other != "" {
			result.Refusal = fmt.Sprintf("%s is blocklisted for node %s; unfence that one", ip, other)
		} else {
			result.Steps = append(result.Steps, cephosd.Unblocklist(ip))
		}
	}

	if len(result.Steps) == 0 {
		result.AnsweredAnnotation = names.UnfenceNodesAnnotation
	}
	return result
}

// removeAnsweredRequests removes the nodes whose requests are done or refused from the annotations.
func removeAnsweredRequests(cl *cephv1.CephCluster, decisions map[string]decision) []kit.Action {
	edited := cl.DeepCopy()
	var refusals []string
	for _, annotation := range []string{names.FenceNodesAnnotation, names.UnfenceNodesAnnotation, names.GoneNodesAnnotation} {
		var pending []string
		for _, name := range requested(cl, annotation) {
			if result := decisions[name]; result.AnsweredAnnotation != annotation {
				pending = append(pending, name)
			} else if result.Refusal != "" {
				refusals = append(refusals, fmt.Sprintf("node %s in %s: %s", name, annotation, result.Refusal))
			}
		}

		if len(pending) == 0 {
			delete(edited.Annotations, annotation)
		} else if len(pending) < len(requested(cl, annotation)) {
			metav1.SetMetaDataAnnotation(&edited.ObjectMeta, annotation, strings.Join(pending, ","))
		}
	}
	if maps.Equal(edited.Annotations, cl.Annotations) {
		return nil
	}

	var patch kit.Action = kit.Patch{What: "removing the answered fence requests", From: cl, To: edited}
	if len(refusals) > 0 {
		patch = kit.WithEvent{Then: patch, Event: kit.Event{Warning: true, Reason: "FenceRequestRefused", Message: kit.FewOf(refusals, "; ")}}
	}
	return []kit.Action{patch}
}
