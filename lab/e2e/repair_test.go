//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// repairs is a cluster with two OSDs on hosts and one on a PVC.
type repairs struct{ diagnosis }

func (r repairs) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return r.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

// TestRepairs follows docs/operations/mons.md and repairs.md. Its steps depend on each other.
// It interrupts mons restore-quorum, and mons rebuild from a backup with two active MDS ranks, and reads block, file and S3 data back.
func TestRepairs(t *testing.T) {
	r := repairs{diagnosis{startWith(t, "e2erepair", testlab.Options{Nodes: 3}, "node1", "node2")}}
	if !r.preexisting {
		localVolumes(t, r.lab, "mons", "node1", "node2", "node3")
		r.lab.AddBlockVolume(t, "fast", "10Gi", "node3")
		r.ceph.OSDs = 3
		r.ceph.Patch = `{"spec":{"mgr":{"count":1},"storage":{"useAllNodes":false,"nodes":[{"name":"node1"},{"name":"node2"}],"storageClassDeviceSets":[{"name":"set","count":1,
			"volumeClaimTemplates":[{"metadata":{"name":"data"},"spec":{"storageClassName":"fast","volumeMode":"Block","accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"10Gi"}}}}]}]}}}`
	}
	r.up(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"fill", r.fill}, {"restore-quorum", r.restoreQuorum}, {"rebuild", r.rebuild},
		{"restore-deleted", r.restoreDeleted}, {"maintenance", r.maintenance}, {"volumes", r.volumes}, {"operator", r.operator},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t); r.readBack(t) }) {
			return
		}
	}
	t.Run("destroy", func(t *testing.T) {
		r.expect(t, "", "destroy-cluster --confirm yes-really-destroy-cluster", 1, "still has PersistentVolumes")
		r.patch(t, `{"spec":{"cleanupPolicy":{"allowUninstallWithVolumes":true}}}`)
		// As the repairs advise: cleanup keeps a store whose owner it cannot read.
		for _, node := range []string{"node1", "node2", "node3"} {
			r.lab.MustExec(t, node, "rm", "-rf", "/var/lib/rook/mon-a", "/var/lib/rook/mon-b", "/var/lib/rook/mon-c")
		}
		r.expect(t, "", "destroy-cluster --confirm yes-really-destroy-cluster", 1, "name the cluster by its fsid")
		destroy := "destroy-cluster " + strings.TrimSpace(r.kubectl(t, "get", "cephcluster", "-o", "jsonpath={.items[0].status.ceph.fsid}"))
		r.expect(t, "", destroy, 1, "confirm it with")
		fmt.Print(r.expect(t, "", destroy+" --confirm yes-really-destroy-cluster", 0, "is destroyed"))
		noError(t, r.unwiped(t, false))
	})
}

const repairUUID = "11111111-2222-3333-4444-555555555555"

var repairFile = ceph.PVC{Namespace: "default", Name: "cephfs-pvc"}

func (r repairs) fill(t *testing.T) {
	const pool = `{replicated: {size: 3}, parameters: {pg_num: "1", pg_autoscale_mode: "off"}}`
	r.lab.Apply(t, cephManifest("CephBlockPool", "images", pool)+cephManifest("CephObjectStore", "e2e-store", "{metadataPool: "+pool+", dataPool: "+pool+"}"))
	r.fileStorage(t)
	r.createExample(t, repairFile.Namespace, "pvc-cephfs.yaml")
	r.runOnVolume(t, repairFile, "node1", "sh", "-ec", "seq 200000 >data; sync data .")
	r.kubectl(t, "wait", "--for=condition=Ready", "--timeout=5m", "cephblockpool,cephobjectstore", "--all")
	r.toolboxScript(t, s3Prelude+`touch ca.crt; head -c 1M /dev/urandom >data; rbd import data images/data
echo access=a secret=s >keys; . ./keys; admin user create --uid=u --display-name=u --access-key=a --secret=s
s3 -X PUT $host/bucket; s3 -X PUT -H Content-Type:a/b --data-binary @data $host/bucket/data`)
	r.verify(t) // so that a later difference is due to a repair
}

