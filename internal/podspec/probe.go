package podspec

import (
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Probes returns the default probes, which query the daemon's admin socket. Each exec costs at
// least 0.1 CPU seconds just when the node is busy starting daemons. Probing therefore begins when
// the daemon can first respond, and is frequent only if something waits for it; for OSDs and mgrs,
// Ceph itself reports when they are up. startup is the maximum startup time in seconds.
func Probes(d Daemon, startup int32) (startupProbe, liveness *corev1.Probe) {
	check := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{Bin, "probe", d.Type.Label(), d.ID}}}
	first, every := int32(1), int32(2)
	if d.Type == names.OSD || d.Type == names.Mgr {
		first, every = 4, 4
	}
	startupProbe = &corev1.Probe{ProbeHandler: check, InitialDelaySeconds: first, PeriodSeconds: every, TimeoutSeconds: 5, FailureThreshold: max(startup/every, 1)}
	liveness = &corev1.Probe{ProbeHandler: check, PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 3}
	return startupProbe, liveness
}

// Override applies the user's probe settings. A user handler replaces the default one, or creates
// the probe if there is none. Timings and thresholds that are set replace the defaults.
func Override(probe *corev1.Probe, spec *cephv1.ProbeSpec) *corev1.Probe {
	if spec == nil {
		return probe
	}
	if spec.Disabled {
		return nil
	}
	if spec.Probe == nil {
		return probe
	}
	p := spec.Probe.DeepCopy()
	if probe == nil {
		if p.ProbeHandler == (corev1.ProbeHandler{}) {
			return nil // timings without a handler
		}
		return p
	}
	if p.ProbeHandler == (corev1.ProbeHandler{}) {
		p.ProbeHandler = probe.ProbeHandler
	}
	for _, f := range []struct{ to, from *int32 }{
		{&p.InitialDelaySeconds, &probe.InitialDelaySeconds}, {&p.TimeoutSeconds, &probe.TimeoutSeconds},
		{&p.PeriodSeconds, &probe.PeriodSeconds}, {&p.FailureThreshold, &probe.FailureThreshold}, {&p.SuccessThreshold, &probe.SuccessThreshold},
	} {
		if *f.to == 0 {
			*f.to = *f.from
		}
	}
	return p
}
