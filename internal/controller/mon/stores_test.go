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
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// initStates has the current and the previous termination of the init container that creates a mon's store. Either may be nil.
type initStates struct {
	current, previous *corev1.ContainerStateTerminated
}

// monPod returns the pod of a mon on the node "n-<id>", whose store init container has not ended yet.
func monPod(id string) *corev1.Pod { return monPodWithInit(id, initStates{}) }

func monPodWithInit(id string, states initStates) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id + "-1", Labels: map[string]string{"app": "rook-ceph-mon", "mon": id},
		Spec: corev1.PodSpec{NodeName: "n-" + id},
		Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{Name: "copy-castellan-node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}},
			{Name: "init-mon-fs", State: corev1.ContainerState{Terminated: states.current}, LastTerminationState: corev1.ContainerState{Terminated: states.previous}},
		}},
	}
}

func exited(code int32) *corev1.ContainerStateTerminated {
	return &corev1.ContainerStateTerminated{ExitCode: code}
}

func TestPodReportsLostStore(t *testing.T) {
	for name, c := range map[string]struct {
		states initStates
		want   bool
	}{
		"the init container has just refused": {states: initStates{current: exited(monmap.ExitStoreGone)}, want: true},
		"it waits for its next attempt":       {states: initStates{previous: exited(monmap.ExitStoreGone)}, want: true},
		"it has succeeded since":              {states: initStates{current: exited(0), previous: exited(monmap.ExitStoreGone)}},
		"it has failed for another reason":    {states: initStates{current: exited(1)}},
		"it has not run":                      {},
	} {
		if got := spec.StoreGone(monPodWithInit("b", c.states)); got != c.want {
			t.Errorf("%s: storeGone = %t, want %t", name, got, c.want)
		}
	}
}

// The pod and the quorum are re-checked live before a mon may start with an empty store.
func TestLiveChecksBeforeStoreRebuild(t *testing.T) {
	three := []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		// code is the exit code of mon b's init container. mons are the members of the monmap, and stops those that are down.
		code   int32
		stops  []string
		mons   []string
		check  StoreGone
		wantOK bool
	}{
		"others have a majority":    {code: monmap.ExitStoreGone, stops: []string{"b"}, mons: three, check: StoreGone{Rebuild: true}, wantOK: true},
		"it has a store by now":     {code: 0, stops: []string{"b"}, mons: three, check: StoreGone{Rebuild: true}},
		"others have no majority":   {code: monmap.ExitStoreGone, mons: three[:2], check: StoreGone{Rebuild: true}},
		"there is no quorum":        {code: monmap.ExitStoreGone, stops: []string{"b", "c"}, mons: three, check: StoreGone{Rebuild: true}},
		"a restart needs no quorum": {code: monmap.ExitStoreGone, stops: []string{"b", "c"}, mons: three, wantOK: true},
		"no restart with a store":   {code: 0, mons: three},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := bootstrappedCluster()
			list := &corev1.ConfigMap{
				Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints",
				Data: map[string]string{"data": "a=10.0.0.1:3300", "maxMonId": "2"},
			}
			s := newStores(t, append(objs, list, monPodWithInit("b", initStates{current: exited(c.code)}))...)

			fake := cephtest.New(t)
			for i, id := range c.mons {
				fake.BootMon(id, cephtest.MonAddrs("10.0.0."+string(rune('1'+i)), true))
			}
			for _, id := range c.stops {
				fake.StopMon(id)
			}

			ctl := &Controller{
				Cache: s.cache,
				Live:  s.live,
				Dial:  func(string, conn.Config) ceph.Commander { return fake }}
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
		"another name": {obj: &corev1.Service{ObjectMeta: meta("rook-ceph-mon-metrics")}, want: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := bootstrappedCluster()
			list := &corev1.ConfigMap{
				ObjectMeta: meta("rook-ceph-mon-endpoints"),
				Data:       map[string]string{"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": "{}", "joinedMons": "a"},
			}

			ceph := cephtest.New(t)
			ceph.BootMon("a", cephtest.MonAddrs("10.0.0.1", true))
			before, _ := observeWith(t, newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{}))...), cl, ceph)
			current := before.desiredDeployment(cl, "a") // nothing is to be updated first
			current.ResourceVersion = ""

			observed, result := observeWith(t, newStores(t, append(objs, list, current, c.obj)...), cl, ceph)
			next := plan.Next(observed.State)
			if next.Kind != plan.Reserve || len(next.IDs) != 1 || next.IDs[0] != c.want {
				t.Errorf("the next step is %s, want to reserve %s; the plan is %s", next, c.want, result)
			}
		})
	}
}

