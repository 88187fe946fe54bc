//go:build lab

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/guest/guesttest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// kernelTimeout limits a step on the kernel node, which has one slow CPU.
const kernelTimeout = 15 * time.Minute

// The slots of the kernel node's disks.
const (
	plainA = iota + 1
	plainB
	plainMetadata
	encryptedA
	encryptedB
	encryptedMetadata
	keyInVault
)

const kernelDiskSize = 10 << 30

// kernelCluster is a cluster whose OSDs are all on the kernel node.
type kernelCluster struct {
	*replacements
	g *guest.Guest
}

// TestKernelNode runs OSD pods on real udev, LVM and dm-crypt, through power failures and disk swaps, and
// reads checksummed data after each step. The subtests depend on each other only through the lab, so with
// CASTELLAN_LAB_NAME a run can continue at any of them.
// The steps that replace in place, rebuild on the same disk, lose a key and use Vault may directly follow create. OSD liveness probes are
// off. It needs a lab of its own.
func TestKernelNode(t *testing.T) {
	k := startKernelCluster(t, plainA, plainB, plainMetadata, encryptedA, encryptedB, encryptedMetadata)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"create", k.createOnSharedDevices},
		{"lost key", k.loseKeyInMons},
		{"power cut", func(t *testing.T) { k.cutPower(t, kernelnode.Boot{RenameDisks: true}) }},
		{"replace encrypted", func(t *testing.T) { k.replace(t, encryptedA) }},
		{"encrypted in place", k.replaceInPlace},
		{"encrypted rebuild", k.rebuildOnOwnDisk},
		{"replace failed", k.replaceFailed},
		{"swap two", func(t *testing.T) { k.replace(t, plainA, plainB) }},
		{"wrong disk", k.pullWrongDisk},
		{"stalled sibling", k.swapBesideStalledSibling},
		{"power cut during a swap", k.cutPowerDuringSwap},
		{"grow", k.growDisks}, // after the swaps, whose new disks have the first size
		{"power cut without LVM", func(t *testing.T) { k.cutPower(t, kernelnode.Boot{RenameDisks: true, WithoutLVM: true}) }},
		{"krbd", k.mapImage},
		{"cleanup", k.cleanUp},
		{"new cluster", k.createWithPVCs},
		{"key rotation", k.rotateThroughPowerCut},
		{"vault", k.keepKeyInVault}, // last, because its OSD cannot start again once the step has ended Vault
	} {
		if !t.Run(step.name, func(t *testing.T) { k.ceph.Out = lineWriter{t}; step.run(t) }) {
			break
		}
	}
}

// startKernelCluster starts a lab whose kernel node has disks in the given slots.
func startKernelCluster(t *testing.T, slots ...int) *kernelCluster {
	t.Helper()
	k := &kernelCluster{replacements: &replacements{cluster: startWith(t, "e2ekernel", testlab.Options{Nodes: 1})}}
	k.ceph.OSDs = 4
	k.ceph.Config = []string{
		"osd_pool_default_size = 2", "osd_crush_chooseleaf_type = 0",
		// The node is slow, and that is no fault.
		"osd_heartbeat_grace = 120", "mon_warn_on_slow_ping_time = 120000",
	}
	var err error
	if k.g, err = kernelnode.Open(k.lab.Name, kernelnode.Name); errors.Is(err, guest.ErrNotUp) {
		k.g, err = kernelnode.Join(t.Context(), k.lab.Name, kernelnode.Name)
	} else if err == nil && os.Getenv(envAttach) == "" {
		config := ceph.OperatorConfig()
		_, _, err = load.Image(t.Context(), ceph.OperatorImage, build.BaseCluster, config, binaries(t), build.Options{NoInstall: true})
		if err == nil && k.preexisting {
			k.restartOperator(t, true)
		}
	}
	noError(t, err)
	for _, slot := range slots {
		if k.diskIn(t, slot).Serial == "" {
			k.plugBlank(t, slot)
		}
	}
	return k
}

// diskIn returns the disk in a slot, or the zero value.
func (k *kernelCluster) diskIn(t *testing.T, slot int) guest.Disk {
	t.Helper()
	disks, err := k.g.Disks(t.Context())
	noError(t, err)
	if i := slices.IndexFunc(disks, func(d guest.Disk) bool { return d.Slot == slot }); i >= 0 {
		return disks[i]
	}
	return guest.Disk{}
}

