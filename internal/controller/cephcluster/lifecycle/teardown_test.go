package lifecycle

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
)

// An object gateway cannot shut down cleanly without OSDs, so the OSDs are stopped after it, unless it is stuck.
func TestGatewaysStopBeforeOSDs(t *testing.T) {
	app := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}
	}
	rgw, osd := app("rook-ceph-rgw"), app("rook-ceph-osd")
	for name, c := range map[string]struct {
		pod            corev1.Pod
		wantOSDStopped bool
	}{
		"gateway runs":           {pod: corev1.Pod{ObjectMeta: rgw}, wantOSDStopped: false},
		"gateway is gone":        {pod: corev1.Pod{ObjectMeta: osd}, wantOSDStopped: true},
		"gateway on a lost node": {pod: corev1.Pod{ObjectMeta: rgw, Spec: corev1.PodSpec{NodeName: "lost"}}, wantOSDStopped: true},
	} {
		deletion := &Deletion{Daemons: []corev1.Pod{c.pod}, Workloads: []kit.Object{&appsv1.Deployment{ObjectMeta: osd}, &appsv1.Deployment{ObjectMeta: rgw}}}
		if got := fmt.Sprint(stopDaemons(deletion, remainingPods(deletion, nil, nil)).Do); !strings.Contains(got, rgw.Name) || strings.Contains(got, osd.Name) != c.wantOSDStopped {
			t.Errorf("%s: actions = %s, want the gateway stopped, and the OSD too: %t", name, got, c.wantOSDStopped)
		}
	}
}
