package mgr

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// This file decides which mgr modules are on, and which options the spec sets for them.

// setRoleLabel sets the role label on a mgr pod.
func setRoleLabel(pod *corev1.Pod, role string) kit.Patch {
	patch := kit.Edit("labelling pod "+pod.Name+" "+role, pod, func(pod *corev1.Pod) {
		metav1.SetMetaDataLabel(&pod.ObjectMeta, names.MgrRoleLabel, role)
	})
	patch.Unconditional = true
	patch.IfExists = true
	return patch
}

// Setting sets an option of a module, or removes it when Value is empty.
type Setting struct{ Name, Value string }

func (s Setting) change() ceph.Change {
	if s.Value == "" {
		return config.Remove("mgr", s.Name)
	}
	return config.Set("mgr", s.Name, s.Value, false)
}

// module returns the module of the option, whose name has the form mgr/<module>/<option>.
func (s Setting) module() string { return strings.Split(s.Name, "/")[1] }

// field returns the part of the spec that determines the option.
func (s Setting) field() string {
	return map[string]string{dashboard: "spec.dashboard", "prometheus": "spec.monitoring", balancer: "spec.mgr.modules"}[s.module()]
}

// Optional wraps a change to a module. If Ceph refuses the change, Controller.Do reports spec.ReasonModuleFailed,
// which leaves the cluster ready.
type Optional struct{ kit.Action }

// reservedModules cannot be switched in spec.mgr.modules: other fields control them, or they must stay disabled.
// Package unhandled reports such entries.
var reservedModules = [...]string{"dashboard", "prometheus", "crash", "rook"}

// orchestrator is the option that selects the mgr's orchestrator module. While it names a disabled module, "ceph nfs" fails.
const orchestrator = "mgr/orchestrator/orchestrator"

// The balancer's module is always on. balancerActive is the option behind "ceph balancer on" and "off", which
// the module reads before each round.
const (
	balancer       = "balancer"
	balancerActive = "mgr/balancer/active"
	balancerMode   = "mgr/balancer/mode"
)

// readBalancerClient is the oldest release whose clients understand the read balancer's mappings.
const readBalancerClient = "reef"

// balancerOf returns the last entry for the balancer in spec.mgr.modules.
func balancerOf(cl *cephv1.CephCluster) (entry cephv1.Module, listed bool) {
	for _, m := range slices.Backward(cl.Spec.Mgr.Modules) {
		if m.Name == balancer {
			return m, true
		}
	}
	return cephv1.Module{}, false
}

// balancesReads reports whether the spec turns the balancer on in a mode that also balances reads.
func balancesReads(cl *cephv1.CephCluster) bool {
	m, _ := balancerOf(cl)
	return m.Enabled && slices.Contains([]string{"read", "upmap-read"}, m.Settings.BalancerMode)
}

// desiredModules returns the desired state of each module. Unlisted modules are left alone.
func desiredModules(cl *cephv1.CephCluster) map[string]bool {
	want := map[string]bool{
		"prometheus": spec.MetricsPort(cl.Spec.Monitoring) > 0,
		"dashboard":  cl.Spec.Dashboard.Enabled,
		"rook":       false,
	}
	for _, module := range cl.Spec.Mgr.Modules {
		if module.Name != "" && module.Name != balancer && !slices.Contains(reservedModules[:], module.Name) {
			want[module.Name] = module.Enabled
		}
	}
	return want
}

// removedModules returns the modules that Ceph 20 no longer has, so that they are disabled. It returns them only once all
// daemons are upgraded: disabling a module respawns the mgr, and if that mgr has just become active, it leaves CephFS
// sessions behind that delay an MDS failover by 45 seconds.
func removedModules(cl *cephv1.CephCluster) []string {
	status := cl.Status.CephStatus
	if status == nil || status.Versions == nil {
		return nil
	}

	oldest := release.RunningOf(map[string]map[string]int{"all": status.Versions.Overall}).Oldest()
	if oldest.IsZero() || oldest.Has(release.RestfulAndZabbixModules) {
		return nil
	}
	return []string{"restful", "zabbix"}
}

