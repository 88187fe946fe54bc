package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/plugin"
	backupcmd "github.com/castellan-storage/castellan/internal/plugin/backup"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// applications uses the cluster. Every name with "other" in it belongs to another cluster, or to none.
const applications = `{apiVersion: v1, kind: Namespace, metadata: {name: app, labels: {team: a}}}
{apiVersion: v1, kind: Namespace, metadata: {name: other}}
{apiVersion: v1, kind: Secret, metadata: {name: stage, namespace: app}, data: {userKey: a2V5}}
{apiVersion: v1, kind: Secret, metadata: {name: passphrase, namespace: app}, data: {encryptionPassphrase: a2V5}}
{apiVersion: v1, kind: Secret, metadata: {name: provisioner, namespace: app}}
{apiVersion: v1, kind: Secret, metadata: {name: s3, namespace: app}}
{apiVersion: v1, kind: Secret, metadata: {name: other, namespace: app}}
{apiVersion: v1, kind: Secret, metadata: {name: other-token, namespace: rook-ceph}, type: kubernetes.io/service-account-token}
{apiVersion: v1, kind: Secret, metadata: {name: other-release, namespace: rook-ceph}, type: helm.sh/release.v1}
{apiVersion: v1, kind: ConfigMap, metadata: {name: csi-kms-connection-details, namespace: rook-ceph}, data: {tenants: '{"secretName": "passphrase"}'}}
{apiVersion: v1, kind: ConfigMap, metadata: {name: local-device-other, namespace: rook-ceph}, data: {config.json: '{"tenants": {"secretName": "other"}}'}}
{apiVersion: v1, kind: ConfigMap, metadata: {name: rook-ceph-osd-other-status, namespace: rook-ceph, labels: {app: rook-ceph-osd}}, data: {record: forged}}
{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {name: tenant, namespace: app}, spec: {store: my-store, clusterNamespace: rook-ceph, keys: [{accessKeyRef: {name: s3, key: a}, secretKeyRef: {name: s3, key: b}}]}}
{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {name: other, namespace: app}, spec: {store: my-store, clusterNamespace: other}}
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: block}, provisioner: rook-ceph.rbd.csi.ceph.com, parameters: {clusterID: rook-ceph, csi.storage.k8s.io/provisioner-secret-name: provisioner, csi.storage.k8s.io/provisioner-secret-namespace: app}}
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: other}, provisioner: rook-ceph.rbd.csi.ceph.com, parameters: {clusterID: other}}
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: other-bucket}, provisioner: other.ceph.rook.io/bucket, parameters: {objectStoreNamespace: other}}
{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv}, spec: {claimRef: {namespace: app, name: data}, csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: rook-ceph, encryptionKMSID: tenants}, nodeStageSecretRef: {namespace: app, name: stage}}}}
{apiVersion: v1, kind: PersistentVolume, metadata: {name: other}, spec: {claimRef: {namespace: other, name: data}, csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: o, volumeAttributes: {clusterID: other}}}}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: app}, spec: {volumeName: pv}}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: other}, spec: {volumeName: other}}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: other, namespace: app}, spec: {volumeName: pv}}
{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk}, spec: {claimRef: {namespace: rook-ceph, name: set-data-0}, local: {path: /dev/sdz}}}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: set-data-0, namespace: rook-ceph, labels: {ceph.rook.io/DeviceSet: set}}, spec: {volumeName: disk}}
{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: block}, driver: rook-ceph.rbd.csi.ceph.com, parameters: {clusterID: rook-ceph}}
{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, metadata: {name: content}, spec: {driver: rook-ceph.rbd.csi.ceph.com, source: {snapshotHandle: 0001-0009-rook-ceph-0000000000000001-07070707-0707-4707-8707-070707070707}}}
{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, metadata: {name: other}, spec: {driver: rook-ceph.rbd.csi.ceph.com, source: {snapshotHandle: 0001-0005-other-0000000000000001-07070707-0707-4707-8707-070707070707}}}
{apiVersion: v1, kind: Pod, metadata: {name: operator, namespace: rook-ceph, labels: {app: rook-ceph-operator}}}`

