package reports

import (
	"encoding/json"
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
	encoded, err := json.Marshal(ScanInput(slots))
	if err != nil {
		panic("encoding pending slots: " + err.Error()) // they are plain values
	}
	return names.Hash(string(encoded))[:16]
}

// PreservedLabels returns the labels of a status ConfigMap that the next Job to write it must keep. Those are all but app and
// status, which every report has.
func PreservedLabels(labels map[string]string) map[string]string {
	preserved := map[string]string{}
	for key, value := range labels {
		if key != "app" && key != "status" {
			preserved[key] = value
		}
	}
	return preserved
}
