// Package block reconciles CephBlockPools and CephBlockPoolRadosNamespaces. The RADOS pool itself
// is planned by package pools; this package adds what is specific to RBD, and decides when a pool
// or namespace may be deleted.
package block

import (
	"context"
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

// mgrPool is never deleted, because the mgr needs it for as long as the cluster exists.
const mgrPool = ".mgr"

// DefinePool returns the CephBlockPool controller.
func DefinePool(reader access.Reader) kit.Definition {
	return child.Define(reader, poolController{reader}, kit.Options{
		PerNamespace: child.ManyWorkers,
		Dependents: []kit.Dependent{{
			Object: &cephv1.CephBlockPoolRadosNamespace{},
			Parents: func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
				return []kit.Key{{Namespace: obj.GetNamespace(), Name: obj.(*cephv1.CephBlockPoolRadosNamespace).Spec.BlockPoolName}}
			},
		}},
	})
}

type poolController struct{ reader access.Reader }

// poolState is what Observe has read for one CephBlockPool. The embedded State has all pools of the cluster,
// and provides the methods Pool, Plan, Placement and Delete.
type poolState struct {
	pools.State
	// OtherOwner names the filesystem, application or other CephBlockPool that manages the pool, or is "".
	OtherOwner string
	// KeepPool means that a deletion releases the object without touching Ceph.
	KeepPool bool
	// LossWait reports that the pool was deleted or renamed in Ceph. It is nil once that is accepted.
	LossWait *kit.Wait
	// Usage is read only during a deletion. For a lost pool, it has only the Consumers, and has them at any time.
	Usage usage
}

// builtInApplications maps the names of Ceph's own pools to their applications.
var builtInApplications = map[string]string{mgrPool: "mgr", ".nfs": "nfs", ".rgw.root": "rgw", ".nvmeof": "nvmeof-meta"}

// desiredPool returns the RADOS pool that obj asks for. Its application is rbd by default, and fixed for Ceph's own pools.
func desiredPool(obj *cephv1.CephBlockPool) pools.Desired {
	desired := pools.Desired{Name: blocknames.Pool(obj), Field: "spec", Application: "rbd", Spec: obj.Spec.PoolSpec}
	if app, builtIn := builtInApplications[desired.Name]; builtIn {
		desired.Spec.Application = app
	}
	return desired
}

func (poolController) New() *cephv1.CephBlockPool { return &cephv1.CephBlockPool{} }

func (c poolController) Observe(ctx context.Context, obj *cephv1.CephBlockPool, cluster access.Cluster) (observed poolState, err error) {
	desired := desiredPool(obj)
	deleting := obj.DeletionTimestamp != nil
	observed.State, err = pools.ObserveForPlan(ctx, cluster.Ceph, cluster.Object, cluster.Pods.CephVersion, desired)
	if err != nil {
		return observed, err
	}
	if err := observed.AddNodes(ctx, c.reader.Cache, cluster.Object, cluster.Settings.HostnameLabel, desired); err != nil {
		return observed, err
	}
	current, exists := observed.Pool(desired.Name)
	if observed.OtherOwner, err = c.otherUser(ctx, obj, current); err != nil {
		return observed, err
	}

	// Only spec.name lets two objects name one pool. One of them manages the pool, and the pool stays for as long as
	// another object that is not being deleted names it.
	if desired.Name != obj.Name {
		list, err := kube.List(ctx, c.reader.Live, &cephv1.CephBlockPoolList{}, client.InNamespace(obj.Namespace))
		if err != nil {
			return observed, err
		}
		for i := range list.Items {
			other := &list.Items[i]
			if other.UID == obj.UID || blocknames.Pool(other) != desired.Name {
				continue
			}

			otherHasPool := other.Status.PoolID != 0
			objHasPool := obj.Status.PoolID != 0
			if child.Precedes(other, obj, otherHasPool, objHasPool) {
				observed.OtherOwner = kit.Name(other)
			}
			if other.DeletionTimestamp == nil {
				observed.KeepPool = true
			}
		}
	}

	observed.KeepPool = observed.KeepPool || observed.OtherOwner != ""

	if lost := observed.Lost(desired.Name, pools.Evidence{ID: obj.Status.PoolID}); len(lost) > 0 {
		observed.Usage.Consumers, err = child.Consumers(c.reader, cluster).Find(ctx, consumers.Pool(desired.Name))
		if err != nil {
			return observed, err
		}
		observed.LossWait = lost.Wait(obj, observed.Usage.Consumers.Blockers())
	}

	// What the pool holds, and who uses it, matters only if the pool is about to be deleted.
	if !deleting || observed.KeepPool || desired.Name == mgrPool || !exists {
		return observed, nil
	}

	if observed.Usage, err = readUsage(ctx, cluster, observed.State, images.Location{Pool: desired.Name}, child.Forced(obj)); err != nil {
		return observed, err
	}
	observed.Usage.Consumers, err = child.Consumers(c.reader, cluster).Find(ctx, consumers.Pool(desired.Name))
	if err != nil {
		return observed, err
	}
	if len(observed.Usage.Consumers) == 0 && current.HasApplication("rgw") {
		err = observed.Usage.readZones(ctx, cluster.Ceph, observed.State, desired.Name)
	}
	return observed, err
}

