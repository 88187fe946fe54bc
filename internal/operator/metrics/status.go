// Package metrics exports the status of the ceph.rook.io resources to Prometheus, for the alerts in
// the cluster chart and the dashboards in deploy/monitoring.
package metrics

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

func describe(m names.Metric) *prometheus.Desc {
	return prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)
}

var (
	resourcesMetric = describe(names.MetricResources)
	blockedMetric   = describe(names.MetricResourceBlocked)
	degradedMetric  = describe(names.MetricClusterDegraded)
	healthMetric    = describe(names.MetricCephHealth)
	stoppedMetric   = describe(names.MetricClusterStopped)
	rolloutMetric   = describe(names.MetricRolloutProgress)
	operationMetric = describe(names.MetricOSDOperation)
	lostNodeMetric  = describe(names.MetricLostNode)
	diskMetric      = describe(names.MetricDiskFailing)
	backupMetric    = describe(names.MetricBackupStale)
	mirrorMetric    = describe(names.MetricMirrorUnprotected)
	memoryMetric    = describe(names.MetricMemoryWanted)
)

// Status is a prometheus.Collector that reads the cache on each scrape. Healthy resources are only
// counted, so the number of series does not grow with them.
type Status struct {
	cache client.Reader
	// lists holds an empty list of each kind to report on, by the kind's name.
	lists        map[string]client.ObjectList
	memoryWanted func() int64
}

// NewStatus returns a collector for the kinds of the given objects, which the cache must already
// watch. It ignores duplicates and kinds outside ceph.rook.io, and fails for a kind not in the scheme.
// memoryWanted is memory.Monitor.Wanted.
func NewStatus(cache client.Client, kinds []kit.Object, memoryWanted func() int64) (*Status, error) {
	collector := &Status{cache: cache, lists: map[string]client.ObjectList{}, memoryWanted: memoryWanted}
	for _, obj := range kinds {
		gvk, err := cache.GroupVersionKindFor(obj)
		if err == nil && gvk.Group == cephv1.SchemeGroupVersion.Group {
			collector.lists[gvk.Kind], err = kube.NewList(cache.Scheme(), obj)
		}
		if err != nil {
			return nil, err
		}
	}
	return collector, nil
}

// Describe implements prometheus.Collector.
func (*Status) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		resourcesMetric, blockedMetric, degradedMetric, stoppedMetric, rolloutMetric, drainMetric, operationMetric, backupMetric, memoryMetric,
		lostNodeMetric, healthMetric, mirrorMetric, diskMetric,
	} {
		out <- d
	}
}

// Collect implements prometheus.Collector. It omits a kind until its cache has synced.
func (s *Status) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	for kind, empty := range s.lists {
		list := empty.DeepCopyObject().(client.ObjectList)
		if err := s.cache.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			continue
		}

		counts := map[string]map[string]int64{}                       // by namespace and state
		_ = meta.EachListItem(list, func(item runtime.Object) error { // fails only if list is not a list
			obj := item.(kit.Object)
			if counts[obj.GetNamespace()] == nil {
				counts[obj.GetNamespace()] = map[string]int64{ready: 0, progressing: 0, blocked: 0}
			}
			state := s.collect(out, kind, obj)
			counts[obj.GetNamespace()][state]++
			return nil
		})

		for namespace, states := range counts {
			for state, n := range states {
				out <- gauge(resourcesMetric, n, namespace, kind, state)
			}
		}
	}

	s.collectDrains(ctx, out)
}

func gauge(d *prometheus.Desc, value int64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
}

// collect sends the series of one resource and returns its state.
func (s *Status) collect(out chan<- prometheus.Metric, kind string, obj kit.Object) string {
	conditions := conditionsOf(obj)
	state, reason := stateOf(obj, conditions)
	if state == blocked {
		out <- gauge(blockedMetric, 1, obj.GetNamespace(), kind, obj.GetName(), reason)
	}
	if at, reason := rolloutProgress(resultsOf(obj, conditions)); !at.IsZero() {
		out <- gauge(rolloutMetric, at.Unix(), obj.GetNamespace(), kind, obj.GetName(), reason)
	}
	if c := copies.Alarm(obj, conditions, time.Now()); c != nil {
		out <- gauge(mirrorMetric, 1, obj.GetNamespace(), kind, obj.GetName(), string(c.Reason))
	}
	if cluster, ok := obj.(*cephv1.CephCluster); ok {
		s.collectCluster(out, cluster)
	}
	return state
}

