package csi

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

func TestNewConfigRefreshesDriverPods(t *testing.T) {
	w := newFixture(t).world()
	d := rotatingDriver()
	play(t, w, create(d, &csiv1.CephConnection{ObjectMeta: named("conn"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"10.0.0.1:3300"}}}))

	refreshed := map[string]bool{d.Name + "-ctrlplugin": true, d.Name + "-nodeplugin": true, "other": false}
	for app := range refreshed {
		play(t, w, create(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: app, Labels: map[string]string{"app": app}}}))
	}

	hashes := map[string]string{}
	for _, profile := range []string{"first", "second"} {
		play(t, w, create(profileOf(profile, "conn")))
		for app, want := range refreshed {
			hash := stored(t, w, app, &corev1.Pod{}).Annotations[names.ConfigHashAnnotation]
			if (hash != hashes[app]) != want {
				t.Errorf("%s profile: the annotation of pod %s went from %q to %q, want it to change: %t", profile, app, hashes[app], hash, want)
			}
			hashes[app] = hash
		}
	}
}
