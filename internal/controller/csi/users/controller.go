// Package users provisions CSI access to a CephCluster: cephx users and their Secrets, the
// CephConnection, and the default ClientProfile.
//
// Users and Secrets are reported in status.components.csi. The connection and profile CRDs are
// optional, so they are reported in CSIConnected, which never blocks the cluster. This package
// must not write the driver configuration or change a user's key.
package users

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Reasons of the conditions.
const (
	ReasonCRDsMissing       = "CSICRDsMissing"
	ReasonNotUpdated        = "ConnectionNotUpdated"
	ReasonNoDrivers         = "NoDrivers"
	ReasonDriverUnavailable = "CSIDriverUnavailable"
	ReasonWithheld          = "ReadAffinityWithheld"
	ReasonMonsNotReady      = "MonsNotReady"
	ReasonCipherNotAllowed  = "CipherNotAllowed"
)

// resyncInterval is the period for detecting manual changes to Ceph users, which cannot be
// watched.
const resyncInterval = 10 * time.Minute

// Controller reconciles the CSI users, connection and profile of CephClusters. Its fields Cache, Live and Operator come
// from access.Reader.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	opts := kit.Options{
		Name: "csi-users", Report: kit.ComponentReport(names.ComponentCSI), When: access.When(), AdoptFrom: sets.New("rook"),
		Owns: []kit.Object{&corev1.Secret{}}, OwnsNamed: access.Named("rook-csi-"),
		Watches: []kit.Watch{
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(endpoints.ConfigMap, kube.ToAll(&cephv1.CephClusterList{}))},
			{Object: &cephv1.CephRBDMirror{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.SpecChanged()},
		},
	}

	// These objects are in the operator namespace and named after the cluster's namespace.
	byName := func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
		// Listing by this name would fail for a user's profile, which names no watched namespace.
		return slices.DeleteFunc(clustersIn(ctx, cache, metav1.NamespaceAll), func(k kit.Key) bool { return k.Namespace != obj.GetName() })
	}
	opts.Watches = append(opts.Watches,
		kit.Watch{Object: &csiv1.CephConnection{}, Map: byName, When: kube.SpecChanged(), Optional: true},
		kit.Watch{Object: &csiv1.ClientProfile{}, Map: byName, When: kube.SpecChanged(), Optional: true})

	opts.Watches = append(opts.Watches, driverWatches()...)
	return opts
}

func clustersIn(ctx context.Context, cache client.Reader, namespace string) []kit.Key {
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, namespace)
}

