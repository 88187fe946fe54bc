package dryrun

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
)

// edits holds the typed objects that replace or add to those of the API server.
type edits struct {
	mu      sync.Mutex
	objects []client.Object
}

// of returns the edited objects of one Go type, such as *cephv1.CephCluster.
func (e *edits) of(t reflect.Type) []client.Object {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.objects), func(o client.Object) bool { return reflect.TypeOf(o) != t })
}

// get returns the object with like's type and this key, or nil. It must not be modified.
func (e *edits) get(like client.Object, key kit.Key) client.Object {
	for _, o := range e.of(reflect.TypeOf(like)) {
		if client.ObjectKeyFromObject(o) == key {
			return o
		}
	}
	return nil
}

// put adds an object, and replaces an earlier edit of it.
func (e *edits) put(obj client.Object) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.objects = append(slices.DeleteFunc(e.objects, func(o client.Object) bool { return kit.Name(o) == kit.Name(obj) }), obj)
}

// overlay reads as if the edits had been applied. Its Client only serves dry-run writes.
type overlay struct {
	client.Client
	base  client.Reader
	edits *edits
}

func (o overlay) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	edited := o.edits.get(obj, key)
	if edited == nil {
		return o.base.Get(ctx, key, obj, opts...)
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(edited.DeepCopyObject()).Elem())
	return nil
}

func (o overlay) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := o.base.List(ctx, list, opts...); err != nil {
		return err
	}
	itemType := reflect.ValueOf(list).Elem().FieldByName("Items").Type().Elem()
	edited := o.edits.of(reflect.PointerTo(itemType))
	if len(edited) == 0 {
		return nil
	}

	items, err := meta.ExtractList(list)
	if err != nil {
		return err
	}
	opt := (&client.ListOptions{}).ApplyOptions(opts)
	for _, obj := range edited {
		before := len(items)
		items = slices.DeleteFunc(items, func(item runtime.Object) bool {
			return client.ObjectKeyFromObject(item.(client.Object)) == client.ObjectKeyFromObject(obj)
		})
		wasListed := len(items) < before

		// A field selector refers to the cache's indexes, which cannot be evaluated here. The edited object is assumed to
		// match it if the stored object did.
		matchesFields := opt.FieldSelector == nil || wasListed
		matchesNamespace := opt.Namespace == "" || opt.Namespace == obj.GetNamespace()
		matchesLabels := opt.LabelSelector == nil || opt.LabelSelector.Matches(labels.Set(obj.GetLabels()))
		if matchesNamespace && matchesFields && matchesLabels {
			items = append(items, obj.DeepCopyObject())
		}
	}
	return meta.SetList(list, items)
}
