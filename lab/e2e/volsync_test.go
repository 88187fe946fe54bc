//go:build lab

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

// TestVolSync follows the guide to backing up volumes, with VolSync, restic and ceph-csi, in a class with undelete.
func TestVolSync(t *testing.T) {
	requireImages(t, build.EnvCSIImage, "VOLSYNC_IMAGE", "VOLSYNC_MANIFEST")
	l := &moveLab{cluster: startOneNode(t, "volsync"), addresses: map[string]string{}}
	l.ceph.Helm = true
	noError(t, ceph.LoadDriver(t.Context(), binDir())) // the test's pods run its image
	l.up(t)
	noError(t, l.ceph.InstallChart(stepContext(t), ceph.OperatorChart, "enableUndelete: true"))
	noError(t, l.ceph.InstallSnapshotController(stepContext(t)))
	noError(t, l.ceph.ApplyExamples(t.Context(), "pool-test.yaml", "storageclass-rbd.yaml", "snapshotclass-rbd.yaml"))
	l.lab.MustKubectl(t, "annotate", "--overwrite", "storageclass/rook-ceph-block", "castellan.ceph.io/keep-deleted-for=7d")
	l.smallStore(t)
	l.acceptUnsignedHeaders(t)

	l.joinKernelNodes(t, kernelnode.Name)
	l.lab.MustKubectl(t, "uncordon", "node1")
	noError(t, l.ceph.InstallChart(stepContext(t), ceph.DriversChart))
	l.lab.Apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: volsync-system}}")
	l.applyOutsideManifest(t, "VOLSYNC_MANIFEST", map[string]string{"volsync": l.loadOutsideImage(t, "VOLSYNC_IMAGE")}, "-n", "volsync-system")
	l.lab.MustKubectl(t, "-n", "volsync-system", "rollout", "status", "deploy/volsync", "--timeout=3m")
	l.awaitDrivers(t, rbdDriver)
	l.driverVersion(t)

	// VolSync's pods must run where ceph-csi can mount.
	l.lab.MustKubectl(t, "cordon", "node1")
	l.lab.MustKubectl(t, "patch", "node/"+kernelnode.Name, "-p", `{"spec":{"taints":null}}`)

	pvc := l.createPVC(t, "pvc-rbd.yaml", "name: rbd-pvc", "name: data")
	sh := l.terminal(t)
	sh.prelude = []string{l.claimBucket(t), "BUCKET_URL=http://$BUCKET_HOST:$BUCKET_PORT/$BUCKET_NAME RESTIC_PASSWORD=test"}
	names := []string{"shop", pvc.Namespace, "ceph-block # snapshot", "csi-rbdplugin-snapclass #", "ceph-block", "rook-ceph-block", "10Gi", "1Gi"}
	sh.run(t, guide.Volumes.Section(t, "Name the repository", "shop", pvc.Namespace)...)

	var sum string
	for i, run := range []string{"first", "second", "third"} {
		sum = l.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", "head -c 4M /dev/urandom >"+run+"; sync; sha256sum $(ls | grep -v lost)")

		manifest := strings.NewReplacer(append(names, `schedule: "0 * * * *"`, "manual: "+run)...)
		sh.run(t, manifest.Replace(strings.Join(guide.Volumes.Section(t, "Back up every hour"), "\n")))
		l.waitForField(t, pvc.Namespace, "replicationsource/data", ".status.lastManualSync", run)
		measured(t, fmt.Sprint("volsync/backup-", i+1), l.lab.MustKubectl(t, "-n", pvc.Namespace, "get", "replicationsource/data", "-o", "jsonpath={.status.lastSyncDuration}"))
	}
	sh.expect(t, guide.Volumes.Command(t, "latestMoverStatus", "shop", pvc.Namespace), 0, "Successful")

	t.Log("the copies are gone, and only the volume and VolSync's cache are protected")
	l.untilPrints(t, "Bound 7d,Bound 7d,", "get", "pv", "-o", fmt.Sprintf(
		`jsonpath={range .items[?(@.spec.claimRef.namespace==%q)]}{.status.phase} {.metadata.labels.castellan\.ceph\.io/retention},{end}`, pvc.Namespace))
	sh.expect(t, "kubectl -n "+pvc.Namespace+" get events --field-selector reason=TemporaryCopy", 0, "volsync-data-src .*cannot be undeleted")

	sh.run(t, strings.NewReplacer(names...).Replace(strings.Join(guide.Volumes.Section(t, "Restore"), "\n")))
	restored := ceph.PVC{Namespace: pvc.Namespace, Name: "data-restored"}
	if got := l.runOnVolume(t, restored, kernelnode.Name, "sh", "-ec", "sha256sum $(ls | grep -v lost)"); got != sum {
		t.Errorf("the restored volume has\n%s\nwant\n%s", got, sum)
	}

	// The image of ceph-csi lacks logrotate, and the chart turns the rotation on.
	l.untilPrints(t, "true 0", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph.rbd.csi.ceph.com-nodeplugin",
		"-o", `jsonpath={.items[0].status.containerStatuses[?(@.name=="log-rotator")]['ready','restartCount']}`)
}
