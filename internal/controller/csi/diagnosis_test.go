package csi

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// A pod is diagnosed only once its workload is stuck. The first reconcile records the pod counts, and the second finds
// them unchanged.
func TestDriverPodIsDiagnosed(t *testing.T) {
	pod := &corev1.Pod{Namespace: "ns", Name: "p", Labels: map[string]string{"app": "rbd.csi.ceph.com-ctrlplugin"}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}}}
	api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}

	driver := &csiv1.Driver{Namespace: "ns"}
	state := driverState{deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}}}}
	for _, wantDiagnosis := range []bool{false, true} {
		if err := (&driverController{live: api.Client()}).observePods(t.Context(), driver, &state); err != nil {
			t.Fatal(err)
		}
		state.report(&kit.Plan{}, driver, &layout.Objects{})
		if strings.Contains(driver.Status.Message, "ErrImagePull (remedy: check spec.imageSet") != wantDiagnosis {
			t.Errorf("the message is %q, want it to explain ErrImagePull: %t", driver.Status.Message, wantDiagnosis)
		}
	}
}

// Crashing node plugins are reported as PodsFailing, with the driver's own error. The controller plugin is not ready
// either, which must not hide why no volume can be mounted.
func TestCrashingNodePluginsAreNoRollout(t *testing.T) {
	labels := func(plugin string) map[string]string { return map[string]string{"app": "rbd.csi.ceph.com-" + plugin} }
	pod := &corev1.Pod{Namespace: "ns", Name: "p", Labels: labels("nodeplugin")}
	crash := &corev1.ContainerStateTerminated{ExitCode: 255, Message: "modprobe: FATAL: Module rbd not found"}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{LastTerminationState: corev1.ContainerState{Terminated: crash}}}
	api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}
	driver := &csiv1.Driver{Namespace: "ns"}
	state := driverState{
		deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels("ctrlplugin")}}},
		daemonSet: &appsv1.DaemonSet{
			Spec:   appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}},
			Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 3},
		},
	}
	state.setPodCounts(&driver.Status)

	if err := (&driverController{live: api.Client()}).observePods(t.Context(), driver, &state); err != nil {
		t.Fatal(err)
	}
	var plan kit.Plan
	state.report(&plan, driver, &layout.Objects{})

	if plan.Wait.Reason != ReasonPodsFailing || !plan.Wait.NeedsPerson() || !strings.Contains(plan.Wait.Message, crash.Message) {
		t.Errorf("the wait is %+v, want it blocked by PodsFailing with the driver's error", plan.Wait)
	}
}

func TestWhichControllerPodsAreFailing(t *testing.T) {
	crashing := corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}},
	}}}
	unschedulable := corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: "False", Reason: corev1.PodReasonUnschedulable}}}
	for _, tc := range []struct {
		name string
		// lastReason is the reason of the Driver's Ready condition from the previous reconcile.
		lastReason string
		// node and status are those of the controller pod.
		node   string
		status corev1.PodStatus
		// available is the count now, and wasAvailable the count in the status.
		available, wasAvailable int32
		wantFailing             bool
	}{
		{name: "a crashing standby fails", node: "n1", status: crashing, available: 1, wasAvailable: 1, wantFailing: true},
		{
			name:         "a crash loop keeps failing although the count changes",
			node:         "n1",
			status:       crashing,
			wasAvailable: 1,
			lastReason:   ReasonPodsFailing,
			wantFailing:  true,
		},
		{name: "an evicted pod has been replaced", node: "n1", status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"}},
		{name: "a standby may wait for a node", status: unschedulable, available: 1, wasAvailable: 1},
		{name: "the only controller fails without a node", status: unschedulable, wantFailing: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: named("p"), Spec: corev1.PodSpec{NodeName: tc.node}, Status: tc.status}
			pod.Labels = map[string]string{"app": "rbd.csi.ceph.com-ctrlplugin"}
			api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
			if err != nil {
				t.Fatal(err)
			}
			driver := &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com")}
			driver.Status.ControllerPlugin = &csiv1.PodCount{Desired: 2, Available: tc.wasAvailable}
			driver.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: tc.lastReason}}
			state := driverState{deployment: &appsv1.Deployment{
				Spec:   appsv1.DeploymentSpec{Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}},
				Status: appsv1.DeploymentStatus{AvailableReplicas: tc.available},
			}}

			if err := (&driverController{live: api.Client()}).observePods(t.Context(), driver, &state); err != nil {
				t.Fatal(err)
			}
			if state.podsFailing != tc.wantFailing {
				t.Errorf("podsFailing = %t with %q, want %t", state.podsFailing, state.diagnoses, tc.wantFailing)
			}
		})
	}
}

// A terminating controller pod is deleted by force if its node is lost, and only then. With the strategy Recreate, the
// pod would keep an update from starting any controller.
func TestControllerPodOfALostNodeIsDeleted(t *testing.T) {
	for ready, wantForced := range map[corev1.ConditionStatus]bool{corev1.ConditionUnknown: true, corev1.ConditionTrue: false} {
		node := &corev1.Node{Name: "n1"}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		driver := rotatingDriver()
		driver.Status.ControllerPlugin = &csiv1.PodCount{Desired: 1}
		pod := &corev1.Pod{ObjectMeta: named("evicted"), Spec: corev1.PodSpec{NodeName: node.Name}}
		pod.Labels = map[string]string{"app": driver.Name + "-ctrlplugin"}
		pod.Finalizers = []string{"example.com/kubelet"} // keeps the deleted pod, as a lost kubelet does
		api, err := kittest.NewStore(clientgoscheme.Scheme, pod, node)
		if err != nil {
			t.Fatal(err)
		}
		if err := api.Client().Delete(t.Context(), pod); err != nil {
			t.Fatal(err)
		}

		state := driverState{deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}}}}
		controller := &driverController{live: api.Client()}
		longAfterTheGracePeriod := kittest.Epoch().AddDate(10, 0, 0)
		ctx := kit.WithRequest(t.Context(), kit.Request{Now: longAfterTheGracePeriod})
		if err := controller.observePods(ctx, driver, &state); err != nil {
			t.Fatal(err)
		}

		for _, action := range controller.Plan(driver, state).Do {
			if err := kittest.Execute(ctx, api.Client(), action, nil); err != nil {
				t.Fatal(err)
			}
		}

		if err := api.Client().Get(ctx, kit.Key{Namespace: pod.Namespace, Name: pod.Name}, pod); err != nil {
			t.Fatal(err)
		}
		if forced := pod.DeletionGracePeriodSeconds != nil; forced != wantForced {
			t.Errorf("on a node with Ready=%s: deleted by force: %t, want %t", ready, forced, wantForced)
		}
	}
}
