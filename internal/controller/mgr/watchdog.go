package mgr

import (
	"cmp"
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	probePeriod = 30 * time.Second
	// failOverAfter is how long the active mgr may answer no probe.
	failOverAfter = 5 * time.Minute
	// failOverInterval is the least time between two failovers. It limits the harm if a failover cannot help, because the
	// fault is in the operator's network, or in every mgr.
	failOverInterval = 30 * time.Minute
	// sameMgrInterval is the least time between two failovers of one mgr. It keeps such a fault from passing the active
	// role back and forth.
	sameMgrInterval = 24 * time.Hour
)

// Watchdog fails over an active mgr that sends beacons to the mons but answers no command. It is a controller of
// its own, so that probing such a mgr does not delay Controller.
type Watchdog struct{ access.Reader }

// WatchdogOptions returns the controller's options for kit.Register.
func WatchdogOptions() kit.Options {
	// While the cluster is not probed, an earlier report is withdrawn.
	gate := func(obj kit.Object) *kit.Plan {
		if access.IfBootstrapped(obj) != nil {
			return new(clearUnresponsive(obj.(*cephv1.CephCluster)))
		}
		return nil
	}
	return kit.Options{Name: "mgr-watchdog", Gate: gate, When: access.When(), Report: kit.Report{Shared: true}}
}

// Probe is the input to Watchdog.Plan.
type Probe struct {
	Now time.Time
	// Unresponsive is the ID of the active mgr if it has not answered, or "".
	Unresponsive string
	HasStandby   bool
	// Pod is the unresponsive mgr's pod if a failover is due now. Claim then records the stop in the disruption budget.
	Pod   *corev1.Pod
	Claim []kit.Object
}

// New implements kit.Controller.
func (*Watchdog) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It probes the active mgr. If the mons do not answer or no mgr is active, it reports
// nothing, because other conditions do.
func (w *Watchdog) Observe(ctx context.Context, cl *cephv1.CephCluster) (Probe, error) {
	probe := Probe{Now: kit.Now(ctx)}
	cluster, err := w.Open(ctx, cl)
	if err != nil {
		return probe, nil
	}
	before, err := cephmgr.New(cluster.Ceph).Stat(ctx)
	if err != nil || !before.Available {
		return probe, nil
	}

	// The probe is "pg stat", which only the active mgr answers.
	if _, err := pg.New(cluster.Ceph).Stat(ctx); !ceph.Unreachable(err) {
		return probe, nil
	}
	// The missing answer counts only if the mons still answer, and the same mgr is still active.
	mgrs, err := cephmgr.New(cluster.Ceph).Dump(ctx)
	if err != nil || !mgrs.Available || mgrs.Active != before.Active {
		return probe, nil
	}
	probe.Unresponsive = mgrs.Active
	probe.HasStandby = len(mgrs.Standbys) > 0

	// A failover needs a standby, failOverAfter without an answer, no recent failover, and the disruption budget's consent.
	since := cl.Status.MgrUnresponsiveSince
	if !probe.HasStandby || since == nil || probe.Now.Sub(since.Time).Abs() < failOverAfter {
		return probe, nil
	}
	pod, err := w.podToFailOver(ctx, cl.Namespace, mgrs.Active)
	if err != nil {
		return probe, err
	}
	if pod == nil {
		return probe, nil
	}

	request := budget.Request{Holder: "the mgr failover", Daemons: []string{namePrefix + mgrs.Active}}
	answer, err := w.Budget(ctx, cluster).AskMgrs(ctx, []string{mgrs.Active, mgrs.Standbys[0].Name}, request)
	if err != nil {
		return probe, err
	}
	if answer.Refusal != nil {
		return probe, nil
	}

	probe.Pod = pod
	probe.Claim = answer.Claim
	return probe, nil
}

// podToFailOver returns the running pod of mgr id. It returns nil if the operator does not manage that mgr's Deployment,
// or if an annotation on any mgr's pod shows that the last failover is too recent.
func (w *Watchdog) podToFailOver(ctx context.Context, namespace, id string) (pod *corev1.Pod, _ error) {
	deployment, err := kube.Lookup[appsv1.Deployment](ctx, w.Live, kit.Key{Namespace: namespace, Name: spec.App + "-" + id})
	if err != nil {
		return nil, err
	}
	if deployment == nil || kube.Skipped(deployment) {
		return nil, nil
	}

	list, err := kube.List(ctx, w.Live, &corev1.PodList{}, client.InNamespace(namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		candidate := &list.Items[i]
		lastFailover, _ := time.Parse(time.RFC3339, candidate.Annotations[names.FailedOverAnnotation])
		interval := failOverInterval
		if candidate.Labels["mgr"] == id {
			interval = sameMgrInterval
		}
		if kit.Now(ctx).Sub(lastFailover).Abs() < interval {
			return nil, nil
		}
		if candidate.Labels["mgr"] == id && candidate.Status.Phase == corev1.PodRunning {
			pod = candidate
		}
	}
	return pod, nil
}

// Plan implements kit.Controller.
func (*Watchdog) Plan(cl *cephv1.CephCluster, probe Probe) kit.Plan {
	// The plan starts by withdrawing the report, which is right if the mgr answers or is failed over now.
	plan := clearUnresponsive(cl)
	plan.Next = probePeriod
	if probe.Unresponsive == "" {
		return plan
	}

	problem := namePrefix + probe.Unresponsive + " is active but does not answer the operator"
	if probe.Pod != nil {
		record := kit.Edit("recording the failover on pod "+probe.Pod.Name, probe.Pod, func(pod *corev1.Pod) {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, names.FailedOverAnnotation, probe.Now.UTC().Format(time.RFC3339))
		})
		event := kit.Event{Warning: true, Reason: "MgrFailedOver", Message: problem + "; a standby takes over"}
		plan.Apply = probe.Claim
		plan.Do = []kit.Action{record, kit.WithEvent{Event: event, Then: cephmgr.Fail(probe.Unresponsive)}}
		return plan
	}

	// No failover takes place now, so the report replaces its withdrawal.
	outlook := "there is no standby"
	if probe.HasStandby {
		outlook = fmt.Sprintf("a failover is due after %v, at most every %v, and once a day for each mgr", failOverAfter, failOverInterval)
	}
	next := cl.DeepCopy()
	next.Status.MgrUnresponsiveSince = cmp.Or(next.Status.MgrUnresponsiveSince, new(metav1.NewTime(probe.Now)))
	plan.Status = next
	plan.Conditions[0] = kit.Reporting(names.ConditionMgrUnresponsive, cephv1.Problem{
		Reason: "MgrUnresponsive", Subject: namePrefix + probe.Unresponsive,
		Message: problem + "; " + outlook,
		Remedy:  advice.Do("check the network to it, or fail it over").Plugin(cl.Namespace, "ceph mgr fail"),
	})
	return plan
}

// clearUnresponsive returns the plan that withdraws the report of an unresponsive mgr.
func clearUnresponsive(cl *cephv1.CephCluster) kit.Plan {
	plan := kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionMgrUnresponsive}}}
	if cl.Status.MgrUnresponsiveSince != nil {
		next := cl.DeepCopy()
		next.Status.MgrUnresponsiveSince = nil
		plan.Status = next
	}
	return plan
}

// Teardown implements kit.Controller.
func (*Watchdog) Teardown(*cephv1.CephCluster, Probe) kit.Plan { return kit.Plan{} }