// backedUp is a running cluster of every kind with applications, a plugin, and a key.
type backedUp struct {
	*fixture
	plugin       *plugin.Plugin
	key          *age.HybridIdentity
	dir, keyFile string
}

func newBackedUp(t *testing.T) backedUp {
	f := withEveryKind(t)
	f.allCSI = true
	f.writeCSI = true
	f.reconcile()
	for line := range strings.Lines(applications) {
		f.create(line)
	}

	f.patch(&corev1.Pod{ObjectMeta: meta("operator")}, `status: {phase: Running}`)
	server := remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return f.ceph, nil }}
	b := backedUp{fixture: f, key: must(age.GenerateHybridIdentity()), dir: t.TempDir(), keyFile: filepath.Join(t.TempDir(), "key")}
	b.plugin = &plugin.Plugin{Client: f.Client, Now: time.Now, OperatorNamespace: ns,
		Exec: func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
			server.Serve(ctx, s.In, s.Out)
			return nil
		}}
	f.check(os.WriteFile(b.keyFile, []byte(b.key.String()), 0o600))
	return b
}

func (b backedUp) backUp(name string) (string, error) {
	file := filepath.Join(b.dir, name)
	_, err := backupcmd.Write(b.T.Context(), b.plugin, plugin.Target{Namespace: ns}, file, []string{b.key.Recipient().String()})
	return file, err
}

func (b backedUp) verify(file string) (string, error) {
	v, err := backupcmd.Verify(b.T.Context(), b.plugin, plugin.Target{Namespace: ns}, file, b.keyFile)
	if err != nil {
		return "", err
	}
	var out bytes.Buffer
	err = new(plugin.Format).Print(&out, v)
	return out.String(), err
}

// fails checks that err is one line that contains want.
func (b backedUp) fails(err error, want string) {
	b.T.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		b.T.Errorf("got %v, want one line with %q", err, want)
	}
}

// contentsOf returns the objects of a backup, each as "Kind namespace/name" or "Kind name".
func contentsOf(a *backup.Archive) (ids []string) {
	for _, u := range a.Objects {
		ids = append(ids, u.GetKind()+" "+strings.TrimPrefix(u.GetNamespace()+"/"+u.GetName(), "/"))
	}
	return ids
}

