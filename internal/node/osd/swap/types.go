// Package swap identifies the replacement disk for a destroyed OSD.
//
// It is pure and never guesses: a match needs evidence, and ambiguous cases become questions for
// the user.
package swap

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// OldUUIDs returns the uuids that must not be reported or started any more.
func OldUUIDs(pending []wire.Pending) []string {
	var uuids []string
	for _, p := range pending {
		if p.UUID != "" && !slices.Contains(uuids, p.UUID) {
			uuids = append(uuids, p.UUID)
		}
	}
	return uuids
}
