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

// levels are the CRUSH bucket types that node labels set, largest first.
var levels = []struct{ crush, label string }{
	{"region", corev1.LabelTopologyRegion}, {"zone", corev1.LabelTopologyZone},
	{"datacenter", "topology.rook.io/datacenter"}, {"room", "topology.rook.io/room"}, {"pod", "topology.rook.io/pod"},
	{"pdu", "topology.rook.io/pdu"}, {"row", "topology.rook.io/row"}, {"rack", "topology.rook.io/rack"}, {"chassis", "topology.rook.io/chassis"},
}

// LowestLevel returns a node's lowest topology label as label=value, or "" if it has none.
func LowestLevel(labels map[string]string) string {
	for _, level := range slices.Backward(levels) {
		if value := labels[level.label]; value != "" {
			return level.label + "=" + value
		}
	}
	return ""
}

// Location maps CRUSH bucket types to names, including host and root.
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

// CRUSHHost returns the name of a new CRUSH bucket for the node with a kubernetes.io/hostname label.
func (r *Resolver) CRUSHHost(host string) string {
	return podspec.HostLabel(cmp.Or(r.nodeOf(host).Labels[r.hostLabel], host))
}

// Location returns where the labels of a node put a new CRUSH host named bucket. Bucket names are
// unique, so a label that repeats the root or a lower level is left out, and named in warning.
func (r *Resolver) Location(host, bucket string) (location Location, warning string) {
	node := r.nodeOf(host)
	location = Location{"root": r.root, "host": podspec.HostLabel(bucket)}
	used := sets.New(location["root"], location["host"])

	// The levels are visited from the lowest up, so that of two labels with one value the higher is left out.
	var ignored []string
	for _, level := range slices.Backward(levels) {
		name := podspec.HostLabel(node.Labels[level.label])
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
