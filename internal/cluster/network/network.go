// Package network interprets spec.network and status.network of a CephCluster. It is pure.
//
// A wrong network setting takes down every daemon that restarts with it, so a risky change is checked before it is used.
// That gives three versions of the settings:
//
//   - Desired is spec.network.
//   - Accepted is the last spec that the network controller has approved and copied to status.network.
//   - Effective is what controllers give to daemons: Accepted while a change awaits its check, and otherwise Desired.
package network

import (
	"net/netip"
	"reflect"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Reasons that the network controller reports for problems that leave a running cluster ready, though degraded.
const (
	ReasonUnreachable  = "PublicNetworkUnreachable"
	ReasonNoAttachment = "NetworkAttachmentNotFound"
)

// DualStackWarning describes the known limit of spec.network.dualStack.
const DualStackWarning = "spec.network.dualStack: OSDs and MDS daemons announce two addresses, which the kernel's RBD and CephFS clients reject. " +
	"Mount with rbd-nbd or ceph-fuse, or remove dualStack, since spec.network.ipFamily alone works on dual-stack nodes."

// Desired returns spec.network in canonical form, so that equivalent specs compare as equal: hostNetwork becomes the
// provider "host", the IP family gets its default, and fields without effect are cleared.
func Desired(cl *cephv1.CephCluster) *cephv1.NetworkSpec {
	spec := cl.Spec.Network.DeepCopy()
	if spec.IsHost() {
		spec.Provider = cephv1.NetworkProviderHost
	}
	spec.HostNetwork = false
	spec.IPFamily = spec.EffectiveIPFamily()
	if !spec.IsMultus() {
		spec.Selectors = nil
	}
	if given := spec.AddressRanges; given != nil && len(given.Public)+len(given.Cluster) == 0 {
		spec.AddressRanges = nil
	}
	if !spec.MultiClusterService.Enabled {
		spec.MultiClusterService.ClusterID = ""
	}
	return spec
}

// Accepted returns the settings in the status, or the defaults. Do not modify the result.
func Accepted(cl *cephv1.CephCluster) *cephv1.NetworkSpec {
	if cl.Status.Network == nil {
		return &cephv1.NetworkSpec{IPFamily: cephv1.IPv4}
	}
	return (*cephv1.NetworkSpec)(&cl.Status.Network.Accepted)
}

// Effective returns the settings that daemons must use. Do not modify the result. A cluster that
// runs without status.network was set up by Rook or an earlier release, and already uses its spec.
func Effective(cl *cephv1.CephCluster) *cephv1.NetworkSpec {
	if cl.Status.Network != nil && Pending(cl) {
		return Accepted(cl)
	}
	return Desired(cl)
}

// Inherited reports whether the effective settings were never checked, because the cluster already ran with them.
func Inherited(cl *cephv1.CephCluster) bool {
	return cl.Status.Network == nil || cl.Status.Network.Inherited
}

// Pending reports whether the spec differs from the accepted settings in a way that must be checked before daemons use it.
// "Export" refers to multiClusterService, which exports Services to other Kubernetes clusters.
func Pending(cl *cephv1.CephCluster) bool {
	from := Accepted(cl)
	to := Desired(cl)
	startsEncrypting := to.IsEncrypted() && !from.IsEncrypted()
	exportChanges := from.MultiClusterService != to.MultiClusterService
	exportedProviderChanges := to.MultiClusterService.Enabled && from.Provider != to.Provider
	return Readdresses(from, to) || startsEncrypting || exportChanges || exportedProviderChanges
}

// Readdresses reports whether a change of the settings gives daemons addresses that may not exist or may not be routed.
func Readdresses(from, to *cephv1.NetworkSpec) bool {
	addressing := func(n *cephv1.NetworkSpec) []any {
		out := []any{n.IPFamily, n.DualStack}
		for _, t := range Types() {
			out = append(out, n.Selectors[t], ranges(n, t))
		}
		return out
	}
	if !reflect.DeepEqual(addressing(from), addressing(to)) {
		return true
	}

	// A plain switch between the pod network and the host network is safe with IPv4, because Kubernetes itself guarantees the
	// routes between pods and nodes.
	mayLackRoutes := Dedicated(to) || to.IPFamily == cephv1.IPv6
	return from.Provider != to.Provider && mayLackRoutes
}

// Dedicated reports whether daemons use networks that Kubernetes does not manage.
func Dedicated(n *cephv1.NetworkSpec) bool { return n.IsMultus() || n.AddressRanges != nil }

// AwaitFirst returns the wait of a new cluster whose first network settings have not been accepted yet, or nil.
func AwaitFirst(cl *cephv1.CephCluster) *kit.Wait {
	component := cl.Status.Components[names.ComponentNetwork]
	reportedUnfinished := component.Unfinished()
	if cl.Status.Network != nil || cl.Spec.External.Enable {
		return nil
	}
	if !reportedUnfinished && !Pending(cl) {
		return nil
	}

	wait := &kit.Wait{Reason: "NetworkNotAccepted", Message: "spec.network is being checked", For: time.Second}
	if reportedUnfinished {
		problem := kube.ProblemsOf(cl, names.ComponentNetwork)[0]
		wait.Message = problem.Statement()
		wait.Remedy = problem.Remedy
	}
	return wait
}

// Types returns Ceph's networks, the public one first.
func Types() []cephv1.CephNetworkType {
	return []cephv1.CephNetworkType{cephv1.CephNetworkPublic, cephv1.CephNetworkCluster}
}

// ranges returns the CIDRs that addressRanges gives for the public or the cluster network.
func ranges(n *cephv1.NetworkSpec, t cephv1.CephNetworkType) (out []string) {
	if n.AddressRanges == nil {
		return nil
	}
	list := n.AddressRanges.Public
	if t == cephv1.CephNetworkCluster {
		list = n.AddressRanges.Cluster
	}
	for _, cidr := range list {
		out = append(out, string(cidr))
	}
	return out
}

// Links returns the pod settings for the public and the cluster network. It skips a selector that Validate would reject.
func Links(spec *cephv1.NetworkSpec, namespace string) (public, cluster podspec.Link) {
	attachments, _ := Attachments(spec, namespace)
	link := func(kind cephv1.CephNetworkType) (result podspec.Link) {
		attachment, attached := attachments[kind]
		if attached || spec.IsHost() {
			result.Attachment = attachment.element
			result.Interface = attachment.Interface
			result.Ranges = ranges(spec, kind)
		}
		return result
	}
	return link(cephv1.CephNetworkPublic), link(cephv1.CephNetworkCluster)
}

// Exported returns the address under which multiClusterService exports a Service to the other Kubernetes clusters. It
// returns the zero Addr while that is unknown.
func Exported(cl *cephv1.CephCluster, service string) (addr netip.Addr) {
	if cl.Status.Network != nil {
		addr, _ = netip.ParseAddr(cl.Status.Network.ExportedAddresses[service])
	}
	return addr
}

// Detached returns a wait if the NetworkAttachmentDefinition of a network in use is missing, or nil. A daemon that stopped
// then could not start again. While a change is pending, the reported problem is not taken to be about the network in use.
func Detached(cl *cephv1.CephCluster) *kit.Wait {
	result := cl.Status.Components[names.ComponentNetwork]
	if !result.Unfinished() || result.Reason != ReasonNoAttachment || Pending(cl) {
		return nil
	}

	problem := kube.ProblemsOf(cl, names.ComponentNetwork)[0]
	return &kit.Wait{Reason: ReasonNoAttachment, Message: problem.Statement(), Remedy: problem.Remedy, Severity: cephv1.Blocked, For: 15 * time.Second}
}