func (s *Status) collectCluster(out chan<- prometheus.Metric, cluster *cephv1.CephCluster) {
	if wanted := s.memoryWanted(); wanted > 0 {
		out <- gauge(memoryMetric, wanted, cluster.Namespace, cluster.Name)
	}
	if c := cephv1.FindCondition(cluster.Status.Conditions, names.ConditionDegraded); c != nil && c.Status == corev1.ConditionTrue {
		out <- gauge(degradedMetric, 1, cluster.Namespace, cluster.Name, string(c.Reason))
	}

	if cluster.Spec.Backup != nil && !cluster.Spec.IsExternal() {
		stale := int64(1)
		if backupIsCurrent(cluster) {
			stale = 0
		}
		out <- gauge(backupMetric, stale, cluster.Namespace, cluster.Name)
	}

	if downtime.Paused(cluster) != nil {
		out <- gauge(stoppedMetric, 1, cluster.Namespace, cluster.Name)
	} else {
		out <- gauge(healthMetric, 1, cluster.Namespace, cluster.Name, cephHealth(cluster))
	}

	for _, n := range cluster.Status.LostNodes {
		out <- gauge(lostNodeMetric, 1, cluster.Namespace, cluster.Name, n.Name, string(n.State))
	}
	collectFailingDisks(out, cluster)

	if cluster.Status.CephStorage == nil {
		return
	}
	for _, r := range cluster.Status.CephStorage.Replacements {
		out <- gauge(operationMetric, 1, cluster.Namespace, cluster.Name, "osd."+strconv.Itoa(r.ID),
			cmp.Or(r.Operation, "Replace"), string(r.Phase), r.Node, cmp.Or(r.Disk, &cephv1.OSDDisk{}).Serial)
	}
}

func collectFailingDisks(out chan<- prometheus.Metric, cluster *cephv1.CephCluster) {
	// Two disks of an OSD have the same labels if neither has a serial number, and a duplicate would fail the whole scrape.
	sent := map[[4]string]bool{}
	for _, d := range cluster.Status.DiskHealth.Failing {
		for _, id := range d.OSDs {
			daemon := "osd." + strconv.Itoa(id)
			if key := [4]string{daemon, d.Node, d.Serial, d.Slot}; !sent[key] {
				sent[key] = true
				out <- gauge(diskMetric, 1, cluster.Namespace, cluster.Name, daemon, d.Node, d.Serial, d.Slot)
			}
		}
	}
}

// cephHealth returns the verdict of "kubectl castellan why" on the health checks in a cluster's status.
func cephHealth(cluster *cephv1.CephCluster) string {
	cephStatus := cluster.Status.CephStatus
	if cephStatus == nil || !slices.Contains([]string{status.HealthOK, status.HealthWarn, status.HealthErr}, cephStatus.Health) {
		return "unknown"
	}

	for code, detail := range cephStatus.Details {
		if health.Reported(code, detail.Severity, detail.Message).Problem {
			return "problem"
		}
	}

	switch {
	case cephv1.IsConditionTrue(cluster.Status.Conditions, names.ConditionMgrUnresponsive):
		return "unknown" // the checks of PGs and OSDs are stale
	case cephStatus.Health != status.HealthOK:
		return "warning"
	}
	return "ok"
}

// conditionsOf returns status.conditions. The kinds' status types differ, and most are pointers.
func conditionsOf(obj kit.Object) []cephv1.Condition {
	value := reflect.ValueOf(obj).Elem()
	for _, field := range []string{"Status", "Conditions"} {
		value = reflect.Indirect(value.FieldByName(field))
		if !value.IsValid() {
			return nil
		}
	}
	conditions, _ := reflect.TypeAssert[[]cephv1.Condition](value)
	return conditions
}

