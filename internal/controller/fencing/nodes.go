package fencing

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// isOurs reports whether a taint is the operator's own, which is the only taint that the admission policy lets it add or remove.
func isOurs(t corev1.Taint) bool {
	ours := podspec.FenceTaint()
	return t.MatchTaint(&ours) && t.Value == ours.Value
}

// The following functions accept a nil Node, which is one that has been deleted.

func hasTaint(node *corev1.Node, match func(corev1.Taint) bool) bool {
	return node != nil && slices.ContainsFunc(node.Spec.Taints, match)
}

// outOfService reports whether the node has the taint on which Kubernetes detaches its volumes without asking the kubelet.
// The taint's value and effect do not matter for that.
func outOfService(node *corev1.Node) bool {
	return hasTaint(node, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

func taintedByOthers(node *corev1.Node) bool {
	return hasTaint(node, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService && !isOurs(t) })
}

// isLost reports whether the kubelet is unreachable. A node that is merely NotReady is not lost, because its kubelet still
// answers. That kubelet cannot stop pods while its container runtime is down.
func isLost(node *corev1.Node) bool { return kube.NodeUnreachable(node) }

// inService reports whether a node is Ready and not tainted out-of-service. Only on such a node does Kubernetes wait for
// the kubelet to unmount a volume before it detaches that volume.
func inService(node *corev1.Node) bool { return kube.NodeReady(node) && !outOfService(node) }

// internalIPs returns the internal addresses of a Node. It leaves out external addresses, because nodes behind one gateway
// share them.
func internalIPs(node *corev1.Node) []netip.Addr {
	if node == nil {
		return nil
	}

	var ips []netip.Addr
	for _, a := range node.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP {
			ips = append(ips, ip.Unmap())
		}
	}
	return union(ips)
}

// hasHostname reports whether a kernel with this host name may be the node's.
func hasHostname(node *corev1.Node, hostname string) bool {
	if node == nil || hostname == "" {
		return false
	}
	return strings.EqualFold(node.Name, hostname) || strings.EqualFold(node.Labels[corev1.LabelHostname], hostname)
}

// snapshot is what both controllers read from the cache. All maps are keyed by node name.
type snapshot struct {
	Now time.Time
	// Nodes has no entry for a deleted Node, although the other maps may.
	Nodes       map[string]*corev1.Node
	Attachments map[string][]*storagev1.VolumeAttachment
	// Clients holds the records that Recorder keeps, and Fences the saved fences.
	Clients map[string]stored[nodeClients]
	Fences  map[string]stored[fence]
	// Found has the addresses that this reconcile's lookups have shown.
	Found map[string][]netip.Addr
}

func readSnapshot(ctx context.Context, cache client.Reader, namespace string) (snapshot, error) {
	result := snapshot{
		Now: kit.Now(ctx), Attachments: map[string][]*storagev1.VolumeAttachment{}, Found: map[string][]netip.Addr{},
	}

	nodes, err := kube.List(ctx, cache, &corev1.NodeList{})
	if err != nil {
		return result, fmt.Errorf("listing Nodes: %w", err)
	}
	result.Nodes = kube.ByName(nodes.Items)

	attachments, err := kube.List(ctx, cache, &storagev1.VolumeAttachmentList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return result, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	for i := range attachments.Items {
		attachment := &attachments.Items[i]
		result.Attachments[attachment.Spec.NodeName] = append(result.Attachments[attachment.Spec.NodeName], attachment)
	}

	// The cache lists objects in no fixed order, and the messages that name volumes must not change between reconciles.
	for _, list := range result.Attachments {
		slices.SortFunc(list, func(a, b *storagev1.VolumeAttachment) int { return strings.Compare(a.Name, b.Name) })
	}

	result.Clients, err = readRecords[nodeClients](ctx, cache, namespace, labelClients)
	if err != nil {
		return result, err
	}
	result.Fences, err = readRecords[fence](ctx, cache, namespace, labelFence)
	return result, err
}

// addressesOf returns all that is known of a node's addresses.
func (s snapshot) addressesOf(node string) []netip.Addr {
	return union(internalIPs(s.Nodes[node]), s.Clients[node].Value.addresses(), s.Found[node])
}

// rebooted reports whether a node's record describes an earlier boot.
func (s snapshot) rebooted(name string) bool {
	node := s.Nodes[name]
	clients := s.Clients[name]
	return node != nil && clients.Object != nil && bootOf(node) != clients.Value.Boot
}

// currentRecord returns the record of a node's current boot. If there is none, the result's field Node is "".
func (s snapshot) currentRecord(name string) nodeClients {
	if s.rebooted(name) {
		return nodeClients{}
	}
	return s.Clients[name].Value
}

// deletedAt returns when a Node was deleted. It returns the current time until Recorder has recorded the deletion.
func (s snapshot) deletedAt(name string) time.Time {
	if at := s.Clients[name].Value.DeletedAt; !at.IsZero() {
		return at
	}
	return s.Now
}

// sessionsMayRemain reports whether the mons may still list clients that went silent when a node was lost or deleted.
func (s snapshot) sessionsMayRemain(name string) bool {
	node := s.Nodes[name]
	if node == nil {
		return s.Now.Sub(s.deletedAt(name)) <= sessionTimeout
	}
	_, since := kube.NodeReadiness(node)
	return isLost(node) && s.Now.Sub(since) <= sessionTimeout
}

// volumeName returns the name of an attachment's PersistentVolume, or "" for an inline volume.
func volumeName(a *storagev1.VolumeAttachment) string {
	return ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
}

// watchNodes wakes the controller when a Node's readiness, out-of-service taints, boot or addresses change. It ignores heartbeats.
func watchNodes() kit.Watch {
	summary := func(obj client.Object) string {
		node := obj.(*corev1.Node)
		status, _ := kube.NodeReadiness(node)
		return fmt.Sprint(status, outOfService(node), taintedByOthers(node), bootOf(node), internalIPs(node))
	}
	changed := func(e event.UpdateEvent) bool { return summary(e.ObjectOld) != summary(e.ObjectNew) }
	return kit.Watch{Object: &corev1.Node{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: predicate.Funcs{UpdateFunc: changed}}
}

// watchDetaches wakes the controller when an attachment of a node that is not in service changes, as at a forced detach.
func watchDetaches() kit.Watch {
	toClusters := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Watch{Object: &storagev1.VolumeAttachment{}, Map: func(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
		node, _ := kube.Lookup[corev1.Node](ctx, cache, kit.Key{Name: obj.(*storagev1.VolumeAttachment).Spec.NodeName})
		if inService(node) {
			return nil
		}
		return toClusters(ctx, cache, obj)
	}}
}

// isRunning reports whether a cluster can have mounted volumes.
func isRunning(obj kit.Object) bool {
	cl := obj.(*cephv1.CephCluster)
	return access.WhileRunning(cl) == nil && !access.NeverRan(cl)
}
