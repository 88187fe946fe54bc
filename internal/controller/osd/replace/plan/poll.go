package plan

import (
	"time"

	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Poll says what a wait depends on, and thereby how often the wait is evaluated again.
type Poll int

// The values of Poll.
const (
	PollCeph Poll = iota // a state of Ceph, which cannot be watched
	PollData             // data movement; see DrainPoll
	PollNode             // a Job or its retry
	PollUser             // an action of the user
)

func (a Action) poll(p Poll) Action {
	a.Poll = p
	return a
}

// Interval returns the minimum time between two evaluations.
func (p Poll) Interval() time.Duration {
	return [...]time.Duration{PollCeph: time.Second, PollData: time.Second, PollNode: 5 * time.Second, PollUser: 30 * time.Second}[p]
}

// DrainPoll returns the poll interval of a wait for data movement, which can last for days: a
// sixteenth of the replacement's age, up to 30 seconds. It is zero for any other action.
func DrainPoll(state State, action Action, now time.Time) time.Duration {
	if state.Saved == nil || action.Poll != PollData {
		return 0
	}

	limit := 30 * time.Second
	if state.Operation == spec.Remove {
		limit = 4 * time.Second // A removal completes by itself, so a late poll delays its end. A replacement waits for a person anyway.
	}
	return min(now.Sub(state.Saved.Accepted)/16, limit)
}
