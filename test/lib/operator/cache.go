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

	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// AsCached returns a client whose reads omit what a cache with the given options omits, such as the
// objects of a former operator, and the fields that the operator strips.
func AsCached(c client.Client, options cache.Options) client.Client {
	return selected{kittest.Stripped(c), Omits(options)}
}

// Omits returns a function that reports whether a cache with the given options lacks an object.
func Omits(options cache.Options) func(client.Object) bool {
	selectors := map[reflect.Type]labels.Selector{}
	for kind, by := range options.ByObject {
		selectors[reflect.TypeOf(kind)] = by.Label
	}
	return func(obj client.Object) bool {
		selector := selectors[reflect.TypeOf(obj)]
		return selector != nil && !selector.Matches(labels.Set(obj.GetLabels()))
	}
}

type selected struct {
	client.Client
	omits func(client.Object) bool
}

// Get implements client.Reader.
func (c selected) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if err := c.Client.Get(ctx, key, obj, opts...); err != nil || !c.omits(obj) {
		return err
	}
	reflect.ValueOf(obj).Elem().SetZero()
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

// List implements client.Reader.
func (c selected) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := c.Client.List(ctx, list, opts...); err != nil {
		return err
	}
	items, err := meta.ExtractList(list)
	if err != nil {
		return err
	}
	if kept := slices.DeleteFunc(items, func(o runtime.Object) bool { return c.omits(o.(client.Object)) }); len(kept) < len(items) {
		return meta.SetList(list, kept)
	}
	return nil
}
