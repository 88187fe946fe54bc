package fs

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

const (
	// ScheduleModule is the mgr module that takes and prunes snapshots.
	ScheduleModule = "snap_schedule"
	// MinutesOption is the mgr option that allows intervals in minutes.
	MinutesOption = "mgr/snap_schedule/allow_m_granularity"
	// ScheduleTime is the layout of a schedule's times, which are UTC.
	ScheduleTime = "2006-01-02T15:04:05"
	// ScheduledName is the layout of the name of a scheduled snapshot.
	ScheduledName = "scheduled-2006-01-02-15_04_05_UTC"
)

// Schedule takes snapshots of a directory.
type Schedule struct {
	FS   string `json:"fs"`
	Path string `json:"path"`
	// Interval is a number and one of the units m, h, d, w, M and y.
	Interval string `json:"schedule"`
	// Start defaults to the midnight before the schedule is added.
	Start string `json:"start,omitempty"`
}

// ScheduleStatus is a schedule and what it has done.
type ScheduleStatus struct {
	Schedule
	// Retention is shared by the schedules of a directory.
	Retention    Retention `json:"retention"`
	Created      string    `json:"created"`
	First        string    `json:"first"`
	Last         string    `json:"last"`
	LastPruned   string    `json:"last_pruned"`
	CreatedCount int       `json:"created_count"`
	PrunedCount  int       `json:"pruned_count"`
	// Active becomes false if the directory is missing when a snapshot is due.
	Active bool `json:"active"`
}

// Schedules returns the schedules of one directory.
func Schedules(ctx context.Context, c ceph.Commander, name, path string) ([]ScheduleStatus, error) {
	return ceph.MgrJSON[[]ScheduleStatus](ctx, c, ceph.Query("fs snap-schedule status", "fs", name, "path", path))
}

// Period returns the interval as Ceph counts it, or 0 if it is invalid.
func (s Schedule) Period() time.Duration {
	const day = 24 * time.Hour
	units := map[string]time.Duration{"m": time.Minute, "h": time.Hour, "d": day, "w": 7 * day, "M": 30 * day, "y": 365 * day}

	unit := strings.TrimLeft(s.Interval, "0123456789")
	count, _ := strconv.Atoi(strings.TrimSuffix(s.Interval, unit))
	return time.Duration(count) * units[unit]
}

// Matches reports whether adding s could have resulted in stored. Ceph stores a schedule without a Start as starting at midnight.
func (s Schedule) Matches(stored Schedule) bool {
	if s.Start == "" && strings.HasSuffix(stored.Start, "T00:00:00") {
		stored.Start = ""
	}
	return s == stored
}

// Add adds the schedule. EEXIST: there is one with that period and start; ENOENT: it is invalid.
func (s Schedule) Add() ceph.Change { return s.change("adding", "add", "snap_schedule") }

// Remove removes the schedule and keeps its snapshots. ENOENT: there is none.
func (s Schedule) Remove() ceph.Change { return s.change("removing", "remove", "repeat") }

func (s Schedule) change(doing, verb, intervalArg string) ceph.Change {
	cmd := ceph.Cmd("fs snap-schedule "+verb, "fs", s.FS, "path", s.Path, intervalArg, s.Interval)
	if s.Start != "" {
		cmd.Args["start"] = s.Start
	}
	return ceph.Change{What: doing + " the " + s.Interval + " snapshot schedule of " + s.Path, To: ceph.ToMgr, Command: cmd}
}

// Retention is the number of scheduled snapshots to keep for each unit of Schedule.Interval, and under
// "n" regardless of their age. If it is empty, Ceph keeps as many as a directory can have.
type Retention map[string]int

var retentionTerm = regexp.MustCompile(`([1-9][0-9]{0,5})([nmhdwMy])`)

// ParseRetention accepts the form "24h4w". Unlike Ceph, it ignores no part of its input. It must reject
// "h 24": that has no effect under Rook, so applying it would prune an adopted filesystem's snapshots.
func ParseRetention(text string) (Retention, error) {
	r := Retention{}
	for _, m := range retentionTerm.FindAllStringSubmatch(text, -1) {
		r[m[2]], _ = strconv.Atoi(m[1])
	}

	// The lengths differ if the text has anything but terms, or a unit twice.
	if text == "" || len(r.String()) != len(text) {
		return nil, fmt.Errorf("%q is not a retention such as 24h or 24h4w; the units are n, m, h, d, w, M and y, each at most once", text)
	}
	return r, nil
}

// String returns the form "24h4w".
func (r Retention) String() (text string) {
	for _, unit := range slices.Sorted(maps.Keys(r)) {
		text += strconv.Itoa(r[unit]) + unit
	}
	return text
}

// Add adds to the retention of a directory. ENOENT: it has no schedule; EIO: a unit is already set.
func (r Retention) Add(name, path string) ceph.Change { return r.change("adding", "add", name, path) }

// Remove undoes Add. ENOENT: a count differs.
func (r Retention) Remove(name, path string) ceph.Change {
	return r.change("removing", "remove", name, path)
}

func (r Retention) change(doing, verb, name, path string) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("%s the retention %s of %s", doing, r, path), To: ceph.ToMgr,
		Command: ceph.Cmd("fs snap-schedule retention "+verb, "fs", name, "path", path, "retention_spec_or_period", r.String())}
}
