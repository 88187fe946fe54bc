//go:build lab

package e2e

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

// TestOlderKernels mounts RBD and CephFS volumes with the default keys on the kernels that most users have.
func TestOlderKernels(t *testing.T) {
	kernels := map[string]string{kernelnode.Name: "6.1", kernelnode.SecondName: "6.12"}
	l := &moveLab{cluster: startOneNode(t, "kernels"), addresses: map[string]string{}}
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	l.up(t)
	noError(t, l.ceph.ApplyExamples(t.Context(), "pool-test.yaml", "storageclass-rbd.yaml"))
	noError(t, l.ceph.PrepareDriver(stepContext(t), rbdDriver))
	l.addFilesystem(t, "{activeCount: 1}")

	for node, linux := range kernels {
		paths, err := build.Ensure(t.Context(), build.PartsOlderGuest(linux)...)
		noError(t, err)
		g, err := kernelnode.Open(l.lab.Name, node)
		if errors.Is(err, guest.ErrNotUp) {
			g, err = kernelnode.JoinWith(t.Context(), l.lab.Name, node, paths.OlderGuests[linux])
		}
		noError(t, err)
		l.addresses[node] = g.Address().Addr().String()

		running := l.lab.MustKubectl(t, "get", "node/"+node, "-o", "jsonpath={.status.nodeInfo.kernelVersion}")
		noError(t, unless(strings.HasPrefix(running, linux+"."), "%s runs Linux %s, want %s", node, running, linux))
		t.Logf("RAN WITH Linux %s", running)
	}
	l.runDrivers(t, false, rbdDriver, cephfsDriver)

	type use struct {
		pvc           ceph.PVC
		node, example string
		writer        *writer
	}
	var uses []use
	for node := range kernels {
		for _, example := range []string{"pvc-rbd.yaml", "pvc-cephfs.yaml"} {
			pvc := l.createPVC(t, example)
			uses = append(uses, use{pvc, node, example, l.startWriter(t, pvc, node, "1s")})
		}

		g, err := kernelnode.Open(l.lab.Name, node)
		noError(t, err)
		kernelClient{l.cluster, g}.sh(t, "grep -q '^/dev/rbd' /proc/mounts; grep -q ' ceph ' /proc/mounts")
	}

	t.Run("a key rotation", func(t *testing.T) {
		l.rotateCSIKeys(t)

		// The old mounts go on, and the other kernel mounts each volume with the new key.
		for _, u := range uses {
			u.writer.progress(t)
			l.verify(t, u.pvc, map[string]string{kernelnode.Name: kernelnode.SecondName, kernelnode.SecondName: kernelnode.Name}[u.node], u.writer.stop(t))
		}
	})

	t.Run("a key type that the kernel lacks", func(t *testing.T) {
		l.awaitNone(t, "volumeattachments", ".")
		l.setCSIKeyType(t, "aes256k")

		var pods []*corev1.Pod
		for _, u := range uses {
			pod := u.pvc.Pod("new-key", u.node, "true")
			noError(t, l.ceph.CreatePod(t.Context(), pod))
			pods = append(pods, pod)
		}
		for _, pod := range pods {
			diagnosis{l.cluster}.why(t, "-n "+pod.Namespace+" pod/"+pod.Name, `Cause: .*type aes256k.*\nDo: .*keyType of the CephCluster to aes`)
		}

		l.setCSIKeyType(t, "aes")
		for _, pod := range pods {
			_, err := l.ceph.WaitPod(stepContext(t), pod, corev1.PodSucceeded)
			noError(t, err)
		}
	})
}

func (c *cluster) setCSIKeyType(t *testing.T, keyType string) {
	t.Helper()
	c.patch(t, `{"spec":{"security":{"cephx":{"csi":{"keyType":"`+keyType+`"}}}}}`)
	c.waitForField(t, ceph.Namespace, "cephcluster/rook-ceph", ".status.cephx.csi.keyType", keyType)
}
