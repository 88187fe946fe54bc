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

func TestGatewaysStopBeforeOSDs(t *testing.T) {
	app := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}
	}
	rgw, osd := app("rook-ceph-rgw"), app("rook-ceph-osd")
	for name, c := range map[string]struct {
		pod      corev1.Pod
		stopsOSD bool
	}{
		"gateway runs":           {corev1.Pod{ObjectMeta: rgw}, false},
		"gateway is gone":        {corev1.Pod{ObjectMeta: osd}, true},
		"gateway on a lost node": {corev1.Pod{ObjectMeta: rgw, Spec: corev1.PodSpec{NodeName: "lost"}}, true},
	} {
		l := &Deletion{Daemons: []corev1.Pod{c.pod}, Workloads: []kit.Object{&appsv1.Deployment{ObjectMeta: osd}, &appsv1.Deployment{ObjectMeta: rgw}}}
		if got := fmt.Sprint(stopDaemons(l, remainingPods(l, nil, nil)).Do); !strings.Contains(got, rgw.Name) || strings.Contains(got, osd.Name) != c.stopsOSD {
			t.Errorf("%s: %s", name, got)
		}
	}
}
