package csi

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Each new profile changes config.json, and with it the hash annotation of the driver's pods. Other pods are not touched.
func TestNewConfigRefreshesDriverPods(t *testing.T) {
	world := newFixture(t).world()
	driver := rotatingDriver()
	play(t, world, create(driver, &csiv1.CephConnection{ObjectMeta: named("conn"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"10.0.0.1:3300"}}}))

	wantRefreshed := map[string]bool{driver.Name + "-ctrlplugin": true, driver.Name + "-nodeplugin": true, "other": false}
	for app := range wantRefreshed {
		play(t, world, create(&corev1.Pod{Name: app, Labels: map[string]string{"app": app}}))
	}

	lastHash := map[string]string{}
	for _, profile := range []string{"first", "second"} {
		play(t, world, create(newProfile(profile, "conn")))
		for app, want := range wantRefreshed {
			hash := stored(t, world, app, &corev1.Pod{}).Annotations[names.ConfigHashAnnotation]
			if (hash != lastHash[app]) != want {
				t.Errorf("%s profile: the annotation of pod %s went from %q to %q, want it to change: %t", profile, app, lastHash[app], hash, want)
			}
			lastHash[app] = hash
		}
	}
}
