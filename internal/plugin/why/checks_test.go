package why

import (
	"encoding/json"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/health"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// A PG that is peering is only a warning while all OSDs are up. With OSDs down it is a problem, even if Ceph reports only
// PG_DEGRADED.
func TestPeeringIsAProblemUnlessRoutine(t *testing.T) {
	const (
		onePeeringPG = `"pgmap":{"num_pgs":1,"pgs_by_state":[{"state_name":"peering","count":1}]}`
		noChecks     = `"health":{}`
		twoOSDsDown  = `"osdmap":{"num_up_osds":1,"num_in_osds":3}`
		degraded     = `"health":{"checks":{"PG_DEGRADED":{}}}`
	)

	for rest, want := range map[string]State{
		noChecks:                     Warning,
		twoOSDsDown:                  Problem,
		twoOSDsDown + "," + degraded: Problem,
	} {
		var s status.Status
		if err := json.Unmarshal([]byte("{"+onePeeringPG+","+rest+"}"), &s); err != nil {
			t.Fatal(err)
		}
		if got := troubledPGs(s); got == nil || got.State != want {
			t.Errorf("%s: got %+v, want %s", rest, got, want)
		}
	}
}

// A command in a hint gets the namespace of the cluster, and a hint to run "why" is dropped.
func TestHintOfTheOperatorBecomesTheRemedy(t *testing.T) {
	for hint, want := range map[string]string{
		"either rename it, or create it":                "either rename it, or create it",
		"run kubectl castellan mons move a":             "run kubectl castellan -n ceph mons move a",
		"run kubectl castellan why osd.1 if this lasts": "",
		"run kubectl castellan -n ceph why cluster":     "",
	} {
		const namespace = "ceph"
		got := newFinding("x").setFromOperator(Problem, namespace, cephv1.WithHint("broken", hint))
		if got.Message != "broken" || got.Remedy != want {
			t.Errorf("%s: the message is %q and the remedy %q, want %q and %q", hint, got.Message, got.Remedy, "broken", want)
		}
	}
}

func TestRemedyFitsTheStateOfThePGs(t *testing.T) {
	for state, want := range map[string]advice.Text{
		"incomplete":                       health.MissingCopyRemedy,
		"active+remapped+backfill_toofull": health.NearlyFullRemedy,
		"peering":                          health.PeeringRemedy,
		"active+recovering+degraded":       health.RecoveryRemedy,
	} {
		if got := countPGs([]pg.PG{{ID: "2.0", State: state}}, osd.Pool{ID: 2}).remedy(); got != want {
			t.Errorf("%s: the remedy is %q, want %q", state, got, want)
		}
	}
}
