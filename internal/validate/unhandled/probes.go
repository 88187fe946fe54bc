package unhandled

import (
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func clusterProbes(spec *cephv1.ClusterSpec, add adder) {
	for _, key := range []cephv1.KeyType{cephv1.KeyMon, cephv1.KeyMgr, cephv1.KeyOSD} {
		probeHandler(spec.HealthCheck.LivenessProbe[key], "spec.healthCheck.livenessProbe["+string(key)+"]", add)
		probeHandler(spec.HealthCheck.StartupProbe[key], "spec.healthCheck.startupProbe["+string(key)+"]", add)
	}
}

func childProbes(obj any, add adder) {
	switch o := obj.(type) {
	case *cephv1.CephFilesystem:
		probeHandler(o.Spec.MetadataServer.LivenessProbe, "spec.metadataServer.livenessProbe", add)
		probeHandler(o.Spec.MetadataServer.StartupProbe, "spec.metadataServer.startupProbe", add)
	case *cephv1.CephObjectStore:
		probeHandler(o.Spec.HealthCheck.ReadinessProbe, "spec.healthCheck.readinessProbe", add)
		probeHandler(o.Spec.HealthCheck.StartupProbe, "spec.healthCheck.startupProbe", add)
	case *cephv1.CephNFS:
		probeHandler(o.Spec.Server.LivenessProbe, "spec.server.livenessProbe", add)
	}
}

func probeHandler(p *cephv1.ProbeSpec, path string, add adder) {
	hasHandler := p != nil && p.Probe != nil && p.Probe.ProbeHandler != corev1.ProbeHandler{}
	add(hasHandler, path+".probe", "its exec, httpGet, tcpSocket or grpc has no effect; only the timings and thresholds apply")
}
