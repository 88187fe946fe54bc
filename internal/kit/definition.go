package kit

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Definition is a controller with its options. It has no type parameters, so that controllers of
// different kinds fit in one list.
type Definition struct {
	Options Options
	// Primary is an empty primary resource.
	Primary Object
	// Keyed is true if the controller implements Keyed.
	Keyed bool

	ctl untyped
}

// Define pairs a controller with its options.
func Define[T Object, S any](ctl Controller[T, S], opt Options) Definition {
	wrapped := withoutTypes(ctl)
	return Definition{Options: opt, Primary: ctl.New(), Keyed: wrapped.Fetch != nil, ctl: wrapped}
}

// Reconciler returns a reconciler without a manager, as NewReconciler does.
func (d Definition) Reconciler(env Env) reconcile.Reconciler {
	return newReconciler(d.ctl, env, d.Options)
}

// Register adds the controller to a manager. It does not watch the optional kinds listed in missing.
func (d Definition) Register(mgr ctrl.Manager, env Env, missing ...schema.GroupVersionKind) error {
	return register(mgr, env, d.ctl, d.Options, func(obj Object) bool {
		gvk, err := apiutil.GVKForObject(obj, mgr.GetScheme())
		// A type that the scheme does not know counts as installed, so that the controller's builder reports the error.
		return err != nil || !slices.Contains(missing, gvk)
	})
}

// Watches returns all watches of the controller: those of its primary resource, of Options.Owns and
// Options.Dependents, and Options.Watches. Each has a When.
func (d Definition) Watches(scheme *runtime.Scheme) ([]Watch, error) {
	var all []Watch
	opt := d.Options
	primary := d.ctl.New()

	// A controller that is not Keyed watches its primary resource and what that owns. An owned object leads to its primary
	// resource through an owner reference, through the resource's anchor, or through Options.OwnsNamed.
	if d.ctl.Fetch == nil {
		gvk, err := apiutil.GVKForObject(primary, scheme)
		if err != nil {
			return nil, err
		}
		unowned, err := opt.unownedMapper(scheme, primary)
		if err != nil {
			return nil, err
		}

		toOwner := kube.ToOwner(gvk.GroupKind())
		toAnchor := toAnchored(gvk.Kind)
		toPrimary := func(ctx context.Context, cache client.Reader, obj Object) []Key {
			return slices.Concat(toOwner(ctx, cache, obj), toAnchor(ctx, cache, obj), unowned(ctx, cache, obj))
		}

		all = append(all, Watch{Object: primary, Map: kube.ToSelf(), When: cmp.Or(opt.When, kube.SpecChanged())})
		for _, owned := range opt.Owns {
			all = append(all, Watch{Object: owned, Map: toPrimary, When: opt.OwnsWhen()})
		}
	} else if len(opt.Owns) > 0 {
		return nil, errors.New("a keyed controller cannot have Owns, only Watches")
	}

	for _, dep := range opt.Dependents {
		all = append(all, Watch{Object: dep.Object, Map: dep.Parents, When: kube.Gone(), Optional: true})
	}

	for _, watch := range opt.Watches {
		watch.When = cmp.Or[predicate.Predicate](watch.When, predicate.Funcs{})
		all = append(all, watch)
	}
	return all, nil
}

// Kinds returns empty objects of the watched kinds that the controller needs, and of those that it
// can run without.
func (d Definition) Kinds() (required, optional []Object) {
	required = append([]Object{d.Primary}, d.Options.Owns...)
	for _, w := range d.Options.Watches {
		if w.Optional {
			optional = append(optional, w.Object)
		} else {
			required = append(required, w.Object)
		}
	}
	for _, dep := range d.Options.Dependents {
		optional = append(optional, dep.Object)
	}
	return required, optional
}

// Keys returns everything that the controller reconciles. A Keyed controller without Options.Keys
// has none.
func (d Definition) Keys(ctx context.Context, cache client.Reader, scheme *runtime.Scheme) ([]Key, error) {
	if d.Options.Keys != nil {
		return d.Options.Keys(ctx, cache)
	}
	if d.Keyed {
		return nil, nil
	}
	objs, err := kube.Objects(ctx, cache, scheme, d.Primary, client.UnsafeDisableDeepCopy)
	keys := make([]Key, len(objs))
	for i, obj := range objs {
		keys[i] = client.ObjectKeyFromObject(obj)
	}
	return keys, err
}
