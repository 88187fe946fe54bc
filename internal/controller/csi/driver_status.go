package csi

import (
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

func (s driverState) count(st *csiv1.DriverStatus) {
	st.ControllerPlugin = countDeployment(s.deployment)
	st.NodePlugin = countDaemonSet(s.daemonSet)
	st.NodePluginAddons = countDaemonSet(s.addons)
}

// report sets the pod counts and describes what is not ready.
func (s driverState) report(p *kit.Plan, status *csiv1.Driver) {
	st := &status.Status
	s.count(st)
	var open []string
	for _, part := range []struct {
		name  string
		count *csiv1.PodCount
		there bool
	}{{"controller", st.ControllerPlugin, true}, {"node plugin", st.NodePlugin, true}, {"node plugin csi-addons", st.NodePluginAddons, s.addons != nil}} {
		switch {
		case !part.there:
		case part.count == nil:
			open = append(open, part.name+" is being created")
		case !part.count.Complete():
			open = append(open, fmt.Sprintf("%s: %d of %d pods available, %d up to date", part.name, part.count.Available, part.count.Desired, part.count.Updated))
		}
	}
	if len(open) > 0 {
		st.Message = strings.TrimSuffix(strings.Join(append(open, s.diagnosis), "; "), "; ")
		p.Await(&kit.Wait{Reason: ReasonRollingOut, Message: st.Message, For: 30 * time.Second})
		return
	}
	st.Message = "all pods are running"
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