// One backup is written by hand. The test checks its contents, each way in which writing one can fail, and what verify says once the
// cluster has changed.
func TestBackupOfEveryKind(t *testing.T) {
	b := newBackedUp(t)
	ctx := t.Context()
	b.check(config.SetKey("dm-crypt/osd/1/luks", []byte("first-passphrase")).Do(ctx, b.ceph))
	b.check(config.SetKey("binary", []byte{0, 255}).Do(ctx, b.ceph))
	b.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: castellan-state, namespace: rook-ceph, labels: {app: rook-ceph-operator}},
		data: {stamp: '{"version":1,"release":"v0.2.0","migratedFor":"x"}'}}`)

	// Writing a backup changes nothing in Kubernetes or Ceph.
	revision := b.store.Revision()
	b.ceph.takeChanges()
	file := must(b.backUp("first"))
	b.equal("changes", []any{revision, []string(nil)}, []any{b.store.Revision(), b.ceph.takeChanges()})
	b.equal("mode", os.FileMode(0o600), must(os.Stat(file)).Mode())

	// It has this cluster's objects with their UIDs and status, and nothing of other clusters.
	a := must(backupcmd.Open(file, b.keyFile))
	connection := b.get(&corev1.Secret{ObjectMeta: meta(objectstore.SecretName("my-store"))})
	b.equal("has the address of the original's gateways", false, a.Find("Secret", ns, connection.Name) != nil)
	b.equal("has the OSDs' hosts", true, len(a.OSDHosts) > 0)
	b.equal("version of the state", state.Stamp{Version: 1, Release: "v0.2.0"}, a.State)
	b.equal("has the stamp as an object", false, a.Find("ConfigMap", ns, state.ConfigMap) != nil)
	have := contentsOf(a)
	want := []string{
		"Namespace app", "Secret app/stage", "Secret app/passphrase", "Secret app/provisioner", "Secret app/s3", "CephObjectStoreUser app/tenant",
		"StorageClass block", "StorageClass bucket", "PersistentVolume pv", "PersistentVolumeClaim app/data", "PersistentVolume disk",
		"PersistentVolumeClaim rook-ceph/set-data-0", "VolumeSnapshotClass block", "VolumeSnapshotContent content",
		"Secret rook-ceph/rook-ceph-mon", "ConfigMap rook-ceph/rook-ceph-mon-endpoints", "Service rook-ceph/rook-ceph-mon-a",
		"ConfigMap rook-ceph/rook-ceph-operator-config", "ConfigMap rook-ceph/rook-config-override", "Secret rook-ceph/photos", "ConfigMap rook-ceph/photos",
	}
	for _, u := range b.store.All() {
		group := u.GroupVersionKind().Group
		ours := group == "ceph.rook.io" || group == "csi.ceph.io" || group == "objectbucket.io" || strings.HasSuffix(u.GetName(), "-record")
		if !ours || u.GetName() == "other" {
			continue
		}
		if saved := a.Find(u.GetKind(), u.GetNamespace(), u.GetName()); saved == nil {
			t.Errorf("the backup lacks %s %s", u.GetKind(), u.GetName())
		} else {
			b.equal(u.GetKind()+" "+u.GetName(), fmt.Sprint(u.GetUID(), u.Object["status"]), fmt.Sprint(saved.GetUID(), saved.Object["status"]))
		}
	}

	b.equal("missing", []string{}, slices.DeleteFunc(want, func(id string) bool { return slices.Contains(have, id) }))
	for _, id := range have {
		for _, unwanted := range []string{"other", "castellan-anchor", "-status", "disruption-budget", "/ceph-csi-config", "Service rook-ceph/rook-ceph-mgr"} {
			if strings.Contains(id, unwanted) {
				t.Errorf("the backup has %s", id)
			}
		}
	}

	admin := must(auth.New(b.ceph).Get(ctx, "client.admin"))
	b.equal("fsid", operator.FSID, a.FSID)
	b.equal("mons", 3, len(a.MonMap.Mons))
	b.equal("OSDs", 3, len(a.OSDMap.OSDs))
	b.equal("filesystems", 1, len(a.FSMap.Filesystems))
	b.equal("the binary config key", []byte{0, 255}, a.ConfigKeys["binary"])
	b.equal("has the admin's keyring", true, strings.Contains(a.Auth, admin.Keyring().Reveal()))
	if out, err := b.verify(file); err != nil || !strings.HasPrefix(out, "current: backup of rook-ceph/rook-ceph") {
		t.Errorf("verify = %v: %s, want the backup to be current", err, out)
	}

	// verify notices an object that the API server would refuse in a restore.
	b.store.Fail(func(verb, kind string, _ types.NamespacedName) error {
		if verb == "create" && kind == "PersistentVolumeClaim" {
			return errors.New("a label is required")
		}
		return nil
	})
	if out, err := b.verify(file); err == nil || !strings.Contains(out, "PersistentVolumeClaim app/data would be refused: a label is required") {
		t.Errorf("verify = %v: %s, want it to fail and name the PVC", err, out)
	}
	b.store.Fail(nil)

	// A backup is refused for an existing file, for a private key, and if any read fails. None of these leaves a file.
	_, err := b.backUp("first")
	b.fails(err, "exists, and a backup replaces no file")
	_, err = backupcmd.Write(ctx, b.plugin, plugin.Target{Namespace: ns}, filepath.Join(b.dir, "x"), []string{b.key.String()})
	b.equal("a private key as recipient", "--recipient must be a public key (age1...): create one with age-keygen -o KEYFILE", fmt.Sprint(err))
	for _, kind := range []string{"Secret", "PersistentVolume", "PersistentVolumeClaim", "CephBlockPool", "ClientProfile", "VolumeSnapshot", "Namespace"} {
		b.store.Fail(func(_, failing string, _ types.NamespacedName) error {
			if failing == kind {
				return errors.New("etcd is slow")
			}
			return nil
		})
		_, err = b.backUp("partial")
		b.fails(err, "etcd is slow")
	}

	b.store.Fail(nil)
	for _, prefix := range []string{"auth export", "config-key dump", "config-key get", "mon dump", "osd dump", "fs dump"} {
		b.ceph.Inject(cephtest.Fault{Prefix: prefix, Errno: 5, Times: 1})
		_, err = b.backUp("partial")
		b.fails(err, prefix)
	}

	b.equal("files", 1, len(must(os.ReadDir(b.dir))))

	// A file that another run writes in the meantime stays too.
	contested := filepath.Join(t.TempDir(), "contested")
	b.store.Fail(func(string, string, types.NamespacedName) error {
		return os.WriteFile(contested, []byte("other"), 0o600)
	})
	_, err = backupcmd.Write(ctx, b.plugin, plugin.Target{Namespace: ns}, contested, []string{b.key.Recipient().String()})
	b.store.Fail(nil)
	b.fails(err, "exists, and a backup replaces no file")
	b.equal("the other run's file", "other", string(must(os.ReadFile(contested))))

	// verify lists what has changed since the backup.
	b.check(config.SetKey("dm-crypt/osd/1/luks", []byte("second-passphrase")).Do(ctx, b.ceph))
	b.check(auth.CreatePending("osd.1").Do(ctx, b.ceph))
	b.create(`{apiVersion: v1, kind: Secret, metadata: {name: rook-ceph-osd-encryption-key-set-data-0, namespace: rook-ceph}, data: {dmcrypt-key: a2V5}}`)
	b.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: new}, spec: {claimRef: {namespace: app, name: logs},
		csi: {driver: rook-ceph.rbd.csi.ceph.com, volumeHandle: n, volumeAttributes: {clusterID: rook-ceph}}}}`)
	b.patch(cluster(), `spec: {mon: {count: 5, allowMultiplePerNode: true}}`)
	out, err := b.verify(file)
	_, notes, _ := strings.Cut(out, "\n")
	b.equal("verify", []any{plugin.CheckFailed, `- cephx keys that are new or changed: osd.1
- encryption keys of OSDs that are new or changed: Secret rook-ceph/rook-ceph-osd-encryption-key-set-data-0, dm-crypt/osd/1/luks
- volumes that are new or changed: new (app/logs)
- resources that are new or changed: CephCluster rook-ceph
`}, []any{err, notes})

	a.FSID = "another"
	var foreign bytes.Buffer
	b.check(backup.Write(&foreign, a, b.key.Recipient()))
	b.check(os.WriteFile(file, foreign.Bytes(), 0o600))
	_, err = b.verify(file)
	b.fails(err, "belongs to another cluster")

	// A cluster that is being repaired, or has lost its identity or its list of mons, is not backed up.
	b.patch(cluster(), `metadata: {annotations: {castellan.ceph.io/mon-repair: rebuild}}`)
	_, err = b.backUp("partial")
	b.fails(err, "finish the repair first")
	b.patch(cluster(), `metadata: {annotations: {castellan.ceph.io/mon-repair: null}}`)
	b.patch(&corev1.Secret{ObjectMeta: meta("rook-ceph-mon")}, `data: {fsid: eA==}`)
	_, err = b.backUp("partial")
	b.fails(err, "restore the cluster's identity first")
	b.patch(configMap("rook-ceph-mon-endpoints"), `metadata: {finalizers: null}`)
	b.check(b.Client.Delete(ctx, configMap("rook-ceph-mon-endpoints")))
	_, err = b.backUp("partial")
	b.fails(err, "rook-ceph-mon-endpoints does not exist")
}

