//go:build lab

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
)

const snapshotClassValues = `
cephBlockPoolsVolumeSnapshotClass: {enabled: true, deletionPolicy: Retain}
cephFileSystemVolumeSnapshotClass: {enabled: true}
`

// availableVolume is a user's volume that the next PVC of its class would get.
const availableVolume = `apiVersion: v1
kind: PersistentVolume
metadata: {name: available}
spec:
  storageClassName: rook-ceph-block
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: precious}
`

// TestVerify runs "kubectl castellan verify" on the charts' block, file and bucket classes, healthy and broken.
// The classes retain their volumes, and a user has an available volume. verify is interrupted, and meets a wrong key, a missing pool and a
// broken node plugin. Nothing may remain in Kubernetes or Ceph. It needs an empty lab.
func TestVerify(t *testing.T) {
	c := start(t, "e2everify", 3)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.InstallSnapshotController(stepContext(t)))
	storage, err := os.ReadFile("testdata/chart-values.yaml")
	noError(t, err)
	retaining := strings.NewReplacer(
		"name: rook-ceph-block\n", "name: rook-ceph-block\n      reclaimPolicy: Retain\n",
		"name: rook-cephfs\n", "name: rook-cephfs\n      annotations: {castellan.ceph.io/keep-deleted-for: 7d}\n",
		"name: ceph-bucket,", "name: ceph-bucket, reclaimPolicy: Retain,",
	).Replace(string(storage))
	c.installCharts(t, "enableUndelete: true", "", retaining+snapshotClassValues)
	for resource, name := range map[string]string{"cephblockpools": "ceph-blockpool", "cephfilesystems": "ceph-filesystem", "cephobjectstores": "ceph-objectstore"} {
		noError(t, c.ceph.WaitReady(stepContext(t), resource+".ceph.rook.io", name))
	}
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	c.acceptUnsignedHeaders(t)
	c.lab.Apply(t, availableVolume)
	c.waitForField(t, "default", "pv/available", ".status.phase", "Available")
	v := verifier{cluster: c, sh: c.terminal(t)}
	v.before = v.objects(t)

	t.Run("healthy", func(t *testing.T) {
		begun := time.Now()
		t.Log(v.sh.expect(t, guide.Verify.Section(t, "Run it")[0], 0, `14 passed, 0 failed, 0 skipped`))
		measured(t, "verify/three-classes", time.Since(begun))
		v.checkNothingLeft(t)
	})
	t.Run("interrupted", func(t *testing.T) {
		cmd, out := v.sh.start(t, "kubectl castellan verify")
		out.waitFor(t, "-write to finish")
		noError(t, cmd.Process.Signal(os.Interrupt))
		if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 2 || !strings.Contains(out.String(), "The run was interrupted") {
			t.Errorf("got the exit code %d, want 2 and a report:\n%s", cmd.ProcessState.ExitCode(), out)
		}
		v.checkNothingLeft(t)
	})
	t.Run("a Secret and a pool", v.breakSecretAndPool)
	t.Run("a node plugin", v.breakNodePlugin)
}

type verifier struct {
	*cluster
	sh terminal
	// before is the result of objects before the first run.
	before string
}

// objects lists what a run could leave in Kubernetes.
func (v verifier) objects(t *testing.T) string {
	return v.lab.MustKubectl(t, "get", "namespaces,pv,storageclasses,volumesnapshotclasses,volumesnapshotcontents,objectbuckets,volumeattachments",
		`-o=jsonpath={range .items[*]}{.kind} {.metadata.name} {.status.phase}{"\n"}{end}`)
}

