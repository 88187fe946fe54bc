// Package access opens a CephCluster for a controller: its identity, mon endpoints, Ceph connection,
// pod settings and the operator settings. Every controller that needs a cluster starts here.
//
// A Ceph image, version or network is "accepted" once the lifecycle controller has recorded it in the CephCluster's status.
// The other controllers work with the accepted values, which may lag behind the spec.
//
// The package never writes to Kubernetes. Only the API server's NotFound means that an object is absent; any
// other failure is an error.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Dial returns a cluster's Commander: from conn.Pool in production, or a fake in tests.
type Dial func(name string, cfg conn.Config) ceph.Commander

// When returns the predicate for a watch of CephClusters. It lets through changes to the spec, and to the accepted Ceph
// version and network in the status, which all controllers except the lifecycle controller wait for.
func When() predicate.Predicate {
	return predicate.Or(kube.SpecChanged(), kube.Updated(func(before, after *cephv1.CephCluster) bool {
		return !reflect.DeepEqual(before.Status.CephVersion, after.Status.CephVersion) || !reflect.DeepEqual(before.Status.Network, after.Status.Network)
	}))
}

// Named returns a filter for the given Secret names, like kube.Named, that also matches the identity Secret. It is for
// controllers that connect to Ceph and own Secrets. Nothing else would trigger them when a user restores the identity Secret.
func Named(names ...string) func(name string) bool {
	return kube.Named(append([]string{identity.Secret}, names...)...)
}

// IsCluster reports whether an owner is a CephCluster.
func IsCluster(r metav1.OwnerReference) bool { return r.Kind == "CephCluster" }

// Reader opens clusters. Controllers embed it.
type Reader struct {
	// Cache may be stale and omits objects that the operator does not own. Live is the API server.
	Cache, Live client.Reader
	Dial        Dial
	Operator    pods.Operator
	// Settings returns the current operator settings.
	Settings func(ctx context.Context) (settings.Settings, error)
	// Inventory keeps the parsed records of the OSDs between reconciles. If it is nil, every reconcile parses them all again.
	Inventory *inventory.Parser

	// providers says what the Reader may do with an external cluster. The default is to refuse it.
	providers providerAccess
	// ignorePause is set by IgnoringPause.
	ignorePause bool
}

// Cluster is an opened cluster: what Kubernetes has stored about it, and a connection to its Ceph.
type Cluster struct {
	// Object is nil if the namespace has no CephCluster.
	Object *cephv1.CephCluster
	// Pods holds what the cluster's pods share. Its Ceph image is the accepted one, if there is one.
	Pods     podspec.Cluster
	Settings settings.Settings

	// Bootstrapped is true if the identity Secret exists, in which case Identity is valid.
	Bootstrapped bool
	Identity     identity.Identity
	// Owners are the UIDs of the CephClusters that own the Secret; there are none unless another
	// operator created it.
	Owners []types.UID
	// Protected is true if the Secret has names.DisasterProtectionFinalizer.
	Protected bool
	// Deleted is true if the Secret is terminating and only a finalizer keeps it.
	Deleted bool
	// BootstrappedFor is the UID of the CephCluster the identity was created for, or "" if
	// unknown.
	BootstrappedFor types.UID
	// SafeDefaults is true if the cluster has names.SafeDefaultsAnnotation.
	SafeDefaults bool
	// Restore is what an unfinished restore has recorded on the Secret.
	Restore identity.Restore

	// HasEndpoints is true if the mon endpoints ConfigMap exists, in which case List is valid.
	HasEndpoints bool
	List         endpoints.List
	// ListVersion is the ConfigMap's resourceVersion, the precondition for updates derived from
	// List.
	ListVersion string
	// CSI is the ConfigMap's legacy CSI configuration, which is preserved.
	CSI string

	// Sources identifies the versions of the Secret and the ConfigMap that were read. A controller
	// that writes either must set it as Plan.IfUnchanged.
	Sources []kit.Object

	// Ceph is never nil. Without mons, every command fails with a *ceph.UnreachableError.
	Ceph ceph.Commander
	// Objects reads and writes RADOS objects. It is nil without mons.
	Objects ceph.Objects
	// Import is set only for an external cluster.
	Import Import

	// monStore changes whenever the mons' store is replaced, which requires a new connection. It is the ConfigMap's
	// names.MonStoreAnnotation.
	monStore string
}

// HasMons reports whether the identity and at least one mon endpoint exist.
func (c Cluster) HasMons() bool { return c.Bootstrapped && len(c.List.Mons) > 0 }

// Recent returns the reads that are shared with other reconciles. Use it in Observe.
func (c Cluster) Recent() ceph.Recent { return ceph.Recently(c.Ceph) }

