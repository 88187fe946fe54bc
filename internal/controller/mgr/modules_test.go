package mgr

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The image lacks the dashboard, and progress cannot be disabled. Both are reported, and prometheus is still enabled.
func TestMissingModuleBlocksNothing(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Dashboard.Enabled = true
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "rook"}, {Name: "progress"}}
	var observed Observed
	observed.Stat.Available = true
	if err := json.Unmarshal([]byte(`{"always_on_modules":["progress"],"disabled_modules":[{"name":"prometheus","can_run":true}]}`), &observed.Modules); err != nil {
		t.Fatal(err)
	}
	var plan kit.Plan
	planModules(cl, observed, &plan)
	if got := fmt.Sprint(plan.Do); got != "[enabling mgr module prometheus]" {
		t.Errorf("actions = %s, want only the enabling of prometheus", got)
	}
	if m := plan.Conditions[0].Message; !strings.Contains(m, "spec.dashboard.enabled") || !strings.Contains(m, "progress is always on") || strings.Contains(m, "rook") {
		t.Errorf("condition = %s, want it to name the dashboard and progress, but not rook", m)
	}

	// Once every module of the image is on, Ceph lists none as disabled.
	observed.Modules.Enabled, observed.Modules.Disabled, plan = []string{"prometheus"}, nil, kit.Plan{}
	if planModules(cl, observed, &plan); len(plan.Do) > 0 || !strings.Contains(plan.Conditions[0].Message, "spec.dashboard.enabled") {
		t.Errorf("plan = %s, want no action, and the dashboard still reported", plan)
	}
}

func TestEachWrongModuleHasItsOwnRemedy(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "progress"}, {Name: "typo", Enabled: true}}
	var observed Observed
	observed.Stat.Available = true
	observed.Modules = cephmgr.Modules{AlwaysOn: []string{"progress"}, Enabled: []string{"prometheus"}}

	var plan kit.Plan
	planModules(cl, observed, &plan)

	var got []string
	for _, problem := range plan.Conditions[0].Problems {
		got = append(got, problem.Hint())
	}
	if want := []string{"delete its entry", "change spec.mgr.modules or spec.cephVersion.image"}; !slices.Equal(got, want) {
		t.Errorf("the remedies are %q, want %q", got, want)
	}
}

// Rook's chart and cluster.yaml have turned these on by default.
func TestRooksDefaultModulesAreNoProblem(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "pg_autoscaler", Enabled: true}, {Name: "rook", Enabled: true}}
	var observed Observed
	observed.Stat.Available, observed.Modules.AlwaysOn, observed.Modules.Enabled = true, []string{"pg_autoscaler"}, []string{"prometheus"}
	var plan kit.Plan
	if planModules(cl, observed, &plan); len(plan.Do) > 0 || plan.Conditions[0].Status != "" {
		t.Errorf("plan = %s with the conditions %+v, want no action and no problem", plan, plan.Conditions)
	}
}

// backend is the stored orchestrator, mode is the balancer's, and oldest is require_min_compat_client.
// want is a part of the planned actions, or "" if there must be none.
func TestOptionsThatOtherFeaturesDependOn(t *testing.T) {
	for name, c := range map[string]struct{ backend, mode, oldest, want string }{
		"Rook's orchestrator":  {backend: "rook", want: orchestrator},
		"another orchestrator": {backend: "test_orchestrator"},
		"read balancer":        {mode: "upmap-read", oldest: "luminous", want: "clients of release reef"},
		"already newer":        {mode: "read", oldest: "squid"},
		"other mode":           {mode: "upmap", oldest: "luminous"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "balancer", Enabled: true, Settings: cephv1.ModuleSettings{BalancerMode: c.mode}}}
		observed := Observed{OldestClient: c.oldest, Config: []config.Option{{Section: "mgr", Name: orchestrator, Value: c.backend}}}
		observed.Cluster.CephVersion = "20.2.4-0"
		var plan kit.Plan
		planModules(cl, observed, &plan)
		if (len(plan.Do) > 0) != (c.want != "") || !strings.Contains(fmt.Sprint(plan.Do), c.want) {
			t.Errorf("%s: plan = %s, want actions with %q, or none if that is empty", name, plan, c.want)
		}
	}
}

