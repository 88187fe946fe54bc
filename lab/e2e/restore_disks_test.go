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

// The PVCs with a history. Each has a file that is named after it.
var (
	// unrecorded has an image that lacks its name, as if Rook's driver had created it.
	unrecorded = ceph.PVC{Namespace: "legacy", Name: "old-pvc"}
	// recreated has had another volume before, which was retained.
	recreated = ceph.PVC{Namespace: "wiki", Name: "data"}
	// populated has a volume that was created for the PVC of a populator.
	populated = ceph.PVC{Namespace: "shop", Name: "db"}

	withHistory = []ceph.PVC{unrecorded, recreated, populated}
)

// withoutBackup is a cluster on the host network, with a mon and an OSD on each of three nodes.
type withoutBackup struct {
	*lostKubernetes
	// fsid and sources, the volumes as the provisioner has created them, only check the results. No command gets them.
	fsid    string
	sources map[ceph.PVC]*corev1.CSIPersistentVolumeSource
	// files are the names of the data that has been written.
	files []string
}

// TestRestoreWithoutBackup follows docs/operations/restore-without-backup.md. Its steps depend on each other. With CSI_IMAGE,
// the real ceph-csi creates the volumes, and mounts them on the kernel node.
// After etcd is erased, the same manifests must start no new cluster, and restore must bring back block, file and S3 data with only what
// the commands print. A second restore follows cluster stop, without the mons' stores, and meets a second cluster, outdated stores, a
// missing node, an encrypted OSD, interruptions and an abort. It needs a lab of its own.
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
		{"generateOMapInfo", l.generateOMapInfo},
		{"stopped, and without the mons' stores", l.rebuild},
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

// applyPVCs applies the PVCs of the namespace default, and those that are named.
func (l *withoutBackup) applyPVCs(t *testing.T, more ...ceph.PVC) {
	t.Helper()
	l.createExample(t, restoreBlock.Namespace, "pvc-rbd.yaml")
	l.createExample(t, repairFile.Namespace, "pvc-cephfs.yaml")
	l.applyBlockPVCs(t, more...)
}

func (l *withoutBackup) applyBlockPVCs(t *testing.T, pvcs ...ceph.PVC) {
	t.Helper()
	for _, pvc := range pvcs {
		l.lab.Apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: "+pvc.Namespace+"}}")
		l.createExample(t, pvc.Namespace, "pvc-rbd.yaml", restoreBlock.Name, pvc.Name)
	}
}

