package rbdmirror

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Metrics exports the mirroring status of the cached pools and namespaces. It keeps no state, so series
// disappear with their objects.
type Metrics struct{ Cache client.Reader }

func descriptor(m names.Metric) *prometheus.Desc {
	return prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)
}

var (
	lagMetric        = descriptor(names.MetricMirrorLag)
	syncedMetric     = descriptor(names.MetricMirrorLastSynced)
	unsyncedMetric   = descriptor(names.MetricMirrorUnsynced)
	splitBrainMetric = descriptor(names.MetricMirrorSplitBrain)
)

// Describe implements prometheus.Collector.
func (Metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagMetric, syncedMetric, unsyncedMetric, splitBrainMetric} {
		out <- d
	}
}

// Collect implements prometheus.Collector. It sends nothing until the cache has synced.
func (m Metrics) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	pools := &cephv1.CephBlockPoolList{}
	namespaces := &cephv1.CephBlockPoolRadosNamespaceList{}
	if m.Cache.List(ctx, pools, client.UnsafeDisableDeepCopy) != nil || m.Cache.List(ctx, namespaces, client.UnsafeDisableDeepCopy) != nil {
		return
	}

	for i := range pools.Items {
		collect(out, &pools.Items[i])
	}
	for i := range namespaces.Items {
		collect(out, &namespaces.Items[i])
	}
}

// collect sends the metrics of one pool or namespace, if its mirroring has a status.
func collect(out chan<- prometheus.Metric, obj kit.Object) {
	mirroring := fieldsOf(obj)
	status := *mirroring.status
	if status == nil || !mirroring.managed() {
		return
	}

	gauge := func(d *prometheus.Desc, value int64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value),
			append([]string{obj.GetNamespace(), kit.KindOf(obj), obj.GetName()}, labels...)...)
	}

	gauge(lagMetric, status.LagSeconds)
	gauge(unsyncedMetric, int64(status.UnsyncedImages))
	if at, err := time.Parse(time.RFC3339, status.LastSyncedSnapshot); err == nil {
		gauge(syncedMetric, at.Unix())
	}
	for _, image := range status.SplitBrain {
		gauge(splitBrainMetric, 1, image)
	}
}
