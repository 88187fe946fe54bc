package options

import (
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/kit"
)

// RetryUndone is how often an option is set that Ceph does not keep. It is also how long Ceph must keep a value until its
// earlier loss no longer counts.
const RetryUndone = 5 * time.Minute

// HoldBackUndone returns the change without the options that Ceph keeps losing, which get Entry.Undone in its Record. before is
// the record that Compare was given.
//
// A lost value is set again at once, because someone may have removed it by mistake. If it is lost a second time, a daemon or
// another tool is at work, and each further attempt would only add to the mons' history and the cluster log.
func (c Change) HoldBackUndone(before Record, now time.Time) Change {
	edited := false
	for key, entry := range c.Record {
		edited = edited || entry.Want != before[key].Want
	}

	// An earlier loss stops counting after an edit, which may be the cure, and once the value has lasted.
	next := Change{Remove: c.Remove, Record: Record{}, Events: slices.Clone(c.Events)}
	isDue := func(entry Entry) bool { return now.Sub(time.Unix(entry.Restored, 0)).Abs() >= RetryUndone }
	for key, entry := range c.Record {
		if edited || isDue(entry) {
			entry.Restored, entry.Undone = 0, false
		}
		next.Record[key] = entry
	}

	for _, set := range c.Set {
		key := set.Option.String()
		old := before[key]
		isLost := !edited && old.Have != "" && old.Wants(set.Value.Text.Reveal())

		switch {
		case !isLost:
			next.Set = append(next.Set, set)
		case isDue(old):
			next.Set = append(next.Set, set)
			next.Record[key] = Entry{Want: old.Want, Restored: now.Unix(), Undone: old.Restored != 0}
		default:
			old.Undone = true
			next.Record[key] = old
			next.Events = slices.DeleteFunc(next.Events, func(event kit.Event) bool { return event == set.replacedEvent() })
		}
	}

	next.After = next.recordAfter()
	return next
}
