//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/launcher"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// envScreenshots names a directory for screenshots of Ceph's dashboard.
const envScreenshots = "CASTELLAN_E2E_SCREENSHOTS"

// alertValues shortens the delays of the alerts that the test provokes.
const alertValues = `
monitoring:
  createPrometheusRules: true
  prometheusRuleOverrides:
    CephOSDDown: {for: 5s}
    CastellanResourceBlocked: {for: 5s}
    CastellanClusterDegraded: {for: 5s}
`

// panelsWithoutData gives the reason for each panel that this lab cannot fill.
var panelsWithoutData = map[string]string{
	"Ceph / Operator: Mirror lag":                "mirroring needs a second cluster",
	"Ceph / Operator: Age of the recovery point": "mirroring needs a second cluster",
}

func firing(alert, labels string) string {
	return fmt.Sprintf(`ALERTS{alertname=%q,alertstate="firing",namespace=%q,%s}`, alert, ceph.Namespace, labels)
}

// TestMonitoring provokes alerts in a real Prometheus, and then runs the queries of the Grafana dashboards.
func TestMonitoring(t *testing.T) {
	c := start(t, "e2emonitoring", 3, "node1", "node2", "node3")
	c.up(t)
	c.lab.Apply(t, serviceMonitorCRD)
	c.lab.MustKubectl(t, "wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com")
	c.lab.MustKubectl(t, "apply", "-f", repository+"/deploy/monitoring/operator.yaml")
	// The lab's image has no ceph-exporter, so the mgr serves the daemons' counters.
	c.patch(t, `{"spec":{"monitoring":{"enabled":true,"metricsDisabled":false},"cephConfig":{"mgr":{"mgr/prometheus/exclude_perf_counters":"false"}}}}`)
	c.newCephObject(t, "CephBlockPool", "monitored", "replicated: {size: 3}, quotas: {maxSize: 1Gi, maxObjects: 10000}").ready()
	p := c.startPrometheus(t, alertValues, "rook-ceph-mgr", "rook-ceph-operator")
	p.await(t, `castellan_resources{kind="CephCluster",state="ready"} == 1 and on () ceph_osd_op_w`)
	p.await(t, `absent(ALERTS{alertname=~"Castellan.*|CephOSD.*|CephMon.*"})`)
	for _, mode := range []string{"write -b 4096 --max-objects 100 --no-cleanup", "seq"} {
		_, err := c.ceph.Tool(t.Context(), nil, strings.Fields("rados -p monitored bench 2 "+mode)...)
		noError(t, err)
	}

	t.Run("an OSD is down while the mgr fails over", func(t *testing.T) { testOSDAlert(t, c, p) })
	t.Run("a resource is blocked", func(t *testing.T) {
		c.newCephObject(t, "CephBlockPool", "invalid", "replicated: {size: 3}, failureDomain: shelf")
		p.await(t, firing("CastellanResourceBlocked", `kind="CephBlockPool",name="invalid"`))
	})
	t.Run("a rollout is paused", func(t *testing.T) {
		const patch = `{"metadata":{"annotations":{"castellan.ceph.io/pause-rollout":%s}},"spec":{"annotations":{"mgr":%s}}}`
		c.patch(t, fmt.Sprintf(patch, `"true"`, `{"e2e":"paused"}`))
		defer c.patch(t, fmt.Sprintf(patch, "null", "null"))
		p.await(t, `time() - castellan_rollout_last_progress_timestamp_seconds{kind="CephCluster",reason="RolloutPaused"} > 15 < 300`)
	})
	t.Run("a disk can be swapped", func(t *testing.T) {
		r := &replacements{cluster: c, seen: c.follow(t)}
		o := r.osd(t, 0)
		r.request(t, o)
		p.await(t, firing("CastellanDiskReadyForSwap", fmt.Sprintf(`ceph_daemon="osd.0",hostname=%q,serial!=""`, o.node)))
		r.swap(t, o)
		p.await(t, "absent(castellan_osd_operation)")
	})
	t.Run("rules", func(t *testing.T) {
		var data struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError string }
			}
		}
		noError(t, p.get(t.Context(), "rules", &data))
		for _, g := range data.Groups {
			for _, r := range g.Rules {
				if r.Health != "ok" {
					t.Errorf("%+v", r)
				}
			}
		}
		fired, err := p.query(t.Context(), `group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))`)
		noError(t, err)
		expected := regexp.MustCompile(`^(Castellan(Resource|Cluster|Disk)|CephOSDDown|CephPGImbalance|PrometheusJobExporterMissing)`)
		for _, alert := range fired {
			if name := alert.Metric["alertname"]; !expected.MatchString(name) {
				t.Errorf("false alarm: %s", name)
			}
		}
	})
	for _, name := range []string{"cluster", "osds", "pools", "operator"} {
		t.Run("Grafana "+name, func(t *testing.T) { testGrafanaQueries(t, p, name) })
	}
}

