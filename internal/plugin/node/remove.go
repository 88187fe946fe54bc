package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/mons"
	"github.com/castellan-storage/castellan/internal/plugin/osd"
)

// leavingNode is a node that is to be removed, and what the cluster has on it.
type leavingNode struct {
	// name is that of the Node, and host its hostname label. For a deleted Node, both are what the user has typed.
	name, host string
	// object is nil if the Node is deleted.
	object *corev1.Node
	// osds and mons are the daemons that must leave it.
	osds []int
	mons []*appsv1.Deployment
}

// unreachable reports whether Kubernetes cannot tell if the machine runs.
func (n leavingNode) unreachable() bool { return n.object == nil || kube.NodeUnreachable(n.object) }

// GoneConfirmation returns the word with which a user declares that a node's machine is off, and never runs again as it is.
func GoneConfirmation(node string) string { return "yes-" + node + "-is-off-for-good" }

// Remove requests the removal of a node's OSDs and the move of its mons, or cancels both. A node that does not answer
// is also declared gone, so that it is fenced and no fence remains.
func Remove(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, removal osd.Removal) error {
	leaving, err := readLeavingNode(ctx, p, cluster, removal.Host)
	if err != nil {
		return err
	}

	removal.Host = leaving.host
	if err := osd.Check(ctx, p, cluster, leaving.osds, removal.Request); err != nil {
		return err
	}

	if !removal.Cancel {
		if err := confirmNodeRemoval(ctx, p, cluster, leaving, removal.Confirm); err != nil {
			return err
		}
	}

	submitted, err := osd.Submit(ctx, p, cluster, leaving.osds, removal.Request)
	if err != nil {
		return err
	}
	if err := requestMoves(ctx, p, leaving.mons, !removal.Cancel); err != nil {
		return err
	}
	if removal.Cancel {
		return dropRequest(ctx, p, cluster, names.GoneNodesAnnotation, leaving.name)
	}

	// A maintenance would keep the mon from being replaced.
	if err := dropRequest(ctx, p, cluster, names.NodeMaintenanceAnnotation, leaving.name); err != nil {
		return err
	}
	if leaving.unreachable() {
		if err := addRequest(ctx, p, cluster, names.GoneNodesAnnotation, leaving.name); err != nil {
			return err
		}
	}

	if !removal.Watch {
		_, err := fmt.Fprintf(p.Out, "node %s: removal requested; it waits for as long as no other node has room\n", leaving.name)
		return err
	}
	return followNodeRemoval(ctx, p, cluster, leaving, submitted)
}

// readLeavingNode finds the node that the user has typed, and its daemons. It fails if the cluster has nothing to remove.
// typed can mean, in this order:
//
//   - a lost node whose hostname label another Node has taken over, which is returned without daemons;
//   - the hostname label of a Node;
//   - the name of a Node;
//   - a deleted Node, which had that name and hostname.
func readLeavingNode(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, typed string) (leavingNode, error) {
	leaving := leavingNode{name: typed, host: typed}
	var nodes corev1.NodeList
	if err := p.Client.List(ctx, &nodes); err != nil {
		return leaving, plugin.Explain(err, "listing Nodes")
	}

	byName := slices.IndexFunc(nodes.Items, func(node corev1.Node) bool { return node.Name == typed })
	if byName >= 0 {
		leaving.object = &nodes.Items[byName]
		leaving.host = cmp.Or(leaving.object.Labels[corev1.LabelHostname], typed)
	}

	// otherWithHostname returns the index of a Node that has this hostname label and is not named typed, or -1.
	otherWithHostname := func(host string) int {
		return slices.IndexFunc(nodes.Items, func(node corev1.Node) bool {
			return node.Name != typed && node.Labels[corev1.LabelHostname] == host
		})
	}

	// The status advises this command with the name of a lost node. If another Node has that hostname by now, the
	// daemons there belong to the successor and must stay.
	hasSuccessor := otherWithHostname(typed) >= 0 || otherWithHostname(leaving.host) >= 0
	if hasSuccessor && leaving.unreachable() && plugin.LostNode(c, typed) != nil {
		return leaving, nil
	}

	// Daemons are pinned by the label, so a Node with that label comes before a Node that only has that name.
	if i := otherWithHostname(typed); i >= 0 && (leaving.object == nil || leaving.host != typed) {
		leaving.object = &nodes.Items[i]
		leaving.name = leaving.object.Name
		leaving.host = typed
	}

	osds, err := osd.Deployments(ctx, p, c.Namespace)
	if err != nil {
		return leaving, err
	}
	leaving.osds = slices.DeleteFunc(slices.Sorted(maps.Keys(osds)), func(id int) bool { return spec.HostOf(osds[id]) != leaving.host })
	leaving.mons, err = monsOn(ctx, p, c.Namespace, leaving)
	if err != nil {
		return leaving, err
	}

	// A node without daemons can still be removed, to end the fence that it has or is about to get.
	listed := plugin.LostNode(c, leaving.name) != nil || isRequested(c, names.GoneNodesAnnotation, leaving.name)
	mayNeedFence := listed && leaving.unreachable()
	if len(leaving.osds)+len(leaving.mons) == 0 && !mayNeedFence {
		return leaving, fmt.Errorf("no OSD or mon in namespace %s is on a node with the label kubernetes.io/hostname=%s, and no such node is lost",
			c.Namespace, leaving.host)
	}
	return leaving, nil
}

