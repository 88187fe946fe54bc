package inspect

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// The kubelet keeps a loop device on a pod's block volume. The volume, that loop device and a partition of the volume all
// count as used. A loop device over a file does not.
func TestBlockVolumeOfAPodIsNotBlank(t *testing.T) {
	image := filepath.Join(newRoot(t, nil, nil), "dev/sdb")
	if err := os.Truncate(image, device.MinSize); err != nil {
		t.Fatal(err)
	}
	expectRejectedFor := func(path string, want ...string) {
		t.Helper()
		if got, err := (Node{Root: "/", Run: run.Exec{}}).Inventory(t.Context(), path); err != nil || !slices.Equal(got.Rejected, want) {
			t.Errorf("%s: %+v, %v; want %q", path, got, err, want)
		}
	}
	volume, loopOverFile := attachLoop(t, image), attachLoop(t, image)
	kubeletLoop := attachLoop(t, volume)
	expectRejectedFor(volume, device.PodVolume)
	expectRejectedFor(kubeletLoop, device.PodVolume)
	expectRejectedFor(loopOverFile)

	// Loop devices may have no partitions, so this one is in a copy of sysfs.
	number, err := blockDeviceBelowLoop(kubeletLoop)
	if err != nil {
		t.Fatal(err)
	}
	dir := newRoot(t, nil, map[string]string{"sys/sdb/dev": number + "\n", "sys/sdb/sdb1/.": "", "sys/class/block/loop0/loop/.": ""})
	for link, target := range map[string]string{"dev/loop0": kubeletLoop, "sys/class/block/sdb1": "../../sdb/sdb1"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if used, err := (Node{Root: dir}).UsedByPod(t.Context(), device.Device{Name: "sdb1", Type: device.Partition, MajMin: "259:1"}); !used {
		t.Errorf("a partition of the volume is unused: %v", err)
	}
}

// Without a multipath device, two PersistentVolumes can be on two paths of one disk.
func TestPathOfADiskInUseIsNotBlank(t *testing.T) {
	image := filepath.Join(newRoot(t, make([]byte, 1<<20), nil), "dev/sdb")
	kubelet := attachLoop(t, attachLoop(t, image))
	podVolume, err := blockDeviceBelowLoop(kubelet)
	if err != nil {
		t.Fatal(err)
	}

	const entry = `{"kname":%q,"type":"disk","size":10737418240,"fstype":"mpath_member","wwn":%q,"maj:min":%q,"children":[%s]}`
	for name, tc := range map[string]struct {
		wwn, number, holder string
		want                bool
	}{
		"the other path is idle":           {wwn: "0x5", number: "8:32"},
		"the other path is a pod's volume": {wwn: "0x5", number: podVolume, want: true},
		"the other path has a holder":      {wwn: "0x5", number: "8:32", holder: `{"kname":"dm-0","type":"mpath"}`, want: true},
		"another disk is a pod's volume":   {wwn: "0x6", number: podVolume},
	} {
		dir := newRoot(t, nil, map[string]string{"sys/class/block/loop0/loop/.": ""})
		growSDB(t, dir, sizeOfSDB)
		if err := os.Symlink(kubelet, filepath.Join(dir, "dev/loop0")); err != nil {
			t.Fatal(err)
		}
		lsblk := `{"blockdevices":[` + fmt.Sprintf(entry, "sdb", "0x5", "8:16", "") + "," + fmt.Sprintf(entry, "sdc", tc.wwn, tc.number, tc.holder) + "]}"

		inventory, err := Node{Root: dir, Run: answers{"lsblk": {out: lsblk}, "blkid": {code: blkidNothing}}}.Inventory(t.Context(), "/dev/sdb")
		if got := strings.Contains(strings.Join(inventory.Rejected, ";"), "same disk as /dev/sdc"); err != nil || got != tc.want {
			t.Errorf("%s: rejected for %q, %v; want /dev/sdc among the reasons: %t", name, inventory.Rejected, err, tc.want)
		}
	}
}
