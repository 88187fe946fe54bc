package kube

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/castellan-storage/castellan/internal/names"
)

// Get reads an object into obj and reports whether it exists. Any failure other than NotFound is
// an error. A spec may refer to a name such as "a/b", which the client refuses to send. No object can have such a
// name, so Get reports that it does not exist.
func Get(ctx context.Context, r client.Reader, key types.NamespacedName, obj client.Object) (found bool, err error) {
	if !isPathSegment(key.Name) || !isPathSegment(key.Namespace) {
		return false, nil
	}

	err = r.Get(ctx, key, obj)
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("reading %T %s: %w", obj, key, err)
	}
	return err == nil, nil
}

func isPathSegment(name string) bool { return len(rest.IsValidPathSegmentName(name)) == 0 }

// Lookup reads an optional object and returns nil on NotFound.
//
//	secret, err := kube.Lookup[corev1.Secret](ctx, live, key)
func Lookup[T any, P interface {
	*T
	client.Object
}](ctx context.Context, r client.Reader, key types.NamespacedName) (P, error) {
	obj := P(new(T))
	found, err := Get(ctx, r, key, obj)
	if err != nil || !found {
		return nil, err
	}
	return obj, nil
}

// List fills and returns list. Errors name the kind. It leaves out the pods that FilterPods removes.
//
// Deployments, pods, Jobs, nodes and ConfigMaps, whose number grows with the cluster, share their
// maps, slices and pointers with the cache and with each other, and have no managedFields even if they
// are read live. DeepCopy such an item before modifying it.
func List[L client.ObjectList](ctx context.Context, r client.Reader, list L, opts ...client.ListOption) (L, error) {
	switch any(list).(type) {
	case *appsv1.DeploymentList, *corev1.PodList, *batchv1.JobList, *corev1.NodeList, *corev1.ConfigMapList:
		opts = append(slices.Clip(opts), client.UnsafeDisableDeepCopy)
		if notify, ok := ctx.Value(listedKey{}).(func(client.ObjectList)); ok {
			defer notify(list)
		}
		defer dropManagedFields(list) // as the cache and Paged do, so that tests see the same
	}

	if err := r.List(ctx, list, opts...); err != nil {
		return list, fmt.Errorf("listing %T: %w", list, err)
	}
	FilterPods(list, opts...)
	return list, nil
}

func dropManagedFields(list client.ObjectList) {
	_ = meta.EachListItem(list, func(item runtime.Object) error { // fails only if list is not a list
		item.(client.Object).SetManagedFields(nil)
		return nil
	})
}

// listedKey is the context key of the function that OnSharedList sets.
type listedKey struct{}

// OnSharedList returns a context in which List calls notify with each result whose items share memory with the cache.
func OnSharedList(ctx context.Context, notify func(client.ObjectList)) context.Context {
	return context.WithValue(ctx, listedKey{}, notify)
}

// NewLike returns an empty object to read obj's live state into. The result is typed whenever possible, even if obj is
// unstructured, because an unstructured read would fill a second cache. It is unstructured only if the scheme lacks the kind.
func NewLike(scheme *runtime.Scheme, obj client.Object) (client.Object, error) {
	untyped, ok := obj.(*unstructured.Unstructured)
	if !ok {
		return reflect.New(reflect.TypeOf(obj).Elem()).Interface().(client.Object), nil
	}

	gvk := untyped.GroupVersionKind()
	if scheme.Recognizes(gvk) {
		fresh, err := scheme.New(gvk)
		if err != nil {
			return nil, fmt.Errorf("creating an empty %s: %w", gvk, err)
		}
		if typed, ok := fresh.(client.Object); ok {
			return typed, nil
		}
	}

	fresh := &unstructured.Unstructured{}
	fresh.SetGroupVersionKind(gvk)
	return fresh, nil
}

// Skipped reports whether obj has a do-not-reconcile label.
func Skipped(obj client.Object) bool {
	labels := obj.GetLabels()
	_, skip := labels[names.DoNotReconcileLabel]
	return skip || labels[names.LegacyDoNotReconcileLabel] == "true"
}

// NewList returns an empty list of obj's kind. It is unstructured if obj is.
func NewList(scheme *runtime.Scheme, obj client.Object) (client.ObjectList, error) {
	gvk, err := apiutil.GVKForObject(obj, scheme)
	if err != nil {
		return nil, err
	}
	gvk.Kind += "List"
	if _, ok := obj.(*unstructured.Unstructured); !ok && scheme.Recognizes(gvk) {
		list, err := scheme.New(gvk)
		if err != nil {
			return nil, fmt.Errorf("creating an empty %s: %w", gvk, err)
		}
		if l, ok := list.(client.ObjectList); ok {
			return l, nil
		}
	}

	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(gvk)
	return list, nil
}

// CacheFirst returns a reader that repeats a Get on the API server if the cache lacks the object,
// which may be new or lack names.OwnedLabel. List reads only the cache.
func CacheFirst(cache, live client.Reader) client.Reader { return cacheFirst{cache, live} }

type cacheFirst struct {
	client.Reader
	live client.Reader
}

// Get implements client.Reader.
func (c cacheFirst) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if err := c.Reader.Get(ctx, key, obj, opts...); !apierrors.IsNotFound(err) {
		return err
	}
	return c.live.Get(ctx, key, obj, opts...)
}

type bypassKey struct{}

// BypassCache returns a context in which the readers from Bypassable read from the API server instead of the cache.
// With bypass set to false, it undoes that for a part of the work.
func BypassCache(ctx context.Context, bypass bool) context.Context {
	return context.WithValue(ctx, bypassKey{}, bypass)
}

// BypassesCache reports what BypassCache has set.
func BypassesCache(ctx context.Context) bool { return ctx.Value(bypassKey{}) == true }

// Bypassable returns a reader that reads from cache, or from live if BypassesCache is true for the request's context.
func Bypassable(cache, live client.Reader) client.Reader { return bypassable{cache, live} }

type bypassable struct{ cache, live client.Reader }

func (b bypassable) reader(ctx context.Context) client.Reader {
	if BypassesCache(ctx) {
		return b.live
	}
	return b.cache
}

// Get implements client.Reader.
func (b bypassable) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	return b.reader(ctx).Get(ctx, key, obj, opts...)
}

// List implements client.Reader.
func (b bypassable) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return b.reader(ctx).List(ctx, list, opts...)
}

// Objects lists the objects of the same kind as like. It leaves out the pods that FilterPods removes.
func Objects(ctx context.Context, r client.Reader, scheme *runtime.Scheme, like client.Object, opts ...client.ListOption) ([]client.Object, error) {
	list, err := NewList(scheme, like)
	if err != nil {
		return nil, err
	}
	if err := r.List(ctx, list, opts...); err != nil {
		return nil, err
	}
	FilterPods(list, opts...)

	var objs []client.Object
	err = meta.EachListItem(list, func(item runtime.Object) error {
		objs = append(objs, item.(client.Object))
		return nil
	})
	return objs, err
}

// IgnoreUninstalled returns nil if err says that the API server lacks the kind, which then has no objects. It returns any
// other error as it is.
func IgnoreUninstalled(err error) error {
	if meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

// ByName indexes the items of a list by their names. The values point into items.
func ByName[T any, P interface {
	*T
	client.Object
}](items []T) map[string]P {
	byName := make(map[string]P, len(items))
	for i := range items {
		item := P(&items[i])
		byName[item.GetName()] = item
	}
	return byName
}
