package lifecycle

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

func TestChartDefaultNeverUpgradesCeph(t *testing.T) {
	squid := &cephv1.ClusterVersion{Image: "ceph:19", Version: "19.2.3-0"}
	for name, c := range map[string]struct {
		annotation, recorded string
		status               *cephv1.ClusterVersion
		accepted, refused    bool
	}{
		"new cluster":                  {annotation: "ceph:20", accepted: true},
		"running cluster":              {annotation: "ceph:20", status: squid},
		"tag set in the values":        {status: squid, accepted: true},
		"image edited by hand":         {annotation: "ceph:19", status: squid, accepted: true},
		"restored with an older major": {annotation: "ceph:20", recorded: "19.2.3-0", refused: true},
		"restored with the same major": {annotation: "ceph:20", recorded: "20.2.3-0", accepted: true},
	} {
		cl := &cephv1.CephCluster{}
		cl.Annotations = map[string]string{names.DefaultImageAnnotation: c.annotation}
		cl.Spec.CephVersion.Image, cl.Status.CephVersion = "ceph:20", c.status
		observed := Observed{JobOutput: "ceph version 20.2.4"}
		observed.Stored.List.CephVersion = c.recorded
		var p kit.Plan
		_, ok := planVersion(cl, observed, &p)
		if (p.Status != nil) != c.accepted || ok == c.refused || c.refused && !strings.Contains(p.Err.Error(), "cephImage.tag") {
			t.Errorf("%s: %s", name, p)
		}
		if held := imagePinnedCondition(cl).Status != ""; held != (!c.accepted && !c.refused) {
			t.Errorf("%s: reported as held: %v", name, held)
		}
	}
}

func TestHelmCanAdoptTheOverride(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
	cl.Annotations = map[string]string{"meta.helm.sh/release-name": "r", "meta.helm.sh/release-namespace": "n"}
	if cm := emptyOverride(cl, podspec.Cluster{}); !cmp.Equal(cm.Labels, cl.Labels) || !cmp.Equal(cm.Annotations, cl.Annotations) {
		t.Errorf("labels %v, annotations %v", cm.Labels, cm.Annotations)
	}
}
