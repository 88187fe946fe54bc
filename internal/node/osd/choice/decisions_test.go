package choice

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// Each row of testdata/choose.txt changes the spec or the two blank disks, and gives the verdicts on both.
func TestChooseDecisions(t *testing.T) {
	type node struct {
		Facts
		Spec     wire.Selection
		sda, sdb device.Device
	}
	decisiontest.Run(t, "testdata/choose.txt", decisiontest.Table[node]{
		New: func() *node { return &node{FSID: "ours", sda: blank("sda"), sdb: blank("sdb")} },
		Decide: func(n *node) string {
			sel, err := Compile(n.Spec)
			if err != nil {
				t.Fatal(err)
			}
			devices := []device.Device{n.sda, n.sdb}
			verdicts := Choose(devices, sel, n.Facts)
			var summary []string
			for _, v := range verdicts {
				text := string(v.Reason)
				if v.Use {
					text = "used"
				}
				if v.Withheld {
					text += " withheld"
				}
				summary = append(summary, text)
			}
			sda := verdicts[0]
			return fmt.Sprintf("%s | %s; class %q; %d wipeable",
				strings.Join(summary, ", "), sda.Message, sda.Config.DeviceClass, len(Wipeable(devices, sel, n.Facts)))
		},
	})
}
