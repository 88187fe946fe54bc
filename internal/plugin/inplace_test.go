package plugin

import (
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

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