// verify reads the image, the file and the S3 object, and writes again.
func (r repairs) verify(t *testing.T) {
	t.Helper()
	r.runOnVolume(t, repairFile, "node2", "sh", "-ec", "seq 200000 | cmp - data; date >>log; sync log")
	r.toolboxScript(t, s3Prelude+`rbd export images/data - | cmp - data
s3 --retry 20 --retry-delay 3 --retry-all-errors $host/bucket/data | cmp - data; s3 -X PUT $host/bucket-$(date +%s)`)
}

// damage runs a command in the directory of each mon, and restarts them.
func (r repairs) damage(t *testing.T, commands map[string]string) {
	t.Helper()
	var ids []string
	for id, command := range commands {
		ids = append(ids, id)
		r.kubectl(t, "exec", "deploy/rook-ceph-mon-"+id, "-c", "mon", "--", "sh", "-ec", "cd /var/lib/ceph/mon/ceph-"+id+"; "+command)
	}
	r.kubectl(t, "delete", "pod", "--grace-period=1", "-l", "mon in ("+strings.Join(ids, ",")+")")
}

// repair kills the plugin once it has printed interruptAt, and runs it again. The second run of restore-quorum also loses the operator's pod.
func (r repairs) repair(t *testing.T, line, confirm, interruptAt string, mons ...string) {
	t.Helper()
	testlab.Until(t, time.Minute, "the plugin asks for a confirmation", func(ctx context.Context) error {
		_, err := r.try(ctx, "", line, 1, "^error: .*confirm it with --confirm "+confirm+"\n$")
		return err
	})
	operator, err := r.operatorProcess(t.Context())
	noError(t, err)
	begun := time.Now()
	for _, until := range []string{interruptAt, "The old store of mon"} {
		cmd, out := (&replacements{cluster: r.cluster}).plugin(t, strings.Fields(line+" --confirm "+confirm)...)
		if until != interruptAt && strings.Contains(line, "restore-quorum") {
			testlab.Until(t, time.Minute, "the repair resumes", func(context.Context) error {
				return unless(strings.Contains(out.String(), "/4]"), "%s", out.String())
			})
			r.sameOperator(t, operator)
			r.kubectl(t, "delete", "pod", "-l", "app=rook-ceph-operator")
			r.kubectl(t, "rollout", "status", "deploy/rook-ceph-operator")
			operator, err = r.operatorProcess(t.Context())
			noError(t, err)
		}
		printed := 0
		testlab.Until(t, 2*stepTimeout, until, func(context.Context) error {
			text := out.String()
			fmt.Print(text[printed:])
			if printed = len(text); strings.Contains("\n"+text, "\nerror:") || strings.Contains(text, "no caps yet") {
				t.FailNow()
			}
			return unless(strings.Contains(text, until), "not yet")
		})
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if until == interruptAt {
			testlab.Until(t, time.Minute, "the status names the repair", func(ctx context.Context) error {
				_, err := r.try(ctx, "", "status", 0, "mons are being repaired")
				return err
			})
		}
	}
	measured(t, line, time.Since(begun))
	testlab.Until(t, stepTimeout, "there are three mons again", func(ctx context.Context) error {
		in, _, err := r.quorum(ctx)
		return errors.Join(err, unless(slices.Equal(in, mons), "%v", in), r.ready(ctx))
	})
	r.sameOperator(t, operator)
	r.kubectl(t, "exec", "deploy/rook-ceph-mon-"+mons[0], "-c", "mon", "--", "sh", "-ec", "ls /var/lib/ceph/mon/*/backup-*/store.db/CURRENT")
	if strings.Contains(line, "rebuild") {
		r.restartDrivers(t, "nodeplugin", "ctrlplugin")
	}
	r.verify(t)
}

