// Package mon manages a cluster's mons. It observes them, gets the next step from package plan,
// and builds the objects with package spec.
//
// It makes no decisions itself and changes the mon endpoints only through plan steps.
package mon

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Controller runs the mons of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toClusters := func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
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
			{Object: &corev1.Pod{}, Map: kube.OnlyApp(spec.App, toClusters), When: podChanged()},
			{Object: &corev1.Pod{}, Map: kube.OnlyApp(earlier.App, toClusters), When: kube.Changed()},
			{Object: &corev1.Node{}, Map: toClusters, When: nodeChanged()},
			{Object: &storagev1.StorageClass{}, Map: toClusters, When: kube.Changed()},
			access.WatchKeys(&cephv1.CephClusterList{}),
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now time.Time
	// Cluster holds the inputs of the pods.
	Cluster podspec.Cluster
	// Stored holds the identity, the mon endpoints as they were read, and the connection to Ceph.
	Stored access.Cluster
	// Version is the accepted Ceph version, or "" if there is none yet.
	Version string
	// State is the planner's input. State.List starts as Stored.List, and gets the updates that this reconcile will store.
	State plan.State

	// Deployments holds the mons' Deployments by ID.
	Deployments map[string]*appsv1.Deployment
	// Rollout is the state of the update of those Deployments.
	Rollout rollout.State
	// Evictions is the routine update of the mons' PDB.
	Evictions kit.Plan
	// StopAnswer is the disruption budget's answer if the next step stops a mon that is in quorum.
	StopAnswer budget.Answer
	// LostStorePods holds, by mon ID, the pods whose store is lost or corrupt.
	LostStorePods map[string]*corev1.Pod
	// Canaries maps the mon ID of each canary to its spec hash.
	Canaries map[string]string
	// Services holds the mons' Services by ID.
	Services map[string]*corev1.Service
	// NodeSelectors holds, by mon ID, the node selector of each mon that is pinned by a custom hostname label.
	NodeSelectors map[string]map[string]string
	// Nodes holds, by mon ID, the node that the mon is pinned to or runs on, if it exists.
	Nodes map[string]*corev1.Node
	// Misfits holds, by mon ID, what the spec asks for that the mon cannot satisfy.
	Misfits map[string]misfit
	// OwnClasses identifies the StorageClasses that this cluster itself serves, on which no mon may be stored. It is read only
	// if spec.mon has a volumeClaimTemplate, or a move has failed.
	OwnClasses volumes.OwnClasses
	// Fallbacks holds, by zone, the storage of new mons where the spec's is refused or has failed. Nil is a host path.
	Fallbacks map[string]*cephv1.VolumeClaimTemplate
	// OnPVC holds, for each listed mon without a Deployment whose store can be located, whether the store is on a PVC.
	OnPVC map[string]bool
	// MissingPVCs lists the mons whose PVC must be recreated.
	MissingPVCs []string
	// EmptyPVCs holds, by mon ID, the PVCs that were created for a new mon and cannot hold a store.
	EmptyPVCs map[string]*corev1.PersistentVolumeClaim
	// KeptPVCs holds, by mon ID, the PVCs on which mons stay. They are expanded and compared with their volumeClaimTemplate.
	KeptPVCs map[string]*corev1.PersistentVolumeClaim
	// UnusedPVCs holds a warning for each PVC whose mon has left the cluster.
	UnusedPVCs []cephv1.Problem
	// Expandable holds the StorageClasses that allow expansion. It is read only if spec.mon has a volumeClaimTemplate.
	Expandable map[string]bool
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
	// ZoneError is set if the stretch settings are invalid or contradict the existing mons.
	ZoneError error
	// KeyVersion is the version of the mons' keyring in the key rotation record. A new version restarts the mons.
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
		Misfits:       map[string]misfit{},
		Fallbacks:     map[string]*cephv1.VolumeClaimTemplate{},
		OnPVC:         map[string]bool{},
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

	observed.HasKeyring, err = c.hasKeyring(ctx, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}

	rotation, _, err := cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	observed.KeyVersion = rotation.MonKeyring

	observed.State = plan.State{
		Namespace: cl.Namespace, Now: observed.Now, List: observed.Stored.List, Mons: map[string]plan.Mon{}, External: cl.Spec.Mon.ExternalMonIDs,
		Spec: planSpec(cl, cluster.Settings, observed.Cluster.HostNetwork), Paused: rollout.Paused(cl),
	}

	// The endpoints record the accepted version before any mon runs it.
	observed.State.List.CephVersion = cmp.Or(observed.Version, observed.State.List.CephVersion)

	// Evidence that the cluster has run keeps the planner from bootstrapping new mons with empty stores.
	if cephStatus := cl.Status.CephStatus; cephStatus != nil && cephStatus.FSID != "" {
		observed.State.Ran = "the CephCluster's status shows that Ceph has run with fsid " + cephStatus.FSID
	} else if observed.Stored.Bootstrapped && observed.Stored.BootstrappedFor != cl.UID {
		observed.State.Ran = "Secret " + identity.Secret + " belongs to a cluster that predates this CephCluster"
		observed.State.Inherited = true
	}

	// The first mons wait until the nodes have been searched for the stores of an earlier cluster.
	if cluster.Bootstrapped && len(observed.Stored.List.Mons) == 0 {
		stores, err := earlier.Observe(ctx, c.Cache, cl, cluster.Pods)
		if err != nil {
			return Observed{}, err
		}
		observed.State.FirstID = stores.FirstMon()
		if wait := stores.Wait(); wait != nil {
			observed.State.EarlierStores = &plan.Action{Kind: plan.Await, Problem: wait.Problem}
		}
	}

	for _, id := range observed.Stored.List.IDs() {
		entry := observed.Stored.List.Mons[id]
		observed.updateMon(id, func(mon *plan.Mon) {
			mon.Listed = true
			mon.Addr = entry.Addr
			mon.Place = entry.Place
		})
	}

	// The readers add to observed. readNodes needs the Deployments, pods and storage, and
	// readQuorum needs the Deployments and what readNodes found about maintenance.
	readers := []func(context.Context, *cephv1.CephCluster, *Observed) error{
		c.readDeploymentsAndServices, c.readPods, c.readStorage, c.readNodes, c.readQuorum, c.readEndpointsDeletion,
	}
	for _, read := range readers {
		if err := read(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}

	// The remaining steps derive state from what was read, and each may use the results of those before it. In particular,
	// the zones decide which volumeClaimTemplate applies, and the misfits decide which zones need fallback storage.
	observed.updatePlaces()
	observed.useExportedAddresses(cl)
	observed.ZoneError = observed.assignZones(cl)
	observed.State.Frozen = observed.ZoneError != nil

	if err := c.observeMisfits(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readFallbacks(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readPVCs(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readKeptPVCs(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if observed.UnusedPVCs, err = c.findUnusedPVCs(ctx, observed.State); err != nil {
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

	// IDs are never reused, and the cache may lack an object that has one. So the API server is asked before an ID is allocated.
	if plan.Next(observed.State).Kind == plan.Reserve {
		if err := c.readUsedIDs(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}
	return observed, nil
}

// updateMon changes the state of a mon, and adds the mon if it is not known yet.
func (s *Observed) updateMon(id string, change func(*plan.Mon)) {
	m := s.State.Mons[id]
	change(&m)
	s.State.Mons[id] = m
}

// planSpec returns the desired mon configuration. For compatibility, operator settings override
// the cluster spec.
func planSpec(cl *cephv1.CephCluster, operator settings.Settings, hostNetwork bool) plan.Spec {
	health := cl.Spec.HealthCheck.DaemonHealth.Monitor
	desired := plan.Spec{
		Count: cl.Spec.Mon.EffectiveCount(), AllowMultiplePerNode: cl.Spec.Mon.AllowMultiplePerNode, HostNetwork: hostNetwork,
		CheckInterval: health.EffectiveInterval(cephv1.DefaultMonHealthInterval), Port: endpoints.PortV1, Stretch: zones.Of(&cl.Spec),
		Soak: cmp.Or(operator.RolloutSoak, settings.DefaultRolloutSoak),
	}

	// Package unhandled reports an invalid timeout.
	desired.OutTimeout, _ = health.EffectiveTimeout(cephv1.DefaultMonOutTimeout)
	desired.OutTimeout = ptr.Deref(operator.MonOutTimeout, desired.OutTimeout)
	desired.CheckInterval = ptr.Deref(operator.MonCheckInterval, desired.CheckInterval)

	if health.Disabled {
		desired.OutTimeout = 0
	}
	if network.Effective(cl).RequiresMsgr2() {
		desired.Port = endpoints.PortV2
	}
	return desired
}

func (c *Controller) hasKeyring(ctx context.Context, namespace string) (bool, error) {
	var secret corev1.Secret
	found, err := kube.Get(ctx, kube.CacheFirst(c.Cache, c.Live), types.NamespacedName{Namespace: namespace, Name: "rook-ceph-mons-keyring"}, &secret)
	if err != nil {
		return false, fmt.Errorf("reading the mons' keyring: %w", err)
	}
	return found, nil
}

// readUsedIDs adds an empty entry to State.Mons for each mon ID that a live object uses, so that the planner allocates a higher ID.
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
