package mon

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Host-path mons are pinned by hostname label. A duplicate or missing label could put the pod on a
// node without its store.
func TestAMonIsNotPinnedByALabelThatTwoNodesHave(t *testing.T) {
	for name, c := range map[string]struct {
		labels      [2]string
		wantRefused string
	}{
		"each its own":  {labels: [2]string{"n1", "n2"}},
		"both the same": {labels: [2]string{"n", "n"}, wantRefused: "n1, n2"},
		"none":          {labels: [2]string{"", "n2"}, wantRefused: "n1"},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := cluster()
			s := newStores(t, objs...)

			for i, n := range []string{"n1", "n2"} {
				node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n, Labels: map[string]string{}}}
				if c.labels[i] != "" {
					node.Labels[corev1.LabelHostname] = c.labels[i]
				}
				if err := s.cache.Create(t.Context(), node); err != nil {
					t.Fatal(err)
				}
			}

			pod := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{
					Namespace: "rook-ceph",
					Name:      spec.CanaryName("a"),
					Labels:    map[string]string{"app": spec.App, "mon": "a", names.MonCanaryLabel: "true"},
				},
				Spec: corev1.PodSpec{NodeName: "n1"},
			}
			if err := s.cache.Create(t.Context(), pod); err != nil {
				t.Fatal(err)
			}

			observed, _ := observe(t, s, cl)
			got := observed.State.Mons["a"].Canary
			if (got.Place == nil) != (c.wantRefused != "") || !strings.Contains(got.Refused, c.wantRefused) {
				t.Errorf("the canary is %+v, want either a place or a refusal that names %q", got, c.wantRefused)
			}
			if a := plan.Next(observed.State); c.wantRefused != "" && a.Kind == plan.Record {
				t.Errorf("the next step is %s, want a refused place not to be recorded", a)
			}
		})
	}
}

// An invalid or future timestamp must be rewritten, or it would prevent failover forever.
func TestInvalidTimestampIsRewritten(t *testing.T) {
	now := kittest.Epoch()
	for name, c := range map[string]struct {
		value string
		want  time.Time
	}{
		"none":             {want: time.Time{}},
		"a time":           {value: now.Add(-time.Hour).UTC().Format(time.RFC3339), want: now.Add(-time.Hour).UTC().Truncate(time.Second)},
		"a bit ahead":      {value: now.Add(10 * time.Second).UTC().Format(time.RFC3339), want: now.Add(10 * time.Second).UTC().Truncate(time.Second)},
		"of a wrong clock": {value: now.AddDate(1, 0, 0).UTC().Format(time.RFC3339), want: time.Time{}},
		"no time":          {value: "yesterday", want: time.Time{}},
	} {
		d := monDeployment("a", corev1.PodSpec{})
		d.Annotations = map[string]string{names.MonOutSinceAnnotation: c.value}
		got := annotationTime(d, names.MonOutSinceAnnotation, now)
		if !got.Equal(c.want) {
			t.Errorf("%s: annotationTime = %v, want %v", name, got, c.want)
		}

		s := plan.State{
			Now:    now,
			Spec:   plan.Spec{Count: 1, OutTimeout: 10 * time.Minute, CheckInterval: time.Second},
			Quorum: true,
			Mons:   map[string]plan.Mon{},
		}
		s.Mons["a"] = plan.Mon{Listed: true, Deployed: true, InMap: true, Created: now.Add(-time.Hour), OutSince: got, Scheduled: true}
		s.List.Mons = map[string]endpoints.Mon{"a": {ID: "a"}}
		s.List.Joined = []string{"a"}
		if a := plan.Next(s); (a.Kind == plan.MarkOut) != c.want.IsZero() {
			t.Errorf("%s: the next step is %s, want MarkOut: %t", name, a, c.want.IsZero())
		}
	}
}

