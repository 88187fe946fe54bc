//go:build lab

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
)

const (
	manyImages = 1000
	// manyPrefix begins the names of the images that createImages adds.
	manyPrefix = "csi-vol-00000000-0000-0000-0000-"
)

// createImages adds images of 1 GiB, with the journal entry and the metadata that the driver would write for the PVC many/data-N.
var createImages = fmt.Sprintf(`
import rados, rbd
from concurrent.futures import ThreadPoolExecutor

def create(i):
    name, pv = "%s%%012d" %% i, "many-%%d" %% i
    rbd.RBD().create(pool, name, 1 << 30)
    with rados.WriteOpCtx() as op:
        pool.set_omap(op, ("csi.imagename", "csi.volname"), (name.encode(), pv.encode()))
        pool.operate_write_op(op, "csi.volume." + name[-36:])
    keys = ["metadata_csi.storage.k8s.io/" + key for key in ("pv/name", "pvc/namespace", "pvc/name")]
    with rados.WriteOpCtx() as op:
        pool.set_omap(op, tuple(keys), (pv.encode(), b"many", b"data-%%d" %% i))
        pool.operate_write_op(op, "rbd_header." + pool.read("rbd_id." + name)[4:].decode())

with rados.Rados(conffile="") as cluster, cluster.open_ioctx("replicapool") as pool, ThreadPoolExecutor(16) as threads:
    list(threads.map(create, range(%d)))
`, manyPrefix, manyImages)

// TestManyVolumes lists 1,000 images, first as orphans and then with PersistentVolumes, and undeletes one among them.
func TestManyVolumes(t *testing.T) {
	g := volumeGuide{diagnosis{start(t, "e2emany", 1)}, "volume-usage.md"}
	g.ceph.Config = []string{"osd_pool_default_size = 1", "mon_warn_on_pool_no_redundancy = false"}
	g.ceph.Patch = `{"spec":{"mon":{"count":1},"mgr":{"count":1}}}`
	g.up(t)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	g.lab.Apply(t, readExample(t, "pool.yaml", "size: 3", "size: 1", "requireSafeReplicaSize: true", "requireSafeReplicaSize: false"))
	noError(t, g.ceph.ApplyStorage(stepContext(t), "rbd", "storageclass-rbd.yaml"))
	noError(t, g.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))

	// The driver creates one volume, which gets data and then loses its PersistentVolume.
	data := g.createPVC(t, "pvc-rbd.yaml")
	writes := g.startWriter(t, data, "node1").stop(t)
	pv, err := g.ceph.WaitBound(stepContext(t), data)
	noError(t, err)
	g.lab.MustKubectl(t, "patch", "pv", pv.Name, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	g.lab.MustKubectl(t, "-n", data.Namespace, "delete", "pods", "--all")
	g.lab.MustKubectl(t, "-n", data.Namespace, "delete", "pvc", data.Name, "--timeout=1m")
	g.lab.MustKubectl(t, "delete", "pv", pv.Name, "--timeout=2m")

	_, err = g.ceph.Tool(t.Context(), []byte(createImages), "python3", "-")
	noError(t, err)

	begun := time.Now()
	_, err = g.ceph.Tool(t.Context(), nil, "rbd", "du", "--pool", "replicapool")
	noError(t, err)
	measured(t, "rbd-du/1000-images", time.Since(begun))
	measured(t, "volume-ls/1000-orphans", g.timeList(t, manyImages))

	begun = time.Now()
	g.expect(t, "", "-n "+data.Namespace+" volume undelete "+storedAs(pv)+" --to "+data.Name, 0, "is back")
	measured(t, "undelete/among-1000-orphans", time.Since(begun))
	g.verify(t, data, "node1", writes)

	const orphans = 10
	g.createVolumesOfImages(t, manyImages-orphans)
	took := g.timeList(t, orphans)
	measured(t, "volume-ls/1000-images", took)
	if took > 5*time.Second {
		t.Errorf("volume ls took %v, want at most 5 s", took)
	}
}

// timeList returns the best of three times of volume ls, since the cluster is still busy with the new volumes. Each listing must
// have the size and the use of every image, and the former PVC of this many orphans.
func (g volumeGuide) timeList(t *testing.T, wantOrphans int) time.Duration {
	best := time.Hour
	for range 3 {
		begun := time.Now()
		listed := g.list(t)
		best = min(best, time.Since(begun))

		known, orphans := 0, 0
		for name, v := range listed {
			if !strings.HasPrefix(name, "replicapool/"+manyPrefix) || v.Used == nil || v.Size != 1<<30 {
				continue
			}
			known++
			if v.State == "orphaned" && v.Namespace == "many" {
				orphans++
			}
		}
		if known != manyImages || orphans != wantOrphans {
			t.Errorf("%d images have a size and a use, and %d are orphans with a PVC; want %d and %d", known, orphans, manyImages, wantOrphans)
		}
	}
	return best
}

// createVolumesOfImages gives the first images of createImages a PersistentVolume each, until the end of the test.
func (g volumeGuide) createVolumesOfImages(t *testing.T, count int) {
	volumes := g.lab.Kube().CoreV1().PersistentVolumes()
	t.Cleanup(func() {
		noError(t, volumes.DeleteCollection(context.Background(), metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "e2e=many"}))
	})

	for i := range count {
		image := fmt.Sprintf("%s%012d", manyPrefix, i)
		_, err := volumes.Create(t.Context(), &corev1.PersistentVolume{
			Name: fmt.Sprint("many-", i), Labels: map[string]string{"e2e": "many"},
			Spec: corev1.PersistentVolumeSpec{
				Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
				AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: "many",
				CSI: &corev1.CSIPersistentVolumeSource{
					Driver: "rook-ceph.rbd.csi.ceph.com", VolumeHandle: image,
					VolumeAttributes: map[string]string{"clusterID": ceph.Namespace, "pool": "replicapool", "imageName": image},
				},
			},
		}, metav1.CreateOptions{})
		noError(t, err)
	}
}
