package capacity

import (
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// The cases are in testdata/estimates.txt. Each one edits the facts below, and gives the expected result.
func TestEstimates(t *testing.T) {
	type facts struct {
		Model
		// Ask is "Move" to move osd.3 to the host of osd.0. Otherwise the result is the usage of osd.0 on a new disk of the
		// same size, in percent, for each spread.
		Ask      string
		DF       status.DF
		Degraded float64
	}
	decisiontest.Run(t, "testdata/estimates.txt", decisiontest.Table[facts]{
		New: func() *facts {
			return &facts{Model: spaceOf(hosts("a", 4, "hdd/1000/700"), "take:default~hdd host:0", 3)}
		},
		Names: map[string]any{"900K": int64(900 << 10), "2400K": int64(2400 << 10), "2800K": int64(2800 << 10)},
		Decide: func(f *facts) string {
			if f.Ask == "Move" {
				why := f.Move(map[int]map[string]string{3: f.Tree.Location(0)}, f.DF)
				if why != "" {
					return "refused | " + why
				}
				return "fits"
			}

			sizes := map[int]Size{0: {KiB: 1000, Weight: 1}}
			filling, err := f.FillingOf(sizes, f.DF, f.Degraded)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			var percents []float64
			for i, s := range filling.spreads {
				percents = append(percents, 100*filling.usage(s, filling.data[i], sizes)[0])
			}
			return fmt.Sprintf("%.0f", percents)
		},
	})
}