func (k *kernelCluster) plugBlank(t *testing.T, slot int) {
	t.Helper()
	_, err := k.g.AddDiskIn(t.Context(), guest.DiskOptions{Slot: slot, Size: kernelDiskSize})
	noError(t, err)
}

// onNode runs a command on the kernel node.
func (k *kernelCluster) onNode(t *testing.T, argv ...string) string {
	t.Helper()
	return strings.TrimSpace(guesttest.Must(t, k.g, argv...))
}

// until polls slowly, because a Ceph command takes CPU time from the node.
func (k *kernelCluster) until(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	testlab.Until(t, kernelTimeout, what, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			time.Sleep(3 * time.Second)
		}
		return err
	})
}

// create creates a cluster with the given fields of spec.storage, and writes the data.
func (k *kernelCluster) create(t *testing.T, storage string) {
	t.Helper()
	k.ceph.Patch = fmt.Sprintf(`{"spec":{
		"mon":{"count":1},"mgr":{"count":1},"placement":{"osd":%[1]s,"prepareosd":%[1]s,"cleanup":%[1]s},
		"healthCheck":{"livenessProbe":{"osd":{"disabled":true}},"startupProbe":{"osd":{"probe":{"periodSeconds":10,"timeoutSeconds":60}}}},
		"storage":{"useAllNodes":false,"useAllDevices":false,%s}}}`, onKernelNode, storage)
	ctx, cancel := context.WithTimeout(t.Context(), kernelTimeout)
	defer cancel()
	_, err := k.ceph.Up(ctx)
	noError(t, err)
	k.fill(t)
	k.expectData(t)
}

const onKernelNode = `{"tolerations":[{"key":"` + kernelnode.Taint + `","operator":"Exists"}]}`

// hostDevices returns the storage fields that select the disks in some slots.
func hostDevices(slots ...int) string {
	var devices []string
	for _, slot := range slots {
		metadata := plainMetadata
		if slot >= encryptedA {
			metadata = encryptedMetadata
		}
		devices = append(devices, fmt.Sprintf(`{"name":%q,"config":{"metadataDevice":%q,"encryptedDevice":"%t"}}`,
			guest.Disk{Slot: slot}.ByPath(), guest.Disk{Slot: metadata}.ByPath(), slot >= encryptedA))
	}
	return fmt.Sprintf(`"nodes":[{"name":%q,"devices":[%s]}]`, kernelnode.Name, strings.Join(devices, ","))
}

// expectData waits until the cluster is healthy and compares the data.
func (k *kernelCluster) expectData(t *testing.T) {
	t.Helper()
	k.until(t, "the cluster is Ready and healthy", func(ctx context.Context) error {
		return errors.Join(k.ready(ctx), k.healthy(ctx, k.ceph.OSDs))
	})
	k.readAll(t)
}

// osdRecord is what the node has reported about an OSD.
type osdRecord struct {
	ID        int
	UUID      string
	Encrypted bool
	Data, DB  struct{ Serial, VG, LV string }
}

// osdIn returns the OSD whose data is on the disk in a slot.
func (k *kernelCluster) osdIn(t *testing.T, slot int) osdRecord {
	t.Helper()
	serial := k.diskIn(t, slot).Serial
	all, err := k.deployments(t.Context())
	noError(t, err)
	for _, d := range all {
		var o osdRecord
		if json.Unmarshal([]byte(d.Annotations["castellan.ceph.io/osd-record"]), &o) == nil && o.Data.Serial == serial {
			return o
		}
	}
	t.Fatalf("no OSD is on the disk %s in slot %d", serial, slot)
	return osdRecord{}
}

// upSince returns the epoch of the last start of each OSD that is up.
func (k *kernelCluster) upSince(ctx context.Context) (map[int]int, error) {
	var dump struct {
		OSDs []struct {
			OSD, Up int
			UpFrom  int `json:"up_from"`
		}
	}
	err := k.cephJSON(ctx, &dump, "osd", "dump")
	epochs := map[int]int{}
	for _, o := range dump.OSDs {
		if o.Up == 1 {
			epochs[o.OSD] = o.UpFrom
		}
	}
	return epochs, err
}

// untilRestarted waits until the OSDs are up, and have started since before.
func (k *kernelCluster) untilRestarted(t *testing.T, before map[int]int, ids ...int) (now map[int]int) {
	t.Helper()
	k.until(t, fmt.Sprintf("the OSDs %v are up again", ids), func(ctx context.Context) (err error) {
		now, err = k.upSince(ctx)
		waiting := slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return now[id] > before[id] })
		return errors.Join(err, unless(len(waiting) == 0, "%v are not", waiting))
	})
	return now
}

