package observe

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The OSD is down and not safe to destroy. Its removal has stalled only if PGs wait for an OSD that is too full.
func TestRemovalOfADeadOSDStallsOnlyForLackOfRoom(t *testing.T) {
	dead := facts{Operation: spec.Remove, Safety: plan.Unsafe}
	for state, want := range map[string]bool{
		"active+undersized+degraded+remapped+backfill_toofull": true,
		"active+undersized+degraded+remapped+backfilling":      false,
		"active+clean": false,
	} {
		stat := pg.Stat{NumPGs: 1, ByState: []pg.Count{{Name: state, Num: 1}}}
		if got := dead.stalled(stat); got != want {
			t.Errorf("stalled = %t with a PG that is %s, want %t", got, state, want)
		}
	}
}
