package mon

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// monPod returns a mon pod with the given current and last init container states.
func monPod(id string, now, last *corev1.ContainerStateTerminated) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id + "-1", Labels: map[string]string{"app": "rook-ceph-mon", "mon": id}},
		Spec:       corev1.PodSpec{NodeName: "n-" + id},
		Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{Name: "copy-castellan-node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}},
			{Name: "init-mon-fs", State: corev1.ContainerState{Terminated: now}, LastTerminationState: corev1.ContainerState{Terminated: last}},
		}},
	}
}

func ended(code int32) *corev1.ContainerStateTerminated {
	return &corev1.ContainerStateTerminated{ExitCode: code}
}

func TestPodReportsLostStore(t *testing.T) {
	for name, c := range map[string]struct {
		now, last *corev1.ContainerStateTerminated
		want      bool
	}{
		"it has just ended so":        {now: ended(monmap.ExitStoreGone), want: true},
		"it waits for the next try":   {last: ended(monmap.ExitStoreGone), want: true},
		"it has begun since":          {now: ended(0), last: ended(monmap.ExitStoreGone)},
		"it has ended in another way": {now: ended(1)},
		"it has not begun":            {},
	} {
		if got := storeGone(monPod("b", c.now, c.last)); got != c.want {
			t.Errorf("%s: storeGone = %t, want %t", name, got, c.want)
		}
	}
}

// The pod and the quorum are re-checked live before a mon may start with an empty store.
func TestLiveChecksBeforeStoreRebuild(t *testing.T) {
	three := []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		code   int32
		stops  []string
		mons   []string
		check  StoreGone
		wantOK bool
	}{
		"others have a majority":     {code: monmap.ExitStoreGone, stops: []string{"b"}, mons: three, check: StoreGone{Rebuild: true}, wantOK: true},
		"it has a store by now":      {code: 0, stops: []string{"b"}, mons: three, check: StoreGone{Rebuild: true}},
		"others have no majority":    {code: monmap.ExitStoreGone, mons: three[:2], check: StoreGone{Rebuild: true}},
		"there is no quorum":         {code: monmap.ExitStoreGone, stops: []string{"b", "c"}, mons: three, check: StoreGone{Rebuild: true}},
		"its pod may go":             {code: monmap.ExitStoreGone, stops: []string{"b", "c"}, mons: three, wantOK: true},
		"its pod has a store by now": {code: 0, mons: three},
	} {
		t.Run(name, func(t *testing.T) {

			cl, objs := cluster()
			list := &corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"},
				Data:       map[string]string{"data": "a=10.0.0.1:3300", "maxMonId": "2"},
			}
			s := newStores(t, append(objs, list, monPod("b", ended(c.code), nil))...)

			cluster := cephtest.New(t)
			for i, id := range c.mons {
				cluster.BootMon(id, cephtest.MonAddrs("10.0.0."+string(rune('1'+i)), true))
			}
			for _, id := range c.stops {
				cluster.StopMon(id)
			}

			ctl := &Controller{Reader: access.Reader{
				Cache: s.cache,
				Live:  s.live,
				Dial:  func(string, conn.Config) ceph.Commander { return cluster },
			}}
			c.check.Mon = "b"
			c.check.Pod = "rook-ceph-mon-b-1"

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			wait, err := ctl.Confirm(ctx, cl, c.check)
			if (wait == nil && err == nil) != c.wantOK {
				t.Errorf("Confirm = %v, %v; want neither a wait nor an error: %t", wait, err, c.wantOK)
			}
		})
	}
}

// Mon objects are listed live before an ID is allocated, because the cache or restored endpoints
// may miss some.
func TestAnIDIsAboveThoseOfAllObjects(t *testing.T) {
	meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "rook-ceph", Name: name} }
	for name, c := range map[string]struct {
		obj  client.Object
		want string
	}{
		"none":         {obj: &corev1.Service{ObjectMeta: meta("users")}, want: "b"},
		"a Deployment": {obj: &appsv1.Deployment{ObjectMeta: meta("rook-ceph-mon-d")}, want: "e"},
		"a Service":    {obj: &corev1.Service{ObjectMeta: meta("rook-ceph-mon-e")}, want: "f"},
		"a claim":      {obj: &corev1.PersistentVolumeClaim{ObjectMeta: meta("rook-ceph-mon-c")}, want: "d"},
		"of others":    {obj: &corev1.Service{ObjectMeta: meta("rook-ceph-mon-metrics")}, want: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := cluster()
			list := &corev1.ConfigMap{
				ObjectMeta: meta("rook-ceph-mon-endpoints"),
				Data:       map[string]string{"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": "{}", "joinedMons": "a"},
			}

			ceph := cephtest.New(t)
			ceph.BootMon("a", cephtest.MonAddrs("10.0.0.1", true))
			before, _ := observeWith(t, newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{}))...), cl, ceph)
			current := before.desiredDeployment(cl, "a") // nothing is to be updated first
			current.ResourceVersion = ""

			observed, p := observeWith(t, newStores(t, append(objs, list, current, c.obj)...), cl, ceph)
			a := plan.Next(observed.State)
			if a.Kind != plan.Reserve || len(a.IDs) != 1 || a.IDs[0] != c.want {
				t.Errorf("the next step is %s, want to reserve %s; the plan is %s", a, c.want, p)
			}
		})
	}
}