func (k *kernelCluster) expectUnlocked(t *testing.T, volumes int) {
	t.Helper()
	if open := k.onNode(t, "dmsetup", "ls", "--target", "crypt"); strings.Count(open, "(") != volumes {
		t.Errorf("want %d dm-crypt mappings:\n%s", volumes, open)
	}
}

func (k *kernelCluster) createOnSharedDevices(t *testing.T) {
	k.create(t, hostDevices(plainA, plainB, encryptedA, encryptedB))
	for slot, metadata := range map[int]int{plainA: plainMetadata, plainB: plainMetadata, encryptedA: encryptedMetadata, encryptedB: encryptedMetadata} {
		if o := k.osdIn(t, slot); o.DB.Serial != k.diskIn(t, metadata).Serial || o.Encrypted != (slot >= encryptedA) {
			t.Errorf("slot %d has %+v", slot, o)
		}
	}
	k.expectUnlocked(t, 4)
	k.onNode(t, "touch", "/run/lock/lvm/shared")
	k.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", "deployment/"+deployment(0), "--", "rm", "/run/lock/lvm/shared")
}

// growDisks enlarges the disks of an encrypted and a plain OSD. The node's driver notices that only at a boot.
func (k *kernelCluster) growDisks(t *testing.T) {
	const growth = 2 << 30
	sizeOf := func(id int) int64 {
		var metadata struct {
			Size int64 `json:"bluestore_bdev_size,string"`
		}
		noError(t, k.cephJSON(t.Context(), &metadata, "osd", "metadata", fmt.Sprint(id)))
		return metadata.Size
	}
	want := map[int]int64{}
	for _, slot := range []int{encryptedA, plainA} {
		o := k.osdIn(t, slot)
		want[o.ID] = sizeOf(o.ID) + growth
		noError(t, k.g.GrowDisk(o.Data.Serial, growth))
	}
	k.cutPower(t, kernelnode.Boot{})
	for id, size := range want {
		// Ceph's metadata has the size of the device. Only the label says how much of it BlueStore uses.
		out := k.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", "deployment/"+deployment(id), "-c", "osd", "--",
			"od", "-An", "-tu8", "-j82", "-N8", fmt.Sprintf("/var/lib/ceph/osd/ceph-%d/block", id))
		used := strings.TrimSpace(out)
		if got := sizeOf(id); got < size || used != fmt.Sprint(got) {
			log := k.lab.MustKubectl(t, "-n", ceph.Namespace, "logs", "deployment/"+deployment(id), "-c", "activate")
			t.Errorf("osd.%d uses %s of %d bytes, want all of at least %d:\n%s", id, used, got, size, log)
		}
	}
}

// cutPower cuts the node's power and boots it. Only then do encrypted OSDs need their keys.
func (k *kernelCluster) cutPower(t *testing.T, b kernelnode.Boot) {
	before, err := k.upSince(t.Context())
	noError(t, err)
	k.reboot(t, b)
	k.untilRestarted(t, before, 0, 1, 2, 3)
	k.expectData(t)
	k.expectUnlocked(t, 4)
}

func (k *kernelCluster) reboot(t *testing.T, b kernelnode.Boot) {
	t.Helper()
	name := k.diskIn(t, plainA).Name
	noError(t, kernelnode.PowerOff(t.Context(), k.lab.Name, kernelnode.Name))
	g, err := kernelnode.PowerOn(t.Context(), k.lab.Name, kernelnode.Name, b)
	noError(t, err)
	if k.g = g; b.RenameDisks && k.diskIn(t, plainA).Name == name {
		t.Errorf("%s has kept its name", name)
	}
}

