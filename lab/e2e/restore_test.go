//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	labcluster "github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

var restoreBlock = ceph.PVC{Namespace: "default", Name: "rbd-pvc"}

// slowOSDConfig allows for an OSD on the kernel node, which is slow.
var slowOSDConfig = []string{
	"osd_heartbeat_grace = 120", "mon_warn_on_slow_ping_time = 120000",
}

// slowOSDSpec has the members of the CephCluster's spec for that OSD, as JSON.
const slowOSDSpec = `"placement":{"osd":` + onKernelNode + `,"prepareosd":` + onKernelNode + `},
	"healthCheck":{"livenessProbe":{"osd":{"disabled":true}},"startupProbe":{"osd":{"probe":{"periodSeconds":5,"timeoutSeconds":60}}}}`

// lostKubernetes is a cluster with OSDs on the disks of node1 and node2, on a PVC of node3, and encrypted on the kernel node.
type lostKubernetes struct {
	diagnosis
	sh terminal
	// suffix ends the nodes' present names in Kubernetes.
	suffix        string
	hasKernelNode bool
	// firstVolume is the time from a new CephCluster to a pod that has written to a volume.
	firstVolume time.Duration
	// placement lists the OSDs of each PG, and bucketKey is the claim's S3 key.
	placement, bucketKey string
}

// TestRestoreOnNewKubernetes follows the second half of docs/operations/backup.md. Its steps depend on each other.
// etcd is erased, and node names, addresses and the Service range change. restore runs with and without the mons' stores, is interrupted,
// and meets a quota that refuses a PVC. The OSDs are on disks, on a PVC, and encrypted on the kernel node. It needs a lab of its own.
func TestRestoreOnNewKubernetes(t *testing.T) {
	l := &lostKubernetes{diagnosis: diagnosis{startWith(t, "e2erestore", testlab.Options{Nodes: 3}, "node1", "node2")}}
	l.ceph.OSDs = 4
	l.ceph.Config = slowOSDConfig
	installPackages(t, "age")
	l.sh = l.terminal(t)
	l.sh.run(t, guide.Backup.Command(t, "age-keygen -o"), "age-keygen -o other.key")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"create", l.create}, {"with the mons' stores", l.withStores}, {"without the mons' stores", l.withoutStores}, {"backups", l.backups}} {
		if !t.Run(step.name, func(t *testing.T) { l.ceph.Out = lineWriter{t}; step.run(t) }) {
			return
		}
	}
}

func (l *lostKubernetes) create(t *testing.T) {
	l.joinKernelNode(t).plugBlank(t, plainA)
	l.lab.AddBlockVolume(t, "fast", "10Gi", "node3")
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	l.ceph.Patch = fmt.Sprintf(`{"spec":{"mgr":{"count":1},%[1]s,
		"storage":{"useAllNodes":false,"nodes":[{"name":"node1"},{"name":"node2"},{"name":%[2]q,"config":{"encryptedDevice":"true"}}],
		"storageClassDeviceSets":[{"name":"set","count":1,"volumeClaimTemplates":[{"metadata":{"name":"data"},
		"spec":{"storageClassName":"fast","volumeMode":"Block","accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"10Gi"}}}}]}]}}}`,
		slowOSDSpec, kernelnode.Name)
	l.install(t)
	ctx, cancel := context.WithTimeout(t.Context(), kernelTimeout)
	defer cancel()
	begun, up := time.Now(), make(chan error, 1)
	go func() {
		_, err := l.ceph.Up(ctx)
		up <- err
	}()
	noError(t, l.ceph.BlockStorage(ctx))
	l.createPVCIn(t, restoreBlock.Namespace, "pvc-rbd.yaml")
	l.runOnVolume(t, restoreBlock, "node1", "sh", "-ec", writeChecksummed("first"))
	l.firstVolume = time.Since(begun)
	measured(t, "restore/new-cluster-to-first-volume", l.firstVolume)
	noError(t, <-up)

	l.applyBucket(t)
	noError(t, l.ceph.FileStorage(stepContext(t)))
	l.createPVCIn(t, repairFile.Namespace, "pvc-cephfs.yaml")
	l.write(t, "before")
	l.sh.run(t, helmCommand(t, "install", oldValues+" --take-ownership --force-conflicts"))
}

// oldValues are the values of testdata/cluster-fields at the time of the backup.
const oldValues = "--set waitTimeoutForHealthyOSDInMinutes=11,logCollector.maxLogSize=123M"

