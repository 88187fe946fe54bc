package why

import (
	"encoding/json"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestPeeringIsAProblemUnlessRoutine(t *testing.T) {
	for rest, want := range map[string]State{
		`"health":{}`: Warning,
		`"osdmap":{"num_up_osds":1,"num_in_osds":3}`:                                        Problem,
		`"osdmap":{"num_up_osds":1,"num_in_osds":3},"health":{"checks":{"PG_DEGRADED":{}}}`: Problem,
	} {
		var s status.Status
		if err := json.Unmarshal([]byte(`{"pgmap":{"num_pgs":1,"pgs_by_state":[{"state_name":"peering","count":1}]},`+rest+`}`), &s); err != nil {
			t.Fatal(err)
		}
		if got := troubledPGs(s); got == nil || got.State != want {
			t.Errorf("%s: got %+v, want %s", rest, got, want)
		}
	}
}
