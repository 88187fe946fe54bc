package operator

import (
	"context"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// AsCached returns a client whose reads omit what a cache with the given options omits, such as the
// objects of a former operator and some fields of listed pods.
func AsCached(c client.Client, options cache.Options) client.Client {
	view := cached{c, map[reflect.Type]cache.ByObject{}}
	for kind, by := range options.ByObject {
		view.kinds[reflect.TypeOf(kind)] = by
	}
	return view
}

type cached struct {
	client.Client
	kinds map[reflect.Type]cache.ByObject
}

func (c cached) omits(obj runtime.Object) bool {
	selector := c.kinds[reflect.TypeOf(obj)].Label
	return selector != nil && !selector.Matches(labels.Set(obj.(client.Object).GetLabels()))
}

// Get implements client.Reader.
func (c cached) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if err := c.Client.Get(ctx, key, obj, opts...); err != nil || !c.omits(obj) {
		return err
	}
	reflect.ValueOf(obj).Elem().SetZero()
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

// List implements client.Reader.
func (c cached) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := c.Client.List(ctx, list, opts...); err != nil {
		return err
	}
	items, err := meta.ExtractList(list)
	if err != nil {
		return err
	}
	for i, item := range items {
		if transform := c.kinds[reflect.TypeOf(item)].Transform; transform != nil {
			slim, err := transform(item.DeepCopyObject())
			if err != nil {
				return err
			}
			items[i] = slim.(runtime.Object)
		}
	}
	return meta.SetList(list, slices.DeleteFunc(items, c.omits))
}
