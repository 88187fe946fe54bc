package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/pg"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
)

// copyingStates are those of a PG that copies data or waits for its turn. A PG that only lacks an OSD has none of them.
var copyingStates = []string{"recovering", "recovery_wait", "backfilling", "backfill_wait"}

// Recovery is what Ceph has yet to copy, to restore redundancy or to rebalance.
type Recovery struct {
	// Objects counts the copies of objects that are missing or misplaced.
	Objects int64 `json:"objects"`
	// Bytes is an estimate from the average size of an object, because Ceph does not count them.
	Bytes          int64 `json:"bytes"`
	BytesPerSecond int64 `json:"bytesPerSecond"`
}

// recoveryOf returns nil unless Ceph is copying data, or is about to.
func recoveryOf(pgs cephstatus.PGMap) *Recovery {
	isCopying := slices.ContainsFunc(pgs.ByState, func(s cephstatus.StateCount) bool {
		return slices.ContainsFunc(copyingStates, func(state string) bool { return pg.HasState(s.State, state) })
	})
	objects := pgs.DegradedObjects + pgs.MisplacedObjects
	if !isCopying || objects == 0 {
		return nil
	}

	averageSize := pgs.DataBytes / max(pgs.NumObjects, 1)
	return &Recovery{Objects: objects, Bytes: objects * averageSize, BytesPerSecond: pgs.RecoveringBytesPerSec}
}

func (r Recovery) line() string {
	left := fmt.Sprintf("%d objects (about %s) to copy", r.Objects, kit.Bytes(float64(r.Bytes)))
	if r.BytesPerSecond == 0 {
		return left + "; Ceph reports no rate at the moment"
	}

	const longest = 1000 * 24 * 60 * 60 // seconds; a tiny rate would overflow a Duration
	timeLeft := time.Duration(min(r.Bytes/r.BytesPerSecond, longest)) * time.Second
	return fmt.Sprintf("%s at %s/s, %s left", left, kit.Bytes(float64(r.BytesPerSecond)), rollout.About(timeLeft))
}
