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
		// labels are the hostname labels of the nodes n1 and n2. The canary is on n1.
		labels      [2]string
		wantRefused string
	}{
		"unique labels":   {labels: [2]string{"n1", "n2"}},
		"the same label":  {labels: [2]string{"n", "n"}, wantRefused: "n1, n2"},
		"a missing label": {labels: [2]string{"", "n2"}, wantRefused: "n1"},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := bootstrappedCluster()
			s := newStores(t, objs...)

			for i, n := range []string{"n1", "n2"} {
				node := &corev1.Node{Name: n, Labels: map[string]string{}}
				if c.labels[i] != "" {
					node.Labels[corev1.LabelHostname] = c.labels[i]
				}
				if err := s.cache.Create(t.Context(), node); err != nil {
					t.Fatal(err)
				}
			}

			pod := &corev1.Pod{
				Namespace: "rook-ceph",
				Name:      spec.CanaryName("a"),
				Labels:    map[string]string{"app": spec.App, "mon": "a", names.MonCanaryLabel: "true"},
				Spec:      corev1.PodSpec{NodeName: "n1"},
			}
			if err := s.cache.Create(t.Context(), pod); err != nil {
				t.Fatal(err)
			}

			observed, _ := observe(t, s, cl)
			got := observed.State.Mons["a"].Canary
			if (got.Place == nil) != (c.wantRefused != "") || !strings.Contains(got.Refused, c.wantRefused) {
				t.Errorf("the canary is %+v, want either a place or a refusal that names %q", got, c.wantRefused)
			}
			if next := plan.Next(observed.State); c.wantRefused != "" && next.Kind == plan.Record {
				t.Errorf("the next step is %s, want a refused place not to be recorded", next)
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
		"no annotation": {want: time.Time{}},
		"an hour ago":   {value: now.Add(-time.Hour).UTC().Format(time.RFC3339), want: now.Add(-time.Hour).UTC().Truncate(time.Second)},
		"a bit ahead":   {value: now.Add(10 * time.Second).UTC().Format(time.RFC3339), want: now.Add(10 * time.Second).UTC().Truncate(time.Second)},
		"a year ahead":  {value: now.AddDate(1, 0, 0).UTC().Format(time.RFC3339), want: time.Time{}},
		"not a time":    {value: "yesterday", want: time.Time{}},
	} {
		deployment := monDeployment("a", corev1.PodSpec{})
		deployment.Annotations = map[string]string{names.MonOutSinceAnnotation: c.value}
		got := annotationTime(deployment, names.MonOutSinceAnnotation, now)
		if !got.Equal(c.want) {
			t.Errorf("%s: annotationTime = %v, want %v", name, got, c.want)
		}

		state := plan.State{
			Now:    now,
			Spec:   plan.Spec{Count: 1, OutTimeout: 10 * time.Minute, CheckInterval: time.Second},
			Quorum: true,
			Mons:   map[string]plan.Mon{},
		}
		state.Mons["a"] = plan.Mon{Listed: true, Deployed: true, InMap: true, Created: now.Add(-time.Hour), OutSince: got, Scheduled: true}
		state.List.Mons = map[string]endpoints.Mon{"a": {ID: "a"}}
		state.List.Joined = []string{"a"}
		if next := plan.Next(state); (next.Kind == plan.MarkOut) != c.want.IsZero() {
			t.Errorf("%s: the next step is %s, want MarkOut: %t", name, next, c.want.IsZero())
		}
	}
}

