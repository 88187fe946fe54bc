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

// Each row gives part of a spec as YAML, a function that extracts one aspect of the resulting pod, and how that must
// print. The pod is a mgr's unless the row says otherwise.
func TestRookSemantics(t *testing.T) {
	user := func(cephCluster *cephv1.CephCluster) User {
		return UserOf(&cephCluster.Spec, cephv1.KeyMgr, cephv1.ResourcesKeyMgr)
	}
	template := func(cephCluster *cephv1.CephCluster) corev1.PodTemplateSpec {
		return Deployment(cluster(), mgr(), pod(cluster(), mgr(), user(cephCluster)), user(cephCluster)).Spec.Template
	}

	spreadKeys := func(cephCluster *cephv1.CephCluster) any {
		var keys []string
		for _, c := range template(cephCluster).Spec.TopologySpreadConstraints {
			keys = append(keys, c.TopologyKey)
		}
		return keys
	}

	// tolerations maps each tolerated key to its tolerationSeconds, or to 0 if it has none.
	tolerations := func(cephCluster *cephv1.CephCluster) any {
		seconds := map[string]int64{}
		for _, t := range template(cephCluster).Spec.Tolerations {
			seconds[strings.TrimPrefix(t.Key, "node.kubernetes.io/")] = ptr.Deref(t.TolerationSeconds, 0)
		}
		return seconds
	}

	hasMemoryLimitEnv := func(cephCluster *cephv1.CephCluster) any {
		return slices.ContainsFunc(template(cephCluster).Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Name == "POD_MEMORY_LIMIT" })
	}

	priority := func(cephCluster *cephv1.CephCluster) any { return template(cephCluster).Spec.PriorityClassName }
	userLabels := func(cephCluster *cephv1.CephCluster) any { return user(cephCluster).Labels }
	appLabel := func(cephCluster *cephv1.CephCluster) any { return template(cephCluster).Labels["app"] }

	// describe prints a probe as "<subcommand of castellan-node>: <failure threshold> x <period>, timeout <timeout>".
	describe := func(p *corev1.Probe) string {
		if p == nil {
			return "none"
		}
		return fmt.Sprintf("%s: %d x %ds, timeout %ds", p.Exec.Command[1], p.FailureThreshold, p.PeriodSeconds, p.TimeoutSeconds)
	}
	defaultStartup, defaultLiveness := Probes(mgr(), 60)
	startup := func(cephCluster *cephv1.CephCluster) any {
		return describe(Override(defaultStartup, user(cephCluster).Startup))
	}
	liveness := func(cephCluster *cephv1.CephCluster) any {
		return describe(Override(defaultLiveness, user(cephCluster).Liveness))
	}

	spectest.Row(t, "a daemon's spread constraints replace those of all",
		`placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {topologySpreadConstraints: [{topologyKey: b}]}}`, spreadKeys, "[b]")
	spectest.Row(t, "a daemon with only an affinity inherits the spread constraints of all",
		`placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {nodeAffinity: {}}}`, spreadKeys, "[a]")
	spectest.Row(t, "the tolerations of all and of a daemon are joined",
		`placement: {all: {tolerations: [{key: a}]}, mgr: {tolerations: [{key: b}]}}`, tolerations, "map[a:0 b:0 unreachable:5]")
	spectest.Row(t, "an empty list of spread constraints clears those of all",
		`placement: {all: {topologySpreadConstraints: [{topologyKey: a}]}, mgr: {topologySpreadConstraints: []}}`, spreadKeys, "[]")
	spectest.Row(t, "an MDS takes its priority class from its filesystem",
		`metadataServer: {priorityClassName: own}`, childPriority[cephv1.CephFilesystem], "own")
	spectest.Row(t, "a gateway takes its priority class from its object store",
		`gateway: {priorityClassName: own}`, childPriority[cephv1.CephObjectStore], "own")
	spectest.Row(t, "an NFS server takes its priority class from its CephNFS",
		`server: {priorityClassName: own}`, childPriority[cephv1.CephNFS], "own")
	spectest.Row(t, "an NVMe-oF gateway takes its priority class from its own resource",
		`priorityClassName: own`, childPriority[cephv1.CephNVMeOFGateway], "own")
	spectest.Row(t, "an RBD mirror daemon takes its priority class from its own resource",
		`priorityClassName: own`, childPriority[cephv1.CephRBDMirror], "own")
	spectest.Row(t, "a filesystem mirror daemon takes its priority class from its own resource",
		`priorityClassName: own`, childPriority[cephv1.CephFilesystemMirror], "own")
	spectest.Row(t, "a mgr leaves an unreachable node after 5 seconds",
		``, tolerations, "map[unreachable:5]")
	spectest.Row(t, "a mgr's own toleration of unreachable nodes is kept, unlike in Rook",
		`placement: {mgr: {tolerations: [{key: node.kubernetes.io/unreachable, tolerationSeconds: 60}]}}`, tolerations, "map[unreachable:60]")
	spectest.Row(t, "a daemon without a memory limit is told no limit, unlike in Rook",
		``, hasMemoryLimitEnv, "false")
	spectest.Row(t, "a daemon's empty priority class overrides that of all",
		`priorityClassNames: {all: low, mgr: ""}`, priority, "")
	spectest.Row(t, "the labels of all and of a daemon are joined",
		`labels: {all: {a: all}, mgr: {b: mgr}}`, userLabels, "map[a:all b:mgr]")
	spectest.Row(t, "a daemon's label overrides the same key in all, unlike in Rook",
		`labels: {all: {a: all}, mgr: {a: mgr}}`, userLabels, "map[a:mgr]")
	spectest.Row(t, "a user's label cannot override one of the operator",
		`labels: {mgr: {app: mine}}`, appLabel, "rook-ceph-mgr")
	spectest.Row(t, "a disabled probe is removed",
		`healthCheck: {livenessProbe: {mgr: {disabled: true}}}`, liveness, "none")
	spectest.Row(t, "the default startup probe spreads the time to start over short periods",
		``, startup, "probe: 15 x 4s, timeout 5s")
	spectest.Row(t, "a liveness probe keeps the default of each timing that it does not set",
		`healthCheck: {livenessProbe: {mgr: {probe: {initialDelaySeconds: 9}}}}`, liveness, "probe: 3 x 10s, timeout 5s")
	spectest.Row(t, "a startup probe with only a failure threshold gets a period of 10 seconds",
		`healthCheck: {startupProbe: {mgr: {probe: {failureThreshold: 30}}}}`, startup, "probe: 30 x 10s, timeout 5s")
	spectest.Row(t, "a startup probe keeps its own period",
		`healthCheck: {startupProbe: {mgr: {probe: {failureThreshold: 30, periodSeconds: 3}}}}`, startup, "probe: 30 x 3s, timeout 5s")
	spectest.Row(t, "a probe's own handler is ignored, but its timings apply",
		`healthCheck: {livenessProbe: {mgr: {probe: {exec: {command: [my, check]}, timeoutSeconds: 7}}}}`, liveness, "probe: 3 x 10s, timeout 7s")
}

func childPriority[T any](owner *T) any { return UserOfChild(owner).PriorityClass }
