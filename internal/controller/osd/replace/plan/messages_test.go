package plan_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
)

var update = flag.Bool("update", false, "update the golden files")

// TestMessages compares all wait messages with the golden file.
func TestMessages(t *testing.T) {
	var got strings.Builder
	for _, message := range messages() {
		message.state.Namespace = "ns"
		message.state.Rescan = advice.Do("request a device scan")
		action := plan.Next(message.state)
		if action.Kind != plan.Wait {
			t.Errorf("%s: Next = %+v, want a wait", message.name, action)
			continue
		}
		blocked := ""
		if action.NeedsPerson() {
			blocked = ", blocked"
		}
		fmt.Fprintf(&got, "# %s\n%s (%s%s)\n%s\n\n", message.name, action.Reason, action.Phase, blocked, action.String())
	}

	file := filepath.Join("testdata", "messages.golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
}

func TestStartingNamesPodProblem(t *testing.T) {
	all := messages()
	s := all[slices.IndexFunc(all, func(m messageCase) bool { return m.name == "starting" })].state
	s.PodProblem = &cephv1.Problem{Message: "pod p ran out of memory"}
	if got := plan.Next(s).Message; !strings.HasSuffix(got, "is not up yet: "+s.PodProblem.Message) {
		t.Errorf("message = %q, want it to end with the problem of the pod", got)
	}
}

// coveredReasons returns the reasons that TestMessages covers.
func coveredReasons() map[string]bool {
	reasons := map[string]bool{}
	for _, m := range messages() {
		reasons[plan.Next(m.state).Reason] = true
	}
	return reasons
}
