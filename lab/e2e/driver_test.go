//go:build lab

package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestDriverLeftovers runs the operator and the plugin against what ceph-csi keeps after a request: images in
// the trash, journals, snapshots that back a volume, a blocked mgr and idle connections.
func TestDriverLeftovers(t *testing.T) {
	f := newTestFS(t, "e2edriver")
	d := diagnosis{f.c}
	d.blockStorage(t)
	f.create(t)
	t.Run("RBD parents", d.testParents)
	t.Run("snapshot-backed volume", func(t *testing.T) { d.testBackingSnapshot(t, f) })
	t.Run("offline filesystem", func(t *testing.T) { d.testOfflineFilesystem(t, f) })
	f.kubectl(t, "delete", "storageclass", f.name)
	f.awaitGone(t) // with its journal's directories
	t.Run("idle connections", d.testIdleConnections)
}

// awaitOutput waits until a toolbox script prints a match.
func (c *cluster) awaitOutput(t *testing.T, script, pattern string) {
	t.Helper()
	testlab.Until(t, stepTimeout, script+" prints "+pattern, func(ctx context.Context) error {
		out, err := c.ceph.Tool(ctx, nil, "sh", "-ec", script)
		if err == nil && !regexp.MustCompile(pattern).Match(out) {
			time.Sleep(time.Second)
			err = fmt.Errorf("it prints %q", out)
		}
		return err
	})
}

// createSnapshot returns a ready snapshot of an example PVC, as kubectl names it.
func (c *cluster) createSnapshot(t *testing.T, pvc ceph.PVC, driver string, classes ...string) string {
	t.Helper()
	snapshot := "volumesnapshot/" + c.createExample(t, pvc.Namespace, "snapshot-"+driver+".yaml", classes...)
	c.waitForField(t, pvc.Namespace, snapshot, ".status.readyToUse", "true")
	return snapshot
}

// deleteSource deletes a PVC and its snapshot, and waits until the driver has done its part.
func (c *cluster) deleteSource(t *testing.T, pvc ceph.PVC, snapshot string) {
	t.Helper()
	volume := c.lab.MustKubectl(t, "-n", pvc.Namespace, "get", "pvc", pvc.Name, "-o", "jsonpath={.spec.volumeName}")
	for _, args := range []string{"delete pods --all", "delete " + snapshot + " pvc/" + pvc.Name, "wait --for=delete pv/" + volume} {
		c.lab.MustKubectl(t, append(strings.Fields(args), "-n", pvc.Namespace, "--timeout="+stepTimeout.String())...)
	}
}

func (d diagnosis) testParents(t *testing.T) {
	name := uniqueName("parents")
	pool := d.newCephObject(t, "CephBlockPool", name, `replicated: {size: 3}, parameters: {pg_num: "4", pg_autoscale_mode: "off"}`)
	pool.ready()
	d.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", "rook-ceph-block", name, "replicapool", name))
	defer d.lab.MustKubectl(t, "delete", "storageclass", name)
	source := d.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", name)
	d.runOnVolume(t, source, "node1", "sh", "-ec", writeData)
	snapshot := d.createSnapshot(t, source, "rbd")
	restored := d.createPVCIn(t, source.Namespace, "pvc-rbd-restore.yaml", "rook-ceph-block", name)
	clone := d.createPVCIn(t, source.Namespace, "pvc-rbd-clone.yaml", "rook-ceph-block", name)
	d.toolboxScript(t, "rbd ls "+name, "csi-snap-", d.volumeOf(t, clone).VolumeAttributes["imageName"]+"-temp")
	if out := d.expect(t, "", "volume ls -o wide", 0, name); strings.Count(out, name+"/") != 3 {
		t.Errorf("want only the three volumes in %s:\n%s", name, out)
	}
	d.expect(t, "", "flatten-rbd-pvc -n "+clone.Namespace+" "+clone.Name, 0, "is flat")

	parent := d.volumeOf(t, source).VolumeAttributes["imageName"]
	d.deleteSource(t, source, snapshot)
	pool.kubectl("delete", "--wait=false")
	pool.expect("DeletionIsBlocked", "PVC "+restored.Namespace+"/"+restored.Name, "PVC "+clone.Namespace+"/"+clone.Name)
	d.runOnVolume(t, restored, "node2", "sh", "-ec", checkData)
	d.runOnVolume(t, clone, "node2", "sh", "-ec", checkData)
	d.toolboxScript(t, "rbd trash ls "+name+"; rados -p "+name+" ls", parent, "csi-snap-", "csi.volumes.default", "csi.snaps.default")

	// The mgr empties the trash by itself, so the pool needs no force.
	d.deleteVolumes(t, source.Namespace, "rbd", "ls", name)
	pool.kubectl("wait", "--for=delete", "--timeout="+stepTimeout.String())
}

