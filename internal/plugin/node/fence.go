// Package node implements "kubectl castellan node", which fences, removes and maintains nodes.
package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// isReleased reports whether a node is fenced and Kubernetes may move its volumes. node is nil if it is deleted.
func isReleased(entry *cephv1.LostNode, node *corev1.Node) bool {
	if entry == nil || entry.State != cephv1.NodeFenced {
		return false
	}
	return node == nil || slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

// Fence shows what would move off a node that is not Ready, requests its fence, and waits until its volumes
// are released. The node's name confirms it.
func Fence(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, name, confirmation string) (none plugin.Outcome, _ error) {
	node, err := kube.Lookup[corev1.Node](ctx, p.Client, client.ObjectKey{Name: name})
	if err != nil {
		return none, plugin.Explain(err, "reading node "+name)
	}

	if entry := plugin.LostNode(cluster, name); isReleased(entry, node) {
		return plugin.Done("%s", plugin.DescribeLostNode(entry)), nil
	}
	if node != nil && kube.NodeReady(node) {
		return none, fmt.Errorf("node %s is Ready, so it is not fenced; to move its pods, run `kubectl drain %[1]s`", name)
	}

	fenceable, others, err := attachedVolumes(ctx, p, cluster, name)
	if err != nil {
		return none, err
	}
	if node != nil {
		others = append(others, inTreeVolumes(node)...)
	} else if plugin.LostNode(cluster, name) == nil && len(fenceable)+len(others) == 0 {
		return none, fmt.Errorf("there is no node %s, and neither a VolumeAttachment nor status.lostNodes names it", name)
	}

	announceVolumes(p, name, fenceable, others)
	if err := p.Confirm("This cuts "+name+" off from Ceph until it has rebooted, and evicts its pods", name, confirmation); err != nil {
		return none, err
	}

	if err := addRequest(ctx, p, cluster, names.FenceNodesAnnotation, name); err != nil {
		return none, err
	}
	if err := awaitFence(ctx, p, cluster, name); err != nil {
		return none, stillRequested(err, cluster, names.FenceNodesAnnotation, name)
	}
	return plugin.Done("%s", plugin.DescribeLostNode(plugin.LostNode(cluster, name))), nil
}

// announceVolumes prints the volumes that the fence of a node releases. fenceable are those from which Ceph cuts the
// node off. The others are released without that protection.
func announceVolumes(p *plugin.Plugin, name string, fenceable, others []string) {
	if len(fenceable) == 0 {
		p.Progress("No RBD or CephFS volume of this cluster is attached to %s.", name)
	} else {
		p.Progress("These volumes can move once Ceph has blocklisted %s:\n  %s", name, strings.Join(fenceable, "\n  "))
	}
	if len(others) > 0 {
		p.Progress("WARNING: this cluster cannot fence these volumes, but the taint frees them too. "+
			"They can be corrupted unless %s is switched off:\n  %s", name, strings.Join(others, "\n  "))
	}
}

// statusLagPolls is how many polls a command waits for status.lostNodes to show the result, once the operator has removed
// the node from the annotation. The annotation and the status are separate writes.
const statusLagPolls = 10

// awaitFence waits until a node is fenced and its volumes are released. It fails if the operator ends the request without that.
func awaitFence(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, name string) error {
	lagPolls := 0
	return p.AwaitCluster(ctx, c, func(ctx context.Context) (string, error) {
		node, err := kube.Lookup[corev1.Node](ctx, p.Client, client.ObjectKey{Name: name})
		if err != nil {
			return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
		}

		entry := plugin.LostNode(c, name)
		state := name + " is not in status.lostNodes"
		if entry != nil {
			state = plugin.DescribeLostNode(entry)
		}

		// The order matters: the cases after the second apply only once the operator has removed the request.
		switch {
		case isReleased(entry, node):
			return "", nil
		case isRequested(c, names.FenceNodesAnnotation, name):
			return "the operator: " + state, nil
		case node != nil && kube.NodeReady(node):
			return "", fmt.Errorf("the node is Ready again, so its volumes stay; %s", state)
		case entry != nil && entry.State == cephv1.NodeFenced:
			return "the taint " + corev1.TaintNodeOutOfService + ": " + state, nil
		case lagPolls < statusLagPolls:
			lagPolls++
			return "the status: " + state, nil
		}
		return "", fmt.Errorf("the request has ended without a fence: %s; see `kubectl -n %s events --for cephcluster/%s`", state, c.Namespace, c.Name)
	})
}

// requestedNodes returns the nodes that the annotation key of the CephCluster lists. Commas or spaces separate them.
func requestedNodes(c *cephv1.CephCluster, key string) []string {
	return strings.Fields(strings.ReplaceAll(c.Annotations[key], ",", " "))
}

func isRequested(c *cephv1.CephCluster, key, node string) bool {
	return slices.Contains(requestedNodes(c, key), node)
}

// addRequest adds a node to those that an annotation lists.
func addRequest(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, key, node string) error {
	return p.Annotate(ctx, c, key, func() string {
		nodes := requestedNodes(c, key)
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
		return strings.Join(nodes, ",")
	})
}

// describeOperatorsWork says what a request for a node waits for. entry is nil once status.lostNodes no longer has the node.
func describeOperatorsWork(entry *cephv1.LostNode) string {
	if entry == nil {
		return "the operator to finish"
	}
	return "the operator: " + plugin.DescribeLostNode(entry)
}

// stillRequested returns the error of a failed wait. If the annotation still lists the node, it adds that the request can take effect later.
func stillRequested(err error, c *cephv1.CephCluster, key, node string) error {
	if !isRequested(c, key, node) {
		return err
	}
	return fmt.Errorf("%w; the request stays pending unless you remove %s from the annotation %s of CephCluster %s", err, node, key, c.Name)
}

// attachedVolumes describes the volumes that have a VolumeAttachment to a node, sorted: those that the cluster can
// fence, and all others.
func attachedVolumes(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, node string) (fenceable, others []string, _ error) {
	resolver, err := p.Consumers(ctx, c.Namespace)
	if err != nil {
		return nil, nil, err
	}

	canFence := map[string]bool{} // by the name of the PersistentVolume
	err = resolver.EachVolume(ctx, func(pv *corev1.PersistentVolume, _ consumers.Location) { canFence[pv.Name] = plugin.CanFence(pv) })
	if err != nil {
		return nil, nil, plugin.Explain(err, "finding the cluster's volumes")
	}

	var attachments []*storagev1.VolumeAttachment
	err = kube.Each(ctx, p.Client, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
		if a.Spec.NodeName == node {
			attachments = append(attachments, a.DeepCopy())
		}
	})
	if err != nil {
		return nil, nil, plugin.Explain(err, "listing VolumeAttachments")
	}

	pods, err := kube.List(ctx, p.Client, &corev1.PodList{}, client.MatchingFields{"spec.nodeName": node})
	if err != nil {
		return nil, nil, plugin.Explain(err, "listing the pods of node "+node)
	}

	for _, a := range attachments {
		text, err := describeAttachment(ctx, p, a, pods.Items)
		if err != nil {
			return nil, nil, err
		}
		if canFence[ptr.Deref(a.Spec.Source.PersistentVolumeName, "")] {
			fenceable = append(fenceable, text)
		} else {
			others = append(others, text+", driver "+a.Spec.Attacher)
		}
	}

	slices.Sort(fenceable)
	slices.Sort(others)
	return fenceable, others, nil
}

