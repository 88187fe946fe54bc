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

func checkChildProbes(obj any, add adder) {
	switch o := obj.(type) {
	case *cephv1.CephFilesystem:
		checkProbeHandler(o.Spec.MetadataServer.LivenessProbe, "spec.metadataServer.livenessProbe", add)
		checkProbeHandler(o.Spec.MetadataServer.StartupProbe, "spec.metadataServer.startupProbe", add)
	case *cephv1.CephObjectStore:
		checkProbeHandler(o.Spec.HealthCheck.ReadinessProbe, "spec.healthCheck.readinessProbe", add)
		checkProbeHandler(o.Spec.HealthCheck.StartupProbe, "spec.healthCheck.startupProbe", add)
	case *cephv1.CephNFS:
		checkProbeHandler(o.Spec.Server.LivenessProbe, "spec.server.livenessProbe", add)
	}
}

// checkProbeHandler reports a probe that has its own handler, because the operator applies only its timings and
// thresholds.
func checkProbeHandler(p *cephv1.ProbeSpec, path string, add adder) {
	hasHandler := p != nil && p.Probe != nil && p.Probe.ProbeHandler != corev1.ProbeHandler{}
	add(hasHandler, path+".probe", "its exec, httpGet, tcpSocket or grpc has no effect; only the timings and thresholds apply")
}
