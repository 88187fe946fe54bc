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
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	year = 365 * 24 * time.Hour
	// entryLifetime is the duration of a new blocklist entry. The CSI driver removes entries of less than three years,
	// whether or not the node has rebooted.
	entryLifetime = 10 * year
	// An existing entry, such as the driver's own, is kept if it lasts for minLifetime. Ceph cannot extend an entry, and
	// replacing one lets its clients write for a moment.
	minLifetime = year
	// clientLifetime is the duration of an entry for a single client. Nothing removes those, and each is in the OSD map.
	clientLifetime = year

	// Ceph sends no event when its blocklist or its clients change.
	pollActive  = 3 * time.Second
	pollWaiting = 15 * time.Second
	pollIdle    = time.Minute
)

// decision is the plan for one node.
type decision struct {
	// State is "" if the node is not listed in status.lostNodes.
	State       cephv1.LostNodeState
	Explanation explanation
	Addresses   []netip.Addr
	Steps       []kit.Action
	// NewFence is the fence that Steps begin, if any.
	NewFence *fence
	// AnsweredAnnotation names the request annotation from which the node is to be removed, or is "".
	AnsweredAnnotation string
	// Refusal says why that request had no effect, or is "".
	Refusal string
	Next    time.Duration
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, s Observed) kit.Plan {
	p := kit.Plan{Next: pollIdle}
	decisions := map[string]decision{}
	s.Fences = maps.Clone(s.Fences)
	var steps kit.Each
	for _, n := range s.Suspects {
		d := s.decide(cl, n)
		decisions[n.Name] = d
		p.Next = min(p.Next, cmp.Or(d.Next, pollIdle))
		if len(d.Steps) > 0 {
			steps = append(steps, kit.Sequence{What: "updating the fence of node " + n.Name, Steps: d.Steps})
			p.Next = min(p.Next, pollActive)
		}
		steps = append(steps, s.releasePods(cl, n)...)
		if d.NewFence != nil {
			s.Fences[n.Name] = stored[fence]{Value: *d.NewFence} // for noOtherDomainIsMoving
			p.IfUnchanged = append(p.IfUnchanged, s.fencePreconditions(n.Name)...)
		}
	}
	steps = append(steps, s.admitDaemons()...)
	steps = append(steps, removeAnsweredRequests(cl, decisions)...)
	if len(steps) > 0 {
		p.Do = []kit.Action{steps}
	}
	for name := range s.Nodes {
		if decisions[name].State == "" {
			decisions[name] = s.findBlocklisted(cl, name)
		}
	}
	status := cl.DeepCopy()
	status.Status.LostNodes = s.lostNodes(cl, decisions)
	p.Status = status
	p.Conditions = []kit.Condition{condition(status.Status.LostNodes)}
	return p
}

// admitDaemons lets the waiting pods of mons and OSDs tolerate the operator's taint. Most have the toleration from
// their template, but an adopted daemon keeps the former operator's template until its first update.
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
	// The Node was read live. The cache may still have attachments that were removed before the Node was deleted.
	var attachments []kit.Object
	for _, a := range s.Attachments[name] {
		attachments = append(attachments, a)
	}
	return attachments
}

// Teardown implements kit.Controller. The records are garbage collected, and the entries stay as long as the data.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

func (s Observed) decide(cl *cephv1.CephCluster, n *suspect) decision {
	d := s.decideFence(cl, n)
	if declaredGone(cl, n.Name) {
		return s.retire(cl, n, d)
	}
	return d
}

func (s Observed) decideFence(cl *cephv1.CephCluster, n *suspect) decision {
	switch {
	case unfenceRequested(cl, n.Name) && s.CephErr == nil:
		return s.unfence(cl, n)
	case s.hasBegun(n):
		return s.maintainFence(cl, n)
	}
	d := s.beginFence(cl, n)
	if saved := s.Fences[n.Name].Object; saved != nil && d.NewFence == nil {
		d.Steps = []kit.Action{kit.Delete{Object: saved}}
	}
	return d
}

