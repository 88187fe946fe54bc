//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const filesystemManifest = `
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: %s, namespace: rook-ceph}
spec:
  metadataPool: {replicated: {size: 3}, parameters: {pg_num: "4", pg_autoscale_mode: "off"}}
  dataPools:
    - {name: replicated, replicated: {size: 3}, parameters: {pg_num: "4", pg_autoscale_mode: "off"}}
  metadataServer: {activeCount: 1, activeStandby: true}
`

// testFS is a CephFilesystem and a StorageClass of the same name.
type testFS struct {
	c               *cluster
	namespace, name string
}

func newTestFS(t testing.TB, lab string) testFS {
	t.Helper()
	c := start(t, lab, 3)
	c.up(t)
	c.fileStorage(t)
	f := testFS{c, ceph.Namespace, uniqueName("fs")}
	c.lab.Apply(t, readExample(t, "storageclass-cephfs.yaml", "rook-cephfs", f.name, "myfs", f.name))
	return f
}

func (f testFS) kubectl(t testing.TB, args ...string) string {
	t.Helper()
	return f.c.lab.MustKubectl(t, append([]string{"-n", f.namespace}, args...)...)
}

func (f testFS) toolbox(t testing.TB, args ...string) string {
	t.Helper()
	return f.kubectl(t, append([]string{"exec", "deploy/rook-ceph-tools", "--"}, args...)...)
}

// libcephfs runs Python statements with the filesystem mounted as fs.
func (f testFS) libcephfs(t testing.TB, statements string) {
	t.Helper()
	f.toolbox(t, "python3", "-c", "import cephfs; fs = cephfs.LibCephFS(conffile='', conf={'client_permissions': 'false'}); "+
		"fs.mount(filesystem_name='"+f.name+"'); "+statements+"; fs.shutdown()")
}

func (f testFS) create(t testing.TB) {
	t.Helper()
	f.c.lab.Apply(t, fmt.Sprintf(filesystemManifest, f.name))
	f.c.waitForField(t, ceph.Namespace, "cephfs/"+f.name, ".status.phase", "Ready")
}

// edit patches an object's spec and waits until it is fully reconciled.
func (f testFS) edit(t testing.TB, kind, spec string) {
	t.Helper()
	generation := f.kubectl(t, "patch", kind, f.name, "--type=merge", "-p", `{"spec":`+spec+`}`, "-o", "jsonpath={.metadata.generation}")
	f.c.waitForField(t, f.namespace, kind+"/"+f.name, ".status.observedGeneration", generation)
}

func (f testFS) awaitBlocked(t *testing.T, words ...string) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("the deletion is blocked by %q", words), func(context.Context) error {
		message := f.kubectl(t, "get", "cephfs", f.name, "-o", `jsonpath={.status.conditions[?(@.type=="DeletionIsBlocked")].message}`)
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(message, w) }) {
			time.Sleep(time.Second)
			return fmt.Errorf("the message is %q", message)
		}
		t.Log(message)
		return nil
	})
}

func (f testFS) deleteVolume(t testing.TB, pvc ceph.PVC) {
	t.Helper()
	f.c.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pods,pvc", "--all")
	f.kubectl(t, "delete", "storageclass", f.name)
}

// shelve deletes a PVC and its PersistentVolume, but keeps the subvolume. restore recreates both.
func (f testFS) shelve(t *testing.T, pvc ceph.PVC) (restore func()) {
	t.Helper()
	kubectl := func(args ...string) string {
		return f.c.lab.MustKubectl(t, append([]string{"-n", pvc.Namespace}, args...)...)
	}
	volume := kubectl("get", "pvc", pvc.Name, "-o", "jsonpath={.spec.volumeName}")
	var saved struct{ Items []unstructured.Unstructured }
	noError(t, json.Unmarshal([]byte(kubectl("get", "pv/"+volume, "pvc/"+pvc.Name, "-o", "json")), &saved))
	kubectl("patch", "pv", volume, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	kubectl("delete", "pods,pvc", "--all")
	kubectl("delete", "pv", volume)
	return func() {
		for _, o := range saved.Items {
			for _, field := range []string{"metadata.uid", "metadata.resourceVersion", "spec.claimRef", "status"} {
				unstructured.RemoveNestedField(o.Object, strings.Split(field, ".")...)
			}
			if o.GetKind() == "PersistentVolumeClaim" {
				o.SetAnnotations(nil) // they say that it is bound
			}
			manifest, err := o.MarshalJSON()
			noError(t, err)
			f.c.lab.Apply(t, string(manifest))
		}
	}
}

func (f testFS) awaitGone(t testing.TB) {
	t.Helper()
	f.kubectl(t, "delete", "cephfs", f.name, "--ignore-not-found", "--timeout="+stepTimeout.String())
}

// TestFilesystemLifecycle follows one volume through scaling, an update without a standby, a blocked
// deletion, preservation and recreation, and then removes everything.
func TestFilesystemLifecycle(t *testing.T) {
	f := newTestFS(t, "e2efs")
	c := f.c
	f.create(t)
	pvc := c.createPVC(t, "pvc-cephfs.yaml", "rook-cephfs", f.name)
	w := c.startWriter(t, pvc, "node1")
	f.edit(t, "cephfs", `{"metadataServer":{"activeCount":2,"activeStandby":false}}`)
	f.edit(t, "cephfs", `{"metadataServer":{"activeCount":1}}`)
	f.edit(t, "cephfs", `{"metadataServer":{"resources":{"limits":{"memory":"1Gi"},"requests":{"memory":"64Mi"}}}}`)
	if got := f.toolbox(t, "ceph", "tell", "mds."+f.name+":0", "config", "get", "mds_cache_memory_limit"); !strings.Contains(got, "536870912") {
		t.Errorf("the cache limit is %s", got)
	}
	testSubvolumeGroup(t, f)

	f.libcephfs(t, "fs.mkdir('/home', 0o700); fs.mkdir('/.snap/monday', 0o755)")
	uids := []string{"get", "deployments", "-l", "rook_file_system=" + f.name, "-o", "jsonpath={.items[*].metadata.uid}"}
	before := f.kubectl(t, uids...)
	f.kubectl(t, "delete", "cephfs", f.name, "--cascade=foreground", "--wait=false")
	blockingPVC := "PVC " + pvc.Namespace + "/" + pvc.Name
	f.awaitBlocked(t, blockingPVC, "for 1 subvolume(s)", "file /home", "snapshot /.snap/monday", "mounted client")
	f.kubectl(t, "patch", "cephfs", f.name, "--type=merge", "-p", `{"spec":{"preserveFilesystemOnDelete":true}}`)
	f.awaitBlocked(t, blockingPVC, "mounted client", "reclaim policy Retain; delete them")
	if after := f.kubectl(t, uids...); after != before {
		t.Errorf("the blocked deletion replaced the Deployments %q by %q", before, after)
	}
	written := w.stop(t)
	testlab.Until(t, stepTimeout, "only the unmounted volume blocks the deletion", func(context.Context) error {
		message := f.kubectl(t, "get", "cephfs", f.name, "-o", `jsonpath={.status.conditions[?(@.type=="DeletionIsBlocked")].message}`)
		if strings.Contains(message, "mounted") || !strings.Contains(message, blockingPVC) {
			time.Sleep(time.Second)
			return fmt.Errorf("the message is %q", message)
		}
		return nil
	})
	f.toolbox(t, "sh", "-ec", "ceph fs get $0 | grep up:active", f.name)
	restore := f.shelve(t, pvc)
	f.awaitGone(t)

	f.create(t)
	restore()
	c.verify(t, pvc, "node2", written)
	f.libcephfs(t, "fs.rmdir('/.snap/monday'); fs.rmdir('/home')")
	f.deleteVolume(t, pvc)
	f.awaitGone(t)
	left := f.toolbox(t, "sh", "-ec", "ceph osd pool ls; ceph osd crush rule ls; ceph config-key dump castellan/; ceph auth ls | grep '^[a-z]'") +
		f.kubectl(t, "get", "deployments,secrets,pdb", "-o", "name")
	if strings.Contains(left, f.name) {
		t.Errorf("%s left something behind:\n%s", f.name, left)
	}
}

func testSubvolumeGroup(t *testing.T, f testFS) {
	f.c.lab.Apply(t, readExample(t, "subvolumegroup.yaml", "group-a", f.name, "myfs", f.name))
	f.c.waitForField(t, ceph.Namespace, "cephsvg/"+f.name, ".status.phase", "Ready")
	f.c.waitForField(t, ceph.Namespace, "cephsvg/"+f.name, ".status.info.quota", "107374182400")
	f.edit(t, "cephsvg", `{"quota":null,"pinning":{"distributed":null,"export":0}}`)
	f.c.waitForField(t, ceph.Namespace, "cephsvg/"+f.name, ".status.info.quota", "0")
	f.libcephfs(t, "assert [fs.getxattr('/volumes/"+f.name+"', 'ceph.dir.pin' + a) for a in ('', '.distributed')] == [b'0', b'0']")
	f.toolbox(t, "sh", "-ec", "ceph fs subvolume create $0 v --group_name $0; ceph fs subvolume snapshot create $0 v s --group_name $0", f.name)
	f.kubectl(t, "annotate", "cephsvg", f.name, "rook.io/force-deletion=true")
	f.kubectl(t, "delete", "cephsvg", f.name, "--timeout="+stepTimeout.String())
}

// BenchmarkFilesystem reports the time from apply to Ready.
func BenchmarkFilesystem(b *testing.B) {
	f := newTestFS(b, "e2efstimes")
	begun := time.Now()
	f.create(b)
	measured(b, "filesystem/apply-to-ready", time.Since(begun))
	f.kubectl(b, "delete", "storageclass", f.name)
	f.awaitGone(b)
}
