package pools

import (
	"strconv"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// KeepRedundancy returns the edits that make an outdated spec, such as one from a backup, safe to apply. With them, the spec
// does not lower the pool's size or min_size, and does not give it another CRUSH rule. The result maps a path in the
// PoolSpec, such as "replicated.size", to a JSON value.
func (s State) KeepRedundancy(desired Desired) map[string]any {
	have, exists := s.Pools[desired.Name]
	if !exists || s.Stretch { // in a stretch cluster, Plan changes none of these settings
		return nil
	}

	// The size is corrected in desired too, because the default min_size and the placement below depend on it.
	edits := map[string]any{}
	if desired.Spec.IsReplicated() && desired.size() < have.Size {
		desired.Spec.Replicated.Size = uint(have.Size)
		edits["replicated.size"] = int64(have.Size)
		if desired.Spec.Parameters["size"] != "" {
			edits["parameters.size"] = strconv.Itoa(have.Size)
		}
	}

	if s.plannedMinSize(desired, have) < have.MinSize {
		edits["parameters.min_size"] = strconv.Itoa(have.MinSize)
	}

	if !s.placement(desired, have).move {
		return edits
	}

	// A named rule is applied whatever enableCrushUpdates says, so the name itself has to change.
	if s.namedRule(desired) != "" {
		edits["parameters.crush_rule"], _ = s.Placement(have)
	} else {
		edits["enableCrushUpdates"] = false
	}
	return edits
}

// plannedMinSize returns the min_size that a pool has after planSettings.
func (s State) plannedMinSize(desired Desired, have pool.Detail) int {
	if wanted := desired.number("min_size"); wanted > 0 {
		return wanted
	}

	// The spec names no min_size. The pool keeps its value, unless an earlier spec had set that: it then returns to the default.
	old, _ := s.recorded(have)
	if _, fromSpec := old.Settings["min_size"]; !fromSpec {
		return have.MinSize
	}
	_, reset := s.defaultOf(desired, have, "min_size")
	size, _ := strconv.Atoi(reset) // it was formatted from a number
	return size
}