// describeAttachment names an attachment's PVC and which of the pods use it, as far as those exist.
func describeAttachment(ctx context.Context, p *plugin.Plugin, a *storagev1.VolumeAttachment, pods []corev1.Pod) (string, error) {
	name := ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
	if name == "" {
		return "VolumeAttachment " + a.Name, nil
	}

	pv, err := kube.Lookup[corev1.PersistentVolume](ctx, p.Client, client.ObjectKey{Name: name})
	if err != nil {
		return "", plugin.Explain(err, "reading PersistentVolume "+name)
	}
	if pv == nil || pv.Spec.ClaimRef == nil {
		return "PersistentVolume " + name, nil
	}

	pvc := kit.Key{Namespace: pv.Spec.ClaimRef.Namespace, Name: pv.Spec.ClaimRef.Name}
	var users []string
	for i := range pods {
		if pod := &pods[i]; slices.Contains(plugin.PVCsOf(pod), pvc) {
			users = append(users, pod.Name)
		}
	}
	if len(users) == 0 {
		return "PVC " + pvc.String(), nil
	}
	slices.Sort(users)
	return "PVC " + pvc.String() + " (pod " + kit.Few(users) + ")", nil
}

// inTreeVolumes names the attached volumes that have no VolumeAttachment, such as those of iSCSI and Fibre Channel.
func inTreeVolumes(node *corev1.Node) (found []string) {
	for _, v := range node.Status.VolumesAttached {
		if !strings.HasPrefix(string(v.Name), "kubernetes.io/csi/") {
			found = append(found, string(v.Name))
		}
	}
	return found
}
