package kit

import (
	"cmp"
	"context"
	"errors"
	"reflect"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Patch is the Action that sends the difference between From and To as a merge patch. Use it for an
// object that the controller does not own, or to remove a field that someone else wrote. Unlike Apply,
// it is always sent, even to an object with names.DoNotReconcileLabel, so plan it only if it is needed.
//
// It fails with a conflict unless the object still has the resourceVersion of From.
type Patch struct {
	// What describes the change: "labelling pod a". The default is "updating " and the object's name.
	What string
	// From is the object as it was read. If it is nil, To is created as it is and must not exist yet.
	From, To Object
	// Unconditional drops the resourceVersion precondition.
	Unconditional bool
	// IfExists makes an object that is gone a success.
	IfExists bool
	// Status patches the status subresource.
	Status bool
	// FieldOwner names the writer in managedFields. The default is kube.FieldOwner.
	FieldOwner string
}

// Edit returns the Patch that makes change to a copy of obj.
func Edit[T Object](what string, obj T, change func(T)) Patch {
	to := obj.DeepCopyObject().(T)
	change(to)
	return Patch{What: what, From: obj, To: to}
}

// String implements Action.
func (a Patch) String() string { return cmp.Or(a.What, "updating "+Name(a.To)) }

// Kind is the metric label.
func (Patch) Kind() string { return "patch" }

// Write sends a patch from within a Doer's action, as a part of the same effect. It is for content that
// is not known when planning, such as the ID that a key management service has just returned.
func Write(ctx context.Context, patch Patch) error {
	p, ok := ctx.Value(actionKey{}).(*run)
	if !ok {
		return errors.New("kit.Write: called outside an action")
	}
	return p.patch(ctx, patch)
}

// patch sends a patch. If it changes the primary resource, the rest of the reconcile sees the result.
func (p *run) patch(ctx context.Context, patch Patch) error {
	to := patch.To.DeepCopyObject().(Object)
	owner := client.FieldOwner(cmp.Or(patch.FieldOwner, kube.FieldOwner))
	if patch.From == nil {
		return p.env.Client.Create(ctx, to, owner)
	}

	p.replacing(patch.From)
	var err error
	if patch.Status {
		err = p.env.Client.Status().Patch(ctx, to, patch.diff(), owner)
	} else {
		err = p.env.Client.Patch(ctx, to, patch.diff(), owner)
	}

	// After a patch of the primary resource, the response replaces p.obj. That is safe only if the patch required the
	// observed resourceVersion: otherwise the response may include someone else's changes, which the plan has not seen.
	isPrimary := reflect.TypeOf(to) == reflect.TypeOf(p.obj) && client.ObjectKeyFromObject(to) == client.ObjectKeyFromObject(p.obj)
	requiresObservedVersion := !patch.Unconditional && patch.From.GetResourceVersion() == p.obj.GetResourceVersion()
	if err == nil && isPrimary && requiresObservedVersion {
		p.obj = to
	}

	if patch.IfExists {
		return client.IgnoreNotFound(err)
	}
	return err
}

// diff returns the merge patch to send, with the resourceVersion precondition unless the Patch is Unconditional. From must
// be set.
func (a Patch) diff() client.Patch {
	if a.Unconditional {
		return client.MergeFrom(a.From)
	}
	return client.MergeFromWithOptions(a.From, client.MergeFromWithOptimisticLock{})
}