// Values of the label "state".
const (
	ready       = "ready"
	progressing = "progressing"
	blocked     = "blocked"
)

// stateOf derives the label "state" from a resource's conditions. blocked means that someone has to act, and only that state
// has a reason.
func stateOf(obj kit.Object, conditions []cephv1.Condition) (state, reason string) {
	// While the operator stands by, all other conditions are stale.
	for _, blocker := range []cephv1.ConditionType{names.ConditionOperatorConflict, names.ConditionDeletionIsBlocked} {
		if cephv1.IsConditionTrue(conditions, blocker) {
			return blocked, string(cephv1.FindCondition(conditions, blocker).Reason)
		}
	}

	readiness := cephv1.FindCondition(conditions, names.ConditionReady)
	if readiness == nil {
		return progressing, ""
	}

	reason = string(readiness.Reason)
	switch {
	case readiness.Status == corev1.ConditionTrue:
		// A resource that works still needs attention if its mirror has a problem, or its certificate expires soon.
		if alarm := copies.Alarm(obj, conditions, time.Now()); alarm != nil {
			return blocked, string(alarm.Reason)
		}
		if expiring := cephv1.FindCondition(conditions, names.ConditionCertificateExpiring); expiring != nil && expiring.Status == corev1.ConditionTrue {
			return blocked, string(expiring.Reason)
		}
		return ready, ""
	case inRollout(reason), reason == rollout.ReasonOrder, reason == downtime.ReasonStopped: // these have their own metric
		return progressing, ""
		// A failure counts even while the condition Progressing is true.
	case reason == kit.ReasonFailed, reason == kit.ReasonPanic, !cephv1.IsConditionTrue(conditions, names.ConditionProgressing):
		return blocked, reason
	}
	return progressing, ""
}

// rolloutReasons are the reasons of a rollout that is under way. ReasonOrder is not among them: daemons that come later in the
// order may wait for hours while the OSDs make progress.
var rolloutReasons = []string{
	rollout.ReasonRestarting, rollout.ReasonNotRecovered, rollout.ReasonDown, rollout.ReasonCordoned,
	rollout.ReasonPaused, rollout.ReasonHealth, rollout.ReasonUnmanaged,
}

func inRollout(reason string) bool {
	return slices.Contains(rolloutReasons, reason) || budget.Refused(reason)
}

// resultsOf returns the outcomes of a resource's controllers: the components of a CephCluster, or else the condition Ready.
func resultsOf(obj kit.Object, conditions []cephv1.Condition) []cephv1.ComponentStatus {
	var results []cephv1.ComponentStatus
	if cluster, ok := obj.(*cephv1.CephCluster); ok {
		for _, name := range []string{names.ComponentMon, names.ComponentMgr, names.ComponentOSD} {
			results = append(results, cluster.Status.Components[name])
		}
	} else if c := cephv1.FindCondition(conditions, names.ConditionReady); c != nil && c.Status == corev1.ConditionFalse {
		results = append(results, cephv1.ComponentStatus{Reason: string(c.Reason), Since: c.LastTransitionTime, Updated: c.LastHeartbeatTime})
	}
	return results
}

// rolloutProgress returns when any rollout of a resource last advanced, or zero if none is under way.
func rolloutProgress(results []cephv1.ComponentStatus) (last time.Time, reason string) {
	for _, result := range results {
		if !inRollout(result.Reason) {
			continue
		}

		// While daemons restart, each new message means progress. The message of a blocked rollout can change without any
		// progress, so there the time counts at which the wait began.
		at := result.Since.Time
		if result.Reason == rollout.ReasonRestarting {
			at = result.Updated.Time
		}
		if at.After(last) {
			last = at
			reason = result.Reason
		}
	}
	return last, reason
}

// backupIsCurrent reports whether the condition BackupCurrent is true. It distrusts the condition of a cluster with a field that
// does not decode, because the backup controller then neither writes a backup nor updates the condition.
func backupIsCurrent(cluster *cephv1.CephCluster) bool {
	return cephv1.IsConditionTrue(cluster.Status.Conditions, names.ConditionBackupCurrent) && !kube.Unreadable(cluster)
}
