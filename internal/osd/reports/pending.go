package reports

import (
	"encoding/json"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ScanInput returns slots without the saved disk lists. Those lists are scan results, so saving
// them must not trigger another scan.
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

// PreservedLabels returns the report labels that the next writer must preserve.
func PreservedLabels(labels map[string]string) map[string]string {
	preserved := map[string]string{}
	for key, value := range labels {
		if key != "app" && key != "status" {
			preserved[key] = value
		}
	}
	return preserved
}
