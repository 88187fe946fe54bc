// Package rbdmirror runs the rbd-mirror daemons and reconciles spec.mirroring of CephBlockPools and
// CephBlockPoolRadosNamespaces.
//
// Mirroring has its own workers and conditions, so a peer's outage does not affect a pool's readiness.
// Only a spec.mirroring that is refused makes the pool not Ready, which package child takes care of.
// State is read from RADOS objects; the rbd program runs only for changes. The package configures pools,
// peers and schedules. It never enables, disables, promotes, demotes or resyncs an image.
//
// A location is a pool or one of its RADOS namespaces. A site is one of the two Ceph clusters, and the peer is the
// other site. A location's counterpart is the location at the peer with which it is mirrored, or paired. A token
// holds the mon addresses and the key with which one site connects to the other.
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
	// enabled is true if the spec asks for mirroring.
	enabled bool

	// These point to the fields of the object's status, which are pointers themselves, so that they can be set.
	info      **cephv1.MirroringInfoSpec
	status    **cephv1.MirroringStatusSpec
	schedules **cephv1.SnapshotScheduleStatusSpec
}

func fieldsOf(obj kit.Object) fields {
	if p, ok := obj.(*cephv1.CephBlockPool); ok {
		return fields{
			enabled:   p.Spec.Mirroring.Enabled,
			info:      &p.Status.MirroringInfo,
			status:    &p.Status.MirroringStatus,
			schedules: &p.Status.SnapshotScheduleStatus,
		}
	}

	n := obj.(*radosNamespace)
	return fields{
		enabled:   n.Spec.Mirroring != nil,
		info:      &n.Status.MirroringInfo,
		status:    &n.Status.MirroringStatus,
		schedules: &n.Status.SnapshotScheduleStatus,
	}
}

// lastInfo returns status.mirroringInfo as it was last written, or the zero value.
func (f fields) lastInfo() cephv1.MirroringInfoSpec {
	return ptr.Deref(*f.info, cephv1.MirroringInfoSpec{})
}

// managed reports whether an operator has begun to configure mirroring, which status.mirroringInfo shows.
func (f fields) managed() bool { return f.lastInfo().Mode != "" }

// ifMirrored is the controllers' gate: it returns nil for an object to reconcile. It skips objects that never asked for
// mirroring, so that mirroring that was set up by hand stays.
func ifMirrored(obj kit.Object) *kit.Plan {
	if f := fieldsOf(obj); f.enabled || f.managed() {
		return nil
	}
	return &kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}}}
}

// target is the desired mirroring of a pool or namespace.
type target struct {
	// At is the location, and Level is its scope in Ceph's snapshot schedules. Level.WholePool is true for a CephBlockPool.
	At    images.Location
	Level rbd.Level
	// Pool is the object itself or its pool, and nil if that does not exist.
	Pool *cephv1.CephBlockPool
	// Ready is true once the object's main controller, in package block, has created the location in Ceph.
	Ready bool
	// Mode is the desired mirroring mode, and RemoteNamespace the RADOS namespace of the counterpart at the peer.
	Mode, RemoteNamespace string
	// DesiredRecord is the record that follows from the spec. It lacks the peer, which planPeer decides.
	DesiredRecord managed
	// Rival is the object that mirrors the same namespace instead, if any.
	Rival string
}

// ownsMode reports whether this object sets the location's mirroring mode in Ceph. A CephBlockPoolRadosNamespace for the
// default namespace does not: that mode is the pool's, so the pool's reconcile sets it.
func (t target) ownsMode() bool { return t.Level.WholePool || t.At.Namespace != "" }

// secretNames returns the names of the pool's peer Secrets.
func (t target) secretNames() []string {
	return ptr.Deref(t.Pool.Spec.Mirroring.Peers, cephv1.MirroringPeerSpec{}).SecretNames
}

// setMode sets Mode and RemoteNamespace from the spec of n. The defaults are the mode image and the location's own namespace.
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

	const holdsName = false // no object has a claim to the namespace other than its age
	for i := range list {
		candidate := &list[i]
		if blocknames.Namespace(candidate) != name {
			continue
		}
		if owner == nil || child.Precedes(candidate, owner, holdsName, holdsName) {
			owner = candidate
		}
	}
	return owner, nil
}

// poolTarget returns the desired mirroring of a CephBlockPool.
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

// namespaceTarget returns the desired mirroring of a CephBlockPoolRadosNamespace.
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

// controller reconciles the mirroring of T, which is a CephBlockPool or a CephBlockPoolRadosNamespace.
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
