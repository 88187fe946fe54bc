package block

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// Reasons of a namespace's waits for its pool.
const (
	ReasonNoPool       = "PoolNotFound"
	ReasonPoolNotReady = "PoolNotReady"
)

type radosNamespace = cephv1.CephBlockPoolRadosNamespace

// DefineNamespace returns the CephBlockPoolRadosNamespace controller.
func DefineNamespace(reader access.Reader) kit.Definition {
	inPool := func(namespace *radosNamespace, pool kit.Object) bool {
		return namespace.Namespace == pool.GetNamespace() && namespace.Spec.BlockPoolName == pool.GetName()
	}
	hasProfile := func(namespace *radosNamespace, profile kit.Object) bool {
		return namespace.ClusterID() == profile.GetName()
	}
	mayUseSecret := func(namespace *radosNamespace, secret kit.Object) bool {
		annotations := secret.GetAnnotations()
		forRBD := annotations[clientprofile.RBDProvisionerAnnotation] != "" || annotations[clientprofile.RBDNodeAnnotation] != ""
		return namespace.Namespace == secret.GetNamespace() && forRBD
	}

	return child.Define(reader, namespaceController{reader}, kit.Options{
		PerNamespace: child.ManyWorkers,
		Watches: []kit.Watch{
			{Object: &cephv1.CephBlockPool{}, When: kube.Changed(), Map: toNamespaces(inPool)},
			{Object: &csiv1.ClientProfile{}, When: kube.SpecChanged(), Optional: true, Map: toNamespaces(hasProfile)},
			{Object: &corev1.Secret{}, When: kube.Changed(), Map: toNamespaces(mayUseSecret)},
		},
	})
}

// toNamespaces maps a watched object to the CephBlockPoolRadosNamespaces that it affects.
func toNamespaces(affected func(*radosNamespace, kit.Object) bool) kube.MapFunc {
	return func(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
		return kube.KeysWhere(ctx, cache, &cephv1.CephBlockPoolRadosNamespaceList{}, "", func(n *radosNamespace) bool { return affected(n, obj) })
	}
}

type namespaceController struct{ reader access.Reader }

// namespaceState is what Observe has read for one CephBlockPoolRadosNamespace.
type namespaceState struct {
	// At is the pool and the RADOS namespace in Ceph. At.Namespace is "" for the pool's default namespace.
	At images.Location
	// Exists means that Ceph has the namespace. It is false, without asking Ceph, until the status has the clusterID.
	Exists bool
	// Pool is the CephBlockPool of spec.blockPoolName, or nil.
	Pool *cephv1.CephBlockPool
	// Detail is the pool in Ceph. It is zero if the pool does not exist, or the cluster is external.
	Detail pool.Detail
	// Profile is the ClientProfile that is named after the object's clusterID, or nil.
	Profile *csiv1.ClientProfile
	// Secrets are the Secrets that the profile may refer to. They are not read during a deletion.
	Secrets clientprofile.Secrets
	// Instance is the value for loss.InfoInstance, or "" if the namespace has never existed.
	Instance string
	// LossWait reports that the namespace was deleted in Ceph. It is nil once that is accepted.
	LossWait *kit.Wait

	// These are set during a deletion. A namespace or profile that another object also refers to is not removed.
	RemoveNamespace, RemoveProfile bool
	Usage                          usage
}

// profileServes reports whether a ClientProfile points the CSI driver to the object's RADOS namespace. The cluster's
// default profile, which is named after the Kubernetes namespace, never counts. profile may be nil.
func profileServes(profile *csiv1.ClientProfile, obj *radosNamespace) bool {
	if profile == nil || profile.Spec.Rbd == nil {
		return false
	}

	ofThisCluster := profile.Spec.CephConnectionRef.Name == obj.Namespace
	isClusterDefault := profile.Name == obj.Namespace
	return ofThisCluster && !isClusterDefault && ptr.Deref(profile.Spec.Rbd.RadosNamespace, "") == blocknames.Namespace(obj)
}

func (namespaceController) New() *radosNamespace { return &radosNamespace{} }

// ProfileOnlyIfExternal implements child.ProfileOnly.
func (namespaceController) ProfileOnlyIfExternal() {}

