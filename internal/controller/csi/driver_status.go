package csi

import (
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

func (s driverState) setPodCounts(st *csiv1.DriverStatus) {
	st.ControllerPlugin = countDeployment(s.deployment)
	st.NodePlugin = countDaemonSet(s.daemonSet)
	st.NodePluginAddons = countDaemonSet(s.addons)
}

// report sets the pod counts and describes what is not ready.
func (s driverState) report(plan *kit.Plan, driver *csiv1.Driver) {
	status := &driver.Status
	s.setPodCounts(status)

	var pending []string
	check := func(name string, count *csiv1.PodCount) {
		if count == nil {
			pending = append(pending, name+" is being created")
		} else if !count.Complete() {
			pending = append(pending, fmt.Sprintf("%s: %d of %d pods available, %d up to date", name, count.Available, count.Desired, count.Updated))
		}
	}
	check("controller", status.ControllerPlugin)
	check("node plugin", status.NodePlugin)
	if s.addons != nil {
		check("node plugin csi-addons", status.NodePluginAddons)
	}

	if len(pending) == 0 {
		status.Message = "all pods are running"
		return
	}

	status.Message = strings.Join(append(pending, s.diagnoses...), "; ")
	wait := &kit.Wait{Reason: ReasonRollingOut, Message: status.Message, Hint: cephv1.HintOf(status.Message), For: 30 * time.Second}
	if s.podsFailing {
		wait.Reason = ReasonPodsFailing
		wait.Blocked = true
	}
	plan.Await(wait)
}

// countDeployment returns nil while the Deployment's controller has not seen its current spec.
func countDeployment(d *appsv1.Deployment) *csiv1.PodCount {
	if d == nil || d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	c := &csiv1.PodCount{Desired: 1, Updated: d.Status.UpdatedReplicas, Available: d.Status.AvailableReplicas}
	if d.Spec.Replicas != nil {
		c.Desired = *d.Spec.Replicas
	}
	return c
}

// countDaemonSet is countDeployment for a DaemonSet. Outdated pods are expected with the OnDelete
// strategy.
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
