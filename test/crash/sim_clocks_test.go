package crash

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/names"
)

// drainStartAllowance is how long a drain may wait for OSDs that start slowly: for those that are starting
// already, and for those of one more step of a rollout.
const drainStartAllowance = 2*slowStart + slowStart/2

// taskClock measures how long one task has waited without advancing.
type taskClock struct {
	task
	// waited excludes excused, the time in which the task had to wait for slow starts.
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

// subject returns whose status must explain a wait of the task. See statusOf.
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

		// A drain that a rollout starves is possible only between two of its steps, which no survey may see.
		// That the drain has advanced shows that it was possible.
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

// after returns the clock after some time, at whose beginning and end OSDs may have been starting.
func (c taskClock) after(d time.Duration, starting, startingAtEnd bool) taskClock {
	// The mons' count and placement do not depend on OSDs.
	awaitsStart := starting && c.rule() != "mons-converge"
	allowanceSpent := c.isDrain() && c.excused >= drainStartAllowance
	betweenSteps := startingAtEnd || d < time.Minute
	switch {
	case awaitsStart && !allowanceSpent:
		c.excused += d
	case awaitsStart || c.possible():
		c.waited += d
	case !betweenSteps: // the task is held by something that lasts
		return taskClock{task: c.task}
	}
	return c
}

func (c taskClock) String() string {
	return fmt.Sprintf("%s after %v, and %v of slow starts", c.what, c.waited.Round(time.Minute), c.excused.Round(time.Minute))
}
