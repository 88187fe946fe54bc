// Package block reconciles CephBlockPools and CephBlockPoolRadosNamespaces. The RADOS pool itself
// is planned by package pools; this package adds what is specific to RBD, and decides when a pool
// or namespace may be deleted.
package block

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// ReasonRecreated is the event for a pool whose ID has changed.
const ReasonRecreated = "PoolRecreated"

// DefinePool returns the CephBlockPool controller.
func DefinePool(r access.Reader) kit.Definition {
	return child.Define(r, poolController{r}, kit.Options{Dependents: []kit.Dependent{{
		Object: &cephv1.CephBlockPoolRadosNamespace{},
		Parents: func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
			return []kit.Key{{Namespace: obj.GetNamespace(), Name: obj.(*cephv1.CephBlockPoolRadosNamespace).Spec.BlockPoolName}}
		},
	}}})
}

type poolController struct{ reader access.Reader }

type poolState struct {
	pools.State
	// OtherOwner describes what else manages the pool, or is "".
	OtherOwner string
	// KeepPool means that a deletion releases the object without touching Ceph.
	KeepPool bool
	// Usage is read only during a deletion.
	Usage usage
}

// builtInApplications maps the names of Ceph's own pools to their applications.
var builtInApplications = map[string]string{".mgr": "mgr", ".nfs": "nfs", ".rgw.root": "rgw", ".nvmeof": "nvmeof-meta"}

func desiredPool(obj *cephv1.CephBlockPool) pools.Desired {
	d := pools.Desired{Name: blocknames.Pool(obj), Field: "spec", Application: "rbd", Spec: obj.Spec.PoolSpec}
	if app, builtIn := builtInApplications[d.Name]; builtIn {
		d.Spec.Application = app
	}
	return d
}

func (poolController) New() *cephv1.CephBlockPool { return &cephv1.CephBlockPool{} }

func (c poolController) Observe(ctx context.Context, obj *cephv1.CephBlockPool, cluster access.Cluster) (s poolState, err error) {
	d := desiredPool(obj)
	deleting := obj.DeletionTimestamp != nil
	if s.State, err = pools.Observe(ctx, cluster.Ceph, &cluster.Object.Spec, d); err != nil {
		return s, err
	}
	have, exists := s.Pool(d.Name)
	if s.OtherOwner, err = c.otherUser(ctx, obj, have); err != nil {
		return s, err
	}
	// Only spec.name lets two objects name one pool.
	if d.Name != obj.Name {
		list, err := kube.List(ctx, c.reader.Live, &cephv1.CephBlockPoolList{}, client.InNamespace(obj.Namespace))
		if err != nil {
			return s, err
		}
		for i := range list.Items {
			other := &list.Items[i]
			if other.UID == obj.UID || blocknames.Pool(other) != d.Name {
				continue
			}
			otherHasPool := other.Status.PoolID != 0
			objHasPool := obj.Status.PoolID != 0
			if child.Precedes(other, obj, otherHasPool, objHasPool) {
				s.OtherOwner = kit.Name(other)
			}
			if other.DeletionTimestamp == nil {
				s.KeepPool = true
			}
		}
	}
	// The mgr needs .mgr for as long as the cluster exists.
	s.KeepPool = s.KeepPool || s.OtherOwner != "" || d.Name == ".mgr"
	if !deleting || s.KeepPool || !exists {
		return s, nil
	}
	if s.Usage, err = readUsage(ctx, cluster, s.State, images.Location{Pool: d.Name}, child.Forced(obj)); err != nil {
		return s, err
	}
	s.Usage.Consumers, err = child.Consumers(c.reader, cluster).Find(ctx, consumers.Pool(d.Name))
	if err != nil {
		return s, err
	}
	if len(s.Usage.Consumers) == 0 && have.HasApplication("rgw") {
		err = s.Usage.readZones(ctx, cluster.Ceph, s.State, d.Name)
	}
	return s, err
}