// On a dead node the old pod stays terminating and the new one pending. The mon must still count
// as scheduled.
func TestMonOnDeadNodeCountsAsScheduled(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a", "b", "c")
	s := newStores(t, objs...)

	old := monPod("b", nil, nil)
	next := monPod("b", nil, nil)
	old.Finalizers = []string{"a.b/c"} // it stays, as for a kubelet that is gone
	next.Name = "rook-ceph-mon-b-2"
	next.Spec.NodeName = ""
	never := monPod("c", nil, nil)
	never.Spec.NodeName = ""
	for _, p := range []*corev1.Pod{old, next, never} {
		if err := s.cache.Create(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.cache.Delete(t.Context(), old); err != nil {
		t.Fatal(err)
	}

	observed, _ := observeWith(t, s, cl, ceph)
	if m := observed.State.Mons; !m["b"].Scheduled || m["b"].Ready || m["c"].Scheduled {
		t.Errorf("mon b is %+v and mon c is %+v, want b scheduled but not ready, and c not scheduled", m["b"], m["c"])
	}
}

// The new mon comes into the zone of the one that it replaces.
func TestAReplacementTakesTheZoneThatIsLeft(t *testing.T) {
	now := kittest.Epoch()
	cl := &cephv1.CephCluster{}
	cl.Spec.Mon.Count = 3
	for _, z := range []string{"z1", "z2", "z3"} {
		cl.Spec.Mon.Zones = append(cl.Spec.Mon.Zones, cephv1.MonZoneSpec{Name: z})
	}

	for name, change := range map[string]func(*plan.Mon){
		"it is out for too long": func(m *plan.Mon) {
			m.InQuorum = false
			m.OutSince = now.Add(-time.Hour)
			m.Scheduled = true
		},
		"it is leaving": func(m *plan.Mon) { m.Leaving = true },
	} {
		s := Observed{
			State: plan.State{
				Now:    now,
				Quorum: true,
				Spec:   plan.Spec{Count: 3, OutTimeout: 10 * time.Minute},
				List:   endpoints.Empty(),
				Mons:   map[string]plan.Mon{},
			},
		}
		for i, id := range []string{"a", "b", "c"} {
			m := plan.Mon{Listed: true, Deployed: true, InMap: true, InQuorum: true, Place: &endpoints.Place{Zone: cl.Spec.Mon.Zones[i].Name}}
			if id == "c" {
				change(&m)
			}
			s.State.Mons[id] = m
			s.State.List.Mons[id] = endpoints.Mon{ID: id}
		}

		if got := s.zoneOf(cl, "d"); got != "z3" {
			t.Errorf("%s: mon d gets the zone %s, want z3", name, got)
		}
	}
}

func TestTheAddressOfANode(t *testing.T) {
	node := func(ips ...string) *corev1.Node {
		n := &corev1.Node{}
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: "n1"}}
		for _, ip := range ips {
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip})
		}
		return n
	}
	for _, c := range []struct {
		node *corev1.Node
		v6   bool
		want string
	}{
		{node: node("192.0.2.1", "2001:db8::1"), v6: true, want: "2001:db8::1"},
		{node: node("2001:db8::1", "192.0.2.1"), want: "192.0.2.1"},
		{node: node("2001:db8::1"), want: "2001:db8::1"},
		{node: node("192.0.2.1", "192.0.2.2"), want: "192.0.2.1"},
		{node: node()},
	} {
		if got := spec.NodeIP(c.node, c.v6); got != c.want {
			t.Errorf("NodeIP(%v, IPv6 %t) = %q, want %q", c.node.Status.Addresses, c.v6, got, c.want)
		}
	}
}

// The endpoints publish which mons are out of quorum, except for brief restarts.
func TestEndpointsReportOutOfQuorumMons(t *testing.T) {
	for name, c := range map[string]struct {
		since time.Duration
		want  bool
	}{
		"for long":    {since: 5 * time.Minute, want: true},
		"it restarts": {since: 5 * time.Second},
	} {
		cl, objs, ceph := running(t, "3300", "a", "b", "c")
		ceph.StopMon("b")
		for _, o := range objs {
			if o.GetName() == "rook-ceph-mon-b" && len(o.GetAnnotations()) == 0 {
				o.SetAnnotations(map[string]string{names.MonOutSinceAnnotation: kittest.Epoch().Add(-c.since).UTC().Format(time.RFC3339)})
			}
		}

		_, p := observeWith(t, newStores(t, objs...), cl, ceph)
		out := ""
		for _, o := range p.Apply {
			if cm, ok := o.(*corev1.ConfigMap); ok {
				out = cm.Data["outOfQuorum"]
			}
		}

		if (out == "b") != c.want {
			t.Errorf("%s: outOfQuorum = %q, want mon b in it: %t; the plan is %s", name, out, c.want, p)
		}
	}
}

