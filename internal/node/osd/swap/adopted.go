package swap

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Withhold turns the matches of Find into questions if the disk was unused at adoption and the user has not named it.
// Such a disk may be in the old slot only in appearance, because it can get the old disk's path at a reboot. The disk
// stays reserved.
func Withhold(outcome wire.Outcome, pending []wire.Pending, devices []device.Device, adopted *wire.Adopted) wire.Outcome {
	outcome.Matches = maps.Clone(outcome.Matches)
	outcome.Questions = maps.Clone(outcome.Questions)

	for id, match := range outcome.Matches {
		for _, d := range devices {
			named := slices.ContainsFunc(pending, func(p wire.Pending) bool { return d.Matches(p.With) })
			if d.Matches(match.Device) && adopted.Had(d) && !named {
				delete(outcome.Matches, id)
				outcome.Questions[id] = Describe(d) + " was unused when the cluster was adopted; name it with osd.rook.io/replace-with=" + match.Device + " to use it"
			}
		}
	}

	return outcome
}
