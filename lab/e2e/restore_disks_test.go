//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// unrecorded is a PVC whose image lacks its name, as if an older driver had created it.
var unrecorded = ceph.PVC{Namespace: "default", Name: "old-pvc"}

// withoutBackup is a cluster on the host network, with a mon and an OSD on each of three nodes.
type withoutBackup struct {
	*lostKubernetes
	fsid string
	// sources are the volumes as the provisioner has created them.
	sources map[ceph.PVC]*corev1.CSIPersistentVolumeSource
	// files are the names of the data that has been written.
	files []string
}

// TestRestoreWithoutBackup follows docs/operations/restore-without-backup.md. Its steps depend on each other. With CSI_IMAGE,
// the real ceph-csi creates the volumes, and mounts them on the kernel node.
func TestRestoreWithoutBackup(t *testing.T) {
	l := &withoutBackup{lostKubernetes: &lostKubernetes{diagnosis: diagnosis{start(t, "e2enobackup", 3)}}}
	l.ceph.Config = slowOSDConfig
	l.ceph.Patch = `{"spec":{` + diskClusterSpec + `}}`
	l.sh = l.terminal(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"create", l.create},
		{"the same manifests", l.sameManifests},
		{"without the mons' stores", l.rebuild},
		{"an encrypted OSD is added", l.addEncryptedOSD},
		{"a second cluster, a missing node and an abort", l.secondCluster},
		{"afterwards", l.afterwards},
	} {
		if !t.Run(step.name, func(t *testing.T) { l.ceph.Out = lineWriter{t}; step.run(t) }) {
			return
		}
	}
}

const diskClusterSpec = `"mgr":{"count":1},"network":{"provider":"host"}`

// applyManifests applies everything at once, as a GitOps tool does.
func (l *withoutBackup) applyManifests(t *testing.T) {
	t.Helper()
	noError(t, l.ceph.Create(stepContext(t)))
	noError(t, errors.Join(l.ceph.ApplyStorage(stepContext(t), rbdDriver, "pool.yaml"), l.ceph.ApplyStorage(stepContext(t), cephfsDriver, "filesystem.yaml")))
	l.applyBucket(t)
}

func (l *withoutBackup) applyPVCs(t *testing.T) {
	t.Helper()
	l.createExample(t, restoreBlock.Namespace, "pvc-rbd.yaml")
	l.createExample(t, repairFile.Namespace, "pvc-cephfs.yaml")
	l.createExample(t, unrecorded.Namespace, "pvc-rbd.yaml", restoreBlock.Name, unrecorded.Name)
}

func (l *withoutBackup) create(t *testing.T) {
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	l.applyManifests(t)
	if build.OtherCSI() {
		l.joinKernelNode(t)
		(&moveLab{cluster: l.cluster}).driverVersion(t)
	}
	noError(t, l.ceph.WaitReady(stepContext(t), "cephfilesystemsubvolumegroups.ceph.rook.io", "myfs-csi"))
	l.applyPVCs(t)

	l.sources = map[ceph.PVC]*corev1.CSIPersistentVolumeSource{}
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile, unrecorded} {
		l.sources[pvc] = l.volumeOf(t, pvc)
	}
	l.createSnapshot(t, restoreBlock, rbdDriver)
	l.createSnapshot(t, repairFile, cephfsDriver)
	l.awaitToolbox(t)
	l.fsid = strings.TrimSpace(l.toolboxScript(t, "ceph fsid"))
	l.checkRecords(t)
	l.toolboxScript(t, "rbd image-meta remove replicapool/"+l.sources[unrecorded].VolumeAttributes["imageName"]+" csi.storage.k8s.io/pvc/name")

	l.runOnVolume(t, unrecorded, l.volumeNode("node1"), "sh", "-ec", writeChecksummed("old"))
	l.writeMore(t, "first")
}

