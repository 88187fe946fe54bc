//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const prometheusImage = "localhost/prometheus:lab"

// prometheusManifests select all monitors and rules, as a user's Prometheus may.
const prometheusManifests = `{apiVersion: v1, kind: ServiceAccount, metadata: {name: prometheus, namespace: default}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: prometheus},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: ServiceAccount, name: prometheus, namespace: default}]}
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: lab, namespace: default}
spec:
  image: ` + prometheusImage + `
  version: v2.34.0
  serviceAccountName: prometheus
  scrapeInterval: 10s
  evaluationInterval: 10s
  serviceMonitorSelector: {}
  serviceMonitorNamespaceSelector: {}
  ruleSelector: {}
  ruleNamespaceSelector: {}
`

// TestExporter lets the Prometheus operator scrape a cluster from the charts, whose image has ceph-exporter.
func TestExporter(t *testing.T) {
	requireImages(t, build.EnvCephImage, "PROMETHEUS_OPERATOR_MANIFEST", "PROMETHEUS_OPERATOR_IMAGE", "PROMETHEUS_RELOADER_IMAGE")
	program := image.Add{Source: installConda(t, "prometheus=2.34.0") + "/prometheus", Destination: "/usr/local/bin/prometheus"}
	c := start(t, "exporter", 3)
	_, _, err := load.Image(t.Context(), prometheusImage, "ceph", image.Config{Entrypoint: []string{program.Destination}}, []image.Add{program}, build.Options{})
	noError(t, err)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))

	c.applyOutsideManifest(t, "PROMETHEUS_OPERATOR_MANIFEST", map[string]string{
		"prometheus-operator":        c.loadOutsideImage(t, "PROMETHEUS_OPERATOR_IMAGE"),
		"prometheus-config-reloader": c.loadOutsideImage(t, "PROMETHEUS_RELOADER_IMAGE"),
	})
	c.lab.MustKubectl(t, "wait", "--for=condition=Established", "crd/prometheuses.monitoring.coreos.com", "crd/servicemonitors.monitoring.coreos.com")
	c.installCharts(t, "monitoring: {serviceMonitor: {enabled: true}}", "",
		"{monitoring: {enabled: true, createPrometheusRules: true}, cephClusterSpec: {monitoring: {metricsDisabled: false}}}")
	for _, resource := range []string{"cephblockpools/ceph-blockpool", "cephfilesystems/ceph-filesystem", "cephobjectstores/ceph-objectstore"} {
		noError(t, c.ceph.WaitReady(stepContext(t), path.Dir(resource)+".ceph.rook.io", path.Base(resource)))
	}
	c.newCephObject(t, "CephBlockPool", "monitored", "replicated: {size: 3}, quotas: {maxSize: 1Gi, maxObjects: 10000}").ready()

	c.lab.Apply(t, prometheusManifests)
	c.untilPrints(t, "True", "-n", "default", "get", "pod/prometheus-lab-0", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`)
	p := prometheus(c.expose(t, "http", c.lab.MustKubectl(t, "-n", "default", "get", "pod/prometheus-lab-0", "-o", "jsonpath={.status.podIP}")+":9090"))

	for _, expr := range []string{
		`sum(up{job="rook-ceph-exporter"}) == 3`, `sum(up{job="rook-ceph-mgr"}) == 1`, `sum(up{job="rook-ceph-operator-metrics"}) == 1`, `min(up) == 1`,
		// Each type of daemon has its socket where the exporter finds it, and is counted once.
		`count(ceph_osd_op_w{job="rook-ceph-exporter"}) == 3`, `count(ceph_mon_num_sessions) == 3`, `count(ceph_mds_mem_rss) == 2`, `count(ceph_rgw_req) == 1`,
	} {
		p.await(t, expr)
	}
	c.toolboxScript(t, "rados -p monitored bench 12 write -t 1 -b 4096 --max-objects 2000 --no-cleanup; rados -p monitored bench 2 seq")
	p.await(t, `sum(rate(ceph_osd_op_r[1m])) > 0 and sum(rate(ceph_pool_rd[1m] offset 10s))`)

	t.Run("metrics", func(t *testing.T) { testQueriedMetrics(t, p) })
	for _, name := range []string{"cluster", "osds", "pools"} {
		t.Run("Grafana "+name, func(t *testing.T) { testGrafanaQueries(t, p, name, "Firing alerts", "Down OSDs") })
	}
	t.Run("no alert", func(t *testing.T) { p.expectNoAlert(t, "") })
	c.untilPrints(t, "0 0 0", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-exporter", "-o", "jsonpath={.items[*].status.containerStatuses[*].restartCount}")
}

// expectNoAlert waits until all rules are evaluated without an error, and no alert is pending or firing whose name does not match except.
func (p prometheus) expectNoAlert(t *testing.T, except string) {
	t.Helper()
	testlab.Until(t, stepTimeout, "no alert is active", func(ctx context.Context) error {
		var data struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError, State string }
			}
		}
		if err := p.get(ctx, "rules", &data); err != nil {
			return err
		}

		var problems []string
		for _, g := range data.Groups {
			for _, r := range g.Rules {
				if r.Health != "ok" || (r.State != "inactive" && r.Name != except) {
					problems = append(problems, fmt.Sprintf("%+v", r))
				}
			}
		}
		return unless(len(data.Groups) > 0 && len(problems) == 0, "of %d groups of rules: %v", len(data.Groups), problems)
	})
}

// testQueriedMetrics requires each metric of an alert or dashboard to exist, or to be in the guide's table of conditions.
func testQueriedMetrics(t *testing.T, p prometheus) {
	var existing []string
	noError(t, p.get(t.Context(), "label/__name__/values", &existing))

	page, err := os.ReadFile(inRepository(t, "docs/guides/monitoring.md"))
	noError(t, err)
	_, table, _ := strings.Cut(string(page), "## Metrics that need more")
	table, _, _ = strings.Cut(table, "\n## ")
	patterns := regexp.MustCompile("`([a-z_*]+)`").FindAllStringSubmatch(table, -1)

	queried := queriedMetrics(t, p)
	for _, name := range queried {
		listed := slices.ContainsFunc(patterns, func(pattern []string) bool {
			matches, _ := path.Match(pattern[1], name)
			return matches
		})
		if !listed && !slices.Contains(existing, name) {
			t.Errorf("%s is queried, but neither exists nor is listed with its condition", name)
		}
	}
	measured(t, "exporter/queried-metrics", len(queried))
}

func queriedMetrics(t *testing.T, p prometheus) []string {
	var rules json.RawMessage
	noError(t, p.get(t.Context(), "rules", &rules))
	text := string(rules)
	boards, err := filepath.Glob(inRepository(t, "deploy/monitoring/dashboards/*.json"))
	noError(t, err)
	for _, file := range boards {
		board, err := os.ReadFile(file)
		noError(t, err)
		text += string(board)
	}

	labels := []string{"ceph_daemon", "ceph_version", "ceph_default"} // or their values
	found := map[string]bool{}
	for _, query := range regexp.MustCompile(`"(?:query|expr)": ?"((?:[^"\\]|\\.)*)"`).FindAllStringSubmatch(text, -1) {
		for _, name := range regexp.MustCompile(`\b(?:ceph|castellan|node|kubelet|container|process|go)_\w+`).FindAllString(query[1], -1) {
			found[name] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(found)), func(name string) bool { return slices.Contains(labels, name) })
}