// hasBegun reports whether a fence may have cut a client off, after which it must be completed. One that has only been
// saved is decided afresh.
func (s Observed) hasBegun(n *suspect) bool {
	saved, ok := s.Fences[n.Name]
	if !ok {
		return false
	}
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

// isReleased reports whether someone else has let Kubernetes move volumes that a node may still have mounted.
func (s Observed) isReleased(n *suspect) bool {
	node := s.Nodes[n.Name]
	holdsVolumes := len(n.HeldVolumes) > 0
	record := s.currentRecord(n.Name)
	if node == nil {
		return record.Node != "" && holdsVolumes
	}

	// The attachments are gone within seconds of a taint, but the record remains.
	hadMounts := len(record.ClientIPs) > 0
	lostWithVolumes := isLost(node) && holdsVolumes
	return outOfService(node) && (hadMounts || lostWithVolumes)
}

// causeOf returns why a node is due to be fenced, or "".
func (s Observed) causeOf(cl *cephv1.CephCluster, n *suspect) cause {
	node := s.Nodes[n.Name]
	timeout := cl.Spec.NodeFencing.Timeout
	isRequested := s.wantsFence(cl, n)

	// Adopting the driver's fence completes it, and lifts it later.
	_, recorded := s.Clients[n.Name]
	fencedByDriver := recorded && outOfService(node) && len(s.withEntries(s.ownAddresses(n.Name))) > 0
	if fencedByDriver {
		return causeReleased
	}
	if timeout != nil && !isRequested && node == nil && s.isReleased(n) {
		return causeDeleted
	}
	fencingAllowed := timeout != nil || isRequested
	if fencingAllowed && s.isReleased(n) {
		return causeReleased
	}
	if isRequested && s.refuseRequest(n) == "" {
		return causeRequest
	}
	_, lostAt := readiness(node)
	blocksVolumes := isLost(node) && len(n.HeldVolumes) > 0 && !outOfService(node)
	timedOut := timeout != nil && s.Now.Sub(lostAt) >= timeout.Duration
	if blocksVolumes && timedOut {
		return causeTimeout
	}
	return ""
}

// refuseRequest returns why a request to fence a node is dropped, or "". A node that has just rebooted is not Ready
// either, and a request that has waited must not hit it.
func (s Observed) refuseRequest(n *suspect) string {
	node := s.Nodes[n.Name]
	_, recorded := s.Clients[n.Name]
	switch {
	case isReady(node):
		return "it is Ready; drain it instead"
	case node != nil && !isLost(node):
		return "its kubelet answers; drain it, or switch it off first"
	case node == nil && !recorded:
		return "there is no such Node, and no record of its addresses"
	}
	return ""
}

// beginFence decides about a node without a fence.
func (s Observed) beginFence(cl *cephv1.CephCluster, n *suspect) decision {
	why := s.causeOf(cl, n)
	if why == "" {
		d := s.describeUnfenced(cl, n)
		if fenceRequested(cl, n.Name) {
			d.AnsweredAnnotation = names.FenceNodesAnnotation
			d.Refusal = s.refuseRequest(n)
		}
		return d
	}
	d := decision{State: cephv1.NodeLost, Addresses: s.addressesOf(n.Name), Next: s.pollInterval(cl, n)}
	if s.CephErr != nil {
		d.Explanation = s.cephUnreachable()
		return d
	}
	addresses := s.ownAddresses(n.Name)
	refused := s.refusal(cl, n, why)
	if refused == nil && why == causeDeleted {
		if reason := s.whyOnlyClients(n); reason != "" {
			return s.keepOnlyClients(n, reason)
		}
	}
	if refused == nil && len(addresses) == 0 {
		refused = cmp.Or(addressesAreItsOwn(s, cl, n), clientsAreKnown(s, cl, n))
	}
	if refused != nil {
		d.Explanation = *refused
		return d
	}
	f := s.newFence(n, addresses, why)
	d.NewFence = &f
	d.Explanation = explanation{Reason: "Blocklisting", Message: "its addresses are being blocklisted"}
	message := fmt.Sprintf("blocklisting %s of node %s (cause: %s)", kit.Few(addressStrings(addresses)), n.Name, why)
	event := kit.Event{Warning: true, Reason: "FencingNode", Message: message}
	d.Steps = []kit.Action{kit.WithEvent{Event: event, Then: kit.Apply{Object: f.configMap(cl)}}}
	if !f.Boot.ended(s.Nodes[n.Name]) {
		d.Steps = append(d.Steps, s.blocklistSteps(addresses)...)
	}
	return d
}

// whyOnlyClients returns why the addresses of a deleted Node are not to be blocklisted, or "".
func (s Observed) whyOnlyClients(n *suspect) string {
	addresses := s.addressesOf(n.Name)
	if heir := s.heirOf(fence{Node: n.Name, Addresses: addresses, Since: s.Now}); heir != "" {
		return "node " + heir + " has inherited its address"
	}

	// A machine that was cut off leaves sessions and locks behind. One that has unmounted may register again, and
	// should then be able to mount without a reboot.
	unknown, _ := s.unknownWriters(n)
	sessions := kernelClients(s.Sessions.at(addresses))
	leftNoTrace := len(sessions) == 0 && len(n.Writers.Clients) == 0 && n.Writers.Live == ""
	if leftNoTrace && len(unknown) == 0 {
		return "its Node is deleted, and Ceph shows none of its clients"
	}
	return ""
}

// heirOf returns a Node that has taken over an address from the deleted or replaced machine of a fence, or "".
func (s Observed) heirOf(f fence) string {
	if node := s.Nodes[f.Node]; node != nil && !f.Boot.replacedBy(node) {
		return ""
	}
	return s.inheritorOf(f, "")
}

// inheritorOf returns a Node, other than except, that has an address of a fence, or "".
func (s Observed) inheritorOf(f fence, except string) string {
	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		node := s.Nodes[name]
		// Some network plugins ignore pod CIDRs, so that of an older Node means nothing.
		isNew := node.CreationTimestamp.After(f.Since)
		inherited := func(ip netip.Addr) bool {
			return slices.Contains(internalIPs(node), ip) || (isNew && inPodCIDR(node, ip))
		}
		if name != except && slices.ContainsFunc(f.Addresses, inherited) {
			return name
		}
	}
	return ""
}

