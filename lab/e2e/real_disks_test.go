//go:build lab

package e2e

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// realDiskSize is little more than the 5 GiB that an OSD needs, because every replacement copies half a disk.
	realDiskSize = 5376 << 20
	// swapTarget is the time from a swap until the OSD is up. The test allows three times that for a busy machine.
	swapTarget = time.Minute
	// backfillTimeout allows for copying half a disk.
	backfillTimeout = 10 * time.Minute
	// evictionLimit is the ephemeral storage of mons and OSDs in MiB, above which the kubelet evicts them.
	evictionLimit = 200
)

// realDisks is a cluster of three nodes with one disk each, which is over half full.
type realDisks struct{ *replacements }

// TestRealDisks replaces and moves disks that are not blank, not of one size and not swapped at once, under checksummed
// writes. Each subtest can run alone.
// Each of three nodes has one disk that is over half full. The test also covers a used disk that is wiped as advised, evicted pods and a
// damaged store. It needs a lab of its own.
func TestRealDisks(t *testing.T) {
	r := realDisks{&replacements{cluster: startWith(t, "e2edisks", testlab.Options{Nodes: 3, Disks: 1, DiskSize: strconv.Itoa(realDiskSize)})}}
	limit := fmt.Sprintf(`{"requests":{"ephemeral-storage":"1Mi"},"limits":{"ephemeral-storage":"%dMi"}}`, evictionLimit)
	// The kubelet never evicts a pod of a critical priority class, which is the default.
	r.ceph.Patch = `{"spec":{"priorityClassNames":{"all":""},"resources":{"mon":` + limit + `,"osd":` + limit + `}}}`
	r.up(t)
	r.fill(t)
	r.blockStorage(t)
	r.fillOverHalf(t)
	r.seen = r.follow(t)
	pvc := r.createPVC(t, "pvc-rbd.yaml")
	w := r.startWriter(t, pvc, "node1")

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a slightly smaller disk", r.smallerDisk},
		{"a used disk", r.usedDisk},
		{"a swap that never comes", r.noSwap},
		{"an evicted pod", r.evictedPod},
		{"a moved disk", r.movedDisk},
		{"a damaged store", r.damagedStore},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			step.run(t)
			testlab.Until(t, backfillTimeout, "all PGs are active and clean", func(context.Context) error { return r.seen.isClean() })
			r.untilAllCopies(t)
		})
		if !passed {
			t.FailNow()
		}
		w.progress(t)
	}

	report := w.stop(t)
	measured(t, "real-disks/longest-pause", report.LongestPause)
	r.verify(t, pvc, "node2", report)
}

// until is testlab.Until with pauses, because each check takes CPU time from the nodes.
func (realDisks) until(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	testlab.Until(t, stepTimeout, what, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			time.Sleep(2 * time.Second)
		}
		return err
	})
}

// fillOverHalf writes objects until every OSD is over half full.
func (r realDisks) fillOverHalf(t *testing.T) {
	const objectMiB, wantPercent = 4, 52
	// By default, Ceph recovers slowly enough to spare the clients of a large cluster.
	r.mustCeph(t, "config", "set", "osd", "osd_mclock_profile", "high_recovery_ops")

	if missing := (wantPercent - r.leastFull(t)) / 100 * realDiskSize / (objectMiB << 20); missing > 0 {
		_, err := r.ceph.Tool(t.Context(), nil, "rados", "-p", "lab", "bench", "600", "write", "--no-cleanup", "-t", "4",
			"-b", strconv.Itoa(objectMiB<<20), "--max-objects", strconv.Itoa(int(missing)+1))
		noError(t, err)
	}
	r.until(t, "every OSD is over half full", func(context.Context) error {
		percent := r.leastFull(t)
		return unless(percent > 50, "one is %.0f%% full", percent)
	})
}

