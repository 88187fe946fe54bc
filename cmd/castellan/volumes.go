package main

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/controller/retention"
)

// retainsVolumes reports whether the operator has the optional role in deploy/undelete.yaml.
func retainsVolumes(ctx context.Context, c client.Client) (bool, error) {
	return mayAll(ctx, c, "", "", "persistentvolumes", "patch", "get", "list", "watch")
}

// cacheOwnVolumes keeps the PersistentVolumes of other drivers out of a cache. No selector can do that.
func cacheOwnVolumes(opts *cache.Options) {
	newInformer := opts.NewInformer
	opts.NewInformer = func(lw toolscache.ListerWatcher, obj runtime.Object, resync time.Duration, by toolscache.Indexers) toolscache.SharedIndexInformer {
		if _, ok := obj.(*corev1.PersistentVolume); ok {
			lw = ownVolumes(toolscache.ToListerWatcherWithContext(lw))
		}
		return newInformer(lw, obj, resync, by)
	}
}

// ownVolumes filters by the driver, which never changes.
func ownVolumes(all toolscache.ListerWatcherWithContext) toolscache.ListerWatcher {
	return &toolscache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
			page, err := all.ListWithContext(ctx, opts)
			if list, ok := page.(*corev1.PersistentVolumeList); ok && err == nil {
				var own []corev1.PersistentVolume
				for _, pv := range list.Items {
					if retention.Cached(&pv) {
						own = append(own, pv)
					}
				}
				list.Items = own
			}
			return page, err
		},
		WatchFuncWithContext: func(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
			w, err := all.WatchWithContext(ctx, opts)
			if err != nil {
				return nil, err
			}
			return watch.Filter(w, func(e watch.Event) (watch.Event, bool) {
				pv, ok := e.Object.(*corev1.PersistentVolume)
				return e, !ok || e.Type == watch.Bookmark || retention.Cached(pv)
			}), nil
		},
	}
}
