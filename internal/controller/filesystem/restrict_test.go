package filesystem

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// With the pods of child resources restricted, a probe must not run a command of the user's choice in an MDS.
func TestProbeCommandIsRefused(t *testing.T) {
	cephFS := myfs()
	command := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"id"}}}
	play(t,
		childtest.Restrict(""),
		childtest.Create(cephFS),
		ready(cephFS),
		childtest.Edit(cephFS, func(f *filesystem) {
			f.Spec.MetadataServer.LivenessProbe = &cephv1.ProbeSpec{Probe: &corev1.Probe{ProbeHandler: command}}
		}),
		refused(cephFS, "livenessProbe.probe.exec"),
	)
}