// deletePVC deletes a PVC that has the policy Retain, and returns the name of its PersistentVolume.
func (l *withoutBackup) deletePVC(t *testing.T, pvc ceph.PVC) string {
	t.Helper()
	pv, err := l.ceph.WaitBound(stepContext(t), pvc)
	noError(t, err)
	l.lab.MustKubectl(t, "patch", "pv", pv.Name, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
	l.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pods", "--all")
	l.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pvc", pvc.Name, "--timeout="+stepTimeout.String())
	l.waitForField(t, "", "pv/"+pv.Name, ".status.phase", "Released")
	return pv.Name
}

// orphan deletes a PVC and its PersistentVolume, and keeps the data.
func (l *withoutBackup) orphan(t *testing.T, pvc ceph.PVC) {
	t.Helper()
	l.lab.MustKubectl(t, "delete", "pv", l.deletePVC(t, pvc), "--timeout="+stepTimeout.String())
}

// makeHistory creates the PVCs withHistory as years of use would have.
func (l *withoutBackup) makeHistory(t *testing.T) {
	t.Helper()
	prime := ceph.PVC{Namespace: populated.Namespace, Name: "vs-prime-0c1f6f0e-41b7-4f0c-8f5e-3d2a9c7b6e11"}
	l.applyBlockPVCs(t, recreated, unrecorded, prime)
	write := func(pvc ceph.PVC, file string) {
		l.runOnVolume(t, pvc, l.volumeNode("node1"), "sh", "-ec", writeChecksummed(file))
	}

	write(recreated, "discarded")
	l.orphan(t, recreated)
	discardedAt := time.Now()

	write(unrecorded, unrecorded.Name)
	l.toolboxScript(t, "rbd image-meta remove replicapool/"+l.volumeOf(t, unrecorded).VolumeAttributes["imageName"]+" csi.storage.k8s.io/pvc/name")

	// A populator fills the volume of a PVC of its own, and then binds that volume to the user's PVC.
	write(prime, populated.Name)
	pv := l.deletePVC(t, prime)
	l.lab.MustKubectl(t, "patch", "pv", pv, "-p", `{"spec":{"claimRef":{"name":"`+populated.Name+`","uid":null,"resourceVersion":null}}}`)
	l.applyBlockPVCs(t, populated)

	time.Sleep(time.Until(discardedAt.Add(time.Minute))) // the lists show minutes
	l.applyBlockPVCs(t, recreated)
	write(recreated, recreated.Name)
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

	l.volumeOf(t, restoreBlock)
	l.volumeOf(t, repairFile)
	l.createSnapshot(t, restoreBlock, rbdDriver)
	l.createSnapshot(t, repairFile, cephfsDriver)
	l.awaitToolbox(t)
	l.makeHistory(t)

	l.fsid = strings.TrimSpace(l.toolboxScript(t, "ceph fsid"))
	l.sources = map[ceph.PVC]*corev1.CSIPersistentVolumeSource{}
	for _, pvc := range append([]ceph.PVC{restoreBlock, repairFile}, withHistory...) {
		l.sources[pvc] = l.volumeOf(t, pvc)
	}
	l.checkRecords(t)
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
	for _, pvc := range withHistory {
		l.runOnVolume(t, pvc, l.volumeNode("node2"), "sha256sum", "-c", pvc.Name+".sum")
	}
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
	l.toolboxScript(t, "echo $(ceph fsid) $(rbd ls replicapool | grep -c csi-vol-) $(ceph fs subvolume ls myfs csi | grep -c csi-vol-).", l.fsid+" 5 1.")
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

// unclaimedRow is a volume or bucket in the output of restore or volume ls.
type unclaimedRow struct{ claim, written, stored string }

const shownTime = `(?:-|\d{4}-\d\d-\d\d \d\d:\d\d)`

var (
	undecidedRow = regexp.MustCompile(`(?m)^undecided +(\S+) +\S+ \w*B +` + shownTime + ` +(` + shownTime + `)\n +stored as (\S+)`)
	orphanRow    = regexp.MustCompile(`(?m)^(\S+ +\S+) +orphaned .*B +` + shownTime + ` +(` + shownTime + `) +(\S+)`)
)

// parseRows returns the rows that match, the last written first.
func parseRows(pattern *regexp.Regexp, out string) (rows []unclaimedRow) {
	for _, m := range pattern.FindAllStringSubmatch(out, -1) {
		rows = append(rows, unclaimedRow{claim: strings.Join(strings.Fields(m[1]), "/"), written: m[2], stored: m[3]})
	}
	slices.SortStableFunc(rows, func(a, b unclaimedRow) int { return strings.Compare(b.written, a.written) })
	return slices.Compact(rows)
}

// undeleteGuide has the commands for orphans. TestUndelete runs its other commands.
const undeleteGuide = guide.Page("guides/undelete.md")

// decide returns the command that settles the undecided rows of a restore's output. It reasons as a user who has only that
// output and their manifests, and leaves the rows of one claim alone unless that is "".
func decide(t *testing.T, out, except string) string {
	t.Helper()
	line := guide.FromDisks.Command(t, "--attach-as-recorded") + " --confirm yes-really-restore"
	rows := parseRows(undecidedRow, out)

	// The guide's examples end with the flag and its value.
	flagOf := func(example string) string {
		words := strings.Fields(example)
		return " " + words[len(words)-2] + " "
	}
	attach := flagOf(guide.FromDisks.Command(t, "restore --attach replicapool"))
	skip := flagOf(guide.FromDisks.Command(t, "restore --skip"))

	for i, row := range rows {
		sameClaim := func(other unclaimedRow) bool { return other.claim == row.claim }
		namespace, name, _ := strings.Cut(row.claim, "/")

		switch {
		case row.claim == except:
			continue
		case name == "?": // the manifests have one PVC in that namespace
			pvc := withHistory[slices.IndexFunc(withHistory, func(pvc ceph.PVC) bool { return pvc.Namespace == namespace })]
			line += attach + row.stored + "=" + namespace + "/" + pvc.Name
		case slices.ContainsFunc(rows[:i], sameClaim):
			line += skip + row.stored
		case slices.ContainsFunc(rows[i+1:], sameClaim):
			line += attach + row.stored + "=" + row.claim
		}
	}
	return line
}

// lostFSID returns the cluster that has the OSDs, from the refusal to choose one.
func (l *withoutBackup) lostFSID(t *testing.T) string {
	t.Helper()
	pattern := `add --fsid: .*?([0-9a-f-]{36}) \([^()]*osd\.0 on`
	found := regexp.MustCompile(pattern).FindStringSubmatch(l.sh.expect(t, guide.FromDisks.Command(t, "rook-ceph restore"), 1, pattern))
	if found == nil {
		t.FailNow()
	}
	return found[1]
}

const unfinishedRestore = "error: the restore is unfinished"

// checkHeld fails if any PVC has been provisioned, or the drivers could do that.
func (l *withoutBackup) checkHeld(t *testing.T) {
	t.Helper()
	l.why(t, "cluster", "until the restore has given")

	// A restore counts as work in progress, so for its first 15 minutes only the status has the command that continues it.
	const commands = `jsonpath={.status.problems[?(@.reason=="RestoringVolumes")].remedy[*].command}`
	if got := l.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster/rook-ceph", "-o", commands); !strings.Contains(got, "rook-ceph restore") {
		t.Errorf("the remedy has the commands %q, want the one that continues the restore", got)
	}

	created := l.lab.MustKubectl(t, "get", "pv", "-l", "!castellan.ceph.io/restored", "-o", "name")
	if secrets := l.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "secrets", "-o", "name"); strings.Contains(secrets, "rook-csi") || created != "" {
		t.Errorf("want no key for the drivers and no new volume, got\n%s%s", secrets, created)
	}
}

