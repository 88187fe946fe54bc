package mgr

import (
	"context"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// namePrefix turns a mgr's ID into its name in Ceph, such as mgr.a.
const namePrefix = "mgr."

// restartOrder lists the standbys first, so that the active mgr fails over once, to an updated one.
func restartOrder(count int, active string) []string {
	ids := daemons.Letters(count)
	if i := slices.Index(ids, active); i >= 0 {
		ids = append(slices.Delete(ids, i, i+1), active)
	}
	return ids
}

// observeMgrs describes the desired mgrs to package daemons, which creates, updates and removes them. It sets
// observed.Mgrs and observed.LostPods.
func (c *Controller) observeMgrs(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, keys cephx.Keys, observed *Observed) (err error) {
	observed.Mgrs = daemons.New(cluster, daemons.Set{
		Type:    names.Mgr,
		Owner:   cl,
		IDLabel: "mgr",
		Prefix:  namePrefix,
		IDs:     restartOrder(cl.Spec.Mgr.EffectiveCount(), observed.Stat.Active),
		User:    spec.User,
		Deployment: func(id, keyVersion string) *appsv1.Deployment {
			return desiredDeployment(cl, cluster.Pods, id, keyVersion)
		},
		Deferred: func(id string) bool { return id != spec.ID(0) && deferStandby(cl, *observed) },
		MayStop: func(ctx context.Context, request budget.Request) (budget.Answer, error) {
			return c.Budget(ctx, cluster).AskMgrs(ctx, expectedMgrs(*observed), request)
		},
		Up: func(ctx context.Context) (map[string]bool, error) {
			mgrMap, err := cephmgr.New(cluster.Ceph).Dump(ctx)
			up := map[string]bool{}
			for id := range observed.Mgrs.Deployments {
				up[namePrefix+id] = mgrMap.Runs(id)
			}
			return up, err
		},
	}, keys)

	if err := observed.Mgrs.Read(ctx, c.Reader); err != nil {
		return err
	}

	// A pod on an unreachable node may still run. Deleting it by force is safe, because mgrs keep no local state, and Ceph
	// uses the newer of two mgrs with the same name.
	observed.LostPods, err = daemons.ObserveLostPods(ctx, c.Reader, observed.Mgrs.AllPods(), daemons.ForceDeleteAfter)
	return err
}

// planMgrs creates, updates and removes mgrs, and fails over a stopped one. Of these, only the update can keep the cluster from
// being ready: it is ready without a standby, and while a mgr is removed.
func planMgrs(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	mgrs := observed.Mgrs
	plan := kit.Join(mgrs.PlanRemoval(mgrs.Excess()), observed.LostPods.Plan())

	// A wait for a removal becomes a plain requeue.
	if plan.Wait != nil {
		plan.Next = plan.Wait.For
		plan.Wait = nil
	}
	if len(mgrs.Deployments) < len(mgrs.IDs) && deferStandby(cl, observed) {
		plan.Next = time.Second
	}

	plan = kit.Join(mgrs.PlanUpdate(), plan)
	if mustHandOver(observed) {
		plan.Do = slices.Insert(plan.Do, 0, kit.Action(cephmgr.Fail(observed.Stat.Active)))
	}
	return plan
}

// mustHandOver reports whether the operator must fail over to a standby, because the active mgr's pod is stopping or has yet to
// start, as in a rollout or a drain. A mgr exits without telling the mons, which would wait for its next pod, or for 30 seconds.
func mustHandOver(observed Observed) bool {
	runs := func(p corev1.Pod) bool { return p.DeletionTimestamp == nil && p.Status.Phase == corev1.PodRunning }
	activePods := observed.Mgrs.Pods[observed.Stat.Active]
	stopped := len(activePods) > 0 && !slices.ContainsFunc(activePods, runs) // a mgr without pods may not be the operator's
	return stopped && observed.Stat.NumStandby > 0 && slices.ContainsFunc(observed.Mgrs.AllPods(), runs)
}

// standbyAfter is the longest a standby waits for a new cluster to become ready: enough for a
// small machine, yet short if the first mgr cannot start.
const standbyAfter = 90 * time.Second

// deferStandby reports whether the creation of the standbys should wait. A new cluster needs no failover before it is
// ready, and loading a mgr's Python modules takes several CPU seconds from the starting OSDs.
func deferStandby(cl *cephv1.CephCluster, observed Observed) bool {
	if cl.Status.ObservedGeneration > 0 && cl.Status.Phase == cephv1.ConditionReady {
		return false
	}
	first := observed.Mgrs.Deployments[spec.ID(0)]
	return first == nil || observed.Now.Sub(first.CreationTimestamp.Time) < standbyAfter
}

func desiredDeployment(cl *cephv1.CephCluster, cluster podspec.Cluster, id, keyVersion string) *appsv1.Deployment {
	mgr := spec.Mgr{
		ID:                   id,
		HostNetwork:          ptr.Deref(cl.Spec.Mgr.HostNetwork, cluster.HostNetwork),
		AllowMultiplePerNode: cl.Spec.Mgr.AllowMultiplePerNode,
		MetricsPort:          spec.MetricsPort(cl.Spec.Monitoring),
		Dashboard:            spec.DashboardOf(cl.Spec.Dashboard),
		KeyVersion:           keyVersion,
	}
	if len(cl.Spec.Mon.EffectiveZones()) > 0 {
		mgr.ZoneLabel = cl.Spec.Mon.EffectiveFailureDomainLabel()
		mgr.OnePerZone = cl.Spec.Mgr.EffectiveCount() > 1 && !mgr.AllowMultiplePerNode
	}
	return spec.Deployment(cluster, mgr, podspec.UserOf(&cl.Spec, cephv1.KeyMgr, cephv1.ResourcesKeyMgr))
}

// expectedMgrs returns the IDs of the mgrs that the disruption budget expects to run. It omits those that may never
// start: a mgr whose Deployment the operator is told to skip, or whose pod cannot be scheduled.
func expectedMgrs(observed Observed) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(observed.Mgrs.Deployments)), func(id string) bool {
		return kube.Skipped(observed.Mgrs.Deployments[id]) || unschedulableReason(observed, id) != ""
	})
}

// unschedulableReason returns why a mgr's pod cannot be scheduled, or "".
func unschedulableReason(observed Observed, id string) string {
	for _, pod := range observed.Mgrs.Pods[id] {
		if pod.DeletionTimestamp != nil {
			continue
		}
		if why := kube.Unschedulable(&pod); why != "" {
			return why
		}
	}
	return ""
}

// unschedulableCondition returns the condition that names the mgrs without a node.
func unschedulableCondition(observed Observed, count int) kit.Condition {
	var problems []cephv1.Problem
	for i := range count {
		id := spec.ID(i)
		if why := unschedulableReason(observed, id); why != "" {
			problems = append(problems, cephv1.Problem{
				Reason: corev1.PodReasonUnschedulable, Subject: namePrefix + id,
				Message: "cannot schedule mgr " + id + ": " + why,
				Remedy:  advice.Do("add a node that fits spec.placement and spec.resources.mgr, or lower spec.mgr.count"),
			})
		}
	}
	return kit.Reporting(names.ConditionMgrUnschedulable, problems...)
}