// otherUser describes the filesystem or application that manages the object's pool, or returns "".
func (c poolController) otherUser(ctx context.Context, obj *cephv1.CephBlockPool, have pool.Detail) (string, error) {
	for _, app := range []string{"cephfs", "rgw"} {
		if have.HasApplication(app) && !have.HasApplication(desiredPool(obj).Tag()) && have.ID != obj.Status.PoolID {
			return "application " + app, nil
		}
	}
	if !have.HasApplication("cephfs") {
		return "", nil
	}
	// An unreadable filesystem fails the read, but the others are still listed. One of them may settle the question.
	list, err := kube.List(ctx, c.reader.Cache, &cephv1.CephFilesystemList{}, client.InNamespace(obj.Namespace))
	for i := range list.Items {
		f := &list.Items[i]
		if !f.HasPools() {
			continue
		}
		if f.MetadataPoolName() == have.Name || slices.Contains(f.DataPoolNames(), have.Name) {
			return kit.Name(f), nil
		}
	}
	return "", err
}

func (poolController) Plan(obj *cephv1.CephBlockPool, _ access.Cluster, s poolState) kit.Plan {
	d := desiredPool(obj)
	switch {
	case d.Name != obj.PoolName():
		return kit.Plan{Err: kit.Terminal("spec.name", "this object manages pool %s and cannot be renamed; restore the value", d.Name)}
	case obj.Spec.Name != "" && d.Spec.IsErasureCoded():
		return kit.Plan{Err: kit.Terminal("spec.erasureCoded", "pool %s must be replicated", d.Name)}
	case s.OtherOwner != "" && obj.Spec.Name != "":
		return child.Conflict("spec.name", "pool %s already belongs to %s", d.Name, s.OtherOwner)
	case s.OtherOwner != "":
		return child.Conflict("metadata.name", "pool %s already belongs to %s", d.Name, s.OtherOwner)
	}
	p := s.Plan(d)
	have, exists := s.Pool(d.Name)
	if p.Err != nil || p.Wait != nil {
		return p
	}
	if !exists {
		p.Phase = string(cephv1.ConditionProgressing)
		return p
	}
	// Ceph does not allow RBD's self-managed snapshots in a pool that has had pool snapshots.
	needsInit := d.Tag() == "rbd" && !have.HasFlag(flagInitialized) && !have.HasFlag("pool_snaps")
	if needsInit && len(p.Do) == 0 {
		p.Do = append(p.Do, kit.Confirmed{Check: access.NoHealthCodes{"OSD_FULL"}, Then: initPool{d.Name}})
	}
	if was := obj.Status.PoolID; was != 0 && was != have.ID {
		p.Events = append(p.Events, kit.Event{Warning: true, Reason: ReasonRecreated,
			Message: fmt.Sprintf("pool %s (ID %d) was deleted or renamed in Ceph; the new pool (ID %d) does not hold its volumes", d.Name, was, have.ID)})
	}
	rule, domain := s.Placement(have)
	status := obj.DeepCopy()
	status.Status.PoolID = have.ID
	status.Status.Info = labels.Merge(obj.Status.Info, labels.Set{
		blocknames.InfoPool: d.Name, "type": "Replicated", "failureDomain": domain, "crushRule": rule, "size": strconv.Itoa(have.Size),
	})
	if have.Type == pool.TypeErasure {
		status.Status.Info["type"] = "Erasure Coded"
	}
	p.Status = status
	return p
}

func (poolController) Teardown(obj *cephv1.CephBlockPool, _ access.Cluster, s poolState) kit.Plan {
	name := blocknames.Pool(obj)
	if s.KeepPool {
		return kit.Plan{}
	}
	if _, exists := s.Pool(name); !exists {
		return kit.Plan{Do: s.Delete(name)}
	}
	return s.Usage.teardown("pool "+name, child.Forced(obj), s.Delete(name),
		names.ConditionPoolDeletionIsBlocked, cephv1.PoolNotEmptyReason, cephv1.PoolEmptyReason)
}
