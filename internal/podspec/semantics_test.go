package podspec

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

func TestRookSemantics(t *testing.T) {
	user := func(o *cephv1.CephCluster) User { return UserOf(&o.Spec, cephv1.KeyMgr, cephv1.ResourcesKeyMgr) }
	template := func(o *cephv1.CephCluster) corev1.PodTemplateSpec {
		return Deployment(cluster(), mgr(), pod(cluster(), mgr(), user(o)), user(o)).Spec.Template
	}
	spread := func(o *cephv1.CephCluster) any {
		var keys []string
		for _, c := range template(o).Spec.TopologySpreadConstraints {
			keys = append(keys, c.TopologyKey)
		}
		return keys
	}
	tolerations := func(o *cephv1.CephCluster) any {
		seconds := map[string]int64{}
		for _, t := range template(o).Spec.Tolerations {
			seconds[strings.TrimPrefix(t.Key, "node.kubernetes.io/")] = ptr.Deref(t.TolerationSeconds, 0)
		}
		return seconds
	}
	toldLimit := func(o *cephv1.CephCluster) any {
		return slices.ContainsFunc(template(o).Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Name == "POD_MEMORY_LIMIT" })
	}
	priority := func(o *cephv1.CephCluster) any { return template(o).Spec.PriorityClassName }
	ownLabels := func(o *cephv1.CephCluster) any { return user(o).Labels }
	app := func(o *cephv1.CephCluster) any { return template(o).Labels["app"] }
	describe := func(p *corev1.Probe) string {
		if p == nil {
			return "none"
		}
		return fmt.Sprintf("%s: %d x %ds, timeout %ds", p.Exec.Command[1], p.FailureThreshold, p.PeriodSeconds, p.TimeoutSeconds)
	}
	defaultStartup, defaultLiveness := Probes(mgr(), 60)
	startup := func(o *cephv1.CephCluster) any { return describe(Override(defaultStartup, user(o).Startup)) }
	liveness := func(o *cephv1.CephCluster) any { return describe(Override(defaultLiveness, user(o).Liveness)) }
	spectest.Row(t, "P1", `placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {topologySpreadConstraints: [{topologyKey: b}]}}`, spread, "[b]")
	spectest.Row(t, "P1", `placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {nodeAffinity: {}}}`, spread, "[a]")
	spectest.Row(t, "P2", `placement: {all: {tolerations: [{key: a}]}, mgr: {tolerations: [{key: b}]}}`, tolerations, "map[a:0 b:0 unreachable:5]")
	spectest.Row(t, "P3", `placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {topologySpreadConstraints: []}}`, spread, "[]")
	spectest.Row(t, "P6", `metadataServer: {priorityClassName: own}`, childPriority[cephv1.CephFilesystem], "own")
	spectest.Row(t, "P6", `gateway: {priorityClassName: own}`, childPriority[cephv1.CephObjectStore], "own")
	spectest.Row(t, "P6", `server: {priorityClassName: own}`, childPriority[cephv1.CephNFS], "own")
	spectest.Row(t, "P6", `priorityClassName: own`, childPriority[cephv1.CephNVMeOFGateway], "own")
	spectest.Row(t, "P6", `priorityClassName: own`, childPriority[cephv1.CephRBDMirror], "own")
	spectest.Row(t, "P6", `priorityClassName: own`, childPriority[cephv1.CephFilesystemMirror], "own")
	spectest.Row(t, "P8", ``, tolerations, "map[unreachable:5]")
	spectest.Row(t, "P9", `placement: {mgr: {tolerations: [{key: node.kubernetes.io/unreachable, tolerationSeconds: 60}]}}`, tolerations, "map[unreachable:60]")
	spectest.Row(t, "P17", ``, toldLimit, "false")
	spectest.Row(t, "P18", `priorityClassNames: {all: low, mgr: ""}`, priority, "")
	spectest.Row(t, "P20", `labels: {all: {a: all}, mgr: {b: mgr}}`, ownLabels, "map[a:all b:mgr]")
	spectest.Row(t, "P21", `labels: {all: {a: all}, mgr: {a: mgr}}`, ownLabels, "map[a:mgr]")
	spectest.Row(t, "P22", `labels: {mgr: {app: mine}}`, app, "rook-ceph-mgr")
	spectest.Row(t, "P29", `healthCheck: {livenessProbe: {mgr: {disabled: true}}}`, liveness, "none")
	spectest.Row(t, "P30", ``, startup, "probe: 15 x 4s, timeout 5s")
	spectest.Row(t, "P31", `healthCheck: {livenessProbe: {mgr: {probe: {initialDelaySeconds: 9}}}}`, liveness, "probe: 3 x 10s, timeout 5s")
	spectest.Row(t, "P32", `healthCheck: {startupProbe: {mgr: {probe: {failureThreshold: 30}}}}`, startup, "probe: 30 x 10s, timeout 5s")
	spectest.Row(t, "P32", `healthCheck: {startupProbe: {mgr: {probe: {failureThreshold: 30, periodSeconds: 3}}}}`, startup, "probe: 30 x 3s, timeout 5s")
	spectest.Row(t, "P33", `healthCheck: {livenessProbe: {mgr: {probe: {exec: {command: [my, check]}, timeoutSeconds: 7}}}}`, liveness, "probe: 3 x 10s, timeout 7s")
}

func childPriority[T any](owner *T) any { return UserOfChild(owner).PriorityClass }