// replaceFailed replaces a plain OSD that has crashed on I/O errors, once the plugin has named its disk.
func (k *kernelCluster) replaceFailed(t *testing.T) {
	k.collectCrashes(t)
	id := k.osdIn(t, plainA).ID
	noError(t, k.g.SetFault(t.Context(), k.diskIn(t, plainA).Serial, guest.Failing))
	k.fill(t)
	k.until(t, fmt.Sprintf("osd.%d is down", id), func(ctx context.Context) error {
		up, err := k.upSince(ctx)
		return errors.Join(err, unless(up[id] == 0, "it is up"))
	})

	disk := k.diskIn(t, plainA)
	where := fmt.Sprintf("node %s, serial %s, slot %s", kernelnode.Name, disk.Serial, path.Base(disk.ByPath()))
	k.untilNamed(t, id, `\d+ crash(es)? from (an )?I/O errors?; `+regexp.QuoteMeta(where))

	// The crashing pod refreshes its LVs at each start. If it is stopped just then, the DB volume is left without its link.
	unlinkDB := func(old map[int]osdRecord) {
		db := old[plainA].DB
		k.onNode(t, "rm", "--force", "/dev/"+db.VG+"/"+db.LV)
	}

	// Ceph is healthy afterwards only if the replacement has archived the crash.
	k.replaceWith(t, unlinkDB, plainA)
	k.untilListed(t, "the new disk is not failing", fmt.Sprintf(`(?m)^%d .* up, in +no SMART data$`, id))

	// Later steps crash OSDs that are not replaced.
	k.patch(t, `{"spec":{"crashCollector":{"disable":true}}}`)
	k.expectData(t)
}

// replace replaces the OSDs in some slots, whose disks are all swapped at once. No other OSD restarts.
func (k *kernelCluster) replace(t *testing.T, slots ...int) {
	k.replaceWith(t, func(map[int]osdRecord) {}, slots...)
}

// replaceWith is like replace, and calls beforeSwap with the destroyed OSDs, by their slots.
func (k *kernelCluster) replaceWith(t *testing.T, beforeSwap func(old map[int]osdRecord), slots ...int) {
	before, err := k.upSince(t.Context())
	noError(t, err)
	old := k.requestSwap(t, slots...)
	beforeSwap(old)
	k.swapDisks(t, old)
	k.expectReplaced(t, old)
	now, err := k.upSince(t.Context())
	noError(t, err)
	for _, o := range old {
		delete(before, o.ID)
		delete(now, o.ID)
	}
	if !maps.Equal(before, now) {
		t.Errorf("the other OSDs were up since the epochs %v, and now since %v", before, now)
	}
}

// withoutRoom gives the data a copy on each OSD until the test ends, so that no OSD can be drained.
func (k *kernelCluster) withoutRoom(t *testing.T) {
	resize := func(ctx context.Context, size string) {
		_, err := k.ceph.Tool(ctx, nil, "ceph", "osd", "pool", "set", "lab", "size", size)
		noError(t, err)
	}
	resize(t.Context(), "4")
	t.Cleanup(func() { resize(context.WithoutCancel(t.Context()), "2") })
	k.expectData(t)
}

// untilWaitsFor waits until the status of an OSD's replacement has a text.
func (k *kernelCluster) untilWaitsFor(t *testing.T, id int, text string) {
	t.Helper()
	var waitsFor string
	k.until(t, fmt.Sprintf("the replacement of osd.%d says %q", id, text), func(ctx context.Context) error {
		phase, now, err := k.replacement(ctx, id)
		waitsFor = now
		return errors.Join(err, unless(strings.Contains(now, text), "it is %s: %s", phase, now))
	})
	t.Logf("osd.%d: %s", id, waitsFor)
}

// untilAdvised returns the command in the remedy of an OSD's replacement that begins with prefix, once there is one.
func (k *kernelCluster) untilAdvised(t *testing.T, id int, prefix string) (command string) {
	t.Helper()
	k.until(t, fmt.Sprintf("the replacement of osd.%d advises %q", id, prefix), func(ctx context.Context) error {
		var remedy []struct{ Command string }
		steps := k.clusterField(t, fmt.Sprintf(".status.storage.replacements[?(@.id==%d)].remedy", id))
		if err := json.Unmarshal([]byte(cmp.Or(steps, "[]")), &remedy); err != nil {
			return err
		}

		for _, step := range remedy {
			if strings.HasPrefix(step.Command, prefix) {
				command = step.Command
				return nil
			}
		}
		phase, waitsFor, err := k.replacement(ctx, id)
		return errors.Join(err, fmt.Errorf("it is %s: %s; the remedy is %s", phase, waitsFor, steps))
	})
	t.Logf("osd.%d: %s", id, command)
	return command
}

