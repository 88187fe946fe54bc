package osd

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit/kittest"
	"github.com/castellan-storage/castellan/internal/node/prepare"
	"github.com/castellan-storage/castellan/internal/podspec"
)

func deployment(id int, image string) *appsv1.Deployment {
	d := &appsv1.Deployment{}
	d.Name, d.Annotations = spec.Name(id), map[string]string{}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "osd", Image: image}}
	return d
}

// While mons and mgrs are not upgraded, no OSD gets the new version: not one that is
// down, and not a new one.
func TestOSDsWaitForUpgradeGate(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "new", Version: "20.2.4-0"}
	observed := func(gate string) DaemonObserved {
		return DaemonObserved{
			Cluster: podspec.Cluster{CephImage: "new"}, Gate: gate, StartGate: gate,
			State:   plan.State{MapRead: true, Known: map[int]plan.Known{0: {UUID: "u"}, 1: {UUID: "v"}}, Live: map[int]plan.Live{0: {UUID: "u"}}},
			Live:    map[int]*appsv1.Deployment{0: deployment(0, "old")},
			Desired: map[int]*appsv1.Deployment{0: deployment(0, "new"), 1: deployment(1, "new")},
			Decisions: []plan.Decision{
				{ID: 0, Action: plan.Keep}, {ID: 1, Action: plan.Create},
			},
			Outdated: []int{0}, Down: []int{0}, Roll: plan.Rolling{Left: 1},
		}
	}
	c := &Daemons{}
	p := c.Plan(cl, observed("1 mon at 19.2.3"))
	if len(p.Apply) != 0 || len(p.Do) != 0 || p.Wait == nil || p.Wait.Reason != "UpgradeOrder" {
		t.Errorf("closed gate: %d applied, %d done, %+v", len(p.Apply), len(p.Do), p.Wait)
	}
	p = c.Plan(cl, observed(""))
	if len(p.Apply) != 2 {
		t.Fatalf("open gate: %d applied", len(p.Apply))
	}
	for _, o := range p.Apply {
		if o.GetAnnotations()[spec.UpdatedAnnotation] != "" {
			t.Errorf("%s was not stopped by an update, and the others would wait for it", o.GetName())
		}
	}
}

// The updated annotation is read from the Deployment and kept until the OSD is up again.
func TestUpdatedAnnotationKeptUntilOSDIsUp(t *testing.T) {
	at := time.Unix(1790000000, 0)
	d := deployment(0, "i")
	d.Annotations[spec.UpdatedAnnotation] = at.UTC().Format(time.RFC3339)
	d.Status.Conditions = []appsv1.DeploymentCondition{
		{Type: appsv1.DeploymentAvailable, Reason: "MinimumReplicasUnavailable", LastUpdateTime: metav1.NewTime(at.Add(time.Hour))},
		{Type: appsv1.DeploymentProgressing, Reason: rolledOut, LastUpdateTime: metav1.NewTime(at)},
	}
	if l := liveOf(d); !l.Updated.Equal(at) || !l.FirstReady.Equal(at) {
		t.Errorf("%+v", l)
	}
	for _, up := range []bool{false, true} {
		d.Status.ReadyReplicas = 1
		observed := DaemonObserved{
			Cluster: podspec.Cluster{Namespace: "ns", FSID: "f", CephImage: "i", NodeImage: "n"},
			Live:    map[int]*appsv1.Deployment{0: d}, Desired: map[int]*appsv1.Deployment{},
			State:     plan.State{MapRead: true, Known: map[int]plan.Known{0: {UUID: "u", Up: up}}, Live: map[int]plan.Live{0: liveOf(d)}},
			Decisions: []plan.Decision{{ID: 0, Action: plan.Keep, Record: plan.Record{Result: prepare.Result{ID: 0, UUID: "u", Mode: "raw"}, Node: "n1", Host: "n1"}}},
		}
		observed.build(&cephv1.CephCluster{})
		if observed.Desired[0] == nil {
			t.Fatal(observed.Problems)
		}
		if marked := observed.Desired[0].Annotations[spec.UpdatedAnnotation] != ""; marked == up {
			t.Errorf("up %v: marked %v", up, marked)
		}
	}
}

// A manually deleted Deployment leaves its pod on an unreachable node. A second pod would run the
// same OSD while the first may still be writing.
func TestLingeringPodBlocksStart(t *testing.T) {
	pod := func(name, id string) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, Labels: map[string]string{"app": spec.App, spec.IDLabel: id}},
			Spec:       corev1.PodSpec{NodeName: "lost"},
		}
	}
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "new", Version: "20.2.4-0"}
	observed := DaemonObserved{
		Live:      map[int]*appsv1.Deployment{0: deployment(0, "new")},
		State:     plan.State{MapRead: true, Known: map[int]plan.Known{1: {UUID: "v"}, 2: {UUID: "w"}}},
		Desired:   map[int]*appsv1.Deployment{1: deployment(1, "new"), 2: deployment(2, "new")},
		Decisions: []plan.Decision{{ID: 1, Action: plan.Create}, {ID: 2, Action: plan.Create}},
	}
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	store, err := kittest.NewStore(scheme, pod("runs", "0"), pod("stuck", "1"))
	if err != nil {
		t.Fatal(err)
	}
	c := &Daemons{Reader: access.Reader{Live: store.Client()}}
	if err := c.lingering(t.Context(), cl, &observed); err != nil {
		t.Fatal(err)
	}
	p := c.Plan(cl, observed)
	if len(p.Apply) != 1 || p.Apply[0].GetName() != spec.Name(2) {
		t.Errorf("started: %v", p.Apply)
	}
	if p.Wait == nil || p.Wait.Object != "osd.1" || !strings.Contains(p.Wait.Message, "stuck on node lost") {
		t.Errorf("wait %+v", p.Wait)
	}
}

// If only the do-not-reconcile label remains of a replacement, the wait for the unbooted OSD must
// name that label.
func TestSkipLabelReportedAsBlocker(t *testing.T) {
	live := plan.Live{UUID: "old", Skipped: true}
	for _, tc := range []struct {
		name  string
		live  plan.Live
		known plan.Known
		want  string
	}{
		{"left over", live, plan.Known{UUID: "new"}, "osd.0 are not up yet; osd.0 is not reconciled because its Deployment has the label ceph.rook.io/do-not-reconcile, and is for uuid old, which is new now: remove the label to rebuild the Deployment for the new disk"},
		{"of the same disk", live, plan.Known{UUID: "old"}, "osd.0 are not up yet; osd.0 is not reconciled because its Deployment has the label ceph.rook.io/do-not-reconcile"},
		{"none", plan.Live{UUID: "new"}, plan.Known{UUID: "new"}, "osd.0 are not up yet"},
		{"has run", live, plan.Known{UUID: "new", Booted: true}, ""},
	} {
		observed := DaemonObserved{
			State:     plan.State{MapRead: true, Known: map[int]plan.Known{0: tc.known}, Live: map[int]plan.Live{0: tc.live}},
			Decisions: []plan.Decision{{ID: 0, Action: plan.Leave}},
		}
		got := ""
		if w := starting(observed); w != nil {
			got = w.Message
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
