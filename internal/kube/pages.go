package kube

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// pageSize limits the objects that are in memory as the API server sent them.
const pageSize = 500

// Each calls visit for every object of the kind of the empty list, reading one page at a time. Use it for kinds
// whose number the operator does not control, such as PersistentVolumes. live must be the API server.
// Like List, it leaves out the pods that FilterPods removes.
func Each[T client.Object](ctx context.Context, live client.Reader, empty client.ObjectList, visit func(T), opts ...client.ListOption) error {
	_, err := eachPage(pagesOf(ctx, live, empty, opts), func(item runtime.Object) error {
		obj, ok := item.(T)
		if !ok {
			return fmt.Errorf("%T holds a %T", empty, item)
		}
		if pod, ok := item.(*corev1.Pod); ok && isFiltered(pod, opts) {
			return nil
		}

		obj.SetManagedFields(nil)
		visit(obj)
		return nil
	})
	return err
}

// pages returns the page that a continue token names, or the first for "".
type pages func(token string) (runtime.Object, error)

func pagesOf(ctx context.Context, live client.Reader, empty client.ObjectList, opts []client.ListOption) pages {
	return func(token string) (runtime.Object, error) {
		page := empty.DeepCopyObject().(client.ObjectList)
		return page, live.List(ctx, page, append(slices.Clip(opts), client.Limit(pageSize), client.Continue(token))...)
	}
}

// eachPage passes the items of all pages to visit, and returns the last page.
func eachPage(read pages, visit func(runtime.Object) error) (runtime.Object, error) {
	for token := ""; ; {
		page, err := read(token)
		if err != nil {
			return nil, err
		}
		if err := meta.EachListItemWithAlloc(page, visit); err != nil {
			return nil, err
		}

		list, err := meta.ListAccessor(page)
		if err != nil {
			return nil, err
		}
		token = list.GetContinue()
		if token == "" {
			return page, nil
		}
	}
}

// collect returns one list with the compacted items of all pages, which have the same resourceVersion.
func (c *compactor) collect(read pages) (runtime.Object, error) {
	var all []runtime.Object
	list, err := eachPage(read, func(item runtime.Object) error {
		all = append(all, item)
		_, err := c.transform(item)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, meta.SetList(list, all)
}

// transform is compact for an informer.
func (c *compactor) transform(in any) (any, error) {
	if obj, ok := in.(client.Object); ok {
		c.compact(obj)
	}
	return in, nil
}

// newInformer returns an informer that lists in pages if the API server cannot stream its list, as Kubernetes
// 1.33 cannot. By default it would decode all objects before it compacts the first.
func (c *compactor) newInformer(lw toolscache.ListerWatcher, obj runtime.Object, resync time.Duration, by toolscache.Indexers) toolscache.SharedIndexInformer {
	source := toolscache.ToListerWatcherWithContext(lw)
	listWatch := &toolscache.ListWatch{
		WatchFuncWithContext: source.WatchWithContext,
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			return c.collect(func(token string) (runtime.Object, error) {
				// With a resourceVersion, the API server would ignore the limit.
				return source.ListWithContext(ctx, metav1.ListOptions{Limit: pageSize, Continue: token})
			})
		},
	}
	return &oneListener{SharedIndexInformer: toolscache.NewSharedIndexInformer(listWatch, obj, resync, by)}
}

// Paged returns a reader of the API server that reads and compacts the shared lists of List one page at a time.
func Paged(live client.Reader) client.Reader { return paged{live} }

type paged struct{ client.Reader }

// List implements client.Reader.
func (p paged) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	options := (&client.ListOptions{}).ApplyOptions(opts)
	callerPages := options.Limit > 0
	isSharedList := ptr.Deref(options.UnsafeDisableDeepCopy, false)
	if callerPages || !isSharedList {
		return p.Reader.List(ctx, list, opts...)
	}

	all, err := new(compactor).collect(pagesOf(ctx, p.Reader, list, opts))
	if err != nil {
		return err
	}
	reflect.ValueOf(list).Elem().Set(reflect.ValueOf(all).Elem())
	return nil
}
