package scan

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Due returns the nodes whose next prepare Job may pick devices that the spec does not name, either for new OSDs or as
// replacements. Only these Jobs need to know which devices belong to PersistentVolumes.
func Due(cl *cephv1.CephCluster, observed Observed) []string {
	var due []string
	for _, node := range Starting(cl, observed) {
		replaces := len(observed.Slots[node.Name]) > 0 || cl.Spec.Storage.ReplaceSwappedDisks
		if len(node.Selection.Named) == 0 || replaces {
			due = append(due, node.Name)
		}
	}
	return due
}

// Starting returns the nodes that are about to get a prepare Job.
func Starting(cl *cephv1.CephCluster, observed Observed) []selection.Node {
	var starting []selection.Node
	for _, node := range observed.Resolved.Nodes {
		if observed.Jobs[node.Name] != nil || observed.Resolved.Waiting[node.Name] != "" {
			continue
		}

		_, hash := requestFor(cl, observed, node)
		if !observed.Reports[node.Name].completes(hash) {
			starting = append(starting, node)
		}
	}
	return starting
}
