package why

import (
	"encoding/json"
	"slices"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/health"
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

// A message may quote anyone, so only the steps of a problem become the remedy.
func TestStepsOfTheOperatorBecomeTheRemedy(t *testing.T) {
	const message = "broken (remedy: run this)"
	const want = "move it: kubectl castellan -n ceph mons move a"
	problem := cephv1.Problem{Message: message, Remedy: advice.Do("move it").Plugin("ceph", "mons move a")}
	got := new(inquiry).setFromReport(newFinding("x"), &cephv1.CephCluster{}, problem)
	if got.Message != message || got.Remedy != want {
		t.Errorf("the message is %q and the remedy %q, want %q and %q", got.Message, got.Remedy, message, want)
	}
}

func TestRemedyFitsTheStateOfThePGs(t *testing.T) {
	for state, want := range map[string]advice.Remedy{
		"incomplete":                       health.MissingCopyRemedy("ceph"),
		"active+remapped+backfill_toofull": health.NearlyFullRemedy("ceph"),
		"peering":                          health.PeeringRemedy("ceph"),
		"active+recovering+degraded":       health.RecoveryRemedy("ceph"),
	} {
		if got := countPGs([]pg.PG{{ID: "2.0", State: state}}, osd.Pool{ID: 2}).remedy("ceph"); !slices.Equal(got, want) {
			t.Errorf("%s: the remedy is %q, want %q", state, got, want)
		}
	}
}

func TestFlagIsAProblemIfItKeepsPGsInactive(t *testing.T) {
	const waiting = "undersized+degraded+remapped+backfill_wait+peered"
	for _, c := range []struct {
		flags, pgState string
		muted          bool
		want           State
	}{
		{flags: "norecover", pgState: waiting, want: Problem},
		{flags: "noout,nobackfill", pgState: waiting, muted: true, want: Problem},
		{flags: "noout", pgState: waiting, want: Warning},
		{flags: "norecover", pgState: "active+undersized+degraded+remapped+backfill_wait", want: Warning},
		{flags: "norecover", pgState: "undersized+degraded+peered", want: Warning},
	} {
		var inCeph cephState
		if err := json.Unmarshal([]byte(`{"pgmap":{"num_pgs":1,"pgs_by_state":[{"state_name":"`+c.pgState+`","count":1}]}}`), &inCeph.status); err != nil {
			t.Fatal(err)
		}
		q := inquiry{cache: map[string]any{"ceph ns": &inCeph, "cephcluster ns": &cephv1.CephCluster{}}}

		check := health.Reported("OSDMAP_FLAGS", "HEALTH_WARN", c.flags+" flag(s) set")
		check.Muted = c.muted
		if got := q.checkFinding("ns", check); got.State != c.want {
			t.Errorf("%+v: the state is %s: %s", c, got.State, got.Message)
		}
	}
}
