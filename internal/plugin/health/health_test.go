package health

import (
	"encoding/json"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func TestPeeringIsCriticalUnlessRoutine(t *testing.T) {
	for rest, want := range map[string]string{
		`"health":{}`: Warning,
		`"health":{"checks":{"PG_AVAILABILITY":{}}}`: Critical,
		`"osdmap":{"num_up_osds":1,"num_in_osds":3}`: Critical,
	} {
		var s status.Status
		err := json.Unmarshal([]byte(`{"pgmap":{"num_pgs":1,"pgs_by_state":[{"state_name":"peering","count":1}]},`+rest+`}`), &s)
		if got := placementGroups(s); err != nil || got.Status != want {
			t.Errorf("%s: %+v, %v", rest, got, err)
		}
	}
}
