package kit

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Object is any Kubernetes object. The alias lets pure packages name objects
// without importing a client.
type Object = client.Object

// Key identifies the subject of a reconcile: the primary resource or, for a Keyed controller,
// something like a node or an OSD.
type Key = types.NamespacedName

// Controller is implemented by every controller. T is the primary resource, which the user writes
// and whose status is reported. S is the observed state.
//
// Observe performs all Kubernetes and Ceph reads. A failed read never means "absent": return the
// error, and no plan is executed. If Plan needs the time (Now) or the key (RequestOf), Observe
// copies them into S.
//
// Plan returns the desired changes for a live object, and Teardown for one being deleted. Both are
// pure: they are deterministic, do no I/O and do not modify their arguments. Teardown is called
// until its plan has no effects; kit then removes the finalizer. While dependents exist, kit uses it
// only to learn of further blockers.
//
// Also implement Doer to use custom actions in Plan.Do, Confirmer to use Confirmed, and Keyed to
// reconcile keys other than the primary resource.
type Controller[T Object, S any] interface {
	New() T
	Observe(ctx context.Context, obj T) (S, error)
	Plan(obj T, observed S) Plan
	Teardown(obj T, observed S) Plan
}

// Doer executes a plan's actions, typically as a type switch with one mutation per case. Do may
// return Waiting (requeue later), Terminal, or any other error (retry with backoff).
type Doer[T Object] interface {
	Do(ctx context.Context, obj T, action Action) error
}

// Confirmer runs a live safety check, such as safe-to-destroy or ok-to-stop, immediately before an
// effect. A nil Wait allows the effect. A non-nil Wait skips it and ends the reconcile with that
// Wait. An error also prevents the effect.
type Confirmer[T Object] interface {
	Confirm(ctx context.Context, obj T, check Check) (*Wait, error)
}

// Keyed is implemented by controllers keyed on something other than their primary resource, such
// as an OSD Deployment or a node. Fetch returns the primary resource for a key. NotFound ends the
// reconcile without error; other errors are retried. Keys come from the map functions in
// Options.Watches.
type Keyed[T Object] interface {
	Fetch(ctx context.Context, key Key) (T, error)
}

// DependentFinder adds dependents that Options.Dependents cannot express, such as objects of a kind
// that is too large to cache. It must read live.
type DependentFinder[T Object] interface {
	FindDependents(ctx context.Context, obj T) (Blockers, error)
}
