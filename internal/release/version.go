// Package release parses and compares Ceph versions, and defines the supported releases, their
// features and the daemon upgrade order.
//
// The package is pure: callers pass in Ceph's output and get a decision with a reason.
package release

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Version is the version of a Ceph build, as in "20.2.4". The zero value means that the version is
// unknown.
type Version struct {
	// Major names the release: 19 is Squid, 20 is Tentacle.
	Major int
	// Minor is 0 for development, 1 for release candidates, 2 for stable
	// releases.
	Minor int
	// Patch counts the stable releases of a major.
	Patch int
	// Build counts commits after the tag in builds between releases; 0 in
	// releases.
	Build int
	// Commit is the git commit that was built, empty where it is unknown. It takes no part in
	// comparisons: packagers build one release from several commits.
	Commit string
}

// V returns the version of a release.
func V(major, minor, patch int) Version { return Version{Major: major, Minor: minor, Patch: patch} }

// versionLine matches the version strings of "ceph-mon --version" and "ceph versions".
// Distributions add a suffix ("20.2.4+ds"), and development builds add a commit count and hash
// ("19.2.3-45-g1a2b3c4").
var versionLine = regexp.MustCompile(`ceph version (\d{1,4})\.(\d{1,4})\.(\d{1,4})(?:-(\d{1,9}))?(?:[-+~.][0-9A-Za-z.+~-]*)?(?: \(([0-9a-fA-F]{7,64})[^)]*\))?`)

// Parse reads the version in a line such as
//
//	ceph version 20.2.4 (7f793731f1b39eb4f465e960113d2363c311b964) tentacle (stable)
//
// Text before and after it does not matter.
func Parse(line string) (Version, error) {
	m := versionLine.FindStringSubmatch(line)
	if m == nil {
		return Version{}, fmt.Errorf("no Ceph version in %q", clip(line))
	}
	return fromGroups(m[1:5], m[5]), nil
}

// label matches the value of the ceph-version label.
var label = regexp.MustCompile(`^(\d{1,4})\.(\d{1,4})\.(\d{1,4})-(\d{1,9})$`)

// ParseLabel reads what Label wrote: the value of the label "ceph-version", of
// status.version.version of a CephCluster, and of keyCephVersion.
func ParseLabel(s string) (Version, error) {
	m := label.FindStringSubmatch(s)
	if m == nil {
		return Version{}, fmt.Errorf("a Ceph version is written as 20.2.4-0, not %q", clip(s))
	}
	return fromGroups(m[1:5], ""), nil
}

// fromGroups builds a Version from the four numeric groups of versionLine or label. Both patterns limit the number
// of digits, so each group fits an int.
func fromGroups(digits []string, commit string) Version {
	n := make([]int, len(digits))
	for i, d := range digits {
		n[i], _ = strconv.Atoi(d) // digits only; an absent group counts as 0
	}
	return Version{Major: n[0], Minor: n[1], Patch: n[2], Build: n[3], Commit: strings.ToLower(commit)}
}

// clip shortens input that an error message quotes.
func clip(s string) string {
	const maxLength = 100
	if len(s) > maxLength {
		return s[:maxLength] + "..."
	}
	return s
}

// IsZero reports whether the version is unknown.
func (v Version) IsZero() bool { return v == Version{} }

// Label returns the form for labels and status: "20.2.4-0".
func (v Version) Label() string {
	return fmt.Sprintf("%d.%d.%d-%d", v.Major, v.Minor, v.Patch, v.Build)
}

// String returns the human-readable version: "20.2.4", or "19.2.3-45" between releases.
func (v Version) String() string {
	if v.IsZero() {
		return "unknown"
	}

	s := fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch)
	if v.Build > 0 {
		s += "-" + strconv.Itoa(v.Build)
	}
	return s
}

// Codename returns the name of the release, as "osd require-osd-release" takes it; empty for one
// that this operator does not know.
func (v Version) Codename() string {
	return map[int]string{17: "quincy", 18: "reef", 19: "squid", 20: "tentacle", 21: "umbrella"}[v.Major]
}

// Compare is negative when v is older than w, 0 when they are the same release
// and build, positive when v is newer.
func (v Version) Compare(w Version) int {
	return cmp.Or(
		cmp.Compare(v.Major, w.Major), cmp.Compare(v.Minor, w.Minor),
		cmp.Compare(v.Patch, w.Patch), cmp.Compare(v.Build, w.Build),
	)
}

// AtLeast reports whether v is w or newer. An unknown version is older than any.
func (v Version) AtLeast(w Version) bool { return v.Compare(w) >= 0 }

// Same reports whether v and w are the same release and build.
func (v Version) Same(w Version) bool { return v.Compare(w) == 0 }
