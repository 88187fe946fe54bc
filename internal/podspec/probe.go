package podspec

import (
	"cmp"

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
	first := int32(1)
	every := int32(2)
	if d.Type == names.OSD || d.Type == names.Mgr {
		first = 4
		every = 4
	}

	startupProbe = &corev1.Probe{ProbeHandler: check, InitialDelaySeconds: first, PeriodSeconds: every, TimeoutSeconds: 5, FailureThreshold: max(startup/every, 1)}
	liveness = &corev1.Probe{ProbeHandler: check, PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 3}
	return startupProbe, liveness
}

// usualPeriod is the period of Rook's probes and Kubernetes' default, in seconds. Users choose thresholds for it.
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