func (c namespaceController) Observe(ctx context.Context, obj *radosNamespace, cluster access.Cluster) (observed namespaceState, err error) {
	poolKey := kit.Key{Namespace: obj.Namespace, Name: obj.Spec.BlockPoolName}
	if observed.Pool, err = kube.Lookup[cephv1.CephBlockPool](ctx, c.reader.Cache, poolKey); err != nil {
		return observed, err
	}
	observed.At = images.Location{Pool: obj.Spec.BlockPoolName, Namespace: blocknames.Namespace(obj)}
	if observed.Pool != nil {
		observed.At.Pool = blocknames.Pool(observed.Pool)
	}

	profileKey := kit.Key{Namespace: c.reader.Operator.Namespace, Name: blocknames.ClusterID(obj)}
	observed.Profile, err = kube.Lookup[csiv1.ClientProfile](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), profileKey)
	if kube.IgnoreUninstalled(err) != nil {
		return observed, err
	}

	var poolMap pool.Map
	if !cluster.External() {
		if poolMap, err = pool.Recent(ctx, cluster.Recent()); err != nil {
			return observed, err
		}
	}

	// Until the status has the clusterID, the pool may be inactive and a read would hang.
	observed.Detail = poolMap.Pools[observed.At.Pool]
	if observed.Detail.Type == pool.TypeReplicated && obj.Status.Info[blocknames.InfoClusterID] != "" {
		names, err := cluster.Recent().Shared(ctx, "rbd namespaces "+observed.At.Pool, func(ctx context.Context, _ ceph.Commander) ([]string, error) {
			return images.New(cluster.Objects).Namespaces(ctx, observed.At.Pool)
		})
		if err != nil {
			return observed, err
		}
		observed.Exists = observed.At.Namespace == "" || slices.Contains(names, observed.At.Namespace)
	}

	if obj.DeletionTimestamp != nil {
		err = c.observeDeletion(ctx, obj, cluster, &observed)
		return observed, err
	}
	if err := c.observeLoss(ctx, obj, cluster, &observed); err != nil {
		return observed, err
	}
	observed.Secrets, err = c.reader.SecretNames(ctx, cluster)
	return observed, err
}

// observeLoss sets Instance and LossWait.
func (c namespaceController) observeLoss(ctx context.Context, obj *radosNamespace, cluster access.Cluster, observed *namespaceState) (err error) {
	poolID := observed.Detail.ID
	if observed.Exists {
		observed.Instance = loss.Instance(obj, poolID)
		return nil
	}

	// Rook gives this kind no observedGeneration, so only the phase shows that it has created the namespace.
	wasReady := obj.Status.Phase == cephv1.ConditionReady && obj.Status.Info[blocknames.InfoClusterID] != ""
	observed.Instance = loss.RecordedInstance(obj.Status.Info, wasReady, poolID)

	lost := loss.OfInstance("RADOS namespace "+observed.At.String(), observed.Instance, poolID)
	observed.LossWait, err = child.ReportLoss(ctx, c.reader, cluster, obj, lost, consumers.RadosNamespace(observed.At.Pool, observed.At.Namespace))
	return err
}

// observeDeletion decides whether the RADOS namespace and the ClientProfile are removed with the object, and reads
// what uses them. It sets RemoveNamespace, RemoveProfile and Usage.
func (c namespaceController) observeDeletion(ctx context.Context, obj *radosNamespace, cluster access.Cluster, observed *namespaceState) error {
	// The default namespace is part of the pool, and is never removed. A profile can be this object's only if the
	// status has the clusterID, because Plan records that first.
	observed.RemoveNamespace = observed.Exists && observed.At.Namespace != ""
	observed.RemoveProfile = obj.Status.Info[blocknames.InfoClusterID] != "" && profileServes(observed.Profile, obj)

	// Several objects may name one RADOS namespace or one profile. These stay while any such object does.
	list, err := kube.List(ctx, c.reader.Live, &cephv1.CephBlockPoolRadosNamespaceList{}, client.InNamespace(obj.Namespace))
	if err != nil {
		return err
	}
	for i := range list.Items {
		other := &list.Items[i]
		if other.DeletionTimestamp != nil || blocknames.Namespace(other) != observed.At.Namespace {
			continue
		}
		if other.Spec.BlockPoolName == obj.Spec.BlockPoolName {
			observed.RemoveNamespace = false
		}
		if blocknames.ClusterID(other) == blocknames.ClusterID(obj) {
			observed.RemoveProfile = false
		}
	}

	// Only what is to be removed can block the deletion.
	var places []consumers.Place
	if observed.RemoveProfile {
		places = append(places, consumers.Profile(blocknames.ClusterID(obj)))
	}
	if observed.RemoveNamespace {
		places = append(places, consumers.RadosNamespace(observed.At.Pool, observed.At.Namespace))
		state, err := pools.Observe(ctx, cluster.Ceph, cluster.Object)
		if err != nil {
			return err
		}
		if observed.Usage, err = readUsage(ctx, cluster, state, observed.At, child.Forced(obj)); err != nil {
			return err
		}
	}
	observed.Usage.Consumers, err = child.Consumers(c.reader, cluster).Find(ctx, places...)
	return err
}

