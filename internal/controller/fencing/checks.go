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
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// Nodes that are lost within togetherWindow of each other may have one cause, such as the network.
	togetherWindow = 10 * time.Minute
	// manyDomains is the number of failure domains whose loss together is left to a person.
	manyDomains = 3
	// detachTime bounds the waits for Kubernetes to detach a node's volumes, which a finalizer can prevent for good.
	detachTime = 5 * time.Minute
	// unmountTime is how long the machine of a deleted Node may take to unmount. Kubernetes moves its volumes after six
	// minutes at the earliest.
	unmountTime = 5 * time.Minute
)

// explanation is what happens next with a node, or what prevents it.
type explanation struct{ Reason, Message, Hint string }

// A check returns why a node may not be fenced and released now, or nil.
type check func(s Observed, cl *cephv1.CephCluster, n *suspect) *explanation

// refusal returns why a fence with a cause may not begin now, or nil.
func (s Observed) refusal(cl *cephv1.CephCluster, n *suspect, why cause) *explanation {
	return s.firstRefusal(cl, n, append(checksBeforeLookup(why), checksAfterLookup(why)...)...)
}

// checksBeforeLookup returns the checks that can say no without suspect.Writers. A node that someone else has tainted or
// deleted has none: its volumes move anyway, so it is fenced as far as possible.
func checksBeforeLookup(why cause) []check {
	switch why {
	case causeRequest:
		return []check{addressesAreItsOwn}
	case causeTimeout:
		return []check{notInMaintenance, fewNodesAreLost, daemonsAreDown, addressesAreItsOwn, noForeignVolumes, mayTaint, noOtherDomainIsMoving}
	}
	return nil
}

func checksAfterLookup(why cause) []check {
	switch why {
	case causeRequest:
		return []check{clientsAreKnown}
	case causeTimeout:
		// The lookups end at the first live client, after which the other clients are not known.
		return []check{clientsAreDisconnected, clientsAreKnown}
	case causeDeleted:
		return []check{hadTimeToUnmount}
	}
	return nil
}

func (s Observed) firstRefusal(cl *cephv1.CephCluster, n *suspect, checks ...check) *explanation {
	for _, check := range checks {
		if refused := check(s, cl, n); refused != nil {
			return refused
		}
	}
	return nil
}

func fenceHint(cl *cephv1.CephCluster, node string) string {
	return fmt.Sprintf("to move its volumes now, run kubectl castellan -n %s node fence %s", cl.Namespace, node)
}

func removeHint(cl *cephv1.CephCluster, node string) string {
	return fmt.Sprintf("if the machine is gone for good, run kubectl castellan -n %s node remove %s", cl.Namespace, node)
}

func unfenceCommand(cl *cephv1.CephCluster, node string) string {
	return fmt.Sprintf("kubectl castellan -n %s node unfence %s", cl.Namespace, node)
}

// taintCommand sets the operator's own taint, which mons and OSDs tolerate.
func taintCommand(node string) string {
	taint := podspec.FenceTaint()
	return fmt.Sprintf("kubectl taint node %s %s", node, taint.ToString())
}

func untaintCommand(node string) string {
	return fmt.Sprintf("kubectl taint node %s %s-", node, corev1.TaintNodeOutOfService)
}

// powerOffHint is the way out when the blocklist cannot protect a volume.
func (s Observed) powerOffHint(node string) string {
	if s.Nodes[node] == nil || outOfService(s.Nodes[node]) {
		return "make sure that the machine is off"
	}
	return diagnose.ReleaseVolumes(node)
}

func notInMaintenance(_ Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	if !slices.Contains(downtime.Nodes(cl), n.Name) {
		return nil
	}
	return &explanation{"InMaintenance", "it is in maintenance", fenceHint(cl, n.Name)}
}

// domainOf returns a node's zone, or else its name.
func domainOf(node *corev1.Node) string {
	return cmp.Or(node.Labels[corev1.LabelTopologyZone], "node "+node.Name)
}

// fewNodesAreLost limits the fences. Each takes a node from the applications until someone reboots it, so it counts
// until it is lifted, even if its node has returned. That of a deleted or replaced machine takes nothing any more.
func fewNodesAreLost(s Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	_, lostAt := readiness(s.Nodes[n.Name])
	var lost, fenced []string
	domains := sets.New[string]()
	usable := 0
	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		node := s.Nodes[name]
		saved, hasFence := s.Fences[name]
		_, since := readiness(node)
		switch {
		case name != n.Name && hasFence && saved.Value.Boot == bootOf(node):
			fenced = append(fenced, name)
			domains.Insert(domainOf(node))
		case isLost(node) && since.Sub(lostAt).Abs() <= togetherWindow:
			lost = append(lost, name)
			domains.Insert(domainOf(node))
		case !isLost(node):
			usable++
		}
	}

	switch {
	case domains.Len() < manyDomains && len(lost)+len(fenced) <= usable:
		return nil
	case len(fenced) > 0:
		message := "too many nodes would be lost or fenced, because these are still fenced: " + kit.Few(fenced)
		return &explanation{"ManyNodesFenced", message, "reboot those nodes, or delete the Node of one that is gone for good; " + fenceHint(cl, n.Name)}
	}
	message := fmt.Sprintf("%d nodes were lost together (%s), so the network or the API server may be at fault", len(lost), kit.Few(lost))
	return &explanation{"ManyNodesLost", message, fenceHint(cl, n.Name)}
}