var errNoMons = errors.New("the cluster has no mons yet")

// noMons is the Commander of a cluster that has no mons: it fails every command.
func noMons(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
	return ceph.Reply{}, &ceph.UnreachableError{Err: errNoMons}
}

// Open opens a cluster for Observe. It reads the cache, and the API server only on a miss.
func (r Reader) Open(ctx context.Context, cl *cephv1.CephCluster) (Cluster, error) {
	return r.open(ctx, kube.CacheFirst(r.Cache, r.Live), cl)
}

// OpenLive is Open without the cache.
func (r Reader) OpenLive(ctx context.Context, cl *cephv1.CephCluster) (Cluster, error) {
	return r.open(ctx, r.Live, cl)
}

// OpenFor is Open for the active CephCluster of a namespace. It is not an error if there is none;
// check Cluster.Blocked.
func (r Reader) OpenFor(ctx context.Context, namespace string) (Cluster, error) {
	cl, err := Active(ctx, r.Cache, namespace)
	if err != nil || cl == nil {
		return Cluster{Pods: podspec.Cluster{Namespace: namespace}, Ceph: ceph.Func(noMons)}, err
	}
	return r.Open(ctx, cl)
}

// Uncached returns a Reader that sends every read to the API server.
func (r Reader) Uncached() Reader {
	r.Cache = r.Live
	return r
}

// IgnoringPause returns a Reader that also opens a cluster that is stopped, or whose mons are being repaired.
func (r Reader) IgnoringPause() Reader {
	r.ignorePause = true
	return r
}

// open reads a cluster through from. While the cluster is stopped or its mons are being repaired, it returns a wait as its error.
func (r Reader) open(ctx context.Context, from client.Reader, cl *cephv1.CephCluster) (Cluster, error) {
	if wait := cmp.Or(UnderRepair(cl), downtime.Paused(cl)); wait != nil && !r.ignorePause {
		return Cluster{}, kit.Waiting(*wait)
	}

	cluster, err := r.read(ctx, from, cl.Namespace, cl)
	if err != nil {
		return Cluster{}, err
	}
	cluster.Settings, err = r.Settings(ctx)
	if err != nil {
		return Cluster{}, err
	}

	accepted := ptr.Deref(cl.Status.CephVersion, cephv1.ClusterVersion{})
	cluster.Object = cl
	cluster.Pods = pods.Cluster(cl, r.Operator, cluster.Settings, cluster.Identity.FSID, accepted.Version)
	cluster.Pods.CephImage = cmp.Or(accepted.Image, cluster.Pods.CephImage)
	if cluster.SafeDefaults {
		cluster.Pods.UseSafeDefaults(&cl.Spec)
	}
	return cluster, nil
}

// ManagesPodBudgets reports whether the operator manages the cluster's PodDisruptionBudgets.
func (c Cluster) ManagesPodBudgets() bool {
	return ptr.Deref(c.Object.Spec.DisruptionManagement.ManagePodBudgets, c.SafeDefaults)
}

// Budget returns the disruption budget of a cluster for the current reconcile.
func (r Reader) Budget(ctx context.Context, c Cluster) budget.Budget {
	return budget.Budget{Cluster: c.Object, Cache: r.Cache, Live: r.Live, Ceph: c.Ceph, Now: kit.Now(ctx), Unguarded: !c.ManagesPodBudgets()}
}

// Active returns the CephCluster that the operator runs in a namespace, or nil if there is none. Of several, Precedes chooses one.
func Active(ctx context.Context, from client.Reader, namespace string) (*cephv1.CephCluster, error) {
	list, err := kube.List(ctx, from, &cephv1.CephClusterList{}, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	var active *cephv1.CephCluster
	for i := range list.Items {
		if cl := &list.Items[i]; active == nil || Precedes(cl, active) {
			active = cl
		}
	}

	if active != nil {
		if err := kube.CheckReadable(ctx, active); err != nil {
			return nil, err
		}
	}
	return active, nil
}

// Precedes reports whether a, rather than b, is the active CephCluster of their namespace.
//
// A bootstrapped cluster wins whatever its age: undoing its deletion recreates the object, which is then the newest.
// Otherwise the older wins, with ties broken by name.
func Precedes(a, b *cephv1.CephCluster) bool {
	if pods.Bootstrapped(a) != pods.Bootstrapped(b) {
		return pods.Bootstrapped(a)
	}
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name)) < 0
}

// Action is an action that needs only a Ceph connection, such as ceph.Change.
type Action interface {
	kit.Action
	Do(ctx context.Context, c ceph.Commander) error
}

