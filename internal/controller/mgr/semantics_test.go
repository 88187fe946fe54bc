package mgr

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// Each row gives a rule, a CephCluster's spec, one of the functions below that extracts an effect of the spec, and the expected effect.
func TestRookSemantics(t *testing.T) {
	pod := func(o *cephv1.CephCluster) corev1.PodTemplateSpec {
		return desiredDeployment(o, pods.Cluster(o, pods.Operator{}, settings.Default(), "", ""), "a", "").Spec.Template
	}
	scraped := func(o *cephv1.CephCluster) any { return pod(o).Annotations["prometheus.io/scrape"] }
	onHost := func(o *cephv1.CephCluster) any { return pod(o).Spec.HostNetwork }
	count := func(o *cephv1.CephCluster) any { return o.Spec.Mgr.EffectiveCount() }
	hasPDB := func(o *cephv1.CephCluster) any {
		var plan kit.Plan
		planBudget(o, Observed{ManagesPDB: access.Cluster{Object: o}.ManagesPodBudgets()}, &plan)
		return len(plan.Apply) > 0
	}
	requiredAntiAffinity := func(o *cephv1.CephCluster) any {
		var keys []string
		for _, term := range pod(o).Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			keys = append(keys, term.TopologyKey)
		}
		return keys
	}
	services := func(o *cephv1.CephCluster) []*corev1.Service {
		u := podspec.UserOf(&o.Spec, cephv1.KeyDashboard, "")
		return spec.Services(podspec.Cluster{Namespace: "ns"}, spec.MetricsPort(o.Spec.Monitoring), spec.DashboardOf(o.Spec.Dashboard), u)
	}
	dashboardServiceMetadata := func(o *cephv1.CephCluster) any { return fmt.Sprint(services(o)[1].Labels, services(o)[1].Annotations) }
	// ports maps each Service's port to its target port.
	ports := func(o *cephv1.CephCluster) any {
		targets := map[int32]int32{}
		for _, s := range services(o) {
			targets[s.Spec.Ports[0].Port] = s.Spec.Ports[0].TargetPort.IntVal
		}
		return targets
	}
	enabled := func(o *cephv1.CephCluster) any { return desiredModules(o) }
	changes := func(o *cephv1.CephCluster) any { return changedSettings(o, nil) }
	reads := func(o *cephv1.CephCluster) any { return balancesReads(o) }
	// afterBalancerOff describes the plan for a cluster in which somebody has run "ceph balancer off".
	afterBalancerOff := func(o *cephv1.CephCluster) any {
		observed := Observed{Config: []config.Option{{Section: "mgr", Name: balancerActive, Value: "false"}}}
		observed.Modules.AlwaysOn = []string{balancer}
		var p kit.Plan
		planModules(o, observed, &p)
		return fmt.Sprintf("%v, events: %d%s", p.Do, len(p.Events), p.Conditions[0].Message)
	}
	dashboardSteps := func(d Dashboard) func(*cephv1.CephCluster) any {
		return func(o *cephv1.CephCluster) any {
			observed := Observed{Dashboard: d}
			observed.Modules.AlwaysOn = []string{dashboard}
			observed.Stat.Available = true
			var p kit.Plan
			planDashboard(o, observed, &p)
			return p.Do
		}
	}

	spectest.Row(t, "the dashboard's Service gets the labels and annotations of dashboard and all, but keeps its app label",
		`dashboard: {enabled: true}, labels: {all: {a: b}, dashboard: {app: x}}, annotations: {dashboard: {c: d}}`, dashboardServiceMetadata, "map[a:b app:rook-ceph-mgr rook_cluster:ns] map[c:d]")
	spectest.Row(t, "a mgr is annotated for Prometheus by default",
		``, scraped, "true")
	spectest.Row(t, "any annotation for the mgr replaces the default ones for Prometheus",
		`annotations: {mgr: {a: b}}`, scraped, "")
	spectest.Row(t, "the provider host puts mgrs on the host network",
		`network: {provider: host}`, onHost, "true")
	spectest.Row(t, "network.hostNetwork puts mgrs on the host network without a provider",
		`network: {hostNetwork: true}`, onHost, "true")
	spectest.Row(t, "mgr.hostNetwork overrides the cluster's network",
		`network: {provider: host}, mgr: {hostNetwork: false}`, onHost, "false")
	spectest.Row(t, "there is one mgr by default",
		``, count, "1")
	spectest.Row(t, "two mgrs must be on separate nodes",
		`mgr: {count: 2}`, requiredAntiAffinity, "[kubernetes.io/hostname]")
	spectest.Row(t, "allowMultiplePerNode lets mgrs share a node and a zone",
		`mgr: {count: 2, allowMultiplePerNode: true}, mon: {zones: [{name: a}]}`, requiredAntiAffinity, "[]")
	spectest.Row(t, "two mgrs must be in separate zones if the mons have zones",
		`mgr: {count: 2}, mon: {zones: [{name: a}], failureDomainLabel: rack}`, requiredAntiAffinity, "[kubernetes.io/hostname rack]")
	spectest.Row(t, "two mgrs of a stretch cluster must be in separate zones",
		`mgr: {count: 2}, mon: {stretchCluster: {zones: [{name: a}]}}`, requiredAntiAffinity, "[kubernetes.io/hostname topology.kubernetes.io/zone]")
	spectest.Row(t, "a single mgr has no rule about zones",
		`mon: {zones: [{name: a}]}`, requiredAntiAffinity, "[kubernetes.io/hostname]")
	spectest.Row(t, "a listed module is disabled unless it says enabled",
		`mgr: {modules: [{name: stats}]}`, enabled, "map[dashboard:false prometheus:true rook:false stats:false]")
	spectest.Row(t, "a balancer that was turned off by hand stays off if it is not listed",
		``, afterBalancerOff, "[], events: 0")
	spectest.Row(t, "a listed balancer that is not enabled is turned off, and its mode is not set",
		`mgr: {modules: [{name: balancer, settings: {balancerMode: read}}]}`, changes, "[{mgr/balancer/active false}]")
	spectest.Row(t, "a balancer that is off as the spec asks needs no change and no warning",
		`mgr: {modules: [{name: balancer, settings: {balancerMode: read}}]}`, afterBalancerOff, "[], events: 0")
	spectest.Row(t, "enabling the balancer without a mode turns it on and sets no mode, unlike in Rook",
		`mgr: {modules: [{name: balancer, enabled: true}]}`, afterBalancerOff, "[removing mgr/balancer/active for mgr], events: 1")
	spectest.Row(t, "the balancer mode read is recognized as balancing reads",
		`mgr: {modules: [{name: balancer, enabled: true, settings: {balancerMode: read}}]}`, reads, "true")
	spectest.Row(t, "metricsDisabled turns the prometheus module off",
		`monitoring: {metricsDisabled: true}`, enabled, "map[dashboard:false prometheus:false rook:false]")
	spectest.Row(t, "monitoring.port changes the Service's port too, unlike in Rook",
		`monitoring: {port: 9000}`, ports, "map[9000:9000]")
	spectest.Row(t, "monitoring.interval sets the scrape interval of the prometheus module",
		`monitoring: {interval: 1m}`, changes, "[{mgr/prometheus/scrape_interval 60}]")
	spectest.Row(t, "the dashboard's default port without TLS is 7000",
		`dashboard: {enabled: true, ssl: false}`, ports, "map[7000:7000 9283:9283]")
	spectest.Row(t, "the dashboard's default port with TLS is 8443",
		`dashboard: {enabled: true}`, ports, "map[8443:8443 9283:9283]")
	spectest.Row(t, "dashboard.urlPrefix is passed to the dashboard module",
		`dashboard: {enabled: true, ssl: true, urlPrefix: /a}`, changes, "[{mgr/dashboard/server_port 8443} {mgr/dashboard/url_prefix /a}]")
	spectest.Row(t, "a disabled dashboard has no Service",
		``, ports, "map[9283:9283]")
	spectest.Row(t, "two mgrs get a PodDisruptionBudget with managePodBudgets",
		`mgr: {count: 2}, disruptionManagement: {managePodBudgets: true}`, hasPDB, "true")
	spectest.Row(t, "unlike in Rook, they get none without it",
		`mgr: {count: 2}`, hasPDB, "false")
	spectest.Row(t, "the Service forwards a privileged dashboard port to the default one",
		`dashboard: {enabled: true, ssl: true, port: 443}`, ports, "map[443:8443 9283:9283]")
	spectest.Row(t, "the dashboard listens on its default port instead of a privileged one",
		`dashboard: {enabled: true, ssl: true, port: 443}`, changes, "[{mgr/dashboard/server_port 8443}]")
	spectest.Row(t, "a dashboard with TLS gets a self-signed certificate",
		`dashboard: {enabled: true, ssl: true}`, dashboardSteps(Dashboard{}), "["+cephmgr.CreateDashboardCertificate().String()+"]")
	spectest.Row(t, "an existing dashboard certificate is kept",
		`dashboard: {enabled: true, ssl: true}`, dashboardSteps(Dashboard{Certificate: true}), "[]")
	spectest.Row(t, "the dashboard's password is set from its Secret",
		`dashboard: {enabled: true}`, dashboardSteps(Dashboard{Certificate: true, User: true, Password: ceph.NewSecret("p")}), "[setting the dashboard password from Secret rook-ceph-dashboard-password]")
}