// replaceInPlace replaces an encrypted OSD that cannot be drained. Its new disk has been used before, and is wiped as advised.
func (k *kernelCluster) replaceInPlace(t *testing.T) {
	k.withoutRoom(t)
	old := k.osdIn(t, encryptedA)
	sh := k.terminal(t)
	sh.run(t, fmt.Sprintf("kubectl castellan osd replace %d --one-copy-fewer --confirm yes-really-replace-osd-%[1]d", old.ID))
	k.untilWaitsFor(t, old.ID, "pull the disk")

	// The disk gets its signature in a slot where it does not count as the new disk yet.
	const spareSlot = keyInVault
	k.plugBlank(t, spareSlot)
	used := k.diskIn(t, spareSlot)
	k.onNode(t, "mkswap", used.ByPath())
	_, err := k.g.PullDisk(t.Context(), used.Serial)
	noError(t, err)
	_, err = k.g.PullDisk(t.Context(), old.Data.Serial)
	noError(t, errors.Join(err, k.g.DropDisk(old.Data.Serial)))
	_, err = k.g.PlugDisk(t.Context(), used.Serial, encryptedA)
	noError(t, err)

	wipe := k.untilAdvised(t, old.ID, "wipefs ")
	if out, err := k.ceph.Tool(t.Context(), nil, "ceph", "osd", "info", fmt.Sprint(old.ID)); !strings.Contains(string(out), old.UUID) {
		t.Fatalf("osd.%d is %s (%v), want it intact while its new disk is refused", old.ID, out, err)
	}

	begun := time.Now()
	k.onNode(t, strings.Fields(wipe)...)
	k.untilRestarted(t, nil, old.ID)
	measured(t, "kernel-in-place/from-wipe-to-up", time.Since(begun))
	k.expectReplaced(t, map[int]osdRecord{encryptedA: old})
}

// rebuildOnOwnDisk rebuilds an encrypted OSD that shares its metadata device, without a swap.
func (k *kernelCluster) rebuildOnOwnDisk(t *testing.T) {
	k.withoutRoom(t)
	old := k.osdIn(t, encryptedB)
	before, err := k.upSince(t.Context())
	noError(t, err)

	k.terminal(t).run(t, fmt.Sprintf("kubectl castellan osd replace %d --same-disk --one-copy-fewer --confirm yes-really-replace-osd-%[1]d", old.ID))
	k.untilRestarted(t, before, old.ID)
	k.expectReplaced(t, map[int]osdRecord{encryptedB: old})
}

// pullWrongDisk pulls the disk of a sibling, which returns when the disk does, and then swaps the right one.
func (k *kernelCluster) pullWrongDisk(t *testing.T) {
	sibling := k.osdIn(t, encryptedB)
	old := k.requestSwap(t, encryptedA)
	before, err := k.upSince(t.Context())
	noError(t, err)
	_, err = k.g.PullDisk(t.Context(), sibling.Data.Serial)
	noError(t, err)
	k.fill(t)
	k.until(t, "the condition OSDsUp names the sibling", func(ctx context.Context) error {
		s, err := k.state(ctx)
		_, message := s.condition("OSDsUp")
		return errors.Join(err, unless(strings.Contains(message, fmt.Sprint("osd.", sibling.ID)), "%s", message))
	})
	_, err = k.g.PlugDisk(t.Context(), sibling.Data.Serial, encryptedB)
	noError(t, err)
	// Only a new pod activates the volumes again.
	k.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", fmt.Sprint("app=rook-ceph-osd,ceph-osd-id=", sibling.ID))
	k.untilRestarted(t, before, sibling.ID)
	k.onNode(t, "ls", "-L", "/dev/"+sibling.Data.VG+"/"+sibling.Data.LV, "/dev/"+sibling.DB.VG+"/"+sibling.DB.LV)
	k.swapDisks(t, old)
	k.expectReplaced(t, old)
	if now := k.osdIn(t, encryptedB); now != sibling {
		t.Errorf("%+v became %+v", sibling, now)
	}
}

