package nodedaemon

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The full lifecycle, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newWorld(t).World },
		Acts: []kittest.Act{
			{Name: "create", Do: create(cephCluster())},
			{Name: "upgrade", Do: edit(func(cl *cephv1.CephCluster) {
				cl.Spec.CephVersion.Image = newImage
				cl.Status.CephVersion = &cephv1.ClusterVersion{Image: newImage, Version: "20.2.5-0"}
			})},
			{Name: "a node loses its daemons", Do: func(ctx context.Context, w *kittest.World) error {
				return w.Env.Client.Delete(ctx, daemon("n2", "mgr", "a"))
			}},
			{Name: "disable", Do: edit(func(cl *cephv1.CephCluster) { cl.Spec.CrashCollector.Disable = true })},
			{Name: "no metrics", Do: edit(func(cl *cephv1.CephCluster) { cl.Spec.Monitoring.MetricsDisabled = true })},
		},
		Settle: 10 * time.Minute,
	})
	if len(res.Effects) < 10 {
		t.Errorf("got %d effects, want at least 10", len(res.Effects))
	}
}

func TestOneOnEachNodeWithDaemons(t *testing.T) {
	w := after(t, nil, kittest.Act{Name: "create", Do: create(cephCluster())})
	want := map[string]string{
		"rook-ceph-crashcollector-n1": oldImage, "rook-ceph-crashcollector-n2": oldImage,
		"rook-ceph-exporter-n1": oldImage, "rook-ceph-exporter-n2": oldImage,
	}
	if diff := cmp.Diff(want, w.deployments(t)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	var d appsv1.Deployment
	if err := w.c.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "rook-ceph-crashcollector-n1"}, &d); err != nil {
		t.Fatal(err)
	}
	pod := d.Spec.Template.Spec
	if diff := cmp.Diff([]corev1.Toleration{{Key: "mon", Operator: "Exists"}, {Key: "osd", Operator: "Exists"}, podspec.FenceToleration()}, pod.Tolerations); diff != "" {
		t.Errorf("tolerations (-want +got):\n%s", diff)
	}
	if pod.NodeSelector[corev1.LabelHostname] != "host-n1" || *pod.Containers[0].SecurityContext.RunAsUser != 167 {
		t.Errorf("runs on %v as %v, want host-n1 and the image's UID, 167", pod.NodeSelector, *pod.Containers[0].SecurityContext.RunAsUser)
	}
	if diff := cmp.Diff([]string{
		`client.crashmap[mgr:allow profile crash, allow command "crash prune" mon:allow profile crash]`,
		"client.ceph-exportermap[mds:allow r mgr:allow r mon:allow profile ceph-exporter osd:allow r]",
	}, w.users(t.Context())); diff != "" {
		t.Errorf("users (-want +got):\n%s", diff)
	}
}