// Observed is the observed state that Plan uses.
type Observed struct {
	Cluster podspec.Cluster
	Mons    endpoints.List
	// Unreachable is the reason Ceph could not be reached. Entities and Monmap are valid only if it is empty.
	Unreachable string
	Entities    []auth.Entity
	Monmap      cephmon.Map
	// Mounted says, by entity, why a mount may still depend on an expired key.
	Mounted map[string]string
	// Secrets are those of the users' Secrets that exist.
	Secrets []corev1.Secret
	// MissingKind names the kind of csi.ceph.io that is not installed, "" if all are.
	MissingKind string
	// MirrorDaemons is the number of rbd-mirror daemons, 0 for none.
	MirrorDaemons int
	Drivers       Drivers
	// KernelMountOptions is the operator's default for CephFS mounts.
	KernelMountOptions string
	// SkipResources is true if ROOK_CREATE_CSI_OPERATOR_RESOURCES is false, so that no connection or profile is written.
	SkipResources bool
	// Abandoned is true if SkipResources is set, and the CephConnection that the operator wrote earlier still exists.
	Abandoned bool
	// Restoring is the wait for an unfinished restore, or nil.
	Restoring *kit.Wait
	// Imported has the Secrets in the namespace of an external cluster.
	Imported clientprofile.Secrets
	// ProviderFailure is set if an external cluster cannot be queried.
	ProviderFailure *kit.Wait
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It reads nothing until the cluster is bootstrapped.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	if !pods.Bootstrapped(cl) {
		return Observed{}, nil
	}

	cluster, err := c.ReadingProviders().Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed := Observed{Cluster: cluster.Pods, Mons: cluster.List, KernelMountOptions: cluster.Settings.KernelMountOptions}
	observed.Restoring = cluster.RestoringVolumes()
	observed.MissingKind, err = c.findMissingKind(ctx)
	if err != nil {
		return Observed{}, err
	}

	observed.SkipResources = cluster.Settings.SkipCSIResources
	if observed.SkipResources {
		observed.Abandoned, err = c.hasOwnConnection(ctx, cl)
	} else {
		observed.Drivers, err = c.observeDrivers(ctx, cl.Namespace)
	}
	if err != nil {
		return Observed{}, err
	}
	observed.MirrorDaemons, err = c.countMirrorDaemons(ctx, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}

	if cluster.External() {
		return c.observeImport(ctx, cluster, observed)
	}

	for _, user := range Users() {
		key := types.NamespacedName{Namespace: cl.Namespace, Name: user.Secret}
		secret, err := kube.Lookup[corev1.Secret](ctx, kube.CacheFirst(c.Cache, c.Live), key)
		if err != nil {
			return Observed{}, fmt.Errorf("reading the Secret of user %s: %w", user.Name, err)
		}
		if secret != nil {
			observed.Secrets = append(observed.Secrets, *secret)
		}
	}

	// An unreachable Ceph is no error, because the connection and the profile are planned without it.
	observed.Entities, err = auth.Recent(ctx, cluster.Recent())
	if err != nil {
		observed.Unreachable = err.Error()
		return observed, nil
	}
	observed.Monmap, err = cephmon.Recent(ctx, cluster.Recent())
	if err != nil {
		observed.Unreachable = err.Error()
		return observed, nil
	}

	// Mounts are looked for only if a key is due for removal.
	if expired := Decide(observed.keys(cl)).Expired; len(expired) > 0 {
		for i := range expired {
			expired[i].Plugins = c.Operator.Namespace
		}
		// The mounts are read live and last, because unused keys are removed right afterwards.
		observed.Mounted = volumes.KeysInUse(ctx, c.Live, cluster.Ceph, expired...)
	}
	return observed, nil
}

// findMissingKind names a kind that is not installed, or returns "".
func (c *Controller) findMissingKind(ctx context.Context) (string, error) {
	kinds := []struct {
		name string
		list client.ObjectList
	}{{"CephConnection", &csiv1.CephConnectionList{}}, {"ClientProfile", &csiv1.ClientProfileList{}}}

	for _, kind := range kinds {
		err := c.Cache.List(ctx, kind.list, client.InNamespace(c.Operator.Namespace), client.Limit(1))
		if meta.IsNoMatchError(err) {
			return kind.name, nil
		}
		if err != nil {
			return "", fmt.Errorf("looking for the kind %s: %w", kind.name, err)
		}
	}
	return "", nil
}

// hasOwnConnection reports whether there is a CephConnection that the operator has written for the cluster.
func (c *Controller) hasOwnConnection(ctx context.Context, cl *cephv1.CephCluster) (bool, error) {
	var connection csiv1.CephConnection
	_, err := kube.Get(ctx, c.Cache, kit.Key{Namespace: c.Operator.Namespace, Name: cl.Namespace}, &connection)
	return connection.Annotations[names.CephClusterAnnotation] != "", kube.IgnoreUninstalled(err)
}

