package verify

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// node is a Kubernetes node with the names of the CSI drivers that have registered on it.
type node struct {
	*corev1.Node
	drivers []string
}

// readNodes returns all nodes, sorted by name.
func readNodes(ctx context.Context, from client.Reader) ([]node, error) {
	var all corev1.NodeList
	if err := from.List(ctx, &all); err != nil {
		return nil, plugin.Explain(err, "listing nodes")
	}
	var registrations storagev1.CSINodeList
	if err := from.List(ctx, &registrations); err != nil {
		return nil, plugin.Explain(err, "listing CSINodes")
	}

	drivers := map[string][]string{}
	for _, registration := range registrations.Items {
		for _, driver := range registration.Spec.Drivers {
			drivers[registration.Name] = append(drivers[registration.Name], driver.Name)
		}
	}

	var nodes []node
	for i := range all.Items {
		nodes = append(nodes, node{&all.Items[i], drivers[all.Items[i].Name]})
	}
	slices.SortFunc(nodes, func(a, b node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes, nil
}

func (n node) tainted() bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule })
}

func (n node) hasDriver(class *storagev1.StorageClass) bool {
	return isBucketClass(class) || slices.Contains(n.drivers, class.Provisioner)
}

// reasonToSkip returns why a class is not expected to work on the node, or "". An untainted node without the driver is not
// skipped, so that it fails the check: applications are scheduled there, and then never start.
func (n node) reasonToSkip(class *storagev1.StorageClass) skip {
	switch {
	case cmp.Or(n.Labels[corev1.LabelOSStable], "linux") != "linux":
		return "the node does not run Linux"
	case !kube.NodeReady(n.Node):
		return "the node is not ready"
	case n.Spec.Unschedulable:
		return "the node is cordoned"
	case !n.inTopologies(class.AllowedTopologies):
		return "the node is not in the class's allowedTopologies"
	case n.tainted() && !n.hasDriver(class):
		return "the node is tainted, and the driver is not registered on it"
	}
	return ""
}

func (n node) inTopologies(terms []corev1.TopologySelectorTerm) bool {
	lacks := func(label corev1.TopologySelectorLabelRequirement) bool {
		return !slices.Contains(label.Values, n.Labels[label.Key])
	}
	matches := func(term corev1.TopologySelectorTerm) bool {
		return !slices.ContainsFunc(term.MatchLabelExpressions, lacks)
	}
	return len(terms) == 0 || slices.ContainsFunc(terms, matches)
}

// usableNodes returns the names of the nodes on which an application would use a class. It returns tainted nodes only if
// there are no others, and nodes without the driver only as a last resort, so that the failure can be explained.
func usableNodes(nodes []node, class *storagev1.StorageClass) []string {
	var untainted, tainted, withoutDriver []string
	for _, n := range nodes {
		switch {
		case n.reasonToSkip(class) != "":
			continue
		case !n.hasDriver(class):
			withoutDriver = append(withoutDriver, n.Name)
		case n.tainted():
			tainted = append(tainted, n.Name)
		default:
			untainted = append(untainted, n.Name)
		}
	}

	switch {
	case len(untainted) > 0:
		return untainted
	case len(tainted) > 0:
		return tainted
	}
	return withoutDriver
}
