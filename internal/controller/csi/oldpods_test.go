package csi

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The node plugin's DaemonSet is gone, but one of its pods remains. The new DaemonSet waits only if that pod will end
// soon.
func TestNodePluginWaitsForThePodsOfADeletedOne(t *testing.T) {
	driver := &csiv1.Driver{Namespace: "ns", Name: "rbd.csi.ceph.com"}
	for name, tc := range map[string]struct {
		// owned gives the pod an owner reference, and deleted makes it terminating.
		owned, deleted bool
		// after is the time between the pod's deletion and the reconcile.
		after    time.Duration
		wantWait bool
	}{
		"not collected yet": {owned: true, wantWait: true},
		"terminating":       {deleted: true, wantWait: true},
		"on a lost node":    {owned: true, deleted: true, after: time.Minute},
		"orphaned":          {},
	} {
		pod := &corev1.Pod{
			Namespace: "ns", Name: "old", Labels: map[string]string{"app": driver.Name + "-nodeplugin"}, Finalizers: []string{"example.com/hold"}}
		if tc.owned {
			pod.OwnerReferences = []metav1.OwnerReference{{Kind: "DaemonSet", Name: "deleted", UID: "u"}}
		}
		api, err := kittest.NewStore(scheme.Scheme, pod)
		api.Clock(kittest.Epoch)
		if err == nil && tc.deleted {
			err = api.Client().Delete(t.Context(), pod)
		}
		if err != nil {
			t.Fatal(err)
		}

		ctl := &driverController{live: api.Client()}
		state := driverState{nodeCount: 3, opt: Options{OperatorImage: "castellan"}}
		if err := ctl.observeOldPods(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().Add(tc.after)}), driver, &state); err != nil {
			t.Fatal(err)
		}

		plan := ctl.Plan(driver, state)
		waits := !slices.ContainsFunc(plan.Apply, func(o kit.Object) bool { return kit.KindOf(o) == "DaemonSet" })
		if waits != tc.wantWait {
			t.Errorf("%s: the plan is %s, want it to wait before applying the DaemonSet: %t", name, plan, tc.wantWait)
		}
	}
}
