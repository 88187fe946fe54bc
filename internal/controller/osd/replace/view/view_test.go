package view

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

func TestAnotherNodeCannotClaimAReplacement(t *testing.T) {
	osd := wire.OSD{ID: 1, UUID: "u"}
	d := &appsv1.Deployment{}
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "good"}
	v := View{OSDs: inventory.Rows{}}
	v.Nodes = map[string]*corev1.Node{"bad": {}, "good": {}}
	v.OSDs.AddDisks(reports.OnHost(osd, "bad"), reports.OnHost(osd, "good"))
	if r, _ := v.Record(1, d, "u", false); r.Node != "good" {
		t.Errorf("the disk of osd.1 is on node %q, want \"good\"", r.Node)
	}
}