// Do implements kit.Doer for every Action.
func (r Reader) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	cephAction, ok := action.(Action)
	if !ok {
		return fmt.Errorf("unknown action %T", action)
	}

	cluster, err := r.Read(ctx, cl.Namespace)
	if err != nil {
		return err
	}
	return cephAction.Do(ctx, cluster.Ceph)
}

// Ceph returns the Commander of the cluster in namespace. If the mons are unknown it returns an
// error prefixed with doing.
func (r Reader) Ceph(ctx context.Context, namespace, doing string) (ceph.Commander, error) {
	cluster, err := r.Read(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if !cluster.HasMons() {
		return nil, fmt.Errorf("%s: the cluster's mons are not known", doing)
	}
	return cluster.Ceph, nil
}

// Read reads the identity and mon endpoints live, for Do and Confirm. It leaves Object, Pods and
// Settings empty.
func (r Reader) Read(ctx context.Context, namespace string) (Cluster, error) {
	return r.read(ctx, r.Live, namespace, nil)
}

// read reads the identity Secret and the mon endpoints, and connects to Ceph. Every connection is made through it, so no
// caller can miss the check for an external cluster. cl is nil if the caller does not have the CephCluster.
func (r Reader) read(ctx context.Context, from client.Reader, namespace string, cl *cephv1.CephCluster) (Cluster, error) {
	cluster := Cluster{List: endpoints.Empty(), Ceph: ceph.Func(noMons)}
	secret, err := kube.Lookup[corev1.Secret](ctx, from, types.NamespacedName{Namespace: namespace, Name: identity.Secret})
	if err != nil {
		return Cluster{}, fmt.Errorf("reading the cluster's identity: %w", err)
	}

	hasSecret := secret != nil
	externalBySpec := cl != nil && cl.Spec.IsExternal()
	externalBySecret := hasSecret && identity.Imported(secret.Annotations, secret.Data)
	if externalBySpec || externalBySecret {
		return r.readProvider(ctx, from, namespace, cl, secret)
	}

	cluster.Bootstrapped = hasSecret
	if hasSecret {
		cluster.Sources = append(cluster.Sources, &corev1.Secret{ObjectMeta: secret.ObjectMeta})
		for _, owner := range secret.OwnerReferences {
			if IsCluster(owner) {
				cluster.Owners = append(cluster.Owners, owner.UID)
			}
		}
		cluster.Protected = slices.Contains(secret.Finalizers, names.DisasterProtectionFinalizer)
		cluster.Deleted = !secret.DeletionTimestamp.IsZero()
		cluster.BootstrappedFor = types.UID(secret.Annotations[names.BootstrappedForAnnotation])
		cluster.SafeDefaults = secret.Annotations[names.SafeDefaultsAnnotation] == "true"
		cluster.Restore = identity.RestoreOf(secret.Annotations)
		cluster.Identity, err = identity.Parse(secret.Data)
		if err != nil {
			return Cluster{}, fmt.Errorf("reading the cluster's identity: %w", err)
		}
	}

	var configMap corev1.ConfigMap
	hasConfigMap, err := kube.Get(ctx, from, types.NamespacedName{Namespace: namespace, Name: endpoints.ConfigMap}, &configMap)
	if err != nil {
		return Cluster{}, fmt.Errorf("reading the mon endpoints: %w", err)
	}
	cluster.HasEndpoints = hasConfigMap
	if hasConfigMap {
		cluster.List, err = endpoints.Parse(configMap.Data)
		if err != nil {
			return Cluster{}, fmt.Errorf("reading the mon endpoints from ConfigMap %s: %w", endpoints.ConfigMap, err)
		}
		cluster.Sources = append(cluster.Sources, &corev1.ConfigMap{ObjectMeta: configMap.ObjectMeta})
		cluster.CSI = configMap.Data["csi-cluster-config-json"]
		cluster.ListVersion = configMap.ResourceVersion
		cluster.monStore = configMap.Annotations[names.MonStoreAnnotation]
	}

	r.connect(namespace, &cluster)
	return cluster, nil
}

// connect sets the cluster's Ceph and Objects if it has mons.
func (r Reader) connect(namespace string, cluster *Cluster) {
	if cluster.HasMons() {
		cluster.Ceph = r.Dial(namespace, conn.Config{
			FSID: cluster.Identity.FSID, MonHost: cluster.monHost(), User: cluster.Identity.User, Key: cluster.Identity.Key, Store: cluster.monStore,
			Isolated: cluster.Import.Secret != nil, // someone else controls an external cluster
		})
		cluster.Objects = ceph.ObjectsOf(cluster.Ceph)
	}
}