func (l *withoutBackup) sameManifests(t *testing.T) {
	l.toolboxScript(t, "ceph auth rotate client.admin >/dev/null") // no keyring on a node has this key
	l.lose(t)
	if l.hasKernelNode {
		l.bootKernelNode(t)
	}
	applied := time.Now()
	l.applyManifests(t)
	l.applyPVCs(t, recreated)
	l.awaitRefusal(t)
	measured(t, "restore-without-backup/manifests-to-advice", time.Since(applied))

	const confirm = " --confirm yes-really-restore"
	line := guide.FromDisks.Command(t, "rook-ceph restore")
	fmt.Print(l.refuses(t, line, "confirm it with"+confirm))
	begun := time.Now()
	out := l.runUntil(t, line+confirm, unfinishedRestore)
	measured(t, "restore-without-backup/command", time.Since(begun))
	for _, row := range []string{`attach +default/rbd-pvc`, `attach +default/bucket`, `undecided +legacy/\?`, `undecided +shop/\?`, `hold +wiki/data`} {
		if !regexp.MustCompile(row).MatchString(out) {
			t.Errorf("want a row %s", row)
		}
	}
	l.checkHeld(t)

	// The user settles the other volumes, and wants to look inside those of the wiki before they choose.
	fmt.Print(l.sh.expect(t, decide(t, out, "wiki/data"), 1, `(?s)reserve +shop/db.*2 volume\(s\) or bucket\(s\) are undecided`))
	later := guide.FromDisks.Command(t, "--decide-later") + confirm
	l.sh.expect(t, later, 1, "these claims would get EMPTY storage: wiki/data")
	l.lab.MustKubectl(t, "-n", recreated.Namespace, "delete", "pvc", recreated.Name)
	l.sh.expect(t, later, 0, "The cluster is restored")
	l.readBlock(t)
	measured(t, "restore-without-backup/command-to-first-volume", time.Since(begun))

	l.lookInsideAndAttach(t)
	l.applyBlockPVCs(t, unrecorded, populated)
	l.checkRestored(t)
	l.searchSecrets(t)
	l.writeMore(t, "second")
}

// orphans returns what volume ls shows as orphaned.
func (l *withoutBackup) orphans(t *testing.T, want int) []unclaimedRow {
	t.Helper()
	out := l.sh.expect(t, undeleteGuide.Command(t, "volume ls --deleted")+" -o wide", 0, "")
	fmt.Print(out)
	rows := parseRows(orphanRow, out)
	if len(rows) != want {
		t.Fatalf("want %d orphans, got %v", want, rows)
	}
	return rows
}

