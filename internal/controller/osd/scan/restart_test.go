package scan

import (
	"fmt"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Every node was last scanned for an operator pod that was created at time 100. created is the creation time of the current
// pod, and want the number of nodes that are scanned again.
func TestRestarts(t *testing.T) {
	now, cl := time.Unix(1790000000, 0), &cephv1.CephCluster{}
	running := func(age time.Duration) map[string]*batchv1.Job {
		return map[string]*batchv1.Job{"n0": {ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(now.Add(-age))}}}
	}
	for name, c := range map[string]struct {
		nodes   int
		created int64
		change  func(*Observed)
		want    int
	}{
		"a new pod":        {nodes: 1, created: 200, change: func(*Observed) {}, want: 1},
		"the same pod":     {nodes: 1, created: 100, change: func(*Observed) {}, want: 0},
		"an older replica": {nodes: 1, created: 50, change: func(*Observed) {}, want: 0},
		"many nodes":       {nodes: 30, created: 200, change: func(*Observed) {}, want: maxRestartScans},
		"one is running":   {nodes: 30, created: 200, change: func(o *Observed) { o.Jobs = running(time.Second) }, want: maxRestartScans - 1},
		"one hangs":        {nodes: 30, created: 200, change: func(o *Observed) { o.Jobs = running(time.Hour) }, want: maxRestartScans},
		"cordoned":         {nodes: 1, created: 200, change: func(o *Observed) { o.Resolved.Waiting = map[string]string{"n0": "cordoned"} }, want: 0},
		"a replacement": {
			nodes:   1,
			created: 200,
			change:  func(o *Observed) { o.Slots = map[string][]wire.Pending{"n0": {{OSD: 1}}} },
			want:    0,
		},
		"an unknown slot": {nodes: 1, created: 200, change: func(o *Observed) { o.UnknownSlots = map[string]string{"n0": "osd.1"} }, want: 0},
		"a refused wipe":  {nodes: 1, created: 200, change: func(o *Observed) { o.WipeableFSIDs = []string{"other"} }, want: 0},
	} {
		observed := Observed{Now: now, Reports: map[string]Report{}}
		for i := range c.nodes {
			observed.Resolved.Nodes = append(observed.Resolved.Nodes, selection.Node{Name: fmt.Sprint("n", i), Host: fmt.Sprint("n", i)})
		}
		c.change(&observed)

		// Give each node a completed report for its current request. The request depends on the report, so it is stored twice.
		for _, n := range observed.Resolved.Nodes {
			report := Report{State: "completed", Foreign: []string{"other"}, Labels: map[string]string{names.AfterRestartLabel: "100"}}
			observed.Reports[n.Name] = report
			_, report.Request = requestFor(cl, observed, n)
			observed.Reports[n.Name] = report
		}

		observed.Restarts = Restarts(cl, observed, c.created)
		if got := len(Outstanding(cl, observed)); got != c.want {
			t.Errorf("%s: %d nodes are scanned, want %d", name, got, c.want)
		}
	}
}
