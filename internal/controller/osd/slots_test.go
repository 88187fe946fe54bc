package osd

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// A node gets no prepare Job while the slot of an OSD under replacement is unknown. An OSD
// replaced manually after a refused request has no slot, so its new disk becomes a new OSD.
func TestUnknownSlots(t *testing.T) {
	cluster := cephtest.Healthy(t, 4, 1)
	if err := cephosd.Out(0).Do(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}
	cluster.Settle()
	cluster.StopOSD(0)
	cluster.Settle()
	if err := cephosd.Destroy(0).Do(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}

	// These are OSD IDs: osd.0 has just been destroyed, osd.1 is up, and Ceph has no osd.9.
	const destroyed, runs, purged = 0, 1, 9
	for _, c := range []struct {
		name        string
		id          int
		annotations []string
		wantBlocked bool
	}{
		{name: "not requested", id: purged, wantBlocked: false},
		{name: "requested, still running", id: runs, annotations: []string{names.ReplaceAnnotation}, wantBlocked: false},
		{name: "requested, not yet reconciled", id: purged, annotations: []string{names.ReplaceAnnotation}, wantBlocked: true},
		{
			name:        "purged by hand, and refused",
			id:          purged,
			annotations: []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation},
			wantBlocked: false,
		},
		{
			name:        "purged by hand, for a metadata device",
			id:          purged,
			annotations: []string{names.ReplaceMetadataDeviceAnnotation, names.ReplaceRefusedAnnotation},
			wantBlocked: false,
		},
		{
			name:        "its id was lost, and annotations remain",
			id:          purged,
			annotations: []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation, names.ReplaceInProgressAnnotation},
			wantBlocked: true,
		},
		{
			name:        "destroyed, and state annotations removed",
			id:          destroyed,
			annotations: []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation},
			wantBlocked: true,
		},
	} {
		d := appsv1.Deployment{Name: spec.Name(c.id), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: string(rune('0' + c.id))}, Annotations: map[string]string{}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
		for _, a := range c.annotations {
			d.Annotations[a] = "x"
		}
		if got := unknownSlots(t.Context(), access.Cluster{Ceph: cluster}, map[int]*appsv1.Deployment{c.id: &d}, nil)["n1"]; (got != "") != c.wantBlocked {
			t.Errorf("%s: message = %q, want the scan to be blocked: %t", c.name, got, c.wantBlocked)
		}
	}
}
