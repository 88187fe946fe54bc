package csi

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestDriverPodIsDiagnosed(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", Labels: map[string]string{"app": "rbd.csi.ceph.com-ctrlplugin"}}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}}}
	api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}

	d := &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}
	s := driverState{deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}}}}
	for _, stuck := range []bool{false, true} {
		if err := (&driverController{live: api.Client()}).observePods(t.Context(), d, &s); err != nil {
			t.Fatal(err)
		}
		s.report(&kit.Plan{}, d)
		if strings.Contains(d.Status.Message, "ErrImagePull (remedy: check spec.imageSet") != stuck {
			t.Errorf("the message is %q, want it to explain ErrImagePull: %t", d.Status.Message, stuck)
		}
	}
}

// A controller that is not ready for another reason must not hide why no volume can be mounted.
func TestCrashingNodePluginsAreNoRollout(t *testing.T) {
	labels := func(plugin string) map[string]string { return map[string]string{"app": "rbd.csi.ceph.com-" + plugin} }
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", Labels: labels("nodeplugin")}}
	crash := &corev1.ContainerStateTerminated{ExitCode: 255, Message: "modprobe: FATAL: Module rbd not found"}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{LastTerminationState: corev1.ContainerState{Terminated: crash}}}
	api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
	if err != nil {
		t.Fatal(err)
	}
	d := &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}
	s := driverState{
		deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels("ctrlplugin")}}},
		daemonSet: &appsv1.DaemonSet{
			Spec:   appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}},
			Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 3},
		},
	}
	s.setPodCounts(&d.Status)

	if err := (&driverController{live: api.Client()}).observePods(t.Context(), d, &s); err != nil {
		t.Fatal(err)
	}
	var p kit.Plan
	s.report(&p, d)

	if p.Wait.Reason != ReasonPodsFailing || !p.Wait.Blocked || !strings.Contains(p.Wait.Message, crash.Message) {
		t.Errorf("the wait is %+v, want it blocked by PodsFailing with the driver's error", p.Wait)
	}
}

func TestWhichControllerPodsAreFailing(t *testing.T) {
	crashing := corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}},
	}}}
	unschedulable := corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: "False", Reason: corev1.PodReasonUnschedulable}}}
	for _, c := range []struct {
		name, node, lastReason string
		status                 corev1.PodStatus
		// available is the count now, and wasAvailable the count in the status.
		available, wasAvailable int32
		want                    bool
	}{
		{name: "a crashing standby fails", node: "n1", status: crashing, available: 1, wasAvailable: 1, want: true},
		{
			name:         "a crash loop keeps failing although the count changes",
			node:         "n1",
			status:       crashing,
			wasAvailable: 1,
			lastReason:   ReasonPodsFailing,
			want:         true,
		},
		{name: "an evicted pod has been replaced", node: "n1", status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"}},
		{name: "a standby may wait for a node", status: unschedulable, available: 1, wasAvailable: 1},
		{name: "the only controller may not", status: unschedulable, want: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: named("p"), Spec: corev1.PodSpec{NodeName: c.node}, Status: c.status}
			pod.Labels = map[string]string{"app": "rbd.csi.ceph.com-ctrlplugin"}
			api, err := kittest.NewStore(clientgoscheme.Scheme, pod)
			if err != nil {
				t.Fatal(err)
			}
			d := &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com")}
			d.Status.ControllerPlugin = &csiv1.PodCount{Desired: 2, Available: c.wasAvailable}
			d.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: c.lastReason}}
			s := driverState{deployment: &appsv1.Deployment{
				Spec:   appsv1.DeploymentSpec{Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}},
				Status: appsv1.DeploymentStatus{AvailableReplicas: c.available},
			}}

			if err := (&driverController{live: api.Client()}).observePods(t.Context(), d, &s); err != nil {
				t.Fatal(err)
			}
			if s.podsFailing != c.want {
				t.Errorf("podsFailing = %t with %q, want %t", s.podsFailing, s.diagnoses, c.want)
			}
		})
	}
}

// With the strategy Recreate, the pod would keep an update from starting any controller.
func TestControllerPodOfALostNodeIsDeleted(t *testing.T) {
	for ready, wantForced := range map[corev1.ConditionStatus]bool{corev1.ConditionUnknown: true, corev1.ConditionTrue: false} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		d := rotatingDriver()
		d.Status.ControllerPlugin = &csiv1.PodCount{Desired: 1}
		pod := &corev1.Pod{ObjectMeta: named("evicted"), Spec: corev1.PodSpec{NodeName: node.Name}}
		pod.Labels = map[string]string{"app": d.Name + "-ctrlplugin"}
		pod.Finalizers = []string{"example.com/kubelet"}
		api, err := kittest.NewStore(clientgoscheme.Scheme, pod, node)
		if err != nil {
			t.Fatal(err)
		}
		if err := api.Client().Delete(t.Context(), pod); err != nil {
			t.Fatal(err)
		}

		s := driverState{deployment: &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}}}}
		c := &driverController{live: api.Client()}
		ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().AddDate(10, 0, 0)})
		if err := c.observePods(ctx, d, &s); err != nil {
			t.Fatal(err)
		}

		for _, action := range c.Plan(d, s).Do {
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
