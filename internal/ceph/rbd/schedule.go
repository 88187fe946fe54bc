package rbd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Schedule is a mirror snapshot schedule.
type Schedule struct {
	Interval  string `json:"interval"`
	StartTime string `json:"start_time,omitempty"`
}

const minutesPerDay = 24 * 60

var intervalPattern = regexp.MustCompile(`^(\d{1,6})([mhd]?)$`)

// Minutes returns the interval, or 0 if it is invalid. The mgr accepts 0 and then fails to run any schedule.
func (s Schedule) Minutes() int {
	m := intervalPattern.FindStringSubmatch(s.Interval)
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(m[1])
	return n * map[string]int{"": 1, "m": 1, "h": 60, "d": minutesPerDay}[m[2]]
}

// Start returns StartTime as the number of minutes by which the mgr tells start times apart, or -1 if there is no
// start time. The number includes the zone's offset, so it is only good for comparisons. ok is false if StartTime is invalid.
func (s Schedule) Start() (minutes int, ok bool) {
	for _, date := range []string{"", "2006-01-02T", "2006-01-02 "} {
		for _, clock := range []string{"15:04", "15:04:05", "15:04Z07:00", "15:04:05Z07:00"} {
			if t, err := time.Parse(date+clock, s.StartTime); err == nil {
				_, offset := t.Zone()
				return t.Hour()*60 + t.Minute() + (offset/60+minutesPerDay)%minutesPerDay, true
			}
		}
	}
	return -1, s.StartTime == ""
}

// In reports whether list has a schedule that the mgr considers equal, such as 1h for 60m.
func (s Schedule) In(list []Schedule) bool {
	start, _ := s.Start()
	return slices.ContainsFunc(list, func(other Schedule) bool {
		otherStart, ok := other.Start()
		return ok && otherStart == start && other.Minutes() == s.Minutes()
	})
}

// Level is what a schedule covers within a pool. The most specific level of an image applies.
type Level struct {
	// WholePool covers all namespaces. Otherwise the level is Namespace, or one image in it.
	WholePool          bool
	Namespace, ImageID string
}

// ShortestInterval returns the shortest interval among the schedules that apply to an image, or 0 if none does.
func ShortestInterval(schedules map[Level][]Schedule, namespace, imageID string) time.Duration {
	for _, level := range []Level{{Namespace: namespace, ImageID: imageID}, {Namespace: namespace}, {WholePool: true}} {
		if list := schedules[level]; len(list) > 0 {
			shortest := slices.MinFunc(list, func(a, b Schedule) int { return a.Minutes() - b.Minutes() })
			return time.Duration(shortest.Minutes()) * time.Minute
		}
	}
	return 0
}

// Schedules reads a pool's schedules from where the mgr stores them, so it needs no mgr.
func Schedules(ctx context.Context, objects ceph.Objects, pool string) (map[Level][]Schedule, error) {
	at := ceph.Object{Pool: pool, Name: "rbd_mirror_snapshot_schedule"}
	omap, err := objects.Omap(ctx, at)
	if ceph.IgnoreNotFound(err) != nil {
		return nil, err
	}

	all := map[Level][]Schedule{}
	for key, value := range omap { // POOL-ID[/NAMESPACE[/IMAGE-ID]]
		list, err := ceph.Decode[[]Schedule](at.Name, value)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(list, func(a, b Schedule) int { return cmp.Or(a.Minutes()-b.Minutes(), cmp.Compare(a.StartTime, b.StartTime)) })

		_, rest, nested := strings.Cut(key, "/")
		namespace, image, _ := strings.Cut(rest, "/")
		all[Level{WholePool: !nested, Namespace: namespace, ImageID: image}] = list
	}
	return all, nil
}

// AddSchedule adds a schedule to a pool or namespace. EINVAL: the namespace is not in mode image.
func AddSchedule(pool string, at Level, s Schedule) ceph.Change {
	return scheduleChange("adding", "add", pool, at, s)
}

// RemoveSchedule removes a schedule if it exists. Errors are those of AddSchedule.
func RemoveSchedule(pool string, at Level, s Schedule) ceph.Change {
	return scheduleChange("removing", "remove", pool, at, s)
}

func scheduleChange(doing, verb, pool string, at Level, s Schedule) ceph.Change {
	level := pool + "/"
	if !at.WholePool {
		level += at.Namespace + "/"
	}
	cmd := ceph.Cmd("rbd mirror snapshot schedule "+verb, "level_spec", level, "interval", s.Interval)
	if s.StartTime != "" {
		cmd.Args["start_time"] = s.StartTime
	}
	return ceph.Change{What: fmt.Sprintf("%s snapshot schedule %s of %s", doing, s.Interval, level), To: ceph.ToMgr, Command: cmd}
}
