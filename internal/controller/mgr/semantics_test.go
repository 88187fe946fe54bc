package mgr

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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

func TestRookSemantics(t *testing.T) {
	pod := func(o *cephv1.CephCluster) corev1.PodTemplateSpec {
		return desiredDeployment(o, pods.Cluster(o, pods.Operator{}, settings.Default(), "", ""), "a", "").Spec.Template
	}
	scraped := func(o *cephv1.CephCluster) any { return pod(o).Annotations["prometheus.io/scrape"] }
	onHost := func(o *cephv1.CephCluster) any { return pod(o).Spec.HostNetwork }
	count := func(o *cephv1.CephCluster) any { return o.Spec.Mgr.EffectiveCount() }
	hasPDB := func(o *cephv1.CephCluster) any {
		return spec.Budget(podspec.Cluster{}, o.Spec.Mgr.EffectiveCount()) != nil
	}
	apart := func(o *cephv1.CephCluster) any {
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
	metadata := func(o *cephv1.CephCluster) any { return fmt.Sprint(services(o)[1].Labels, services(o)[1].Annotations) }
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
	spectest.Row(t, "P23", `dashboard: {enabled: true}, labels: {all: {a: b}, dashboard: {app: x}}, annotations: {dashboard: {c: d}}`, metadata, "map[a:b app:rook-ceph-mgr rook_cluster:ns] map[c:d]")
	spectest.Row(t, "P27", ``, scraped, "true")
	spectest.Row(t, "P27", `annotations: {mgr: {a: b}}`, scraped, "")
	spectest.Row(t, "M1", `network: {provider: host}`, onHost, "true")
	spectest.Row(t, "M1", `network: {hostNetwork: true}`, onHost, "true")
	spectest.Row(t, "M2", `network: {provider: host}, mgr: {hostNetwork: false}`, onHost, "false")
	spectest.Row(t, "M11", ``, count, "1")
	spectest.Row(t, "M17", `mgr: {count: 2}`, apart, "[kubernetes.io/hostname]")
	spectest.Row(t, "M17", `mgr: {count: 2, allowMultiplePerNode: true}, mon: {zones: [{name: a}]}`, apart, "[]")
	spectest.Row(t, "M18", `mgr: {count: 2}, mon: {zones: [{name: a}], failureDomainLabel: rack}`, apart, "[kubernetes.io/hostname rack]")
	spectest.Row(t, "M18", `mgr: {count: 2}, mon: {stretchCluster: {zones: [{name: a}]}}`, apart, "[kubernetes.io/hostname topology.kubernetes.io/zone]")
	spectest.Row(t, "M18", `mon: {zones: [{name: a}]}`, apart, "[kubernetes.io/hostname]")
	spectest.Row(t, "M19", `mgr: {modules: [{name: stats}]}`, enabled, "map[dashboard:false prometheus:true rook:false stats:false]")
	spectest.Row(t, "M19", ``, afterBalancerOff, "[], events: 0")
	spectest.Row(t, "M20", `mgr: {modules: [{name: balancer, settings: {balancerMode: read}}]}`, changes, "[{mgr/balancer/active false}]")
	spectest.Row(t, "M20", `mgr: {modules: [{name: balancer, settings: {balancerMode: read}}]}`, afterBalancerOff, "[], events: 0")
	spectest.Row(t, "M21", `mgr: {modules: [{name: balancer, enabled: true}]}`, afterBalancerOff, "[removing mgr/balancer/active for mgr], events: 1")
	spectest.Row(t, "M22", `mgr: {modules: [{name: balancer, enabled: true, settings: {balancerMode: read}}]}`, reads, "true")
	spectest.Row(t, "M23", `monitoring: {metricsDisabled: true}`, enabled, "map[dashboard:false prometheus:false rook:false]")
	spectest.Row(t, "M24", `monitoring: {port: 9000}`, ports, "map[9000:9000]")
	spectest.Row(t, "M25", `monitoring: {interval: 1m}`, changes, "[{mgr/prometheus/scrape_interval 60}]")
	spectest.Row(t, "M26", `dashboard: {enabled: true}`, ports, "map[7000:7000 9283:9283]")
	spectest.Row(t, "M26", `dashboard: {enabled: true, ssl: true}`, ports, "map[8443:8443 9283:9283]")
	spectest.Row(t, "M28", `dashboard: {enabled: true, ssl: true, urlPrefix: /a}`, changes, "[{mgr/dashboard/server_port 8443} {mgr/dashboard/url_prefix /a}]")
	spectest.Row(t, "M29", ``, ports, "map[9283:9283]")
	spectest.Row(t, "M40", `mgr: {count: 2}`, hasPDB, "true")
	spectest.Row(t, "low port", `dashboard: {enabled: true, ssl: true, port: 443}`, ports, "map[443:8443 9283:9283]")
	spectest.Row(t, "low port", `dashboard: {enabled: true, ssl: true, port: 443}`, changes, "[{mgr/dashboard/server_port 8443}]")
	spectest.Row(t, "M27", `dashboard: {enabled: true, ssl: true}`, dashboardSteps(Dashboard{}), "["+cephmgr.CreateDashboardCertificate().String()+"]")
	spectest.Row(t, "M27", `dashboard: {enabled: true, ssl: true}`, dashboardSteps(Dashboard{Certificate: true}), "[]")
	spectest.Row(t, "M30", `dashboard: {enabled: true}`, dashboardSteps(Dashboard{User: true, Password: ceph.NewSecret("p")}), "[setting the dashboard password from Secret rook-ceph-dashboard-password]")
}
