package release

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/names"
)

// Turn returns a daemon type's upgrade rank. A type starts when all lower ranks are done. Ceph
// requires mons, then mgrs, then OSDs; the rest follow in any order.
func Turn(t names.DaemonType) int {
	core := names.CoreDaemons()
	if i := slices.Index(core, t); i >= 0 {
		return i
	}
	return len(core)
}

// Gate is the result of MayStart: whether daemons of a type may move to a version, and otherwise what they wait
// for.
type Gate struct {
	// Open is true if the daemons may be updated.
	Open bool
	// Blockers are the daemons that must come first, in upgrade order.
	Blockers []Blocker
}

// Blocker is a number of daemons of one type that are not at the desired version.
type Blocker struct {
	Type names.DaemonType
	// Version is the version that they run. It is zero if Ceph does not know it, or if none runs.
	Version Version
	// Count is their number. 0 means that a daemon of this type is required and none runs.
	Count int
}

func (b Blocker) String() string {
	switch {
	case b.Count == 0:
		return fmt.Sprintf("no %s is running", b.Type)
	case b.Version.IsZero():
		return fmt.Sprintf("%d %s of unknown version", b.Count, b.Type)
	}
	return fmt.Sprintf("%d %s at %s", b.Count, b.Type, b.Version)
}

// Message describes the blockers, or returns "" if the gate is open.
func (g Gate) Message(t names.DaemonType, target Version) string {
	if g.Open {
		return ""
	}

	parts := make([]string, len(g.Blockers))
	for i, b := range g.Blockers {
		parts[i] = b.String()
	}
	return fmt.Sprintf("%s daemons wait for others to run Ceph %s first: %s", t, target, strings.Join(parts, ", "))
}

// MayStart reports whether daemons of type t may move to target: all running daemons of earlier
// types must already run it. This also applies to downgrades. Daemons that are down do not block,
// because they start with the new version.
//
// At least one mon must run before any other type, and one mgr before any later type; without them
// the other versions are unknown. OSDs are not required.
func MayStart(t names.DaemonType, target Version, running Running) Gate {
	var blockers []Blocker
	for _, before := range names.CoreDaemons()[:Turn(t)] {
		if running.Count(before) == 0 && before != names.OSD {
			blockers = append(blockers, Blocker{Type: before})
		}
		for _, v := range running.Versions(before) {
			if !v.Same(target) {
				blockers = append(blockers, Blocker{Type: before, Version: v, Count: running.count(before, v)})
			}
		}
	}

	return Gate{Open: len(blockers) == 0, Blockers: blockers}
}

// count returns how many daemons of a type run a version, whatever their commits.
func (r Running) count(t names.DaemonType, v Version) int {
	n := 0
	for w, c := range r[t] {
		if w.Same(v) {
			n += c
		}
	}
	return n
}
