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
	q := slices.Clone(slots)
	for i := range q {
		q[i].Before = nil
	}
	return q
}

// PendingHash returns a hash of ScanInput(slots), or "" if there are none.
func PendingHash(slots []wire.Pending) string {
	if len(slots) == 0 {
		return ""
	}
	b, err := json.Marshal(ScanInput(slots))
	if err != nil {
		panic("encoding pending slots: " + err.Error()) // they are plain values
	}
	return names.Hash(string(b))[:16]
}

// PreservedLabels returns the report labels that the next writer must preserve.
func PreservedLabels(of map[string]string) map[string]string {
	out := map[string]string{}
	for k, v := range of {
		if k != "app" && k != "status" {
			out[k] = v
		}
	}
	return out
}
