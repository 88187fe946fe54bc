package plugin

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// IsOwnGroup reports whether the operator reconciles the kinds of an API group.
func IsOwnGroup(group string) bool {
	return group == "ceph.rook.io" || group == "csi.ceph.io" || group == "objectbucket.io"
}

// OwnKinds returns the scheme's kinds that the operator reconciles, sorted by name.
func OwnKinds(s *runtime.Scheme) (kinds []schema.GroupVersionKind) {
	for gvk := range s.AllKnownTypes() {
		if IsOwnGroup(gvk.Group) && s.Recognizes(gvk.GroupVersion().WithKind(gvk.Kind+"List")) {
			kinds = append(kinds, gvk)
		}
	}
	slices.SortFunc(kinds, func(a, b schema.GroupVersionKind) int { return strings.Compare(a.Kind, b.Kind) })
	return kinds
}

// NodePressure names the resources that a node is short of, or returns "".
func NodePressure(n *corev1.Node) string {
	var found []string
	for _, c := range n.Status.Conditions {
		isProblem := strings.HasSuffix(string(c.Type), "Pressure") || c.Type == corev1.NodeNetworkUnavailable
		if c.Status == corev1.ConditionTrue && isProblem {
			found = append(found, string(c.Type))
		}
	}
	return strings.Join(found, ", ")
}