// lookInsideAndAttach reads the wiki's last written volume through a PVC of its own, and then gives it to the wiki.
func (l *withoutBackup) lookInsideAndAttach(t *testing.T) {
	t.Helper()
	peek := ceph.PVC{Namespace: "wiki", Name: "peek"}
	undelete := undeleteGuide.Command(t, "--to wiki/peek", "replicapool/csi-vol-0be1a7d4-9c42-47f3-a6e8-51d0c8f2b793", l.orphans(t, 2)[0].stored)
	l.sh.expect(t, undelete, 0, "PVC wiki/peek is back")
	l.runOnVolume(t, peek, l.volumeNode("node2"), "ls", recreated.Name)

	// The other volume is now the only one of that name without a PVC, and must not become the wiki's by that.
	l.sh.expect(t, guide.FromDisks.Command(t, "rook-ceph restore"), 0, `undecided +wiki/data`)

	l.deletePVC(t, peek)
	l.sh.expect(t, strings.Replace(undelete, "wiki/peek", "wiki/data", 1), 0, "PVC wiki/data is back")
}

// generateOMapInfo checks that the real driver then records the present PVC of each volume.
func (l *withoutBackup) generateOMapInfo(t *testing.T) {
	if !build.OtherCSI() {
		t.Skip("the stand-in driver has no csi-omap-generator: set CSI_IMAGE")
	}
	const key = " csi.storage.k8s.io/pvc/name"
	subvolume := "myfs " + l.sources[repairFile].VolumeAttributes["subvolumeName"] + key
	l.toolboxScript(t, "ceph fs subvolume metadata set "+subvolume+" an-earlier-pvc csi")

	for _, driver := range []string{"rbd", "cephfs"} {
		name := ceph.Namespace + "." + driver + ".csi.ceph.com"
		l.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "drivers.csi.ceph.io", name, "--type=merge", "-p", `{"spec":{"generateOMapInfo":true}}`)
	}
	awaitName := func(of ceph.PVC, name string) {
		l.awaitOutput(t, "rbd image-meta get replicapool/"+l.sources[of].VolumeAttributes["imageName"]+key, "^"+name+"\n")
	}
	for _, pvc := range withHistory {
		awaitName(pvc, pvc.Name)
	}
	l.awaitOutput(t, "ceph fs subvolume metadata get "+subvolume+" csi", "^"+repairFile.Name+"\n")

	// It follows a volume that is bound again while it runs.
	renamed := ceph.PVC{Namespace: populated.Namespace, Name: "renamed"}
	for _, move := range [][2]ceph.PVC{{populated, renamed}, {renamed, populated}} {
		l.deletePVC(t, move[0])
		l.sh.expect(t, "kubectl castellan -n shop volume undelete "+move[0].Name+" --to "+move[1].Name, 0, "is back")
		awaitName(populated, move[1].Name)
	}

	for _, driver := range []string{"rbd", "cephfs"} {
		status := l.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", "deploy/"+ceph.Namespace+"."+driver+".csi.ceph.com-ctrlplugin",
			"-c", "csi-omap-generator", "--", "cat", "/proc/1/status")
		t.Logf("csi-omap-generator of %s: %q", driver, regexp.MustCompile(`(?m)^(Name|VmRSS|RssAnon):.*`).FindAllString(status, -1))
	}
}

