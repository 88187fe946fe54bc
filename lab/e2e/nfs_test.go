//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const smallFilesystemManifest = `
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: %s, namespace: %s}
spec:
  metadataPool: &pool {replicated: {size: 1, requireSafeReplicaSize: false}, parameters: {pg_num: "1", pg_num_min: "1", pg_autoscale_mode: "off"}}
  dataPools: [*pool]
  metadataServer: {activeCount: 1}
`

// libnfs speaks only NFS 4.0.
const nfsManifest = `
apiVersion: ceph.rook.io/v1
kind: CephNFS
metadata: {name: %s, namespace: rook-ceph}
spec:
  server: {active: 1, allowNFSv40: true, logLevel: NIV_EVENT}
`

// smallFS creates a filesystem with one daemon, no redundancy and no StorageClass.
func (c *cluster) smallFS(t testing.TB, namespace string) testFS {
	t.Helper()
	f := testFS{c, namespace, uniqueName("fs")}
	c.lab.Apply(t, fmt.Sprintf(smallFilesystemManifest, f.name, namespace))
	c.waitForField(t, namespace, "cephfs/"+f.name, ".status.phase", "Ready")
	return f
}

// testNFS is a CephNFS and a filesystem of the same name.
type testNFS struct{ testFS }

func newTestNFS(t testing.TB, lab string) testNFS {
	t.Helper()
	c := start(t, lab, 3)
	c.up(t)
	c.lab.MustExec(t, "node1", "sh", "-c", "command -v nfs-cp || { echo install libnfs-utils; exit 1; }")
	return testNFS{c.smallFS(t, ceph.Namespace)}
}

func (n testNFS) address(t testing.TB, server string) string {
	t.Helper()
	service := "service/rook-ceph-nfs-" + n.name + "-" + server
	return n.kubectl(t, "wait", service, "--for=create", "--timeout="+stepTimeout.String(), "-o", "jsonpath={.spec.clusterIP}")
}

// client repeats a script on a node until it succeeds, as a hard mount would, and returns its output.
// $0 is the server's URL.
func (n testNFS) client(t testing.TB, address, script string) (out string) {
	t.Helper()
	testlab.Until(t, stepTimeout, script, func(ctx context.Context) error {
		r, err := n.c.lab.Exec(ctx, "node1", "timeout", "60", "bash", "-eo", "pipefail", "-c", script, "nfs://"+address)
		if out = r.Stdout; err == nil && r.Code != 0 {
			err = errors.New(r.Stdout + r.Stderr)
		}
		return err
	})
	return out
}

func (n testNFS) exports(settings string) string {
	return fmt.Sprintf(`{"exports":[{"pseudoPath":"/shared","filesystemName":%q,"path":"/","clients":[{"addresses":["0.0.0.0/0"]}]%s}]}`, n.name, settings)
}

// TestNFS writes with libnfs before and after the server is killed, and reads the data through a second
// server, an export made by hand and CephFS.
func TestNFS(t *testing.T) {
	n := newTestNFS(t, "e2enfs")
	n.c.lab.Apply(t, fmt.Sprintf(nfsManifest, n.name))
	n.edit(t, "cephnfs", n.exports(""))
	n.toolbox(t, "ceph", "nfs", "export", "create", "cephfs", n.name, "/manual", n.name)
	a, dir := n.address(t, "a"), "/var/tmp/"+n.name
	// libnfs 4.0 cannot send more than 4 KiB in an NFSv4 request.
	want := n.client(t, a, "mkdir -p "+dir+"; cd "+dir+"; head -c 120000 /dev/urandom | split -d -b 3000 - part; cat part* | sha256sum")[:64]
	write := func(parts string) {
		n.client(t, a, "cd "+dir+"; for f in "+parts+`; do nfs-cp $f "$0/shared/$f?version=4" || { sleep 3; exit 1; }; rm $f; done`)
	}
	verify := func(address, export, options string) {
		t.Helper()
		if got := n.client(t, address, `for i in {00..39}; do nfs-cat "$0`+export+`/part$i?version=4`+options+`" || { sleep 3; exit 1; }; done | sha256sum`)[:64]; got != want {
			t.Errorf("%s of %s has the checksum %s, want %s", export, address, got, want)
		}
	}
	write("part[01]*")
	n.c.checkOpenFiles(t, "ceph-mds", "ganesha.nfsd")
	n.killServer(t)
	write("part[23]*")
	verify(a, "/shared", "")
	n.libcephfs(t, "import hashlib; assert hashlib.sha256(b''.join(fs.read(fs.open('/part%02d' % i, 'r'), 0, 4096) for i in range(40))).hexdigest() == '"+want+"'")

	n.edit(t, "cephnfs", n.exports(`,"access":"RO"`))
	n.client(t, a, `sleep 1; { nfs-cp /etc/passwd "$0/shared/x$RANDOM?version=4" 2>&1 || true; } | grep ROFS`)
	n.edit(t, "cephnfs", `{"server":{"active":2,"port":12049}}`)
	verify(n.address(t, "b"), "/manual", "&nfsport=12049")
	n.edit(t, "cephnfs", `{"server":{"active":1}}`)
	if members := n.toolbox(t, "rados", "-p", ".nfs", "-N", n.name, "listomapkeys", "grace"); members != n.name+".a\n" {
		t.Errorf("the grace database has the members %q", members)
	}

	n.kubectl(t, "delete", "cephnfs", n.name, "--cascade=foreground", "--wait=false")
	n.c.waitForField(t, n.namespace, "cephnfs/"+n.name, `.status.conditions[?(@.type=="DeletionIsBlocked")].reason`, "ObjectHasDependents")
	verify(a, "/manual", "&nfsport=12049")
	n.toolbox(t, "ceph", "nfs", "export", "rm", n.name, "/manual")
	n.remove(t)
}

// killServer freezes the server and deletes its pod, so that it is killed without a clean shutdown. Its
// successor must not start before that.
func (n testNFS) killServer(t *testing.T) {
	t.Helper()
	selector := "ceph_nfs=" + n.name
	n.kubectl(t, "exec", "deploy/rook-ceph-nfs-"+n.name+"-a", "--", "sh", "-c", "kill -STOP $(cat /run/ganesha/ganesha.pid)")
	old := strings.TrimSpace(n.kubectl(t, "delete", "pods", "-l", selector, "--grace-period=10", "--wait=false", "-o", "name"))
	testlab.Until(t, stepTimeout, "another pod runs", func(context.Context) error {
		time.Sleep(time.Second)
		running := strings.Fields(n.kubectl(t, "get", "pods", "-l", selector, "--field-selector=status.phase=Running", "-o", "name"))
		if len(running) > 1 {
			t.Fatalf("%v run with one node ID", running)
		}
		if len(running) == 0 || running[0] == old {
			return fmt.Errorf("running: %v", running)
		}
		return nil
	})
}

func (n testNFS) remove(t testing.TB) {
	t.Helper()
	n.kubectl(t, "delete", "cephnfs", n.name, "--ignore-not-found", "--timeout="+stepTimeout.String())
	// The MDS keeps the session of a stopped server for five minutes.
	n.toolbox(t, "ceph", "tell", "mds."+n.name+":0", "client", "evict", "client_metadata.hostname=rook-ceph-"+n.name)
	n.libcephfs(t, "[fs.unlink(e.d_name) for e in list(iter(fs.opendir('/').readdir, None)) if e.is_file()]")
	n.awaitGone(t)
	left := n.toolbox(t, "sh", "-ec", "rados -p .nfs --all ls; ceph auth ls | grep '^[a-z]'") + n.kubectl(t, "get", "deployments,services,configmaps,secrets", "-o", "name")
	if strings.Contains(left, n.name) {
		t.Errorf("%s left something behind:\n%s", n.name, left)
	}
}

// BenchmarkNFS reports the time until a client can list a new server, and a newly
// declared export.
func BenchmarkNFS(b *testing.B) {
	n := newTestNFS(b, "e2enfstimes")
	begun := time.Now()
	n.c.lab.Apply(b, fmt.Sprintf(nfsManifest, n.name))
	a := n.address(b, "a")
	n.client(b, a, `until timeout 0.5 nfs-ls "$0/?version=4"; do sleep 0.1; done`)
	measured(b, "nfs/apply-to-answer", time.Since(begun))
	begun = time.Now()
	n.kubectl(b, "patch", "cephnfs", n.name, "--type=merge", "-p", `{"spec":`+n.exports("")+`}`)
	n.client(b, a, `until nfs-ls "$0/shared?version=4" | grep volumes; do sleep 0.05; done`)
	measured(b, "nfs/export-to-mountable", time.Since(begun))
	n.remove(b)
}
