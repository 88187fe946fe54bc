package podspec

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Probes returns the default probes, which query the daemon's admin socket. startup is the maximum startup time in seconds.
//
// Each probe costs at least 0.1 CPU seconds, just when the node is busy starting daemons. So probing begins only when the
// daemon can first respond. OSDs and mgrs are probed less often, because nothing waits for their probes: Ceph itself reports
// when they are up.
func Probes(d Daemon, startup int32) (startupProbe, liveness *corev1.Probe) {
	check := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{Bin, "probe", d.Type.Label(), d.ID}}}
	initialDelay := int32(1)
	period := int32(2)
	if d.Type == names.OSD || d.Type == names.Mgr {
		initialDelay = 4
		period = 4
	}

	startupProbe = &corev1.Probe{
		ProbeHandler: check, InitialDelaySeconds: initialDelay, PeriodSeconds: period, TimeoutSeconds: 5, FailureThreshold: max(startup/period, 1),
	}
	liveness = &corev1.Probe{ProbeHandler: check, PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 3}
	return startupProbe, liveness
}

// usualPeriod is the period of Rook's probes and Kubernetes' default, in seconds.
const usualPeriod = 10

// Override applies the user's timings and thresholds to a default probe, or returns nil if it is disabled.
// As in Rook, the user's handler is ignored.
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

	merged := spec.Probe.DeepCopy()
	merged.ProbeHandler = probe.ProbeHandler

	// A user who sets only the threshold expects the usual period. Our shorter one would give the daemon less time than
	// intended.
	if merged.FailureThreshold > 0 && merged.PeriodSeconds == 0 {
		merged.PeriodSeconds = max(probe.PeriodSeconds, usualPeriod)
	}

	merged.InitialDelaySeconds = cmp.Or(merged.InitialDelaySeconds, probe.InitialDelaySeconds)
	merged.TimeoutSeconds = cmp.Or(merged.TimeoutSeconds, probe.TimeoutSeconds)
	merged.PeriodSeconds = cmp.Or(merged.PeriodSeconds, probe.PeriodSeconds)
	merged.FailureThreshold = cmp.Or(merged.FailureThreshold, probe.FailureThreshold)
	merged.SuccessThreshold = cmp.Or(merged.SuccessThreshold, probe.SuccessThreshold)
	merged.TerminationGracePeriodSeconds = cmp.Or(merged.TerminationGracePeriodSeconds, probe.TerminationGracePeriodSeconds)
	return merged
}
