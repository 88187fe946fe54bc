// Package recreate undoes the deletion of a Secret or ConfigMap that cannot be generated again, and that
// only names.DisasterProtectionFinalizer still keeps.
//
// Kubernetes cannot cancel a deletion, so the object is recreated in three steps:
//
//  1. Save: the object is stored in a protected Secret, called the copy.
//  2. Release: its finalizer is removed, so that the deletion completes.
//  3. Restore: it is created from the copy, and the copy is deleted.
//
// After every write, the object or its copy exists.
//
// Create does the last step for the kubectl plugin's commands, with an object of any kind.
package recreate

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// copyDataKey holds the object in its copy, as JSON.
const copyDataKey = "object.json"

// Objects recreates the deleted objects of one controller in one namespace.
type Objects struct {
	Cache, Live client.Reader
	Namespace   string
	// Controller is the value of names.RecreatingLabel on the copies, so that each controller resumes only its own.
	Controller string
}

// Next returns the action that finishes an interrupted recreation, or else recreates the first of objs
// that has been deleted. It returns nil if there is nothing to do.
//
// Call it in Observe after reading objs, and plan nothing but that action: an object that seems to be
// absent may be about to return.
func (o Objects) Next(ctx context.Context, objs ...kit.Object) (kit.Action, error) {
	// A copy that still exists belongs to an interrupted recreation.
	copies, err := kube.List(ctx, o.Cache, &corev1.SecretList{}, client.InNamespace(o.Namespace), client.MatchingLabels{names.RecreatingLabel: o.Controller})
	if err != nil {
		return nil, fmt.Errorf("listing the copies of deleted objects: %w", err)
	}
	for i := range copies.Items {
		action, err := o.resume(ctx, client.ObjectKeyFromObject(&copies.Items[i]))
		if action != nil || err != nil {
			return action, err
		}
	}

	for _, obj := range objs {
		if !heldOnlyByOperator(obj) {
			continue
		}
		action, err := o.begin(ctx, obj)
		if action != nil || err != nil {
			return action, err
		}
	}
	return nil, nil
}

// heldOnlyByOperator reports whether obj has been deleted and only the operator's finalizer keeps it. An object with
// an owner does not count, because the garbage collector may have deleted it together with that owner.
func heldOnlyByOperator(obj kit.Object) bool {
	return obj.GetDeletionTimestamp() != nil && slices.Equal(obj.GetFinalizers(), []string{names.DisasterProtectionFinalizer}) &&
		len(obj.GetOwnerReferences()) == 0 && !kube.Skipped(obj)
}

// begin returns the action that saves, releases and restores obj. It returns nil if the live object needs no
// recreation, or if the recreation could not be completed.
func (o Objects) begin(ctx context.Context, obj kit.Object) (kit.Action, error) {
	live, err := o.read(ctx, kit.KindOf(obj), obj.GetName())
	if err != nil {
		return nil, err
	}
	if live == nil || !heldOnlyByOperator(live) {
		return nil, nil
	}

	data, err := live.MarshalJSON()
	if err != nil {
		return nil, err
	}
	saved := &corev1.Secret{Type: names.CopySecretType, Data: map[string][]byte{copyDataKey: data},
		Namespace: o.Namespace, Name: "castellan-copy-" + string(live.GetUID()), Finalizers: []string{names.DisasterProtectionFinalizer},
		Labels: map[string]string{names.OwnedLabel: "true", names.RecreatingLabel: o.Controller}}

	// A terminating namespace, a quota or a policy would refuse the new object once the old one is gone. While the
	// old one exists, a dry run that passes them all fails with AlreadyExists.
	if !apierrors.IsAlreadyExists(kit.DryRunCreate(ctx, successor(live))) {
		return nil, nil
	}

	// The copy is created, or updated if an interrupted attempt has left one.
	save := kit.Patch{What: "saving " + kit.Name(live), To: saved}
	earlier, err := kube.Lookup[corev1.Secret](ctx, o.Live, client.ObjectKeyFromObject(saved))
	if err != nil {
		return nil, err
	}
	if earlier == nil {
		if kit.DryRunCreate(ctx, saved.DeepCopy()) != nil {
			return nil, nil // the copy cannot be created
		}
	} else {
		if earlier.Type != names.CopySecretType {
			return nil, nil // resume would ignore this Secret, so the object would never be restored
		}
		save = kit.Edit(save.What, earlier, func(s *corev1.Secret) {
			s.Data = saved.Data
			s.Labels = saved.Labels
		})
	}

	// The patch has a resourceVersion precondition, so an object that has changed since it was saved is not released.
	release := kit.Edit("releasing "+kit.Name(live), live, func(u *unstructured.Unstructured) { u.SetFinalizers(nil) })
	return kit.Sequence{What: "recreating " + kit.Name(live), Steps: []kit.Action{save, release, restore(live, saved)}}, nil
}