func (r repairs) sameOperator(t *testing.T, before process) {
	t.Helper()
	if now, err := r.operatorProcess(t.Context()); err != nil || now.pid != before.pid {
		t.Errorf("the operator has restarted: %v", err)
	}
}

// restoreQuorum keeps a mon on a host, and gets new ones on PVCs.
func (r repairs) restoreQuorum(t *testing.T) {
	r.expect(t, "", "mons restore-quorum b --confirm yes-really-restore", 1, "^error: the mons have quorum")
	// Otherwise the edits of this step and the next would move the mons that the repairs keep.
	r.patch(t, `{"metadata":{"annotations":{"castellan.ceph.io/pause-rollout":"true"}}}`)
	r.patch(t, `{"spec":{"mon":{"volumeClaimTemplate":{"spec":{"storageClassName":"mons","resources":{"requests":{"storage":"5Gi"}}}}}}}`)
	r.damage(t, map[string]string{"a": "echo bad >store.db/CURRENT", "c": "echo bad >store.db/CURRENT"})
	r.repair(t, "mons restore-quorum b", "yes-really-restore", "[2/4]", "b", "d", "e")
}

// A test key from age-keygen.
const (
	restoreIdentity  = "AGE-SECRET-KEY-16Z8DUEQDNZSG26D8R2PHEGPUYNPFVXE3KLGJKV2VALFL3RYPGSLSMS0AEX"
	restoreRecipient = "age1vsngdfpwf7yyuvnh20m0vy3m0f4wus8ye2zuayv89pyl2tqg6ecqj83nzh"
)

// rebuild keeps a mon on a PVC, and uses a backup.
func (r repairs) rebuild(t *testing.T) {
	r.spreadRanks(t)
	r.toolboxScript(t, `ceph auth get-or-create client.manual mon 'allow command "osd dump"' >/tmp/manual
ceph config set osd osd_max_scrubs 7; ceph config-key set manual kept`)
	file, key := filepath.Join(t.TempDir(), "backup.age"), filepath.Join(t.TempDir(), "key.txt")
	noError(t, os.WriteFile(key, []byte(restoreIdentity), 0o600))
	r.expect(t, "", "backup "+file+" --recipient "+restoreRecipient, 0, "")
	// Only the journals of the two ranks have these.
	r.runOnVolume(t, repairFile, "node1", "sh", "-ec", "mkdir late; for i in $(seq 50); do echo $i >late/$i; done; sync late/* late")
	r.toolboxScript(t, "ceph fs subvolume create myfs late")
	keys := r.keys(t)
	r.patch(t, `{"spec":{"mon":{"volumeClaimTemplate":null}}}`)
	r.damage(t, map[string]string{"b": "rm -r store.db", "d": "echo bad >store.db/CURRENT", "e": "echo bad >store.db/CURRENT"})
	r.repair(t, "mons rebuild d --backup "+file+" --identity "+key, "yes-really-rebuild", "copying the maps", "d", "f", "g")
	for name, key := range r.keys(t) {
		if strings.Contains(name, "csi") && keys[name] != key {
			t.Errorf("the key %s has changed", name)
		}
	}
	r.kubectl(t, "wait", "--for=condition=Ready", "--timeout=2m", "cephfs,cephblockpool,cephobjectstore", "--all")
	fmt.Print(r.expect(t, "", "ceph status", 0, "3 up"))
	r.toolboxScript(t, `ceph -n client.manual -k /tmp/manual osd dump >/dev/null
echo $(ceph config get osd osd_max_scrubs) $(ceph config-key get manual); ceph fs subvolume ls myfs; ceph fs get myfs`, "7 kept", `"late"`, "in\t0,1\n", "stopped\t2\n")
	// A rank that Ceph had recreated would hand out the inode numbers of the old files again.
	r.runOnVolume(t, repairFile, "node2", "sh", "-ec", `mkdir new; for i in $(seq 200); do echo new >new/$i; done; sync new/*
for i in $(seq 50); do test $(cat late/$i) = $i; done; test -z "$(find . -printf '%i\n' | sort | uniq -d)"`)
	r.setRanks(t, 3)
	r.toolboxScript(t, `for rank in 0 1 2; do test "$(ceph tell mds.myfs:$rank damage ls)" = "[]"; done`)
}

