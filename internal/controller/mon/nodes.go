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
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// readNodes fills in node details for each placement and detects deleted nodes.
func (c *Controller) readNodes(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	list, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	byName := map[string]*corev1.Node{}
	byHost := map[string]*corev1.Node{}
	named := map[string][]string{}
	zoneLabel := cl.Spec.Mon.EffectiveFailureDomainLabel()
	observed.State.UsableNodes = map[string]int{}
	for i := range list.Items {
		n := &list.Items[i]
		if !n.Spec.Unschedulable && kube.NodeReady(n) {
			observed.State.UsableNodes[n.Labels[zoneLabel]]++
		}
		byName[n.Name] = n
		named[n.Labels[corev1.LabelHostname]] = append(named[n.Labels[corev1.LabelHostname]], n.Name)
		byHost[n.Labels[corev1.LabelHostname]] = n
	}
	maintenance := downtime.Nodes(cl)
	observed.NodeSelectors = map[string]map[string]string{}
	for id := range observed.State.Mons {
		observed.updateMon(id, func(m *plan.Mon) {
			var customLabel string
			if m.Place != nil && m.Place.Hostname != "" {
				customLabel = customHostLabel(*m.Place, observed.Deployments[id], byName[m.Place.Name], observed.Stored.Settings.HostnameLabel)
			}
			isPinned := isPinnedToHost(observed.Deployments[id], cmp.Or(customLabel, corev1.LabelHostname))
			if isPinned {
				m.Maintenance = m.Place != nil && slices.Contains(maintenance, m.Place.Name)
			} else { // its volume may tie it to a node, and only a pod that is scheduled shows which
				m.Maintenance = len(maintenance) > 0 && (!m.Scheduled || m.Maintenance)
			}
			if p := m.Canary.Place; p != nil {
				n := byName[p.Name]
				if n == nil {
					m.Canary.Place = nil // gone since; the canary will follow
				} else {
					p.Hostname = n.Labels[corev1.LabelHostname]
					p.Address = spec.NodeIP(n, observed.Cluster.IPv6)
					if len(cl.Spec.Mon.EffectiveZones()) > 0 {
						p.Zone = n.Labels[zoneLabel]
					}
					if observed.State.Spec.HostNetwork {
						m.Address = spec.HostAddress(n, observed.Cluster.IPv6)
					}
					// With an ambiguous label, the mon could land on another node and start with
					// an empty store.
					if same := named[p.Hostname]; (len(same) > 1 || p.Hostname == "") && cl.Spec.Mon.ClaimFor(p.Zone) == nil {
						slices.Sort(same)
						m.Canary.Place = nil
						m.Canary.Refused = fmt.Sprintf("it would be on node %s, and the nodes %s all have the label %s=%s: give each node its own",
							n.Name, strings.Join(same, ", "), corev1.LabelHostname, p.Hostname)
					}
				}
			}
			if m.Place != nil && m.Place.Hostname != "" {
				n := byHost[m.Place.Hostname]
				if customLabel != "" {
					n, observed.NodeSelectors[id] = selectByLabel(*m.Place, customLabel, list.Items)
				}
				m.NodeGone = n == nil && isPinned
				m.NodeFit = n != nil && !n.Spec.Unschedulable && kube.NodeReady(n)
				if n != nil && observed.onHostNetwork(id) {
					m.MovedTo = spec.MovedTo(n, m.Addr.Addr())
				}
				if isPinned || !observed.Unschedulable[id] { // between two pods, the first node is the best guess
					observed.Nodes[id] = n
				}
			}
			observed.Pinned[id] = isPinned
			if n := byName[observed.PodNodes[id]]; n != nil && !isPinned {
				observed.Nodes[id] = n
				m.NodeFit = !n.Spec.Unschedulable && kube.NodeReady(n)
			}
		})
	}
	return nil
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
		return !okA || !okB || kube.NodeReady(a) != kube.NodeReady(b) || a.Spec.Unschedulable != b.Spec.Unschedulable ||
			!maps.Equal(a.Labels, b.Labels) || len(a.Spec.Taints) != len(b.Spec.Taints) ||
			!slices.Equal(a.Status.Addresses, b.Status.Addresses) || a.Annotations[names.MonIPAnnotation] != b.Annotations[names.MonIPAnnotation]
	}}
}