// resume returns the action that continues the recreation whose copy is the Secret with this key, or nil.
func (o Objects) resume(ctx context.Context, key kit.Key) (kit.Action, error) {
	saved, err := kube.Lookup[corev1.Secret](ctx, o.Live, key)
	if err != nil {
		return nil, err
	}
	isCopy := saved != nil && saved.Type == names.CopySecretType && saved.Labels[names.RecreatingLabel] != ""
	if !isCopy {
		return nil, nil
	}

	original := &unstructured.Unstructured{}
	if json.Unmarshal(saved.Data[copyDataKey], original) != nil || original.GetNamespace() != o.Namespace || !isSecretOrConfigMap(original) {
		return nil, fmt.Errorf("%s does not hold a Secret or ConfigMap of its namespace; remove its label %s", kit.Name(saved), names.RecreatingLabel)
	}

	live, err := o.read(ctx, original.GetKind(), original.GetName())
	if err != nil {
		return nil, err
	}
	switch {
	case live == nil: // released, but not created again
		return restore(original, saved), nil
	case live.GetUID() == original.GetUID(): // saved, but not released
		return o.begin(ctx, live)
	case reflect.DeepEqual(live.Object["data"], original.Object["data"]): // created again
		return finish(original, saved), nil
	}

	// Someone else has created the object again with other data, so the copy is left to the user.
	keep := kit.Edit("keeping "+kit.Name(saved), saved, func(s *corev1.Secret) {
		s.Labels = nil
		s.Finalizers = nil
	})
	message := fmt.Sprintf("%s has other data than before its deletion. Secret %s has the previous version; delete it if you do not need it",
		kit.Name(original), saved.Name)
	return kit.WithEvent{Then: keep, Event: kit.Event{Warning: true, Reason: "CopyKept", Message: message}}, nil
}

func isSecretOrConfigMap(u *unstructured.Unstructured) bool {
	return u.GetAPIVersion() == "v1" && (u.GetKind() == "Secret" || u.GetKind() == "ConfigMap")
}

// read returns the live object, or nil.
func (o Objects) read(ctx context.Context, kind, name string) (*unstructured.Unstructured, error) {
	var obj kit.Object = &corev1.Secret{}
	if kind == "ConfigMap" {
		obj = &corev1.ConfigMap{}
	}
	found, err := kube.Get(ctx, o.Live, kit.Key{Namespace: o.Namespace, Name: name}, obj)
	if err != nil || !found {
		return nil, err
	}

	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	u := &unstructured.Unstructured{Object: content}
	u.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
	return u, err
}

// restore returns the action that creates the successor of original, and then finishes the recreation.
func restore(original *unstructured.Unstructured, saved *corev1.Secret) kit.Action {
	create := kit.WithEvent{
		Then:  kit.Patch{What: "creating " + kit.Name(original), To: successor(original)},
		Event: kit.Event{Warning: true, Reason: "Recreated", Message: kit.Name(original) + " was deleted, and has been recreated because the cluster needs it"},
	}
	return kit.Sequence{What: "restoring " + kit.Name(original), Steps: []kit.Action{create, finish(original, saved)}}
}

// finish returns each field to its previous manager, and deletes the copy.
func finish(original *unstructured.Unstructured, saved *corev1.Secret) kit.Action {
	managers := kit.Edit("restoring the field managers of "+kit.Name(original), successor(original), func(u *unstructured.Unstructured) {
		returnFields(u, original)
	})
	release := kit.Edit("releasing "+kit.Name(saved), saved, func(s *corev1.Secret) { s.Finalizers = nil })
	managers.Unconditional = true
	release.Unconditional = true

	remove := kit.Delete{Object: &corev1.Secret{Namespace: saved.Namespace, Name: saved.Name, UID: saved.UID}}
	return kit.Sequence{What: "deleting " + kit.Name(saved), Steps: []kit.Action{managers, release, remove}}
}
