// Package mon manages a cluster's mons. It observes them, gets the next step from package plan,
// and builds the objects with package spec.
//
// It makes no decisions itself and changes the mon endpoints only through plan steps.
package mon

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Controller runs the mons of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	byLabel := func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
		return kube.ToAll(&cephv1.CephClusterList{})(ctx, cache, obj)
	}
	return kit.Options{
		Name: "mon", Gate: access.WhileRunning,
		Report: kit.ComponentReport(names.ComponentMon), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns: []kit.Object{
			&appsv1.Deployment{}, &corev1.Service{}, &corev1.ConfigMap{}, &corev1.Secret{},
			&policyv1.PodDisruptionBudget{}, &discoveryv1.EndpointSlice{},
		},
		// The identity, keyring, endpoints, Deployments, Services, PDB and client-facing objects.
		OwnsNamed: kube.Named(spec.App, spec.App+"-", "rook-ceph-mons-keyring", endpoints.Secret, endpoints.Service+"-"),
		Watches: []kit.Watch{
			{Object: &corev1.Pod{}, Map: kube.OnlyApp(spec.App, byLabel), When: podChanged()},
			{Object: &corev1.Node{}, Map: byLabel, When: nodeChanged()},
			access.WatchKeys(&cephv1.CephClusterList{}),
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now     time.Time
	Cluster podspec.Cluster
	Stored  access.Cluster
	// Version is the accepted Ceph version, or "" if there is none yet.
	Version string
	State   plan.State
	// Deployments are the mons' Deployments by id.
	Deployments map[string]*appsv1.Deployment
	Rollout     rollout.State
	// Evictions updates the PDB. Stop is the budget's answer if the next step stops a mon that is in quorum.
	Evictions  kit.Plan
	StopAnswer budget.Answer
	// LostStorePods holds, by mon ID, the pods whose store is lost or corrupt.
	LostStorePods map[string]*corev1.Pod
	// Canaries maps the mon ID of each canary to its spec hash.
	Canaries map[string]string
	// Services holds the mons' Services by ID.
	Services map[string]*corev1.Service
	// NodeSelectors holds spec.Mon.NodeSelector by mon ID.
	NodeSelectors map[string]map[string]string
	// Nodes holds, by mon ID, the node that the mon is pinned to or runs on, if it exists. PodNodes has the names of the pods' nodes.
	Nodes    map[string]*corev1.Node
	PodNodes map[string]string
	// Pinned is the set of mons that can run only on their node.
	Pinned map[string]bool
	// Misfits holds, by mon ID, what the spec asks for that the mon cannot satisfy.
	Misfits map[string]misfit
	// Unschedulable is the set of mons whose pod cannot be scheduled.
	Unschedulable map[string]bool
	// MissingPVCs lists the mons whose PVC must be recreated.
	MissingPVCs []string
	// EmptyPVCs holds, by mon ID, the PVCs that were created for a new mon and cannot hold a store.
	EmptyPVCs map[string]*corev1.PersistentVolumeClaim
	// OutOfQuorum is how many listed mons are out of quorum.
	OutOfQuorum int
	// ListDeleted reports whether the endpoints ConfigMap is terminating, held only by its
	// finalizer.
	ListDeleted bool
	// HasKeyring reports whether the mon keyring Secret exists.
	HasKeyring bool
	// Monmap is empty without quorum.
	Monmap cephmon.Map
	// External holds the mons of spec.mon.externalMonIDs, which Stored.List and State.List omit.
	External []endpoints.Mon
	// ZoneError is the result of assignZones.
	ZoneError error
	// KeyVersion is as in spec.Mon.
	KeyVersion string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{
		Now:           kit.Now(ctx),
		Deployments:   map[string]*appsv1.Deployment{},
		Canaries:      map[string]string{},
		LostStorePods: map[string]*corev1.Pod{},
		Services:      map[string]*corev1.Service{},
		Nodes:         map[string]*corev1.Node{},
		PodNodes:      map[string]string{},
		Pinned:        map[string]bool{},
		Misfits:       map[string]misfit{},
		Unschedulable: map[string]bool{},
		EmptyPVCs:     map[string]*corev1.PersistentVolumeClaim{},
	}
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed.Stored = cluster
	observed.Cluster = cluster.Pods
	observed.Version = cluster.Pods.CephVersion
	observed.Stored.List, observed.External = splitExternal(cluster.List)
	if observed.HasKeyring, err = c.hasKeyring(ctx, cl.Namespace); err != nil {
		return Observed{}, err
	}
	rotation, _, err := cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	observed.KeyVersion = rotation.MonKeyring
	observed.State = plan.State{
		Now: observed.Now, List: observed.Stored.List, Mons: map[string]plan.Mon{}, External: cl.Spec.Mon.ExternalMonIDs,
		Spec: planSpec(cl, cluster.Settings, observed.Cluster.HostNetwork), Paused: rollout.Paused(cl),
	}
	if observed.Version != "" {
		// The endpoints record this version before any mon runs it.
		observed.State.List.CephVersion = observed.Version
	}
	if st := cl.Status.CephStatus; st != nil && st.FSID != "" {
		observed.State.Ran = "the CephCluster's status shows that Ceph has run with fsid " + st.FSID
	} else if observed.Stored.Bootstrapped && observed.Stored.BootstrappedFor != cl.UID {
		observed.State.Ran = "Secret " + identity.Secret + " belongs to a cluster that predates this CephCluster"
		observed.State.Inherited = true
	}
	for _, id := range observed.Stored.List.IDs() {
		m := observed.Stored.List.Mons[id]
		observed.updateMon(id, func(p *plan.Mon) {
			p.Listed = true
			p.Addr = m.Addr
			p.Place = m.Place
		})
	}
	for _, observeFn := range []func(context.Context, *cephv1.CephCluster, *Observed) error{c.readDeploymentsAndServices, c.readPods, c.readNodes, c.readQuorum, c.readEndpointsDeletion} {
		if err := observeFn(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}
	observed.followExports(cl)
	observed.ZoneError = observed.assignZones(cl)
	observed.State.Frozen = observed.ZoneError != nil
	if err := c.observeMisfits(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readPVCs(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	observed.markStaleCanaries(cl)
	if cluster.Bootstrapped && observed.Version != "" {
		if err := c.observeRollout(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}
	if err := c.observeBudget(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	// IDs are never reused, so check the API server before allocating one.
	if plan.Next(observed.State).Kind == plan.Reserve {
		if err := c.readUsedIDs(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}
	return observed, nil
}

func (s *Observed) updateMon(id string, change func(*plan.Mon)) {
	m := s.State.Mons[id]
	change(&m)
	s.State.Mons[id] = m
}

// planSpec returns the desired mon configuration. For compatibility, operator settings override
// the cluster spec.
func planSpec(cl *cephv1.CephCluster, set settings.Settings, hostNetwork bool) plan.Spec {
	health := cl.Spec.HealthCheck.DaemonHealth.Monitor
	s := plan.Spec{
		Count: cl.Spec.Mon.EffectiveCount(), AllowMultiplePerNode: cl.Spec.Mon.AllowMultiplePerNode, HostNetwork: hostNetwork,
		CheckInterval: health.EffectiveInterval(cephv1.DefaultMonHealthInterval), Port: endpoints.PortV1, Stretch: zones.Of(&cl.Spec),
		Soak: cmp.Or(set.RolloutSoak, settings.DefaultRolloutSoak),
	}
	// Package unhandled reports an invalid timeout.
	s.OutTimeout, _ = health.EffectiveTimeout(cephv1.DefaultMonOutTimeout)
	if set.MonOutTimeout != nil {
		s.OutTimeout = *set.MonOutTimeout
	}
	if set.MonCheckInterval != nil {
		s.CheckInterval = *set.MonCheckInterval
	}
	if health.Disabled {
		s.OutTimeout = 0
	}
	if network.Effective(cl).RequiresMsgr2() {
		s.Port = endpoints.PortV2
	}
	return s
}

func (c *Controller) hasKeyring(ctx context.Context, ns string) (bool, error) {
	var secret corev1.Secret
	found, err := kube.Get(ctx, kube.CacheFirst(c.Cache, c.Live), types.NamespacedName{Namespace: ns, Name: "rook-ceph-mons-keyring"}, &secret)
	if err != nil {
		return false, fmt.Errorf("reading the mons' keyring: %w", err)
	}
	return found, nil
}

// readDeploymentsAndServices reads Deployments and Services.
func (c *Controller) readDeploymentsAndServices(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if err := c.readDeployments(ctx, cl, c.Cache, observed); err != nil {
		return err
	}
	// Read live before bootstrapping or starting a mon: the cache may be stale and omits
	// Deployments created by others.
	ids := observed.Stored.List.IDs()
	if len(ids) == 0 || slices.ContainsFunc(ids, func(id string) bool { return observed.Deployments[id] == nil || observed.State.Mons[id].Stopped }) {
		if err := c.readDeployments(ctx, cl, c.Live, observed); err != nil {
			return err
		}
	}
	return c.readServices(ctx, cl, observed)
}

// readUsedIDs adds an empty entry for each mon ID that a live object uses.
func (c *Controller) readUsedIDs(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &corev1.ServiceList{}, &corev1.PersistentVolumeClaimList{}} {
		err := kube.Each(ctx, c.Live, list, func(obj client.Object) {
			if id, named := strings.CutPrefix(obj.GetName(), spec.App+"-"); named {
				observed.updateMon(id, func(*plan.Mon) {})
			}
		}, client.InNamespace(cl.Namespace))
		if err != nil {
			return fmt.Errorf("finding used mon IDs: listing %T: %w", list, err)
		}
	}
	return nil
}

// readDeployments reads the mons' Deployments.
func (c *Controller) readDeployments(ctx context.Context, cl *cephv1.CephCluster, from client.Reader, observed *Observed) error {
	deps, err := kube.List(ctx, from, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' Deployments: %w", err)
	}
	for i := range deps.Items {
		d := &deps.Items[i]
		id, ok := strings.CutPrefix(d.Name, spec.App+"-")
		if !ok || d.Labels["mon"] != id {
			// A copy, such as that of `kubectl rook-ceph maintenance`, may be using the mon's store.
			if of := d.Labels["mon"]; kube.Skipped(d) && observed.State.Mons[of].Listed {
				observed.updateMon(of, func(m *plan.Mon) { m.Skipped = true })
			}
			continue
		}
		observed.Deployments[id] = d
		observed.updateMon(id, func(m *plan.Mon) {
			m.Deployed = true
			m.Created = d.CreationTimestamp.Time
			m.Skipped = m.Skipped || kube.Skipped(d)
			m.Stopped = d.Spec.Replicas != nil && *d.Spec.Replicas == 0
			m.MoveRequested = d.Annotations[names.MoveMonAnnotation] == "true"
			m.ResumedAt = resumedAt(cl, d)
			m.Leaving = d.Annotations[names.MonRemovingAnnotation] != ""
			m.OutSince = annotationTime(d, names.MonOutSinceAnnotation, observed.Now)
			m.VacatedAt = annotationTime(d, names.MonStoppedForFailoverAnnotation, observed.Now)
		})
	}
	return nil
}

// maxClockSkew is the tolerated clock skew relative to the previous operator instance.
const maxClockSkew = time.Minute

// annotationTime parses a timestamp annotation. An invalid or future time is treated as unset and
// gets rewritten, so it can delay a failover but never hasten or prevent it.
func annotationTime(d *appsv1.Deployment, annotation string, now time.Time) time.Time {
	v := d.Annotations[annotation]
	if v == "" {
		return time.Time{}
	}
	t, err := time.Parse(time.RFC3339, v)
	if err != nil || t.After(now.Add(maxClockSkew)) {
		return time.Time{}
	}
	return t
}

// readPods reads canaries and the mons' own pods.
func (c *Controller) readPods(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' pods: %w", err)
	}
	for _, p := range list.Items {
		id := p.Labels["mon"]
		if p.Labels[names.MonCanaryLabel] == "true" {
			if p.Name != spec.CanaryName(id) || p.DeletionTimestamp != nil {
				continue
			}
			observed.updateMon(id, func(m *plan.Mon) {
				m.Canary.Exists = true
				observed.Canaries[id] = p.Annotations[names.TemplateHashAnnotation]
				if p.Spec.NodeName != "" {
					m.Canary.Place = &endpoints.Place{Name: p.Spec.NodeName, Hostname: p.Spec.NodeName}
				}
				if d := diagnose.Inspect(&p); kube.Unschedulable(&p) != "" {
					m.Canary.Refused = "its canary " + d.Problem + " (" + d.Remedy + ")"
				}
			})
			continue
		}
		// Count terminating pods: on a dead node the old pod lingers and the new one stays
		// pending, but the mon was scheduled.
		observed.updateMon(id, func(m *plan.Mon) {
			m.Scheduled = m.Scheduled || p.Spec.NodeName != ""
			m.Maintenance = m.Maintenance || slices.Contains(downtime.Nodes(cl), p.Spec.NodeName)
		})
		if p.Spec.NodeName != "" && !kube.PodEnded(&p) {
			observed.PodNodes[id] = p.Spec.NodeName
		}
		if p.DeletionTimestamp == nil {
			if kube.Unschedulable(&p) != "" {
				observed.Unschedulable[id] = true
			}
			observed.updateMon(id, func(m *plan.Mon) {
				m.Ready = m.Ready || podReady(&p)
				m.Started = cmp.Or(monStartTime(&p), m.Started)
				m.StoreForeign = cmp.Or(m.StoreForeign, storeForeign(&p))
				m.Crashed = m.Crashed || diagnose.Inspect(&p).Crashed
				if storeGone(&p) {
					m.StoreCorrupt = storeCorrupt(&p)
					observed.LostStorePods[id] = &p
					m.StoreGone = true
					m.Node = p.Spec.NodeName
					m.PodCreated = p.CreationTimestamp.Time
				}
			})
		}
	}
	return nil
}

// storeGone reports whether the pod's last init attempt refused to recreate a lost store, or its mon found a corrupt one.
func storeGone(p *corev1.Pod) bool {
	end := lastStoreInitExit(p)
	missing := end != nil && end.ExitCode == monmap.ExitStoreGone
	return missing || storeCorrupt(p)
}

// storeCorrupt reports whether the pod's mon could not open its store when it last tried.
func storeCorrupt(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		end := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		return !c.Ready && end != nil && monmap.Corrupt(end.Message)
	})
}

// storeForeign returns the message of a new mon's pod that found another cluster's store, or "".
func storeForeign(p *corev1.Pod) string {
	end := lastStoreInitExit(p)
	if end == nil || end.ExitCode != monmap.ExitStoreForeign {
		return ""
	}
	return cmp.Or(strings.TrimSpace(end.Message), "a new mon has found the store of another cluster")
}

// lastStoreInitExit returns the latest termination of the store init container, or nil.
func lastStoreInitExit(p *corev1.Pod) *corev1.ContainerStateTerminated {
	for _, c := range p.Status.InitContainerStatuses {
		if c.Name == spec.StoreContainer {
			return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		}
	}
	return nil
}

// monStartTime returns when the pod's running mon container started, or zero.
func monStartTime(p *corev1.Pod) time.Time {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == "mon" && c.State.Running != nil {
			return c.State.Running.StartedAt.Time
		}
	}
	return time.Time{}
}

func podReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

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

// readQuorum reads the quorum status. Unreachable mons are input to the plan, not a reconcile error.
func (c *Controller) readQuorum(ctx context.Context, _ *cephv1.CephCluster, observed *Observed) error {
	if !observed.Stored.HasMons() || len(observed.Deployments) == 0 {
		return nil
	}
	q, err := cephmon.New(observed.Stored.Ceph).QuorumStatus(ctx)
	if err != nil {
		observed.State.Unreachable = err.Error()
		return nil
	}
	observed.State.Quorum = true
	observed.Monmap = q.Monmap
	if q.Monmap.StretchMode {
		observed.State.Tiebreaker = q.Monmap.TiebreakerMon
	}
	observed.learnExternal(q)
	for _, m := range q.Monmap.Mons {
		observed.updateMon(m.Name, func(p *plan.Mon) {
			p.InMap = true
			p.InQuorum = q.In(m.Name)
			p.MapAddr = mapAddr(m.PublicAddrs)
		})
	}
	var missing []string
	for _, id := range observed.Stored.List.IDs() {
		m := observed.State.Mons[id]
		if m.InQuorum {
			continue
		}
		observed.OutOfQuorum++
		// Do not notify every client of a brief restart. A mon in maintenance gets no OutSince, but
		// restore-quorum must know that its store is outdated.
		if (m.Skipped && m.Stopped) || m.Maintenance || (!m.OutSince.IsZero() && observed.Now.Sub(m.OutSince) >= observed.State.Spec.CheckInterval) {
			missing = append(missing, id)
		}
	}
	observed.State.List = observed.State.List.WithOutOfQuorum(missing)
	return nil
}

// mapAddr converts a monmap address to endpoint form: port 6789 if msgr1 is served, else 3300.
func mapAddr(a ceph.Addrs) netip.AddrPort {
	for _, proto := range []string{"v1", "v2"} {
		if ap, err := netip.ParseAddrPort(a.Of(proto)); err == nil {
			return ap
		}
	}
	return netip.AddrPort{}
}
