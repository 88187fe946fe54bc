package mgr

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func podOf(id, node string) corev1.Pod {
	p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "mgr-" + id, UID: "u", Labels: map[string]string{"mgr": id}}, Spec: corev1.PodSpec{NodeName: node}}
	if node == "" {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/1 nodes are available"}}
	}
	return p
}

// An unschedulable standby is reported and blocks nothing.
func TestUnschedulableStandbyDoesNotBlock(t *testing.T) {
	for node, want := range map[string]bool{"": true, "n2": false} {
		observed := Observed{Stat: mgr.Stat{Active: "a"}, Mgrs: daemons.State{
			Deployments: map[string]*appsv1.Deployment{"a": deployment("a", 1), "b": deployment("b", 0)},
			Pods:        map[string][]corev1.Pod{"a": {podOf("a", "n1")}, "b": {podOf("b", node)}},
		}}
		if ids := expectedMgrs(observed); slices.Contains(ids, "b") == want {
			t.Errorf("mgr b on node %q: the budget waits for %v", node, ids)
		}
		if c := unschedulableCondition(observed, 2); (c.Status == metav1.ConditionTrue) != (node == "") || node == "" && !strings.Contains(c.Message, "mgr b: 0/1 nodes") {
			t.Errorf("mgr b on node %q: %+v", node, c)
		}
	}
}

func TestAStoppedMgrHandsOver(t *testing.T) {
	running, pending := corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning}}, corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodPending}}
	stopping := running
	stopping.DeletionTimestamp = &metav1.Time{}
	for name, tc := range map[string]struct {
		active, other []corev1.Pod
		standbys      int
		want          bool
	}{
		"its pod is stopping":           {[]corev1.Pod{stopping}, []corev1.Pod{running}, 1, true},
		"its next pod has yet to start": {[]corev1.Pod{pending}, []corev1.Pod{running}, 1, true},
		"it runs":                       {[]corev1.Pod{running}, []corev1.Pod{running}, 1, false},
		"its next pod runs":             {[]corev1.Pod{stopping, running}, []corev1.Pod{running}, 1, false},
		"it has no known pod":           {nil, []corev1.Pod{running}, 1, false},
		"Ceph has no standby":           {[]corev1.Pod{stopping}, []corev1.Pod{running}, 0, false},
		"the standby is stopping too":   {[]corev1.Pod{stopping}, []corev1.Pod{stopping}, 1, false},
	} {
		got := mustHandOver(Observed{
			Stat: mgr.Stat{Active: "a", NumStandby: tc.standbys}, Mgrs: daemons.State{Pods: map[string][]corev1.Pod{"a": tc.active, "b": tc.other}},
		})
		if got != tc.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// The standby takes over once, wherever the operator crashes. Until then, no command goes to the stopped mgr.
func TestHandOverSurvivesCrashes(t *testing.T) {
	var f *dashboardFixture
	world := func(t testing.TB) *kittest.World {
		f = newDashboardFixture(t)
		f.ceph.BootMgr("b")
		return f.World
	}
	evict := kittest.Act{Name: "evict mgr.a", Do: func(ctx context.Context, _ *kittest.World) error {
		f.ceph.StopMgr("a")
		f.ceph.OnCommand(func(to ceph.Target, cmd ceph.Command) {
			if cmd.Prefix == "mgr fail" {
				f.ceph.OnCommand(nil)
			} else if to == ceph.ToMgr {
				t.Errorf("%q waits for the stopped mgr", cmd.Prefix)
			}
		})
		var errs []error
		for id, phase := range map[string]corev1.PodPhase{"a": corev1.PodPending, "b": corev1.PodRunning} {
			p := podOf(id, "n1")
			p.Namespace, p.UID, p.Labels = ns, "", map[string]string{"app": "rook-ceph-mgr", "mgr": id, names.OwnedLabel: "true"}
			errs = append(errs, f.c.Create(ctx, &p))
			p.Status.Phase = phase
			errs = append(errs, f.c.Status().Update(ctx, &p))
		}
		return errors.Join(errs...)
	}}
	check := kittest.Act{Name: "mgr.b is active", ReadOnly: true, Do: func(ctx context.Context, _ *kittest.World) error {
		var pod corev1.Pod
		err := f.c.Get(ctx, kit.Key{Namespace: ns, Name: "mgr-b"}, &pod)
		if stat, _ := mgr.New(f.ceph).Stat(ctx); stat.Active != "b" || pod.Labels[names.MgrRoleLabel] != "active" {
			return fmt.Errorf("the mgrs are %+v, and the pod of mgr.b the labels %v", stat, pod.Labels)
		}
		return err
	}}
	two := kittest.Act{Name: "two mgrs", Setup: true, Do: change(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count, cl.Spec.Dashboard.Enabled = 2, true })}
	kittest.Run(t, kittest.Scenario{World: world, Acts: []kittest.Act{two, evict, check}})
}

func TestScalingDownRemovesTheUser(t *testing.T) {
	var f *dashboardFixture
	scale := func(count int) kittest.Act {
		return kittest.Act{Name: fmt.Sprint("scale to ", count), Do: change(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = count })}
	}
	standby := func(want bool) kittest.Act {
		return kittest.Act{Name: fmt.Sprint("mgr.b exists: ", want), ReadOnly: true, Do: func(ctx context.Context, _ *kittest.World) error {
			secret, err := kube.Get(ctx, f.c, kit.Key{Namespace: ns, Name: "rook-ceph-mgr-b-keyring"}, &corev1.Secret{})
			if user := f.ceph.Key("mgr.b") != ""; user != want || secret != want || f.ceph.Key("mgr.a") == "" {
				return fmt.Errorf("it has a user: %v, and a Secret: %v", user, secret)
			}
			return err
		}}
	}
	world := func(t testing.TB) *kittest.World {
		f = newDashboardFixture(t)
		return f.World
	}
	s := kittest.Scenario{World: world, Acts: []kittest.Act{scale(2), standby(true), scale(1), standby(false)}}
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// A rejected module does not affect the others.
func TestAReservedModuleIsRefusedAlone(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "dashboard", Enabled: true}, {Name: "stats", Enabled: true}, {Name: "rook", Enabled: true}}
	want := desiredModules(cl)
	if !want["stats"] || want["rook"] || want["dashboard"] {
		t.Error(want)
	}
}