func daemonsAreDown(s Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	var alive []string
	for i := range s.Pods {
		pod := &s.Pods[i]
		if pod.Spec.NodeName != n.Name || s.isReplaced(pod) {
			continue
		}
		if osd, up := s.Daemons.osdOf(pod); up {
			alive = append(alive, ceph.OSDName(osd.ID))
		} else if id := pod.Labels["mon"]; id != "" && s.Daemons.Quorum.In(id) {
			alive = append(alive, "mon."+id)
		}
	}
	if len(alive) == 0 {
		return nil
	}
	message := "Ceph still hears from its " + kit.Few(sortedUnion(alive)) + ", so only its kubelet may have failed"
	return &explanation{"StillConnected", message, "repair the kubelet, or " + fenceHint(cl, n.Name)}
}

// isReplaced reports whether a pod's daemon also has a pod on another node.
func (s Observed) isReplaced(pod *corev1.Pod) bool {
	return slices.ContainsFunc(s.Pods, func(other corev1.Pod) bool {
		sameDaemon := other.Labels["app"] == pod.Labels["app"] && other.Labels["ceph_daemon_id"] == pod.Labels["ceph_daemon_id"]
		runsElsewhere := other.Spec.NodeName != pod.Spec.NodeName && other.Status.Phase == corev1.PodRunning
		return sameDaemon && pod.DeletionTimestamp != nil && runsElsewhere
	})
}

func clientsAreDisconnected(_ Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	if n.Writers.Live == "" {
		return nil
	}
	return &explanation{"StillConnected", n.Writers.Live, fenceHint(cl, n.Name)}
}

// hadTimeToUnmount spares a running machine whose Node was deleted. Its kubelet stops the pods and unmounts their
// volumes, and a fence would discard what they have not written yet.
func hadTimeToUnmount(s Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	// A session alone may be that of a silent client, but also that of a read-only image or of an unmount in progress.
	// A lock or a stale session with an MDS can only be the former.
	sign := n.Writers.Live
	onlySession := len(n.Writers.Clients) == 0 && len(kernelClients(s.Sessions.at(s.ownAddresses(n.Name)))) > 0
	if sign == "" && onlySession {
		sign = "a mon still has a session with its kernel"
	}
	if sign == "" || !s.mayStillUnmount(n) {
		return nil
	}

	due := s.deletedAt(n.Name).Add(unmountTime)
	message := fmt.Sprintf("its Node is deleted, but %s; it is fenced at %s unless it has unmounted", sign, due.UTC().Format(time.RFC3339))
	return &explanation{"StillConnected", message, "restart its kubelet to register it again, or " + fenceHint(cl, n.Name)}
}

func (s Observed) mayStillUnmount(n *suspect) bool {
	return s.Now.Sub(s.deletedAt(n.Name)) < unmountTime
}

// clientsAreKnown refuses a fence that may miss a writer.
func clientsAreKnown(s Observed, _ *cephv1.CephCluster, n *suspect) *explanation {
	volumes, why := s.unknownWriters(n)
	var problem string
	switch {
	case len(volumes) > 0:
		problem = fmt.Sprintf("Ceph does not show from which address it mounted volume %s, and %s", kit.Few(volumes), why)
	case len(s.DriversWithoutAttach) > 0:
		problem = "its mounts are not known, because CSIDriver " + kit.Few(s.DriversWithoutAttach) + " has attachRequired: false"
	case len(s.addressesOf(n.Name)) == 0:
		problem = "none of its addresses is known"
	default:
		return nil
	}
	return &explanation{"AddressUnknown", problem, s.powerOffHint(n.Name)}
}

// unknownWriters names the volumes that may have a writer outside the node's known addresses, and says why. A volume
// without a visible client is no reason by itself: if it is mounted at all, then by a client that the mons have shown.
func (s Observed) unknownWriters(n *suspect) (volumes []string, why string) {
	suspicious := s.suspiciousAddresses(n.Name)
	switch {
	case s.currentRecord(n.Name).Node == "":
		volumes = n.Writers.Unseen
		why = "the operator has not seen its clients since its boot"
	case len(suspicious) > 0:
		volumes = n.Writers.Unseen
		why = "the node of the client at " + kit.Few(addressStrings(suspicious)) + " is not known"
	default:
		volumes = n.Writers.Untraceable
		why = "the mons' sessions do not tell"
	}

	seenBefore := func(volume string) bool { return slices.Contains(s.Fences[n.Name].Value.Seen, volume) }
	return slices.DeleteFunc(slices.Clone(volumes), seenBefore), why
}

