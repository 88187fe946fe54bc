package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

func TestThePlanOfTenThousandOSDsFitsAScreen(t *testing.T) {
	var r Result
	batches := make([][]string, 30)
	for id := range 10000 {
		osd := fmt.Sprint("osd.", id)
		batches[id%30] = append(batches[id%30], osd)
		r.Disks = append(r.Disks, remote.Disk{Node: fmt.Sprintf("%x", id/10), Device: "/dev/sdb", Use: "OSD"})
		r.Actions = append(r.Actions, remote.Action{Command: "osd crush reweight " + osd})
		r.DataMoves = append(r.DataMoves, remote.DataMove{Pool: "*", Cause: "reweighting " + osd})
	}
	r.Restarts = []remote.Restart{{Stage: rollout.Stage{Type: "osd", Left: 10000}, Batches: batches}}
	r.Disks[5000].Use, r.Actions[5000].Command = "OSD, after WIPING", "osd pool rm vms"
	var b strings.Builder
	if err := r.Render(&b); err != nil || strings.Count(b.String(), "\n") > 30 || b.Len() > 2000 {
		t.Fatalf("%v:\n%.3000s", err, &b)
	}
	for _, want := range []string{"WIPING", "pool rm vms", "and 9996 more like these", "10000 in 30 batch(es)"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing:\n%s", want, &b)
		}
	}
}