func TestAnImageWithoutExporterHasNone(t *testing.T) {
	w := after(t, func(w *world) { w.exporter[oldImage] = false }, kittest.Act{Name: "create", Do: create(cephCluster())})
	want := map[string]string{"rook-ceph-crashcollector-n1": oldImage, "rook-ceph-crashcollector-n2": oldImage}
	if diff := cmp.Diff(want, w.deployments(t)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	var svc corev1.ServiceList
	if err := w.c.List(t.Context(), &svc); err != nil || len(svc.Items) > 0 {
		t.Errorf("got %d Services and the error %v, want neither", len(svc.Items), err)
	}
}

// Running daemons are unchanged until the new image has been inspected.
func TestUninspectedImageChangesNothing(t *testing.T) {
	var w *world
	w = after(t, func(x *world) { w = x }, kittest.Act{Name: "create", Do: create(cephCluster())},
		kittest.Act{Name: "upgrade", Do: func(ctx context.Context, k *kittest.World) error {
			w.jobsHang = true
			return edit(func(cl *cephv1.CephCluster) { cl.Status.CephVersion.Image = newImage })(ctx, k)
		}})
	for name, image := range w.deployments(t) {
		if image != oldImage {
			t.Errorf("%s runs %s, want %s", name, image, oldImage)
		}
	}
	if n := len(w.deployments(t)); n != 4 {
		t.Errorf("got %d Deployments, want 4", n)
	}
}

// Node daemons wait for a new cluster, but start eventually even if it never becomes ready.
func TestWaitsForTheCluster(t *testing.T) {
	now := time.Now()
	cl := cephCluster(func(cl *cephv1.CephCluster) {
		cl.Status.ObservedGeneration = 0
		cl.CreationTimestamp = metav1.NewTime(now)
	})
	c := &Controller{}
	p := c.Plan(cl, Observed{Now: now.Add(time.Minute)})
	if p.Wait == nil || p.Wait.Reason != "ClusterStarting" || p.Wait.For != 2*time.Minute || len(p.Create) > 0 {
		t.Errorf("after a minute: %s, want only a wait of two more minutes", p)
	}
	if p = c.Plan(cl, Observed{Now: now.Add(3 * time.Minute)}); len(p.Create) != 1 {
		t.Errorf("after three minutes: %s, want the facts Job to be created", p)
	}
}

// A node that has lost its last daemon keeps its node daemons for a while, and one
// that is gone does not.
func TestIdle(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	cl := cephCluster()
	base := func() Observed {
		s := Observed{Now: now, Facts: &wire.ImageFacts{UID: 167, GID: 167}, FactsImage: oldImage, KeyVersions: map[string]string{spec.CrashSecret: "1"}, Nodes: map[string]*corev1.Node{"n1": node("n1")}}
		s.Cluster.Namespace = ns
		return s
	}
	live := spec.CrashCollector(base().Cluster, spec.Place{Node: "n1", Host: "host-n1"}, "1", podUser())

	// planWith plans the crash collector of n1, which has no Ceph daemon, after a change to the observed state or its Deployment.
	planWith := func(change func(*Observed, *appsv1.Deployment)) kit.Plan {
		s, d := base(), live.DeepCopy()
		change(&s, d)
		s.Crash = map[string]*appsv1.Deployment{d.Name: d}
		set := desiredSets(cl, s)[0]
		for _, daemon := range set.Daemons {
			set.Apply = append(set.Apply, daemon.Recipe.Build())
		}
		return set.Plan
	}
	p := planWith(func(*Observed, *appsv1.Deployment) {})
	if len(p.Apply) != 1 || p.Apply[0].GetAnnotations()[names.IdleSinceAnnotation] != now.UTC().Format(time.RFC3339) || p.Next != idleGrace {
		t.Errorf("at first: %s, next %v, want the idle time recorded, and a reconcile after idleGrace", p, p.Next)
	}
	p = planWith(func(_ *Observed, d *appsv1.Deployment) {
		d.Annotations[names.IdleSinceAnnotation] = now.Add(-idleGrace).UTC().Format(time.RFC3339)
	})
	if !strings.Contains(p.String(), "delete Deployment rook-ceph/rook-ceph-crashcollector-n1") {
		t.Errorf("after idleGrace: %s, want the Deployment deleted", p)
	}

	p = planWith(func(s *Observed, _ *appsv1.Deployment) {
		s.Nodes["n1"].Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	})
	if !strings.Contains(p.String(), "delete Deployment rook-ceph/rook-ceph-crashcollector-n1") {
		t.Errorf("on an unreachable node: %s, want the Deployment deleted", p)
	}

	p = planWith(func(s *Observed, _ *appsv1.Deployment) { s.Nodes = nil })
	if !strings.Contains(p.String(), "delete Deployment rook-ceph/rook-ceph-crashcollector-n1") {
		t.Errorf("without the node: %s, want the Deployment deleted", p)
	}

	p = planWith(func(s *Observed, d *appsv1.Deployment) {
		s.Nodes = nil
		d.Labels["ceph.rook.io/do-not-reconcile"] = "x"
	})
	if strings.Contains(p.String(), "delete Deployment") {
		t.Errorf("with the do-not-reconcile label: %s, want no deletion", p)
	}
}

func TestMonitors(t *testing.T) {
	cl := cephCluster(func(cl *cephv1.CephCluster) { cl.Spec.Monitoring.Enabled = true })
	observed := Observed{Now: time.Now(), Facts: &wire.ImageFacts{UID: 1, GID: 1, Exporter: true}, FactsImage: oldImage, KeyVersions: map[string]string{spec.CrashSecret: "1", spec.ExporterSecret: "1"}}
	observed.Cluster.Namespace = ns
	c := &Controller{}
	if p := c.Plan(cl, observed); p.Wait == nil || p.Wait.Reason != "NoServiceMonitors" || !p.Wait.NeedsPerson() {
		t.Errorf("without the CRD: %s, want the blocked wait NoServiceMonitors", p)
	}

	observed.HasMonitorCRD = true
	if p := c.Plan(cl, observed); p.Wait != nil || !strings.Contains(p.String(), "apply ServiceMonitor rook-ceph/rook-ceph-mgr") || !strings.Contains(p.String(), "apply ServiceMonitor rook-ceph/rook-ceph-exporter") {
		t.Errorf("with the CRD: %s, want both ServiceMonitors applied", p)
	}

	cl.Spec.Monitoring.Enabled = false
	observed.OurMonitors = map[string]bool{spec.MgrMonitor: true}
	if p := c.Plan(cl, observed); !strings.Contains(p.String(), "delete ServiceMonitor rook-ceph/rook-ceph-mgr") || strings.Contains(p.String(), "rook-ceph/rook-ceph-exporter\n") && strings.Contains(p.String(), "delete ServiceMonitor rook-ceph/rook-ceph-exporter") {
		t.Errorf("switched off: %s, want only the operator's own ServiceMonitor deleted", p)
	}
}

func podUser() podspec.User { return podspec.User{} }
