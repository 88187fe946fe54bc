package status

import (
	"testing"

	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
)

// Ceph calls a PG clean even if a scrub has found a bad copy in it.
func TestDamagedPGsAreNotCalledClean(t *testing.T) {
	const want = "1 of 33 PGs have damaged or missing objects"
	for _, state := range []string{"active+clean+inconsistent", "active+recovery_unfound+degraded"} {
		field := dataField([]cephstatus.StateCount{{State: "active+clean", Count: 32}, {State: state, Count: 1}})
		if field.Value != want {
			t.Errorf("with a PG that is %s, Data is %q, want %q", state, field.Value, want)
		}
	}
}