func (v verifier) checkNothingLeft(t *testing.T) {
	t.Helper()
	if after := v.objects(t); after != v.before {
		t.Errorf("before the run:\n%s\nafter it:\n%s", v.before, after)
	}
	for _, list := range []string{
		"rbd ls ceph-blockpool",
		"ceph fs subvolume ls ceph-filesystem csi",
		"radosgw-admin bucket list --rgw-realm=ceph-objectstore",
		"radosgw-admin user list --rgw-realm=ceph-objectstore",
	} {
		out, err := v.ceph.Tool(stepContext(t), nil, strings.Fields(list)...)
		noError(t, err)
		if strings.Contains(string(out), "csi-") || strings.Contains(string(out), "castellan-verify") {
			t.Errorf("%s still lists:\n%s", list, out)
		}
	}
}

// brokenClasses have a Secret with a wrong key, and a pool that does not exist.
const brokenClasses = `apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Secret
    metadata: {name: stale, namespace: rook-ceph}
    stringData: {userID: %s, userKey: AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==}
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: wrong-key}
    provisioner: rook-ceph.rbd.csi.ceph.com
    parameters:
      clusterID: rook-ceph
      pool: ceph-blockpool
      csi.storage.k8s.io/provisioner-secret-name: stale
      csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: lost-pool}
    provisioner: rook-ceph.rbd.csi.ceph.com
    parameters:
      clusterID: rook-ceph
      pool: lost
      csi.storage.k8s.io/provisioner-secret-name: rook-csi-rbd-provisioner
      csi.storage.k8s.io/provisioner-secret-namespace: rook-ceph
`

func (v verifier) breakSecretAndPool(t *testing.T) {
	user := v.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "secret/rook-csi-rbd-provisioner", "-o=go-template={{.data.userID|base64decode}}")
	v.lab.Apply(t, fmt.Sprintf(brokenClasses, user))
	out := v.sh.expect(t, "kubectl castellan verify wrong-key lost-pool --timeout 30s", 2,
		`(?s)Failed: lost-pool, create\n.*Cause: pool lost: does not exist.*Failed: wrong-key, create\n.*Cause: Secret rook-ceph/stale: does not have the key`)
	t.Log(out)
	v.lab.MustKubectl(t, "delete", "storageclass", "wrong-key", "lost-pool")
	v.checkNothingLeft(t)
}

// breakNodePlugin breaks the RBD plugin on node3, which only --all-nodes uses.
func (v verifier) breakNodePlugin(t *testing.T) {
	pod := v.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l=app=rook-ceph.rbd.csi.ceph.com-nodeplugin",
		"--field-selector=spec.nodeName=node3", "-o=jsonpath={.items[0].metadata.name}")
	v.lab.MustKubectl(t, "-n", ceph.Namespace, "set", "image", "pod/"+pod, "*=localhost/missing:image")
	defer v.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", pod)
	v.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "pod/"+pod, "--for=condition=Ready=false", "--timeout=2m")

	command := guide.Verify.Command(t, "--all-nodes") + " --timeout 1m -o json rook-ceph-block ceph-bucket"
	cmd := v.sh.command(stepContext(t), command)
	out, _ := cmd.Output()
	var report struct {
		Checks []struct {
			StorageClass, Check, Node, Result string
			Causes                            []struct{ Subject string }
		}
	}
	noError(t, json.Unmarshal(out, &report))
	var perNode []string
	for _, c := range report.Checks {
		if c.Check == "use on node" || c.Result != "passed" {
			perNode = append(perNode, fmt.Sprint(c.StorageClass, " ", c.Node, " ", c.Result, " ", c.Causes))
		}
	}
	want := []string{
		"ceph-bucket node1 passed []", "ceph-bucket node2 passed []", "ceph-bucket node3 passed []",
		"rook-ceph-block node1 passed []", "rook-ceph-block node2 passed []", "rook-ceph-block node3 failed [{Pod rook-ceph/" + pod + " on node node3}]",
	}
	if code := cmd.ProcessState.ExitCode(); code != 2 || !slices.Equal(perNode, want) {
		t.Errorf("got the exit code %d, want 2 and %q:\n%s", code, want, out)
	}
	v.checkNothingLeft(t)
}
