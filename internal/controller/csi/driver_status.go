package csi

import (
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

func (s driverState) setPodCounts(st *csiv1.DriverStatus) {
	st.ControllerPlugin = countDeployment(s.deployment)
	st.NodePlugin = countDaemonSet(s.daemonSet)
	st.NodePluginAddons = countDaemonSet(s.addons)
}

// report writes the pod counts and a message into the driver's status. If a workload is incomplete, or is about to get
// other pods from desired, it adds a wait to the plan.
func (s driverState) report(plan *kit.Plan, driver *csiv1.Driver, desired *layout.Objects) {
	status := &driver.Status
	s.setPodCounts(status)

	var pending []string
	addIfPending := func(name string, count *csiv1.PodCount, live, desired kit.Object) {
		switch {
		case count == nil:
			pending = append(pending, name+" is being created")
		case !count.Complete():
			pending = append(pending, fmt.Sprintf("%s: %d of %d pods available, %d up to date", name, count.Available, count.Desired, count.Updated))
		// The count was observed before this plan is applied. Ready would tell those who wait for an edit that it has taken effect.
		case getsOtherPods(live, desired):
			pending = append(pending, name+" is being updated")
		}
	}
	addIfPending("controller", status.ControllerPlugin, s.deployment, desired.Deployment)
	addIfPending("node plugin", status.NodePlugin, s.daemonSet, desired.DaemonSet)
	if desired.AddonsDaemonSet != nil {
		addIfPending("node plugin csi-addons", status.NodePluginAddons, s.addons, desired.AddonsDaemonSet)
	}

	if len(pending) == 0 {
		status.Message = "all pods are running"
		return
	}

	wait := &kit.Wait{Reason: ReasonRollingOut, Message: strings.Join(pending, "; "), For: 30 * time.Second}
	if s.podsFailing {
		wait.Reason = ReasonPodsFailing
		wait.Severity = cephv1.Blocked
	}
	for _, diagnosis := range s.diagnoses {
		wait.Problem = wait.Because(&diagnosis)
	}
	status.Message = wait.Problem.String()
	plan.Await(wait)
}

// getsOtherPods reports whether applying desired changes the pod template of live.
func getsOtherPods(live, desired kit.Object) bool {
	const hash = names.TemplateHashAnnotation
	return live.GetAnnotations()[hash] != desired.GetAnnotations()[hash] && !kube.Skipped(live)
}

// countDeployment returns the pod counts. It returns nil if d is nil, or if Kubernetes has not processed its current spec
// yet.
func countDeployment(d *appsv1.Deployment) *csiv1.PodCount {
	if d == nil || d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	return &csiv1.PodCount{Desired: ptr.Deref(d.Spec.Replicas, 1), Updated: d.Status.UpdatedReplicas, Available: d.Status.AvailableReplicas}
}

// countDaemonSet is countDeployment for a DaemonSet. With the strategy OnDelete, all pods count as up to date, because
// only the user replaces them.
func countDaemonSet(d *appsv1.DaemonSet) *csiv1.PodCount {
	if d == nil || d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	c := &csiv1.PodCount{Desired: d.Status.DesiredNumberScheduled, Updated: d.Status.UpdatedNumberScheduled, Available: d.Status.NumberAvailable}
	if d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		c.Updated = c.Desired
	}
	return c
}