// helmCommand returns a command for a chart whose values are fields of the CephCluster.
func helmCommand(t *testing.T, verb, flags string) string {
	chart, err := filepath.Abs("testdata/cluster-fields")
	noError(t, err)
	return fmt.Sprintf("helm -n %s %s fields %s %s", ceph.Namespace, verb, chart, flags)
}

// editWithHelm installs the chart with its old values, and requires that an upgrade changes one field and removes the other.
func (l *lostKubernetes) editWithHelm(t *testing.T) {
	t.Helper()
	l.sh.run(t, helmCommand(t, "install", oldValues), helmCommand(t, "upgrade", "--set waitTimeoutForHealthyOSDInMinutes=12"))

	const fields = "jsonpath={.items[0].spec.waitTimeoutForHealthyOSDInMinutes}/{.items[0].spec.logCollector.maxLogSize}"
	if got := l.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephclusters", "-o", fields); got != "12/" {
		t.Errorf("the timeout and the size of the logs are %q after the upgrade, want 12 and none", got)
	}
}

// applyBucket applies an object store, its class and a claim.
func (l *lostKubernetes) applyBucket(t *testing.T) {
	t.Helper()
	const pool = `{replicated: {size: 3}, parameters: {pg_num: "1", pg_autoscale_mode: "off"}}`
	l.lab.Apply(t, cephManifest("CephObjectStore", "store", "{metadataPool: "+pool+", dataPool: "+pool+"}")+`---
{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: bucket, namespace: default}, spec: {storageClassName: buckets, generateBucketName: app}}`)
	tenants{cluster: l.cluster, t: t}.class("buckets", "store", "")
}

// writeChecksummed returns a script that writes random data to a file, and its checksum to another.
func writeChecksummed(name string) string {
	return fmt.Sprintf("head -c 4M /dev/urandom >%[1]s; sha256sum %[1]s >%[1]s.sum; sync %[1]s %[1]s.sum .", name)
}

// s3 runs a script with the claim's credentials, once it has some. $object is the URL of an object without its name.
func (l *lostKubernetes) s3(t *testing.T, script string) {
	t.Helper()
	l.waitForField(t, "default", "obc/bucket", ".status.phase", "Bound")
	l.toolboxScript(t, tenants{cluster: l.cluster, t: t}.env("default", "bucket")+
		`try() { s3 -f --retry 40 --retry-delay 3 --retry-all-errors "$@"; }; object=$url/$BUCKET_NAME/`+"\n"+script)
}

func (l *lostKubernetes) write(t *testing.T, name string) {
	t.Helper()
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		l.runOnVolume(t, pvc, l.volumeNode("node1"), "sh", "-ec", writeChecksummed(name))
	}
	l.s3(t, writeChecksummed(name)+fmt.Sprintf("; for f in %[1]s %[1]s.sum; do try -X PUT -H Content-Type:a/b --data-binary @$f $object$f; done", name))
}

// volumeNode returns the present name of a node, or the kernel node if only that can mount volumes.
func (l *lostKubernetes) volumeNode(name string) string {
	if build.OtherCSI() {
		return kernelnode.Name
	}
	return name + l.suffix
}

// install leaves Kubernetes as the guide expects it before a restore.
func (l *lostKubernetes) install(t *testing.T) {
	t.Helper()
	noError(t, l.ceph.Install(stepContext(t)))
	noError(t, errors.Join(l.ceph.PrepareDriver(stepContext(t), "rbd"), l.ceph.PrepareDriver(stepContext(t), "cephfs")))
	l.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-operator", "--timeout=3m")
}

// facts returns what a restore must not change.
func (l *lostKubernetes) facts(t *testing.T) (placement, bucketKey string) {
	t.Helper()
	l.untilHealthy(t, kernelTimeout, l.ceph.OSDs)
	var dump struct {
		PGs []struct {
			PGID string
			Up   []int
		} `json:"pg_stats"`
	}
	noError(t, l.cephJSON(t.Context(), &dump, "pg", "ls"))
	noError(t, unless(len(dump.PGs) > 0, "there are no PGs"))
	return fmt.Sprint(dump.PGs), l.lab.MustKubectl(t, "-n", "default", "get", "secret/bucket", "-o", "jsonpath={.data}")
}

// backUp writes the backup name.age, and more data after it.
func (l *lostKubernetes) backUp(t *testing.T, name string) {
	t.Helper()
	l.placement, l.bucketKey = l.facts(t)
	begun := time.Now()
	l.sh.run(t, guide.Backup.Command(t, "--recipient", "ceph.age", name+".age"))
	measured(t, "backup/"+name, time.Since(begun))
	l.write(t, name)
}

