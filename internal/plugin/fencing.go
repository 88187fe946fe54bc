package plugin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// LostNode returns a node's entry in status.lostNodes, or nil.
func LostNode(c *cephv1.CephCluster, node string) *cephv1.LostNode {
	i := slices.IndexFunc(c.Status.LostNodes, func(n cephv1.LostNode) bool { return n.Name == node })
	if i < 0 {
		return nil
	}
	return &c.Status.LostNodes[i]
}

// DescribeLostNode returns an entry's state, message and hint on one line.
func DescribeLostNode(n *cephv1.LostNode) string {
	text := n.Name + " is " + string(n.State)
	if n.Message != "" {
		text += ": " + n.Message
	}
	return cephv1.WithHint(text, n.Hint)
}

// CanFence reports whether blocklisting a node cuts it off from a volume. NFS and NVMe-oF clients reach Ceph
// through a gateway.
func CanFence(pv *corev1.PersistentVolume) bool {
	v, _ := volumes.Of(pv)
	return v.Driver == volumes.RBD || v.Driver == volumes.CephFS
}

func isBlocklisted(n *cephv1.LostNode) bool {
	return n != nil && (n.State == cephv1.NodeFenced || n.State == cephv1.NodeBlocklisted)
}

// mayHaveEntries is also true for a node whose fence is incomplete. Such a node is Lost, and has one of these reasons.
func mayHaveEntries(n *cephv1.LostNode) bool {
	incomplete := []string{"NameReused", "AddressShared", "AddressUnknown", "OtherVolumesAttached"}
	return isBlocklisted(n) || (n != nil && slices.Contains(incomplete, n.Reason))
}

