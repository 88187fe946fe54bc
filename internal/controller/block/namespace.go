package block

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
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
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// Reasons of a namespace's waits for its pool.
const (
	ReasonNoPool       = "PoolNotFound"
	ReasonPoolNotReady = "PoolNotReady"
)

type radosNamespace = cephv1.CephBlockPoolRadosNamespace

// DefineNamespace returns the CephBlockPoolRadosNamespace controller.
func DefineNamespace(r access.Reader) kit.Definition {
	return child.Define(r, namespaceController{r}, kit.Options{Watches: []kit.Watch{
		{Object: &cephv1.CephBlockPool{}, When: kube.Changed(), Map: toNamespaces(func(n *radosNamespace, p kit.Object) bool {
			return n.Namespace == p.GetNamespace() && n.Spec.BlockPoolName == p.GetName()
		})},
		{Object: &csiv1.ClientProfile{}, When: kube.SpecChanged(), Optional: true, Map: toNamespaces(func(n *radosNamespace, p kit.Object) bool {
			return n.ClusterID() == p.GetName()
		})},
		{Object: &corev1.Secret{}, When: kube.Changed(), Map: toNamespaces(func(n *radosNamespace, s kit.Object) bool {
			annotations := s.GetAnnotations()
			forRBD := annotations[clientprofile.RBDProvisionerAnnotation] != "" || annotations[clientprofile.RBDNodeAnnotation] != ""
			return n.Namespace == s.GetNamespace() && forRBD
		})},
	}})
}

func toNamespaces(affected func(*radosNamespace, kit.Object) bool) kube.MapFunc {
	return func(ctx context.Context, cache client.Reader, obj kit.Object) (keys []kit.Key) {
		// The cache fails only before its first sync, which enqueues every object anyway.
		list, _ := kube.List(ctx, cache, &cephv1.CephBlockPoolRadosNamespaceList{}, client.UnsafeDisableDeepCopy)
		for i := range list.Items {
			if affected(&list.Items[i], obj) {
				keys = append(keys, client.ObjectKeyFromObject(&list.Items[i]))
			}
		}
		return keys
	}
}

type namespaceController struct{ reader access.Reader }

type namespaceState struct {
	At     images.Location
	Exists bool
	// Pool and Profile are nil, and Detail is zero, if absent.
	Pool    *cephv1.CephBlockPool
	Detail  pool.Detail
	Profile *csiv1.ClientProfile
	Secrets clientprofile.Secrets

	// These are set during a deletion. A namespace or profile that another object also refers to is not removed.
	RemoveNamespace, RemoveProfile bool
	Usage                          usage
}

// profileServes reports whether a profile leads to the object's RADOS namespace.
func profileServes(p *csiv1.ClientProfile, obj *radosNamespace) bool {
	return p != nil && p.Spec.CephConnectionRef.Name == obj.Namespace && p.Name != obj.Namespace &&
		p.Spec.Rbd != nil && ptr.Deref(p.Spec.Rbd.RadosNamespace, "") == blocknames.Namespace(obj)
}

func (namespaceController) New() *radosNamespace { return &radosNamespace{} }

// ProfileOnlyIfExternal implements child.ProfileOnly.
func (namespaceController) ProfileOnlyIfExternal() {}

func (c namespaceController) Observe(ctx context.Context, obj *radosNamespace, cluster access.Cluster) (s namespaceState, err error) {
	if s.Pool, err = kube.Lookup[cephv1.CephBlockPool](ctx, c.reader.Cache, kit.Key{Namespace: obj.Namespace, Name: obj.Spec.BlockPoolName}); err != nil {
		return s, err
	}
	s.At = images.Location{Pool: obj.Spec.BlockPoolName, Namespace: blocknames.Namespace(obj)}
	if s.Pool != nil {
		s.At.Pool = blocknames.Pool(s.Pool)
	}
	profile := kit.Key{Namespace: c.reader.Operator.Namespace, Name: blocknames.ClusterID(obj)}
	s.Profile, err = kube.Lookup[csiv1.ClientProfile](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), profile)
	if err != nil && !meta.IsNoMatchError(err) {
		return s, err
	}
	var all pool.Map
	if !cluster.External() {
		if all, err = pool.Recent(ctx, cluster.Recent()); err != nil {
			return s, err
		}
	}
	// Until the status has the clusterID, the pool may be inactive and a read would hang.
	s.Detail = all.Pools[s.At.Pool]
	if s.Detail.Type == pool.TypeReplicated && obj.Status.Info[blocknames.InfoClusterID] != "" {
		names, err := ceph.Shared(ctx, cluster.Recent(), "rbd namespaces "+s.At.Pool, func(ctx context.Context, _ ceph.Commander) ([]string, error) {
			return images.New(cluster.Objects).Namespaces(ctx, s.At.Pool)
		})
		if err != nil {
			return s, err
		}
		s.Exists = s.At.Namespace == "" || slices.Contains(names, s.At.Namespace)
	}
	if obj.DeletionTimestamp != nil {
		err = c.observeDeletion(ctx, obj, cluster, &s)
		return s, err
	}
	s.Secrets, err = c.reader.SecretNames(ctx, cluster)
	return s, err
}

