package osd

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/access"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// A node gets no prepare Job while the slot of an OSD under replacement is unknown. An OSD
// replaced manually after a refused request has no slot, so its new disk becomes a new OSD.
func TestUnknownSlots(t *testing.T) {
	mem := cephtest.Healthy(t, 4, 1)
	if err := cephosd.Out(0).Do(t.Context(), mem); err != nil {
		t.Fatal(err)
	}
	mem.Settle()
	mem.StopOSD(0)
	mem.Settle()
	if err := cephosd.Destroy(0).Do(t.Context(), mem); err != nil {
		t.Fatal(err)
	}
	const destroyed, runs, purged = 0, 1, 9
	for _, c := range []struct {
		name        string
		id          int
		annotations []string
		holds       bool
	}{
		{"not requested", purged, nil, false},
		{"requested, still running", runs, []string{names.ReplaceAnnotation}, false},
		{"requested, not yet reconciled", purged, []string{names.ReplaceAnnotation}, true},
		{"purged by hand, and refused", purged, []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation}, false},
		{"purged by hand, for a metadata device", purged, []string{names.ReplaceMetadataDeviceAnnotation, names.ReplaceRefusedAnnotation}, false},
		{"its id was lost, and annotations remain", purged, []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation, names.ReplaceInProgressAnnotation}, true},
		{"destroyed, and state annotations removed", destroyed, []string{names.ReplaceAnnotation, names.ReplaceRefusedAnnotation}, true},
	} {
		d := appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: spec.Name(c.id), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: string(rune('0' + c.id))}, Annotations: map[string]string{}}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "n1"}
		for _, a := range c.annotations {
			d.Annotations[a] = "x"
		}
		if got := unknownSlots(t.Context(), access.Cluster{Ceph: mem}, map[int]*appsv1.Deployment{c.id: &d}, nil)["n1"]; (got != "") != c.holds {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}
