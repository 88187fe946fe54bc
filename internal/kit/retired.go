package kit

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/names"
)

// dropRetired removes from a status the conditions, components and problems that another release has left, and that no
// controller of this one would ever update. The conditions of other programs stay.
func dropRetired(status map[string]any) {
	components, _ := status["components"].(map[string]any)
	maps.DeleteFunc(components, func(name string, _ any) bool { return !names.IsReported(name) })

	// Only kit writes problems. So they also identify the conditions of a later release, which names.IsRetired cannot know.
	retired := sets.New[string]()
	dropEntries(status, "problems", func(problemType string) bool {
		if !names.IsReported(problemType) {
			retired.Insert(problemType)
		}
		return retired.Has(problemType)
	})
	dropEntries(status, "conditions", func(conditionType string) bool { return retired.Has(conditionType) || names.IsRetired(conditionType) })
}

// dropEntries removes the entries of a list in status whose type matches.
func dropEntries(status map[string]any, field string, matches func(entryType string) bool) {
	list, found := status[field].([]any)
	if !found {
		return
	}
	status[field] = slices.DeleteFunc(list, func(entry any) bool {
		fields, _ := entry.(map[string]any)
		entryType, _ := fields["type"].(string)
		return matches(entryType)
	})
}
