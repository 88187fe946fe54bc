// Package swap identifies the replacement disk for a destroyed OSD.
//
// It is pure and never guesses: a match needs evidence, and ambiguous cases become questions for
// the user.
//
// The package uses these terms:
//
//   - A pending OSD is being replaced and waits for a disk. An occupant is any other OSD of the node.
//   - A slot is where a disk is plugged in. It is known by the disk's by-path link, or by its bay in an enclosure.
//   - A neighbor is a disk that held no OSD of the cluster when an OSD was last found on the node. It is not a new disk.
//   - A reserved disk is kept from becoming a new OSD, because a replacement may need it.
//   - A successor is the disk that takes the place of a missing one.
package swap

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// OldUUIDs returns the uuids of the pending OSDs. These OSDs must not be reported or started any more.
func OldUUIDs(pending []wire.Pending) []string {
	var uuids []string
	for _, p := range pending {
		if p.UUID != "" && !slices.Contains(uuids, p.UUID) {
			uuids = append(uuids, p.UUID)
		}
	}
	return uuids
}
