package reports

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ScanInput returns a copy of slots, the OSDs that await a new disk, without their lists of the disks that were there before.
// Those lists are the results of a scan, so saving them must not trigger another scan.
func ScanInput(slots []wire.Pending) []wire.Pending {
	input := slices.Clone(slots)
	for i := range input {
		input[i].Before = nil
	}
	return input
}

// PendingHash returns a hash of ScanInput(slots), or "" if there are none.
func PendingHash(slots []wire.Pending) string {
	if len(slots) == 0 {
		return ""
	}
	return names.Hash(wire.Encode(ScanInput(slots)))[:16]
}

// PreservedLabels returns the labels of a status ConfigMap that the next Job to write it must keep. Those are all but app and
// status, which every report has.
func PreservedLabels(labels map[string]string) map[string]string {
	preserved := map[string]string{}
	maps.Copy(preserved, labels)
	delete(preserved, "app")
	delete(preserved, "status")
	return preserved
}
