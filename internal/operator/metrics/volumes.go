package metrics

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

var volumeMetric = describe(names.MetricVolumeInfo)

// volumesMaxAge is how long a listing of the volumes is reused. The mgr looks for new images at the same interval.
const volumesMaxAge = 5 * time.Minute

// Volumes is the prometheus.Collector of names.MetricVolumeInfo. The operator may not watch PersistentVolumes, so it lists
// them page by page, and only while it is scraped and a pool has image statistics.
type Volumes struct {
	Cache, Live       client.Reader
	OperatorNamespace string

	mu sync.Mutex
	// series holds the label values of each volume, from the last successful listing.
	series [][]string
	// listed is when the last listing began.
	listed time.Time
}

// Describe implements prometheus.Collector.
func (*Volumes) Describe(out chan<- *prometheus.Desc) { out <- volumeMetric }

// Collect implements prometheus.Collector. It does not wait for a listing, whose result the next scrape gets.
func (v *Volumes) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	var list cephv1.CephBlockPoolList
	if err := v.Cache.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return
	}

	pools := map[string]map[string]bool{} // the pools with image statistics, by namespace and name in Ceph
	for i := range list.Items {
		if p := &list.Items[i]; p.Spec.EnableRBDStats {
			if pools[p.Namespace] == nil {
				pools[p.Namespace] = map[string]bool{}
			}
			pools[p.Namespace][blocknames.Pool(p)] = true
		}
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if len(pools) == 0 {
		v.series = nil
		v.listed = time.Time{}
	} else if time.Since(v.listed) > volumesMaxAge {
		v.listed = time.Now()
		go v.list(pools)
	}

	for _, labels := range v.series {
		out <- gauge(volumeMetric, 1, labels...)
	}
}

// list replaces the series by those of the volumes in the given pools. It keeps the previous series if it fails.
func (v *Volumes) list(pools map[string]map[string]bool) {
	ctx, cancel := context.WithTimeout(context.Background(), volumesMaxAge/2)
	defer cancel()

	var series [][]string
	for namespace, wanted := range pools {
		resolver := consumers.Resolver{Live: v.Live, Namespace: namespace, OperatorNamespace: v.OperatorNamespace}
		err := resolver.EachVolume(ctx, func(pv *corev1.PersistentVolume, at consumers.Location) {
			if wanted[at.Pool] && at.Image != "" {
				pvcNamespace, pvc, _ := strings.Cut(volumes.Claim(pv), "/")
				series = append(series, []string{namespace, pv.Name, pvcNamespace, pvc, at.Pool, at.RadosNamespace, at.Image})
			}
		})
		if err != nil {
			log.Log.Error(err, "updating "+names.MetricVolumeInfo.Name)
			return
		}
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	v.series = series
}