// The operator writes backups to the S3 bucket "vault": every hour, and soon after a change. The condition BackupCurrent says why if
// it cannot.
func TestScheduledBackups(t *testing.T) {
	b := newBackedUp(t)
	gateway := b.Gateway.(*rgwtest.Gateway)
	maps.Copy(gateway.Users, rgwtest.NewGateway("backups", "BACKUPS", "s3-secret").Users)
	condition := func() string {
		if c := cephv1.FindCondition(b.get(cluster()).Status.Conditions, "BackupCurrent"); c != nil {
			return fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message)
		}
		return ""
	}

	// The gateway stores the uploads in files, after it has denied as many requests as refusals says.
	var requests, refusals int
	var conditionAtUpload string // the condition at the time of the latest request
	files := map[string][]byte{}
	gateway.Extensions = slices.Insert(gateway.Extensions, 0, func(r rgwtest.Request) *rgwtest.Response {
		if r.Caller.ID != "backups" {
			return nil
		}
		requests++
		conditionAtUpload = condition()
		if refusals > 0 {
			refusals--
			return rgwtest.Fail(http.StatusForbidden, "AccessDenied", "")
		}
		if r.Method != http.MethodPut || r.Bucket != "vault" || files[r.Key] != nil {
			t.Errorf("%s of %s/%s adds no backup", r.Method, r.Bucket, r.Key)
		}
		files[r.Key] = r.Body
		return rgwtest.OK("")
	})

	settings := &corev1.Secret{ObjectMeta: meta("backup"), Data: map[string][]byte{
		"bucket": []byte("vault"), "prefix": []byte("/site/"), "recipients": []byte(b.key.Recipient().String()),
		"AWS_ACCESS_KEY_ID": []byte("BACKUPS"), "AWS_SECRET_ACCESS_KEY": []byte("s3-secret"),
	}}
	set := func(key, value string) {
		settings.Data[key] = []byte(value)
		b.check(b.Client.Update(t.Context(), settings))
	}

	// expectAfter runs the operator after a pause, and checks the number of backups and a part of the condition. If want is "",
	// there must be no condition.
	expectAfter := func(pause time.Duration, count int, want string) {
		t.Helper()
		b.now = b.now.Add(pause)
		b.reconcile()
		conditions := b.get(cluster()).Status.Conditions
		got := condition()
		unexpectedCondition := want == "" && got != ""
		leaksKey := strings.Contains(got, "AGE-SECRET")
		if len(files) != count || !strings.Contains(got, want) || unexpectedCondition || leaksKey {
			t.Fatalf("%d backups and %q, want %d and %q", len(files), got, count, want)
		}
		if !cephv1.IsConditionTrue(conditions, "Ready") {
			t.Fatalf("the cluster is not ready: %+v", cephv1.FindCondition(conditions, "Ready"))
		}
	}

	// The fixture's PVC set-data-0 belongs to no device set in the spec.
	b.check(b.Client.Delete(t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: meta("set-data-0")}))
	expectAfter(0, 0, "")

	// The settings are corrected one mistake at a time.
	b.patch(cluster(), `spec: {backup: {secretName: backup}}`)
	expectAfter(0, 0, "False InvalidBackupSettings: no backup is written: Secret backup does not exist")
	b.check(b.Client.Create(t.Context(), settings))
	expectAfter(0, 0, "lacks the key endpoint")
	set("endpoint", "http://rook-ceph-rgw-my-store.rook-ceph.svc.cluster.local")
	expectAfter(0, 0, "has the endpoint of CephObjectStore my-store")
	set("endpoint", "https://s3.example.com")
	set("recipients", b.key.String())
	expectAfter(0, 0, "must have only public keys")
	set("recipients", b.key.Recipient().String())

	// The first backup is written at the third attempt.
	refusals = 2
	written := "True BackupWritten: Secrets in other namespaces, such as volumes' passphrases, are not backed up; " +
		"the latest backup is s3://vault/site/rook-ceph/" + operator.FSID + "/2026"
	expectAfter(0, 1, written)
	b.fails(errors.New(conditionAtUpload), "False BackupFailed: cannot write to bucket vault at s3.example.com: the gateway answers AccessDenied; there is no backup yet")

	a := must(backup.Read(bytes.NewReader(slices.Collect(maps.Values(files))[0]), b.key))
	b.equal("omitted", []string{"Secret app/passphrase", "Secret app/provisioner", "Secret app/s3", "Secret app/stage"}, a.Omitted)
	b.equal("Secrets of other namespaces", false, slices.ContainsFunc(contentsOf(a), func(id string) bool { return strings.HasPrefix(id, "Secret app/") }))

	// The next one is due after an hour.
	requests = 0
	expectAfter(30*time.Minute, 1, written)
	b.equal("requests in a steady state", 0, requests)
	expectAfter(30*time.Minute, 2, written)

	// follows checks that the newest backup is current a minute after a change.
	follows := func(change string) {
		t.Helper()
		b.reconcile()
		b.now = b.now.Add(time.Minute)
		b.reconcile()
		newest := filepath.Join(b.dir, "newest")
		b.check(os.WriteFile(newest, files[slices.Max(slices.Collect(maps.Keys(files)))], 0o600))
		if out, err := b.verify(newest); err != nil || !strings.Contains(out, "with 4 OSDs") || !strings.Contains(out, "Secret app/passphrase") {
			t.Errorf("after %s: %v: %s", change, err, out)
		}
	}

	b.Sim.AddDisk("node1", "sdc")
	b.patch(cluster(), `metadata: {annotations: {castellan.ceph.io/rescan: "1"}}`)
	follows("a new OSD")
	b.patch(cluster(), `spec: {mon: {count: 5, allowMultiplePerNode: true}}`)
	follows("new mons")
	b.create(`{apiVersion: ceph.rook.io/v1, kind: CephClient, metadata: {name: new, namespace: rook-ceph}, spec: {caps: {mon: allow r}}}`)
	follows("a new key")
	b.patch(cluster(), `spec: {skipUpgradeChecks: true}`)
	follows("an edit of a spec")

	// A failed upload and a failed read are each reported, and tried again.
	count := len(files)
	refusals = 1
	expectAfter(time.Hour, count+1, written)
	b.fails(errors.New(conditionAtUpload), "AccessDenied; the latest backup is from 2026")

	failures := 1
	b.store.Fail(func(_, kind string, _ types.NamespacedName) error {
		if kind != "VolumeSnapshot" || failures == 0 {
			return nil
		}
		failures--
		return errors.New("etcd is slow")
	})
	expectAfter(time.Hour, count+2, written)
	b.fails(errors.New(conditionAtUpload), "False BackupFailed: cannot collect a backup: listing objects of kind VolumeSnapshot: etcd is slow")

	// A paused cluster gets no backups, and the alert follows the condition.
	b.patch(cluster(), `metadata: {labels: {ceph.rook.io/do-not-reconcile: "true"}}`)
	expectAfter(time.Hour, count+2, "False ReconcileSkipped: no backup is written")
	b.patch(cluster(), `metadata: {labels: {ceph.rook.io/do-not-reconcile: null}}`)
	expectAfter(0, count+3, written)

	b.patch(cluster(), `spec: {backup: null}`)
	expectAfter(time.Hour, count+3, "")
}
