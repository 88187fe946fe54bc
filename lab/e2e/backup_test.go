//go:build lab

package e2e

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
)

// backups follows the first half of docs/operations/backup.md. The claim's bucket plays the one outside the cluster, under
// an address that the operator does not recognize.
func (l *lostKubernetes) backups(t *testing.T) {
	verify := func(file, pattern string) {
		t.Helper()
		l.sh.expect(t, guide.Backup.Command(t, "backup verify", "ceph.age", file), 0, pattern)
	}
	begun := time.Now()
	l.sh.expect(t, guide.Backup.Command(t, "--recipient"), 0, "^wrote .* with 4 OSDs, 3 PersistentVolumes and 1 bucket claims")
	took := time.Since(begun)
	if measured(t, "backup/by-plugin", took); took > 5*time.Second {
		t.Error("a backup takes more than 5 s")
	}
	verify("ceph.age", "^current: ")
	l.sh.expect(t, guide.Backup.Command(t, "backup verify", "backup.key", "other.key"), 1, "not encrypted for this key")

	kubectl := func(line string) string {
		t.Helper()
		return l.lab.MustKubectl(t, strings.Fields("-n "+ceph.Namespace+" "+line)...)
	}
	kubectl("expose service rook-ceph-rgw-store --name=outside --labels=app=outside --port=80 --target-port=" +
		kubectl("get service rook-ceph-rgw-store -o jsonpath={.spec.ports[0].targetPort}"))
	claim := tenants{cluster: l.cluster, t: t}.env("default", "bucket")
	settings := l.toolboxScript(t, claim+`printf '%s\n' AWS_ACCESS_KEY_ID=$id AWS_SECRET_ACCESS_KEY=$secret bucket=$BUCKET_NAME`) +
		"endpoint=http://" + kubectl("get service outside -o jsonpath={.spec.clusterIP}") + "\n"
	noError(t, os.WriteFile(l.sh.dir+"/s3.env", []byte(settings), 0o600))
	l.sh.run(t, guide.Backup.Section(t, "Back up on a schedule")...)
	const condition = `{.status.conditions[?(@.type=="BackupCurrent")]`
	kubectl("wait cephcluster rook-ceph --for=jsonpath=" + condition + ".reason}=BackupWritten")
	_, object, _ := strings.Cut(kubectl("get cephcluster rook-ceph -o jsonpath="+condition+".message}"), "s3://")
	data, err := base64.StdEncoding.DecodeString(l.toolboxScript(t, claim+"s3 -f -o backup $url/"+object+"; base64 backup"))
	noError(t, err)
	noError(t, os.WriteFile(l.sh.dir+"/scheduled.age", data, 0o600))
	verify("scheduled.age", "^current: ")
}