// leastFull returns the usage of the emptiest OSD in percent.
func (r realDisks) leastFull(t *testing.T) float64 {
	var usage struct {
		Nodes []struct{ Utilization float64 }
	}
	noError(t, r.cephJSON(t.Context(), &usage, "osd", "df"))

	least := 100.0
	for _, n := range usage.Nodes {
		least = min(least, n.Utilization)
	}
	return least
}

// kill pulls an OSD's disk, waits until Ceph has the OSD down, and returns the disk's slot.
func (r realDisks) kill(t *testing.T, o osd) (slot int) {
	t.Helper()
	slot = r.lab.PullDisk(t, o.node, o.device).Slot
	r.restart(t, o) // a real disk would return errors now; a lab disk does so only when it is reopened
	return slot
}

// restart deletes the running pod of an OSD that will not start again, and waits until Ceph has the OSD down.
func (r realDisks) restart(t *testing.T, o osd) {
	t.Helper()
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", podsOfOSD(o.id), "--field-selector=status.phase=Running", "--grace-period=1", "--wait=false")
	r.untilOSD(t, o.id, "is down", func(m osdMapEntry) bool { return !m.up })
}

func podsOfOSD(id int) string { return fmt.Sprintf("app=rook-ceph-osd,ceph-osd-id=%d", id) }

func (r realDisks) insert(t *testing.T, node string, d control.NewDisk) disk.Disk {
	t.Helper()
	inserted, err := r.lab.Control.AddDisk(t.Context(), node, d)
	noError(t, err)
	return inserted
}

// replaceDead replaces a dead OSD's disk with a blank one of a size.
func (r realDisks) replaceDead(t *testing.T, o osd, size int64, measurement string) {
	t.Helper()
	slot := r.kill(t, o)
	r.terminal(t).run(t, fmt.Sprintf("kubectl castellan osd replace %d --confirm yes-really-replace-osd-%[1]d", o.id))
	r.deploymentUntil(t, o.id, "the disk may be swapped", has(readyAnnotation))

	r.insert(t, o.node, control.NewDisk{Size: size, Slot: slot})
	r.expectUpInTime(t, o, measurement)
}

// expectUpInTime measures the time from now until an OSD runs on its new disk.
func (r realDisks) expectUpInTime(t *testing.T, o osd, measurement string) {
	t.Helper()
	begun := time.Now()
	r.untilOnNewDisk(t, o)

	took := time.Since(begun)
	measured(t, "real-disks/"+measurement, took)
	if took > 3*swapTarget {
		t.Errorf("osd.%d took %v to come up, want about %v at most", o.id, took, swapTarget)
	}
}

// smallerDisk replaces a dead disk with one that is 4 % smaller, as one of 960 GB is beside one of 1 TB.
func (r realDisks) smallerDisk(t *testing.T) {
	o := r.osd(t, 0)
	r.replaceDead(t, o, realDiskSize*96/100&^4095, "smaller/from-swap-to-up")
}

// usedDisk inserts a disk from another machine. Zeroing its start is not enough, and the printed advice is.
func (r realDisks) usedDisk(t *testing.T) {
	o := r.osd(t, 1)
	used := r.insert(t, o.node, control.NewDisk{Size: realDiskSize, Slot: r.kill(t, o)})
	// These nodes have no udev, so the test keeps its record of the disk up to date.
	udevRecord := fmt.Sprint("/run/udev/data/b7:", used.Number)
	r.lab.MustExec(t, o.node, "sh", "-c", "mkfs.ext4 -q /dev/"+used.Name()+" && echo E:ID_FS_TYPE=ext4 >>"+udevRecord)
	writeAt(t, used, used.Size-gptSector, backupGPT(used.Size))

	r.terminal(t).run(t, fmt.Sprintf("kubectl castellan osd replace %d --confirm yes-really-replace-osd-%[1]d", o.id))
	r.untilStatusMatches(t, "(?s)ext4.*wipefs")

	writeAt(t, used, 0, make([]byte, 1<<20))
	r.lab.MustExec(t, o.node, "sed", "-i", "/ID_FS_TYPE/d", udevRecord)
	advice := r.untilStatusMatches(t, `(?s)backup\s+of\s+a\s+GPT.*request\s+a\s+rescan.*\n +(wipefs [^\n]*)`)
	if m, err := r.mapOf(t.Context(), o.id); err != nil || m.uuid != o.uuid {
		t.Fatalf("osd.%d is %+v, error %v; want it unchanged while the new disk holds data", o.id, m, err)
	}

	t.Logf("$ %s\n%s", advice[1], r.lab.MustExec(t, o.node, "sh", "-c", advice[1]))
	r.rescan(t)
	r.expectUpInTime(t, o, "used/from-wipe-to-up")
}