func (c namespaceController) observeDeletion(ctx context.Context, obj *radosNamespace, cluster access.Cluster, s *namespaceState) error {
	s.RemoveNamespace = s.Exists && s.At.Namespace != ""
	s.RemoveProfile = obj.Status.Info[blocknames.InfoClusterID] != "" && profileServes(s.Profile, obj)
	list, err := kube.List(ctx, c.reader.Live, &cephv1.CephBlockPoolRadosNamespaceList{}, client.InNamespace(obj.Namespace))
	if err != nil {
		return err
	}
	for i := range list.Items {
		other := &list.Items[i]
		if other.DeletionTimestamp != nil || blocknames.Namespace(other) != s.At.Namespace {
			continue
		}
		if other.Spec.BlockPoolName == obj.Spec.BlockPoolName {
			s.RemoveNamespace = false
		}
		if blocknames.ClusterID(other) == blocknames.ClusterID(obj) {
			s.RemoveProfile = false
		}
	}
	var places []consumers.Place
	if s.RemoveProfile {
		places = append(places, consumers.Profile(blocknames.ClusterID(obj)))
	}
	if s.RemoveNamespace {
		places = append(places, consumers.RadosNamespace(s.At.Pool, s.At.Namespace))
		state, err := pools.Observe(ctx, cluster.Ceph, &cluster.Object.Spec)
		if err != nil {
			return err
		}
		if s.Usage, err = readUsage(ctx, cluster, state, s.At, child.Forced(obj)); err != nil {
			return err
		}
	}
	s.Usage.Consumers, err = child.Consumers(c.reader, cluster).Find(ctx, places...)
	return err
}

func (c namespaceController) Plan(obj *radosNamespace, cluster access.Cluster, s namespaceState) kit.Plan {
	id := blocknames.ClusterID(obj)
	poolField := "spec.blockPoolName: CephBlockPool " + obj.Spec.BlockPoolName
	clusterIDTaken := id == obj.Namespace || (s.Profile != nil && !profileServes(s.Profile, obj))
	switch {
	case s.At.Namespace != obj.RadosNamespace():
		return kit.Plan{Err: kit.Terminal("spec.name", "this object manages %s and cannot be renamed; restore the value", s.At)}
	case id != obj.ClusterID():
		return kit.Plan{Err: kit.Terminal("spec.clusterID", "volumes refer to clusterID %s, which cannot change; restore the value", id)}
	case clusterIDTaken:
		return child.Conflict("spec.clusterID", "ClientProfile %s already leads to other storage", id)
	}
	if !cluster.External() { // otherwise the pool and the namespace are the provider's
		switch {
		case s.Detail.Type == pool.TypeErasure:
			return kit.Plan{Err: kit.Terminal("spec.blockPoolName", "pool %s is erasure coded; use the replicated pool that holds the images' metadata", s.At.Pool)}
		case s.Pool == nil:
			return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoPool, Message: poolField + " does not exist",
				Hint: "create it, or correct the field", Blocked: true, Refused: true}}
		case !s.Exists && !s.poolReady():
			return kit.Plan{Wait: &kit.Wait{Reason: ReasonPoolNotReady, Message: poolField + " is not Ready", For: 10 * time.Second}}
		}
	}
	status := obj.DeepCopy()
	status.Status.Info = labels.Merge(obj.Status.Info, labels.Set{blocknames.InfoClusterID: id, blocknames.InfoNamespace: obj.NameOrImplicit()})
	if obj.Status.Info[blocknames.InfoClusterID] == "" {
		return child.Record(status, rbd.NewNamespace{At: s.At}.String())
	}
	p := kit.Plan{Status: status}
	if !s.Exists && !cluster.External() {
		p.Do = append(p.Do, rbd.NewNamespace{At: s.At})
	}
	if cluster.Settings.SkipCSIResources {
		return p
	}
	provisionerSecret := s.Secrets.Annotated(clientprofile.RBDProvisionerAnnotation, s.At.Namespace)
	nodeSecret := s.Secrets.Annotated(clientprofile.RBDNodeAnnotation, s.At.Namespace)
	profiles := clientprofile.Of(cluster.Object, cluster.List, c.reader.Operator.Namespace)
	p.Do = append(p.Do, kit.Apply{Object: profiles.RadosNamespace(id, s.At.Namespace, provisionerSecret, nodeSecret)})
	return p
}

// poolReady reports whether a namespace can be created in the pool. Pool must be set.
func (s namespaceState) poolReady() bool {
	return s.Detail.ID != 0 && s.Pool.Status.Phase == cephv1.ConditionReady && s.Pool.DeletionTimestamp == nil
}

func (namespaceController) Teardown(obj *radosNamespace, _ access.Cluster, s namespaceState) kit.Plan {
	var remove []kit.Action
	if s.RemoveNamespace {
		remove = append(remove, removeNamespace{s.At})
	} else if s.RemoveProfile {
		remove = append(remove, kit.Delete{Object: &csiv1.ClientProfile{
			ObjectMeta: metav1.ObjectMeta{Namespace: s.Profile.Namespace, Name: s.Profile.Name, UID: s.Profile.UID},
		}})
	}
	return s.Usage.teardown("RADOS namespace "+s.At.String(), child.Forced(obj), remove,
		names.ConditionRadosNamespaceDeletionIsBlocked, cephv1.RadosNamespaceNotEmptyReason, cephv1.RadosNamespaceEmptyReason)
}