func (r repairs) setRanks(t *testing.T, n int) {
	t.Helper()
	r.kubectl(t, "patch", "cephfs/myfs", "--type=merge", "-p", fmt.Sprintf(`{"spec":{"metadataServer":{"activeCount":%d,"activeStandby":false}}}`, n))
	testlab.Until(t, stepTimeout, fmt.Sprint(n, " ranks are active"), func(ctx context.Context) error {
		_, err := r.try(ctx, "", "ceph mds stat", 0, fmt.Sprintf(`myfs:%d \{(\d=[\w-]+=up:active,?){%[1]d}\}`, n))
		return err
	})
}

// spreadRanks leaves the filesystem with the volume on rank 1, the rest on rank 0, and a stopped rank 2.
func (r repairs) spreadRanks(t *testing.T) {
	r.setRanks(t, 3)
	r.setRanks(t, 2)
	handle := r.volumeOf(t, repairFile).VolumeHandle
	subvolume := "csi-vol-" + handle[len(handle)-36:]
	r.toolboxScript(t, "ceph fs subvolume pin myfs "+subvolume+" export 1 csi")
	testlab.Until(t, time.Minute, "rank 1 has the volume", func(ctx context.Context) error {
		_, err := r.try(ctx, "", "ceph tell mds.myfs:1 get subtrees", 0, subvolume)
		return err
	})
}

