package selection

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Location maps CRUSH bucket types to names, including host and root.
type Location map[string]string

// ParseLocation parses the result of Topology.
func ParseLocation(s string) Location {
	l := Location{}
	for level := range strings.FieldsSeq(s) {
		kind, name, _ := strings.Cut(level, "=")
		l[kind] = name
	}
	return l
}

// Conflict explains why a new host at l would not end up there in a CRUSH map that has other, or
// returns "". Bucket names are global, so Ceph would attach the host to the existing bucket of that
// name, wherever it is. Levels that l does not set may have any value.
func (l Location) Conflict(other Location) string {
	above := []string{"root"}
	for _, level := range levels {
		name := l[level.crush]
		if name == "" {
			continue
		}
		for _, kind := range slices.Sorted(maps.Keys(other)) {
			if other[kind] == name && kind != level.crush {
				return fmt.Sprintf("node %s has the label %s=%s, but %s is the %s of node %s; CRUSH bucket names must be unique, so change the label",
					l["host"], level.label, name, name, kind, other["host"])
			}
		}
		for _, kind := range above {
			if other[level.crush] == name && other[kind] != l[kind] {
				return fmt.Sprintf("nodes %s (%s %q) and %s (%s %q) share %s=%s; "+
					"a CRUSH bucket cannot be in two places, so change that label on a node that runs no OSD yet",
					l["host"], kind, l[kind], other["host"], kind, other[kind], level.label, name)
			}
		}
		above = append(above, level.crush)
	}
	return ""
}
