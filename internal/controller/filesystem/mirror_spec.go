package filesystem

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// mirrorSettings is spec.mirroring in Ceph's terms. The type is also that of the record, which lists what the operator may
// have added to Ceph, and therefore may remove.
type mirrorSettings struct {
	// ID is the filesystem's ID.
	ID          int                     `json:"id"`
	Peers       []fs.Peer               `json:"peers,omitempty"`
	Directories []string                `json:"directories,omitempty"`
	Schedules   []fs.Schedule           `json:"schedules,omitempty"`
	Retention   map[string]fs.Retention `json:"retention,omitempty"`
	// invalidRetention is set if Retention must not be applied. The other settings are not affected.
	invalidRetention *unhandled.Field
}

// mirrored reports whether the spec enables mirroring.
func mirrored(f *cephv1.CephFilesystem) bool {
	return f.Spec.Mirroring != nil && f.Spec.Mirroring.Enabled
}

var scheduleInterval = regexp.MustCompile(`^[1-9][0-9]{0,5}[mhdwMy]$`)

// parseMirroring converts all of spec.mirroring but the peers. The error names the first invalid field.
func parseMirroring(filesystem *cephv1.CephFilesystem) (settings mirrorSettings, err error) {
	if !mirrored(filesystem) {
		return settings, nil
	}

	// check sets err unless ok or an earlier check has failed. The index i goes into the "[]" of field.
	check := func(ok bool, field string, i int, format string, args ...any) {
		if !ok && err == nil {
			err = kit.Terminal("spec.mirroring."+strings.Replace(field, "[]", fmt.Sprintf("[%d]", i), 1), format, args...)
		}
	}

	// cleanPath checks a path and returns it in canonical form.
	cleanPath := func(field string, i int, dir string) string {
		check(path.IsAbs(dir) && !strings.ContainsFunc(dir, unicode.IsControl), field, i, "%q is not an absolute path", dir)
		return path.Clean(dir)
	}

	for i, dir := range filesystem.Spec.Mirroring.Directories {
		dir = cleanPath("directories[]", i, dir)
		for _, other := range settings.Directories {
			check(!fs.Nested(dir, other), "directories[]", i, "%s overlaps %s", dir, other)
		}
		settings.Directories = append(settings.Directories, dir)
	}

	for i, entry := range filesystem.Spec.Mirroring.SnapshotSchedules {
		start, ok := parseStart(entry.StartTime)
		dir := cleanPath("snapshotSchedules[].path", i, cmp.Or(entry.Path, "/"))
		schedule := fs.Schedule{FS: filesystem.Name, Path: dir, Interval: entry.Interval, Start: start}
		check(scheduleInterval.MatchString(schedule.Interval), "snapshotSchedules[].interval", i,
			"%q is not a number followed by m, h, d, w, M or y", schedule.Interval)
		check(ok, "snapshotSchedules[].startTime", i, "%q is not a time such as %s", entry.StartTime, fs.ScheduleTime)
		if !slices.Contains(settings.Schedules, schedule) {
			settings.Schedules = append(settings.Schedules, schedule)
		}
	}

	settings.Retention, settings.invalidRetention = unhandled.Retention(filesystem)
	return settings, err
}

// parseStart converts a schedule's startTime to UTC, in Ceph's format. An empty text is valid, and stays empty.
func parseStart(text string) (utc string, ok bool) {
	for _, layout := range []string{fs.ScheduleTime, time.RFC3339, "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC().Format(fs.ScheduleTime), true
		}
	}
	return "", text == ""
}

// union returns the settings that are in m or other. Where both have a retention for a directory, that of m wins.
func (m mirrorSettings) union(other mirrorSettings) mirrorSettings {
	return mirrorSettings{
		ID:          m.ID,
		Peers:       mergeLists(m.Peers, other.Peers),
		Retention:   mergeMaps(m.Retention, other.Retention),
		Directories: mergeLists(m.Directories, other.Directories),
		Schedules:   mergeLists(m.Schedules, other.Schedules),
	}
}

// mergeMaps returns the entries of both maps. For a key that is in both, first wins.
func mergeMaps[V any](first, second map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, second)
	maps.Copy(all, first)
	return all
}

// mergeLists returns first, followed by the elements of second that first lacks.
func mergeLists[T comparable](first, second []T) []T {
	return slices.Concat(first, slices.DeleteFunc(slices.Clone(second), func(v T) bool { return slices.Contains(first, v) }))
}