// A mon is restarted to drop placement constraints only if they make it unschedulable.
func TestAMonIsNotRestartedForAPlacement(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a")
	cl.Spec.Mon.Count = 1
	cl.Spec.Placement = cephv1.PlacementSpec{cephv1.KeyMon: {TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{TopologyKey: "x"}}}}
	for _, o := range objs {
		if cm, ok := o.(*corev1.ConfigMap); ok {
			cm.Data["mapping"] = `{"node":{"a":{"Name":"n1","Hostname":"n1","Address":"192.0.2.1"}}}`
		}
	}

	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	placed := observed.monSpec(cl, "a")
	placed.AsPlaced = true
	d := pods.Stamp(spec.Deployment(observed.Cluster, placed, podspec.UserOf(&cl.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)), observed.Cluster.NodeImage)
	if pods.UpToDate(d, observed.desiredDeployment(cl, "a")) {
		t.Fatal("the placement makes no difference")
	}

	for i, o := range objs {
		if _, ok := o.(*appsv1.Deployment); ok {
			objs[i] = d
		}
	}

	for _, unschedulable := range []bool{false, true} {
		d.ResourceVersion = ""
		s := newStores(t, objs...)
		pod := monPod("a", nil, nil)
		if unschedulable {
			pod.Spec.NodeName = ""
		}
		if err := s.cache.Create(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
		if unschedulable {
			pod.Status.Conditions = []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "none fits"},
			}
			if err := s.cache.Status().Update(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
		}

		observed, _ := observeWith(t, s, cl, ceph)
		if got := !pods.UpToDate(d, observed.desiredDeployment(cl, "a")); got != unschedulable {
			t.Errorf("the Deployment is outdated: %t, want that only if the pod is unschedulable, which is %t", got, unschedulable)
		}
	}
}

func TestMovedTo(t *testing.T) {
	for _, c := range []struct{ internal, annotation, want string }{
		{internal: "192.0.2.1", want: "invalid IP"},
		{internal: "192.0.2.2", want: "192.0.2.2"},
		{internal: "192.0.2.1", annotation: "192.0.2.3", want: "invalid IP"}, // the node still has the old one
		{internal: "192.0.2.2", annotation: "192.0.2.1", want: "invalid IP"},
		{internal: "192.0.2.2", annotation: "192.0.2.3", want: "192.0.2.3"},
		{internal: "2001:db8::1", want: "invalid IP"},
	} {
		n := &corev1.Node{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: c.internal}}}}
		n.Annotations = map[string]string{names.MonIPAnnotation: c.annotation}
		if got := spec.MovedTo(n, netip.MustParseAddr("192.0.2.1")).String(); got != c.want {
			t.Errorf("with the InternalIP %s and the annotation %q, MovedTo = %s, want %s", c.internal, c.annotation, got, c.want)
		}
	}
}

func TestAMovedMonIsWatchedUntilItLeavesTheQuorum(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a")
	observed, before := observeWith(t, newStores(t, objs...), cl, ceph)
	observed.updateMon("a", func(m *plan.Mon) { m.NewNodeAddress = netip.MustParseAddr("192.0.2.9") })
	if after := new(Controller).Plan(cl, observed); after.Next != 5*time.Second || before.Next <= after.Next {
		t.Errorf("the next check is after %v, and without a move after %v; want 5s, and longer without a move", after.Next, before.Next)
	}
}

func TestOneEmptyPVCDoesNotJustifyDeletingAnother(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a")
	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	abandon := plan.Action{Kind: plan.Abandon, IDs: []string{"b", "c"}}
	for _, id := range abandon.IDs {
		observed.updateMon(id, func(m *plan.Mon) { m.Canary.Exists = true })
	}
	observed.State.Quorum = true
	observed.EmptyPVCs["b"] = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: spec.Name("b")}}

	var p kit.Plan
	if err := planStep(cl, observed, abandon, &p); err != nil {
		t.Fatal(err)
	}
	var deleted []string
	for _, obj := range p.Delete {
		if _, isPVC := obj.(*corev1.PersistentVolumeClaim); isPVC {
			deleted = append(deleted, obj.GetName())
		}
	}
	if got := strings.Join(deleted, " "); got != spec.Name("b") {
		t.Errorf("deleted PVCs = %q, want only %q", got, spec.Name("b"))
	}
}

// Without a quorum, a mon that has long had its node and does not run must give it up. A reboot must not look like that.
func TestAMonGetsTimeToStartAfterAReboot(t *testing.T) {
	now := kittest.Epoch()
	scheduled := now.Add(-24 * time.Hour)

	for name, c := range map[string]struct {
		ready       corev1.ConditionStatus
		since, want time.Time
	}{
		"the node was ready before":  {ready: corev1.ConditionTrue, since: scheduled.Add(-time.Hour), want: scheduled},
		"the node has just returned": {ready: corev1.ConditionTrue, since: now, want: now},
		"the node has just died":     {ready: corev1.ConditionUnknown, since: now, want: scheduled},
	} {
		t.Run(name, func(t *testing.T) {
			node := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: c.ready, LastTransitionTime: metav1.NewTime(c.since)}}
			mon := plan.Mon{PodNode: "n1", ScheduledAt: scheduled}

			new(Observed).locateMon("a", &mon, indexNodes([]corev1.Node{node}))

			if !mon.ScheduledAt.Equal(c.want) {
				t.Errorf("the mon has had its node since %s, want %s", mon.ScheduledAt, c.want)
			}
		})
	}
}
