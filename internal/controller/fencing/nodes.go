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
)

// ourTaint is the only change to a Node that the admission policy allows the operator.
func ourTaint() corev1.Taint {
	return corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "castellan", Effect: corev1.TaintEffectNoExecute}
}

func isOurs(t corev1.Taint) bool {
	ours := ourTaint()
	return t.MatchTaint(&ours) && t.Value == ours.Value
}

// The following functions accept a nil Node, which is one that has been deleted.

func hasTaint(node *corev1.Node, match func(corev1.Taint) bool) bool {
	return node != nil && slices.ContainsFunc(node.Spec.Taints, match)
}

// outOfService reports whether Kubernetes detaches the node's volumes without asking it. Any effect will do.
func outOfService(node *corev1.Node) bool {
	return hasTaint(node, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

func taintedByOthers(node *corev1.Node) bool {
	return hasTaint(node, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService && !isOurs(t) })
}

func readiness(node *corev1.Node) (status corev1.ConditionStatus, since time.Time) {
	if node == nil {
		return "", time.Time{}
	}
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status, c.LastTransitionTime.Time
		}
	}
	return "", time.Time{}
}

func isReady(node *corev1.Node) bool { return node != nil && kube.NodeReady(node) }

// isLost reports whether the kubelet is unreachable. One that reports a problem still stops its pods.
func isLost(node *corev1.Node) bool { return node != nil && kube.NodeUnreachable(node) }

// inService reports whether a volume that is no longer attached to the node has also been unmounted there.
func inService(node *corev1.Node) bool { return node != nil && !isLost(node) && !outOfService(node) }

// internalIPs leaves out external addresses, which nodes behind one gateway share.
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

// snapshot is what both controllers read from the cache, by the name of the node.
type snapshot struct {
	Nodes       map[string]*corev1.Node
	Attachments map[string][]*storagev1.VolumeAttachment
	Clients     map[string]stored[nodeClients]
}

func readSnapshot(ctx context.Context, cache client.Reader, namespace string) (snapshot, error) {
	s := snapshot{Nodes: map[string]*corev1.Node{}, Attachments: map[string][]*storagev1.VolumeAttachment{}}
	nodes, err := kube.List(ctx, cache, &corev1.NodeList{})
	if err != nil {
		return s, fmt.Errorf("listing Nodes: %w", err)
	}
	for i := range nodes.Items {
		s.Nodes[nodes.Items[i].Name] = &nodes.Items[i]
	}
	attachments, err := kube.List(ctx, cache, &storagev1.VolumeAttachmentList{}, client.UnsafeDisableDeepCopy)
	if err != nil {
		return s, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	for i := range attachments.Items {
		a := &attachments.Items[i]
		s.Attachments[a.Spec.NodeName] = append(s.Attachments[a.Spec.NodeName], a)
	}
	for _, list := range s.Attachments {
		slices.SortFunc(list, func(a, b *storagev1.VolumeAttachment) int { return strings.Compare(a.Name, b.Name) })
	}
	s.Clients, err = readRecords[nodeClients](ctx, cache, namespace, labelClients)
	return s, err
}

// addressesOf returns all that is known of a node's addresses.
func (s snapshot) addressesOf(node string) []netip.Addr {
	return union(internalIPs(s.Nodes[node]), s.Clients[node].Value.addresses())
}

// mountOf returns the record of an attachment.
func (s snapshot) mountOf(a *storagev1.VolumeAttachment) (mount, bool) {
	m, ok := s.Clients[a.Spec.NodeName].Value.Mounts[volumeName(a)]
	return m, ok && m.Attachment == a.UID
}

// volumeName is "" for an inline volume.
func volumeName(a *storagev1.VolumeAttachment) string {
	return ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
}

// watchNodes ignores heartbeats.
func watchNodes() kit.Watch {
	summary := func(obj client.Object) string {
		node := obj.(*corev1.Node)
		status, _ := readiness(node)
		return fmt.Sprint(status, outOfService(node), taintedByOthers(node), bootOf(node), internalIPs(node))
	}
	changed := func(e event.UpdateEvent) bool { return summary(e.ObjectOld) != summary(e.ObjectNew) }
	return kit.Watch{Object: &corev1.Node{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: predicate.Funcs{UpdateFunc: changed}}
}

// isRunning reports whether a cluster can have mounted volumes.
func isRunning(obj kit.Object) bool {
	cl, ok := obj.(*cephv1.CephCluster)
	return ok && access.WhileRunning(cl) == nil && !access.NeverRan(cl)
}