// lose erases etcd. The kernel node stays off.
func (l *lostKubernetes) lose(t *testing.T) {
	t.Helper()
	if l.hasKernelNode {
		noError(t, kernelnode.PowerOff(t.Context(), l.lab.Name, kernelnode.Name))
	}
	noError(t, l.lab.Control.Reset(t.Context()))
	if l.suffix == "" {
		l.suffix = labcluster.RenamedSuffix
	} else {
		l.suffix = ""
	}
	l.install(t)
}

func (l *lostKubernetes) joinKernelNode(t *testing.T) *kernelCluster {
	t.Helper()
	open := kernelnode.Open
	if !l.hasKernelNode {
		open = func(lab, name string) (*guest.Guest, error) { return kernelnode.Join(t.Context(), lab, name) }
	}
	g, err := open(l.lab.Name, kernelnode.Name)
	noError(t, err)
	l.hasKernelNode = true
	return &kernelCluster{g: g}
}

func (l *lostKubernetes) bootKernelNode(t *testing.T) {
	t.Helper()
	_, err := kernelnode.PowerOn(t.Context(), l.lab.Name, kernelnode.Name, kernelnode.Boot{RenameDisks: true})
	noError(t, err)
}

// refuses checks that the command ends with one line, and changes nothing.
func (l *lostKubernetes) refuses(t *testing.T, line, pattern string) string {
	t.Helper()
	names := []string{"get", "-A", "-o", "name", "pv,pvc,sc,secrets,services,cephclusters,cephblockpools"}
	before := l.lab.MustKubectl(t, names...)
	out := l.sh.expect(t, line, 1, "(?m)^error: .*"+pattern+".*\n\\z")
	if after := l.lab.MustKubectl(t, names...); after != before {
		t.Errorf("%s has changed\n%sinto\n%s", line, before, after)
	}
	return out
}

// runUntil shows the output of a command, and kills the command once that has a text.
func (l *lostKubernetes) runUntil(t *testing.T, line, until string) string {
	t.Helper()
	begun := time.Now()
	cmd, out := l.sh.start(t, line)
	printed := 0
	testlab.Until(t, kernelTimeout, until, func(context.Context) error {
		text := out.String()
		if text[printed:] != "" {
			fmt.Printf("%.0fs %s", time.Since(begun).Seconds(), text[printed:])
		}
		printed = len(text)
		if strings.Contains("\n"+text, "\nerror:") && !strings.Contains(text, until) {
			t.FailNow()
		}
		return unless(strings.Contains(text, until), "not yet")
	})
	_, _ = cmd.Process.Kill(), cmd.Wait()
	return out.String()
}

// restore kills the plugin once it has printed interruptAt, runs it again, and returns the time until a pod has read the
// first volume. If refused is set, a quota refuses the PVC repairFile until then.
func (l *lostKubernetes) restore(t *testing.T, line, interruptAt string, refused bool, files ...string) time.Duration {
	t.Helper()
	begun := time.Now()
	end := "The cluster is restored"
	if refused {
		end = "PersistentVolumeClaim default/cephfs-pvc was not created"
	}
	for _, until := range []string{interruptAt, end} {
		l.runUntil(t, line, until)
	}
	check := "for f in " + strings.Join(files, " ") + "; do %s sha256sum -c $f.sum; done"
	noError(t, l.ceph.WaitReady(stepContext(t), "drivers.csi.ceph.io", ceph.Namespace+".rbd.csi.ceph.com"))
	noError(t, l.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
	l.runOnVolume(t, restoreBlock, "node2"+l.suffix, "sh", "-ec", "sha256sum -c first.sum; "+fmt.Sprintf(check, ""))
	took := time.Since(begun)
	if refused {
		l.createRefusedPVC(t, line)
	}

	l.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "app=rook-ceph-tools", "--grace-period=1") // it may have the old addresses
	l.runOnVolume(t, repairFile, "node2"+l.suffix, "sh", "-ec", fmt.Sprintf(check, ""))
	l.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-tools", "--timeout=3m")
	l.s3(t, fmt.Sprintf(check, "try -o $f $object$f; try -o $f.sum $object$f.sum;"))
	if placement, key := l.facts(t); placement != l.placement || key != l.bucketKey {
		t.Errorf("the bucket's key has changed (%t), or the PGs have moved from\n%s to\n%s", key != l.bucketKey, l.placement, placement)
	}
	if in, _, err := l.quorum(t.Context()); err != nil || len(in) != 3 {
		t.Errorf("the mons in quorum are %v: %v", in, err)
	}
	l.expect(t, "", "ceph osd tree", 0, "host node1"+l.suffix+" ")
	if volumes := strings.Fields(l.lab.MustKubectl(t, "get", "pv", "-o", "jsonpath={.items[*].status.phase}")); fmt.Sprint(volumes) != "[Bound Bound Bound]" {
		t.Errorf("the volumes are %v", volumes)
	}
	measured(t, "restore/until-healthy", time.Since(begun))
	return took
}

