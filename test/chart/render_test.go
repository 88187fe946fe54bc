package chart

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/needs"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

func TestRender(t *testing.T) {
	for name, c := range renderCases {
		t.Run(name, func(t *testing.T) { expect(t, c.render(t), c.want) })
	}
}

func TestLint(t *testing.T) {
	testlevel.Slow(t)
	if out, err := helm(t, "", "lint", "--strict", "--kube-version=1.32.0", operator, cluster, drivers); err != nil {
		t.Error(err, out)
	}
}

// The operator must accept the settings that the chart renders, and both must have the same default CSI images.
func TestChartAgreesWithOperator(t *testing.T) {
	configMapData := func(template string, flags ...string) map[string]string {
		configMap := render(t, operator, "", append(flags, noCRDs, "--show-only=templates/"+template)...)[0]
		data, _, err := unstructured.NestedStringMap(configMap.Object, "data")
		if err != nil || len(data) == 0 {
			t.Fatalf("%s has the data %v (error: %v), want some", template, data, err)
		}
		return data
	}

	if _, problems := settings.Parse(configMapData("settings.yaml", "--values=testdata/operator-values.yaml")); problems != nil {
		t.Errorf("the operator rejects settings: %v", problems)
	}

	for key, image := range configMapData("csi.yaml") {
		if builtIn := layout.BuiltInImages()[key]; image != builtIn {
			t.Errorf("the chart has %s, the operator %s", image, builtIn)
		}
	}
}

func TestEveryAlertLinksToItsRunbookEntry(t *testing.T) {
	runbook := readFile(t, "../../docs/operations/alerts.md")

	// An external cluster has alerts of its own.
	var links []string
	for _, values := range []string{"", "cephClusterSpec: {external: {enable: true}}"} {
		rules := render(t, cluster, values, "--set=monitoring.createPrometheusRules=true,monitoring.runbookURL=page", "--show-only=templates/prometheusrules.yaml")[0]
		links = append(links, strings.Fields(field(t, rules, "..runbook_url"))...)
	}

	for _, link := range links {
		if !strings.Contains(strings.ToLower(runbook), "\n### "+strings.TrimPrefix(link, "page#")+"\n") {
			t.Errorf("the runbook has no entry for %s", link)
		}
	}
	if entries := strings.Count(runbook, "\n### "); entries != len(links) {
		t.Errorf("the runbook has %d entries, want one for each of the %d alerts", entries, len(links))
	}
}

// TestAlerts runs promtool's unit tests in testdata/alerts.yaml on the rendered rules.
func TestAlerts(t *testing.T) {
	testlevel.Slow(t)
	needs.Download(t, "promtool", "../../hack/promtool", "--version")

	rules := render(t, cluster, "monitoring: {createPrometheusRules: true}", "--show-only=templates/prometheusrules.yaml")[0]
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "rules.yaml"), []byte(field(t, rules, ".spec")), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "test.yaml"), []byte(readFile(t, "testdata/alerts.yaml")), 0o600))

	if out, err := exec.CommandContext(t.Context(), "../../hack/promtool", "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput(); err != nil {
		t.Errorf("promtool test rules: %v\n%s", err, out)
	}
}