// Only a change of the effective value is written, and only one that the dashboard uses restarts it.
func TestEffectiveDashboardSettings(t *testing.T) {
	// rook is what Rook stores for a dashboard with TLS.
	const rook = "server_port=8443 PROMETHEUS_API_SSL_VERIFY=false"
	for name, c := range map[string]struct {
		spec cephv1.DashboardSpec
		// global and stored are the dashboard's options in the sections global and mgr.
		global, stored string
		// want lists the planned commands, each as its last word and its option.
		want string
	}{
		"Rook with TLS":           {spec: cephv1.DashboardSpec{SSL: new(true)}, stored: rook},
		"Rook without TLS":        {spec: cephv1.DashboardSpec{SSL: new(false)}, stored: "ssl=False server_port=7000 PROMETHEUS_API_SSL_VERIFY=false"},
		"Rook with a port":        {spec: cephv1.DashboardSpec{SSL: new(true), Port: 9000}, stored: "server_port=9000 ssl_server_port=9000"},
		"Rook with Ceph's port":   {spec: cephv1.DashboardSpec{SSL: new(false), Port: 8080}, stored: "ssl=false"},
		"Rook with an endpoint":   {spec: cephv1.DashboardSpec{SSL: new(true), PrometheusEndpoint: "p", PrometheusEndpointSSLVerify: true}, stored: "server_port=8443 PROMETHEUS_API_HOST=p"},
		"stored defaults":         {spec: cephv1.DashboardSpec{SSL: new(true)}, stored: "ssl=true ssl_server_port=8443", want: "set server_port"},
		"an unused port":          {spec: cephv1.DashboardSpec{SSL: new(false)}, stored: "ssl=false server_port=7000 ssl_server_port=9000", want: "rm ssl_server_port"},
		"another port":            {spec: cephv1.DashboardSpec{SSL: new(true), Port: 9000}, stored: rook, want: "disable, set server_port, set ssl_server_port"},
		"another port, no TLS":    {spec: cephv1.DashboardSpec{SSL: new(false)}, stored: "ssl=false", want: "disable, set server_port"},
		"TLS is turned on":        {spec: cephv1.DashboardSpec{SSL: new(true)}, stored: "ssl=false server_port=8443", want: "disable, rm ssl"},
		"TLS is off globally":     {spec: cephv1.DashboardSpec{SSL: new(true)}, global: "ssl=false", stored: rook, want: "disable, set ssl"},
		"the endpoint is removed": {spec: cephv1.DashboardSpec{SSL: new(true)}, stored: rook + " PROMETHEUS_API_HOST=p", want: "rm PROMETHEUS_API_SSL_VERIFY, rm PROMETHEUS_API_HOST"},
	} {
		cl, observed := &cephv1.CephCluster{}, Observed{}
		cl.Spec.Dashboard, observed.Modules.Enabled = c.spec, []string{dashboard, "prometheus"}
		cl.Spec.Dashboard.Enabled = true
		for section, pairs := range map[string]string{"global": c.global, "mgr": c.stored} {
			for pair := range strings.FieldsSeq(pairs) {
				option, value, _ := strings.Cut(pair, "=")
				observed.Config = append(observed.Config, config.Option{Section: section, Name: "mgr/dashboard/" + option, Value: value})
			}
		}
		var plan kit.Plan
		planModules(cl, observed, &plan)

		// Shorten "config set mgr/dashboard/ssl" to "set ssl", and "mgr module disable" to "disable".
		var got []string
		for _, action := range plan.Do {
			command := action.(ceph.Change).Command
			option, _ := command.Args["name"].(string)
			got = append(got, strings.TrimSpace(command.Prefix[strings.LastIndex(command.Prefix, " "):]+" "+strings.TrimPrefix(option, "mgr/dashboard/")))
		}
		if text := strings.Join(got, ", "); text != c.want {
			t.Errorf("%s: got %q, want %q", name, text, c.want)
		}
	}
}

// Ceph 18 enables restful by default, and Ceph 20 no longer has it. It is disabled and reported only once no daemon runs Ceph 18.
func TestModulesThatAnUpgradeRemoves(t *testing.T) {
	const reef, tentacle = "ceph version 18.2.7", "ceph version 20.2.4"
	for want, versions := range map[string]map[string]int{"[]": {reef: 1, tentacle: 1}, "[disabling mgr module restful]": {tentacle: 2}} {
		cl := &cephv1.CephCluster{}
		cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "restful", Enabled: true}}
		cl.Status.CephStatus = &cephv1.CephStatus{Versions: &cephv1.CephDaemonsVersions{Mgr: map[string]int{tentacle: 2}, Overall: versions}}
		var observed Observed
		observed.Stat.Available, observed.Modules.Enabled = true, []string{"prometheus", "restful"}
		var plan kit.Plan
		planModules(cl, observed, &plan)
		if fmt.Sprint(plan.Do) != want || strings.Contains(plan.Conditions[0].Message, "has removed the module restful") != (len(plan.Do) > 0) {
			t.Errorf("with %v: plan = %s with the conditions %+v, want the actions %s, and a report only with an action", versions, plan, plan.Conditions, want)
		}
	}
}

func TestReadBalancerOnCeph18(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "balancer", Enabled: true, Settings: cephv1.ModuleSettings{BalancerMode: "read"}}}
	observed := Observed{OldestClient: "luminous"}
	observed.Cluster.CephVersion, observed.Modules.AlwaysOn = "18.2.7-0", []string{"balancer"}
	var plan kit.Plan
	if planModules(cl, observed, &plan); len(plan.Do) > 0 || !strings.Contains(plan.Conditions[0].Message, "needs Ceph 19") {
		t.Errorf("plan = %s with the conditions %+v, want no action, and Ceph 19 named", plan, plan.Conditions)
	}
}
