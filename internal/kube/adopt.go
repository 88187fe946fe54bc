package kube

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/util/csaupgrade"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/typed"

	"github.com/castellan-storage/castellan/internal/names"
)

// AdoptPatch returns a patch of managedFields for an object that another operator has created. An apply can only remove
// fields that FieldOwner owns, so the patch transfers these fields to FieldOwner:
//
//   - the fields that the given field managers own through Update
//   - the whole pod template and strategy of a Deployment or DaemonSet
//
// It returns nil if there is nothing to transfer, or if FieldOwner has applied the object before. live must be read with
// its managedFields. The patch has a resourceVersion precondition.
func AdoptPatch(live client.Object, managers sets.Set[string]) (client.Patch, error) {
	if _, appliedBefore := live.GetAnnotations()[names.AppliedHashAnnotation]; appliedBefore || managers.Len() == 0 {
		return nil, nil
	}

	entries, err := adoptedEntries(live.DeepCopyObject().(client.Object), managers)
	if err != nil {
		return nil, fmt.Errorf("adopting the fields of %T %s: %w", live, live.GetName(), err)
	}
	if len(entries) == 0 || reflect.DeepEqual(entries, live.GetManagedFields()) {
		return nil, nil
	}

	// The precondition is a "replace" of resourceVersion, which fails with a conflict if the object has changed.
	// A "test" operation would fail as an invalid request instead.
	data, err := json.Marshal([]map[string]any{
		{"op": "add", "path": "/metadata/managedFields", "value": entries},
		{"op": "replace", "path": "/metadata/resourceVersion", "value": live.GetResourceVersion()},
	})
	return client.RawPatch(types.JSONPatchType, data), err
}

// adoptedEntries returns the new managedFields of obj, which it modifies.
func adoptedEntries(obj client.Object, managers sets.Set[string]) ([]metav1.ManagedFieldsEntry, error) {
	if err := csaupgrade.UpgradeManagedFields(obj, managers, FieldOwner); err != nil {
		return nil, err
	}

	switch obj.(type) {
	case *appsv1.Deployment:
		return takeOverTemplate(obj, appsv1.SchemeGroupVersion.WithKind("Deployment"))
	case *appsv1.DaemonSet:
		return takeOverTemplate(obj, appsv1.SchemeGroupVersion.WithKind("DaemonSet"))
	}
	return obj.GetManagedFields(), nil
}

// takeOverTemplate returns managedFields in which FieldOwner alone owns the pod template and the strategy. It takes their
// fields from the object, because they may belong to a backup tool, to kubectl or, since before Kubernetes 1.18, to nobody.
func takeOverTemplate(workload client.Object, kind schema.GroupVersionKind) ([]metav1.ManagedFieldsEntry, error) {
	workload.GetObjectKind().SetGroupVersionKind(kind)
	value, err := applyconfigurations.NewTypeConverter(scheme.Scheme).ObjectToTyped(workload, typed.AllowDuplicates)
	if err != nil {
		return nil, err
	}
	all, err := value.ToFieldSet()
	if err != nil {
		return nil, err
	}

	roots := fieldpath.NewSet()
	for _, name := range []string{"template", "strategy", "updateStrategy"} {
		roots.Insert(fieldpath.MakePathOrDie("spec", name))
	}
	// The set has no method to keep the fields below roots, so this subtracts all the others.
	taken := all.Difference(all.RecursiveDifference(roots))

	entries := workload.GetManagedFields()
	if !slices.ContainsFunc(entries, isOwnApply) {
		entries = append(entries, metav1.ManagedFieldsEntry{
			Manager: FieldOwner, Operation: metav1.ManagedFieldsOperationApply, APIVersion: kind.GroupVersion().String(), FieldsType: "FieldsV1",
		})
	}

	// Our entry gains those fields, and every other entry loses them.
	for i, entry := range entries {
		owned := fieldpath.NewSet()
		if entry.FieldsV1 != nil {
			if err := owned.FromJSON(entry.FieldsV1.GetRawReader()); err != nil {
				return nil, err
			}
		}

		if isOwnApply(entry) {
			owned = owned.Union(taken)
		} else {
			owned = owned.RecursiveDifference(roots)
		}

		raw, err := owned.ToJSON()
		if err != nil {
			return nil, err
		}
		entries[i].FieldsV1 = metav1.NewFieldsV1(string(raw))
	}
	return entries, nil
}

func isOwnApply(e metav1.ManagedFieldsEntry) bool {
	return e.Manager == FieldOwner && e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
}
