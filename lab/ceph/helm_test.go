package ceph

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"
)

// TestChartsAsTheLabUsesThem does what the tests with outside images do with our charts, so that a change to a chart
// does not break those tests unnoticed.
func TestChartsAsTheLabUsesThem(t *testing.T) {
	if _, err := exec.LookPath("micromamba"); err != nil && os.Getenv("CASTELLAN_TEST_REQUIRE") == "" {
		t.Skip("Helm comes from micromamba, which is not installed")
	}
	l := &Lab{Deploy: "../../deploy"}

	images, err := l.DefaultImages(t.Context(), l.Deploy+"/charts/"+OperatorChart)
	if repositories := slices.Collect(maps.Values(images)); err != nil || !slices.Contains(repositories, "quay.io/cephcsi/cephcsi") {
		t.Errorf("the operator's chart names %v, want ceph-csi among them: %v", repositories, err)
	}

	for chart, files := range map[string][]string{
		OperatorChart: nil,
		DriversChart:  {"switch/ceph-csi-drivers.yaml"},
		ClusterChart:  {"switch/rook-ceph-cluster.yaml", "chart-values.yaml"},
	} {
		if _, err := l.RenderChart(t.Context(), chart); err != nil {
			t.Error(err)
		}
		for _, file := range files {
			values, err := os.ReadFile("../e2e/testdata/" + file)
			if err == nil {
				_, err = l.RenderChart(t.Context(), chart, string(values))
			}
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
}
