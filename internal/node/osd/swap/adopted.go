package swap

import (
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Withhold turns a match of Find into a question if it would format a disk that was unused at adoption, and the user has
// not named its data disk. Such a disk may be in the old slot only in appearance, because it can get the old disk's path at
// a reboot. The disks stay reserved.
func Withhold(outcome wire.Outcome, pending []wire.Pending, devices []device.Device, adopted *wire.Adopted) wire.Outcome {
	outcome.Matches = maps.Clone(outcome.Matches)
	outcome.Questions = maps.Clone(outcome.Questions)

	// The answer to any question can be the name of a data disk, so each question says what else that would format.
	f := newFinder(pending, devices, nil)
	for _, osd := range pending {
		question, asked := outcome.Questions[osd.OSD]
		if !asked || !f.lacksMetadataDevice(osd) {
			continue
		}
		if warning := f.warnOfUnusedSuccessor(osd.MetadataDisk, adopted); warning != "" {
			outcome.Questions[osd.OSD] = warning + "; " + question
		}
	}

	for id, match := range outcome.Matches {
		var doubts []string
		named := false
		for _, d := range devices {
			forData := d.Matches(match.Device)
			if forData && slices.ContainsFunc(pending, func(p wire.Pending) bool { return d.Matches(p.With) }) {
				named = true
			}

			// A metadata device that already holds the databases of other OSDs has nothing left to lose.
			forDatabases := d.Matches(match.MetadataDevice) && len(d.OSDs) == 0
			switch {
			case forData && adopted.Had(d):
				doubts = append(doubts, Describe(d)+" was unused when the cluster was adopted")
			case forDatabases && adopted.Had(d):
				doubts = append(doubts, "the new metadata device "+Describe(d)+" was unused when the cluster was adopted")
			}
		}
		if named || len(doubts) == 0 {
			continue
		}

		remedy := "name it with osd.rook.io/replace-with=" + match.Device + " to use it"
		if match.MetadataDevice != "" {
			remedy = "name the data disk with osd.rook.io/replace-with=" + match.Device + " to use both new disks"
		}
		delete(outcome.Matches, id)
		outcome.Questions[id] = strings.Join(append(doubts, remedy), "; ")
	}

	return outcome
}

// warnOfUnusedSuccessor returns a warning if the disk that would replace a lost metadata device was unused at adoption, or "".
// Callers put the warning first, because long messages are cut off.
func (f *finder) warnOfUnusedSuccessor(old wire.Disk, adopted *wire.Adopted) string {
	index, problem := f.metadataSuccessor(old)
	if problem != "" || len(f.all[index].OSDs) > 0 || !adopted.Had(f.all[index]) {
		return ""
	}
	return "naming a data disk also formats " + Describe(f.all[index]) + " for the databases, which was unused when the cluster was adopted"
}
