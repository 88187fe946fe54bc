package swap

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// Each row of testdata/decisions.txt describes a node. Ask selects the function under test; the default is Find with AddSwapped.
func TestDecisions(t *testing.T) {
	type facts struct {
		Ask       string
		Pending   []wire.Pending
		Occupants []wire.Occupant
		Disks     []device.Device
		Volumes   []wire.PersistentVolume
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{"10G": uint64(10 << 30), "20G": uint64(20 << 30), "hasFilesystem": device.HasFilesystem},
		Decide: func(f *facts) string {
			switch f.Ask {
			case "Remains":
				var names []string
				for _, d := range Remains(f.Pending[0], f.Disks) {
					names = append(names, d.Name)
				}
				return fmt.Sprint(names)
			case "Compare":
				g := group{members: f.Pending, old: f.Pending[0].Old}
				return map[likeness]string{indistinguishable: "unknown", sameDisk: "same", otherDisk: "other"}[g.compareWithOld(f.Disks[0])]
			case "Keeps":
				g := group{members: f.Pending}
				return fmt.Sprint(g.keeps(f.Disks[0]))
			case "Groups":
				return fmt.Sprint(len(newFinder(f.Pending, nil, nil).groups))
			}

			found := Find(f.Pending, f.Disks, f.Volumes...)
			return summarize(AddSwapped(found, f.Occupants, f.Disks, f.Volumes...))
		},
	})
}

// summarize returns what becomes of osd.0 and osd.1. The detail has the questions, the doubts and who holds each reserved disk.
func summarize(o wire.Outcome) string {
	var summary []string
	addIf := func(condition bool, format string, args ...any) {
		if condition {
			summary = append(summary, strings.TrimSpace(fmt.Sprintf(format, args...)))
		}
	}

	detail := ""
	for id := range 2 {
		match, matched := o.Matches[id]
		addIf(matched, "%d gets %s %s", id, match.Device, match.MetadataDevice)
		addIf(o.Questions[id] != "", "%d asks", id)

		found, swapped := o.Swapped[id]
		addIf(swapped, "%d swapped %s", id, found.Device)
		addIf(found.Metadata, "metadata")
		addIf(found.Elsewhere, "elsewhere")
		addIf(found.NeedsName, "by name")
		addIf(found.Doubt != "", "in doubt")
		addIf(o.Wipes[id] != nil, "may wipe")
		detail += o.Questions[id] + found.Doubt
	}
	addIf(len(o.Reserved) > 0, "reserves %s", strings.Join(slices.Sorted(maps.Keys(o.Reserved)), " "))
	addIf(o.Refused, "refused")

	text := fmt.Sprint(cmp.Or(strings.Join(summary, ", "), "nothing"), " | ", detail, o.Reserved)
	return strings.ReplaceAll(text, "/dev/", "")
}
