package osd

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// After a request with --same-disk, the status may tell the user to run osd replace again without that flag. That turns the
// rebuild into a swap, as needed if the disk has failed. Only with --one-copy-fewer does it stay a rebuild, which erases the disk.
func TestRequestsThatFollowARebuild(t *testing.T) {
	d := &appsv1.Deployment{}
	d.Name = spec.Name(2)
	d.Labels = map[string]string{"app": spec.App, names.OSDIDLabel: "2"}
	first, err := RequestReplace(OSD{ID: 2, Deployment: d}, spec.SameDisk, spec.NoConsent)
	if err != nil || !spec.OnSameDisk(first.Set) || first.Set[names.ReplaceAnnotation] != spec.Confirmation(2) {
		t.Fatalf("the request is %+v, %v, want one for the same disk", first, err)
	}

	d.Annotations = first.Set
	for consent, wantSwap := range map[spec.Consent]bool{spec.NoConsent: true, spec.AcceptLoss: true, spec.OneCopyFewer: false} {
		next, err := RequestReplace(OSD{ID: 2, Deployment: d}, "", consent)
		if swap := slices.Contains(next.Remove, names.ReplaceWithAnnotation); err != nil || swap != wantSwap {
			t.Errorf("with the consent %q the request is %+v, %v, want a swap: %t", consent, next, err, wantSwap)
		}
		if erases := strings.Contains(next.Message, "erased without a swap"); erases == wantSwap {
			t.Errorf("with the consent %q the message is %q, want it to announce the erasure: %t", consent, next.Message, !wantSwap)
		}
	}
}
