package selection

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file derives the CRUSH location of a new OSD from the labels of its node. Two names of a node occur:
//
//   - Its hostname is the value of its label kubernetes.io/hostname. Callers identify the node by it.
//   - Its CRUSH host is the name of its bucket. That comes from Resolver.nameLabel, which is usually the same label.

// levels are the CRUSH bucket types that node labels set, largest first.
var levels = []struct{ crush, label string }{
	{"region", corev1.LabelTopologyRegion}, {"zone", corev1.LabelTopologyZone},
	{"datacenter", "topology.rook.io/datacenter"}, {"room", "topology.rook.io/room"}, {"pod", "topology.rook.io/pod"},
	{"pdu", "topology.rook.io/pdu"}, {"row", "topology.rook.io/row"}, {"rack", "topology.rook.io/rack"}, {"chassis", "topology.rook.io/chassis"},
}

// LabelOf returns the node label that sets a CRUSH bucket type, or "" if none does.
func LabelOf(bucketType string) string {
	for _, level := range levels {
		if level.crush == bucketType {
			return level.label
		}
	}
	return ""
}

// bucketName returns the name of the CRUSH bucket for a node's name or a label's value: dots become dashes.
func bucketName(value string) string { return podspec.HostLabel(value) }

// LowestLevel returns the topology label of a node's smallest failure domain as label=value, or "" if it has none.
func LowestLevel(labels map[string]string) string {
	for _, level := range slices.Backward(levels) {
		if value := labels[level.label]; value != "" {
			return level.label + "=" + value
		}
	}
	return ""
}

// Location is a place in the CRUSH map. It maps bucket types to bucket names, as in {root: default, host: n1, rack: r1}.
type Location map[string]string

// ParseLocation parses the result of Location.String.
func ParseLocation(text string) Location {
	location := Location{}
	for level := range strings.FieldsSeq(text) {
		kind, name, _ := strings.Cut(level, "=")
		location[kind] = name
	}
	return location
}

// String returns the root, the host and the levels that labels can set, as for --crush-location.
func (l Location) String() string {
	var parts []string
	add := func(kind string) {
		if l[kind] != "" {
			parts = append(parts, kind+"="+l[kind])
		}
	}
	add("root")
	add("host")
	for _, level := range levels {
		add(level.crush)
	}
	return strings.Join(parts, " ")
}

// CRUSHHost returns the name that a new CRUSH host bucket gets for the node with the given hostname.
func (r *Resolver) CRUSHHost(hostname string) string {
	return bucketName(cmp.Or(r.nodeOf(hostname).Labels[r.nameLabel], hostname))
}

// Location returns the location of a new CRUSH host bucket named crushHost, from the topology labels of the node with the
// given hostname. Bucket names must be unique, so a label whose value is also the name of the root, the host or a lower level
// is left out. warning names such labels.
func (r *Resolver) Location(hostname, crushHost string) (location Location, warning string) {
	node := r.nodeOf(hostname)
	location = Location{"root": r.root, "host": bucketName(crushHost)}
	used := sets.New(location["root"], location["host"])

	// The levels are visited from the lowest up, so that of two labels with one value the higher is left out.
	var ignored []string
	for _, level := range slices.Backward(levels) {
		name := bucketName(node.Labels[level.label])
		if name == "" {
			continue
		}
		if used.Has(name) {
			ignored = append(ignored, level.label+"="+node.Labels[level.label])
			continue
		}
		used.Insert(name)
		location[level.crush] = name
	}

	if len(ignored) > 0 {
		warning = fmt.Sprintf("node %s: the CRUSH location leaves out %s, because another level has that name; pools cannot use it as their failure domain",
			node.Name, strings.Join(ignored, " and "))
	}
	return location, warning
}