// swapBesideStalledSibling swaps a disk while all I/O of another OSD on its metadata device hangs. The
// replacement finishes, and the node's report names the stalled disk.
func (k *kernelCluster) swapBesideStalledSibling(t *testing.T) {
	sibling := k.osdIn(t, encryptedB)
	old := k.requestSwap(t, encryptedA)
	reported := func(key string) string {
		return k.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "configmap", "rook-ceph-osd-kernel-status", "-o", "jsonpath={.data."+key+"}")
	}
	// The lab cannot pull a disk while udev waits for another.
	serial := old[encryptedA].Data.Serial
	_, err := k.g.PullDisk(t.Context(), serial)
	noError(t, errors.Join(err, k.g.DropDisk(serial)))
	k.until(t, "the node has reported that the disk is gone", func(context.Context) error {
		devices := reported("devices")
		return unless(strings.Contains(devices, sibling.Data.Serial) && !strings.Contains(devices, serial), "it has not")
	})
	noError(t, k.g.SetFault(t.Context(), sibling.Data.Serial, guest.Stalled))
	// An idle OSD has no request pending, and dm-delay does not count those that it holds.
	k.onNode(t, "sh", "-c", `for m in $(dmsetup ls --target crypt | cut -f1); do
		setsid --fork dd if=/dev/mapper/$m of=/dev/null bs=4k count=1 iflag=direct >/dev/null 2>&1; done`)
	k.plugBlank(t, encryptedA)
	k.untilRestarted(t, nil, old[encryptedA].ID)
	k.until(t, "the report names the stalled disk", func(context.Context) error {
		problems := reported("problems")
		return unless(strings.Contains(problems, sibling.Data.Serial), "its problems are %s", problems)
	})
	noError(t, k.g.SetFault(t.Context(), sibling.Data.Serial, guest.Healthy))
	k.expectReplaced(t, old)
	if now := k.osdIn(t, encryptedB); now != sibling {
		t.Errorf("%+v became %+v", sibling, now)
	}
}

// cutPowerDuringSwap cuts the power while the new OSD's store is being written.
func (k *kernelCluster) cutPowerDuringSwap(t *testing.T) {
	old := k.requestSwap(t, encryptedB)
	k.swapDisks(t, old)
	testlab.Until(t, kernelTimeout, "mkfs runs", func(ctx context.Context) error {
		_, err := k.g.Output(ctx, "pgrep", "-f", "ceph-osd.*--mkfs")
		return err
	})
	k.reboot(t, kernelnode.Boot{RenameDisks: true})
	k.expectReplaced(t, old)
}

// requestSwap waits until the disks in some slots may be pulled, and returns their OSDs by slot.
func (k *kernelCluster) requestSwap(t *testing.T, slots ...int) map[int]osdRecord {
	t.Helper()
	old := map[int]osdRecord{}
	for _, slot := range slots {
		old[slot] = k.osdIn(t, slot)
		k.annotate(t, old[slot].ID, replaceAnnotation, fmt.Sprintf("yes-really-replace-osd-%d", old[slot].ID))
	}
	for _, o := range old {
		k.until(t, fmt.Sprintf("osd.%d is ready for the swap", o.ID), func(ctx context.Context) error {
			all, err := k.deployments(ctx)
			phase, waitsFor, _ := k.replacement(ctx, o.ID)
			return errors.Join(err, unless(all[deployment(o.ID)].Annotations[readyAnnotation] != "", "it is %s: %s", phase, waitsFor))
		})
	}
	return old
}

func (k *kernelCluster) swapDisks(t *testing.T, old map[int]osdRecord) {
	t.Helper()
	for _, o := range old {
		_, err := k.g.PullDisk(t.Context(), o.Data.Serial)
		noError(t, errors.Join(err, k.g.DropDisk(o.Data.Serial)))
	}
	for slot := range old {
		k.plugBlank(t, slot)
	}
}

// expectReplaced waits for the new OSDs, which must have kept their IDs and database volumes.
func (k *kernelCluster) expectReplaced(t *testing.T, old map[int]osdRecord) {
	t.Helper()
	for slot, was := range old {
		k.untilRestarted(t, nil, was.ID)
		k.untilIdle(t, was.ID)
		if o := k.osdIn(t, slot); o.ID != was.ID || o.UUID == was.UUID || o.DB != was.DB || o.Encrypted != was.Encrypted {
			t.Errorf("%+v became %+v", was, o)
		}
	}
	k.expectData(t)
	if tables := k.onNode(t, "dmsetup", "table"); strings.Contains(tables, " error") {
		t.Errorf("a mapping of a pulled disk is left:\n%s", tables)
	}
	k.expectUnlocked(t, 4)
}