// planModules adds the changes to modules and their options to plan. An unavailable module sets a condition but blocks nothing.
//
// The actions form two groups. Those of planModuleOptions run in order and stop at a failure. The rest are independent.
func planModules(cl *cephv1.CephCluster, observed Observed, plan *kit.Plan) {
	var problems []cephv1.Problem
	want := desiredModules(cl)
	firstModuleAction := len(plan.Do)

	for _, name := range removedModules(cl) { // Ceph keeps listing them as enabled
		if want[name] {
			problems = append(problems, moduleProblem("spec.mgr.modules: Ceph 20 has removed the module "+name, "delete its entry"))
		}
		want[name] = false
	}

	version := pods.ServedVersion(cl, observed.Cluster.CephVersion)
	readBalancerUnsupported := balancesReads(cl) && !version.Has(release.ReadBalancer)
	if readBalancerUnsupported {
		problems = append(problems, moduleProblem("spec.mgr.modules: the balancerMode read or upmap-read needs Ceph 19 or later", "upgrade Ceph, or use upmap"))
	}
	planModuleOptions(cl, observed, want[dashboard], readBalancerUnsupported, plan)

	// The actions from here on are wrapped in kit.Each below, so that the others run even if one of them fails.
	firstIndependent := len(plan.Do)
	allowsOlderClients := observed.OldestClient != "" && observed.OldestClient < readBalancerClient // releases are named alphabetically
	if balancesReads(cl) && !readBalancerUnsupported && allowsOlderClients {
		plan.Do = append(plan.Do, cephosd.RequireClient(readBalancerClient))
	}

	switches, unavailable := switchModules(observed, want)
	plan.Do = append(plan.Do, switches...)
	problems = append(problems, unavailable...)
	problems = append(problems, planDashboard(cl, observed, plan)...)
	problems = append(problems, observed.Supplied.problems...)

	// Optional turns a refusal into a wait that leaves the cluster ready. While the mgrs themselves are not ready, that
	// would hide the wait for them.
	if plan.Wait == nil && observed.Stat.Available {
		for i := firstModuleAction; i < len(plan.Do); i++ {
			plan.Do[i] = Optional{plan.Do[i]}
		}
	}
	if independent := slices.Clone(plan.Do[firstIndependent:]); len(independent) > 1 {
		plan.Do = append(plan.Do[:firstIndependent], kit.Each(independent))
	}

	plan.Conditions = append(plan.Conditions, kit.Reporting(names.ConditionMgrModulesConfigured, problems...))
}

// moduleProblem returns a problem for names.ConditionMgrModulesConfigured.
func moduleProblem(message string, remedy advice.Text) cephv1.Problem {
	return cephv1.Problem{Reason: "ModuleNotAvailable", Severity: cephv1.Blocked, Message: message, Remedy: advice.Do(remedy)}
}

// planModuleOptions plans the changes to the modules' options and the dashboard's certificate, which run in order.
func planModuleOptions(cl *cephv1.CephCluster, observed Observed, wantDashboard, readBalancerUnsupported bool, plan *kit.Plan) {
	changes := slices.DeleteFunc(changedSettings(cl, observed.Config), func(setting Setting) bool {
		// Ceph rejects the options of a module that no mgr has loaded.
		wouldBeRejected := setting.Value != "" && !moduleLoaded(observed.Modules, setting.module())
		unsupportedMode := readBalancerUnsupported && setting.Name == balancerMode
		return wouldBeRejected || unsupportedMode
	})

	certificate, newCertificate := planCertificate(cl, observed.Supplied)
	needsRestart := newCertificate || slices.ContainsFunc(changes, func(setting Setting) bool { return readAtStart(observed.Config, setting.Name) })
	if observed.Modules.On(dashboard) && wantDashboard && needsRestart {
		// Disable the dashboard first, so that it never runs with stale options even if this
		// reconcile is interrupted. The next reconcile enables it again.
		plan.Do = append(plan.Do, cephmgr.DisableModule(dashboard))
	}

	plan.Do = append(plan.Do, certificate...)
	for _, setting := range changes {
		plan.Do = append(plan.Do, setting.change())
		if mgrValue(observed.Config, setting.Name) != "" {
			plan.Events = append(plan.Events, options.Replaced(setting.Name, setting.field()))
		}
	}

	// The module rook stays disabled, so it must not remain the selected orchestrator.
	if mgrValue(observed.Config, orchestrator) == "rook" && !setByUser(&cl.Spec, orchestrator) {
		plan.Do = append(plan.Do, Setting{Name: orchestrator}.change())
	}
}

// switchModules returns the actions that enable and disable modules, and why others cannot be switched.
func switchModules(observed Observed, want map[string]bool) (do []kit.Action, problems []cephv1.Problem) {
	// Until a mgr has reported its modules, Ceph lists none as disabled, and every module would look missing.
	modulesListed := observed.Stat.Available || len(observed.Modules.Disabled) > 0
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if want[name] == observed.Modules.On(name) {
			continue
		}
		switch {
		case slices.Contains(observed.Modules.AlwaysOn, name):
			problems = append(problems, moduleProblem("spec.mgr.modules: "+name+" is always on and cannot be disabled", "delete its entry"))
		case !want[name]:
			do = append(do, cephmgr.DisableModule(name))
		case modulesListed:
			if why := cannotRun(observed.Modules, name); why != "" {
				problems = append(problems, moduleProblem("mgr module "+name+": "+why, "change "+fieldOf(name)+" or spec.cephVersion.image"))
			} else if observed.Stat.Available {
				do = append(do, cephmgr.EnableModule(name))
			}
		}
	}
	return do, problems
}

// fieldOf returns the field of the spec that enables a module.
func fieldOf(module string) advice.Text {
	switch module {
	case dashboard:
		return "spec.dashboard.enabled"
	case "prometheus":
		return "spec.monitoring.metricsDisabled"
	}
	return "spec.mgr.modules"
}