// keepOnlyClients blocklists each client that a machine has had, and then removes whatever else there is of its fence.
// The machine's old mounts stay cut off, and new mounts from its addresses work.
func (s Observed) keepOnlyClients(n *suspect, why string) decision {
	saved, fenced := s.Fences[n.Name]
	record := s.Clients[n.Name]
	clients := saved.Value.Clients
	if !fenced || record.Value.Boot == saved.Value.Boot {
		clients = uniqueClients(clients, record.Value.allClients())
	}
	if s.Nodes[n.Name] == nil {
		clients = uniqueClients(clients, n.Writers.Clients)
	}

	var steps []kit.Action
	for _, c := range clients {
		steps = append(steps, cephosd.BlocklistClient(c.IP, c.Nonce, clientLifetime))
	}

	why += ", so only its old clients stay blocklisted"
	if fenced {
		d := s.liftFence(n, why)
		d.Steps = append(steps, d.Steps...)
		return d
	}
	event := kit.Event{Reason: "ClientsBlocklisted", Message: "node " + n.Name + " needs no fence: " + why}
	steps = append(steps, kit.WithEvent{Event: event, Then: kit.Delete{Object: record.Object}})
	return decision{State: cephv1.NodeLost, Explanation: explanation{Reason: "Blocklisting", Message: why}, Steps: steps}
}

// knownClients returns the clients that a node has, or had when it was lost.
func (s Observed) knownClients(n *suspect) []cephClient {
	connected := clientsOfSessions(s.Sessions.at(s.ownAddresses(n.Name)))
	return uniqueClients(s.currentRecord(n.Name).allClients(), n.Writers.Clients, connected)
}

