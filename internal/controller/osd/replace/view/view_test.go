package view

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// Two nodes report the disk of osd.1. Only the report of the node that its Deployment is pinned to counts.
func TestAnotherNodeCannotClaimAReplacement(t *testing.T) {
	osd := wire.OSD{ID: 1, UUID: "u"}
	deployment := &appsv1.Deployment{}
	deployment.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "good"}
	snapshot := View{OSDs: inventory.Rows{},
		Nodes: map[string]*corev1.Node{"bad": {}, "good": {}}}
	snapshot.OSDs.AddDisks(reports.OnHost(osd, "bad"), reports.OnHost(osd, "good"))

	const destroyed = false
	if record, _ := snapshot.Record(osd.ID, deployment, osd.UUID, destroyed); record.Node != "good" {
		t.Errorf("the disk of osd.1 is on node %q, want \"good\"", record.Node)
	}
}