// moduleLoaded reports whether a mgr has found the module and can run it.
func moduleLoaded(m cephmgr.Modules, name string) bool {
	return m.On(name) || cannotRun(m, name) == ""
}

// cannotRun returns why a module cannot be enabled, or "" if it can.
func cannotRun(modules cephmgr.Modules, name string) string {
	for _, disabled := range modules.Disabled {
		if disabled.Name == name {
			if disabled.CanRun {
				return ""
			}
			return disabled.Error
		}
	}
	return "this Ceph image does not have it"
}

const (
	optMetricsPort    = "mgr/prometheus/server_port"
	optScrapeInterval = "mgr/prometheus/scrape_interval"
)

// defaultOf returns Ceph's default of an option that the spec sets.
func defaultOf(name string) string {
	return map[string]string{
		optSSL:            "true",
		optPort:           "8080",
		optSSLPort:        "8443",
		optAPIVerify:      "true",
		optMetricsPort:    "9283",
		optScrapeInterval: "15",
		balancerActive:    "true",
	}[name]
}

// inheritedValue returns the value that an option has unless the mgr section sets it.
func inheritedValue(stored []config.Option, name string) string {
	return cmp.Or(valueIn(stored, "global", name), defaultOf(name))
}

// effectiveValue returns the value that the mgrs use.
func effectiveValue(stored []config.Option, name string) string {
	return cmp.Or(mgrValue(stored, name), inheritedValue(stored, name))
}

// changedSettings returns the changes that give the mgrs the values of the spec. stored is Ceph's configuration database.
// Only effective values are compared, because Rook stores other options for the same spec, and a change can restart the dashboard.
func changedSettings(cl *cephv1.CephCluster, stored []config.Option) (changes []Setting) {
	for _, setting := range settingsOf(cl, stored) {
		inherited := inheritedValue(stored, setting.Name)
		want := cmp.Or(setting.Value, inherited)
		switch {
		case options.Equal(want, effectiveValue(stored, setting.Name)):
			continue
		case options.Equal(want, inherited):
			changes = append(changes, Setting{Name: setting.Name}) // removing the option gives the desired value
		default:
			changes = append(changes, setting)
		}
	}
	return changes
}

// settingsOf returns the mgr options derived from the spec. An empty value means unset.
func settingsOf(cl *cephv1.CephCluster, stored []config.Option) []Setting {
	opts := []Setting{{Name: optMetricsPort}}
	if port := spec.MetricsPort(cl.Spec.Monitoring); port > 0 {
		opts[0].Value = strconv.Itoa(int(port))
	}
	if interval := cl.Spec.Monitoring.Interval; interval != nil && interval.Duration > 0 {
		opts = append(opts, Setting{Name: optScrapeInterval, Value: strconv.FormatFloat(interval.Seconds(), 'f', -1, 64)})
	}

	if module, listed := balancerOf(cl); listed {
		opts = append(opts, Setting{Name: balancerActive, Value: strconv.FormatBool(module.Enabled)})
		if module.Enabled && module.Settings.BalancerMode != "" {
			opts = append(opts, Setting{Name: balancerMode, Value: module.Settings.BalancerMode})
		}
	}

	opts = append(opts, dashboardSettings(cl, stored)...)
	return slices.DeleteFunc(opts, func(o Setting) bool { return setByUser(&cl.Spec, o.Name) })
}

// setByUser reports whether spec.cephConfig or spec.cephConfigFromSecret sets a mgr option. That value wins; otherwise two
// controllers would keep overwriting each other.
func setByUser(spec *cephv1.ClusterSpec, option string) bool {
	names := slices.AppendSeq(slices.Collect(maps.Keys(spec.CephConfig["mgr"])), maps.Keys(spec.CephConfigFromSecret["mgr"]))
	return slices.ContainsFunc(names, func(name string) bool { return strings.TrimSpace(name) == option })
}

// mgrValue returns an option from the mgr section, or "" if unset.
func mgrValue(stored []config.Option, name string) string { return valueIn(stored, "mgr", name) }

func valueIn(stored []config.Option, who, name string) string {
	value, _ := config.Find(stored, who, name)
	return value
}

// Do implements kit.Doer. It carries out this package's two actions, Optional and AdminUser, and passes on all others.
func (c *Controller) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	if optional, ok := action.(Optional); ok {
		err := c.Do(ctx, cl, optional.Action)
		if ceph.Errno(err) != 0 {
			message := optional.String() + ": " + err.Error()
			return kit.Waiting(kit.Wait{Reason: spec.ReasonModuleFailed, Message: message, Severity: cephv1.Blocked, For: 5 * time.Second})
		}
		return err
	}

	if user, ok := action.(AdminUser); ok {
		cluster, err := c.Read(ctx, cl.Namespace)
		if err != nil {
			return err
		}
		return c.setPassword(ctx, cl.Namespace, cluster.Ceph, user)
	}
	return c.Reader.Do(ctx, cl, action)
}
