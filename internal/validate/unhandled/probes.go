package unhandled

import (
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func checkClusterProbes(spec *cephv1.ClusterSpec, add adder) {
	for _, key := range []cephv1.KeyType{cephv1.KeyMon, cephv1.KeyMgr, cephv1.KeyOSD} {
		checkProbeHandler(spec.HealthCheck.LivenessProbe[key], "spec.healthCheck.livenessProbe["+string(key)+"]", add)
		checkProbeHandler(spec.HealthCheck.StartupProbe[key], "spec.healthCheck.startupProbe["+string(key)+"]", add)
	}
}

// checkProbeHandler reports a probe that has its own handler, because the operator applies only its timings and
// thresholds.
func checkProbeHandler(p *cephv1.ProbeSpec, path string, add adder) {
	hasHandler := p != nil && p.Probe != nil && p.Probe.ProbeHandler != corev1.ProbeHandler{}
	add(hasHandler, path+".probe", "its exec, httpGet, tcpSocket or grpc has no effect; only the timings and thresholds apply")
}