// rebuild is the careful way to reinstall all nodes. The GitOps tool holds all PVCs back until the cluster is ready.
func (l *withoutBackup) rebuild(t *testing.T) {
	l.runUntil(t, "kubectl castellan -n rook-ceph cluster stop", "the cluster is stopped on request")
	l.lose(t)
	if l.hasKernelNode {
		l.bootKernelNode(t)
	}
	l.onNodes(t, "mkdir /var/lib/rook/hidden; mv /var/lib/rook/mon-* /var/lib/rook/hidden")

	// Without stores, nothing keeps a new cluster from starting. It leaves the disks alone.
	l.applyManifests(t)
	l.why(t, "cluster", `(?s)`+l.fsid+`.*restore --fsid`)
	line := guide.FromDisks.Command(t, "--rebuild-mons", "FSID", l.lostFSID(t)) + " --confirm yes-really-replace-cluster"
	l.refuses(t, strings.Replace(line, " --rebuild-mons", "", 1), "add --rebuild-mons")

	begun := time.Now()
	out := l.runUntil(t, line, unfinishedRestore)
	l.checkHeld(t)
	fmt.Print(l.sh.expect(t, decide(t, out, ""), 0, `(?s)reserve +default/rbd-pvc.*The cluster is restored`))
	l.applyPVCs(t, withHistory...)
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
	l.applyPVCs(t, withHistory...)
	l.why(t, "cluster", "mon stores of Ceph cluster "+l.fsid)
	l.sh.run(t, guide.FromDisks.Command(t, "start-empty"))
	testlab.Until(t, stepTimeout, "the second cluster has three mons", func(ctx context.Context) error {
		s, err := l.state(ctx)
		return errors.Join(err, unless(s.Status.Mon.InQuorum == 3, "%s", s.Status.Message))
	})

	line := guide.FromDisks.Command(t, "restore --fsid", "FSID", l.lostFSID(t)) + " --confirm yes-really-replace-cluster"
	l.sh.expect(t, line, 1, `no node has osd\.3: add their nodes`)
	l.bootKernelNode(t)

	stores := l.storeNames(t)
	l.runUntil(t, line, "[2/")
	l.sh.expect(t, guide.FromDisks.Command(t, "restore cancel"), 0, "The restore is cancelled")
	l.why(t, "cluster", "mon stores of Ceph cluster "+l.fsid)
	if out := l.runUntil(t, line, "finding the volumes"); !strings.Contains(out, "Older:") {
		t.Error("want the plan to name the outdated stores")
	}
	out := l.runUntil(t, line, unfinishedRestore)
	fmt.Print(l.sh.expect(t, decide(t, out, ""), 0, "The cluster is restored"))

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

// afterwards checks that the driver takes a restored volume for its own, and removes orphans of both kinds.
func (l *withoutBackup) afterwards(t *testing.T) {
	const countImages = "rbd ls replicapool | grep -c csi-vol-"
	l.sh.run(t, guide.FromDisks.Command(t, "persistentVolumeReclaimPolicy"))
	l.lab.MustKubectl(t, "-n", unrecorded.Namespace, "delete", "pods", "--all")
	l.lab.MustKubectl(t, "-n", unrecorded.Namespace, "delete", "pvc", unrecorded.Name, "--timeout="+stepTimeout.String())
	l.awaitOutput(t, countImages, "^4\n")
	l.createPVCIn(t, "default", "pvc-rbd-clone.yaml")
	images := strings.TrimSpace(l.toolboxScript(t, countImages))

	// The wiki's discarded volume was skipped. A client outside Kubernetes has it open for a while.
	discarded := l.orphans(t, 1)[0]
	purge := undeleteGuide.Command(t, purgeExample, storedExample, discarded.stored)
	l.toolboxScript(t, "(while test ! -e /tmp/close; do sleep 1; done | rbd watch "+discarded.stored+") >/dev/null 2>&1 &")
	l.awaitOutput(t, "rbd status "+discarded.stored, "watcher=")
	l.sh.expect(t, purge, 1, "is open on")
	l.toolboxScript(t, "touch /tmp/close")
	l.awaitOutput(t, "rbd status "+discarded.stored, "Watchers: none")
	l.sh.expect(t, purge, 0, "The CSI driver removes")
	l.awaitOutput(t, "echo $(("+images+" - $("+countImages+")))", "^1\n")
	l.runOnVolume(t, recreated, l.volumeNode("node2"), "sha256sum", "-c", recreated.Name+".sum")

	files := l.createPVCIn(t, "shop", "pvc-cephfs.yaml", repairFile.Name, "data")
	l.runOnVolume(t, files, l.volumeNode("node1"), "sh", "-ec", writeChecksummed("files"))
	l.orphan(t, files)
	subvolume := l.orphans(t, 1)[0].stored
	l.sh.expect(t, undeleteGuide.Command(t, "volume undelete data"), 0, "PVC shop/data is back")
	l.runOnVolume(t, files, l.volumeNode("node2"), "sha256sum", "-c", "files.sum")
	l.orphan(t, files)

	// The node unmounts the volume only after its pod is gone.
	testlab.Until(t, stepTimeout, "the subvolume is purged", func(ctx context.Context) error {
		out, err := l.sh.command(ctx, undeleteGuide.Command(t, purgeExample, storedExample, subvolume)).CombinedOutput()
		return unless(err == nil, "%v: %s", err, out)
	})
	l.awaitOutput(t, "ceph fs subvolume ls myfs csi | grep -c csi-vol-", "^1\n")
}
