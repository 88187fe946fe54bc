package csi

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The takeover deletes Rook's pods itself, with takeoverGrace, in an order in which their workloads start no
// replacements.
func TestRooksPodsGetAShortGracePeriod(t *testing.T) {
	running := func(name string) []corev1.Pod { return []corev1.Pod{{ObjectMeta: named(name)}} }
	terminatingWithGrace := func(grace int64) []corev1.Pod {
		pods := running("old")
		pods[0].DeletionTimestamp = &metav1.Time{}
		pods[0].DeletionGracePeriodSeconds = &grace
		return pods
	}
	controller := &appsv1.Deployment{ObjectMeta: named("controller")}
	node := &appsv1.DaemonSet{ObjectMeta: named("node")}
	stop := func(name string) kit.Action { return kit.Delete{Object: &running(name)[0]} }

	for name, tc := range map[string]struct {
		takeover former.Takeover
		want     []kit.Action
	}{
		"controller pods go after their Deployment, node pods before their DaemonSet": {
			takeover: former.Takeover{Objects: []kit.Object{controller, node}, NodePods: running("node-pod"), ControllerPods: running("controller-pod")},
			want:     []kit.Action{kit.Delete{Object: controller}, stop("controller-pod"), stop("node-pod"), kit.Delete{Object: node}},
		},
		"a pod with a longer grace period is deleted again": {
			takeover: former.Takeover{ControllerPods: terminatingWithGrace(30)},
			want:     []kit.Action{stop("old")},
		},
		"a pod with the short grace period is left alone": {takeover: former.Takeover{NodePods: terminatingWithGrace(takeoverGrace)}},
		"nothing is deleted while there is a blocker": {
			takeover: former.Takeover{Blockers: []former.Blocker{{Object: node}}, Objects: []kit.Object{node}, NodePods: running("node-pod")},
		},
	} {
		tc.takeover.Imported = true
		got, wait := driverState{takeover: &tc.takeover}.planTakeover()
		if fmt.Sprint(got) != fmt.Sprint(tc.want) || wait == nil {
			t.Errorf("%s: the actions are %v and the wait is %v, want %v and a wait", name, got, wait, tc.want)
		}

		for _, action := range got {
			d := action.(kit.Delete)
			if _, isPod := d.Object.(*corev1.Pod); isPod && ptr.Deref(d.GraceSeconds, 0) != takeoverGrace {
				t.Errorf("%s: %v has the grace period %d s, want %d s", name, d, ptr.Deref(d.GraceSeconds, 0), takeoverGrace)
			}
		}
	}
}