// monsOn returns the Deployments of the mons that are pinned to a node, or that have a pod there.
func monsOn(ctx context.Context, p *plugin.Plugin, namespace string, n leavingNode) ([]*appsv1.Deployment, error) {
	ofMons := []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{"app": names.Mon.App()}}
	var deployments appsv1.DeploymentList
	var pods corev1.PodList
	if err := errors.Join(p.Client.List(ctx, &deployments, ofMons...), p.Client.List(ctx, &pods, ofMons...)); err != nil {
		return nil, plugin.Explain(err, "listing the mons in namespace "+namespace)
	}

	var mons []*appsv1.Deployment
	for i := range deployments.Items {
		d := &deployments.Items[i]
		hasPodThere := slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
			current := pod.DeletionTimestamp == nil && !kube.PodEnded(&pod)
			return current && pod.Labels["mon"] == d.Labels["mon"] && pod.Spec.NodeName == n.name
		})
		if hasPodThere || d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] == n.host {
			mons = append(mons, d)
		}
	}
	return mons, nil
}

// confirmNodeRemoval says what happens to the node, and asks for the confirmation. An unreachable node needs another word,
// GoneConfirmation, because only the user can know that its machine is off. given is the value of --confirm.
func confirmNodeRemoval(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, leaving leavingNode, given string) error {
	var effects []string
	if len(leaving.osds) > 0 {
		effects = append(effects, "osd."+osd.JoinIDs(leaving.osds, ", osd.")+" will be drained and permanently purged")
	}
	for _, d := range leaving.mons {
		effects = append(effects, "mon "+d.Labels["mon"]+" will be replaced on another node")
	}
	if !leaving.unreachable() {
		return p.Confirm(strings.Join(effects, ", and "), spec.NodeConfirmation(leaving.host), given)
	}

	fenceable, others, err := attachedVolumes(ctx, p, c, leaving.name)
	if err != nil {
		return err
	}
	if leaving.object != nil {
		others = append(others, inTreeVolumes(leaving.object)...)
	}
	announceVolumes(p, leaving.name, fenceable, others)

	p.Progress("WARNING: Kubernetes cannot tell whether the machine of %s still runs, even if its Node is deleted.\n"+
		"Continue only if it is switched off or destroyed. Its known clients stay blocklisted, but its addresses do not.", leaving.name)
	effects = append(effects, "no fence of "+leaving.name+" will remain")
	return p.Confirm("You declare that "+leaving.name+" is off for good: "+strings.Join(effects, ", and "), GoneConfirmation(leaving.name), given)
}

// requestMoves requests the replacement of mons, or withdraws the requests.
func requestMoves(ctx context.Context, p *plugin.Plugin, deployments []*appsv1.Deployment, move bool) error {
	result := "move requested"
	if !move {
		result = "no move is requested any more"
	}

	for _, d := range deployments {
		if err := mons.RequestMove(ctx, p, d, move); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(p.Out, "mon %s: %s\n", d.Labels["mon"], result); err != nil {
			return err
		}
	}
	return nil
}

// dropRequest removes a node from those that an annotation lists.
func dropRequest(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, key, node string) error {
	if !isRequested(c, key, node) {
		return nil
	}
	return p.Annotate(ctx, c, key, func() string {
		return strings.Join(slices.DeleteFunc(requestedNodes(c, key), func(listed string) bool { return listed == node }), ",")
	})
}

// followNodeRemoval prints the progress until nothing is left on the node, or the user stops watching.
func followNodeRemoval(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, n leavingNode, submitted map[int]osd.Request) error {
	if err := osd.Follow(ctx, p, c, submitted); err != nil {
		return err
	}

	err := p.AwaitCluster(ctx, c, func(ctx context.Context) (string, error) { return leftOnNode(ctx, p, c, n) })
	if ctx.Err() != nil {
		page := display.NewPage(p.Out)
		page.Text("Follow it with:")
		page.Command("kubectl castellan -n " + c.Namespace + " status")
		return errors.Join(page.Err(), plugin.StoppedWatching(ctx))
	}
	if err != nil {
		return err
	}

	_, err = fmt.Fprintf(p.Out, "node %s: removed; delete its Node, and take it out of spec.storage.nodes if it is listed\n", n.name)
	return err
}

// leftOnNode says what a node's removal still waits for after osd.Follow has returned, or returns "". It checks the OSDs,
// then the mons, and then the node's fence. It fails if an OSD or a mon is going to stay.
func leftOnNode(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, leaving leavingNode) (string, error) {
	osds, err := osd.Deployments(ctx, p, c.Namespace)
	if err != nil {
		return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
	}
	for _, id := range leaving.osds {
		if d := osds[id]; d != nil && spec.HostOf(d) == leaving.host {
			return "", fmt.Errorf("osd.%d stays on node %s: its removal was cancelled", id, leaving.name)
		}
	}

	for _, mon := range leaving.mons {
		d, err := kube.Lookup[appsv1.Deployment](ctx, p.Client, client.ObjectKeyFromObject(mon))
		switch {
		case err != nil:
			return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
		case d == nil:
			continue
		case d.Annotations[names.MoveMonAnnotation] == "":
			return "", fmt.Errorf("mon %s stays on node %s: its successor has failed, or the request was cancelled "+
				"(see the event MonMoveFailed; to try again, repeat this command)", mon.Labels["mon"], leaving.name)
		}
		return "mon " + mon.Labels["mon"] + " to be replaced: " + plugin.ComponentProgress(names.ComponentMon)(c), nil
	}

	entry := plugin.LostNode(c, leaving.name)
	switch {
	case isRequested(c, names.GoneNodesAnnotation, leaving.name):
		return describeOperatorsWork(entry), nil
	case entry != nil && entry.State == cephv1.NodeFenced && leaving.unreachable():
		return "the end of its fence: " + plugin.DescribeLostNode(entry), nil
	}
	return "", nil
}
