package csi

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// The migration waits for the Drivers after it has changed their ServiceAccounts. If they were Ready too early, the next
// upgrade of the operator's chart would find Rook's accounts still in use, and keep them.
func TestDriverIsNotReadyBeforeAnEditReachesItsPods(t *testing.T) {
	controller := csiv1.DriverSpec{ControllerPlugin: &csiv1.ControllerPluginSpec{ServiceAccountName: new("other")}}
	node := csiv1.DriverSpec{NodePlugin: &csiv1.NodePluginSpec{ServiceAccountName: new("other")}}
	addons := csiv1.DriverSpec{NodePlugin: &csiv1.NodePluginSpec{ContainerExtraArgs: map[string][]string{"csi-addons": {"--other"}}}}
	for name, tc := range map[string]struct {
		edited           csiv1.DriverSpec
		paused, wantWait bool
	}{
		"no edit":           {},
		"controller plugin": {edited: controller, wantWait: true},
		"node plugin":       {edited: node, wantWait: true},
		"csi-addons":        {edited: addons, wantWait: true},
		"paused workload":   {edited: node, paused: true},
	} {
		ctl := &driverController{}
		driver := &csiv1.Driver{Namespace: "ns", Name: "rbd.csi.ceph.com", Spec: csiv1.DriverSpec{DeployCsiAddons: new(true)}}
		state := driverState{nodeCount: 3, opt: Options{OperatorImage: "castellan"}}
		for _, obj := range ctl.Plan(driver, state).Apply {
			switch workload := obj.(type) {
			case *appsv1.Deployment:
				workload.Status = appsv1.DeploymentStatus{UpdatedReplicas: *workload.Spec.Replicas, AvailableReplicas: *workload.Spec.Replicas}
				workload.Annotations[names.AppliedHashAnnotation] = "applied"
				state.deployment = workload
			case *appsv1.DaemonSet:
				workload.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberAvailable: 3}
				workload.Annotations[names.AppliedHashAnnotation] = "applied"
				if strings.HasSuffix(workload.Name, "-csi-addons") {
					state.addons = workload
				} else {
					state.daemonSet = workload
				}
			}
		}
		if tc.paused {
			state.daemonSet.Labels = map[string]string{names.DoNotReconcileLabel: "true"}
			state.addons.Labels = state.daemonSet.Labels
		}

		driver.Spec = tc.edited
		driver.Spec.DeployCsiAddons = new(true)
		if wait := ctl.Plan(driver, state).Wait; (wait != nil) != tc.wantWait {
			t.Errorf("%s: the plan waits for %v, want a wait: %t", name, wait, tc.wantWait)
		}
	}
}
