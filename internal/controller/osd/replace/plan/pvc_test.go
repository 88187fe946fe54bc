package plan

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The old OSD has left the OSD map. In every operation, its PVC is deleted only if it was drained and the user does not keep it.
func TestOnlyDrainedPVCsAreDeleted(t *testing.T) {
	for _, op := range []spec.Operation{spec.Replace, spec.Remove, spec.Migrate} {
		for _, c := range []struct {
			drained, preserve bool
			want              Kind
		}{
			{drained: true, want: DeletePVC},
			{drained: true, preserve: true, want: ReleasePVC},
			{want: ReleasePVC},
		} {
			saved := &SavedState{UUID: "old", Drained: c.drained, Record: wire.OSD{Volumes: &wire.Volumes{}}}
			s := State{
				Operation:      op,
				CephAnswered:   true,
				Requested:      true,
				InProgress:     true,
				DoNotReconcile: true,
				Saved:          saved,
				PVCs:           PVCs{Old: "data", Preserve: c.preserve},
			}
			if got := Next(s).Kind; got != c.want {
				t.Errorf("%s with drained = %t and preserve = %t: Next = %s, want %s", op.Noun(), c.drained, c.preserve, got, c.want)
			}
		}
	}
}
