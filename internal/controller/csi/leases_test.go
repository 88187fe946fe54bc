package csi

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// leaseAndPods serves one Lease and the controller's pods, with the times that a real API server would have given them.
type leaseAndPods struct {
	client.Reader
	lease *coordinationv1.Lease
	pods  []corev1.Pod
}

func (r leaseAndPods) Get(_ context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	if key.Name != r.lease.Name {
		return apierrors.NewNotFound(coordinationv1.Resource("leases"), key.Name)
	}
	r.lease.DeepCopyInto(obj.(*coordinationv1.Lease))
	return nil
}

func (r leaseAndPods) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*corev1.PodList).Items = r.pods
	return nil
}

// The attacher's Lease has a holder, and was last renewed at a fixed time. It must be released exactly if no present pod
// can be that holder, and the controller plugin is not in its steady state.
func TestLeasesOfFormerControllerPodsAreReleased(t *testing.T) {
	renewed := kittest.Epoch()
	pod := func(createdAfterRenewal time.Duration, phase corev1.PodPhase) corev1.Pod {
		return corev1.Pod{CreationTimestamp: metav1.NewTime(renewed.Add(createdAfterRenewal)), Status: corev1.PodStatus{Phase: phase}}
	}
	older := pod(-time.Hour, corev1.PodRunning)
	newer := pod(time.Second, corev1.PodPending)
	available := &appsv1.Deployment{Status: appsv1.DeploymentStatus{UpdatedReplicas: 1, AvailableReplicas: 1}}
	reportAvailable := func(d *csiv1.Driver) { d.Status.ControllerPlugin = countDeployment(available) }

	type world struct {
		driver *csiv1.Driver
		state  *driverState
		lease  *coordinationv1.Lease
	}
	for name, tc := range map[string]struct {
		pods         []corev1.Pod
		change       func(world)
		wantReleased bool
	}{
		"all pods are newer than the last renewal": {pods: []corev1.Pod{newer, newer}, wantReleased: true},
		"there is no pod":                          {wantReleased: true},
		"the older pod was evicted":                {pods: []corev1.Pod{pod(-time.Hour, corev1.PodFailed), newer}, wantReleased: true},
		"the rollout has only begun":               {change: func(w world) { reportAvailable(w.driver) }, wantReleased: true},
		"the rollout has only just ended":          {change: func(w world) { w.state.deployment = available.DeepCopy() }, wantReleased: true},

		"an older pod may be the holder":          {pods: []corev1.Pod{newer, older}},
		"a pod as old as the renewal may hold it": {pods: []corev1.Pod{pod(0, corev1.PodRunning)}},
		"the time of the renewal is absent":       {pods: []corev1.Pod{newer}, change: func(w world) { w.lease.ManagedFields = nil }},
		"nobody holds the Lease":                  {change: func(w world) { w.lease.Spec.HolderIdentity = nil }},
		"Rook's pods still run":                   {change: func(w world) { w.state.takeover = &former.Takeover{} }},
		"another namespace is not read":           {change: func(w world) { w.state.opt.OperatorNamespace = "other" }},
		"the steady state is not read": {change: func(w world) {
			reportAvailable(w.driver)
			w.state.deployment = available.DeepCopy()
		}},
	} {
		w := world{
			driver: &csiv1.Driver{Namespace: "ns", Name: "rbd.csi.ceph.com"},
			state:  &driverState{nodeCount: 3, opt: Options{OperatorNamespace: "ns", OperatorImage: "castellan"}},
			lease: &coordinationv1.Lease{
				Namespace: "ns", Name: "external-attacher-leader-rbd-csi-ceph-com",
				ManagedFields: []metav1.ManagedFieldsEntry{{Time: new(metav1.NewTime(renewed))}},
				Spec:          coordinationv1.LeaseSpec{HolderIdentity: new("old")},
			},
		}
		if tc.change != nil {
			tc.change(w)
		}

		ctl := &driverController{live: leaseAndPods{lease: w.lease, pods: tc.pods}, opt: w.state.opt}
		if err := ctl.observeLeases(t.Context(), w.driver, w.state); err != nil {
			t.Fatal(err)
		}
		w.state.deployment = nil // it has no template to adopt
		plan := ctl.Plan(w.driver, *w.state)

		released := slices.ContainsFunc(plan.Do, func(a kit.Action) bool { return strings.HasPrefix(a.String(), "releasing Lease") })
		if released != tc.wantReleased {
			t.Errorf("%s: released = %t, want %t: %s", name, released, tc.wantReleased, plan)
		}
	}
}