// recordsScript prints the keys of the journal's entries and of the metadata of a volume and a snapshot of each driver. It
// takes the UUIDs of the image and the subvolume.
const recordsScript = `show() { what=$1; shift; echo "$what:" $("$@" | grep -oE '^ *"?csi[.][^ "]+' | tr -d '" ' | LC_ALL=C sort); }
image=csi-vol-%[1]s subvolume=csi-vol-%[2]s
snapshot=$(rbd ls replicapool | grep csi-snap-)
show "image entry" rados -p replicapool listomapkeys csi.volume.%[1]s
show "image" rbd image-meta list replicapool/$image
show "image snapshot entry" rados -p replicapool listomapkeys csi.snap.${snapshot#csi-snap-}
show "image snapshot" rbd image-meta list replicapool/$snapshot
snapshot=$(ceph fs subvolume snapshot ls myfs $subvolume csi | grep -o 'csi-snap-[^"]*')
show "subvolume entry" rados -p myfs-metadata -N csi listomapkeys csi.volume.%[2]s
show "subvolume" ceph fs subvolume metadata ls myfs $subvolume csi
show "subvolume snapshot entry" rados -p myfs-metadata -N csi listomapkeys csi.snap.${snapshot#csi-snap-}
show "subvolume snapshot" ceph fs subvolume snapshot metadata ls myfs $subvolume $snapshot csi
`

// driverRecords is what ceph-csi v3.17.0 writes with the operator's default settings. A * stands for csi.storage.k8s.io.
const driverRecords = `image entry: csi.imageid csi.imagename csi.volname csi.volume.owner
image: csi.ceph.com/mounter */pv/name */pvc/name */pvc/namespace
image snapshot entry: csi.imageid csi.imagename csi.snapname csi.source csi.volume.owner
image snapshot: */volumesnapshot/name */volumesnapshot/namespace */volumesnapshotcontent/name
subvolume entry: csi.imagename csi.volname csi.volume.owner
subvolume: */pv/name */pvc/name */pvc/namespace
subvolume snapshot entry: csi.imagename csi.snapname csi.source
subvolume snapshot: */volumesnapshot/name */volumesnapshot/namespace */volumesnapshotcontent/name
`

// checkRecords holds the stand-in and the real driver to the same records.
func (l *withoutBackup) checkRecords(t *testing.T) {
	t.Helper()
	uuid := func(pvc ceph.PVC) string {
		handle := l.sources[pvc].VolumeHandle
		return handle[len(handle)-36:]
	}
	got := l.toolboxScript(t, fmt.Sprintf(recordsScript, uuid(restoreBlock), uuid(repairFile)))
	if diff := cmp.Diff(driverRecords, strings.ReplaceAll(got, "csi.storage.k8s.io", "*")); diff != "" {
		t.Errorf("the driver's records (-want +got):\n%s", diff)
	}
}

// awaitToolbox restarts the toolbox, which may have the addresses or keys of an earlier cluster.
func (l *withoutBackup) awaitToolbox(t *testing.T) {
	t.Helper()
	l.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "app=rook-ceph-tools", "--grace-period=1")
	l.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-tools", "--timeout=3m")
}

func (l *withoutBackup) writeMore(t *testing.T, name string) {
	t.Helper()
	l.write(t, name)
	l.files = append(l.files, name)
	l.placement, l.bucketKey = l.facts(t)
}

// readBlock checks the data of the first volume.
func (l *withoutBackup) readBlock(t *testing.T) {
	t.Helper()
	l.runOnVolume(t, restoreBlock, l.volumeNode("node2"), "sh", "-ec", l.checkFiles(""))
}

// checkFiles returns a script that runs fetch for each file $f, and compares its checksum.
func (l *withoutBackup) checkFiles(fetch string) string {
	return "for f in " + strings.Join(l.files, " ") + "; do " + fetch + " sha256sum -c $f.sum; done"
}

// checkRestored checks all data, and that the volumes are as the provisioner has created them.
func (l *withoutBackup) checkRestored(t *testing.T) {
	t.Helper()
	l.runOnVolume(t, repairFile, l.volumeNode("node2"), "sh", "-ec", l.checkFiles(""))
	l.runOnVolume(t, unrecorded, l.volumeNode("node2"), "sha256sum", "-c", "old.sum")
	l.awaitToolbox(t)
	l.s3(t, l.checkFiles("try -o $f $object$f; try -o $f.sum $object$f.sum;"))

	for pvc, want := range l.sources {
		maps.DeleteFunc(want.VolumeAttributes, func(key, _ string) bool { return key == "storage.kubernetes.io/csiProvisionerIdentity" })
		got := l.volumeOf(t, pvc)
		if want.VolumeAttributes["pool"] == "" {
			delete(got.VolumeAttributes, "pool")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the volume of %s (-provisioned +restored):\n%s", pvc.Name, diff)
		}
	}

	// Nothing was provisioned, no data has moved, and the claim has its old key.
	l.toolboxScript(t, "echo $(ceph fsid) $(rbd ls replicapool | grep -c csi-vol-) $(ceph fs subvolume ls myfs csi | grep -c csi-vol-).", l.fsid+" 2 1.")
	if placement, key := l.facts(t); placement != l.placement || key != l.bucketKey {
		t.Errorf("the bucket's key has changed (%t), or the PGs have moved from\n%s to\n%s", key != l.bucketKey, l.placement, placement)
	}
	if in, _, err := l.quorum(t.Context()); err != nil || len(in) != 3 {
		t.Errorf("the mons in quorum are %v: %v", in, err)
	}
}

