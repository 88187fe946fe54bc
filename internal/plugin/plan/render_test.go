package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// A plan with 10,000 similar steps in each section is shortened to one screen, and still shows the two dangerous steps among them.
func TestThePlanOfTenThousandOSDsFitsAScreen(t *testing.T) {
	const osds, batchCount = 10000, 30
	const screenLines, screenBytes = 30, 2000

	var plan Result
	batches := make([][]string, batchCount)
	for id := range osds {
		osd := fmt.Sprint("osd.", id)
		batches[id%batchCount] = append(batches[id%batchCount], osd)
		plan.Disks = append(plan.Disks, remote.Disk{Node: fmt.Sprintf("%x", id/10), Device: "/dev/sdb", Use: "OSD"})
		plan.Actions = append(plan.Actions, remote.Action{Command: "osd crush reweight " + osd})
		plan.DataMoves = append(plan.DataMoves, remote.DataMove{Pool: "*", Cause: "reweighting " + osd})
	}
	plan.Restarts = []remote.Restart{{Type: "osd", Left: osds, Batches: batches}}
	plan.Disks[osds/2].Use = "OSD, after WIPING"
	plan.Actions[osds/2].Command = "osd pool rm vms"

	var out strings.Builder
	if err := plan.Render(&out); err != nil {
		t.Fatal(err)
	}

	if lines := strings.Count(out.String(), "\n"); lines > screenLines || out.Len() > screenBytes {
		t.Fatalf("the output has %d lines and %d bytes, want at most %d and %d:\n%.3000s", lines, out.Len(), screenLines, screenBytes, &out)
	}
	for _, want := range []string{"WIPING", "pool rm vms", "and 9996 more like these", "10000 in 30 batch(es)"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing:\n%s", want, &out)
		}
	}
}
