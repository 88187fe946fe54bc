package mon

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// nodeIndex finds nodes by name and by their label kubernetes.io/hostname, which need not be unique.
type nodeIndex struct {
	all        []corev1.Node
	byName     map[string]*corev1.Node
	byHostname map[string]*corev1.Node
	// namesByHostname has all nodes with a hostname label. byHostname has only the last one.
	namesByHostname map[string][]string
}

func indexNodes(nodes []corev1.Node) nodeIndex {
	index := nodeIndex{all: nodes, byName: map[string]*corev1.Node{}, byHostname: map[string]*corev1.Node{}, namesByHostname: map[string][]string{}}
	for i := range nodes {
		node := &nodes[i]
		hostname := node.Labels[corev1.LabelHostname]
		index.byName[node.Name] = node
		index.byHostname[hostname] = node
		index.namesByHostname[hostname] = append(index.namesByHostname[hostname], node.Name)
	}
	return index
}

// nodeUsable reports whether a node is ready and not cordoned.
func nodeUsable(n *corev1.Node) bool { return !n.Spec.Unschedulable && kube.NodeReady(n) }

// readNodes finds the node of each mon and canary, and detects deleted nodes.
func (c *Controller) readNodes(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	list, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}

	zoneLabel := cl.Spec.Mon.EffectiveFailureDomainLabel()
	observed.State.UsableNodes = map[string]int{}
	for i := range list.Items {
		if n := &list.Items[i]; nodeUsable(n) {
			observed.State.UsableNodes[n.Labels[zoneLabel]]++
		}
	}

	nodes := indexNodes(list.Items)
	inMaintenance := downtime.Nodes(cl)
	observed.NodeSelectors = map[string]map[string]string{}
	for id := range observed.State.Mons {
		observed.updateMon(id, func(m *plan.Mon) {
			observed.locateCanary(cl, m, nodes)
			observed.locateMon(id, m, nodes)
			m.Maintenance = mayBeInMaintenance(*m, inMaintenance)
		})
	}
	return nil
}

// locateCanary completes the place of a scheduled canary from its node, or drops a place that cannot be used.
func (s *Observed) locateCanary(cl *cephv1.CephCluster, mon *plan.Mon, nodes nodeIndex) {
	place := mon.Canary.Place
	if place == nil {
		return
	}
	node := nodes.byName[place.Name]
	if node == nil {
		mon.Canary.Place = nil // the node was deleted, and Kubernetes will delete the canary
		return
	}

	place.Hostname = node.Labels[corev1.LabelHostname]
	place.Address = spec.NodeIP(node, s.Cluster.IPv6)
	if len(cl.Spec.Mon.EffectiveZones()) > 0 {
		place.Zone = node.Labels[cl.Spec.Mon.EffectiveFailureDomainLabel()]
	}
	if s.State.Spec.HostNetwork {
		mon.Address = spec.HostAddress(node, s.Cluster.IPv6)
	}

	// A mon on a host path is pinned by the hostname label. If that label is missing or not unique, the mon could land on
	// another node and start with an empty store. A host path may also be the fallback for a refused or failed template.
	sameHostname := nodes.namesByHostname[place.Hostname]
	ambiguous := len(sameHostname) > 1 || place.Hostname == ""
	mayUseHostPath := cl.Spec.Mon.ClaimFor(place.Zone) == nil || s.templateRefusal(cl, place.Zone) != "" || s.State.List.FailedMove != ""
	if ambiguous && mayUseHostPath {
		slices.Sort(sameHostname)
		mon.Canary.Place = nil
		mon.Canary.Refused = fmt.Sprintf("it would be on node %s, and the nodes %s all have the label %s=%s: give each node its own",
			node.Name, strings.Join(sameHostname, ", "), corev1.LabelHostname, place.Hostname)
	}
}

// locateMon sets a mon's entries in Nodes and NodeSelectors, and the fields of mon that describe its node.
func (s *Observed) locateMon(id string, mon *plan.Mon, nodes nodeIndex) {
	hasHostname := mon.Place != nil && mon.Place.Hostname != ""
	var customLabel string
	if hasHostname {
		customLabel = customHostLabel(*mon.Place, s.Deployments[id], nodes.byName[mon.Place.Name], s.Stored.Settings.HostnameLabel)
	}

	pinned := isPinnedToHost(s.Deployments[id], cmp.Or(customLabel, corev1.LabelHostname))
	mon.Pinned = pinned

	// First, the node that the endpoints record for the mon.
	if hasHostname {
		node := nodes.byHostname[mon.Place.Hostname]
		if customLabel != "" {
			node, s.NodeSelectors[id] = selectByLabel(*mon.Place, customLabel, nodes.all)
		}
		mon.NodeGone = node == nil && pinned
		mon.NodeFit = node != nil && nodeUsable(node)
		if node != nil && s.onHostNetwork(id) {
			mon.NewNodeAddress = spec.MovedTo(node, mon.Addr.Addr())
		}
		// While a mon that can move has no pod, its original node is the best guess.
		if pinned || !mon.Unschedulable {
			s.Nodes[id] = node
		}
	}

	// For a mon that is not pinned, the node of its pod takes precedence.
	if node := nodes.byName[mon.PodNode]; node != nil && !pinned {
		s.Nodes[id] = node
		mon.NodeFit = nodeUsable(node)
	}

	// A pod outlives the reboot of its node. Its mon then needs as much time to start as the mon of a new pod.
	status, since := kube.NodeReadiness(nodes.byName[mon.PodNode])
	if status == corev1.ConditionTrue && since.After(mon.ScheduledAt) {
		mon.ScheduledAt = since
	}
}

// mayBeInMaintenance reports whether a mon's node may be among inMaintenance. On entry, m.Maintenance says
// whether one of the mon's pods is on such a node.
func mayBeInMaintenance(m plan.Mon, inMaintenance []string) bool {
	if m.Pinned {
		return m.Place != nil && slices.Contains(inMaintenance, m.Place.Name)
	}
	// The mon's PVC may tie it to a node, and only a scheduled pod shows which one.
	return len(inMaintenance) > 0 && (!m.Scheduled || m.Maintenance)
}

// isPinnedToHost reports whether a mon can only run on its node. A PVC-backed mon can move, so losing its
// original node does not matter.
func isPinnedToHost(d *appsv1.Deployment, hostLabel string) bool {
	return d == nil || d.Spec.Template.Spec.NodeSelector[hostLabel] != ""
}

// nodeChanged matches node creation and deletion and changes to readiness, cordoning, labels,
// taints and addresses. It filters out routine kubelet status updates.
func nodeChanged() predicate.Predicate {
	return kube.Updated(func(before, after *corev1.Node) bool {
		usabilityChanged := kube.NodeReady(before) != kube.NodeReady(after) || before.Spec.Unschedulable != after.Spec.Unschedulable
		placementChanged := !maps.Equal(before.Labels, after.Labels) || len(before.Spec.Taints) != len(after.Spec.Taints)
		annotationChanged := before.Annotations[names.MonIPAnnotation] != after.Annotations[names.MonIPAnnotation]
		addressChanged := !slices.Equal(before.Status.Addresses, after.Status.Addresses) || annotationChanged
		return usabilityChanged || placementChanged || addressChanged
	})
}
