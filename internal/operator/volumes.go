package operator

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/castellan-storage/castellan/internal/controller/retention"
	"github.com/castellan-storage/castellan/internal/kube"
)

// cachePVCs adds a cache of the PVCs of all namespaces to a manager.
func cachePVCs(mgr manager.Manager) (none retention.PVCs, _ error) {
	opts := kube.CacheOptions(kube.CacheConfig{Strip: retention.StripPVC})
	opts.HTTPClient = mgr.GetHTTPClient()
	opts.Scheme = mgr.GetScheme()
	opts.Mapper = mgr.GetRESTMapper()

	pvcs, err := cache.New(mgr.GetConfig(), opts)
	if err != nil {
		return none, fmt.Errorf("creating the cache of PVCs: %w", err)
	}
	if err := mgr.Add(earlyCache{pvcs}); err != nil {
		return none, fmt.Errorf("adding the cache of PVCs: %w", err)
	}

	changes := source.Kind[client.Object](pvcs, &corev1.PersistentVolumeClaim{}, &handler.EnqueueRequestForObject{})
	return retention.PVCs{Reader: pvcs, Changes: changes}, nil
}

// earlyCache is a cache that the manager starts with its own, before any controller.
type earlyCache struct{ cache.Cache }

// GetCache makes the manager recognize this runnable as a cache.
func (c earlyCache) GetCache() cache.Cache { return c.Cache }

// cacheOwnVolumes keeps the PersistentVolumes of other drivers out of a cache. It filters them in the informer, because no
// label or field selector can select by driver.
func cacheOwnVolumes(opts *cache.Options) {
	newInformer := opts.NewInformer
	opts.NewInformer = func(lw toolscache.ListerWatcher, obj runtime.Object, resync time.Duration, by toolscache.Indexers) toolscache.SharedIndexInformer {
		if _, ok := obj.(*corev1.PersistentVolume); ok {
			lw = ownVolumes(toolscache.ToListerWatcherWithContext(lw))
		}
		return newInformer(lw, obj, resync, by)
	}
}

// ownVolumes lists and watches only the PersistentVolumes of the Ceph CSI drivers, which retention.Cached also reduces to
// the fields in use. Dropping the other events is safe, because a volume's driver never changes.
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
