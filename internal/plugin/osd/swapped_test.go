package osd

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The operator has requested a replacement itself, after it saw a swapped disk. It withdraws such a request if the OSD runs
// again, so the user's command must overwrite it with a request that stays.
func TestReplaceTakesOverTheRequestOfASwap(t *testing.T) {
	d := &appsv1.Deployment{
		Name:        spec.Name(2),
		Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: "2"},
		Annotations: map[string]string{names.ReplaceAnnotation: spec.AutoReplace}}

	r, err := RequestReplace(OSD{ID: 2, Deployment: d}, "", spec.NoConsent)

	if got := r.Set[names.ReplaceAnnotation]; err != nil || got != spec.Confirmation(2) {
		t.Errorf("the request is %q (%v), want %q", got, err, spec.Confirmation(2))
	}
}
