package status

import (
	"regexp"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/display"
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

func TestCommandsOfStopAndMaintenanceHaveTheirOwnLine(t *testing.T) {
	view := View{Cluster: &cephv1.CephCluster{}}
	status := &view.Cluster.Status
	for _, condition := range []string{names.ConditionStopped, names.ConditionNodeMaintenance} {
		problem := cephv1.Problem{Type: condition, Message: "it waits", Remedy: advice.Do("to go on").Plugin("ns", "cluster stop --force")}
		status.Problems = append(status.Problems, problem)
		status.Conditions = append(status.Conditions, cephv1.Condition{Type: cephv1.ConditionType(condition), Message: problem.String()})
	}

	var out strings.Builder
	display.NewPage(&out).Fields(view.healthFields()...)

	for _, label := range []string{"Stop", "Maintenance"} {
		want := label + ` +it waits\n +to go on:\n +kubectl castellan -n ns cluster stop --force\n`
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("the fields are:\n%s\nwant a match of %q", &out, want)
		}
	}
}
