package mon

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The Service of mon a has another ClusterIP than the mon. It is recreated, unless the mon is in quorum nonetheless.
func TestServiceWithAnotherAddressIsRecreated(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	for _, o := range objs {
		if s, ok := o.(*corev1.Service); ok && s.Name == spec.Name("a") {
			s.Spec.ClusterIP = "10.96.77.1"
		}
	}

	if _, result := observeWith(t, newStores(t, objs...), cl, ceph); len(result.Delete) > 0 {
		t.Errorf("with the mon in quorum, the plan is %s, want no deletion", result)
	}

	_, result := observeWith(t, newStores(t, objs...), cl, cephtest.New(t))
	if len(result.Delete) != 1 ||
		kit.Name(result.Delete[0]) != "Service rook-ceph/rook-ceph-mon-a" ||
		len(result.Events) != 1 ||
		!strings.Contains(result.Events[0].Message, "10.96.77.1") {
		t.Errorf("without a quorum, the plan is %s, want the Service of mon a deleted, with an event that names 10.96.77.1", result)
	}
}

// The planned Service is applied to an API server that no longer has it. That must fail, or the Service would get a new address.
func TestServiceThatIsDeletedMeanwhileIsNotApplied(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	_, result := observeWith(t, newStores(t, objs...), cl, ceph)

	i := slices.IndexFunc(result.Apply, func(o kit.Object) bool { return kit.KindOf(o) == "Service" })
	empty, err := kittest.NewStore(scheme.Scheme)
	if i < 0 || err != nil {
		t.Fatalf("the plan is %s with the error %v, want it to apply a Service", result, err)
	}

	result.Apply[i].SetOwnerReferences(nil)
	_ = kittest.Execute(t.Context(), empty.Client(), kit.Apply{Object: result.Apply[i]}, nil)
	if len(empty.All()) > 0 {
		t.Errorf("%v was created with a new address, want nothing", empty.All())
	}
}

// A stopped mon is left alone while a copy of its Deployment has the label do-not-reconcile, because the copy uses its store.
func TestMaintenanceCopyFencesItsMon(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		cl, objs, _ := runningCluster(t, msgr2Port, "a")
		cl.Spec.Mon.Count = 1
		for _, o := range objs {
			if d, ok := o.(*appsv1.Deployment); ok {
				d.Spec.Replicas = new(int32(0))
			}
		}

		clone := monDeployment("a", corev1.PodSpec{})
		clone.Name += "-maintenance"
		if fenced {
			clone.Labels[names.DoNotReconcileLabel] = "true"
		}

		_, result := observe(t, newStores(t, append(objs, clone)...), cl)
		if written := slices.ContainsFunc(result.Apply, func(o kit.Object) bool { return kit.KindOf(o) == "Deployment" }); written == fenced {
			t.Errorf("with do-not-reconcile = %t, the plan is %s, want a Deployment applied only without that label", fenced, result)
		}
	}
}

func TestMonInMaintenanceIsListedAsOutOfQuorum(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	ceph.StopMon("b")
	for _, o := range objs {
		if d, ok := o.(*appsv1.Deployment); ok && d.Name == spec.Name("b") {
			d.Labels[names.DoNotReconcileLabel] = "true"
			d.Spec.Replicas = new(int32(0))
		}
	}

	_, result := observeWith(t, newStores(t, objs...), cl, ceph)
	listed := slices.ContainsFunc(result.Apply, func(o kit.Object) bool {
		cm, ok := o.(*corev1.ConfigMap)
		return ok && cm.Data["outOfQuorum"] == "b"
	})
	if !listed {
		t.Errorf("the plan is %s, want it to list mon b as out of quorum", result)
	}
}

// The step that reserves an ID has no wait of its own, but the mons must not look ready after it.
func TestNotReadyBetweenSteps(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	cl.Spec.Mon.Count = 5

	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	observed.Rollout = rollout.State{}
	observed.State.Restarting = false
	if result := (&Controller{}).Plan(cl, observed); result.Wait == nil || result.Wait.Reason != "MonsChanging" {
		t.Errorf("with 3 of 5 mons, the plan is %s, want the wait MonsChanging", result)
	}
}

func TestNotReadyWhileAnImageAwaitsAcceptance(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")

	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	observed.Rollout = rollout.State{}
	cl.Spec.CephVersion.Image = "next"
	if result := (&Controller{}).Plan(cl, observed); result.Wait == nil || result.Wait.Reason != "ImageNotAccepted" {
		t.Errorf("the plan is %s, want the wait ImageNotAccepted", result)
	}
}

// Mon c is in quorum but still annotated as out. The wait after that step must not speak of adding or removing a mon.
func TestMonThatIsBackIsNoMembershipChange(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")

	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	observed.updateMon("c", func(m *plan.Mon) { m.OutSince = observed.Now })
	observed.Rollout = rollout.State{}
	observed.State.Restarting = false
	observed.Deployments = nil
	if result := (&Controller{}).Plan(cl, observed); result.Wait == nil || result.Wait.Message != "mon c is back in quorum" {
		t.Errorf("the plan is %s, want the wait \"mon c is back in quorum\"", result)
	}
}

// The mons run 20.2.4. Restarting the only one with an older release would end all I/O.
func TestNoRestartWithAReleaseThatCannotOpenTheStore(t *testing.T) {
	for version, wantRestart := range map[string]bool{"20.2.5-0": true, "18.2.7-0": false} {
		cl, objs, ceph := runningCluster(t, msgr2Port, "a")
		cl.Spec.Mon.Count = 1
		cl.Status.CephVersion.Version = version
		for _, o := range objs {
			if d, ok := o.(*appsv1.Deployment); ok {
				d.Status = appsv1.DeploymentStatus{ObservedGeneration: 9, Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1, AvailableReplicas: 1}
			}
		}

		observed, result := observeWith(t, newStores(t, objs...), cl, ceph)
		restarts := len(observed.Rollout.Plan().Restart) > 0
		refuses := strings.Contains(result.String(), "cannot open their stores")
		if restarts != wantRestart || refuses == wantRestart {
			t.Errorf("with Ceph %s, the plan is %s, want a restart in place of a refusal: %t", version, result, wantRestart)
		}
	}
}