// On a dead node the old pod stays terminating and the new one pending. The mon must still count
// as scheduled.
func TestMonOnDeadNodeCountsAsScheduled(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	s := newStores(t, objs...)

	terminating := monPod("b")
	pending := monPod("b")
	terminating.Finalizers = []string{"a.b/c"} // it stays, as for a kubelet that is gone
	pending.Name = "rook-ceph-mon-b-2"
	pending.Spec.NodeName = ""
	neverScheduled := monPod("c")
	neverScheduled.Spec.NodeName = ""
	for _, pod := range []*corev1.Pod{terminating, pending, neverScheduled} {
		if err := s.cache.Create(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.cache.Delete(t.Context(), terminating); err != nil {
		t.Fatal(err)
	}

	observed, _ := observeWith(t, s, cl, ceph)
	if m := observed.State.Mons; !m["b"].Scheduled || m["b"].Ready || m["c"].Scheduled {
		t.Errorf("mon b is %+v and mon c is %+v, want b scheduled but not ready, and c not scheduled", m["b"], m["c"])
	}
}

func TestCanaryIsNotStaleWhileItsMoveWaits(t *testing.T) {
	hash := func(replaces string) string {
		mon := spec.Mon{ID: "d", ZoneLabel: corev1.LabelTopologyZone, Replaces: replaces}
		return canaryPod(podspec.Cluster{Namespace: "ns"}, mon, podspec.User{}).Annotations[names.TemplateHashAnnotation]
	}
	if moving, waiting := hash("a"), hash(""); moving != waiting {
		t.Errorf("the hash is %s during the move and %s while it waits, want the same", moving, waiting)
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
		observed := Observed{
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
			observed.State.Mons[id] = m
			observed.State.List.Mons[id] = endpoints.Mon{ID: id}
		}

		if got := observed.zoneOf(cl, "d"); got != "z3" {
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
		cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
		ceph.StopMon("b")
		for _, o := range objs {
			if o.GetName() == "rook-ceph-mon-b" && len(o.GetAnnotations()) == 0 {
				o.SetAnnotations(map[string]string{names.MonOutSinceAnnotation: kittest.Epoch().Add(-c.since).UTC().Format(time.RFC3339)})
			}
		}

		_, result := observeWith(t, newStores(t, objs...), cl, ceph)
		outOfQuorum := ""
		for _, o := range result.Apply {
			if cm, ok := o.(*corev1.ConfigMap); ok {
				outOfQuorum = cm.Data["outOfQuorum"]
			}
		}

		if (outOfQuorum == "b") != c.want {
			t.Errorf("%s: outOfQuorum = %q, want mon b in it: %t; the plan is %s", name, outOfQuorum, c.want, result)
		}
	}
}

// A mon is restarted to drop placement constraints only if they make it unschedulable.
func TestAMonIsNotRestartedForAPlacement(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a")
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
	deployment := pods.Stamp(spec.Deployment(observed.Cluster, placed, podspec.UserOf(&cl.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)), observed.Cluster.NodeImage)
	if pods.UpToDate(deployment, observed.desiredDeployment(cl, "a")) {
		t.Fatal("the Deployment with the full placement is up to date, want it to differ, or the test shows nothing")
	}

	for i, o := range objs {
		if _, ok := o.(*appsv1.Deployment); ok {
			objs[i] = deployment
		}
	}

	for _, unschedulable := range []bool{false, true} {
		deployment.ResourceVersion = ""
		s := newStores(t, objs...)
		pod := monPod("a")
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
		if got := !pods.UpToDate(deployment, observed.desiredDeployment(cl, "a")); got != unschedulable {
			t.Errorf("the Deployment is outdated: %t, want that only if the pod is unschedulable, which is %t", got, unschedulable)
		}
	}
}

// The mon has the address 192.0.2.1. Each case gives its node an InternalIP, and perhaps the annotation with the mon's address.
func TestMovedTo(t *testing.T) {
	const notMoved = "invalid IP" // the text of the zero netip.Addr
	for _, c := range []struct{ internal, annotation, want string }{
		{internal: "192.0.2.1", want: notMoved},
		{internal: "192.0.2.2", want: "192.0.2.2"},
		{internal: "192.0.2.1", annotation: "192.0.2.3", want: notMoved}, // the node still has the old one
		{internal: "192.0.2.2", annotation: "192.0.2.1", want: notMoved},
		{internal: "192.0.2.2", annotation: "192.0.2.3", want: "192.0.2.3"},
		{internal: "2001:db8::1", want: notMoved},
	} {
		n := &corev1.Node{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: c.internal}}}}
		n.Annotations = map[string]string{names.MonIPAnnotation: c.annotation}
		if got := spec.MovedTo(n, netip.MustParseAddr("192.0.2.1")).String(); got != c.want {
			t.Errorf("with the InternalIP %s and the annotation %q, MovedTo = %s, want %s", c.internal, c.annotation, got, c.want)
		}
	}
}

// A mon whose node has a new address is about to leave the quorum, and the controller must notice that soon.
func TestAMovedMonIsWatchedUntilItLeavesTheQuorum(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a")
	observed, before := observeWith(t, newStores(t, objs...), cl, ceph)
	observed.updateMon("a", func(m *plan.Mon) { m.NewNodeAddress = netip.MustParseAddr("192.0.2.9") })
	if after := new(Controller).Plan(cl, observed); after.Next != 5*time.Second || before.Next <= after.Next {
		t.Errorf("the next check is after %v, and without a move after %v; want 5s, and longer without a move", after.Next, before.Next)
	}
}

// Mons b and c are abandoned together, and the spec has no volumeClaimTemplate. Only the PVC of mon b is known to be empty.
func TestOneEmptyPVCDoesNotJustifyDeletingAnother(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a")
	observed, _ := observeWith(t, newStores(t, objs...), cl, ceph)
	abandon := plan.Action{Kind: plan.Abandon, IDs: []string{"b", "c"}}
	for _, id := range abandon.IDs {
		observed.updateMon(id, func(m *plan.Mon) { m.Canary.Exists = true })
	}
	observed.State.Quorum = true
	observed.EmptyPVCs["b"] = &corev1.PersistentVolumeClaim{Name: spec.Name("b")}

	var result kit.Plan
	if err := planStep(cl, observed, abandon, &result); err != nil {
		t.Fatal(err)
	}
	var deleted []string
	for _, obj := range result.Delete {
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
			node := corev1.Node{Name: "n1"}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: c.ready, LastTransitionTime: metav1.NewTime(c.since)}}
			mon := plan.Mon{PodNode: "n1", ScheduledAt: scheduled}

			new(Observed).locateMon("a", &mon, indexNodes([]corev1.Node{node}))

			if !mon.ScheduledAt.Equal(c.want) {
				t.Errorf("the mon has had its node since %s, want %s", mon.ScheduledAt, c.want)
			}
		})
	}
}