// A new mon that has found the store of another cluster does not start, and only its pod
// knows why.
func TestForeignStoreIsReported(t *testing.T) {
	for name, stopped := range map[string][]string{"one of three": {"b"}, "too many": {"b", "c"}} {
		cl, objs, ceph := running(t, "3300", "a", "b", "c")
		for _, id := range stopped {
			ceph.StopMon(id)
		}

		end := ended(monmap.ExitStoreForeign)
		end.Message = "mon-b in dataDirHostPath of node n-b\n"
		s := newStores(t, objs...)
		pod := monPod("b", nil, nil)
		if err := s.cache.Create(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
		pod.Status = monPod("b", nil, end).Status
		if err := s.cache.Status().Update(t.Context(), pod); err != nil {
			t.Fatal(err)
		}

		observed, _ := observeWith(t, s, cl, ceph)
		for id, m := range observed.State.Mons { // they have been out for some time
			m.Created = observed.Now
			m.OutSince = observed.Now
			if m.InQuorum {
				m.OutSince = time.Time{}
			}
			observed.State.Mons[id] = m
		}

		if a := plan.Next(observed.State); a.Reason != plan.ReasonStoreForeign || !strings.Contains(a.Message, "of node n-b") {
			t.Errorf("%s: the next step is %s with the reason %s, want %s and the node n-b", name, a, a.Reason, plan.ReasonStoreForeign)
		}
	}
}

// A deleted PVC is recreated only if the other mons have a majority; otherwise its name stays free
// for the original volume. It is never recreated for a pod that ignores the joined list, which
// could bootstrap an empty cluster.
func TestPVCIsRecreatedOnlyWhenSafe(t *testing.T) {
	for name, c := range map[string]struct {
		stopped []string
		change  func(*corev1.PodSpec)
		there   bool
		want    bool
	}{
		"the others are a quorum": {stopped: []string{"b"}, want: true},
		"they are not":            {stopped: []string{"b", "c"}},
		"the claim is there":      {stopped: []string{"b"}, there: true},
		"its pod does not ask":    {stopped: []string{"b"}, change: func(p *corev1.PodSpec) { p.InitContainers = nil }},
		"its data is on the node": {stopped: []string{"b"}, change: func(p *corev1.PodSpec) { p.Volumes = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs, ceph := running(t, "3300", "a", "b", "c")
			cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
			for _, id := range c.stopped {
				ceph.StopMon(id)
			}

			onPVC := spec.Mon{ID: "b", Claim: cl.Spec.Mon.VolumeClaimTemplate}
			made := spec.Deployment(podspec.Cluster{Namespace: "rook-ceph"}, onPVC, podspec.User{}).Spec.Template.Spec
			if c.change != nil {
				c.change(&made)
			}
			for _, o := range objs {
				if d, ok := o.(*appsv1.Deployment); ok && d.Name == "rook-ceph-mon-b" {
					d.Spec.Template.Spec = made
				}
			}
			if c.there {
				objs = append(objs, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-b"}})
			}

			s := newStores(t, objs...)
			pod := monPod("b", nil, nil)
			pod.Spec.NodeName = ""
			if err := s.cache.Create(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
			pod.Status.Conditions = []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "no claim"},
			}
			if err := s.cache.Status().Update(t.Context(), pod); err != nil {
				t.Fatal(err)
			}

			_, p := observeWith(t, s, cl, ceph)
			got := slices.ContainsFunc(p.Apply, func(o kit.Object) bool {
				_, claim := o.(*corev1.PersistentVolumeClaim)
				return claim && o.GetName() == "rook-ceph-mon-b"
			})
			if got != c.want {
				t.Errorf("the PVC is recreated: %t, want %t; the plan is %s", got, c.want, p)
			}
		})
	}
}

// The data outlives the CephCluster status, so the Ceph version is recorded with the mon
// endpoints.
func TestEndpointsRecordAcceptedVersion(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a", "b", "c")
	for _, version := range []string{"20.2.4-0", "20.2.5-0"} {
		cl.Status.CephVersion.Version = version
		_, p := observeWith(t, newStores(t, objs...), cl, ceph)
		recorded := ""
		for _, o := range p.Apply {
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == "rook-ceph-mon-endpoints" {
				recorded = cm.Data["cephVersion"]
			}
		}
		if recorded != version {
			t.Errorf("recorded version is %q, want %s: %s", recorded, version, p)
		}
	}
}
