package crash

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/names"
)

// This file times the tasks of expectProgress.

// drainStartAllowance is how long a drain may wait for OSDs that start slowly: for those that are starting
// already, and for those of one more step of a rollout.
const drainStartAllowance = 2*slowStart + slowStart/2

// taskClock measures how long one task has waited without advancing.
type taskClock struct {
	task
	// waited counts towards the task's limit. excused is the time spent waiting for slow starts of OSDs, which does not.
	waited, excused time.Duration
}

// taskClocks gives each task its own clock, so that work which advances cannot hide work that it starves.
type taskClocks struct {
	clocks []taskClock
	// updated is the time of the last update, and starting whether an OSD was in a slow start then.
	updated  time.Time
	starting bool
}

// rule returns the name of the rule that demands the task, such as "drain-ends".
func (t task) rule() string {
	name, _, _ := strings.Cut(strings.TrimPrefix(t.what, "rule "), ":")
	return name
}

func (t task) isDrain() bool { return t.rule() == "drain-ends" }

// queue names the tasks that take turns with t by design: the updates of one type of daemon, or the replacements.
func (t task) queue() string {
	if t.rule() == "update-ends" || t.rule() == "replacement-ends" {
		return t.what[:strings.LastIndex(t.what, ": ")]
	}
	return t.what
}

// subject returns the part of the status that must explain a stall of the task. See statusOf.
func (t task) subject() string {
	switch t.rule() {
	case "drain-ends":
		return names.ComponentDisruption
	case "mons-converge":
		return names.ComponentMon
	case "replacement-ends":
		return subjectReplacements
	}

	// The queue of an update ends with its type of daemon.
	words := strings.Fields(t.queue())
	return words[len(words)-1]
}

// update moves the clocks on to now, and returns the first whose task has waited for longer than its limit, or nil.
func (c *taskClocks) update(now time.Time, tasks []task, starting bool) *taskClock {
	advancedQueues := map[string]bool{}
	left := map[string]taskClock{}
	for _, clock := range c.clocks {
		if slices.ContainsFunc(tasks, func(t task) bool { return t.what == clock.what }) {
			left[clock.what] = clock.after(now.Sub(c.updated), c.starting, starting)
			continue
		}

		// The task has advanced. A drain that a rollout starves is possible only between two steps of that rollout, and
		// every survey may miss those moments. That it has advanced shows that it was possible, so it fails if it was late.
		if clock.isDrain() && clock.waited > clock.limit {
			return &clock
		}
		advancedQueues[clock.queue()] = true
	}

	c.clocks, c.updated, c.starting = nil, now, starting
	for _, t := range tasks {
		clock := left[t.what]
		if advancedQueues[t.queue()] || clock.limit != t.limit {
			clock = taskClock{}
		}
		clock.task = t
		if t.possible() && clock.waited > t.limit {
			return &clock
		}
		c.clocks = append(c.clocks, clock)
	}
	return nil
}

// after returns the clock d later. starting and startingAtEnd say whether an OSD was in a slow start at the beginning and the end of d.
func (c taskClock) after(d time.Duration, starting, startingAtEnd bool) taskClock {
	// The mons' count and placement do not depend on OSDs.
	awaitsStart := starting && c.rule() != "mons-converge"
	allowanceSpent := c.isDrain() && c.excused >= drainStartAllowance
	betweenSteps := startingAtEnd || d < time.Minute

	// The first case that applies decides. If none does, the task is impossible only for a moment, and its clock stands still.
	switch {
	case awaitsStart && !allowanceSpent:
		c.excused += d
	case awaitsStart || c.possible():
		c.waited += d
	case !betweenSteps: // something lasting makes the task impossible, so its clock starts again
		return taskClock{task: c.task}
	}
	return c
}

func (c taskClock) String() string {
	return fmt.Sprintf("%s after %v, and %v of slow starts", c.what, c.waited.Round(time.Minute), c.excused.Round(time.Minute))
}
