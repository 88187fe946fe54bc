package spec

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Placement adds placement.all to the placement of an OSD or prepare pod, unless onlyApplyOSDPlacement is set. Unlike other
// pods, these must satisfy both node affinities.
func Placement(cluster *cephv1.ClusterSpec, own cephv1.Placement) cephv1.Placement {
	if cluster.Storage.OnlyApplyOSDPlacement {
		return own
	}

	all := cluster.Placement[cephv1.KeyAll]
	merged := all.Merge(own)
	merged.NodeAffinity = bothAffinities(all.NodeAffinity, own.NodeAffinity)
	return merged
}

// PrepareUser returns the user's settings for the pods that work on the disks of OSDs. They are those of prepareosd, with the
// tolerations and the priority class of the OSDs, because the pods must run on the same nodes.
func PrepareUser(cluster *cephv1.ClusterSpec) podspec.User {
	user := podspec.UserOf(cluster, cephv1.KeyOSDPrepare, cephv1.ResourcesKeyPrepareOSD)
	user.Placement = Placement(cluster, cluster.Placement[cephv1.KeyOSDPrepare])
	user.Placement.Tolerations = slices.Concat(user.Placement.Tolerations, cluster.Placement[cephv1.KeyOSD].Tolerations)
	if class, ok := cluster.PriorityClassNames[cephv1.KeyOSD]; ok {
		user.PriorityClass = class
	}
	return user
}

// bothAffinities returns the affinity for the nodes that satisfy a and b. Either may be nil.
func bothAffinities(a, b *corev1.NodeAffinity) *corev1.NodeAffinity {
	if a == nil || b == nil || equality.Semantic.DeepEqual(a, b) {
		return cmp.Or(a, b)
	}

	required := bothSelectors(a.RequiredDuringSchedulingIgnoredDuringExecution, b.RequiredDuringSchedulingIgnoredDuringExecution)
	preferred := slices.Concat(a.PreferredDuringSchedulingIgnoredDuringExecution, b.PreferredDuringSchedulingIgnoredDuringExecution)
	return &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required, PreferredDuringSchedulingIgnoredDuringExecution: preferred}
}

// bothSelectors returns the selector for the nodes that satisfy a and b. It has one term for each pair of terms, because the
// terms of a selector are alternatives.
func bothSelectors(a, b *corev1.NodeSelector) *corev1.NodeSelector {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}

	matchesNoNode := func(t corev1.NodeSelectorTerm) bool { return len(t.MatchExpressions)+len(t.MatchFields) == 0 }
	both := &corev1.NodeSelector{}
	for _, termA := range a.NodeSelectorTerms {
		for _, termB := range b.NodeSelectorTerms {
			// An empty term matches no node, so its combination with any other term stays empty.
			var term corev1.NodeSelectorTerm
			if !matchesNoNode(termA) && !matchesNoNode(termB) {
				term.MatchExpressions = slices.Concat(termA.MatchExpressions, termB.MatchExpressions)
				term.MatchFields = slices.Concat(termA.MatchFields, termB.MatchFields)
			}
			both.NodeSelectorTerms = append(both.NodeSelectorTerms, term)
		}
	}
	return both
}

// notOn returns the affinity that excludes nodes by their hostname labels, or nil if there are none.
func notOn(hosts []string) *corev1.NodeAffinity {
	if len(hosts) == 0 {
		return nil
	}
	others := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpNotIn, Values: hosts}
	terms := []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{others}}}
	return &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: terms}}
}