// isReleased reports whether a node is fenced and Kubernetes may move its volumes. node is nil if it is deleted.
func isReleased(entry *cephv1.LostNode, node *corev1.Node) bool {
	if entry == nil || entry.State != cephv1.NodeFenced {
		return false
	}
	return node == nil || slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

// renderLostNodes writes the section that begins the status, if there are any.
func renderLostNodes(out io.Writer, c *cephv1.CephCluster, now time.Time) error {
	if len(c.Status.LostNodes) == 0 {
		return nil
	}
	rows := [][]string{{"NODE", "STATE", "SINCE", "MESSAGE"}}
	for _, n := range c.Status.LostNodes {
		rows = append(rows, []string{n.Name, string(n.State), since(now, n.Since), dash(n.Message)})
		if n.Hint != "" {
			rows = append(rows, []string{"", "", "", "Do: " + n.Hint})
		}
	}
	var text strings.Builder
	if err := table(&text, "  ", rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "Lost nodes\n%s\n", &text)
	return err
}

// FenceNode shows what would move off a node that is not Ready, requests its fence, and waits until its volumes
// are released. The node's name confirms it.
func (p *Plugin) FenceNode(ctx context.Context, w Target, name, confirmation string) (none Outcome, _ error) {
	c, err := p.managedCluster(ctx, w)
	if err != nil {
		return none, err
	}
	node, err := kube.Lookup[corev1.Node](ctx, p.Client, client.ObjectKey{Name: name})
	if err != nil {
		return none, Explain(err, "reading node "+name)
	}
	if entry := LostNode(c, name); isReleased(entry, node) {
		return Done("%s", DescribeLostNode(entry)), nil
	}
	if node != nil && kube.NodeReady(node) {
		return none, fmt.Errorf("node %s is Ready, so it is not fenced; to move its pods, run kubectl drain %[1]s", name)
	}
	fenceable, others, err := p.attachedVolumes(ctx, c, name)
	if err != nil {
		return none, err
	}
	if node != nil {
		others = append(others, inTreeVolumes(node)...)
	} else if LostNode(c, name) == nil && len(fenceable)+len(others) == 0 {
		return none, fmt.Errorf("there is no node %s, and neither a VolumeAttachment nor status.lostNodes names it", name)
	}
	p.announceVolumes(name, fenceable, others)
	if err := p.Confirm("This cuts "+name+" off from Ceph until it has rebooted, and evicts its pods", name, confirmation); err != nil {
		return none, err
	}
	if err := p.addRequest(ctx, c, names.FenceNodesAnnotation, name); err != nil {
		return none, err
	}
	if err := p.awaitFence(ctx, c, name); err != nil {
		return none, stillRequested(err, c, names.FenceNodesAnnotation, name)
	}
	return Done("%s", DescribeLostNode(LostNode(c, name))), nil
}

// announceVolumes lists the volumes that the fence of a node releases.
func (p *Plugin) announceVolumes(name string, fenceable, others []string) {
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

// statusLagPolls is for how many polls the status may lag behind the removal of a request. They are two writes.
const statusLagPolls = 10

func (p *Plugin) awaitFence(ctx context.Context, c *cephv1.CephCluster, name string) error {
	polls := 0
	return p.awaitCluster(ctx, c, func(ctx context.Context) (string, error) {
		node, err := kube.Lookup[corev1.Node](ctx, p.Client, client.ObjectKey{Name: name})
		if err != nil {
			return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
		}
		entry := LostNode(c, name)
		state := name + " is not in status.lostNodes"
		if entry != nil {
			state = DescribeLostNode(entry)
		}
		switch {
		case isReleased(entry, node):
			return "", nil
		case isRequested(c, names.FenceNodesAnnotation, name):
			return "the operator: " + state, nil
		case node != nil && kube.NodeReady(node):
			return "", fmt.Errorf("the node is Ready again, so its volumes stay; %s", state)
		case entry != nil && entry.State == cephv1.NodeFenced:
			return "the taint " + corev1.TaintNodeOutOfService + ": " + state, nil
		case polls < statusLagPolls:
			polls++
			return "the status: " + state, nil
		}
		return "", fmt.Errorf("the request has ended without a fence: %s; see kubectl -n %s events --for cephcluster/%s", state, c.Namespace, c.Name)
	})
}

// UnfenceNode requests the removal of a node's blocklist entries, and waits for the answer. The node's name confirms it.
func (p *Plugin) UnfenceNode(ctx context.Context, w Target, name, confirmation string) (none Outcome, _ error) {
	c, err := p.managedCluster(ctx, w)
	if err != nil {
		return none, err
	}
	entry := LostNode(c, name)
	if !mayHaveEntries(entry) {
		return none, fmt.Errorf("node %s is neither Fenced nor Blocklisted; kubectl castellan -n %s status lists the nodes that are", name, c.Namespace)
	}
	p.Progress("%s", OneLine(DescribeLostNode(entry)))
	p.Progress("WARNING: a machine that still runs with its old mounts will write to volumes that have moved, and corrupt them.\n"+
		"Continue only if every machine that had these addresses has since been switched off or rebooted: %s", strings.Join(entry.Addresses, ", "))
	if err := p.Confirm("This lets the addresses of "+name+" write to Ceph again", name, confirmation); err != nil {
		return none, err
	}
	if err := p.addRequest(ctx, c, names.UnfenceNodesAnnotation, name); err != nil {
		return none, err
	}
	before := *entry
	polls := 0
	err = p.awaitCluster(ctx, c, func(context.Context) (string, error) {
		entry := LostNode(c, name)
		unchanged := entry != nil && entry.State == before.State && entry.Reason == before.Reason
		switch {
		case isRequested(c, names.UnfenceNodesAnnotation, name) && entry != nil:
			return "the operator: " + DescribeLostNode(entry), nil
		case isRequested(c, names.UnfenceNodesAnnotation, name):
			return "the operator to finish", nil
		case !isBlocklisted(entry) && !unchanged:
			return "", nil
		case polls < statusLagPolls:
			polls++
			return "the status: " + DescribeLostNode(entry), nil
		}
		return "", fmt.Errorf("the operator did not unfence the node: %s", DescribeLostNode(entry))
	})
	if err != nil {
		return none, stillRequested(err, c, names.UnfenceNodesAnnotation, name)
	}
	return Done("%s is no longer blocklisted", name), nil
}

func requestedNodes(c *cephv1.CephCluster, key string) []string {
	return strings.Fields(strings.ReplaceAll(c.Annotations[key], ",", " "))
}

func isRequested(c *cephv1.CephCluster, key, node string) bool {
	return slices.Contains(requestedNodes(c, key), node)
}

// addRequest adds a node to those that an annotation lists.
func (p *Plugin) addRequest(ctx context.Context, c *cephv1.CephCluster, key, node string) error {
	return p.annotate(ctx, c, key, func() string {
		nodes := requestedNodes(c, key)
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
		return strings.Join(nodes, ",")
	})
}

// stillRequested adds to the error of a wait that its request can take effect later.
func stillRequested(err error, c *cephv1.CephCluster, key, node string) error {
	if !isRequested(c, key, node) {
		return err
	}
	return fmt.Errorf("%w; the request stays pending unless you remove %s from the annotation %s of CephCluster %s", err, node, key, c.Name)
}

// awaitCluster is Await with the latest CephCluster in c. It outlasts an outage of the API server.
func (p *Plugin) awaitCluster(ctx context.Context, c *cephv1.CephCluster, pending func(context.Context) (string, error)) error {
	return p.Await(ctx, func(ctx context.Context) (string, error) {
		err := p.refresh(ctx, c)
		if apierrors.IsNotFound(err) {
			return "", err
		}
		if err != nil {
			return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
		}
		return pending(ctx)
	})
}

// attachedVolumes describes the volumes that have a VolumeAttachment to a node, sorted: those that the cluster can
// fence, and all others.
func (p *Plugin) attachedVolumes(ctx context.Context, c *cephv1.CephCluster, node string) (fenceable, others []string, _ error) {
	operator, err := p.OperatorNamespaceOf(ctx, c.Namespace)
	if err != nil {
		return nil, nil, err
	}
	ours := map[string]bool{}
	resolver := consumers.Resolver{Live: p.Client, Namespace: c.Namespace, OperatorNamespace: operator}
	err = resolver.EachVolume(ctx, func(pv *corev1.PersistentVolume, _ consumers.Location) { ours[pv.Name] = CanFence(pv) })
	if err != nil {
		return nil, nil, Explain(err, "finding the cluster's volumes")
	}
	var attachments []*storagev1.VolumeAttachment
	err = kube.Each(ctx, p.Client, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
		if a.Spec.NodeName == node {
			attachments = append(attachments, a.DeepCopy())
		}
	})
	if err != nil {
		return nil, nil, Explain(err, "listing VolumeAttachments")
	}
	pods, err := kube.List(ctx, p.Client, &corev1.PodList{}, client.MatchingFields{"spec.nodeName": node})
	if err != nil {
		return nil, nil, Explain(err, "listing the pods of node "+node)
	}
	for _, a := range attachments {
		text, err := p.describeAttachment(ctx, a, pods.Items)
		if err != nil {
			return nil, nil, err
		}
		if ours[ptr.Deref(a.Spec.Source.PersistentVolumeName, "")] {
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
func (p *Plugin) describeAttachment(ctx context.Context, a *storagev1.VolumeAttachment, pods []corev1.Pod) (string, error) {
	name := ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
	if name == "" {
		return "VolumeAttachment " + a.Name, nil
	}
	pv, err := kube.Lookup[corev1.PersistentVolume](ctx, p.Client, client.ObjectKey{Name: name})
	if err != nil {
		return "", Explain(err, "reading PersistentVolume "+name)
	}
	if pv == nil || pv.Spec.ClaimRef == nil {
		return "PersistentVolume " + name, nil
	}
	pvc := kit.Key{Namespace: pv.Spec.ClaimRef.Namespace, Name: pv.Spec.ClaimRef.Name}
	var users []string
	for i := range pods {
		if pod := &pods[i]; slices.Contains(pvcsOf(pod), pvc) {
			users = append(users, pod.Name)
		}
	}
	if len(users) == 0 {
		return "PVC " + pvc.String(), nil
	}
	slices.Sort(users)
	return "PVC " + pvc.String() + " (pod " + kit.Few(users) + ")", nil
}

// pvcsOf returns the PVCs that a pod mounts, including those of its ephemeral volumes.
func pvcsOf(pod *corev1.Pod) (pvcs []kit.Key) {
	for _, v := range pod.Spec.Volumes {
		if v.Ephemeral != nil {
			pvcs = append(pvcs, kit.Key{Namespace: pod.Namespace, Name: pod.Name + "-" + v.Name})
		} else if v.PersistentVolumeClaim != nil {
			pvcs = append(pvcs, kit.Key{Namespace: pod.Namespace, Name: v.PersistentVolumeClaim.ClaimName})
		}
	}
	return pvcs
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
