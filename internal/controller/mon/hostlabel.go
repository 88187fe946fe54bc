package mon

import (
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// With ROOK_CUSTOM_HOSTNAME_LABEL, Rook pins a mon by that label and stores its value as the mon's hostname.

// customHostLabel returns the label that place.Hostname is a value of, or "" for kubernetes.io/hostname.
// The Deployment's node selector takes precedence over setting, which is ROOK_CUSTOM_HOSTNAME_LABEL, so that a change of the
// setting cannot part a mon from its store.
// node is the Node named place.Name. Both live and node may be nil.
func customHostLabel(place endpoints.Place, live *appsv1.Deployment, node *corev1.Node, setting string) string {
	if live != nil {
		selector := live.Spec.Template.Spec.NodeSelector
		for _, label := range slices.Sorted(maps.Keys(selector)) {
			if label != corev1.LabelHostname && selector[label] == place.Hostname {
				return label
			}
		}
	}

	if node != nil && node.Labels[corev1.LabelHostname] != place.Hostname && node.Labels[setting] == place.Hostname {
		return setting
	}
	return ""
}

// selectByLabel returns the node of a mon that is pinned by a custom label, or nil, and the mon's node
// selector. The selector also has kubernetes.io/hostname, by which rollouts, drains and repairs find the node.
func selectByLabel(place endpoints.Place, label string, nodes []corev1.Node) (*corev1.Node, map[string]string) {
	var matches []*corev1.Node
	for i := range nodes {
		if nodes[i].Labels[label] == place.Hostname {
			matches = append(matches, &nodes[i])
		}
	}

	// If several nodes have the value, the recorded name decides.
	if len(matches) > 1 {
		matches = slices.DeleteFunc(matches, func(n *corev1.Node) bool { return n.Name != place.Name })
	}

	selector := map[string]string{label: place.Hostname}
	if len(matches) == 0 {
		return nil, selector
	}
	if host := matches[0].Labels[corev1.LabelHostname]; host != "" {
		selector[corev1.LabelHostname] = host
	}
	return matches[0], selector
}