// countMirrorDaemons counts the rbd-mirror daemons: those of the oldest CephRBDMirror, since others run none.
func (c *Controller) countMirrorDaemons(ctx context.Context, namespace string) (int, error) {
	list, err := kube.List(ctx, c.Cache, &cephv1.CephRBDMirrorList{}, client.InNamespace(namespace))
	if err != nil {
		return 0, err
	}
	if len(list.Items) == 0 {
		return 0, nil
	}

	first := slices.MinFunc(list.Items, func(a, b cephv1.CephRBDMirror) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	return first.Spec.Count, nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if cl.Spec.IsExternal() && pods.Bootstrapped(cl) {
		return c.planExternal(cl, observed)
	}
	// The cluster is about to be destroyed.
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return kit.Plan{}
	}
	if !pods.Bootstrapped(cl) {
		return kit.Plan{Wait: pods.NotBootstrapped()}
	}

	// During a restore, the drivers must not get the Secrets and the connection yet. They would give each pending PVC an
	// empty volume.
	if observed.Restoring != nil {
		return kit.Plan{Wait: observed.Restoring}
	}

	plan := kit.Plan{Next: resyncInterval}
	for i := range observed.Secrets {
		plan.IfUnchanged = append(plan.IfUnchanged, &observed.Secrets[i])
	}

	version, _ := release.ParseLabel(cl.Status.CephVersion.Version) // an unknown version does not disable read affinity
	connected := kit.Reporting(names.ConditionCSIConnected, c.planConnection(cl, observed, version, &plan)...)
	plan.Conditions = []kit.Condition{connected, observed.Drivers.condition()}

	inUse := kit.Condition{Type: names.ConditionCSIPriorKeysInUse}
	if len(observed.Mounted) > 0 {
		inUse.Status = metav1.ConditionTrue
		inUse.Reason = "VolumesMounted"
		plan.Next = 30 * time.Second
		inUse.Message = "old keys are kept: " + kit.FewOf(slices.Sorted(maps.Values(observed.Mounted)), "; ") +
			". Drain those nodes to remount their volumes, then delete their node plugin pods, which keep idle connections. " +
			"Delete a controller pod without a drain"
	}
	plan.Conditions = append(plan.Conditions, inUse)

	switch {
	case cl.Spec.CSI.SkipUserCreation:
		plan.Delete = append(plan.Delete, ownedSecrets(observed.Secrets, observed.Cluster.Owner)...)
	case observed.Unreachable != "":
		plan.Await(&kit.Wait{Reason: ReasonMonsNotReady, Message: "waiting for the mons before creating CSI users: " + observed.Unreachable, For: time.Second})
	default:
		planUsers(cl, observed, &plan)
	}
	return plan
}

// keys returns the input of Decide, except for NewKeyType, which planUsers sets.
func (o Observed) keys(cl *cephv1.CephCluster) Keys {
	keys := Keys{Cluster: o.Cluster, Entities: o.Entities, Mounted: o.Mounted, InUse: map[string]string{}, Spec: cl.Spec.Security.CephX.CSI}
	keys.Secrets = map[string]*corev1.Secret{}
	for i := range o.Secrets {
		secret := &o.Secrets[i]
		keys.Secrets[secret.Name] = secret
		keys.InUse[secret.Name] = former.UserID(secret)
	}

	// Until every daemon knows key types, keys must be requested without a type.
	if !cephx.Selectable(cl) {
		keys.Spec.KeyType = ""
	}
	return keys
}

// planUsers adds the changes to users and Secrets to the plan and, once all users exist, status.cephx.csi.
func planUsers(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) {
	keys := observed.keys(cl)
	spec := cl.Spec.Security.CephX
	switch {
	case !cephx.Selectable(cl):
		// Ceph is too old for key types. The users are still planned, with Ceph's default type.
		if spec.CSI.KeyType == cephv1.CephxKeyTypeAES256K {
			plan.Await(&kit.Wait{
				Reason:   ReasonCipherNotAllowed,
				Severity: cephv1.Blocked,
				For:      time.Minute,
				Message:  "spec.security.cephx.csi.keyType: aes256k needs Ceph 19.2.6 or 20.2.4 on every daemon",
				Remedy:   advice.Do("set the field to aes, or upgrade Ceph"),
			})
		}
	case keys.Spec.KeyType != "" && !cephx.Permitted(spec, keys.Spec.KeyType):
		plan.Err = kit.Terminal("spec.security.cephx.csi.keyType", "%s is not in spec.security.cephx.allowedCiphers", keys.Spec.KeyType)
		return
	default:
		keys.NewKeyType = cephx.CSIKeyType(spec, keys.Entities)
		if !observed.allows(keys.NewKeyType) {
			plan.Await(cipherWait(string(keys.NewKeyType)))
			return
		}
	}

	decision := Decide(keys)
	plan.Apply = append(plan.Apply, decision.Apply...)
	plan.Do = append(plan.Do, decision.Do...)
	if !decision.Complete {
		return
	}

	status := cl.DeepCopy()
	status.Status.Cephx = cmp.Or(status.Status.Cephx, &cephv1.ClusterCephxStatus{})

	previous := status.Status.Cephx.CSI
	current := &cephv1.CephxStatusWithKeyCount{PriorKeyCount: decision.Prior}
	current.KeyGeneration = decision.Generation
	current.KeyType = cephv1.CephxKeyType(decision.KeyType)

	// The Ceph version in the status is the one under which the present generation was first reported.
	if previous != nil && previous.KeyGeneration == current.KeyGeneration {
		current.KeyCephVersion = previous.KeyCephVersion
	} else if current.KeyGeneration > 0 {
		current.KeyCephVersion = cl.Status.CephVersion.Version
	}

	status.Status.Cephx.CSI = current
	plan.Status = status
}

