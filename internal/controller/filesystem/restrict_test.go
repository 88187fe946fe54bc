package filesystem

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestProbeCommandIsRefused(t *testing.T) {
	f, command := myfs(), corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"id"}}}
	play(t, childtest.Restrict(""), childtest.Create(f), ready(f), childtest.Edit(f, func(f *filesystem) {
		f.Spec.MetadataServer.LivenessProbe = &cephv1.ProbeSpec{Probe: &corev1.Probe{ProbeHandler: command}}
	}), refused(f, "livenessProbe.probe.exec"))
}
