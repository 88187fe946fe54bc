package scan

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Due returns the nodes that may get a prepare Job which picks devices that the spec does not name: for new
// OSDs, or as replacements.
func Due(cl *cephv1.CephCluster, observed Observed) []string {
	var due []string
	for _, n := range Starting(cl, observed) {
		replaces := len(observed.Slots[n.Name]) > 0 || cl.Spec.Storage.ReplaceSwappedDisks
		if len(n.Selection.Named) == 0 || replaces {
			due = append(due, n.Name)
		}
	}
	return due
}

// Starting returns the nodes that are about to get a prepare Job.
func Starting(cl *cephv1.CephCluster, observed Observed) []selection.Node {
	var starting []selection.Node
	for _, n := range observed.Resolved.Nodes {
		if observed.Jobs[n.Name] != nil || observed.Resolved.Waiting[n.Name] != "" {
			continue
		}
		report := observed.Reports[n.Name]
		if _, hash := requestFor(cl, observed, n); report.Request != hash || report.State != "completed" {
			starting = append(starting, n)
		}
	}
	return starting
}