func (d diagnosis) testBackingSnapshot(t *testing.T, f testFS) {
	source := d.createPVC(t, "pvc-cephfs.yaml", "rook-cephfs", f.name)
	d.runOnVolume(t, source, "node1", "sh", "-ec", writeData)
	snapshot := d.createSnapshot(t, source, "cephfs")
	view := d.createPVCIn(t, source.Namespace, "pvc-cephfs-restore.yaml", "rook-cephfs", f.name, "ReadWriteMany", "ReadOnlyMany")
	subvolume := d.volumeOf(t, source).VolumeAttributes["subvolumeName"]
	d.deleteSource(t, source, snapshot)

	journal := "rados -p " + f.name + "-metadata -N csi ls | sort"
	d.toolboxScript(t, journal, "rt-backingsnapshot-")
	name := regexp.MustCompile(`csi-snap-\S+`).FindString(d.expect(t, "", "cephfs-snap ls --filesystem "+f.name, 0, `csi-snap-\S+ +bound`))
	d.expect(t, "", "cephfs-snap delete --confirm yes-really-delete --filesystem "+f.name+" "+subvolume+" "+name, 1, "is used by PersistentVolume")
	t.Log(d.expect(t, "", "volume ls -o wide -n "+view.Namespace, 0, view.Name+" +bound .*/"+subvolume+"@"+name))
	d.runOnVolume(t, view, "node2", "sh", "-ec", checkData+"; if touch new; then exit 1; fi")

	d.lab.MustKubectl(t, "-n", view.Namespace, "delete", "pods,pvc", "--all")
	d.awaitOutput(t, journal+"; ceph fs subvolume ls "+f.name+" csi", `^csi.snaps.default\ncsi.volumes.default\n\[\]\s*$`)
}

// testOfflineFilesystem deletes a volume of a filesystem without an MDS, which blocks the mgr for myfs too.
func (d diagnosis) testOfflineFilesystem(t *testing.T, f testFS) {
	old := d.createPVC(t, "pvc-cephfs.yaml", "rook-cephfs", f.name)
	f.toolbox(t, "ceph", "fs", "fail", f.name)
	d.lab.MustKubectl(t, "-n", old.Namespace, "delete", "pvc", old.Name)
	d.awaitOutput(t, "timeout 5 ceph fs subvolume ls myfs csi || echo $?", "^124")
	waiting := ceph.PVC{Namespace: old.Namespace, Name: d.createExample(t, old.Namespace, "pvc-cephfs.yaml")}
	d.why(t, "-n "+waiting.Namespace+" pvc/"+waiting.Name, "filesystem "+f.name+": is offline")
	f.toolbox(t, "ceph", "fs", "set", f.name, "joinable", "true")
	d.volumeOf(t, waiting)
}

// testIdleConnections rotates the keys while no volume is mounted. Only a node plugin's connection keeps an old one.
func (d diagnosis) testIdleConnections(t *testing.T) {
	old := strings.Fields(d.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "secret", "rook-csi-rbd-node", "rook-csi-rbd-provisioner", "-o",
		`go-template={{range .items}}client.{{.data.userID | base64decode}} {{end}}`))
	d.toolboxScript(t, "for mon in $(ceph quorum_status | jq -r '.quorum_names[]'); do ceph tell mon.$mon sessions; done", old...)
	d.rotateCSIKeys(t)
	d.patch(t, `{"spec":{"security":{"cephx":{"csi":{"keepPriorKeyCountMax":0}}}}}`)
	const users = "ceph auth ls | grep -cx "
	d.awaitOutput(t, users+old[1]+" || true", "^0")
	testlab.Until(t, stepTimeout, "CSIPriorKeysInUse names a node plugin", func(ctx context.Context) error {
		s, err := d.state(ctx)
		if _, message := s.condition("CSIPriorKeysInUse"); err == nil {
			err = unless(regexp.MustCompile(`is connected from .* \(pod \S+-nodeplugin-\w+ on node\d`).MatchString(message), "it says %q", message)
		}
		return err
	})
	d.toolboxScript(t, users+old[0], "1")
	d.restartDrivers(t, "nodeplugin")
	d.awaitOutput(t, users+old[0]+" || true", "^0")
}

// restartDrivers deletes the pods of each driver's "nodeplugin" or "ctrlplugin". No volume may be mounted.
func (c *cluster) restartDrivers(t *testing.T, plugins ...string) {
	t.Helper()
	for _, plugin := range plugins {
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pods", "-l", fmt.Sprintf("app in (rook-ceph.rbd.csi.ceph.com-%[1]s,rook-ceph.cephfs.csi.ceph.com-%[1]s)", plugin))
	}
}
