// Package zones interprets spec.mon.stretchCluster for the controllers of mons, OSDs, pools and
// stretch mode. It is pure.
package zones

import (
	"cmp"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

const (
	// Field is the path of the stretch settings in a CephCluster.
	Field = "spec.mon.stretchCluster"
	// Rule is the CRUSH rule of every pool. The name is Rook's.
	Rule = "default_stretch_cluster_rule"
	// Replicas is the size of every pool.
	Replicas = 4
	// ReplicasPerZone is the share of each data zone.
	ReplicasPerZone = 2
)

// Layout is the zones of a stretch cluster.
type Layout struct {
	// Label is the node label that names a zone, and Type the zones' CRUSH type.
	Label, Type string
	// SubType is the CRUSH type that separates the replicas within a zone.
	SubType string
	// Arbiter is the zone of the tiebreaker mon, and Data are the two zones with OSDs. All are values of Label.
	Arbiter string
	Data    []string
}

// Of returns a cluster's layout, or nil if it is not stretched. It does not check the layout; Validate does.
func Of(spec *cephv1.ClusterSpec) *Layout {
	if !spec.IsStretchCluster() {
		return nil
	}

	label := spec.Mon.EffectiveFailureDomainLabel()
	stretch := spec.Mon.StretchCluster
	layout := &Layout{Label: label, Type: path.Base(label), SubType: cmp.Or(stretch.SubFailureDomain, "host"), Arbiter: spec.Mon.ArbiterZone()}
	for _, zone := range stretch.Zones {
		if !zone.Arbiter {
			layout.Data = append(layout.Data, zone.Name)
		}
	}
	return layout
}

// Bucket returns a zone's name in CRUSH locations.
func Bucket(zone string) string { return strings.ReplaceAll(zone, ".", "-") }

// All returns the data zones, then the arbiter zone.
func (l *Layout) All() []string { return append(slices.Clone(l.Data), l.Arbiter) }

// Zone is the inverse of Bucket. It returns the zone that a CRUSH bucket stands for, or "".
func (l *Layout) Zone(bucket string) string {
	for _, zone := range l.All() {
		if Bucket(zone) == Bucket(bucket) {
			return zone
		}
	}
	return ""
}

// Validate returns a terminal error if Ceph cannot run the stretch cluster in spec.
func Validate(spec *cephv1.ClusterSpec) error {
	layout := Of(spec)
	if layout == nil {
		return nil
	}

	distinctZones := map[string]bool{}
	for _, zone := range layout.All() {
		distinctZones[Bucket(zone)] = true
	}

	// The CRUSH types that OSDs are placed by, smallest first.
	types := []string{"osd", "host", "chassis", "rack", "row", "pdu", "pod", "room", "datacenter", "zone", "region"}
	level := slices.Index(types, layout.Type)
	monCount := spec.Mon.EffectiveCount()

	switch {
	case len(spec.Mon.StretchCluster.Zones) != 3 || len(distinctZones) != 3 || distinctZones[""]:
		return kit.Terminal(Field+".zones",
			"name two data zones and a different arbiter zone; with only two sites, losing the one that has the arbiter would stop the cluster")
	case monCount != 3 && monCount != 5:
		return kit.Terminal("spec.mon.count", "a stretch cluster needs 5 mons, or 3 for testing")
	case level <= slices.Index(types, "host"): // also a type that is not in the list
		return kit.Terminal(Field+".failureDomainLabel",
			"%q does not name a CRUSH type; use a label such as topology.kubernetes.io/zone or topology.rook.io/datacenter", layout.Label)
	case !slices.Contains(types[:level], layout.SubType):
		return kit.Terminal(Field+".subFailureDomain", "%q is not a CRUSH type below %s; use one of %s",
			layout.SubType, layout.Type, strings.Join(types[:level], ", "))
	}
	return nil
}

// Require confines a pod to the nodes whose label has one of the values in zones. A node has to match only one selector
// term, so the requirement is added to every term, including the user's.
func Require(pod *corev1.PodSpec, label string, zones ...string) {
	req := corev1.NodeSelectorRequirement{Key: label, Operator: corev1.NodeSelectorOpIn, Values: zones}
	pod.Affinity = cmp.Or(pod.Affinity, &corev1.Affinity{})
	pod.Affinity.NodeAffinity = cmp.Or(pod.Affinity.NodeAffinity, &corev1.NodeAffinity{})

	affinity := pod.Affinity.NodeAffinity
	if affinity.RequiredDuringSchedulingIgnoredDuringExecution == nil || len(affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms) == 0 {
		affinity.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}}
	}

	terms := affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	for i := range terms {
		terms[i].MatchExpressions = append(terms[i].MatchExpressions, req)
	}
}