// A new mon that has found the store of another cluster does not start, and only its pod
// knows why.
func TestForeignStoreIsReported(t *testing.T) {
	for name, stopped := range map[string][]string{"one of three": {"b"}, "too many": {"b", "c"}} {
		cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
		for _, id := range stopped {
			ceph.StopMon(id)
		}

		end := exited(monmap.ExitStoreForeign)
		end.Message = "mon-b in dataDirHostPath of node n-b\n"
		s := newStores(t, objs...)
		pod := monPod("b")
		if err := s.cache.Create(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
		pod.Status = monPodWithInit("b", initStates{previous: end}).Status
		if err := s.cache.Status().Update(t.Context(), pod); err != nil {
			t.Fatal(err)
		}

		observed, _ := observeWith(t, s, cl, ceph)
		// The stopped mons are annotated already, so that the next step is the report and not MarkOut.
		for id, m := range observed.State.Mons {
			m.Created = observed.Now
			m.OutSince = observed.Now
			if m.InQuorum {
				m.OutSince = time.Time{}
			}
			observed.State.Mons[id] = m
		}

		if next := plan.Next(observed.State); next.Reason != plan.ReasonStoreForeign || !strings.Contains(next.Message, "of node n-b") {
			t.Errorf("%s: the next step is %s with the reason %s, want %s and the node n-b", name, next, next.Reason, plan.ReasonStoreForeign)
		}
	}
}

// A deleted PVC is recreated only if the other mons have a majority; otherwise its name stays free
// for the original volume. It is never recreated for a pod that ignores the joined list, which
// could bootstrap an empty cluster.
func TestPVCIsRecreatedOnlyWhenSafe(t *testing.T) {
	for name, c := range map[string]struct {
		stopped   []string
		change    func(*corev1.PodSpec)
		pvcExists bool
		want      bool
	}{
		"the other mons are a majority":   {stopped: []string{"b"}, want: true},
		"the other mons are no majority":  {stopped: []string{"b", "c"}},
		"the PVC exists":                  {stopped: []string{"b"}, pvcExists: true},
		"the pod ignores the joined list": {stopped: []string{"b"}, change: func(p *corev1.PodSpec) { p.InitContainers = nil }},
		"the pod has no PVC":              {stopped: []string{"b"}, change: func(p *corev1.PodSpec) { p.Volumes = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
			cl.Spec.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{}
			for _, id := range c.stopped {
				ceph.StopMon(id)
			}

			onPVC := spec.Mon{ID: "b", Claim: cl.Spec.Mon.VolumeClaimTemplate}
			podSpec := spec.Deployment(podspec.Cluster{Namespace: "rook-ceph"}, onPVC, podspec.User{}).Spec.Template.Spec
			if c.change != nil {
				c.change(&podSpec)
			}
			for _, o := range objs {
				if d, ok := o.(*appsv1.Deployment); ok && d.Name == "rook-ceph-mon-b" {
					d.Spec.Template.Spec = podSpec
				}
			}
			if c.pvcExists {
				objs = append(objs, &corev1.PersistentVolumeClaim{Namespace: "rook-ceph", Name: "rook-ceph-mon-b"})
			}

			s := newStores(t, objs...)
			pod := monPod("b")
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

			_, result := observeWith(t, s, cl, ceph)
			got := slices.ContainsFunc(result.Apply, func(o kit.Object) bool {
				_, claim := o.(*corev1.PersistentVolumeClaim)
				return claim && o.GetName() == "rook-ceph-mon-b"
			})
			if got != c.want {
				t.Errorf("the PVC is recreated: %t, want %t; the plan is %s", got, c.want, result)
			}
		})
	}
}

// The data outlives the CephCluster status, so the Ceph version is recorded with the mon
// endpoints.
func TestEndpointsRecordAcceptedVersion(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
	for _, version := range []string{"20.2.4-0", "20.2.5-0"} {
		cl.Status.CephVersion.Version = version
		_, result := observeWith(t, newStores(t, objs...), cl, ceph)
		recorded := ""
		for _, o := range result.Apply {
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == "rook-ceph-mon-endpoints" {
				recorded = cm.Data["cephVersion"]
			}
		}
		if recorded != version {
			t.Errorf("recorded version is %q, want %s: %s", recorded, version, result)
		}
	}
}
