package osd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// awaitingSwapInPlace returns an OSD that waits for its new disk, with the consent to one copy fewer, and is not destroyed.
func awaitingSwapInPlace() OSD {
	return OSD{
		ID: 5,
		Deployment: deployment(names.ReplaceAnnotation, spec.OneCopyFewer.Added(spec.Confirmation(5)), names.ReadyForSwapAnnotation, "true",
			names.ReplacementStateAnnotation, `{"uuid":"u5","inPlace":true}`),
		Replacement: &cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap},
	}
}

func TestReplacementInPlaceCanBeCancelledUntilTheDestroy(t *testing.T) {
	if r, err := RequestCancel(awaitingSwapInPlace()); err != nil || r.Empty() {
		t.Errorf("RequestCancel = %+v, %v, want the request to be withdrawn", r, err)
	}

	// A watch must not take the end of such a replacement for a success.
	now := time.Now()
	waiting := Evaluate(awaitingSwapInPlace(), Progress{}, now, now)
	restored := OSD{ID: 5, Deployment: deployment()}
	restored.Deployment.Status.AvailableReplicas = 1
	if end := Evaluate(restored, waiting, now, now); !strings.Contains(end.Line, "withdrawn") {
		t.Errorf("the last line is %q, want it to say that the request was withdrawn", end.Line)
	}
}

func TestNamingTheDiskKeepsTheConsent(t *testing.T) {
	r, err := RequestReplace(awaitingSwapInPlace(), "/dev/disk/by-id/new", spec.NoConsent)
	if _, changed := r.Set[names.ReplaceAnnotation]; err != nil || changed {
		t.Errorf("RequestReplace = %+v, %v, want only the new disk to be set", r, err)
	}
}

// Adding a consent to a refused request removes the refusal. A watch then ignores the refusal that is still in the status,
// unless the operator has written its annotation again.
func TestConsentOutdatesTheRefusal(t *testing.T) {
	o := OSD{
		ID:          5,
		Deployment:  deployment(names.ReplaceAnnotation, spec.Confirmation(5), names.ReplaceRefusedAnnotation, "InsufficientCapacity: no room"),
		Replacement: &cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementRefused, Reason: spec.InsufficientCapacity, WaitingFor: "no room"},
	}
	r, err := RequestReplace(o, "", spec.OneCopyFewer)
	if err != nil || !slices.Contains(r.Remove, names.ReplaceRefusedSinceAnnotation) {
		t.Errorf("RequestReplace = %+v, %v, want the age of the refusal to be removed", r, err)
	}

	now := time.Now()
	if p := Evaluate(o, Progress{amended: true}, now, now); p.Err == nil {
		t.Errorf("Evaluate = %+v, want a refusal that the operator has stored again to end the command", p)
	}

	o.Replacement.WaitingFor += "; the spec names the old disk"
	if p := Evaluate(o, Progress{amended: true}, now, now); p.Err == nil {
		t.Errorf("Evaluate = %+v, want the same reason to end the command, whatever the message", p)
	}

	delete(o.Deployment.Annotations, names.ReplaceRefusedAnnotation)
	if p := Evaluate(o, Progress{amended: true}, now, now); p.Done {
		t.Errorf("Evaluate = %+v, want it to wait until the operator has checked the new request", p)
	}
}

// Naming another device changes a refused request too, so the refusal of the first device must not end the command.
func TestAnotherMetadataDeviceOutdatesTheRefusal(t *testing.T) {
	refused := OSD{ID: 5, Deployment: deployment(
		names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(5),
		names.ReplaceWithAnnotation, "/dev/disk/by-id/first",
		names.ReplaceRefusedAnnotation, "DiskInUse: it has a filesystem",
	)}

	request, err := RequestMetadata(refused, "/dev/disk/by-id/second", spec.NoConsent)
	if err != nil || !slices.Contains(request.Remove, names.ReplaceRefusedAnnotation) {
		t.Errorf("RequestMetadata = %+v, %v, want the refusal to be removed", request, err)
	}
}

// --one-copy-fewer is refused for OSDs on different disks.
func TestConsentIsForOneDisk(t *testing.T) {
	on := func(id int, host, serial string) *appsv1.Deployment {
		d := deployment(names.OSDRecordAnnotation, fmt.Sprintf(`{"id":%d,"uuid":"u%[1]d","data":{"path":"/dev/vg/lv%[1]d","disk":"sd%[2]s","serial":%[2]q}}`, id, serial))
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host}
		return d
	}
	deployments := map[int]*appsv1.Deployment{
		0: on(0, "n1", "a"),
		1: on(1, "n1", "a"), // the same disk
		2: on(2, "n1", "b"), // another disk of the node
		3: on(3, "n2", "a"), // the same serial on another node
	}

	// osd.9 does not exist, which another check reports.
	for other, wantRefused := range map[int]bool{1: false, 2: true, 3: true, 9: false} {
		if err := onOneDisk(deployments, []int{0, other}); (err != nil) != wantRefused {
			t.Errorf("osd.0 and osd.%d: the error is %v, want one: %v", other, err, wantRefused)
		}
	}
}
