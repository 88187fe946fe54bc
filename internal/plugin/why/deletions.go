package why

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// blockedDeletion states that a resource was deleted while something still needs it, or returns nil.
// No other finding may hide that, because the data goes as soon as its last user does.
func blockedDeletion(obj client.Object) *Finding {
	blocked := meta.FindStatusCondition(kube.Conditions(obj), names.ConditionDeletionIsBlocked)
	if blocked == nil || blocked.Status != metav1.ConditionTrue {
		return nil
	}

	f := about(kit.Name(obj)).reports(Problem, obj.GetNamespace(), "is being deleted: "+blocked.Message).withReason(blocked.Reason)
	f.deletion = true
	if blocked.Reason != kit.ReasonHasDependents {
		return f
	}

	// A prune deletes several resources that are in use, and one command restores them all.
	f.fact = "deleted while in use"
	return f
}

// deletedBlockPool warns of the blocked deletion of a pool's CephBlockPool, or returns nil.
func (q *inquiry) deletedBlockPool(namespace, pool string) *Finding {
	for _, obj := range q.resourcesOf(namespace, "CephBlockPool").items {
		if deletion := blockedDeletion(obj); deletion != nil && poolsOf(obj)(pool, nil) {
			return deletion.tolerated()
		}
	}
	return nil
}

// deletionsUnder warns of the blocked deletions of what a volume is stored in. The volume keeps working meanwhile.
// A CephFilesystem or CephNFS is left out, because the volume has a finding about it anyway.
func (q *inquiry) deletionsUnder(v volume) (findings []*Finding) {
	holdsVolume := func(obj *unstructured.Unstructured) bool {
		if obj.GetKind() == "CephBlockPool" {
			return poolsOf(obj)(v.parameters["pool"], nil) || poolsOf(obj)(v.parameters["dataPool"], nil)
		}
		return text(obj, "status.info.clusterID") == v.parameters["clusterID"]
	}

	if deletion := blockedDeletion(q.cephCluster(v.cluster)); deletion != nil {
		findings = append(findings, deletion.tolerated())
	}

	places := q.resourcesOf(v.cluster, "CephBlockPool", "CephBlockPoolRadosNamespace", "CephFilesystemSubVolumeGroup")
	for _, obj := range places.items {
		if deletion := blockedDeletion(obj); deletion != nil && holdsVolume(obj) {
			findings = append(findings, deletion.tolerated())
		}
	}
	return append(findings, places.unread.DependsOn...)
}
