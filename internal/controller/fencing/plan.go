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
)

const (
	year = 365 * 24 * time.Hour
	// entryLifetime is the duration of a new blocklist entry. The CSI driver removes entries of less than three years,
	// whether or not the node has rebooted.
	entryLifetime = 10 * year
	// An existing entry, such as the driver's own, is kept if it lasts for minLifetime. Ceph cannot extend an entry, and
	// replacing one lets its clients write for a moment.
	minLifetime = year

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
		if d.NewFence != nil {
			s.Fences[n.Name] = stored[fence]{Value: *d.NewFence} // for noOtherDomainIsMoving
			p.IfUnchanged = append(p.IfUnchanged, s.fencePreconditions(n.Name)...)
		}
	}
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
	_, recorded := s.Clients[n.Name]
	if !recorded || s.rebooted(n.Name) {
		return outOfService(node) && isLost(node) && holdsVolumes
	}
	deletedWithVolumes := node == nil && holdsVolumes
	return outOfService(node) || deletedWithVolumes
}

// causeOf returns why a node is due to be fenced, or "".
func (s Observed) causeOf(cl *cephv1.CephCluster, n *suspect) cause {
	node := s.Nodes[n.Name]
	timeout := cl.Spec.NodeFencing.Timeout
	isRequested := fenceRequested(cl, n.Name)

	// Adopting the driver's fence completes it, and lifts it later.
	_, recorded := s.Clients[n.Name]
	fencedByDriver := recorded && outOfService(node) && len(s.withEntries(s.ownAddresses(n.Name))) > 0
	if fencedByDriver {
		return causeReleased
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

// newFence returns the record of a fence that begins now.
func (s Observed) newFence(n *suspect, addresses []netip.Addr, why cause) fence {
	f := fence{Node: n.Name, Addresses: addresses, Since: s.Now.UTC().Truncate(time.Second), Cause: why, Unrecorded: n.Unrecorded}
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
	if timeout := cl.Spec.NodeFencing.Timeout; timeout != nil && s.Now.Sub(lostAt) < timeout.Duration+detachTime {
		return pollActive
	}
	return pollWaiting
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
		return d
	}
	if f.Boot.ended(node) {
		return s.liftAfterReboot(cl, n)
	}
	sameBoot := node == nil || bootOf(node) == f.Boot
	if own := s.ownAddresses(n.Name); sameBoot && f.lacks(own) {
		f.Addresses = union(f.Addresses, own)
		d.Steps = []kit.Action{kit.Apply{Object: f.configMap(cl)}}
	}
	missing, inherited := s.missingEntries(cl, f)
	d.Steps = append(d.Steps, s.blocklistSteps(missing)...)
	mayHaveMounts := len(n.HeldVolumes) > 0 || s.isReleased(n)
	successorIsLost := !sameBoot && !inService(node) && mayHaveMounts
	switch {
	case len(d.Steps) > 0:
		d.State = cephv1.NodeLost
		d.Explanation = explanation{Reason: "Blocklisting", Message: "its addresses are being blocklisted"}
		return d
	case inherited != nil:
		d.State = cephv1.NodeLost
		d.Explanation = *inherited
		return d
	case successorIsLost:
		d.State = cephv1.NodeLost
		d.Explanation = explanation{"NameReused", "it cannot be fenced while an earlier machine with its name is",
			"if the earlier machine is gone for good, run " + unfenceCommand(cl, n.Name)}
		return d
	case !f.Complete:
		return s.completeFence(cl, n, f)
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
	return s.unknownClients(cl, n, f)
}

// missingEntries returns the addresses of a fence that need an entry. It leaves out those that have passed to another
// machine, as after the restore of a backup, and describes one of them.
func (s Observed) missingEntries(cl *cephv1.CephCluster, f fence) (missing []netip.Addr, inherited *explanation) {
	for _, ip := range withoutLastingEntry(s.Blocklist, f.Addresses, s.Now) {
		heir := s.othersByAddress(f.Node)[ip]
		node := s.Nodes[f.Node]
		nameReused := node != nil && bootOf(node) != f.Boot
		if nameReused && slices.Contains(s.addressesOf(f.Node), ip) {
			heir = f.Node
		}
		if heir == "" {
			missing = append(missing, ip)
			continue
		}
		message := fmt.Sprintf("its address %s is not blocklisted, because it is now that of node %s", ip, heir)
		inherited = &explanation{"AddressShared", message, "make sure that the fenced machine is off, then run " + unfenceCommand(cl, f.Node)}
	}
	return missing, inherited
}

// unknownClients describes the mounts that a fence may have missed, also after their attachments are gone.
func (s Observed) unknownClients(cl *cephv1.CephCluster, n *suspect, f fence) *explanation {
	unknown := slices.DeleteFunc(slices.Clone(f.Unrecorded), func(volume string) bool {
		_, found := s.Clients[n.Name].Value.Mounts[volume]
		return found
	})
	// A node that has returned is given volumes that it cannot mount.
	if !isReady(s.Nodes[n.Name]) {
		unknown = sortedUnion(unknown, n.Unrecorded)
	}
	if len(unknown) == 0 && len(s.DriversWithoutAttach) == 0 {
		return nil
	}
	return clientsAreKnown(s, cl, &suspect{Name: n.Name, Unrecorded: unknown})
}

// completeFence taints a node whose entries are all in place, if that is due, and saves the fence as complete.
func (s Observed) completeFence(cl *cephv1.CephCluster, n *suspect, f fence) decision {
	d := decision{State: cephv1.NodeLost, Addresses: f.Addresses, Next: pollActive}
	node := s.Nodes[n.Name]
	release := kit.Sequence{What: "releasing the volumes of node " + n.Name}
	sameBoot := node != nil && bootOf(node) == f.Boot
	needsTaint := f.Cause != causeReleased && sameBoot && !outOfService(node)
	if needsTaint && s.MayTaint {
		// The node may have mounted something since the fence began.
		refused := s.refusal(cl, n, causeRequest)
		if f.Cause == causeTimeout && !fenceRequested(cl, n.Name) {
			refused = cmp.Or(refused, noForeignVolumes(s, cl, n))
		}
		if refused != nil {
			d.Explanation = *refused
			d.Explanation.Message = "it is blocklisted but not released: " + refused.Message
			return d
		}
		taint := kit.Edit("tainting node "+n.Name, node, func(node *corev1.Node) { node.Spec.Taints = append(node.Spec.Taints, ourTaint()) })
		event := kit.Event{Warning: true, Reason: "NodeFenced", Message: "node " + n.Name + " is blocklisted and tainted, so its pods and volumes move"}
		release.Steps = []kit.Action{kit.Confirmed{Check: blocklisted{f.Addresses, s.Now}, Then: kit.WithEvent{Event: event, Then: taint}}}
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
			fmt.Sprintf("run kubectl taint node %s %s-", n.Name, corev1.TaintNodeOutOfService)}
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
				fmt.Sprintf("run kubectl taint node %s %s-", n.Name, corev1.TaintNodeOutOfService)}
			return d
		}
		d.Steps = append(d.Steps, kit.Edit("removing the taint of node "+n.Name, node, func(node *corev1.Node) {
			node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, isOurs)
		}))
	}
	// Delete the record of the fenced boot's clients too, or the node would be fenced again.
	if clients := s.Clients[n.Name]; clients.Object != nil && clients.Value.Boot == saved.Value.Boot {
		d.Steps = append(d.Steps, kit.Delete{Object: clients.Object})
	}
	event := kit.Event{Reason: "NodeUnfenced", Message: "node " + n.Name + " is unfenced: " + why}
	d.Steps = append(d.Steps, kit.WithEvent{Event: event, Then: kit.Delete{Object: saved.Object}})
	return d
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
		return s.liftFence(n, "it was requested")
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
	for _, annotation := range []string{names.FenceNodesAnnotation, names.UnfenceNodesAnnotation} {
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
