// Package status maintains the CephCluster status: phase, health, capacity, versions, mon and OSD
// summaries, and blockers. It combines the other controllers' components and problems with Ceph's status.
//
// It writes only the status, and only when that changes.
package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	cephhealth "github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// fastRequeue is the requeue interval of a cluster that is not ready.
const fastRequeue = 2 * time.Second

// Controller reports on CephClusters.
type Controller struct {
	access.Reader
	// MemoryWarning, if set, returns the problem of names.ConditionOperatorMemoryLow, or nil.
	MemoryWarning func() *cephv1.Problem
	// Retention, if set, returns the conditions about the retention of deleted volumes. It reads only Kubernetes.
	Retention func(context.Context) ([]kit.Condition, error)
	// RetainsVolumes says that the cache has the PersistentVolumes.
	RetainsVolumes bool
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name: "status", Report: kit.DefaultReport(), Phases: kit.RookPhases(&cephv1.CephCluster{}),
		// The other controllers report in the status, so their changes must trigger a reconcile.
		When: predicate.Or(kube.SpecChanged(), resultsChanged()),
		Watches: []kit.Watch{
			{Object: &corev1.Pod{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: diagnosisChanged()},
			{Object: &appsv1.Deployment{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: diagnosisChanged()},
			{Object: &storagev1.StorageClass{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: predicate.AnnotationChangedPredicate{}},
		},
	}
}

// resultsChanged matches changes to what other controllers report. It ignores this controller's own fields, to
// avoid a reconcile loop.
func resultsChanged() predicate.Predicate {
	return kube.Updated(func(before, after *cephv1.CephCluster) bool {
		return !reflect.DeepEqual(reportsOf(before), reportsOf(after))
	})
}

// Observed is the input to Plan.
type Observed struct {
	Now time.Time
	// PodProblems explains each pod that does not run.
	PodProblems []cephv1.Problem
	// SkippedDeployments names the Deployments with the skip label.
	SkippedDeployments []string
	// Reachable reports whether Ceph responded.
	Reachable bool
	// Unreachable is the error if Ceph was asked and did not respond. Mons then lists the addresses that were tried.
	Unreachable string
	Mons        string
	// Failure is set if the connection's settings could not be read.
	Failure error
	// LockedOut is set if the mons of a local cluster reject the operator's key.
	LockedOut *kit.Wait
	// These are Ceph's answers. They are valid only if Reachable is set.
	Ceph          cephstatus.Status
	Health        cephstatus.Health
	Versions      cephstatus.Versions
	DeviceClasses []string
	// Interval is the default polling interval for a healthy cluster.
	Interval time.Duration
	// MemoryWarning is the result of Controller.MemoryWarning.
	MemoryWarning *cephv1.Problem
	// Retention is the result of Controller.Retention, and nil if that has failed.
	Retention []kit.Condition
	// UnknownKeys warns of the annotations and labels of other objects than the CephCluster.
	UnknownKeys []cephv1.Problem
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{
		Now:      kit.Now(ctx),
		Interval: cephv1.DefaultStatusInterval,
	}

	if c.MemoryWarning != nil {
		observed.MemoryWarning = c.MemoryWarning()
	}

	var err error
	observed.UnknownKeys, err = c.findUnknownKeys(ctx, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	if c.Retention != nil {
		observed.Retention, err = c.Retention(ctx)
		if err != nil {
			log.FromContext(ctx).Error(err, "checking the retention of volumes") // its conditions stay until the next poll
		}
	}

	// The daemons of a cluster that is being torn down or is stopped are not expected to run.
	if access.Stopping(cl) || downtime.Paused(cl) != nil {
		return observed, nil
	}

	if err := c.observePods(ctx, cl.Namespace, &observed); err != nil {
		return Observed{}, err
	}

	// This controller only reads, and must report the outage while the others are paused for its repair.
	cluster, err := c.ReadingProviders().IgnoringPause().Open(ctx, cl)
	if err != nil {
		observed.Failure = err
		return observed, nil //nolint:nilerr // Plan returns the error, together with a status whose health is unknown
	}
	if every := ptr.Deref(cluster.Settings.StatusInterval, 0); every > 0 {
		observed.Interval = every
	}

	statusClient := cephstatus.New(cluster.Ceph)
	observed.Ceph, err = statusClient.Status(ctx)
	if err == nil {
		observed.Health, err = statusClient.HealthDetail(ctx)
	}
	if err != nil {
		observed.Unreachable = err.Error()
		observed.Mons = cluster.List.Pairs()
		observed.LockedOut = cluster.LockedOut(err)
		return observed, nil
	}

	observed.Reachable = true

	// Without an answer, the versions and device classes keep their last values.
	if versions, err := statusClient.Versions(ctx); err == nil {
		observed.Versions = versions
	}
	if observed.Ceph.OSDMap.NumOSDs > 0 && observed.Ceph.MgrMap.Available {
		if df, err := statusClient.DF(ctx); err == nil {
			observed.DeviceClasses = slices.Sorted(maps.Keys(df.ByClass))
		}
	}
	return observed, nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	// Every plan has this condition, or kit would reduce it to the keys of the CephCluster itself.
	unknownKeys := kit.Reporting(names.ConditionUnknownKeys, slices.Concat(kit.UnknownKeys(cl), observed.UnknownKeys)...)
	if observed.Failure != nil {
		next := cl.DeepCopy()
		setCephStatus(cl, observed, &next.Status)
		return kit.Plan{Status: next, Conditions: []kit.Condition{unknownKeys}, Err: observed.Failure}
	}

	warnings := kit.Plan{Conditions: append(slices.Clip(observed.Retention), unknownKeys)}
	if cl.DeletionTimestamp != nil {
		return kit.Join(warnings, planBeforeTeardown(cl, observed))
	}
	return kit.Join(warnings, planRunning(cl, reportsOf(cl), observed))
}

// planStopped reports a cluster that is stopping, stopped or starting. None of that degrades it.
func planStopped(cl *cephv1.CephCluster, reported reports, observed Observed, wait kit.Wait) kit.Plan {
	next := cl.DeepCopy()
	setCephStatus(cl, observed, &next.Status)

	// Stopping and starting end by themselves. A stopped cluster waits for the user.
	wait.Problem = cephv1.Problem{Reason: wait.Reason, Message: wait.Message}
	if len(reported.stop) > 0 {
		wait.Problem = reported.stop[0]
		wait.Reason = downtime.ReasonStopped
	}
	next.Status.Message = kit.Describe(wait.Problem)
	next.Status.BlockedBy = nil

	plan := kit.Plan{Status: next, Wait: &wait, Conditions: []kit.Condition{
		notReady(wait.Problems()),
		{Type: names.ConditionDegraded, Status: metav1.ConditionFalse, Reason: wait.Reason, Message: kit.SeeCondition(names.ConditionStopped)},
	}}
	if cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionStopped) && cl.DeletionTimestamp == nil {
		plan.Phase = names.ConditionStopped
	}
	return plan
}

// planRunning computes the status and the conditions from the other controllers' reports and from Ceph's answers.
func planRunning(cl *cephv1.CephCluster, reported reports, observed Observed) kit.Plan {
	if wait := downtime.Paused(cl); wait != nil {
		return planStopped(cl, reported, observed, *wait)
	}

	next := cl.DeepCopy()
	status := &next.Status
	status.BlockedBy = blockers(cl, reported.components)
	setCephStatus(cl, observed, status)

	interval := cl.Spec.HealthCheck.DaemonHealth.Status.EffectiveInterval(observed.Interval)
	plan := kit.Plan{Status: next, Next: pollInterval(observed, status.CephStatus, interval)}
	if old := cl.Status.CephStatus; observed.Reachable && old != nil && old.Health != status.CephStatus.Health {
		plan.Events = append(plan.Events, kit.Event{
			Warning: status.CephStatus.Health != cephstatus.HealthOK, Reason: "CephHealth",
			Message: fmt.Sprintf("Ceph went from %s to %s: %s", old.Health, status.CephStatus.Health, describeChecks(status.CephStatus.Details)),
		})
	}

	plan.Wait = notReadyReason(cl, reported.components, observed)
	status.State = stateOf(cl, plan.Wait)

	status.Message, plan.Conditions = summarize(cl, reported, observed)
	if cl.Spec.IsExternal() {
		reportConnection(cl, status, &plan)
	}
	return plan
}

// stateOf returns status.state. wait is why the cluster is not ready, or nil.
func stateOf(cl *cephv1.CephCluster, wait *kit.Wait) cephv1.ClusterState {
	neverReady := cl.Status.ObservedGeneration == 0 && cl.Status.Phase != cephv1.ConditionReady
	switch {
	case wait == nil:
		return cephv1.ClusterStateCreated
	case wait.NeedsPerson():
		return cephv1.ClusterStateError
	case neverReady:
		return cephv1.ClusterStateCreating
	}
	return cephv1.ClusterStateUpdating
}

// backoffDivisor divides the age of the current health state to get the polling interval. For example, a warning
// that is four minutes old is polled every 15 seconds.
const backoffDivisor = 16

// pollInterval returns when to poll a reconciled cluster next. Ceph sends no notification when a
// warning clears, and most clear quickly, so an unhealthy cluster is polled every two seconds at
// first, backing off to interval.
func pollInterval(observed Observed, ceph *cephv1.CephStatus, interval time.Duration) time.Duration {
	if !observed.Reachable || ceph == nil || ceph.Health == cephstatus.HealthOK {
		return interval
	}

	since, err := time.Parse(time.RFC3339, ceph.LastChanged)
	if err != nil {
		return interval // written by another operator; rewritten when the health changes
	}
	return min(interval, max(fastRequeue, observed.Now.Sub(since)/backoffDivisor))
}

// notReadyReason returns the wait of a cluster that is not ready, or nil. It needs a person only for a refused spec or a rejected
// key, which give the state Error. The components have sent the warning events for their other problems.
func notReadyReason(cl *cephv1.CephCluster, all []component, observed Observed) *kit.Wait {
	blocking := blockingProblems(cl, all, observed)
	if len(blocking) == 0 {
		return nil
	}

	wait := &kit.Wait{Problem: blocking[0], For: fastRequeue}
	if wait.Reason != kit.ReasonInvalidSpec && wait.Reason != access.ReasonLockedOut {
		wait.Severity = cephv1.Waiting
	}
	return wait
}

// setCephStatus fills in the Ceph status. While Ceph is unreachable, the health is unknown, and the numbers
// keep their last values.
func setCephStatus(cl *cephv1.CephCluster, observed Observed, status *cephv1.ClusterStatus) {
	now := observed.Now.UTC().Format(time.RFC3339)
	old := cl.Status.CephStatus
	next := cmp.Or(old.DeepCopy(), &cephv1.CephStatus{})
	previousHealth := next.Health

	if !observed.Reachable {
		if old == nil {
			return // nothing has ever been known
		}
		next.Health = cephstatus.HealthUnknown
		next.Details = nil
		if status.Mon != nil {
			status.Mon.Summary = "unknown"
		}
		if status.OSD != nil {
			status.OSD.Summary = "unknown"
		}
	} else {
		next.Health = observed.Health.Status
		next.Details = healthDetails(observed.Health)
		next.FSID = observed.Ceph.FSID
		next.Versions = cmp.Or(daemonVersions(observed.Versions), next.Versions)
		updateCapacity(&next.Capacity, observed, now)

		status.Mon = &cephv1.MonStatus{InQuorum: len(observed.Ceph.QuorumNames), Desired: cl.Spec.Mon.EffectiveCount() + len(cl.Spec.Mon.ExternalMonIDs)}
		if cl.Spec.IsExternal() {
			status.Mon.Desired = observed.Ceph.Monmap.NumMons
		}
		status.Mon.Summary = fmt.Sprintf("%d/%d", status.Mon.InQuorum, status.Mon.Desired)

		osds := observed.Ceph.OSDMap
		status.OSD = &cephv1.OSDSummary{Up: osds.NumUp, In: osds.NumIn, Total: osds.NumOSDs, Summary: fmt.Sprintf("%d/%d/%d", osds.NumUp, osds.NumIn, osds.NumOSDs)}
		setStorageStatus(observed, status)
	}

	if old == nil || old.Health != next.Health {
		next.LastChanged = now
		next.PreviousHealth = previousHealth
	}

	// Update LastChecked only along with another change; a timestamp alone is not worth a write.
	if !equality.Semantic.DeepEqual(next, old) {
		next.LastChecked = now
	}
	status.CephStatus = next
}

// osdStoreType is the only OSD backend in supported releases.
const osdStoreType = "bluestore"

// setStorageStatus fills in the OSDs' store type and device classes, once the cluster has had an OSD.
func setStorageStatus(observed Observed, status *cephv1.ClusterStatus) {
	osds := observed.Ceph.OSDMap.NumOSDs
	if osds == 0 && status.CephStorage == nil {
		return
	}

	storage := cmp.Or(status.CephStorage.DeepCopy(), &cephv1.CephStorage{})
	storage.OSD.StoreType = nil
	if osds > 0 {
		storage.OSD.StoreType = map[string]int{osdStoreType: osds}
	}

	// The classes keep their last values unless Ceph has reported some.
	if len(observed.DeviceClasses) > 0 {
		storage.DeviceClasses = nil
	}
	for _, name := range observed.DeviceClasses {
		storage.DeviceClasses = append(storage.DeviceClasses, cephv1.DeviceClasses{Name: name})
	}

	status.CephStorage = storage
}

// healthDetails returns the health checks to report. A muted check is left out, unless it means that I/O has stopped.
func healthDetails(health cephstatus.Health) map[string]cephv1.CephHealthMessage {
	out := map[string]cephv1.CephHealthMessage{}
	for code, check := range health.Checks {
		stopsIO := cephhealth.Reported(code, cephstatus.HealthWarn, check.Summary.Message).Problem
		if !check.Muted || stopsIO {
			out[code] = cephv1.CephHealthMessage{Severity: check.Severity, Message: check.Summary.Message}
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

func describeChecks(checks map[string]cephv1.CephHealthMessage) string {
	var parts []string
	for _, code := range slices.Sorted(maps.Keys(checks)) {
		parts = append(parts, code+" ("+checks[code].Message+")")
	}
	return cmp.Or(strings.Join(parts, ", "), "no check fails")
}

// updateCapacity updates capacity from Ceph. Usage changes constantly, so changes below 1% of the total are
// skipped.
func updateCapacity(capacity *cephv1.Capacity, observed Observed, now string) {
	pg := observed.Ceph.PGMap
	next := cephv1.Capacity{TotalBytes: uint64(max(pg.BytesTotal, 0)), UsedBytes: uint64(max(pg.BytesUsed, 0)), AvailableBytes: uint64(max(pg.BytesAvail, 0))}

	overOnePercent := func(a, b uint64) bool { return 100*absDiff(a, b) > next.TotalBytes }
	resized := next.TotalBytes != capacity.TotalBytes
	usageChanged := overOnePercent(next.UsedBytes, capacity.UsedBytes) || overOnePercent(next.AvailableBytes, capacity.AvailableBytes)
	if !resized && !usageChanged {
		return
	}

	next.LastUpdated = now
	*capacity = next
}

func absDiff(a, b uint64) uint64 { return max(a, b) - min(a, b) }

func daemonVersions(versions cephstatus.Versions) *cephv1.CephDaemonsVersions {
	if len(versions) == 0 {
		return nil
	}
	return &cephv1.CephDaemonsVersions{
		Mon: versions["mon"], Mgr: versions["mgr"], Osd: versions["osd"], Rgw: versions["rgw"], Mds: versions["mds"],
		RbdMirror: versions["rbd-mirror"], CephFSMirror: versions["cephfs-mirror"], Overall: versions["overall"],
	}
}
