package why

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// pendingDeletion returns a problem if the operator blocks the deletion of a resource, or another program's finalizer holds it.
// Otherwise it returns nil.
func pendingDeletion(obj client.Object) *Finding {
	blocked := blockedDeletion(obj)
	others := otherFinalizers(obj)
	switch {
	case len(others) == 0:
		return blocked
	case blocked == nil, isReleased(obj): // the last report stays when the operator removes its finalizer
		return heldByFinalizers(obj, kit.Name(obj))
	}
	return blocked.is(Problem, "%s; the finalizer %s holds it too", blocked.Message, kit.Few(others))
}

// otherFinalizers returns the finalizers of a deleted resource, except the one that the operator removes after its teardown.
func otherFinalizers(obj client.Object) []string {
	if obj.GetDeletionTimestamp() == nil {
		return nil
	}

	kind := strings.ToLower(kit.KindOf(obj))
	own := []string{
		kind + "." + cephv1.SchemeGroupVersion.Group, kind + "." + csiv1.SchemeGroupVersion.Group, csiv1.ClientProfileFinalizer, bucketv1alpha1.Finalizer,
	}
	return slices.DeleteFunc(slices.Clone(obj.GetFinalizers()), func(finalizer string) bool { return slices.Contains(own, finalizer) })
}

// isReleased reports whether the operator is done with a deleted resource that other finalizers still hold.
func isReleased(obj client.Object) bool {
	others := otherFinalizers(obj)
	return len(others) > 0 && len(others) == len(obj.GetFinalizers())
}

// heldByFinalizers names the finalizers of a deleted object.
func heldByFinalizers(obj client.Object, subject string) *Finding {
	f := newFinding(subject).is(Problem, "is being deleted, and held by the finalizer %s", kit.Few(obj.GetFinalizers()))
	return f.suggest(advice.Do("start the program that has set that finalizer").Guide("operations/deletion.md#another-finalizer-holds-a-deletion"))
}

// blockedDeletion returns a problem if a resource was deleted while something still needs it, and otherwise nil. No other
// finding may hide that problem, because the data is removed as soon as its last user is gone.
func blockedDeletion(obj client.Object) *Finding {
	blockers := kube.ProblemsOf(obj, names.ConditionDeletionIsBlocked)
	if len(blockers) == 0 {
		return nil
	}

	statements := mapped(blockers, cephv1.Problem.Statement)
	blocked := blockers[0]
	f := newFinding(kit.Name(obj)).is(Problem, "is being deleted: %s", strings.Join(statements, "; ")).withReason(blocked.Reason)
	f.suggest(mostCarefulRemedy(blockers))
	f.deletionBlocked = true
	if blocked.Reason != kit.ReasonHasDependents {
		return f
	}

	// A prune by Flux or Argo CD deletes several resources that are in use, and one command restores them all. The common key
	// merges them into one root cause.
	f.causeKey = "deleted while in use"
	return f
}

// mostCarefulRemedy returns one remedy for all blockers of a deletion. The first blocker's begins with the command that undoes the
// deletion. A blocker that holds data has a step more, which keeps the data, and no other blocker's "delete them" may precede that.
func mostCarefulRemedy(blockers []cephv1.Problem) advice.Remedy {
	first := advice.Remedy(blockers[0].Remedy)
	careful := first
	for _, other := range blockers[1:] {
		if len(first) > 0 && len(other.Remedy) >= len(careful) {
			careful = first[:1].Otherwise(other.Remedy)
		}
	}
	return careful
}

// deletionWarnings warns of the resources whose deletion is blocked.
func deletionWarnings[T client.Object](resources ...T) []*Finding {
	return asWarnings(withoutNil(mapped(resources, func(obj T) *Finding { return blockedDeletion(obj) })))
}

// deletedBlockPool warns of the blocked deletion of a pool's CephBlockPool, or returns nil.
func (q *inquiry) deletedBlockPool(namespace, pool string) *Finding {
	owners := filter(q.resourcesOf(namespace, "CephBlockPool").items, func(obj *unstructured.Unstructured) bool { return definesPool(obj, pool) })
	return cmp.Or(deletionWarnings(owners...)...)
}

// definesPool reports whether a CephBlockPool is the resource of the Ceph pool with this name.
func definesPool(blockPool *unstructured.Unstructured, pool string) bool {
	matches := poolFilterFor(blockPool)
	return matches(pool, nil) // the filter of a CephBlockPool needs no application metadata
}

// deletionsOfStorage warns if the cluster, pool, RADOS namespace or subvolume group of a volume is being deleted. That is only a
// warning, because the volume keeps working meanwhile. A CephFilesystem or CephNFS is left out, because the volume has a
// finding about it anyway.
func (q *inquiry) deletionsOfStorage(v volume) []*Finding {
	holdsVolume := func(obj *unstructured.Unstructured) bool {
		if obj.GetKind() == "CephBlockPool" {
			return definesPool(obj, v.parameters["pool"]) || definesPool(obj, v.parameters["dataPool"])
		}
		return stringField(obj, "status.info.clusterID") == v.parameters["clusterID"]
	}

	places := q.resourcesOf(v.Cluster, "CephBlockPool", "CephBlockPoolRadosNamespace", "CephFilesystemSubVolumeGroup")
	return slices.Concat(deletionWarnings(q.cephCluster(v.Cluster)), deletionWarnings(filter(places.items, holdsVolume)...), places.failures)
}