func (r realDisks) rescan(t *testing.T) {
	t.Helper()
	r.patch(t, fmt.Sprintf(`{"metadata":{"annotations":{"castellan.ceph.io/rescan":"%d"}}}`, time.Now().Unix()))
}

// untilStatusMatches returns the submatches of a pattern in the output of osd replace status.
func (r realDisks) untilStatusMatches(t *testing.T, pattern string) []string {
	t.Helper()
	return r.untilOutputMatches(t, "kubectl castellan osd replace status", pattern)
}

// untilOutputMatches repeats a command until its output matches a pattern, and returns the submatches.
func (r realDisks) untilOutputMatches(t *testing.T, command, pattern string) (match []string) {
	t.Helper()
	shell := r.terminal(t)
	var out []byte
	r.until(t, fmt.Sprintf("%s prints %q", command, pattern), func(ctx context.Context) error {
		out, _ = shell.command(ctx, command).CombinedOutput() // why exits with an error if it finds a problem
		match = regexp.MustCompile(pattern).FindStringSubmatch(string(unwrap(command, out)))
		return unless(match != nil, "it prints:\n%s", out)
	})
	t.Logf("$ %s\n%s", command, out)
	return match
}

// writeAt writes to a lab disk through its loop device.
func writeAt(t *testing.T, d disk.Disk, offset int64, data []byte) {
	t.Helper()
	f, err := os.OpenFile("/dev/"+d.Name(), os.O_WRONLY, 0)
	noError(t, err)
	_, err = f.WriteAt(data, offset)
	noError(t, errors.Join(err, f.Sync(), f.Close()))
}

const gptSector = 512

// backupGPT returns the last sector of a disk with an empty GPT (UEFI specification, 5.3.2).
func backupGPT(size int64) []byte {
	const headerSize, entries, entrySize, tableSectors = 92, 128, 128, 32
	last := uint64(size/gptSector - 1)
	le := binary.LittleEndian

	header := le.AppendUint32(le.AppendUint32([]byte("EFI PART"), 0x10000), headerSize)
	header = append(header, make([]byte, 8)...) // its CRC, and a reserved field
	for _, lba := range []uint64{last, 1, 2 + tableSectors, last - tableSectors - 1} {
		header = le.AppendUint64(header, lba) // this header, the other one, and the first and last usable sectors
	}
	header = append(header, "a GUID, 16 bytes"...)
	header = le.AppendUint32(le.AppendUint32(le.AppendUint64(header, last-tableSectors), entries), entrySize)
	header = le.AppendUint32(header, crc32.ChecksumIEEE(make([]byte, entries*entrySize)))

	le.PutUint32(header[16:], crc32.ChecksumIEEE(header))
	return append(header, make([]byte, gptSector-headerSize)...)
}