func testOSDAlert(t *testing.T, c *cluster, p prometheus) {
	scale := func(n string) {
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "scale", "deploy", deployment(0), "--replicas="+n)
	}
	scale("0")
	p.await(t, firing("CephOSDDown", ""))
	const activeSince = `ALERTS_FOR_STATE{alertname="CephOSDDown"}`
	before := p.await(t, activeSince).Value[1]
	mgr := p.await(t, "ceph_health_status").Metric["pod"]
	_, err := c.ceph.Tool(t.Context(), nil, "ceph", "mgr", "fail")
	noError(t, err)
	p.await(t, fmt.Sprintf(`ceph_health_status{pod!=%q} offset 15s`, mgr))
	if after := p.await(t, activeSince).Value[1]; after != before {
		t.Errorf("the failover restarted the alert: active since %v, then since %v", before, after)
	}
	measured(t, "monitoring/seconds-without-mgr-metrics", p.await(t, "count_over_time(absent(ceph_health_status)[1m:1s]) or vector(0)").Value[1])
	p.await(t, firing("CastellanClusterDegraded", ""))
	scale("1")
	p.await(t, "absent("+firing("CephOSDDown", "")+")")
}

// testGrafanaQueries checks that each query had a result at some time, and has none for another cluster.
// ofFaults are the titles of panels that stay empty because the test causes no fault.
func testGrafanaQueries(t *testing.T, p prometheus, name string, ofFaults ...string) {
	var board struct {
		Title      string
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	text, err := os.ReadFile(filepath.Join(repository, "deploy/monitoring/dashboards", name+".json"))
	noError(t, err)
	noError(t, json.Unmarshal(text, &board))
	variables := []string{"$__rate_interval", "1m"}
	run := func(expr string) []promSample {
		expr = strings.NewReplacer(variables...).Replace(expr)
		found, err := p.query(t.Context(), "count_over_time((("+expr+") >= 0)[1h:5s])") // the comparison drops NaN
		if err != nil {
			t.Errorf("%s: %v", expr, err)
		}
		return found
	}
	for _, v := range board.Templating.List {
		if v.Type == "query" {
			m := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
			var values []string
			for _, s := range run("group by (" + m[2] + ") (" + m[1] + ")") {
				values = append(values, s.Metric[m[2]])
			}
			variables = append(variables, "$"+v.Name, strings.Join(values, "|"))
		}
	}
	filled := 0
	for _, panel := range board.Panels {
		for _, q := range panel.Targets {
			switch why := panelsWithoutData[board.Title+": "+panel.Title]; {
			case len(run(strings.ReplaceAll(q.Expr, "$cluster", "other"))) > 0:
				t.Errorf("%s ignores the cluster variable: %s", panel.Title, q.Expr)
			case len(run(q.Expr)) > 0:
				filled++
			case slices.Contains(ofFaults, panel.Title):
			case why == "":
				t.Errorf("%s has no data: %s", panel.Title, q.Expr)
			default:
				t.Logf("%s has no data: %s", panel.Title, why)
			}
		}
	}
	noError(t, unless(filled > 0, "no query returns data"))
	measured(t, "monitoring/queries-with-data/"+name, filled)
}

// TestDashboardInBrowser logs in to Ceph's dashboard with Chromium and finds a pool, a filesystem and a bucket.
func TestDashboardInBrowser(t *testing.T) {
	c := start(t, "e2ebrowser", 3)
	if out, err := exec.CommandContext(t.Context(), repository+"/hack/packages", "chromium").CombinedOutput(); err != nil {
		t.Fatalf("installing Chromium: %v\n%s", err, out)
	}
	c.up(t)
	c.allowDashboard(t)
	c.patch(t, `{"spec":{"dashboard":{"enabled":true,"ssl":true}}}`)
	for _, example := range []string{"pool", "filesystem-test", "object-store-minimal", "storageclass-bucket", "object-bucket-claim"} {
		c.lab.Apply(t, readExample(t, example+".yaml"))
	}
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Ready", "--timeout=5m", "cephblockpool/replicapool", "cephfilesystem/myfs", "cephobjectstore/my-store")
	c.lab.MustKubectl(t, "-n", "default", "wait", "--for=create", "--timeout=5m", "configmap/app-bucket")
	bucket := c.lab.MustKubectl(t, "-n", "default", "get", "configmap/app-bucket", "--allow-missing-template-keys=false", "-o=jsonpath={.data.BUCKET_NAME}")
	password := c.untilLogin(t, "browser", "https://"+dashboardService+":8443")
	var url string
	testlab.Until(t, stepTimeout, "the Service has one mgr", func(ctx context.Context) error {
		mgrs, err := c.endpoints(ctx, "kubernetes.io/service-name="+dashboardService, "https-dashboard")
		if len(mgrs) == 1 {
			url = "https://" + c.expose(t, "https", mgrs[0].address)
		}
		return unless(url != "", "it has %v: %v", mgrs, err)
	})

	chromium := launcher.New().Bin("/usr/bin/chromium").Leakless(false).NoSandbox(true).Set("ignore-certificate-errors").
		Set("no-proxy-server").Set("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	control, err := chromium.Launch()
	noError(t, err)
	defer chromium.Cleanup()
	defer chromium.Kill()
	tab := rod.New().ControlURL(control).WithPanic(func(v any) { t.Fatal(v) }).MustConnect().MustPage(url+"/#/pool").MustSetViewport(1600, 1050, 1, false)
	page := tab.Timeout(2 * time.Minute).WithPanic(func(v any) {
		t.Fatalf("%v; the page shows:\n%s", v, tab.Timeout(10*time.Second).MustElement("body").MustText())
	})
	page.MustElement("#username").MustInput("admin")
	page.MustElement("#password").MustInput(password)
	page.MustElement("[type=submit]").MustClick()
	page.MustElement("cd-navigation")
	for _, view := range []struct{ name, route, cell string }{
		{"pools", "pool", "replicapool"}, {"filesystems", "cephfs/fs", "myfs"}, {"buckets", "rgw/bucket", bucket},
	} {
		// Navigate would abort the requests in flight, which the dashboard never repeats.
		page.MustEval("route => { location.hash = route }", "/"+view.route)
		if view.name == "pools" { // more than fit on a page
			page.MustElementR("td", `\.mgr`)
			page.MustElement("cds-pagination select").MustSelect("50")
		}
		page.MustElementR("td", `^\s*`+view.cell+`\s*$`)
		t.Logf("the list of %s has %s", view.name, view.cell)
		if dir := os.Getenv(envScreenshots); dir != "" {
			page.MustScreenshot(filepath.Join(dir, "dashboard-"+view.name+".png"))
		}
	}
}
