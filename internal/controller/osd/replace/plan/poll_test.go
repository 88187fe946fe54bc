package plan

import (
	"testing"
	"time"
)

// A drain is polled less often as it gets older. The wait for a starting OSD is not slowed down.
func TestDrainPollSlowsDown(t *testing.T) {
	began := time.Unix(1790000000, 0)
	s := State{Exists: true, Safety: Unsafe, Saved: &SavedState{Accepted: began}}
	for age, want := range map[time.Duration]time.Duration{16 * time.Second: time.Second, 48 * time.Hour: 30 * time.Second} {
		if got := DrainPoll(s, s.planDrain(""), began.Add(age)); got != want {
			t.Errorf("after %v, DrainPoll = %v, want %v", age, got, want)
		}
		if got := DrainPoll(s, s.planStart(), began.Add(age)); got != 0 {
			t.Errorf("a starting OSD is delayed by %v, want no delay", got)
		}
	}
}