func (r repairs) restoreDeleted(t *testing.T) {
	owners := []string{"get", "deployments,secrets", "-o", `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.ownerReferences[?(@.kind=="CephCluster")].name}{"\n"}{end}`}
	before := r.kubectl(t, owners...)
	r.expect(t, "", "restore-deleted cephclusters rook-ceph --confirm yes", 1, "no CephCluster rook-ceph is being deleted")
	r.kubectl(t, "delete", "--wait=false", "cephcluster/rook-ceph", "cephfs/myfs", "cephblockpool/images")
	fmt.Print(r.expect(t, "", "restore-deleted --confirm yes cephblockpools", 0, "(?s)images is restored.*Still being deleted"))
	fmt.Print(r.expect(t, "", "restore-deleted --confirm yes", 0, "(?s)CephCluster rook-ceph is restored.*myfs is restored"))
	testlab.Until(t, stepTimeout, "the cluster is Ready", r.ready)
	r.kubectl(t, "wait", "--for=condition=Ready", "--timeout=2m", "cephfs,cephblockpool", "--all")
	if after := r.kubectl(t, owners...); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

func (r repairs) maintenance(t *testing.T) {
	fmt.Print(r.expect(t, "", "maintenance start osd.1", 0, "is in maintenance"))
	r.kubectl(t, "exec", "deploy/rook-ceph-osd-1-maintenance", "--", "ceph-objectstore-tool", "--no-mon-config", "--data-path", "/var/lib/ceph/osd/ceph-1", "--op", "list-pgs")
	r.expect(t, "", "maintenance start osd.2", 1, "may interrupt I/O")
	r.expect(t, "", "maintenance stop rook-ceph-osd-1 -o json", 0, `"message": "rook-ceph-osd-1 is starting"`)
	r.kubectl(t, "rollout", "status", "deploy/rook-ceph-osd-1")
}

// volumes makes a clone, and a subvolume that Kubernetes has forgotten, as ceph-csi does.
func (r repairs) volumes(t *testing.T) {
	r.toolboxScript(t, "u="+repairUUID+`; j="rados -p myfs-metadata -N csi setomapval"
ceph fs subvolume create myfs csi-vol-$u --group_name csi; ceph fs subvolume snapshot create myfs csi-vol-$u csi-snap-$u csi
$j csi.volume.$u csi.volname pvc-1; $j csi.volume.$u csi.imagename csi-vol-$u; $j csi.volumes.default csi.volume.pvc-1 $u
$j csi.snap.$u csi.snapname snapshot-1; $j csi.snap.$u csi.imagename csi-snap-$u; $j csi.snap.$u csi.source csi-vol-$u
clone() { rbd snap create $1@s; rbd clone --rbd-default-clone-format=2 $1@s $2; rbd snap rm $1@s; }
rbd namespace create images/n; clone images/data images/n/copy-temp; clone images/n/copy-temp images/n/copy`)
	subvolume := "csi-vol-" + repairUUID
	fmt.Print(r.expect(t, "", "subvolume ls", 0, repairUUID+" +csi +stale-with-snapshot"))
	used := "csi-vol-" + r.volumeOf(t, repairFile).VolumeHandle[len(r.volumeOf(t, repairFile).VolumeHandle)-36:]
	r.expect(t, "", "subvolume delete myfs "+used+" --confirm yes-really-delete", 1, "is used by PersistentVolume")
	r.expect(t, "", "subvolume delete myfs "+subvolume+" --confirm yes-really-delete", 0, "is deleted")
	r.expect(t, "", "subvolume ls --stale -o json", 0, `\[\]`)
	r.expect(t, "", "cephfs-snap ls --orphaned", 0, repairUUID+" +orphaned")
	r.expect(t, "", "cephfs-snap delete "+subvolume+" csi-snap-"+repairUUID+" --confirm yes-really-delete", 0, "is deleted")
	r.toolboxScript(t, `j="rados -p myfs-metadata -N csi"; { $j ls; $j listomapkeys csi.volumes.default; } >/tmp/journal
if grep -e `+repairUUID+` -e 'pvc-1$' /tmp/journal; then exit 1; fi`)

	r.lab.Apply(t, `
apiVersion: v1
kind: PersistentVolume
metadata: {name: copy}
spec:
  {accessModes: [ReadWriteOnce], capacity: {storage: 1Mi}, csi: {driver: rbd.csi.ceph.com, volumeHandle: copy, volumeAttributes: {clusterID: rook-ceph, pool: images, radosNamespace: "n", imageName: copy}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: copy, namespace: default}
spec: {accessModes: [ReadWriteOnce], storageClassName: "", volumeName: copy, resources: {requests: {storage: 1Mi}}}`)
	r.waitForField(t, "default", "pvc/copy", ".status.phase", "Bound")
	fmt.Print(r.expect(t, "", "flatten-rbd-pvc copy", 0, "is flat"))
	r.expect(t, "", "flatten-rbd-pvc copy", 1, "not a clone")
	r.expect(t, "", "rbd ls", 0, "images +data +-\nimages +copy +n\n$")
	r.toolboxScript(t, "rbd export images/n/copy - | cmp - /tmp/s3/data")
}

func (r repairs) operator(t *testing.T) {
	r.expect(t, "", "mons", 0, `^[\d.:]+,[\d.:]+,[\d.:]+\n$`)
	r.expect(t, "", "rook version", 0, `operator: \S`)
	r.expect(t, "", "rook status all --json", 0, `"kind": "CephFilesystem"`)
	r.expect(t, "", "rook purge-osd 0,1 --force", 1, "osd.0 is running")
	r.expect(t, "", "__complete maintenance start r", 0, "rook-ceph-osd-2")
	r.expect(t, "", "operator logs --tail 1", 0, "^.+\n$")
	r.expect(t, "", "operator set ROOK_LOG_LEVEL INFO", 0, "is \"INFO\"")
	r.expect(t, "", "operator restart", 0, "is restarting")
	r.kubectl(t, "rollout", "status", "deploy/rook-ceph-operator")
}