// createRefusedPVC checks that the volume of the refused PVC is reserved, lifts the quota, and runs the restore again.
func (l *lostKubernetes) createRefusedPVC(t *testing.T, line string) {
	t.Helper()
	l.sh.expect(t, line, 1, `(?s)default/cephfs-pvc was not created: .*exceeded quota.*error: 1 of the applications' objects`)
	phase := l.lab.MustKubectl(t, "get", "pv", "-o", `jsonpath={.items[?(@.spec.claimRef.name=="cephfs-pvc")].status.phase}`)
	if strings.TrimSpace(phase) != "Available" {
		t.Errorf("the volume that is reserved for the refused PVC has the phase %q, want Available", phase)
	}
	l.lab.MustKubectl(t, "-n", repairFile.Namespace, "delete", "quota", "one-pvc")
	l.sh.expect(t, line, 0, "The cluster is restored")
	l.volumeOf(t, repairFile)
}

func (l *lostKubernetes) withStores(t *testing.T) {
	l.backUp(t, "second")
	line := guide.Backup.Command(t, "restore ceph.age", "ceph.age", "second.age")
	l.refuses(t, line+" --confirm yes-really-restore", "exists, and a restore never replaces one")
	l.refuses(t, strings.Replace(line, "backup.key", "other.key", 1), "not encrypted for this key")
	file, err := os.ReadFile(l.sh.dir + "/second.age")
	noError(t, errors.Join(err, os.WriteFile(l.sh.dir+"/cut.age", file[:len(file)/2], 0o600)))
	l.refuses(t, strings.Replace(line, "second.age", "cut.age", 1), "is damaged")
	l.toolboxScript(t, "ceph auth rotate client.admin >/dev/null") // the backup's key is now outdated

	l.lose(t)
	l.refuses(t, line+" --confirm yes-really-restore", `no node has osd\.\d: add their nodes`)
	l.bootKernelNode(t)
	l.createExample(t, restoreBlock.Namespace, "pvc-rbd.yaml") // as a GitOps tool would
	l.lab.MustKubectl(t, "-n", repairFile.Namespace, "create", "quota", "one-pvc", "--hard=persistentvolumeclaims=1")
	l.waitForField(t, repairFile.Namespace, "quota/one-pvc", ".status.used.persistentvolumeclaims", "1")
	l.sh.expect(t, guide.Backup.Command(t, "restore cancel", "ceph.age", "second.age"), 0, "No restore is in progress")
	fmt.Print(l.refuses(t, line, "confirm it with --confirm yes-really-restore"))

	took := l.restore(t, line+" --confirm yes-really-restore", "[2/", true, "before", "second")
	measured(t, "restore/with-stores/to-old-data", took)
	measured(t, "restore/with-stores/times-a-new-cluster", took.Seconds()/l.firstVolume.Seconds())
	l.editWithHelm(t)
}

func (l *lostKubernetes) withoutStores(t *testing.T) {
	l.backUp(t, "third")
	l.lose(t)
	l.bootKernelNode(t)
	for _, node := range []string{"node1", "node2", "node3"} {
		l.lab.MustExec(t, node, "sh", "-c", "rm -rf /var/lib/rook/*")
	}
	l.refuses(t, guide.Backup.Command(t, "restore ceph.age", "ceph.age", "third.age")+" --confirm yes-really-restore", "add --rebuild-mons")
	line := guide.Backup.Command(t, "--rebuild-mons", "ceph.age", "third.age")
	took := l.restore(t, line+" --confirm yes-really-rebuild", "[2/", false, "before", "second", "third")
	measured(t, "restore/without-stores/to-old-data", took)
	measured(t, "restore/without-stores/times-a-new-cluster", took.Seconds()/l.firstVolume.Seconds())
}
