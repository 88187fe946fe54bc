package testlab

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/disk"
)

// blockVolume is a local PersistentVolume and its StorageClass.
const blockVolume = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: %[1]s}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[2]s}
spec:
  storageClassName: %[1]s
  volumeMode: Block
  accessModes: [ReadWriteOnce]
  capacity: {storage: %[3]s}
  local: {path: %[5]s}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[4]s]}]
`

// AddBlockVolume adds a disk to the first node and offers it as a PersistentVolume of the same name.
// The other nodes can use it too until they restart, which stands in for a network volume. Unlike such
// a volume, nothing keeps two nodes from using it at once.
func (l *Lab) AddBlockVolume(t testing.TB, class, size string, nodes ...string) disk.Disk {
	t.Helper()
	d := l.AddDisk(t, nodes[0], size)
	for _, n := range nodes[1:] {
		l.MustExec(t, n, "mknod", "/dev/"+d.Name(), "b", "7", strconv.Itoa(d.Number))
	}
	l.OfferBlockVolume(t, class, d.Name(), "/dev/"+d.Name(), size, nodes...)
	return d
}

// OfferBlockVolume creates a PersistentVolume for the device at path on the nodes.
func (l *Lab) OfferBlockVolume(t testing.TB, class, name, path, size string, nodes ...string) {
	t.Helper()
	l.Apply(t, fmt.Sprintf(blockVolume, class, name, size, strings.Join(nodes, ", "), path))
	// The scheduler can miss a volume that becomes available just after it is created, and then retries a
	// waiting pod only after five minutes, or at the next change.
	Until(t, time.Minute, name+" is available", func(ctx context.Context) error {
		pv, err := l.kube.CoreV1().PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
		if err == nil && pv.Status.Phase == corev1.VolumePending {
			err = errors.New("it is pending")
		}
		return err
	})
	l.MustKubectl(t, "annotate", "pv/"+name, "lab.castellan.ceph.io/offered=true")
}

// ExpandBlockVolume does a storage driver's work: it grows the volume of a PVC to the requested size.
func (l *Lab) ExpandBlockVolume(t testing.TB, pvc *corev1.PersistentVolumeClaim) {
	t.Helper()
	size := pvc.Spec.Resources.Requests.Storage()
	if err := disk.Grow(pvc.Spec.VolumeName, size.Value()); err != nil {
		t.Fatal(err)
	}
	capacity := fmt.Sprintf(`{"capacity":{"storage":%q}}`, size)
	l.MustKubectl(t, "-n", pvc.Namespace, "patch", "pvc", pvc.Name, "--subresource=status", "-p", `{"status":`+capacity+`}`)
	l.MustKubectl(t, "patch", "pv", pvc.Spec.VolumeName, "-p", `{"spec":`+capacity+`}`)
}