// allows reports whether a key of type t could authenticate.
func (o Observed) allows(t cephv1.CephxKeyType) bool {
	return slices.Contains(o.Monmap.AllowedCiphers, cephmon.Cipher{Name: string(t)})
}

// cipherWait returns the wait until the config controller, which owns the allowed ciphers, has allowed keyType.
func cipherWait(keyType string) *kit.Wait {
	return &kit.Wait{Reason: ReasonCipherNotAllowed, For: time.Second,
		Message: "the mons do not allow " + keyType + " keys yet, which CSI needs; the operator changes that setting"}
}

// planConnection adds the connection and profile to the plan, and returns the problems for the condition CSIConnected.
func (c *Controller) planConnection(cl *cephv1.CephCluster, observed Observed, version release.Version, plan *kit.Plan) []cephv1.Problem {
	switch {
	case observed.Abandoned:
		plan.Next = time.Minute // an annotation is not watched
		return []cephv1.Problem{{
			Reason: ReasonNotUpdated, Severity: cephv1.Blocked,
			Message: "CephConnection " + cl.Namespace + " no longer follows the mons, because ROOK_CREATE_CSI_OPERATOR_RESOURCES is false",
			Remedy:  advice.Do("set it to true, or delete the connection, or remove its annotation " + names.CephClusterAnnotation + " and update it yourself"),
		}}
	case observed.SkipResources:
		return nil
	case observed.MissingKind != "":
		plan.Next = time.Minute
		return []cephv1.Problem{{
			Reason: ReasonCRDsMissing, Severity: cephv1.Blocked,
			Message: "kind " + observed.MissingKind + " of csi.ceph.io is not installed",
			Remedy:  advice.Do("install its CRD so that CSI drivers can connect to this cluster; nothing else is blocked"),
		}}
	case len(observed.Mons.Mons) == 0:
		return nil // status.components.mon reports it
	}

	builder := clientprofile.Of(clientprofile.WithDefaults(cl, observed.KernelMountOptions), observed.Mons, c.Operator.Namespace)
	if cl.Spec.IsExternal() {
		builder = builder.Imported(observed.Mons, observed.Imported)
	}
	affinity, withheld := clientprofile.ReadAffinity(cl.Spec.CSI.ReadAffinity, version)
	msgr2 := clientprofile.RequiresMsgr2(&cl.Spec, observed.Mons)
	plan.Apply = append(plan.Apply, builder.Connection(clientprofile.Monitors(observed.Mons, msgr2), affinity, observed.MirrorDaemons), builder.Default())

	var problems []cephv1.Problem
	for _, message := range observed.Drivers.Problems {
		remedy := advice.Do(installDrivers).Guide(driversGuide)
		problems = append(problems, cephv1.Problem{Reason: ReasonDriverUnavailable, Severity: cephv1.Blocked, Message: message, Remedy: remedy})
	}
	if withheld {
		problems = append(problems, cephv1.Problem{
			Reason: ReasonWithheld, Severity: cephv1.Warning, Message: "spec.csi.readAffinity is not applied because it is broken in Ceph 20.2.0",
		})
	}
	return problems
}

// Teardown implements kit.Controller. Objects in the cluster's namespace are garbage-collected. A
// connection and profile in another namespace are retained: volumes may still use them, and a
// recreated cluster adopts them.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

// Do implements kit.Doer.
func (c *Controller) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	err := c.Reader.Do(ctx, cl, action)

	// Ceph refuses aes keys for a few more seconds after that cipher was allowed.
	if cephx.NotAllowed(err) {
		return kit.Waiting(*cipherWait("aes"))
	}
	return err
}
