package pools

import (
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
)

// awaitStretch returns why a pool of a stretch cluster cannot be created yet, or nil.
func (s State) awaitStretch(desired Desired) *kit.Wait {
	if _, exists := s.Pools[desired.Name]; exists {
		return nil
	}

	_, hasRule := s.ruleByName(zones.Rule)
	switch {
	case !hasRule:
		return &kit.Wait{
			Reason:  ReasonNoOSDs,
			Message: "pool " + desired.Name + " needs OSDs in both zones",
			For:     3 * time.Second,
		}
	case s.StretchMode.Degraded > 0:
		return &kit.Wait{Reason: "ZoneLost", Message: "pool " + desired.Name + " is not created until both zones have recovered, " +
			"because Ceph would give it only two replicas", For: 15 * time.Second}
	}
	return nil
}

// ignoredInStretch describes the settings that stretch mode overrides.
func (s State) ignoredInStretch(desired []Desired) (messages []string) {
	if !s.Stretch {
		return nil
	}

	for _, desiredPool := range desired {
		for field, set := range map[string]bool{
			"deviceClass":              desiredPool.Spec.DeviceClass != "",
			"crushRoot":                desiredPool.Spec.CrushRoot != "",
			"replicated.hybridStorage": desiredPool.Spec.Replicated.HybridStorage != nil,
			"parameters.crush_rule":    desiredPool.Spec.Parameters["crush_rule"] != "",
			"parameters.min_size":      desiredPool.Spec.Parameters["min_size"] != "",
		} {
			if set {
				messages = append(messages, desiredPool.Field+"."+field+" has no effect in a stretch cluster")
			}
		}
	}

	slices.Sort(messages)
	return slices.Compact(messages)
}
