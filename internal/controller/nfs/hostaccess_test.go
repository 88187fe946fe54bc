package nfs

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// With CASTELLAN_RESTRICT_CHILD_PODS, the editor of a CephNFS is no administrator of the nodes. Without it,
// docs/reference/threat-model.md lists CephNFS among the kinds whose editors are.
func TestNFSEditorIsNoNodeAdministrator(t *testing.T) {
	n := myNFS(func(n *nfs) {
		n.Spec.Server.Image = "example.com/other:1"
		n.Spec.Server.Placement.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}, kerberos(cephv1.KerberosSpec{ConfigFiles: cephv1.KerberosConfigFiles{
		VolumeSource: &cephv1.ConfigFileVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}},
	}}))
	if checkServers(n, settings.Children{Restricted: true}) != nil {
		return // the spec is refused, so no such pod can run
	}

	pod := Builder{NFS: n}.Deployment("a", "1").Spec.Template.Spec
	for _, v := range pod.Volumes {
		if c := pod.Containers[0]; v.HostPath != nil && v.HostPath.Path == "/" && *c.SecurityContext.RunAsUser == 0 {
			t.Errorf("%s runs as root with %v, tolerates every taint, and mounts the node's /", c.Image, c.SecurityContext.Capabilities.Add)
		}
	}
}

func TestRefusedImageLeavesServersRunning(t *testing.T) {
	n := myNFS()
	play(t,
		childtest.Create(n),
		ready(n),

		childtest.Restrict(""),
		childtest.Edit(n, func(n *nfs) { n.Spec.Server.Image = "other:1" }),
		childtest.Expect(n, "Ready", "InvalidSpec", "spec.server.image"),
		childtest.Runs(Builder{NFS: n}.Name("a"), childtest.Cluster().Spec.CephVersion.Image),

		childtest.Delete(n),
		childtest.Gone(n),
	)
}
