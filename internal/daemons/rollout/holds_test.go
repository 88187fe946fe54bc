package rollout

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// justStarted replaces the world's pods with one for each name, whose container has started just now. last is how the
// container ended before, or nil if it did not.
func (w *world) justStarted(last *corev1.ContainerStateTerminated, names ...string) {
	w.pods = nil
	for _, name := range names {
		t := w.desired(name).Spec.Template
		w.pods = append(w.pods, corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec, Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name: "daemon", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(w.now)}},
			LastTerminationState: corev1.ContainerState{Terminated: last},
		}}}})
	}
}

// Of the OSDs only the canary must soak, whereas every mon must.
func TestCanaryMustStayUp(t *testing.T) {
	for _, kind := range []names.DaemonType{names.Mon, names.OSD} {
		w := newWorld(t, kind, "a b c")
		w.setImage("v2")
		w.justStarted(nil, "a")
		w.expect("a", "a must stay up for 30s")
		w.now = w.now.Add(30 * time.Second)
		w.justStarted(nil, "b")
		if kind == names.OSD {
			w.expect("b c", "")
			continue
		}
		w.expect("b", "b must stay up")
		w.now = w.now.Add(30 * time.Second)
		w.expect("c", "")
	}
}

// With a soak of 10 s, the canary must stay up for 10 s, or for ten times as long after a crash.
func TestSoakFollowsTheSetting(t *testing.T) {
	for want, last := range map[time.Duration]*corev1.ContainerStateTerminated{
		10 * time.Second:  nil,
		100 * time.Second: {Reason: "OOMKilled"},
	} {
		w := newWorld(t, names.OSD, "a b c")
		w.Soak = 10 * time.Second
		w.setImage("v2")
		w.justStarted(last, "a")
		w.now = w.now.Add(want - time.Second)
		w.expect("a", "must stay up for "+want.String())
		w.now = w.now.Add(time.Second)
		w.expect("b c", "")
	}
}

// A canary that runs again after a crash holds the rollout, until the spec is reverted or it has stayed up for five minutes.
func TestCrashLoopingCanaryIsNotBack(t *testing.T) {
	for _, revert := range []bool{false, true} {
		w := newWorld(t, names.OSD, "a b c")
		w.setImage("v2")
		w.justStarted(&corev1.ContainerStateTerminated{Reason: "OOMKilled"}, "a")
		w.now = w.now.Add(time.Minute)
		w.expect("a", "a crashed after the update")
		if revert {
			w.setImage("v1")
			w.expect("a", "")
			continue
		}
		w.now = w.now.Add(5 * time.Minute)
		w.expect("b c", "")
	}
}

func TestDaemonOnACordonedNodeKeepsRunning(t *testing.T) {
	w := newWorld(t, names.Mon, "a b c")
	cordoned := []corev1.Node{{Labels: map[string]string{corev1.LabelHostname: "a"}, Spec: corev1.NodeSpec{Unschedulable: true}}}
	w.nodes = cordoned
	w.setImage("v2")
	w.expect("b c", "node a is cordoned")
	w.nodes = nil
	w.expect("a", "")

	// A daemon that tolerates the cordon can start again, so it is restarted.
	w.customize = func(d *appsv1.Deployment) {
		d.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}
	w.expect("a b c", "")
	w.nodes = cordoned
	w.setImage("v3")
	w.expect("a b c", "")
}

