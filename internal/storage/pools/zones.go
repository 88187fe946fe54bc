package pools

import (
	"fmt"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file chooses the failure domain of a pool whose spec names none.

const zoneType = "zone"

// zonesNeeded is at least three, so that a pool with fewer replicas can later be given three.
func (d Desired) zonesNeeded() int { return max(d.size(), 3) }

// failureDomain returns the CRUSH type that separates a pool's replicas or chunks. Unless the spec names one, a new pool
// gets zones if it can, and an existing pool keeps them, so that this default never moves data.
func (s State) failureDomain(desired Desired) string {
	if desired.Spec.FailureDomain == "" && s.spreadsOverZones(desired) {
		return zoneType
	}
	return desired.Spec.EffectiveFailureDomain()
}

// spreadsOverZones reports whether each replica or chunk has a zone of its own, or could have in a new pool.
func (s State) spreadsOverZones(desired Desired) bool {
	if have, exists := s.Pools[desired.Name]; exists {
		_, current := s.Placement(have)
		return current == zoneType
	}

	// A hybrid pool chooses from two classes, which may be in different zones.
	if desired.Spec.Replicated.HybridStorage != nil {
		return false
	}

	// Every OSD must be in a zone, because CRUSH gives up a replica for which it has picked a host outside them.
	tree := subtree(s.rootAndClass(desired))
	return s.outside(tree, "osd", zoneType).Len() == 0 && s.domains(tree, zoneType).Len() >= desired.zonesNeeded()
}

// awaitZones holds back a new pool while the cluster's OSDs still appear, zone by zone.
func (s State) awaitZones(desired Desired) *kit.Wait {
	zones := s.domains(subtree(s.rootAndClass(desired)), zoneType).Len()
	if !s.Installing || desired.Spec.FailureDomain != "" || zones == 0 || zones >= desired.zonesNeeded() {
		return nil
	}

	return &kit.Wait{
		Reason: ReasonNoOSDs, For: 2 * time.Second,
		Message: fmt.Sprintf("pool %s waits for the cluster's other OSDs, because it can spread over zones if they are in %d", desired.Name, desired.zonesNeeded()),
		Remedy:  advice.Do("set %s.failureDomain", desired.path()),
	}
}