func (c namespaceController) Plan(obj *radosNamespace, cluster access.Cluster, observed namespaceState) kit.Plan {
	clusterID := blocknames.ClusterID(obj)
	poolField := "spec.blockPoolName: CephBlockPool " + obj.Spec.BlockPoolName
	clusterIDTaken := clusterID == obj.Namespace || (observed.Profile != nil && !profileServes(observed.Profile, obj))
	switch {
	case observed.At.Namespace != obj.RadosNamespace():
		return kit.Plan{Err: kit.Terminal("spec.name", "this object manages %s and cannot be renamed; restore the value", observed.At)}
	case clusterID != obj.ClusterID():
		return kit.Plan{Err: kit.Terminal("spec.clusterID", "volumes refer to clusterID %s, which cannot change; restore the value", clusterID)}
	case clusterIDTaken:
		return child.Conflict("spec.clusterID", "ClientProfile %s already leads to other storage", clusterID)
	}

	// In an external cluster, the provider manages the pool and the namespace, and only the ClientProfile is created.
	if !cluster.External() {
		switch {
		case observed.Detail.Type == pool.TypeErasure:
			return kit.Plan{Err: kit.Terminal("spec.blockPoolName",
				"pool %s is erasure coded; use the replicated pool that holds the images' metadata", observed.At.Pool)}
		case observed.Pool == nil:
			return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoPool, Message: poolField + " does not exist",
				Remedy: advice.Do("create it, or correct the field"), Severity: cephv1.Blocked, Refused: true}}
		case !observed.Exists && !observed.poolReady():
			return kit.Plan{Wait: &kit.Wait{Reason: ReasonPoolNotReady, Message: poolField + " is not Ready", For: 10 * time.Second}}
		}
	}

	// The status has the clusterID before anything is created, so that a deletion finds what to remove.
	updated := obj.DeepCopy()
	updated.Status.Info = labels.Merge(obj.Status.Info, labels.Set{blocknames.InfoClusterID: clusterID, blocknames.InfoNamespace: obj.NameOrImplicit()})
	if obj.Status.Info[blocknames.InfoClusterID] == "" {
		return child.Record(updated, rbd.NewNamespace{At: observed.At}.String())
	}

	if observed.Instance != "" {
		updated.Status.Info[loss.InfoInstance] = observed.Instance
	}
	if observed.LossWait != nil {
		return kit.Plan{Status: updated, Wait: observed.LossWait}
	}

	plan := kit.Plan{Status: updated}
	if !observed.Exists && !cluster.External() {
		plan.Do = append(plan.Do, rbd.NewNamespace{At: observed.At})
	}
	if cluster.Settings.SkipCSIResources {
		return plan
	}

	provisionerSecret := observed.Secrets.Annotated(clientprofile.RBDProvisionerAnnotation, observed.At.Namespace)
	nodeSecret := observed.Secrets.Annotated(clientprofile.RBDNodeAnnotation, observed.At.Namespace)
	profiles := clientprofile.Of(cluster.Object, cluster.List, c.reader.Operator.Namespace)
	plan.Do = append(plan.Do, kit.Apply{Object: profiles.RadosNamespace(clusterID, observed.At.Namespace, provisionerSecret, nodeSecret)})
	return plan
}

// poolReady reports whether a namespace can be created in the pool. Pool must be set.
func (s namespaceState) poolReady() bool {
	return s.Detail.ID != 0 && s.Pool.Status.Phase == cephv1.ConditionReady && s.Pool.DeletionTimestamp == nil
}

func (namespaceController) Teardown(obj *radosNamespace, _ access.Cluster, observed namespaceState) kit.Plan {
	// The ClientProfile is deleted only in a later reconcile, once the namespace is gone.
	var remove []kit.Action
	if observed.RemoveNamespace {
		remove = append(remove, removeNamespace{observed.At})
	} else if observed.RemoveProfile {
		remove = append(remove, kit.Delete{Object: &csiv1.ClientProfile{
			Namespace: observed.Profile.Namespace, Name: observed.Profile.Name, UID: observed.Profile.UID,
		}})
	}

	return observed.Usage.teardown("RADOS namespace "+observed.At.String(), child.Forced(obj), remove,
		names.ConditionRadosNamespaceDeletionIsBlocked, cephv1.RadosNamespaceNotEmptyReason, cephv1.RadosNamespaceEmptyReason)
}
