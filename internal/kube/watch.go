package kube

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// MapFunc returns the keys to enqueue when obj changes. It may read from the cache.
type MapFunc = func(ctx context.Context, cache client.Reader, obj client.Object) []types.NamespacedName

// ToSelf maps an object to its own key.
func ToSelf() MapFunc {
	return func(_ context.Context, _ client.Reader, obj client.Object) []types.NamespacedName {
		return []types.NamespacedName{client.ObjectKeyFromObject(obj)}
	}
}

// ToLabel maps an object to the name in the given label, in the same namespace. Objects without
// the label are ignored.
func ToLabel(label string) MapFunc {
	return func(_ context.Context, _ client.Reader, obj client.Object) []types.NamespacedName {
		name := obj.GetLabels()[label]
		if name == "" {
			return nil
		}
		return []types.NamespacedName{{Namespace: obj.GetNamespace(), Name: name}}
	}
}

// ToOwner maps an object to its owners of a kind, whether or not they control it.
func ToOwner(gk schema.GroupKind) MapFunc {
	return func(_ context.Context, _ client.Reader, obj client.Object) []types.NamespacedName {
		var keys []types.NamespacedName
		for _, ref := range obj.GetOwnerReferences() {
			gv, err := schema.ParseGroupVersion(ref.APIVersion)
			if err == nil && gv.Group == gk.Group && ref.Kind == gk.Kind {
				keys = append(keys, types.NamespacedName{Namespace: obj.GetNamespace(), Name: ref.Name})
			}
		}
		return keys
	}
}

// ToAll maps an object to all objects of a kind in its namespace. A cluster-scoped object, such as a Node, maps to those
// of all namespaces. list is an empty list of the kind.
func ToAll(list client.ObjectList) MapFunc {
	return func(ctx context.Context, cache client.Reader, obj client.Object) []types.NamespacedName {
		return KeysIn(ctx, cache, list, obj.GetNamespace())
	}
}

// KeysIn returns the keys of all objects of a kind in namespace ("" for all), for map functions
// that target another namespace than the object's. list is an empty list of the kind.
func KeysIn(ctx context.Context, cache client.Reader, list client.ObjectList, namespace string) []types.NamespacedName {
	return KeysWhere(ctx, cache, list, namespace, func(client.Object) bool { return true })
}

// KeysWhere is KeysIn for the objects that match. They are shared with the cache, so match must not modify them.
func KeysWhere[T client.Object](ctx context.Context, cache client.Reader, list client.ObjectList, namespace string, match func(T) bool) []types.NamespacedName {
	fresh := list.DeepCopyObject().(client.ObjectList)
	if err := cache.List(ctx, fresh, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		// The cache fails only before it has synced, and the initial sync enqueues every object
		// anyway.
		log.FromContext(ctx).Error(err, "listing for a watch", "list", fmt.Sprintf("%T", list))
		return nil
	}

	var keys []types.NamespacedName
	_ = meta.EachListItem(fresh, func(o runtime.Object) error {
		if obj := o.(T); match(obj) {
			keys = append(keys, client.ObjectKeyFromObject(obj))
		}
		return nil
	})
	return keys
}

// only passes the objects that match on to next.
func only(match func(client.Object) bool, next MapFunc) MapFunc {
	return func(ctx context.Context, cache client.Reader, obj client.Object) []types.NamespacedName {
		if !match(obj) {
			return nil
		}
		return next(ctx, cache, obj)
	}
}

// OnlyApp passes objects whose label app has this value on to next.
func OnlyApp(app string, next MapFunc) MapFunc {
	return only(func(obj client.Object) bool { return obj.GetLabels()["app"] == app }, next)
}

// OnlyUnowned forwards objects without an owner to next.
func OnlyUnowned(next MapFunc) MapFunc {
	return only(func(obj client.Object) bool { return len(obj.GetOwnerReferences()) == 0 }, next)
}

// OnlyNamed passes objects of one name on to next.
func OnlyNamed(name string, next MapFunc) MapFunc {
	return only(func(obj client.Object) bool { return obj.GetName() == name }, next)
}

// Named returns a matcher for names. An entry that ends in a dash matches as a prefix.
func Named(names ...string) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(names, func(n string) bool {
			return name == n || (strings.HasSuffix(n, "-") && strings.HasPrefix(name, n))
		})
	}
}

// SpecChanged accepts changes to generation, labels, annotations, finalizers and deletion, and
// ignores status updates. Do not use it for kinds without a generation.
func SpecChanged() predicate.Predicate {
	return Updated(func(before, after client.Object) bool {
		return before.GetUID() != after.GetUID() ||
			before.GetGeneration() != after.GetGeneration() ||
			before.GetDeletionTimestamp().IsZero() != after.GetDeletionTimestamp().IsZero() ||
			!maps.Equal(before.GetLabels(), after.GetLabels()) ||
			!maps.Equal(before.GetAnnotations(), after.GetAnnotations()) ||
			!slices.Equal(before.GetFinalizers(), after.GetFinalizers())
	})
}

// Updated accepts the updates of a T for which changed returns true, and all events that are not updates.
func Updated[T client.Object](changed func(before, after T) bool) predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return changed(e.ObjectOld.(T), e.ObjectNew.(T)) }}
}

// Gone accepts only delete events.
func Gone() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  func(event.UpdateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
}

// NotCreated accepts all events but creations. Use it for objects whose creation ends a controller's work.
func NotCreated() predicate.Predicate {
	return predicate.Funcs{CreateFunc: func(event.CreateEvent) bool { return false }}
}

// Changed accepts all events except informer resyncs.
func Changed() predicate.Predicate { return predicate.ResourceVersionChangedPredicate{} }
