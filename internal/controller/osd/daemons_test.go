package osd

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func deployment(id int, image string) *appsv1.Deployment {
	d := &appsv1.Deployment{}
	d.Name, d.Annotations = spec.Name(id), map[string]string{}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "osd", Image: image}}
	return d
}

func TestNothingStartsWhileCephIsUnreachable(t *testing.T) {
	cl := &cephv1.CephCluster{Namespace: "ns"}
	observed := DaemonObserved{
		Unreachable: errors.New("timed out"),
		Desired:     map[int]*rollout.Recipe{1: {Build: deployment(1, "new").DeepCopy}},
		Decisions:   []plan.Decision{{ID: 1, Action: plan.Create}},
	}

	got := new(Daemons).Plan(cl, observed)
	if len(got.Apply) > 0 || got.Wait == nil || !strings.Contains(got.Wait.Message, "wait for the mons: timed out") {
		t.Errorf("plan = %s, want no writes and a wait for the mons", got)
	}
}

// A manually deleted Deployment leaves its pod on an unreachable node. A second pod would run the
// same OSD while the first may still be writing.
func TestLingeringPodBlocksStart(t *testing.T) {
	pod := func(name, id string) *corev1.Pod {
		return &corev1.Pod{
			Namespace: "ns", Name: name, Labels: map[string]string{"app": spec.App, names.OSDIDLabel: id},
			Spec: corev1.PodSpec{NodeName: "lost"},
		}
	}

	// osd.0 runs. osd.1 and osd.2 are to be created, but the old pod of osd.1 still exists.
	cl := &cephv1.CephCluster{Namespace: "ns"}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "new", Version: "20.2.4-0"}
	observed := DaemonObserved{
		Deployments: map[int]*appsv1.Deployment{0: deployment(0, "new")},
		OSDs:        inventory.Rows{1: {Ceph: inventory.State{Exists: true, UUID: "v"}}, 2: {Ceph: inventory.State{Exists: true, UUID: "w"}}},
		Desired:     map[int]*rollout.Recipe{1: {Build: deployment(1, "new").DeepCopy}, 2: {Build: deployment(2, "new").DeepCopy}},
		Decisions:   []plan.Decision{{ID: 1, Action: plan.Create}, {ID: 2, Action: plan.Create}},
	}

	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	store, err := kittest.NewStore(scheme, pod("runs", "0"), pod("stuck", "1"))
	if err != nil {
		t.Fatal(err)
	}

	c := &Daemons{Live: store.Client()}
	if err := c.findLeftoverPods(t.Context(), cl, &observed); err != nil {
		t.Fatal(err)
	}

	p := planRollout(t, cl, nil, observed)
	if len(p.Apply) != 1 || p.Apply[0].GetName() != spec.Name(2) {
		t.Errorf("applied %v, want only the Deployment of osd.2", p.Apply)
	}
	if p.Wait == nil || p.Wait.Subject != "osd.1" || !strings.Contains(p.Wait.Message, "stuck on node lost") {
		t.Errorf("wait = %+v, want one for osd.1 that names pod stuck on node lost", p.Wait)
	}
}

// If only the do-not-reconcile label remains of a replacement, the wait for the unbooted OSD must
// name that label.
func TestSkipLabelReportedAsBlocker(t *testing.T) {
	madeFor := func(uuid string) reports.Record { return reports.Record{UUID: uuid} }
	skipped := inventory.Workload{Record: madeFor("old"), Skipped: true}
	for _, tc := range []struct {
		name     string
		workload inventory.Workload
		inCeph   inventory.State
		want     string
	}{
		{
			name:     "the label is on the Deployment of the old disk",
			workload: skipped,
			inCeph:   inventory.State{Exists: true, UUID: "new"},
			want:     "waiting for osd.0 to come up; osd.0 is not reconciled because its Deployment has the label ceph.rook.io/do-not-reconcile, and is for uuid old, which is new now: remove the label to rebuild the Deployment for the new disk",
		},
		{
			name:     "the label is on the Deployment of the current disk",
			workload: skipped,
			inCeph:   inventory.State{Exists: true, UUID: "old"},
			want:     "waiting for osd.0 to come up; osd.0 is not reconciled because its Deployment has the label ceph.rook.io/do-not-reconcile",
		},
		{
			name:     "there is no label",
			workload: inventory.Workload{Record: madeFor("new")},
			inCeph:   inventory.State{Exists: true, UUID: "new"},
			want:     "waiting for osd.0 to come up",
		},
		{name: "the OSD has booted before", workload: skipped, inCeph: inventory.State{Exists: true, UUID: "new", Booted: true}, want: ""},
	} {
		observed := DaemonObserved{
			OSDs:      inventory.Rows{0: {Ceph: tc.inCeph, Workload: tc.workload}},
			Decisions: []plan.Decision{{ID: 0, Action: plan.Leave}},
		}

		got := ""
		if w := awaitFirstBoot(observed); w != nil {
			got = w.Message
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
