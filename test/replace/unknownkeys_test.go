package replace

import (
	"context"
	"testing"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
)

// wrongPreserve is a request to keep the PVCs that has another prefix than the known key.
const wrongPreserve = "rook.io/preserve-pvc"

func TestUnknownKeyHoldsARemovalUntilItIsCorrected(t *testing.T) {
	play(t, onPinnedPVCs(),
		step.annotate(wrongPreserve, "true", 1),
		step.requestRemoval(1),
		step.wantPhase(1, "", "did you mean the annotation "+names.PreservePVCAnnotation),
		step.wantNotScaledDown(1),
		step.wantNoneDestroyed(),

		step.annotate(names.PreservePVCAnnotation, "true", 1),
		step.unannotate(wrongPreserve, 1),
		step.wantReadyPodWith(1, "set-data-4"),
		step.wantPVCs(10),
	)
}

func TestUnknownKeyOfAPVCHoldsARemovalButNoCancellation(t *testing.T) {
	play(t, onPinnedPVCs(),
		step.withPVCsOf(1, "annotate its PVC", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
			m.PVC.Annotations[wrongPreserve] = "true"
			return env.client.Update(ctx, m.PVC)
		}),
		step.requestRemoval(1),
		step.wantPhase(1, "", "PersistentVolumeClaim"),
		step.wantNotScaledDown(1),

		step.unannotate(names.RemoveAnnotation, 1),
		step.wantAsBefore(1),
		step.wantPVCs(8),
	)
}
