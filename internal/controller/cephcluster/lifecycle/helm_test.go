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

// The spec always names ceph:20. If that is only the Helm chart's default, a running cluster stays pinned to its image,
// and a restored cluster of an older major release is refused.
func TestChartDefaultNeverUpgradesCeph(t *testing.T) {
	squid := &cephv1.ClusterVersion{Image: "ceph:19", Version: "19.2.3-0"}
	for name, c := range map[string]struct {
		// chartDefault is the image that the chart has annotated as its default.
		chartDefault string
		// recorded is the version in the mon endpoints, and status the accepted one.
		recorded string
		status   *cephv1.ClusterVersion
		// With neither of these, the cluster must keep its image.
		wantAccepted, wantRefused bool
	}{
		"new cluster":                  {chartDefault: "ceph:20", wantAccepted: true},
		"running cluster":              {chartDefault: "ceph:20", status: squid},
		"tag set in the values":        {status: squid, wantAccepted: true},
		"image edited by hand":         {chartDefault: "ceph:19", status: squid, wantAccepted: true},
		"restored with an older major": {chartDefault: "ceph:20", recorded: "19.2.3-0", wantRefused: true},
		"restored with the same major": {chartDefault: "ceph:20", recorded: "20.2.3-0", wantAccepted: true},
	} {
		cl := &cephv1.CephCluster{}
		cl.Annotations = map[string]string{names.DefaultImageAnnotation: c.chartDefault}
		cl.Spec.CephVersion.Image = "ceph:20"
		cl.Status.CephVersion = c.status
		observed := Observed{JobOutput: "ceph version 20.2.4"}
		observed.Stored.List.CephVersion = c.recorded

		var plan kit.Plan
		_, canContinue := planVersion(cl, observed, &plan)

		accepted := plan.Status != nil
		refused := !canContinue
		if accepted != c.wantAccepted || refused != c.wantRefused {
			t.Errorf("%s: plan = %s, want accepted=%t, refused=%t", name, plan, c.wantAccepted, c.wantRefused)
		} else if refused && !strings.Contains(plan.Err.Error(), "cephImage.tag") {
			t.Errorf("%s: error %q, want it to name cephImage.tag", name, plan.Err)
		}

		wantPinned := !c.wantAccepted && !c.wantRefused
		if pinned := imagePinnedCondition(cl).Status != ""; pinned != wantPinned {
			t.Errorf("%s: reported as pinned: %t, want %t", name, pinned, wantPinned)
		}
	}
}

// Helm adopts an existing ConfigMap only if it has the release's label and annotations.
func TestHelmCanAdoptTheOverride(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
	cl.Annotations = map[string]string{"meta.helm.sh/release-name": "r", "meta.helm.sh/release-namespace": "n"}
	if cm := emptyOverride(cl, podspec.Cluster{}); !cmp.Equal(cm.Labels, cl.Labels) || !cmp.Equal(cm.Annotations, cl.Annotations) {
		t.Errorf("labels %v and annotations %v, want %v and %v", cm.Labels, cm.Annotations, cl.Labels, cl.Annotations)
	}
}
