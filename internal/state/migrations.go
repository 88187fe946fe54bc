package state

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
)

// Current returns the format of this release. Migrations spell out their names and use no Go type of the API, so that they keep
// their meaning when those change. None is ever removed, because a backup may be of any age.
func Current() Format {
	return Format{Version: 1, Migrations: []Migration{
		RetireFinalizer(names.Prefix+"csidriver", Kind{APIVersion: "csi.ceph.io/v1", Name: "Driver"}),
		{
			Name: "retain the buckets of held claims",
			// This was one of the reasons for holding a claim.
			Retires: []string{`name bucket-state "askedForAfterDeletionOf"`},
			Kinds: []Kind{
				{APIVersion: "objectbucket.io/v1alpha1", Name: "ObjectBucketClaim", Everywhere: true},
				{APIVersion: "objectbucket.io/v1alpha1", Name: "ObjectBucket", Everywhere: true},
			},
			Objects: retainHeldBuckets,
		},
	}}
}

// RetireFinalizer returns the migration for a finalizer that no controller removes any more.
func RetireFinalizer(name string, kinds ...Kind) Migration {
	return Migration{Name: "remove the finalizer " + name, Retires: []string{"key " + name}, Kinds: kinds, Objects: func(objects []*Object) []*Object {
		for _, obj := range objects {
			controllerutil.RemoveFinalizer(obj, name)
		}
		return objects
	}}
}

// retainHeldBuckets gives the policy Retain to the claims whose deletion 0.1.0 was blocking, as after the deletion of their CRD.
// That release has told the user that the bucket stays. Later ones let the claim go, and would start the bucket's expiry.
func retainHeldBuckets(objects []*Object) []*Object {
	held := sets.New[client.ObjectKey]()
	for _, obj := range objects {
		if obj.GetKind() == "ObjectBucketClaim" && hasCondition(obj, "DeletionIsBlocked", "ObjectHasDependents") {
			held.Insert(client.ObjectKeyFromObject(obj))
		}
	}

	for _, obj := range objects {
		claim := client.ObjectKey{Namespace: fieldpath.String(obj, "spec", "claimRef", "namespace"), Name: fieldpath.String(obj, "spec", "claimRef", "name")}
		if obj.GetKind() == "ObjectBucket" && held.Has(claim) {
			_ = unstructured.SetNestedField(obj.Object, "Retain", "spec", "reclaimPolicy") // spec is a map, because it has claimRef
		}
	}
	return objects
}

func hasCondition(obj *Object, conditionType, reason string) bool {
	conditions, _, _ := unstructured.NestedSlice(obj.Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(item any) bool {
		condition, _ := item.(map[string]any)
		return condition["type"] == conditionType && condition["reason"] == reason
	})
}