// otherUser describes the filesystem or application that manages the object's pool, or returns "".
func (c poolController) otherUser(ctx context.Context, obj *cephv1.CephBlockPool, current pool.Detail) (string, error) {
	// A pool that Ceph has tagged for CephFS or RGW is not this object's, unless the spec asks for the pool's
	// application, or status.poolID shows that the object manages the pool already.
	for _, app := range []string{"cephfs", "rgw"} {
		if current.HasApplication(app) && !current.HasApplication(desiredPool(obj).Tag()) && current.ID != obj.Status.PoolID {
			return "application " + app, nil
		}
	}

	// If a CephFilesystem defines the pool too, the filesystem wins.
	if !current.HasApplication("cephfs") {
		return "", nil
	}

	// An unreadable filesystem fails the read, but the others are still listed. One of them may settle the question.
	list, err := kube.List(ctx, c.reader.Cache, &cephv1.CephFilesystemList{}, client.InNamespace(obj.Namespace))
	for i := range list.Items {
		filesystem := &list.Items[i]
		if !filesystem.HasPools() {
			continue
		}
		if filesystem.MetadataPoolName() == current.Name || slices.Contains(filesystem.DataPoolNames(), current.Name) {
			return kit.Name(filesystem), nil
		}
	}
	return "", err
}

func (poolController) Plan(obj *cephv1.CephBlockPool, _ access.Cluster, observed poolState) kit.Plan {
	desired := desiredPool(obj)
	switch {
	case desired.Name != obj.PoolName():
		return kit.Plan{Err: kit.Terminal("spec.name", "this object manages pool %s and cannot be renamed; restore the value", desired.Name)}
	case obj.Spec.Name != "" && desired.Spec.IsErasureCoded():
		return kit.Plan{Err: kit.Terminal("spec.erasureCoded", "pool %s must be replicated", desired.Name)}
	case observed.OtherOwner != "" && obj.Spec.Name != "":
		return child.Conflict("spec.name", "pool %s already belongs to %s", desired.Name, observed.OtherOwner)
	case observed.OtherOwner != "":
		return child.Conflict("metadata.name", "pool %s already belongs to %s", desired.Name, observed.OtherOwner)
	case observed.LossWait != nil:
		return kit.Plan{Wait: observed.LossWait}
	}

	plan := observed.Plan(desired)
	current, exists := observed.Pool(desired.Name)
	if plan.Err != nil || plan.Wait != nil {
		return plan
	}
	if !exists {
		plan.Phase = string(cephv1.ConditionProgressing)
		return plan
	}

	// Ceph does not allow RBD's self-managed snapshots in a pool that has had pool snapshots.
	needsInit := desired.Tag() == "rbd" && !current.HasFlag(flagInitialized) && !current.HasFlag("pool_snaps")
	// The pool is initialized last, once its settings need no more changes.
	if needsInit && len(plan.Do) == 0 {
		plan.Do = append(plan.Do, kit.Confirmed{Check: access.NoHealthCodes{"OSD_FULL"}, Then: initPool{desired.Name}})
	}

	rule, domain := observed.Placement(current)
	updated := obj.DeepCopy()
	updated.Status.PoolID = current.ID
	updated.Status.Info = labels.Merge(obj.Status.Info, labels.Set{
		blocknames.InfoPool: desired.Name,
		"type":              "Replicated",
		"failureDomain":     domain,
		"crushRule":         rule,
		"size":              strconv.Itoa(current.Size),
	})
	if current.Type == pool.TypeErasure {
		updated.Status.Info["type"] = "Erasure Coded"
	}
	plan.Status = updated
	return plan
}

func (poolController) Teardown(obj *cephv1.CephBlockPool, _ access.Cluster, observed poolState) kit.Plan {
	name := blocknames.Pool(obj)
	if observed.KeepPool {
		return kit.Plan{}
	}
	if name == mgrPool {
		return kit.Plan{Do: observed.ReleasePool(name)}
	}

	// Even without the pool, Delete removes what was created for it, such as its CRUSH rule. The consumers of a lost pool still
	// block that, because a new CephBlockPool would know nothing of the loss.
	if _, exists := observed.Pool(name); !exists {
		return kit.Plan{Do: observed.Delete(name), Wait: observed.Usage.Consumers.Wait()}
	}
	return observed.Usage.teardown("pool "+name, child.Forced(obj), observed.Delete(name),
		names.ConditionPoolDeletionIsBlocked, cephv1.PoolNotEmptyReason, cephv1.PoolEmptyReason)
}
