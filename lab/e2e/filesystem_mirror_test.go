//go:build lab

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// TestFilesystemMirroring pairs two clusters from manifests, and reads a scheduled snapshot on the secondary.
func TestFilesystemMirroring(t *testing.T) {
	c := start(t, "e2efsmirror", 3)
	c.up(t)
	c.addSite(t)
	source, target := c.smallFS(t, ceph.Namespace), c.smallFS(t, ceph.SiteNamespace)
	await := func(f testFS, field, value string) { c.waitForField(t, f.namespace, "cephfs/"+f.name, field, value) }
	const (
		reason    = `.status.conditions[?(@.type=="MirroringReady")].reason`
		directory = ".status.mirroringStatus.directories[0]"
		content   = "import random; data = random.Random(1).randbytes(9 << 20); "
	)
	source.libcephfs(t, content+"fs.mkdir('/app', 0o777); fs.write(fs.open('/app/data', 'w', 0o644), data, 0); fs.sync_fs()")

	target.edit(t, "cephfs", `{"mirroring":{"enabled":true}}`)
	await(target, reason, "ReconcileSucceeded")
	c.lab.Apply(t, fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s, namespace: rook-ceph}, data: {token: %q}}",
		source.name, target.kubectl(t, "get", "secret", "fs-peer-token-"+target.name, "-o", "jsonpath={.data.token}")))
	source.edit(t, "cephfs", `{"mirroring":{"enabled":true,"peers":{"secretNames":["`+source.name+`"]},"directories":["/app"],
		"snapshotSchedules":[{"path":"/app","interval":"1m"}],"snapshotRetention":[{"path":"/app","duration":"20n"}]}}`)
	await(source, reason, "MirrorDaemonNotRunning")
	c.lab.Apply(t, "{apiVersion: ceph.rook.io/v1, kind: CephFilesystemMirror, metadata: {name: mirror, namespace: rook-ceph}, spec: {}}")
	source.edit(t, "cephfs", `{"statusCheck":{"mirror":{"interval":"5s"}}}`)
	await(source, directory+".lagSeconds", "0")
	await(source, reason, "ReconcileSucceeded")
	snapshot := source.kubectl(t, "get", "cephfs", source.name, "-o", "jsonpath={"+directory+".lastSyncedSnapshot}")

	for _, f := range []testFS{source, target} {
		f.edit(t, "cephfs", `{"mirroring":null}`)
		f.kubectl(t, "wait", "--for=delete", "secret/fs-peer-token-"+f.name, "--timeout="+stepTimeout.String())
	}
	source.kubectl(t, "delete", "cephfilesystemmirror/mirror", "secret/"+source.name, "--timeout="+stepTimeout.String())
	target.libcephfs(t, content+"assert fs.read(fs.open('/app/.snap/"+snapshot+"/data', 'r'), 0, 10 << 20) == data")

	for _, f := range []testFS{source, target} {
		f.libcephfs(t, "[fs.rmdir(b'/app/.snap/' + e.d_name) for e in list(iter(fs.opendir('/app/.snap').readdir, None))[2:]]; fs.unlink('/app/data'); fs.rmdir('/app')")
		f.awaitGone(t)
		left := f.toolbox(t, "sh", "-ec", "ceph config-key ls; ceph auth ls | grep '^[a-z]'")
		if strings.Contains(left, f.name) || strings.Contains(left, "client.fs-mirror") {
			t.Errorf("%s left something behind:\n%s", f.name, left)
		}
	}
}
