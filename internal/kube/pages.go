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

// pageSize is the number of objects per list request. It limits how many objects are in memory at their full size.
const pageSize = 500

// Each calls visit for every object of the kind of the empty list, reading one page at a time. Use it for kinds
// whose number the operator does not control, such as PersistentVolumes. live must be the API server.
// Like List, it leaves out managedFields, and the pods that FilterPods removes.
func Each[T client.Object](ctx context.Context, live client.Reader, empty client.ObjectList, visit func(T), opts ...client.ListOption) error {
	return EachWithManagers(ctx, live, empty, func(obj T) {
		obj.SetManagedFields(nil)
		visit(obj)
	}, opts...)
}

// EachWithManagers is Each with managedFields, for objects that may have to be created again.
func EachWithManagers[T client.Object](ctx context.Context, live client.Reader, empty client.ObjectList, visit func(T), opts ...client.ListOption) error {
	_, err := eachPage(pagesOf(ctx, live, empty, opts), func(item runtime.Object) error {
		obj, ok := item.(T)
		if !ok {
			return fmt.Errorf("%T holds a %T", empty, item)
		}
		if pod, ok := item.(*corev1.Pod); ok && isFiltered(pod, opts) {
			return nil
		}

		visit(obj)
		return nil
	})
	return err
}

// pageReader returns the page of a list that a continue token names, or the first page for "".
type pageReader func(token string) (runtime.Object, error)

func pagesOf(ctx context.Context, live client.Reader, empty client.ObjectList, opts []client.ListOption) pageReader {
	return func(token string) (runtime.Object, error) {
		page := empty.DeepCopyObject().(client.ObjectList)
		return page, live.List(ctx, page, append(slices.Clip(opts), client.Limit(pageSize), client.Continue(token))...)
	}
}

// eachPage passes the items of all pages to visit, and returns the last page.
func eachPage(readPage pageReader, visit func(runtime.Object) error) (runtime.Object, error) {
	for token := ""; ; {
		page, err := readPage(token)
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

// collect reads all pages, compacts their items, and returns them as one list. The list has the metadata of the last
// page, which is correct because all pages have the same resourceVersion.
func (c *compactor) collect(readPage pageReader) (runtime.Object, error) {
	var all []runtime.Object
	list, err := eachPage(readPage, func(item runtime.Object) error {
		all = append(all, item)
		_, err := c.transform(item)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, meta.SetList(list, all)
}

// transform calls compact. It has the signature of an informer's transform function.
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

// Paged wraps a reader of the API server to save memory. It reads a shared list one page at a time, and compacts each page.
// A shared list is one that is requested with client.UnsafeDisableDeepCopy, as List does for the kinds that grow with the cluster.
func Paged(live client.Reader) client.Reader { return paged{live} }

type paged struct{ client.Reader }

// List implements client.Reader.
func (p paged) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	options := (&client.ListOptions{}).ApplyOptions(opts)
	callerPaginates := options.Limit > 0
	isSharedList := ptr.Deref(options.UnsafeDisableDeepCopy, false)
	if callerPaginates || !isSharedList {
		return p.Reader.List(ctx, list, opts...)
	}

	all, err := new(compactor).collect(pagesOf(ctx, p.Reader, list, opts))
	if err != nil {
		return err
	}
	reflect.ValueOf(list).Elem().Set(reflect.ValueOf(all).Elem())
	return nil
}
