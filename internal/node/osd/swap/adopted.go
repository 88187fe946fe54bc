package swap

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Withhold turns the matches of Find into questions if the disk was unused at adoption and the user has not
// named it. Such a disk can get the path of the old one at a reboot. It stays reserved.
func Withhold(out wire.Outcome, pending []wire.Pending, devices []device.Device, adopted *wire.Adopted) wire.Outcome {
	out.Matches = maps.Clone(out.Matches)
	out.Questions = maps.Clone(out.Questions)
	for id, match := range out.Matches {
		for _, d := range devices {
			named := slices.ContainsFunc(pending, func(p wire.Pending) bool { return d.Matches(p.With) })
			if d.Matches(match.Device) && adopted.Had(d) && !named {
				delete(out.Matches, id)
				out.Questions[id] = Describe(d) + " was unused when the cluster was adopted; name it with osd.rook.io/replace-with to use it"
			}
		}
	}
	return out
}