// mapImage writes an image through the kernel client, with the CSI driver's key, and reads it through librbd.
func (k *kernelCluster) mapImage(t *testing.T) {
	secret := func(name string) map[string][]byte {
		s, err := k.lab.Kube().CoreV1().Secrets(ceph.Namespace).Get(t.Context(), name, metav1.GetOptions{})
		noError(t, err)
		return s.Data
	}
	name, user := "lab/"+uniqueName("image"), secret("rook-csi-rbd-node")
	_, err := k.ceph.Tool(t.Context(), nil, "rbd", "create", name, "--size=8", "--image-feature=layering")
	noError(t, err)
	data := make([]byte, 8<<20)
	_, _ = rand.Read(data) // never fails
	noError(t, k.g.Put(t.Context(), "/run/data", 0o600, bytes.NewReader(data)))
	noError(t, k.g.Put(t.Context(), "/run/key", 0o600, bytes.NewReader(user["userKey"])))
	mons := string(secret("rook-ceph-config")["mon_host"])
	device := k.onNode(t, "timeout", "120", "rbd", "map", name, "--id", string(user["userID"]), "--keyfile", "/run/key", "-m", mons)
	k.onNode(t, "dd", "if=/run/data", "of="+device, "bs=1M", "oflag=direct")
	k.onNode(t, "rbd", "unmap", device)
	if got, err := k.ceph.Tool(t.Context(), nil, "rbd", "export", name, "-"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the image is not what was written: %d bytes, %v", len(got), err)
	}
}

