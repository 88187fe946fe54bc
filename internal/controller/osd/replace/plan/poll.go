package plan

import (
	"slices"
	"time"
)

// DrainPoll returns the poll interval of a wait for data movement, which can last for days: a
// sixteenth of the replacement's age, up to 30 seconds. It is zero for any other action.
func DrainPoll(s State, a Action, now time.Time) time.Duration {
	if s.Saved == nil || !slices.Contains([]string{"Draining", "NotSafeToDestroy", "SetDraining", "Queued", "NowhereToDrain"}, a.Reason) {
		return 0
	}
	return min(now.Sub(s.Saved.Accepted)/16, 30*time.Second)
}