// suspiciousAddresses returns the addresses of kernel clients that have no known node, and may have gone silent
// together with this one.
func (s Observed) suspiciousAddresses(node string) []netip.Addr {
	owners := s.owners()
	recorded := slices.DeleteFunc(slices.Clone(s.currentRecord(node).Unassigned), func(ip netip.Addr) bool { return len(owners[ip]) > 0 })
	connected := without(s.Sessions.unassigned(owners), s.currentRecord(node).Unrelated)
	if s.sessionsMayRemain(node) {
		return union(recorded, connected)
	}

	// A client that is still connected is alive. If it had one of the node's volumes, that volume would show it.
	return without(recorded, connected)
}

func addressesAreItsOwn(s Observed, _ *cephv1.CephCluster, n *suspect) *explanation {
	others := s.othersByAddress(n.Name)
	for _, ip := range s.addressesOf(n.Name) {
		if other, shared := others[ip]; shared {
			message := fmt.Sprintf("its address %s is also that of node %s, which a fence would cut off", ip, other)
			return &explanation{"AddressShared", message, s.powerOffHint(n.Name)}
		}
	}
	return nil
}

// othersByAddress returns what is known of the addresses of all other Nodes, their Ceph pods and their OSDs.
func (s Observed) othersByAddress(node string) map[netip.Addr]string {
	others := map[netip.Addr]string{}
	add := func(name string, ips ...netip.Addr) {
		if name == node || s.Nodes[name] == nil {
			return
		}
		for _, ip := range ips {
			others[ip] = max(others[ip], name)
		}
	}
	for name, other := range s.Nodes {
		// Another node's mounts from this Node's own address do not make the address any less its own.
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

func noForeignVolumes(_ Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	if len(n.ForeignVolumes) == 0 {
		return nil
	}
	message := "the taint would also release volume " + kit.Few(n.ForeignVolumes) + ", which this cluster cannot fence"
	return &explanation{"OtherVolumesAttached", message, "make sure that the machine is off, then " + fenceHint(cl, n.Name)}
}

func mayTaint(s Observed, cl *cephv1.CephCluster, n *suspect) *explanation {
	if s.MayTaint {
		return nil
	}
	hint := "set enableNodeFencing in the chart rook-ceph or apply node-fencing.yaml from the release's manifests; " + fenceHint(cl, n.Name)
	return &explanation{"PermissionMissing", "the operator may not taint Nodes", hint}
}

func noOtherDomainIsMoving(s Observed, _ *cephv1.CephCluster, n *suspect) *explanation {
	for _, name := range slices.Sorted(maps.Keys(s.Fences)) {
		f := s.Fences[name].Value
		node := s.Nodes[name]
		moving := s.Now.Sub(f.Since) < detachTime && len(s.oldAttachments(f)) > 0
		if moving && node != nil && domainOf(node) != domainOf(s.Nodes[n.Name]) {
			return &explanation{Reason: "WaitingForOtherNode", Message: "the volumes of node " + name + " move first"}
		}
	}
	return nil
}

// oldAttachments names the volumes that have been attached to a node since before its fence.
func (s snapshot) oldAttachments(f fence) []string {
	var volumes []string
	for _, a := range s.Attachments[f.Node] {
		if slices.Contains(f.Attachments, a.UID) {
			volumes = append(volumes, cmp.Or(volumeName(a), a.Name))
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
func (b blocklisted) Confirm(ctx context.Context, c ceph.Commander) (*kit.Wait, error) {
	ranges, err := cephosd.New(c).BlockedRanges(ctx)
	if err != nil {
		return nil, err
	}
	missing := withoutLastingEntry(ranges, b.Addresses, b.Now)
	if len(missing) > 0 || len(b.Addresses) == 0 {
		return &kit.Wait{Reason: names.ConditionNodeLost, Message: "Ceph does not blocklist " + kit.Few(addressStrings(missing)), For: pollActive}, nil
	}
	return nil, nil
}

// withoutLastingEntry returns the addresses without an entry of their own that lasts for minLifetime.
func withoutLastingEntry(ranges []cephosd.BlockedRange, addresses []netip.Addr, now time.Time) []netip.Addr {
	var missing []netip.Addr
	for _, ip := range addresses {
		if until, ok := entryOf(ranges, ip); !ok || until.Sub(now) < minLifetime {
			missing = append(missing, ip)
		}
	}
	return missing
}

// entryOf returns the end of the entry for exactly one address.
func entryOf(ranges []cephosd.BlockedRange, ip netip.Addr) (until time.Time, found bool) {
	for _, r := range ranges {
		if r.Prefix.IsSingleIP() && r.Prefix.Addr() == ip {
			return r.Until, true
		}
	}
	return time.Time{}, false
}