// awaitRefusal waits until the operator has found the stores, and checks that it starts nothing.
func (l *withoutBackup) awaitRefusal(t *testing.T) {
	t.Helper()
	advice := `(?s)mon stores of Ceph cluster ` + l.fsid + `: mon \w on node.*OSDs were on the disks of node1.*rook-ceph restore.*start-empty=`
	l.why(t, "cluster", advice)
	l.sh.expect(t, guide.FromDisks.Command(t, "why cluster"), 0, advice)

	made := l.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "secrets,deployments", "-o", "name")
	if strings.Contains(made, "rook-ceph-mon") {
		t.Fatalf("a new cluster is being bootstrapped:\n%s", made)
	}
}

// attachFlag names the owner of the volume without a record.
func (l *withoutBackup) attachFlag() string {
	return " --attach " + l.sources[unrecorded].VolumeAttributes["imageName"] + "=" + unrecorded.Namespace + "/" + unrecorded.Name
}

func (l *withoutBackup) sameManifests(t *testing.T) {
	l.toolboxScript(t, "ceph auth rotate client.admin >/dev/null") // no keyring on a node has this key
	l.lose(t)
	if l.hasKernelNode {
		l.bootKernelNode(t)
	}
	applied := time.Now()
	l.applyManifests(t)
	l.applyPVCs(t)
	l.awaitRefusal(t)
	measured(t, "restore-without-backup/manifests-to-advice", time.Since(applied))

	line := guide.FromDisks.Command(t, "rook-ceph restore")
	fmt.Print(l.refuses(t, line, "confirm it with --confirm yes-really-restore"))
	begun := time.Now()
	fmt.Print(l.sh.expect(t, line+" --confirm yes-really-restore", 0, `(?s)attach +default/rbd-pvc.*hold +default/old-pvc.*The cluster is restored`))
	measured(t, "restore-without-backup/command", time.Since(begun))
	l.readBlock(t)
	measured(t, "restore-without-backup/command-to-first-volume", time.Since(begun))

	// The drivers are at work by now, and have left the held PVC alone.
	l.waitForField(t, unrecorded.Namespace, "pvc/"+unrecorded.Name, ".status.phase", "Pending")
	attach := guide.FromDisks.Command(t, "--attach", "csi-vol-cf636f23-deb5-5d3d-9656-37afcd676a0a", l.sources[unrecorded].VolumeAttributes["imageName"])
	fmt.Print(l.sh.expect(t, attach+" --confirm yes-really-restore", 0, `attach +default/old-pvc`))
	l.checkRestored(t)
	l.searchSecrets(t)
	l.writeMore(t, "second")
}

// rebuild also applies the PVCs only after the restore.
func (l *withoutBackup) rebuild(t *testing.T) {
	l.lose(t)
	if l.hasKernelNode {
		l.bootKernelNode(t)
	}
	l.onNodes(t, "mkdir /var/lib/rook/hidden; mv /var/lib/rook/mon-* /var/lib/rook/hidden")

	// Without stores, nothing keeps a new cluster from starting. It leaves the disks alone.
	l.applyManifests(t)
	l.why(t, "cluster", `(?s)`+l.fsid+`.*restore --fsid`)
	line := guide.FromDisks.Command(t, "--rebuild-mons", "FSID", l.fsid) + l.attachFlag() + " --confirm yes-really-replace-cluster"
	l.refuses(t, strings.Replace(line, " --rebuild-mons", "", 1), "add --rebuild-mons")

	begun := time.Now()
	out := l.runUntil(t, line, "The cluster is restored")
	if !regexp.MustCompile(`reserve +default/rbd-pvc`).MatchString(out) {
		t.Error("want the volume to be reserved")
	}
	l.applyPVCs(t)
	l.readBlock(t)
	measured(t, "restore-without-backup/rebuild-to-first-volume", time.Since(begun))
	l.checkRestored(t)
	l.writeMore(t, "third")

	// From now on, the nodes have outdated stores of this cluster, and the stores of another.
	l.onNodes(t, "cd /var/lib/rook; for old in hidden/*; do test -e ${old#*/} || mv $old .; done")
}

