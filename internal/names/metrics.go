package names

// Metric describes one of the operator's Prometheus metrics.
type Metric struct {
	Name, Help string
	// Type is counter, gauge or histogram.
	Type   string
	Labels []string
}

// metrics collects every metric while the package's variables are initialized.
var metrics []Metric

// Metrics returns all metrics, in the order of their declaration.
func Metrics() []Metric { return metrics }

// metric declares a metric and adds it to metrics. kind is its Type.
func metric(kind, name, help string, labels ...string) Metric {
	m := Metric{Name: "castellan_" + name, Help: help, Type: kind, Labels: labels}
	metrics = append(metrics, m)
	return m
}

// statusMetric declares a gauge about the resources of a namespace. Its first label is cluster_namespace, because
// Prometheus sets the label "namespace" to the operator's own namespace.
func statusMetric(name, help string, labels ...string) Metric {
	return metric("gauge", name, help, append([]string{"cluster_namespace"}, labels...)...)
}

// Metrics from the status of resources.
var (
	MetricResources       = statusMetric("resources", "Number of resources by state: ready, progressing or blocked.", "kind", "state")
	MetricResourceBlocked = statusMetric("resource_blocked", "1 for each resource that is failing or needs intervention.", "kind", "name", "reason")
	MetricClusterDegraded = statusMetric("cluster_degraded", "1 for each CephCluster whose Degraded condition is true.", "name", "reason")
	MetricClusterStopped  = statusMetric("cluster_stopped", "1 for each CephCluster that is stopping, stopped or starting on request.", "name")
	MetricRolloutProgress = statusMetric("rollout_last_progress_timestamp_seconds",
		"When an unfinished rollout last advanced or, while it waits, when it began.", "kind", "name", "reason")
	MetricCephHealth = statusMetric("ceph_health",
		"1 for each CephCluster that is not stopped, by the diagnosis of Ceph's health checks: ok, warning, problem or unknown.", "name", "state")
	MetricDrainBlocked = statusMetric("drain_blocked",
		"1 for each PodDisruptionBudget of the operator that refuses to evict a pod from a cordoned node.", "hostname", "budget", "reason")
	MetricLostNode = statusMetric("lost_node",
		"1 for each node in a CephCluster's status.lostNodes, by state: Lost, Fenced or Blocklisted.", "name", "node", "state")
	MetricOSDOperation = statusMetric("osd_operation",
		"1 for each OSD that is being replaced, removed or migrated.", "name", "ceph_daemon", "operation", "phase", "hostname", "serial")
	MetricDiskFailing = statusMetric("disk_failing",
		"1 for each OSD on a disk in a CephCluster's status.diskHealth.failing.", "name", "ceph_daemon", "hostname", "serial", "slot")
	MetricBackupStale = statusMetric("backup_stale",
		"1 if the latest scheduled backup is missing or stale, and 0 if it is current. It is absent while backups are off.", "name")
	MetricMirrorUnprotected = statusMetric("mirror_unprotected",
		"1 for each mirrored pool, RADOS namespace, filesystem or zone that lacks a recent copy, unless a first copy is making progress.",
		"kind", "name", "reason")
	MetricMemoryWanted = statusMetric("operator_memory_wanted_bytes",
		"The memory limit to set for the operator. It is absent while the present limit is enough.", "name")
)

// Metrics from the mirroring status of pools and RADOS namespaces.
var (
	MetricMirrorLag = statusMetric("rbd_mirror_lag_seconds",
		"Longest time between an image's newest mirror snapshot and its newest copied one.", "kind", "name")
	MetricMirrorLastSynced = statusMetric("rbd_mirror_last_synced_snapshot_timestamp_seconds",
		"Recovery point: the oldest of the images' newest copied snapshots.", "kind", "name")
	MetricMirrorUnsynced = statusMetric("rbd_mirror_unsynced_images",
		"Images for which no daemon reports a copied snapshot. The recovery point leaves them out.", "kind", "name")
	MetricMirrorSplitBrain = statusMetric("rbd_mirror_split_brain", "1 for each image whose copies have diverged.", "kind", "name", "image")
)

// MetricVolumeInfo joins Ceph's image metrics to PVCs.
var MetricVolumeInfo = statusMetric("volume_info",
	"1 for each PersistentVolume whose RBD image is in a CephBlockPool with enableRBDStats. It may be five minutes old.",
	"persistentvolume", "pvc_namespace", "persistentvolumeclaim", "pool", "rados_namespace", "image")

// Metrics of the controllers.
var (
	MetricReconciles = metric("counter", "reconciles_total",
		"Reconciles by controller and outcome: done, wait, terminal, error, panic.", "controller", "outcome")
	MetricStepDuration = metric("histogram", "reconcile_step_duration_seconds",
		"Duration of the steps of a reconcile: observe, plan, act, report.", "controller", "step")
	MetricEffects = metric("counter", "effects_total",
		"Changes made outside the process, by kind and result (ok, error).", "controller", "kind", "result")
	MetricWaits       = metric("counter", "waits_total", "Reconciles that ended waiting, by reason.", "controller", "reason")
	MetricWaitSeconds = metric("counter", "wait_seconds_total",
		"Seconds for which a controller asked to wait, by reason, summed over its keys.", "controller", "reason")
)
