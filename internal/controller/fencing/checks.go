package fencing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// togetherWindow is the time within which the losses of several nodes may have one cause, such as the network.
	togetherWindow = 10 * time.Minute
	// manyDomains is the number of lost or fenced failure domains at which automatic fencing stops, and a person must decide.
	manyDomains = 3
	// detachTime bounds the waits for Kubernetes to detach a node's volumes, which a finalizer can prevent for good.
	detachTime = 5 * time.Minute
	// unmountTime is how long the machine of a deleted Node may take to unmount. Kubernetes moves its volumes after six
	// minutes at the earliest.
	unmountTime = 5 * time.Minute
	// reportTime is how long a kubelet may list a volume that it has unmounted. It reports every ten seconds.
	reportTime = time.Minute
)

// blocked explains a node that needs a person.
func blocked(reason, message string, remedy advice.Remedy) cephv1.Problem {
	return cephv1.Problem{Reason: reason, Severity: cephv1.Blocked, Message: message, Remedy: remedy}
}

// waiting explains what happens next with a node.
func waiting(reason, message string) cephv1.Problem {
	return cephv1.Problem{Reason: reason, Severity: cephv1.Waiting, Message: message}
}

// A check returns why a node may not be fenced and released now, or nil. Each check is named after what must be true for it
// to pass, so daemonsAreDown refuses the fence if a daemon is up.
type check func(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem

// refusal runs all checks for the given cause. It returns why the fence may not begin now, or nil.
func (s Observed) refusal(cl *cephv1.CephCluster, suspect *suspect, why cause) *cephv1.Problem {
	return s.firstRefusal(cl, suspect, append(checksBeforeLookup(why), checksAfterLookup(why)...)...)
}

// checksBeforeLookup returns the checks that do not need suspect.Writers. If one of them refuses, the costly lookup of the
// writers is skipped. The first refusal in the list is the one that the user sees.
//
// A request overrides the checks that doubt whether the node is really lost, but never those that protect another node's
// address or look for unknown writers of this cluster's volumes. It also overrides noForeignVolumes, and so may release
// volumes that no blocklist protects. A node that someone else has tainted or deleted has no checks here: its volumes move
// anyway, so it is fenced as far as possible.
func checksBeforeLookup(why cause) []check {
	switch why {
	case causeRequest:
		return []check{addressesAreItsOwn}
	case causeTimeout:
		return []check{notInMaintenance, fewNodesAreLost, daemonsAreDown, addressesAreItsOwn, noForeignVolumes, mayTaint, noOtherDomainIsMoving}
	}
	return nil
}

// checksAfterLookup returns the checks that need suspect.Writers.
func checksAfterLookup(why cause) []check {
	switch why {
	case causeRequest:
		return []check{clientsAreKnown}
	case causeTimeout:
		// The order matters. The lookups may end at the first live client, and clientsAreKnown would then blame the volumes
		// that were not looked up.
		return []check{clientsAreDisconnected, clientsAreKnown}
	case causeDeleted:
		return []check{hadTimeToUnmount}
	case causeReleased:
		return []check{isNotUnmounting}
	}
	return nil
}

func (s Observed) firstRefusal(cl *cephv1.CephCluster, suspect *suspect, checks ...check) *cephv1.Problem {
	for _, check := range checks {
		if refused := check(s, cl, suspect); refused != nil {
			return refused
		}
	}
	return nil
}

func fenceRemedy(cl *cephv1.CephCluster, node string) advice.Remedy {
	return advice.Do("move its volumes now").Plugin(cl.Namespace, "node fence %s", node)
}

func removeRemedy(cl *cephv1.CephCluster, node string) advice.Remedy {
	return advice.Do("if the machine is gone for good, remove it").Plugin(cl.Namespace, "node remove %s", node)
}

// unfenceRemedy lifts the fence of a node. when says what must be true first.
func unfenceRemedy(cl *cephv1.CephCluster, node string, when advice.Text) advice.Remedy {
	return advice.Do("%s, lift its fence", when).Plugin(cl.Namespace, "node unfence %s", node)
}

// taintRemedy sets the operator's own taint, which mons and OSDs tolerate.
func taintRemedy(node string) advice.Remedy {
	taint := podspec.FenceTaint()
	return advice.Do("taint it").Command("kubectl taint node %s %s=%s:%s", node, taint.Key, taint.Value, taint.Effect)
}

func untaintRemedy(node string, text advice.Text) advice.Remedy {
	return advice.Do(text).Command("kubectl taint node %s %s-", node, corev1.TaintNodeOutOfService)
}

// powerOffRemedy returns the advice for a node whose volumes the blocklist cannot protect. It asks for the taint only if the
// volumes are not moving yet.
func (s Observed) powerOffRemedy(cl *cephv1.CephCluster, node string) advice.Remedy {
	powerOff := advice.Do("make sure that the machine is off")

	// Without a Node, the operator can never see that the machine is off or has rebooted. Only `node remove` ends the report then.
	if s.Nodes[node] == nil {
		return powerOff.And(removeRemedy(cl, node))
	}
	if outOfService(s.Nodes[node]) {
		return powerOff
	}
	return diagnose.ReleaseVolumes(node)
}

// notInMaintenance spares a node that the user has announced to be down.
func notInMaintenance(_ Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	if !slices.Contains(downtime.Nodes(cl), suspect.Name) {
		return nil
	}

	if len(suspect.HeldVolumes) == 0 {
		remedy := advice.Do("start it when the work is done, and end the maintenance").Plugin(cl.Namespace, "node maintenance stop %s", suspect.Name)
		return &cephv1.Problem{Reason: "InMaintenance", Severity: cephv1.Warning, Message: "it is in maintenance", Remedy: remedy}
	}
	return new(blocked("InMaintenance", "it is in maintenance and holds volume "+kit.Few(suspect.HeldVolumes), fenceRemedy(cl, suspect.Name)))
}

// domainOf returns a node's zone, or else its name.
func domainOf(node *corev1.Node) string {
	return cmp.Or(node.Labels[corev1.LabelTopologyZone], "node "+node.Name)
}

// fewNodesAreLost limits the number of automatic fences. When many nodes are lost together, the network or the API server is
// the likelier cause, and each fence takes a node from the applications until someone reboots it.
//
// A fence therefore counts until it is lifted, even if its node has returned. The fence of a deleted or replaced machine
// does not count, and neither does a node that was lost at another time.
func fewNodesAreLost(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	_, lostAt := kube.NodeReadiness(observed.Nodes[suspect.Name])
	var lost, fenced []string
	domains := sets.New[string]()
	usable := 0

	for _, name := range slices.Sorted(maps.Keys(observed.Nodes)) {
		node := observed.Nodes[name]
		saved, hasFence := observed.Fences[name]
		_, since := kube.NodeReadiness(node)

		switch {
		case name != suspect.Name && hasFence && saved.Value.Boot == bootOf(node):
			fenced = append(fenced, name)
			domains.Insert(domainOf(node))
		case isLost(node) && since.Sub(lostAt).Abs() <= togetherWindow:
			lost = append(lost, name)
			domains.Insert(domainOf(node))
		case !isLost(node):
			usable++
		}
	}

	fewDomains := domains.Len() < manyDomains
	halfIsUsable := len(lost)+len(fenced) <= usable
	switch {
	case fewDomains && halfIsUsable:
		return nil
	case len(fenced) > 0:
		message := "too many nodes would be lost or fenced, because these are still fenced: " + kit.Few(fenced)
		return new(blocked("ManyNodesFenced", message,
			advice.Do("reboot those nodes, or delete the Node of one that is gone for good").Otherwise(fenceRemedy(cl, suspect.Name))))
	}
	message := fmt.Sprintf("%d nodes were lost together (%s), so the network or the API server may be at fault", len(lost), kit.Few(lost))
	return new(blocked("ManyNodesLost", message, fenceRemedy(cl, suspect.Name)))
}

// daemonsAreDown spares a node whose OSD is up or whose mon is in quorum, because that machine still runs and reaches Ceph.
func daemonsAreDown(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	var alive []string
	for i := range observed.Pods {
		pod := &observed.Pods[i]
		if pod.Spec.NodeName != suspect.Name || observed.isReplaced(pod) {
			continue
		}

		if osd, up := observed.Daemons.osdOf(pod); up {
			alive = append(alive, ceph.OSDName(osd.ID))
		} else if id := pod.Labels["mon"]; id != "" && observed.Daemons.Quorum.In(id) {
			alive = append(alive, "mon."+id)
		}
	}

	if len(alive) == 0 {
		return nil
	}
	message := "Ceph still hears from its " + kit.Few(sortedUnion(alive)) + ", so only its kubelet may have failed"
	return new(blocked("StillConnected", message, advice.Do("repair the kubelet").Otherwise(fenceRemedy(cl, suspect.Name))))
}

// isReplaced reports whether a terminating pod has a running successor on another node. What Ceph hears from that daemon
// then says nothing about the old pod's node.
func (s Observed) isReplaced(pod *corev1.Pod) bool {
	return slices.ContainsFunc(s.Pods, func(other corev1.Pod) bool {
		sameDaemon := other.Labels["app"] == pod.Labels["app"] && other.Labels["ceph_daemon_id"] == pod.Labels["ceph_daemon_id"]
		runsElsewhere := other.Spec.NodeName != pod.Spec.NodeName && other.Status.Phase == corev1.PodRunning
		return sameDaemon && pod.DeletionTimestamp != nil && runsElsewhere
	})
}

// clientsAreDisconnected spares a node whose mounts Ceph still hears from, because a fence would break applications that still work.
func clientsAreDisconnected(_ Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	if suspect.Writers.Live == "" {
		return nil
	}
	return new(blocked("StillConnected", suspect.Writers.Live, fenceRemedy(cl, suspect.Name)))
}

// hadTimeToUnmount spares a running machine whose Node was deleted. Its kubelet stops the pods and unmounts their
// volumes, and a fence would discard what they have not written yet.
func hadTimeToUnmount(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	// A session with a mon may belong to a client that has gone silent, but also to a read-only image or to an unmount in
	// progress, so it counts as a sign of life. It does not count if a volume shows a lock or a stale session with an MDS,
	// which only a silent client leaves behind.
	signOfLife := suspect.Writers.Live
	onlySession := len(suspect.Writers.Clients) == 0 && len(kernelClients(observed.Sessions.at(observed.ownAddresses(suspect.Name)))) > 0
	if signOfLife == "" && onlySession {
		signOfLife = "a mon still has a session with its kernel"
	}
	if signOfLife == "" || !observed.mayStillUnmount(suspect) {
		return nil
	}

	due := observed.deletedAt(suspect.Name).Add(unmountTime)
	message := fmt.Sprintf("its Node is deleted, but %s; it is fenced at %s unless it has unmounted", signOfLife, due.UTC().Format(time.RFC3339))
	return new(blocked("StillConnected", message, advice.Do("restart its kubelet to register it again").Otherwise(fenceRemedy(cl, suspect.Name))))
}

// isNotUnmounting spares a Ready node. Under the taint, Kubernetes detaches a volume as soon as its pod has ended, and a fence
// would discard what the unmount has not written yet. A mount that Ceph does not hear from cannot finish its unmount, however:
// it would write when its network returns.
func isNotUnmounting(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	if !kube.NodeReady(observed.Nodes[suspect.Name]) || observed.isFencedByDriver(suspect) {
		return nil
	}

	// A finished unmount looks like a silent mount until the kubelet reports it.
	reportIsDue := slices.ContainsFunc(cl.Status.LostNodes, func(entry cephv1.LostNode) bool {
		return entry.Name == suspect.Name && observed.Now.Sub(entry.Since.Time) >= reportTime
	})
	if reportIsDue && suspect.Writers.Live == "" {
		return nil
	}

	message := "it is tainted out-of-service, and has not yet unmounted the detached volume " + kit.Few(sortedUnion(suspect.Detached))
	return &cephv1.Problem{Reason: "Unmounting", Severity: cephv1.Waiting, Message: message, Remedy: advice.Do("reboot it")}
}

// mayStillUnmount reports whether a Node was deleted so recently that its kubelet may still be unmounting.
func (s Observed) mayStillUnmount(suspect *suspect) bool {
	return s.Now.Sub(s.deletedAt(suspect.Name)) < unmountTime
}

// clientsAreKnown refuses a fence that may miss a writer.
func clientsAreKnown(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	volumes, why := observed.unknownWriters(suspect)

	var problem string
	switch {
	case len(volumes) > 0:
		problem = fmt.Sprintf("Ceph does not show from which address it mounted volume %s, and %s", kit.Few(volumes), why)
	case len(observed.DriversWithoutAttach) > 0:
		problem = "its mounts are not known, because CSIDriver " + kit.Few(observed.DriversWithoutAttach) + " has attachRequired: false"
	case len(observed.addressesOf(suspect.Name)) == 0:
		problem = "none of its addresses is known"
	default:
		return nil
	}
	return new(blocked("AddressUnknown", problem, observed.powerOffRemedy(cl, suspect.Name)))
}

// unknownWriters names the volumes that may have a writer outside the node's known addresses, and says why.
//
// A volume without a visible client is usually harmless: if it is mounted at all, the mons have shown its client, whose
// address is in the node's record. That argument fails if there is no record, or if the mons have shown a client whose node
// is not known.
func (s Observed) unknownWriters(suspect *suspect) (volumes []string, why string) {
	suspicious := s.suspiciousAddresses(suspect.Name)
	switch {
	case s.currentRecord(suspect.Name).Node == "":
		volumes = suspect.Writers.Unseen
		why = "the operator has not seen its clients since its boot"
	case len(suspicious) > 0:
		volumes = suspect.Writers.Unseen
		why = "the node of the client at " + kit.Few(addressStrings(suspicious)) + " is not known"
	default:
		volumes = suspect.Writers.Untraceable
		why = "the mons' sessions do not tell"
	}

	// A blocklist entry makes the MDS forget a client, so a volume whose writer was seen when the fence began stays known.
	seenBefore := func(volume string) bool { return slices.Contains(s.Fences[suspect.Name].Value.Seen, volume) }
	return slices.DeleteFunc(slices.Clone(volumes), seenBefore), why
}

// suspiciousAddresses returns the addresses of kernel clients that have no known node, and that may therefore be on this node.
func (s Observed) suspiciousAddresses(node string) []netip.Addr {
	owners := s.owners()
	// recorded are the addresses that had no node at the last survey and still have none. connected are the addresses without a
	// node that have a session now, except for those that lookups have ruled out for this node.
	recorded := slices.DeleteFunc(slices.Clone(s.currentRecord(node).Unassigned), func(ip netip.Addr) bool { return len(owners[ip]) > 0 })
	connected := without(s.Sessions.unassigned(owners), s.currentRecord(node).Unrelated)

	// A mon keeps the session of a silent client for a while, so at first a connected client may be on the lost node too.
	if s.sessionsMayRemain(node) {
		return union(recorded, connected)
	}

	// By now, a client that is still connected is alive. If it had mounted one of the node's volumes, the lookup of that
	// volume would show it. So only the recorded clients that have gone silent remain suspicious.
	return without(recorded, connected)
}

// addressesAreItsOwn refuses a fence if another node has one of the addresses, as nodes behind NAT do.
func addressesAreItsOwn(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	others := observed.othersByAddress(suspect.Name)
	for _, ip := range observed.addressesOf(suspect.Name) {
		if other, shared := others[ip]; shared {
			message := fmt.Sprintf("its address %s is also that of node %s, which a fence would cut off", ip, other)
			return new(blocked("AddressShared", message, observed.powerOffRemedy(cl, suspect.Name)))
		}
	}
	return nil
}

// othersByAddress maps each known address of the other Nodes, their Ceph pods and their OSDs to the name of its node.
func (s Observed) othersByAddress(node string) map[netip.Addr]string {
	others := map[netip.Addr]string{}
	add := func(name string, ips ...netip.Addr) {
		if name == node || s.Nodes[name] == nil {
			return
		}
		for _, ip := range ips {
			// If several nodes have the address, max picks the same one in every reconcile, which keeps the messages stable.
			others[ip] = max(others[ip], name)
		}
	}

	for name, other := range s.Nodes {
		// If the other node was only seen mounting from this node's internal address, that address stays this node's own.
		// It counts as shared only if the other Node lists it too.
		add(name, without(s.addressesOf(name), internalIPs(s.Nodes[node]))...)
		add(name, internalIPs(other)...)
	}

	for i := range s.Pods {
		pod := &s.Pods[i]
		if pod.Status.Phase != corev1.PodRunning {
			continue
		}

		for _, podIP := range pod.Status.PodIPs {
			ip, _ := netip.ParseAddr(podIP.IP)
			add(pod.Spec.NodeName, ip)
		}
		if osd, up := s.Daemons.osdOf(pod); up {
			add(pod.Spec.NodeName, union(ipsOf(osd.PublicAddrs), ipsOf(osd.ClusterAddrs))...)
		}
	}
	return others
}

// noForeignVolumes refuses an automatic fence if the taint, which releases all volumes of a node, would release a volume
// that this cluster's blocklist does not protect.
func noForeignVolumes(_ Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	if len(suspect.ForeignVolumes) == 0 {
		return nil
	}
	message := "the taint would also release volume " + kit.Few(suspect.ForeignVolumes) + ", which this cluster cannot fence"
	return new(blocked("OtherVolumesAttached", message, advice.Do("make sure that the machine is off").And(fenceRemedy(cl, suspect.Name))))
}

// mayTaint refuses an automatic fence that would break the node's mounts without being able to move its volumes.
func mayTaint(observed Observed, cl *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	if observed.MayTaint {
		return nil
	}
	grant := advice.Do("set enableNodeFencing in the chart rook-ceph or apply node-fencing.yaml from the release's manifests")
	return new(blocked("PermissionMissing", "the operator may not taint Nodes", grant.Otherwise(fenceRemedy(cl, suspect.Name))))
}

// noOtherDomainIsMoving lets the volumes of one failure domain move at a time. A detach that is stuck delays the next domain
// for at most detachTime.
func noOtherDomainIsMoving(observed Observed, _ *cephv1.CephCluster, suspect *suspect) *cephv1.Problem {
	for _, name := range slices.Sorted(maps.Keys(observed.Fences)) {
		other := observed.Fences[name].Value
		node := observed.Nodes[name]
		moving := observed.Now.Sub(other.Since) < detachTime && len(observed.oldAttachments(other)) > 0
		if moving && node != nil && domainOf(node) != domainOf(observed.Nodes[suspect.Name]) {
			return new(waiting("WaitingForOtherNode", "the volumes of node "+name+" move first"))
		}
	}
	return nil
}

// oldAttachments names the volumes that have been attached to a node since before its fence.
func (s snapshot) oldAttachments(saved fence) []string {
	var volumes []string
	for _, attachment := range s.Attachments[saved.Node] {
		if slices.Contains(saved.Attachments, attachment.UID) {
			volumes = append(volumes, cmp.Or(volumeName(attachment), attachment.Name))
		}
	}
	return volumes
}

// blocklisted is the guard of the taint: Ceph refuses the clients at these addresses, and will for at least minLifetime.
type blocklisted struct {
	Addresses []netip.Addr
	Now       time.Time
}

// String implements kit.Check.
func (b blocklisted) String() string {
	return "Ceph blocklists " + strings.Join(addressStrings(b.Addresses), ", ")
}

// Confirm implements access.Check.
func (b blocklisted) Confirm(ctx context.Context, commander ceph.Commander) (*kit.Wait, error) {
	ranges, err := cephosd.New(commander).BlockedRanges(ctx)
	if err != nil {
		return nil, err
	}

	// An empty list of addresses is refused too, because it would release the volumes without cutting any client off.
	missing := withoutLastingEntry(ranges, b.Addresses, b.Now)
	if len(missing) > 0 || len(b.Addresses) == 0 {
		return &kit.Wait{Reason: names.ConditionNodeLost, Message: "Ceph does not blocklist " + kit.Few(addressStrings(missing)), For: pollActive}, nil
	}
	return nil, nil
}

// withoutLastingEntry returns the addresses without an entry of their own that lasts for minLifetime.
func withoutLastingEntry(ranges []cephosd.BlockedRange, addresses []netip.Addr, now time.Time) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool {
		until, ok := entryOf(ranges, ip)
		return ok && until.Sub(now) >= minLifetime
	})
}

// entryOf returns when the entry for exactly this address ends. A wider range that contains the address does not count.
func entryOf(ranges []cephosd.BlockedRange, ip netip.Addr) (until time.Time, found bool) {
	for _, r := range ranges {
		if r.Prefix.IsSingleIP() && r.Prefix.Addr() == ip {
			return r.Until, true
		}
	}
	return time.Time{}, false
}
