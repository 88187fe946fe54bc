package mon

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"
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
		n := &nodes[i]
		hostname := n.Labels[corev1.LabelHostname]
		index.byName[n.Name] = n
		index.byHostname[hostname] = n
		index.namesByHostname[hostname] = append(index.namesByHostname[hostname], n.Name)
	}
	return index
}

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
func (s *Observed) locateCanary(cl *cephv1.CephCluster, m *plan.Mon, nodes nodeIndex) {
	place := m.Canary.Place
	if place == nil {
		return
	}
	n := nodes.byName[place.Name]
	if n == nil {
		m.Canary.Place = nil // the node was deleted, and Kubernetes will delete the canary
		return
	}
	place.Hostname = n.Labels[corev1.LabelHostname]
	place.Address = spec.NodeIP(n, s.Cluster.IPv6)
	if len(cl.Spec.Mon.EffectiveZones()) > 0 {
		place.Zone = n.Labels[cl.Spec.Mon.EffectiveFailureDomainLabel()]
	}
	if s.State.Spec.HostNetwork {
		m.Address = spec.HostAddress(n, s.Cluster.IPv6)
	}
	// With an ambiguous label, a mon on a host path could land on another node and start with an empty store.
	sameHostname := nodes.namesByHostname[place.Hostname]
	ambiguous := len(sameHostname) > 1 || place.Hostname == ""
	mayUseHostPath := cl.Spec.Mon.ClaimFor(place.Zone) == nil || s.refusal(cl, place.Zone) != "" || s.State.List.FailedMove != ""
	if ambiguous && mayUseHostPath {
		slices.Sort(sameHostname)
		m.Canary.Place = nil
		m.Canary.Refused = fmt.Sprintf("it would be on node %s, and the nodes %s all have the label %s=%s: give each node its own",
			n.Name, strings.Join(sameHostname, ", "), corev1.LabelHostname, place.Hostname)
	}
}

// locateMon sets a mon's entries in Nodes and NodeSelectors, and the fields of m that describe its node.
func (s *Observed) locateMon(id string, m *plan.Mon, nodes nodeIndex) {
	hasHostname := m.Place != nil && m.Place.Hostname != ""
	var customLabel string
	if hasHostname {
		customLabel = customHostLabel(*m.Place, s.Deployments[id], nodes.byName[m.Place.Name], s.Stored.Settings.HostnameLabel)
	}
	pinned := isPinnedToHost(s.Deployments[id], cmp.Or(customLabel, corev1.LabelHostname))
	m.Pinned = pinned
	if hasHostname {
		n := nodes.byHostname[m.Place.Hostname]
		if customLabel != "" {
			n, s.NodeSelectors[id] = selectByLabel(*m.Place, customLabel, nodes.all)
		}
		m.NodeGone = n == nil && pinned
		m.NodeFit = n != nil && nodeUsable(n)
		if n != nil && s.onHostNetwork(id) {
			m.NewNodeAddress = spec.MovedTo(n, m.Addr.Addr())
		}
		// While a mon that can move has no pod, its original node is the best guess.
		if pinned || !m.Unschedulable {
			s.Nodes[id] = n
		}
	}
	if n := nodes.byName[m.PodNode]; n != nil && !pinned {
		s.Nodes[id] = n
		m.NodeFit = nodeUsable(n)
	}

	// A pod outlives the reboot of its node. Its mon then needs as much time to start as that of a new pod.
	if since := readySince(nodes.byName[m.PodNode]); since.After(m.ScheduledAt) {
		m.ScheduledAt = since
	}
}

// readySince returns when a node last became ready, or zero if it is nil or not ready.
func readySince(n *corev1.Node) time.Time {
	if n == nil {
		return time.Time{}
	}
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
			return c.LastTransitionTime.Time
		}
	}
	return time.Time{}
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
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*corev1.Node)
		b, okB := e.ObjectNew.(*corev1.Node)
		if !okA || !okB {
			return true
		}
		usabilityChanged := kube.NodeReady(a) != kube.NodeReady(b) || a.Spec.Unschedulable != b.Spec.Unschedulable
		placementChanged := !maps.Equal(a.Labels, b.Labels) || len(a.Spec.Taints) != len(b.Spec.Taints)
		addressChanged := !slices.Equal(a.Status.Addresses, b.Status.Addresses) || a.Annotations[names.MonIPAnnotation] != b.Annotations[names.MonIPAnnotation]
		return usabilityChanged || placementChanged || addressChanged
	}}
}