func TestUnpinnedDaemonOnACordonedNode(t *testing.T) {
	node := func(name string, spec corev1.NodeSpec) corev1.Node {
		return corev1.Node{
			Name: name, Labels: map[string]string{corev1.LabelHostname: name},
			Spec:   spec,
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
		}
	}
	tainted := func(key string) corev1.NodeSpec {
		return corev1.NodeSpec{Taints: []corev1.Taint{{Key: key, Effect: corev1.TaintEffectNoSchedule}}}
	}
	cordoned := tainted(corev1.TaintNodeUnschedulable)
	cordoned.Unschedulable = true

	// Daemon a runs on the cordoned node, and b on the other node.
	for name, c := range map[string]struct {
		kind names.DaemonType
		// other is the spec of the other node.
		other corev1.NodeSpec
		// onePerNode makes the anti-affinity between the daemons a required one.
		onePerNode bool
		// restarted and wait are expected while the node is cordoned.
		restarted, wait string
	}{
		"a mon stays":                 {kind: names.Mon, restarted: "b", wait: "node own is cordoned"},
		"a mgr moves":                 {kind: names.Mgr, restarted: "a b"},
		"an OSD moves":                {kind: names.OSD, restarted: "a b"},
		"the other mgr is in the way": {kind: names.Mgr, onePerNode: true, restarted: "b", wait: "no other fits"},
		"the other node is tainted":   {kind: names.MDS, other: tainted("control-plane"), wait: "no other fits"},
		"both nodes are cordoned":     {kind: names.OSD, other: cordoned, wait: "no other fits"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.kind, "a b")
			w.customize = func(d *appsv1.Deployment) {
				d.Spec.Template.Spec.NodeSelector = nil
				podspec.AddAntiAffinity(&d.Spec.Template.Spec, nil, corev1.LabelHostname, c.onePerNode)
			}
			w.expect("a b", "")

			w.setImage("v2")
			// Daemon a has two pods: a failed one that is left over on the other node, and the running one.
			w.justStarted(nil, "a", "a", "b")
			w.pods[0].Spec.NodeName = "other"
			w.pods[0].Status.Phase = corev1.PodFailed
			w.pods[1].Spec.NodeName = "own"
			w.pods[2].Spec.NodeName = "other"
			w.now = w.now.Add(time.Hour)
			w.nodes = []corev1.Node{node("own", cordoned), node("other", c.other)}
			w.expect(c.restarted, c.wait)

			// Once the node is uncordoned, the remaining daemons restart.
			w.nodes[0].Spec = corev1.NodeSpec{}
			w.expect(strings.TrimSpace(strings.TrimSuffix("a b", c.restarted)), "")
		})
	}
}

// With a tag such as v20, the mons can have another patch version than the accepted 20.2.4. A new OSD is created anyway.
func TestFloatingTagDoesNotBlockNewDaemons(t *testing.T) {
	for _, version := range []string{"20.2.3", "20.2.5"} {
		w := newWorld(t, names.OSD, "a")
		w.names = []string{"a", "b"}
		w.Ceph = gateCeph{mon: version}
		w.expect("", "")
		if w.get("b") == nil {
			t.Errorf("b was not created with mons at %s", version)
		}
	}
}

func TestNothingRestartsWithoutItsNetwork(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.Cluster.Status.Components = map[string]cephv1.ComponentStatus{names.ComponentNetwork: {State: cephv1.ComponentBlocked, Reason: network.ReasonNoAttachment}}
	w.setImage("v2")
	w.expect("", network.ReasonNoAttachment)
	w.Cluster.Status.Components = nil
	w.expect("a b c", "")
}

// The Deployment and Ceph notice a crash later than the kubelet does.
func TestCanaryThatHasJustCrashedHasNotSoaked(t *testing.T) {
	crash := &corev1.ContainerStateTerminated{Reason: "Error"}
	for _, status := range []corev1.ContainerStatus{
		{Name: "daemon", State: corev1.ContainerState{Terminated: crash}},
		{Name: "daemon", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}, LastTerminationState: corev1.ContainerState{Terminated: crash}},
	} {
		w := newWorld(t, names.Mon, "a b c")
		w.setImage("v2")
		w.justStarted(nil, "a")
		w.expect("a", "a must stay up")
		w.pods[0].Status.ContainerStatuses[0] = status
		w.expect("", "a must stay up")
		w.pods[0].Status.Phase = corev1.PodFailed // an evicted pod stays beside its successor
		w.expect("b c", "")
	}
}
