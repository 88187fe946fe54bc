// Package rbdmirror runs the rbd-mirror daemons and reconciles spec.mirroring of CephBlockPools and
// CephBlockPoolRadosNamespaces.
//
// Mirroring has its own workers and conditions, so a peer's outage does not affect a pool's readiness.
// A refused spec.mirroring does affect it: see package child.
// State is read from RADOS objects; the rbd program runs only for changes. The package configures pools,
// peers and schedules. It never enables, disables, promotes, demotes or resyncs an image.
package rbdmirror

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// Reasons of the condition names.ConditionMirroringReady.
const (
	ReasonNotReady        = "PoolNotReady"
	ReasonNoPeer          = "NoPeer"
	ReasonSecretNotFound  = "PeerSecretNotFound"
	ReasonToken           = "PeerTokenUnusable"
	ReasonPeerUnreachable = copies.ReasonPeerUnreachable
	ReasonPeerPool        = "PeerPoolNotFound"
	ReasonPeerDisabled    = "PeerNotMirrored"
	ReasonPeerConflict    = child.ReasonPeerConflict
	ReasonInUse           = child.ReasonMirroringInUse
	ReasonOrphans         = child.ReasonImagesWouldBeDeleted
)

const peersField = "spec.mirroring.peers.secretNames"

type radosNamespace = cephv1.CephBlockPoolRadosNamespace

// DefinePools returns the controller of the mirroring of CephBlockPools.
func DefinePools(reader access.Reader, peers *Peers) kit.Definition {
	empty := func() *cephv1.CephBlockPool { return &cephv1.CephBlockPool{} }
	toPool := func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
		return []kit.Key{{Namespace: obj.GetNamespace(), Name: obj.(*radosNamespace).Spec.BlockPoolName}}
	}

	return child.Define(reader, controller[*cephv1.CephBlockPool]{reader, peers, empty}, kit.Options{
		Name:         "pool-mirroring",
		Report:       kit.SharedReport(names.ConditionMirroringReady),
		Gate:         ifMirrored,
		PerNamespace: child.ManyWorkers,
		Owns:         []kit.Object{&corev1.Secret{}},
		Watches:      []kit.Watch{{Object: &radosNamespace{}, When: kube.SpecChanged(), Map: toPool}},
	})
}

// DefineNamespaces returns the controller of the mirroring of CephBlockPoolRadosNamespaces.
func DefineNamespaces(reader access.Reader, peers *Peers) kit.Definition {
	return child.Define(reader, controller[*radosNamespace]{reader, peers, func() *radosNamespace { return &radosNamespace{} }}, kit.Options{
		Name:         "namespace-mirroring",
		Report:       kit.SharedReport(names.ConditionMirroringReady),
		Gate:         ifMirrored,
		PerNamespace: child.ManyWorkers,
		Watches:      []kit.Watch{{Object: &cephv1.CephBlockPool{}, When: kube.Changed(), Map: poolToNamespaces}},
	})
}

// poolToNamespaces maps a CephBlockPool to its mirrored RADOS namespaces.
func poolToNamespaces(ctx context.Context, cache client.Reader, pool kit.Object) (keys []kit.Key) {
	// The cache fails only before its first sync, which enqueues every object anyway.
	list, _ := mirroredNamespaces(ctx, cache, pool.GetNamespace(), pool.GetName())
	for i := range list {
		keys = append(keys, client.ObjectKeyFromObject(&list[i]))
	}
	return keys
}

// mirroredNamespaces lists the objects that ask for mirroring in a pool. They share memory with the cache.
func mirroredNamespaces(ctx context.Context, from client.Reader, namespace, pool string) ([]radosNamespace, error) {
	list, err := kube.List(ctx, from, &cephv1.CephBlockPoolRadosNamespaceList{}, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
	return slices.DeleteFunc(list.Items, func(n radosNamespace) bool { return n.Spec.BlockPoolName != pool || n.Spec.Mirroring == nil }), err
}

// fields gives access to the mirroring fields of both CephBlockPools and CephBlockPoolRadosNamespaces.
type fields struct {
	enabled    bool
	conditions []cephv1.Condition
	info       **cephv1.MirroringInfoSpec
	status     **cephv1.MirroringStatusSpec
	schedules  **cephv1.SnapshotScheduleStatusSpec
}

func fieldsOf(obj kit.Object) fields {
	if p, ok := obj.(*cephv1.CephBlockPool); ok {
		return fields{p.Spec.Mirroring.Enabled, p.Status.Conditions, &p.Status.MirroringInfo, &p.Status.MirroringStatus, &p.Status.SnapshotScheduleStatus}
	}
	n := obj.(*radosNamespace)
	return fields{n.Spec.Mirroring != nil, n.Status.Conditions, &n.Status.MirroringInfo, &n.Status.MirroringStatus, &n.Status.SnapshotScheduleStatus}
}

func (f fields) lastInfo() cephv1.MirroringInfoSpec {
	return ptr.Deref(*f.info, cephv1.MirroringInfoSpec{})
}

// managed reports whether an operator has begun to configure mirroring.
func (f fields) managed() bool { return f.lastInfo().Mode != "" }

// ifMirrored skips objects that never asked for mirroring, so what was set up by hand stays.
func ifMirrored(obj kit.Object) *kit.Plan {
	if f := fieldsOf(obj); f.enabled || f.managed() {
		return nil
	}
	return &kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}}}
}