// cleanUp destroys the cluster. The plain OSDs' volumes are inactive by then, and the others unlocked.
func (k *kernelCluster) cleanUp(t *testing.T) {
	a, b := k.osdIn(t, plainA), k.osdIn(t, plainB)
	const hold = "lab.castellan.ceph.io/hold:NoSchedule" // keeps the cleanup Job off the node
	k.lab.MustKubectl(t, "taint", "--overwrite", "node", kernelnode.Name, hold)
	k.patch(t, `{"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
	k.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--wait=false")
	k.until(t, "the OSDs have stopped", func(context.Context) error {
		pods := k.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-osd", "-o", "name")
		return unless(pods == "", "there are %s", pods)
	})
	k.onNode(t, "vgchange", "--activate", "n", a.Data.VG, b.Data.VG, a.DB.VG)
	k.lab.MustKubectl(t, "taint", "node", kernelnode.Name, hold+"-")
	k.until(t, "the CephCluster is gone", func(ctx context.Context) error {
		s, err := k.state(ctx)
		return unless(apierrors.IsNotFound(err), "%v %s", err, s.Status.Message)
	})
	k.nothingLeft(t)
	if tables := k.onNode(t, "dmsetup", "table"); tables != "No devices found" {
		t.Errorf("mappings are left:\n%s", tables)
	}
	for slot := plainA; slot <= encryptedMetadata; slot++ {
		if signatures := k.onNode(t, "wipefs", k.diskIn(t, slot).Path()); signatures != "" {
			t.Errorf("slot %d is not blank:\n%s", slot, signatures)
		}
	}
	k.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "deployment", "rook-ceph-tools") // it has the old cluster's key
}

// createWithPVCs creates a cluster on the same six disks. Two of them become encrypted OSDs on PVCs.
func (k *kernelCluster) createWithPVCs(t *testing.T) {
	for _, slot := range []int{plainB, encryptedB} {
		k.lab.OfferBlockVolume(t, "local", fmt.Sprint("slot", slot), k.diskIn(t, slot).ByID(), "10Gi", kernelnode.Name)
	}
	// udev has missed the erasure of one disk.
	number := k.onNode(t, "cat", "/sys/block/"+k.diskIn(t, plainA).Name+"/dev")
	k.onNode(t, "sed", "-i", "$a E:ID_FS_TYPE=LVM2_member", "/run/udev/data/b"+number)
	k.create(t, hostDevices(plainA, encryptedA)+`,"storageClassDeviceSets":[{"name":"set","count":2,"encrypted":true,"placement":`+onKernelNode+
		`,"volumeClaimTemplates":[{"metadata":{"name":"data"},"spec":{"storageClassName":"local","volumeMode":"Block",`+
		`"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"10Gi"}}}}]}]`)
	k.expectUnlocked(t, 4)
}

// untilKeys waits until the keys of the PVCs pass a check, and returns them by PVC. states holds their states.
func (k *kernelCluster) untilKeys(t *testing.T, what string, ok func(keys map[string]string, states []string) bool) (keys map[string]string) {
	t.Helper()
	testlab.Until(t, kernelTimeout, what, func(ctx context.Context) error {
		list, err := k.lab.Kube().CoreV1().Secrets(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "pvc_name"})
		if err != nil {
			return err
		}
		var states []string
		keys = map[string]string{}
		for _, s := range list.Items {
			keys[s.Labels["pvc_name"]] = string(s.Data["dmcrypt-key"])
			states = append(states, s.Labels["castellan.ceph.io/key-state"])
		}
		return unless(len(keys) == 2 && ok(keys, states), "they are %v", states)
	})
	return keys
}

// rotateThroughPowerCut cuts the power while a key rotates. In the end the new keys open the volumes, and
// so do the replaced ones, which a backup may hold.
func (k *kernelCluster) rotateThroughPowerCut(t *testing.T) {
	ready := func(_ map[string]string, states []string) bool {
		return slices.Equal(states, []string{"Ready", "Ready"})
	}
	first := k.untilKeys(t, "the keys are ready", ready)
	k.patch(t, `{"spec":{"security":{"keyRotation":{"enabled":true,"schedule":"* * * * *"}}}}`)
	k.untilKeys(t, "one key has rotated and the next rotates", func(keys map[string]string, states []string) bool {
		return !maps.Equal(keys, first) && slices.Contains(states, "Rotating")
	})
	k.cutPower(t, kernelnode.Boot{RenameDisks: true})
	rotated := k.untilKeys(t, "both keys have rotated", func(keys map[string]string, states []string) bool {
		unchanged := func(pvc string) bool { return keys[pvc] == first[pvc] }
		return ready(keys, states) && !slices.ContainsFunc(slices.Collect(maps.Keys(keys)), unchanged)
	})
	k.readAll(t)
	for pvc, key := range rotated {
		volume := k.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pvc", pvc, "-o", "jsonpath={.spec.volumeName}")
		path := k.lab.MustKubectl(t, "get", "pv", volume, "-o", "jsonpath={.spec.local.path}")
		opens := func(key string) bool {
			res, err := k.g.ExecInput(t.Context(), strings.NewReader(key), "cryptsetup", "open", "--test-passphrase", "--key-file", "-", path)
			noError(t, err)
			return res.ExitCode == 0
		}
		if stored, old := opens(key), opens(first[pvc]); !stored || !old {
			t.Errorf("%s opens with its stored key: %t, with its first key: %t", pvc, stored, old)
		}
	}
}

// TestMultipath runs a raw and an encrypted OSD on disks with two paths, under multipathd, through an
// update, the loss of a path and a power cut. It needs a lab of its own.
func TestMultipath(t *testing.T) {
	k := startKernelCluster(t, plainA, plainB)
	k.ceph.OSDs = 2
	boot := kernelnode.Boot{RenameDisks: true}
	var devices []string
	for _, slot := range []int{plainA, plainB} {
		serial := k.diskIn(t, slot).Serial
		if k.diskIn(t, slot+plainB).Serial == "" {
			noError(t, k.g.AddPath(t.Context(), serial, slot+plainB))
		}
		boot.Multipath = append(boot.Multipath, serial)
		devices = append(devices, fmt.Sprintf(`{"name":"/dev/disk/by-id/dm-uuid-mpath-UBD_%s","config":{"encryptedDevice":"%t"}}`, serial, slot == plainB))
	}
	reboot := func() {
		k.reboot(t, boot)
		k.until(t, "both disks have two paths", func(context.Context) error {
			paths := k.onNode(t, "multipath", "-ll")
			return unless(strings.Count(paths, " active ready ") == 4, "%s", paths)
		})
	}
	restarted := func(change func()) {
		before, err := k.upSince(t.Context())
		noError(t, err)
		change()
		k.untilRestarted(t, before, 0, 1)
		k.expectData(t)
	}
	reboot()
	k.create(t, fmt.Sprintf(`"nodes":[{"name":%q,"devices":[%s]}]`, kernelnode.Name, strings.Join(devices, ",")))

	restarted(func() {
		for _, slot := range []int{plainA, plainB} {
			k.onNode(t, "multipathd", "del", "path", k.diskIn(t, slot).Name)
		}
		k.patch(t, `{"spec":{"continueUpgradeAfterChecksEvenIfNotHealthy":true,"annotations":{"osd":{"example.com/update":"1"}}}}`)
	})
	restarted(reboot)
	for _, id := range []int{0, 1} {
		var metadata struct {
			Node string `json:"bluestore_bdev_dev_node"`
		}
		noError(t, k.cephJSON(t.Context(), &metadata, "osd", "metadata", fmt.Sprint(id)))
		if !strings.HasPrefix(metadata.Node, "/dev/dm-") {
			t.Errorf("osd.%d runs on the single path %s", id, metadata.Node)
		}
	}
}
