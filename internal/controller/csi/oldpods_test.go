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

func TestNodePluginWaitsForThePodsOfADeletedOne(t *testing.T) {
	d := &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "rbd.csi.ceph.com"}}
	for name, c := range map[string]struct {
		owned, deleted bool
		after          time.Duration
		wantWait       bool
	}{
		"not collected yet": {owned: true, wantWait: true},
		"terminating":       {deleted: true, wantWait: true},
		"on a lost node":    {owned: true, deleted: true, after: time.Minute},
		"orphaned":          {},
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "old", Labels: map[string]string{"app": d.Name + "-nodeplugin"}, Finalizers: []string{"example.com/hold"},
		}}
		if c.owned {
			pod.OwnerReferences = []metav1.OwnerReference{{Kind: "DaemonSet", Name: "deleted", UID: "u"}}
		}
		api, err := kittest.NewStore(scheme.Scheme, pod)
		api.Clock(kittest.Epoch)
		if err == nil && c.deleted {
			err = api.Client().Delete(t.Context(), pod)
		}
		if err != nil {
			t.Fatal(err)
		}

		ctl := &driverController{live: api.Client()}
		s := driverState{nodeCount: 3, opt: Options{OperatorImage: "castellan"}}
		if err := ctl.observeOldPods(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch().Add(c.after)}), d, &s); err != nil {
			t.Fatal(err)
		}
		if p := ctl.Plan(d, s); c.wantWait == slices.ContainsFunc(p.Apply, func(o kit.Object) bool { return kit.KindOf(o) == "DaemonSet" }) {
			t.Errorf("%s: the plan is %s, want it to wait before applying the DaemonSet: %t", name, p, c.wantWait)
		}
	}
}
