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

// podOf returns the pod of a mgr. With the node "", the pod is unschedulable.
func podOf(id, node string) corev1.Pod {
	p := corev1.Pod{Namespace: "ns", Name: "mgr-" + id, UID: "u", Labels: map[string]string{"mgr": id}, Spec: corev1.PodSpec{NodeName: node}}
	if node == "" {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/1 nodes are available"}}
	}
	return p
}

// An unschedulable standby is reported and blocks nothing.
func TestUnschedulableStandbyDoesNotBlock(t *testing.T) {
	for node, unschedulable := range map[string]bool{"": true, "n2": false} {
		observed := Observed{Stat: mgr.Stat{Active: "a"}, Mgrs: daemons.State{
			Deployments: map[string]*appsv1.Deployment{"a": deployment("a", 1), "b": deployment("b", 0)},
			Pods:        map[string][]corev1.Pod{"a": {podOf("a", "n1")}, "b": {podOf("b", node)}},
		}}
		if ids := expectedMgrs(observed); slices.Contains(ids, "b") == unschedulable {
			t.Errorf("mgr b on node %q: expectedMgrs = %v, want b among them only if it has a node", node, ids)
		}
		if c := unschedulableCondition(observed, 2); (c.Status == metav1.ConditionTrue) != (node == "") || node == "" && !strings.Contains(c.Message, "mgr b: 0/1 nodes") {
			t.Errorf("mgr b on node %q: condition = %+v, want True with the scheduler's message only without a node", node, c)
		}
	}
}

// In the names of the cases, "it" is the active mgr. active are its pods, and other are those of the second mgr.
func TestAStoppedMgrHandsOver(t *testing.T) {
	running, pending := corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning}}, corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodPending}}
	stopping := running
	stopping.DeletionTimestamp = &metav1.Time{}
	for name, tc := range map[string]struct {
		active, other []corev1.Pod
		standbys      int
		want          bool
	}{
		"its pod is stopping":           {active: []corev1.Pod{stopping}, other: []corev1.Pod{running}, standbys: 1, want: true},
		"its next pod has yet to start": {active: []corev1.Pod{pending}, other: []corev1.Pod{running}, standbys: 1, want: true},
		"it runs":                       {active: []corev1.Pod{running}, other: []corev1.Pod{running}, standbys: 1, want: false},
		"its next pod runs":             {active: []corev1.Pod{stopping, running}, other: []corev1.Pod{running}, standbys: 1, want: false},
		"it has no known pod":           {other: []corev1.Pod{running}, standbys: 1, want: false},
		"Ceph has no standby":           {active: []corev1.Pod{stopping}, other: []corev1.Pod{running}, standbys: 0, want: false},
		"the standby is stopping too":   {active: []corev1.Pod{stopping}, other: []corev1.Pod{stopping}, standbys: 1, want: false},
	} {
		got := mustHandOver(Observed{
			Stat: mgr.Stat{Active: "a", NumStandby: tc.standbys}, Mgrs: daemons.State{Pods: map[string][]corev1.Pod{"a": tc.active, "b": tc.other}},
		})
		if got != tc.want {
			t.Errorf("%s: mustHandOver = %v, want %v", name, got, tc.want)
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

		// Until "mgr fail", any command for the active mgr is an error.
		f.ceph.OnCommand(func(to ceph.Target, cmd ceph.Command) {
			if cmd.Prefix == "mgr fail" {
				f.ceph.OnCommand(nil)
			} else if to == ceph.ToMgr {
				t.Errorf("%q waits for the stopped mgr", cmd.Prefix)
			}
		})

		// The replacement pod of mgr.a is pending, and the pod of mgr.b runs.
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
			return fmt.Errorf("the mgrs are %+v, and the pod of mgr.b has the labels %v, want b to be active in both", stat, pod.Labels)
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
				return fmt.Errorf("mgr.b has a user: %v, and a Secret: %v, want %v for both, and mgr.a to keep its user", user, secret, want)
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
	modules := desiredModules(cl)
	if !modules["stats"] || modules["rook"] || modules["dashboard"] {
		t.Errorf("desiredModules = %v, want stats on, and rook and dashboard off", modules)
	}
}