func (l *withoutBackup) onNodes(t *testing.T, script string) {
	t.Helper()
	for _, node := range []string{"node1", "node2", "node3"} {
		l.lab.MustExec(t, node, "sh", "-ec", script)
	}
}

func (l *withoutBackup) addEncryptedOSD(t *testing.T) {
	l.joinKernelNode(t).plugBlank(t, plainA)
	l.useEncryptedOSD(t)
	l.patch(t, l.ceph.Patch)
	l.ceph.OSDs++
	l.placement, l.bucketKey = l.facts(t)
}

// useEncryptedOSD sets the manifest for the nodes' present names.
func (l *withoutBackup) useEncryptedOSD(t *testing.T) {
	t.Helper()
	l.ceph.Patch = fmt.Sprintf(`{"spec":{%s,%s,"storage":{"useAllNodes":false,"nodes":[{"name":"node1%[3]s"},{"name":"node2%[3]s"},{"name":"node3%[3]s"},
		{"name":%[4]q,"config":{"encryptedDevice":"true"}}]}}}`, diskClusterSpec, slowOSDSpec, l.suffix, kernelnode.Name)
}

func (l *withoutBackup) secondCluster(t *testing.T) {
	l.lose(t)
	l.useEncryptedOSD(t)
	l.applyManifests(t)
	l.applyPVCs(t)
	l.why(t, "cluster", "mon stores of Ceph cluster "+l.fsid)
	l.sh.run(t, guide.FromDisks.Command(t, "start-empty"))
	testlab.Until(t, stepTimeout, "the second cluster has three mons", func(ctx context.Context) error {
		s, err := l.state(ctx)
		return errors.Join(err, unless(s.Status.Mon.InQuorum == 3, "%s", s.Status.Message))
	})

	l.sh.expect(t, guide.FromDisks.Command(t, "rook-ceph restore"), 1, "has started another cluster.* add --fsid: .*"+l.fsid)
	line := guide.FromDisks.Command(t, "restore --fsid", "FSID", l.fsid) + l.attachFlag() + " --confirm yes-really-replace-cluster"
	l.sh.expect(t, line, 1, `no node has osd\.3: add their nodes`)
	l.bootKernelNode(t)

	stores := l.storeNames(t)
	l.runUntil(t, line, "[2/")
	l.sh.expect(t, guide.FromDisks.Command(t, "--abort"), 0, "The restore is aborted")
	l.why(t, "cluster", "mon stores of Ceph cluster "+l.fsid)
	if out := l.runUntil(t, line, "finding the volumes"); !strings.Contains(out, "Older:") {
		t.Error("want the plan to name the outdated stores")
	}
	l.runUntil(t, line, "The cluster is restored")

	l.readBlock(t)
	l.checkRestored(t)
	if now := l.storeNames(t); slices.ContainsFunc(stores, func(s string) bool { return !slices.Contains(now, s) }) {
		t.Errorf("of the stores %v, only %v are left", stores, now)
	}
}

// storeNames returns the mons' stores on all nodes.
func (l *withoutBackup) storeNames(t *testing.T) (all []string) {
	t.Helper()
	for _, node := range []string{"node1", "node2", "node3"} {
		for store := range strings.FieldsSeq(l.lab.MustExec(t, node, "sh", "-ec", "ls -d /var/lib/rook/mon-*/data/store.db")) {
			all = append(all, node+":"+store)
		}
	}
	return all
}

// afterwards checks that the driver takes a restored volume for its own.
func (l *withoutBackup) afterwards(t *testing.T) {
	l.sh.run(t, guide.FromDisks.Command(t, "persistentVolumeReclaimPolicy"))
	l.lab.MustKubectl(t, "-n", unrecorded.Namespace, "delete", "pods", "--all")
	l.lab.MustKubectl(t, "-n", unrecorded.Namespace, "delete", "pvc", unrecorded.Name, "--timeout="+stepTimeout.String())
	l.awaitOutput(t, "rbd ls replicapool | grep -c csi-vol-", "^1\n")
	l.createPVCIn(t, "default", "pvc-rbd-clone.yaml")
}