// noSwap gives up a working copy for a swap, and then walks away.
func (r realDisks) noSwap(t *testing.T) {
	r.patch(t, `{"spec":{"disruptionManagement":{"osdMaintenanceTimeout":1}}}`)
	defer r.patch(t, `{"spec":{"disruptionManagement":{"osdMaintenanceTimeout":null}}}`)
	o := r.osd(t, 2)

	r.terminal(t).run(t, fmt.Sprintf("kubectl castellan osd replace %d --one-copy-fewer --confirm yes-really-replace-osd-%[1]d", o.id))
	r.untilOffered(t, []osd{o})
	r.untilOSD(t, o.id, "is stopped", func(m osdMapEntry) bool { return !m.up })
	stopped := time.Now()
	hasNoOut := func() bool { return strings.Contains(r.mustCeph(t, "osd", "dump"), "noout") }
	r.until(t, "noout keeps Ceph from moving its data", func(context.Context) error { return unless(hasNoOut(), "no such flag is set") })

	r.untilOSD(t, o.id, "runs again on its old disk", func(m osdMapEntry) bool { return m.up && m.in && m.uuid == o.uuid })
	measured(t, "real-disks/no-swap/stopped-for", time.Since(stopped))
	r.until(t, "noout is cleared", func(context.Context) error { return unless(!hasNoOut(), "it is still set") })

	// The request stays without its consent, so the user who returns is told how to give that again.
	r.untilStatusMatches(t, "(?s)Refused.*--one-copy-fewer")
	r.terminal(t).run(t, fmt.Sprintf("kubectl castellan osd replace cancel %d", o.id))
}

// evictedPod lets the kubelets evict two OSDs and a mon, one after the other. It then replaces one OSD's disk, and updates the others.
func (r realDisks) evictedPod(t *testing.T) {
	o := r.osd(t, 2)
	for _, selector := range []string{podsOfOSD(o.id), podsOfOSD(0), "app=rook-ceph-mon,mon=b"} {
		r.evict(t, selector)
		r.untilHealthy(t, stepTimeout, r.ceph.OSDs)
	}
	r.untilOutputMatches(t, "kubectl castellan why cluster", "No problem found")

	r.replaceDead(t, o, realDiskSize, "evicted/from-swap-to-up")

	// Kubernetes itself would keep a daemon with an evicted pod down for ten minutes during an update.
	begun := time.Now()
	update := strconv.FormatInt(begun.Unix(), 10)
	r.patch(t, fmt.Sprintf(`{"spec":{"annotations":{"mon":{"update":%[1]q},"osd":{"update":%[1]q}}}}`, update))
	r.until(t, "all mons and OSDs are updated", func(ctx context.Context) error {
		all, err := r.deployments(ctx)
		for name, d := range all {
			concerned := d.Labels["app"] == "rook-ceph-mon" || d.Labels["app"] == "rook-ceph-osd"
			updated := d.Spec.Template.Annotations["update"] == update && d.Status.ObservedGeneration == d.Generation && d.Status.ReadyReplicas == 1
			err = errors.Join(err, unless(!concerned || updated, "%s is not", name))
		}
		return err
	})
	measured(t, "real-disks/evicted/update", time.Since(begun))
}

// evict makes the running pod of a selector exceed its ephemeral storage. It waits until the kubelet has evicted the pod,
// and its successor is ready.
func (r realDisks) evict(t *testing.T, selector string) {
	t.Helper()
	pods := r.lab.Kube().CoreV1().Pods(ceph.Namespace)
	running := func(ctx context.Context) (*corev1.Pod, error) {
		list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: selector, FieldSelector: "status.phase=Running"})
		if err != nil || len(list.Items) != 1 {
			return nil, errors.Join(err, fmt.Errorf("%s does not have exactly one running pod", selector))
		}
		return &list.Items[0], nil
	}

	victim, err := running(t.Context())
	noError(t, err)
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", victim.Name, "--", "fallocate", "-l", fmt.Sprint(2*evictionLimit, "MiB"), "/tmp/ballast")

	r.until(t, "the kubelet evicts "+victim.Name+", and its successor is ready", func(ctx context.Context) error {
		if old, err := pods.Get(ctx, victim.Name, metav1.GetOptions{}); err != nil || !ended(old) {
			return errors.Join(err, errors.New("it has not ended"))
		}
		successor, err := running(ctx)
		if err != nil {
			return err
		}
		return unless(successor.Status.ContainerStatuses[0].Ready, "%s is not ready", successor.Name)
	})
}