// target is the desired mirroring of a pool or namespace.
type target struct {
	At    images.Location
	Level rbd.Level
	// Pool is the object itself or its pool, and nil if that does not exist.
	Pool *cephv1.CephBlockPool
	// Ready is true once the other controller of the object has created it in Ceph.
	Ready                 bool
	Mode, RemoteNamespace string
	// DesiredRecord lacks the peer, which planPeer decides.
	DesiredRecord managed
	// Rival is the object that mirrors the same namespace instead, if any.
	Rival string
}

// ownsMode is false for an object of the default namespace, whose mode is the pool's.
func (t target) ownsMode() bool { return t.Level.WholePool || t.At.Namespace != "" }

func (t target) secretNames() []string {
	return ptr.Deref(t.Pool.Spec.Mirroring.Peers, cephv1.MirroringPeerSpec{}).SecretNames
}

func (t *target) setMode(n *radosNamespace) {
	t.Mode = cmp.Or(string(n.Spec.Mirroring.Mode), images.ModeImage)
	t.RemoteNamespace = ptr.Deref(n.Spec.Mirroring.RemoteNamespace, t.At.Namespace)
	if t.RemoteNamespace == cephv1.ImplicitRadosNamespace {
		t.RemoteNamespace = ""
	}
}

func schedulesOf(specs []cephv1.SnapshotScheduleSpec) (list []rbd.Schedule) {
	for _, s := range specs {
		list = append(list, rbd.Schedule{Interval: s.Interval, StartTime: s.StartTime})
	}
	return list
}

// ownerOf returns the oldest object that asks for the mirroring of a RADOS namespace, or nil.
func ownerOf(ctx context.Context, from client.Reader, pool *cephv1.CephBlockPool, name string) (owner *radosNamespace, err error) {
	list, err := mirroredNamespaces(ctx, from, pool.Namespace, pool.Name)
	if err != nil {
		return nil, err
	}

	for i := range list {
		candidate := &list[i]
		if blocknames.Namespace(candidate) != name {
			continue
		}
		if owner == nil || child.Precedes(candidate, owner, false, false) {
			owner = candidate
		}
	}
	return owner, nil
}

func poolTarget(ctx context.Context, from client.Reader, pool *cephv1.CephBlockPool) (target, error) {
	desired := target{
		At:    images.Location{Pool: blocknames.Pool(pool)},
		Level: rbd.Level{WholePool: true},
		Pool:  pool,
		Ready: pool.Status.Phase == cephv1.ConditionReady,
		Mode:  images.ModeDisabled,
	}
	if !pool.Spec.Mirroring.Enabled {
		return desired, nil
	}

	desired.Mode = pool.Spec.Mirroring.Mode
	desired.DesiredRecord = managed{Profile: pool.Namespace, Schedules: schedulesOf(pool.Spec.Mirroring.SnapshotSchedules)}

	// An object for the pool's default namespace overrides the pool's mode.
	implicit, err := ownerOf(ctx, from, pool, "")
	if err != nil {
		return desired, err
	}
	if implicit != nil {
		desired.setMode(implicit)
		desired.DesiredRecord.ImplicitProfile = blocknames.ClusterID(implicit)
	}
	return desired, nil
}

func namespaceTarget(ctx context.Context, from client.Reader, obj *radosNamespace) (desired target, err error) {
	name := blocknames.Namespace(obj)
	desired = target{
		At:    images.Location{Pool: obj.Spec.BlockPoolName, Namespace: name},
		Level: rbd.Level{Namespace: name},
		Ready: obj.Status.Phase == cephv1.ConditionReady,
		Mode:  images.ModeDisabled,
	}
	if obj.Spec.Mirroring != nil {
		desired.setMode(obj)
		desired.DesiredRecord = managed{Profile: blocknames.ClusterID(obj), Schedules: schedulesOf(obj.Spec.Mirroring.SnapshotSchedules)}
	}

	desired.Pool, err = kube.Lookup[cephv1.CephBlockPool](ctx, from, kit.Key{Namespace: obj.Namespace, Name: obj.Spec.BlockPoolName})
	if err != nil {
		return desired, err
	}
	if desired.Pool == nil {
		return desired, nil
	}
	desired.At.Pool = blocknames.Pool(desired.Pool)

	owner, err := ownerOf(ctx, from, desired.Pool, name)
	if err != nil {
		return desired, err
	}
	if owner != nil && owner.Name != obj.Name {
		desired.Rival = kit.Name(owner)
	}
	return desired, nil
}

type controller[T kit.Object] struct {
	reader access.Reader
	peers  *Peers
	empty  func() T
}

func (c controller[T]) New() T { return c.empty() }

func (c controller[T]) Observe(ctx context.Context, obj T, cluster access.Cluster) (state, error) {
	return observer{c.reader, c.peers, cluster}.observe(ctx, obj)
}

func (controller[T]) Plan(obj T, cluster access.Cluster, s state) kit.Plan {
	return s.plan(obj, cluster)
}

// Teardown keeps the status current while the deletion is blocked. The configuration is stored in the
// pool or namespace and goes with it.
func (controller[T]) Teardown(obj T, cluster access.Cluster, observed state) kit.Plan {
	plan := observed.plan(obj, cluster)
	plan.Apply = nil
	plan.Delete = nil
	plan.Do = nil
	return plan
}
