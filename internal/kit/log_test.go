package kit_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/go-logr/logr/funcr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

func TestWaitIsLoggedWhenItsReasonChanges(t *testing.T) {
	bench := newBench(t, keepOptions(), newKeep("ns", "a", 2))
	var lines []string
	ctx := log.IntoContext(t.Context(), funcr.New(func(_, line string) { lines = append(lines, line) }, funcr.Options{}))

	for _, wait := range []*kit.Wait{
		{Reason: "Moving", Message: "3 PGs"},
		{Reason: "Moving", Message: "2 PGs"},
		{Reason: "Full", Message: "no room", Remedy: advice.Do("add a disk"), Severity: cephv1.Blocked},
		nil, nil,
		{Reason: "Full", Message: "again"},
	} {
		bench.keeper.plan = func(*Keep, keepState) kit.Plan { return kit.Plan{Wait: wait} }
		if _, err := bench.reconciler.Reconcile(ctx, request("ns", "a")); err != nil {
			t.Fatal(err)
		}
	}

	lines = slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, "waiting") })
	want := []string{
		`"level"=0 "msg"="waiting" "reason"="Moving" "message"="3 PGs" "blocked"=false`,
		`"level"=0 "msg"="waiting" "reason"="Full" "message"="no room (remedy: add a disk)" "blocked"=true`,
		`"level"=0 "msg"="no longer waiting" "reason"="Full"`,
		`"level"=0 "msg"="waiting" "reason"="Full" "message"="again" "blocked"=false`,
	}
	if !slices.Equal(lines, want) {
		t.Errorf("the log is %q, want %q", lines, want)
	}
}
