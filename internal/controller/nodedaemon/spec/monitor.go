package spec

import (
	"maps"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// MonitorKind returns the GVK of the Prometheus operator's ServiceMonitor.
func MonitorKind() schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: "monitoring.coreos.com", Version: "v1", Kind: "ServiceMonitor"}
}

// ServiceMonitor names, which match the Services they scrape.
const (
	MgrMonitor      = "rook-ceph-mgr"
	ExporterMonitor = ExporterApp
)

// managedByLabel is a user-set monitoring label that distinguishes metrics from different
// operators.
const managedByLabel = "rook.io/managedBy"

// defaultScrapeInterval is that of Rook.
const defaultScrapeInterval = "10s"

// ServiceMonitor builds a ServiceMonitor for the named port of Service app.
func ServiceMonitor(cluster podspec.Cluster, app, port string, interval *metav1.Duration, labels cephv1.Labels) *unstructured.Unstructured {
	setLabel := func(name, value string) any {
		return map[string]any{"action": "replace", "targetLabel": name, "replacement": value}
	}

	// Ceph's own labels win over Prometheus's (honorLabels), because they name a daemon's node in "instance". In RBD metrics,
	// "namespace" is then the RADOS namespace, so the label "cluster" is added to identify the cluster.
	relabelings := []any{setLabel("cluster", cluster.Namespace)}
	if by := labels[managedByLabel]; by != "" {
		relabelings = append(relabelings, setLabel("managedBy", by))
	}

	endpoint := map[string]any{"port": port, "path": "/metrics", "interval": defaultScrapeInterval, "honorLabels": true, "relabelings": relabelings}
	if interval != nil && interval.Duration > 0 {
		endpoint["interval"] = promDuration(interval.Duration)
	}

	monitor := &unstructured.Unstructured{Object: map[string]any{
		"spec": map[string]any{
			"namespaceSelector": map[string]any{"matchNames": []any{cluster.Namespace}},
			"selector":          map[string]any{"matchLabels": map[string]any{"app": app, names.ClusterLabel: cluster.Namespace}},
			"endpoints":         []any{endpoint},
		},
	}}
	monitor.SetGroupVersionKind(MonitorKind())
	monitor.SetName(app)
	monitor.SetNamespace(cluster.Namespace)

	all := map[string]string{"team": "rook"}
	maps.Copy(all, labels)
	monitor.SetLabels(all)
	monitor.SetOwnerReferences([]metav1.OwnerReference{cluster.Owner})
	return monitor
}

// MonitorRef names a ServiceMonitor to delete.
func MonitorRef(namespace, name string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(MonitorKind())
	u.SetName(name)
	u.SetNamespace(namespace)
	return u
}

// promDuration formats a Prometheus duration: whole units, largest first, zeros omitted (older
// versions reject Go's 1m0s).
func promDuration(duration time.Duration) string {
	var text strings.Builder
	for _, part := range []struct {
		unit time.Duration
		word string
	}{{time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}, {time.Millisecond, "ms"}} {
		if count := duration / part.unit; count > 0 {
			text.WriteString(strconv.FormatInt(int64(count), 10) + part.word)
			duration -= count * part.unit
		}
	}
	return text.String()
}