// newFence returns the record of a fence that begins now.
func (s Observed) newFence(n *suspect, addresses []netip.Addr, why cause) fence {
	f := fence{
		Node: n.Name, Addresses: addresses, Since: s.Now.UTC().Truncate(time.Second), Cause: why,
		Clients: s.knownClients(n), Seen: n.Writers.Seen,
	}
	fromEarlierBoot := why == causeReleased && !s.isReleased(n)
	if fromEarlierBoot || s.Nodes[n.Name] == nil {
		f.Boot = s.Clients[n.Name].Value.Boot
	} else {
		f.Boot = bootOf(s.Nodes[n.Name])
	}
	for _, a := range s.Attachments[n.Name] {
		f.Attachments = append(f.Attachments, a.UID)
	}
	return f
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

// pollInterval slows down once a node has been refused for long, since a reconcile may start processes.
func (s Observed) pollInterval(cl *cephv1.CephCluster, n *suspect) time.Duration {
	_, lostAt := readiness(s.Nodes[n.Name])
	if s.Nodes[n.Name] == nil {
		lostAt = s.deletedAt(n.Name)
	}
	if timeout := cl.Spec.NodeFencing.Timeout; timeout != nil && s.Now.Sub(lostAt) < timeout.Duration+detachTime {
		return pollActive
	}
	if s.Now.Sub(lostAt) < time.Hour {
		return pollWaiting
	}
	return pollIdle
}

func (s Observed) cephUnreachable() explanation {
	message := "its fence cannot be set or confirmed: " + s.CephErr.Error()
	return explanation{"CephUnreachable", message, "restore the mons' quorum first; no volume can be mounted elsewhere until then"}
}

// maintainFence completes a fence, keeps its entries in place, and lifts it after a reboot.
func (s Observed) maintainFence(cl *cephv1.CephCluster, n *suspect) decision {
	f := s.Fences[n.Name].Value
	node := s.Nodes[n.Name]
	d := decision{State: cephv1.NodeLost, Addresses: f.Addresses, Next: pollWaiting}
	if f.Complete {
		d.State = cephv1.NodeFenced
	}
	if s.CephErr != nil {
		d.Explanation = s.cephUnreachable()
		// A rebooted machine has no old mounts, and Ceph may need it in order to answer again.
		switch {
		case !f.Boot.ended(node) || !outOfService(node):
			return d
		case hasTaint(node, isOurs) && s.MayTaint:
			d.Steps = []kit.Action{removeTaint(node)}
		default:
			d.Explanation.Hint = "it has rebooted, so let its daemons start: run " + untaintCommand(n.Name)
		}
		return d
	}
	if f.Boot.ended(node) {
		return s.liftAfterReboot(cl, n)
	}
	if heir := s.heirOf(f); heir != "" {
		return s.keepOnlyClients(n, "another machine, node "+heir+", has inherited its address")
	}

	sameBoot := node == nil || bootOf(node) == f.Boot
	if own := s.ownAddresses(n.Name); sameBoot && f.lacks(own) {
		f.Addresses = union(f.Addresses, own)
		d.Steps = []kit.Action{kit.Apply{Object: f.configMap(cl)}}
	}
	missing, shared := s.missingEntries(cl, f)
	d.Steps = append(d.Steps, s.blocklistSteps(missing)...)
	mayHaveMounts := len(n.HeldVolumes) > 0 || s.isReleased(n)
	successorIsLost := !sameBoot && !inService(node) && mayHaveMounts
	switch {
	case len(d.Steps) > 0:
		d.State = cephv1.NodeLost
		d.Explanation = explanation{Reason: "Blocklisting", Message: "its addresses are being blocklisted"}
		return d
	case shared != nil:
		d.State = cephv1.NodeLost
		d.Explanation = *shared
		return d
	case successorIsLost:
		d.State = cephv1.NodeLost
		d.Explanation = explanation{"NameReused", "it cannot be fenced while an earlier machine with its name is",
			"if the earlier machine is gone for good, run " + unfenceCommand(cl, n.Name)}
		return d
	case !f.Complete:
		return s.completeFence(cl, n, f)
	case node != nil && sameBoot && node.CreationTimestamp.After(f.Since) && s.MayTaint:
		// The machine has registered again. Without the taint it would be given pods that cannot mount.
		f.Since = s.Now.UTC().Truncate(time.Second)
		if node.CreationTimestamp.After(f.Since) {
			f.Since = node.CreationTimestamp.UTC() // the API server's clock is ahead
		}
		f.Cause = causeTimeout
		f.Complete = false
		d.Steps = []kit.Action{kit.Apply{Object: f.configMap(cl)}}
	}
	d.AnsweredAnnotation = names.FenceNodesAnnotation
	d.Explanation = s.describeFenced(cl, n, f)
	if d.Explanation.Reason == reasonAwaitingReboot {
		d.Next = pollIdle
	}
	if gap := s.findGap(cl, n, f); gap != nil && sameBoot {
		d.State = cephv1.NodeLost
		d.Explanation = *gap
	}
	return d
}

// findGap describes an address or a mount that a fence does not cover, so that the node is not fenced, or returns nil.
func (s Observed) findGap(cl *cephv1.CephCluster, n *suspect, f fence) *explanation {
	shared := addressesAreItsOwn(s, cl, n)
	if shared != nil && f.lacks(s.addressesOf(n.Name)) {
		return shared
	}
	if len(f.Missed) > 0 {
		message := "it was released before Ceph had shown from which address it mounted volume " + kit.Few(f.Missed)
		return &explanation{"AddressUnknown", message, s.powerOffHint(n.Name)}
	}
	if len(s.DriversWithoutAttach) > 0 {
		return clientsAreKnown(s, cl, n)
	}
	return nil
}

// missingEntries returns the addresses of a fence that need an entry. It leaves out those that another node uses too,
// and describes one of them.
func (s Observed) missingEntries(cl *cephv1.CephCluster, f fence) (missing []netip.Addr, shared *explanation) {
	for _, ip := range withoutLastingEntry(s.Blocklist, f.Addresses, s.Now) {
		other := s.othersByAddress(f.Node)[ip]
		node := s.Nodes[f.Node]
		nameReused := node != nil && bootOf(node) != f.Boot
		if nameReused && slices.Contains(s.addressesOf(f.Node), ip) {
			other = f.Node
		}
		if other == "" {
			missing = append(missing, ip)
			continue
		}
		message := fmt.Sprintf("its address %s is not blocklisted, because it is now that of node %s", ip, other)
		shared = &explanation{"AddressShared", message, "make sure that the fenced machine is off, then run " + unfenceCommand(cl, f.Node)}
	}
	return missing, shared
}

// completeFence taints a node whose entries are all in place, if that is due, and saves the fence as complete.
func (s Observed) completeFence(cl *cephv1.CephCluster, n *suspect, f fence) decision {
	d := decision{State: cephv1.NodeLost, Addresses: f.Addresses, Next: pollActive}
	node := s.Nodes[n.Name]
	release := kit.Sequence{What: "releasing the volumes of node " + n.Name}
	sameBoot := node != nil && bootOf(node) == f.Boot
	releasedByOthers := f.Cause == causeReleased || f.Cause == causeDeleted
	needsTaint := !releasedByOthers && sameBoot && !outOfService(node)
	if needsTaint && s.MayTaint {
		// The node may have mounted something since the fence began.
		refused := s.refusal(cl, n, causeRequest)
		if f.Cause == causeTimeout && !s.wantsFence(cl, n) {
			refused = cmp.Or(refused, noForeignVolumes(s, cl, n))
		}
		if refused != nil {
			d.Explanation = *refused
			d.Explanation.Message = "it is blocklisted but not released: " + refused.Message
			d.Next = pollWaiting
			return d
		}
		taint := kit.Edit("tainting node "+n.Name, node, func(node *corev1.Node) { node.Spec.Taints = append(node.Spec.Taints, podspec.FenceTaint()) })
		event := kit.Event{Warning: true, Reason: "NodeFenced", Message: "node " + n.Name + " is blocklisted and tainted, so its pods and volumes move"}
		// The guard takes the writers from Ceph's own answer, whatever the records say.
		guard := blocklisted{Addresses: union(f.Addresses, ipsOfClients(n.Writers.Clients)), Now: s.Now}
		release.Steps = []kit.Action{kit.Confirmed{Check: guard, Then: kit.WithEvent{Event: event, Then: taint}}}
	}

	if sameBoot || node == nil {
		f.Clients = uniqueClients(f.Clients, s.knownClients(n))
		f.Missed, _ = s.unknownWriters(n)
	}
	f.Complete = true
	release.Steps = append(release.Steps, kit.Apply{Object: f.configMap(cl)})
	// A failover that Ceph refuses must not hold the volumes back.
	d.Steps = []kit.Action{append(s.failOver(f.Addresses), release)}
	d.Explanation = explanation{Reason: "Releasing", Message: "Ceph has confirmed the fence, and its volumes are being released"}
	return d
}

// failOver replaces the active mgr and MDSs that the entries have cut off from the OSDs, if there is a standby.
func (s Observed) failOver(addresses []netip.Addr) kit.Each {
	isCutOff := func(ips []netip.Addr) bool {
		return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return slices.Contains(addresses, ip) })
	}
	var steps kit.Each
	if mgrs := s.Daemons.Mgrs; isCutOff(ipsOf(mgrs.ActiveAddrs)) && len(mgrs.Standbys) > 0 {
		steps = append(steps, cephmgr.Fail(mgrs.Active))
	}
	all := s.Daemons.MDSs.Daemons()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		mds := all[name]
		hasStandby := slices.ContainsFunc(slices.Collect(maps.Values(all)), func(other fs.MDS) bool {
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
func (s Observed) liftAfterReboot(cl *cephv1.CephCluster, n *suspect) decision {
	f := s.Fences[n.Name].Value
	node := s.Nodes[n.Name]
	d := decision{State: cephv1.NodeFenced, Addresses: f.Addresses, Next: pollActive}
	_, returnedAt := readiness(node)
	old := s.oldAttachments(f)
	detaching := outOfService(node) && len(old) > 0
	switch {
	case taintedByOthers(node):
		d.Next = pollIdle
		d.Explanation = explanation{"TaintRemains", "it has rebooted, but someone else has tainted it out-of-service",
			"run " + untaintCommand(n.Name)}
	case detaching && s.Now.Sub(returnedAt) < detachTime:
		d.Explanation = explanation{Reason: "Detaching", Message: "it has rebooted, and is unfenced when Kubernetes has detached volume " + kit.Few(old)}
	default:
		return s.liftFence(n, "it has rebooted")
	}
	return d
}

// liftFence removes a fence's entries, its taint and its record, in that order.
func (s Observed) liftFence(n *suspect, why string) decision {
	saved := s.Fences[n.Name]
	node := s.Nodes[n.Name]
	d := decision{State: cephv1.NodeFenced, Addresses: saved.Value.Addresses, Explanation: explanation{Reason: "Unfencing", Message: why}}
	for _, ip := range s.withEntries(saved.Value.Addresses) {
		if s.otherFenceOf(ip, n.Name) == "" {
			d.Steps = append(d.Steps, cephosd.Unblocklist(ip))
		}
	}
	if hasTaint(node, isOurs) {
		if !s.MayTaint {
			d.Explanation = explanation{"PermissionMissing", why + ", but the operator may no longer remove its taint",
				"run " + untaintCommand(n.Name)}
			return d
		}
		d.Steps = append(d.Steps, removeTaint(node))
	}
	// Delete the record of the fenced boot's clients too, or the node would be fenced again.
	if clients := s.Clients[n.Name]; clients.Object != nil && clients.Value.Boot == saved.Value.Boot {
		d.Steps = append(d.Steps, kit.Delete{Object: clients.Object})
	}
	event := kit.Event{Reason: "NodeUnfenced", Message: "node " + n.Name + " is unfenced: " + why}
	d.Steps = append(d.Steps, kit.WithEvent{Event: event, Then: kit.Delete{Object: saved.Object}})
	return d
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
func (s Observed) unfence(cl *cephv1.CephCluster, n *suspect) decision {
	saved, fenced := s.Fences[n.Name]
	node := s.Nodes[n.Name]
	kubeletAnswers := node != nil && !isLost(node)
	if fenced && kubeletAnswers && bootOf(node) == saved.Value.Boot {
		d := s.maintainFence(cl, n)
		d.AnsweredAnnotation = names.UnfenceNodesAnnotation
		d.Refusal = "it runs and has not rebooted, so its old mounts would write again; reboot it"
		return d
	}
	if fenced {
		return s.keepOnlyClients(n, "it was requested")
	}
	d := s.findBlocklisted(cl, n.Name)
	for _, ip := range s.withEntries(d.Addresses) {
		if other := s.otherFenceOf(ip, n.Name); other != "" {
			d.Refusal = fmt.Sprintf("%s is blocklisted for node %s; unfence that one", ip, other)
		} else {
			d.Steps = append(d.Steps, cephosd.Unblocklist(ip))
		}
	}
	if len(d.Steps) == 0 {
		d.AnsweredAnnotation = names.UnfenceNodesAnnotation
	}
	return d
}

// removeAnsweredRequests removes the nodes whose requests are done or refused from the annotations.
func removeAnsweredRequests(cl *cephv1.CephCluster, decisions map[string]decision) []kit.Action {
	edited := cl.DeepCopy()
	var refusals []string
	for _, annotation := range []string{names.FenceNodesAnnotation, names.UnfenceNodesAnnotation, names.GoneNodesAnnotation} {
		var pending []string
		for _, name := range requested(cl, annotation) {
			if d := decisions[name]; d.AnsweredAnnotation != annotation {
				pending = append(pending, name)
			} else if d.Refusal != "" {
				refusals = append(refusals, fmt.Sprintf("node %s in %s: %s", name, annotation, d.Refusal))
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
