//go:build lab

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

// startWithVolumes creates a cluster of one node from the charts, with the example pool and classes of RBD and with undelete.
// ceph-csi also gets a kernel node. Call sendPodsToVolumeNode next.
func startWithVolumes(t *testing.T, name string) *moveLab {
	t.Helper()
	l := &moveLab{cluster: startOneNode(t, name), addresses: map[string]string{}}
	l.ceph.Helm = true
	noError(t, ceph.LoadDriver(t.Context(), binDir())) // the tests' pods run its image
	l.up(t)
	noError(t, l.ceph.InstallChart(stepContext(t), ceph.OperatorChart, "enableUndelete: true"))
	noError(t, l.ceph.InstallSnapshotController(stepContext(t)))
	noError(t, l.ceph.ApplyExamples(t.Context(), "pool-test.yaml", "storageclass-rbd.yaml", "snapshotclass-rbd.yaml"))
	l.lab.MustKubectl(t, "annotate", "--overwrite", "storageclass/rook-ceph-block", "castellan.ceph.io/keep-deleted-for=7d")

	if build.OtherCSI() {
		l.joinKernelNodes(t, kernelnode.Name)
	}
	l.lab.MustKubectl(t, "uncordon", "node1")
	noError(t, l.ceph.InstallChart(stepContext(t), ceph.DriversChart))
	return l
}

// sendPodsToVolumeNode waits for the driver, and makes all further pods run where it can mount. It returns that node.
func (l *moveLab) sendPodsToVolumeNode(t *testing.T) string {
	t.Helper()
	l.awaitDrivers(t, rbdDriver)
	if !build.OtherCSI() {
		return "node1"
	}

	l.driverVersion(t)
	l.lab.MustKubectl(t, "cordon", "node1")
	l.lab.MustKubectl(t, "patch", "node/"+kernelnode.Name, "-p", `{"spec":{"taints":null}}`)
	return kernelnode.Name
}

// localPath is a class and a volume as local-path provisions them. It takes the volume's node.
const localPath = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shop-local, annotations: {pv.kubernetes.io/provisioned-by: rancher.io/local-path}}
spec:
  storageClassName: local-path
  persistentVolumeReclaimPolicy: Delete
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  hostPath: {path: /var/lib/local-path/shop, type: DirectoryOrCreate}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}]}}
`

// TestVolumeSwap takes a StatefulSet's checksummed data through the guides' recipes that end with a swap.
// The data moves in from a directory on a node, to another pool, back to a snapshot, and back to the old volume. The test also runs with
// CSI_IMAGE.
func TestVolumeSwap(t *testing.T) {
	l := startWithVolumes(t, "volumeswap")
	l.lab.Apply(t, readExample(t, "pool-test.yaml", "replicapool", "fast"))
	l.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", "replicapool", "fast", "rook-ceph-block", "fast"))
	node := l.sendPodsToVolumeNode(t)

	l.followRecipe(t, recipe{link: "guides/volume-swap.md#move-in-from-longhorn-or-local-path", run: func(r *reader) { swapVolumes(r, node) }})
}

func swapVolumes(r *reader, node string) {
	const (
		poolRecipe     = "guides/block-storage.md#move-a-volume-to-another-pool"
		snapshotRecipe = "guides/block-storage.md#take-and-restore-a-snapshot"
		inDatabase     = "kubectl -n shop wait pod/db-0 --for=create\nkubectl -n shop wait pod/db-0 --for=condition=Ready --timeout=4m\nkubectl -n shop exec db-0 -- "
		start          = "kubectl -n shop scale statefulset db --replicas=1"
		classOfPVC     = "kubectl -n shop get pvc data-db-0 -o jsonpath='{.spec.storageClassName}'"
	)
	stop := r.block("--replicas=0")
	copyPod := r.blockOf(poolRecipe, "kind: Pod", "busybox:1.37", ceph.DriverImage, "claimName: data}", "claimName: data-db-0}")
	write := func(name string) { r.run(inDatabase + "sh -ec 'cd /data; " + writeChecksummed(name) + "'") }
	expect := func(files ...string) {
		r.t.Helper()
		r.expect(inDatabase+"sh -ec 'cd /data; sha256sum -c *.sum'", "(^|met )"+strings.Join(files, ": OK ")+": OK$")
	}

	r.run(withManifest("apply", fmt.Sprintf(localPath, node)))
	r.apply(r.blockOf("guides/block-storage.md#use-a-volume-from-several-pods", "kind: StatefulSet", "replicas: 2", "replicas: 1",
		"ceph-block", "local-path", "busybox:1.37", ceph.DriverImage, "      containers:", "      terminationGracePeriodSeconds: 1\n      containers:"))
	write("a")

	r.t.Log("it moves in from another driver")
	r.apply(r.block("kind: PersistentVolumeClaim", "ceph-block", "rook-ceph-block"))
	r.awaitBound("data-new")
	r.refused("kubectl castellan -n shop volume swap data-db-0 --with data-new", "pod db-0 uses PVC shop/data-db-0")
	r.run(stop)
	r.apply(copyPod)
	r.expect(r.block("volume swap"), "--with pv/shop-local.*kubectl patch pv shop-local")
	expect("a")
	r.expect(classOfPVC, "^rook-ceph-block$")
	r.expect("kubectl get pv shop-local", "Retain Released")

	r.t.Log("it moves to another pool")
	write("b")
	r.apply(r.block("kind: PersistentVolumeClaim", "ceph-block", "fast", "data-new", "data-fast"))
	r.run(stop)
	r.apply(strings.Replace(copyPod, "data-new", "data-fast", 1))
	r.run("kubectl -n shop wait pod/copy --for=jsonpath='{.status.phase}'=Succeeded --timeout=4m")
	begun := time.Now()
	moved := r.run(r.blockOf(poolRecipe, "volume swap", "swap data --with data-new", "swap data-db-0 --with data-fast"))
	measured(r.t, "volume-swap/duration", time.Since(begun))
	r.run(start)
	expect("a", "b")
	r.expect("kubectl castellan -n shop volume ls", "data-db-0 +deleted")
	r.expect("kubectl castellan -n shop volume ls -o wide", "data-db-0 bound .* fast/csi-vol")
	r.purgeOldVolume(moved)

	r.t.Log("it goes back to a snapshot")
	r.apply(r.blockOf(snapshotRecipe, "apiVersion: snapshot", "ceph-block", "csi-rbdplugin-snapclass", "Name: data}", "Name: data-db-0}"))
	r.run(r.blockOf(snapshotRecipe, "readyToUse"))
	write("c")
	r.apply(r.blockOf(snapshotRecipe, "kind: PersistentVolumeClaim", "ceph-block", "fast"))
	restored := r.run(r.blockOf(snapshotRecipe, "volume swap", "deployment app", "statefulset db", "app=app", "app=db", "swap data ", "swap data-db-0 "))
	expect("a", "b")

	r.t.Log("the printed command undoes that swap")
	r.run(stop)
	r.run(regexp.MustCompile(`kubectl castellan .* --with pv/[\w-]+`).FindString(restored))
	r.run(start)
	expect("a", "b", "c")
}