func ended(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
}

// movedDisk moves a disk to a node that has one already, and back.
func (r realDisks) movedDisk(t *testing.T) {
	o, neighbour := r.osd(t, 2), r.osd(t, 0)
	r.move(t, o, neighbour.node)
	r.untilOutputMatches(t, "kubectl castellan why pool/replicapool", "needs 3 failure domains of type host, and 2 have OSDs")
	r.untilOutputMatches(t, "kubectl castellan why cluster", "cannot become clean|RedundancyReduced")

	r.move(t, r.osd(t, o.id), o.node)
	r.untilHealthy(t, stepTimeout, r.ceph.OSDs)
}

// move carries an OSD's disk to another node, requests a rescan, and waits until the OSD runs in that node's CRUSH host.
func (r realDisks) move(t *testing.T, o osd, node string) {
	t.Helper()
	scale := func(replicas string) {
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "scale", "deployment", deployment(o.id), "--replicas="+replicas)
	}

	// The lab has no hands, so the disk is copied while its OSD is stopped.
	scale("0")
	r.until(t, "the OSD has stopped", func(ctx context.Context) error {
		pods, err := r.lab.Kube().CoreV1().Pods(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: podsOfOSD(o.id)})
		return errors.Join(err, unless(!slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return !ended(&p) }), "it has a pod"))
	})
	copied := r.insert(t, node, control.NewDisk{Size: r.diskOf(t, o).Size})
	dd := exec.CommandContext(t.Context(), "dd", "if=/dev/"+o.device, "of=/dev/"+copied.Name(), "bs=4M", "iflag=direct", "conv=sparse,fsync")
	if out, err := dd.CombinedOutput(); err != nil {
		t.Fatalf("copying the disk: %v: %s", err, out)
	}
	r.lab.PullDisk(t, o.node, o.device)
	scale("1")

	begun := time.Now()
	r.rescan(t)
	r.untilOSD(t, o.id, "is up with its data", func(m osdMapEntry) bool { return m.up && m.uuid == o.uuid })
	measured(t, "real-disks/moved/from-rescan-to-up", time.Since(begun))

	var found struct {
		Location struct{ Host string } `json:"crush_location"`
	}
	noError(t, r.cephJSON(t.Context(), &found, "osd", "find", strconv.Itoa(o.id)))
	if runsOn := r.nodeOf(t, podsOfOSD(o.id)); found.Location.Host != node || runsOn != node {
		t.Fatalf("osd.%d runs on %s in CRUSH host %s, want %s for both", o.id, runsOn, found.Location.Host, node)
	}
}

// damagedStore overwrites the superblock of an OSD's BlueFS, as a power cut may, and follows the advice of why.
func (r realDisks) damagedStore(t *testing.T) {
	const superblock = 4096
	o := r.osd(t, 1)
	own := r.diskOf(t, o)
	writeAt(t, own.Disk, superblock, []byte(strings.Repeat("damaged ", superblock/8)))
	r.restart(t, o)

	advice := r.untilOutputMatches(t, fmt.Sprint("kubectl castellan why osd.", o.id), `(?is)(?:bluefs|superblock).*(kubectl castellan [^\n]*--same-disk)`)
	r.terminal(t).run(t, fmt.Sprint(advice[1], " --confirm yes-really-replace-osd-", o.id))

	begun := time.Now()
	testlab.Until(t, 2*stepTimeout, "the old OSD is destroyed", func(context.Context) error {
		m, err := r.seen.osd(o.id)
		return errors.Join(err, unless(m.uuid != o.uuid, "it is %+v", m))
	})
	measured(t, "real-disks/damaged/from-command-to-destroy", time.Since(begun))
	r.expectUpInTime(t, o, "damaged/from-destroy-to-up")

	if now := r.diskOf(t, r.osd(t, o.id)); now.Serial != own.Serial {
		t.Errorf("osd.%d is on the disk %s, want its own disk %s", o.id, now.Serial, own.Serial)
	}
}
