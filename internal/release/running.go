package release

import (
	"maps"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
)

// Running counts the running daemons of a cluster by type and version. A
// daemon whose version Ceph does not know is counted under the zero Version.
type Running map[names.DaemonType]map[Version]int

// RunningOf converts the output of "ceph versions". It keeps unrecognized daemon types and drops
// the "overall" total.
func RunningOf(versions map[string]map[string]int) Running {
	running := Running{}
	for t, counts := range versions {
		if t == "overall" || len(counts) == 0 {
			continue
		}

		byVersion := map[Version]int{}
		for line, n := range counts {
			v, _ := Parse(line) // Ceph writes "unknown" for a daemon without metadata, which gives the zero Version
			byVersion[v] += n
		}
		running[names.DaemonType(t)] = byVersion
	}
	return running
}

// Count returns how many daemons of a type run.
func (r Running) Count(t names.DaemonType) int {
	n := 0
	for _, c := range r[t] {
		n += c
	}
	return n
}

// Versions returns the distinct versions that daemons of these types run, oldest first. Without types, it covers
// all daemons. An unknown version comes first.
func (r Running) Versions(types ...names.DaemonType) []Version {
	if len(types) == 0 {
		types = slices.Collect(maps.Keys(r))
	}

	var versions []Version
	for _, t := range types {
		for v, n := range r[t] {
			if n > 0 && !slices.ContainsFunc(versions, v.Same) {
				v.Commit = "" // one version may have been built from several commits
				versions = append(versions, v)
			}
		}
	}

	slices.SortFunc(versions, Version.Compare)
	return versions
}

// Oldest returns the oldest version that daemons of these types run, or the zero Version if there
// are none or one is unknown. It determines the cluster's features.
func (r Running) Oldest(types ...names.DaemonType) Version {
	if all := r.Versions(types...); len(all) > 0 {
		return all[0]
	}
	return Version{}
}

// Newest returns the newest version that daemons of these types run; the zero Version when there
// is none.
func (r Running) Newest(types ...names.DaemonType) Version {
	if all := r.Versions(types...); len(all) > 0 {
		return all[len(all)-1]
	}
	return Version{}
}

// RequireOSDRelease returns the codename for "osd require-osd-release" once all running OSDs are on one major
// release. It returns "" before that, if no OSD runs, or if Codename does not know the release. OSDs that are down
// are not counted: Ceph itself rejects the command while an OSD that is up is older.
func (r Running) RequireOSDRelease() string {
	all := r.Versions(names.OSD)
	if len(all) == 0 || all[0].Major != all[len(all)-1].Major {
		return ""
	}
	return all[0].Codename()
}
