package inspect

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/run"
)

func TestBlockVolumeOfAPodIsNotBlank(t *testing.T) {
	image := filepath.Join(root(t, nil, nil), "dev/sdb")
	if err := os.Truncate(image, minSize); err != nil {
		t.Fatal(err)
	}
	expect := func(path string, want ...string) {
		t.Helper()
		if got, err := (Node{Root: "/", Run: run.Exec{}}).Inventory(t.Context(), path); err != nil || !slices.Equal(got.Rejected, want) {
			t.Errorf("%s: %+v, %v; want %q", path, got, err, want)
		}
	}
	volume, other := attachLoop(t, image), attachLoop(t, image)
	kubelet := attachLoop(t, volume)
	expect(volume, device.PodVolume)
	expect(kubelet, device.PodVolume)
	expect(other)

	// Loop devices may have no partitions, so this one is in a copy of sysfs.
	number, err := blockDeviceBelowLoop(kubelet)
	if err != nil {
		t.Fatal(err)
	}
	dir := root(t, nil, map[string]string{"sys/sdb/dev": number + "\n", "sys/sdb/sdb1/.": "", "sys/class/block/loop0/loop/.": ""})
	for link, target := range map[string]string{"dev/loop0": kubelet, "sys/class/block/sdb1": "../../sdb/sdb1"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if used, err := (Node{Root: dir}).UsedByPod(t.Context(), device.Device{Name: "sdb1", Type: device.Partition, MajMin: "259:1"}); !used {
		t.Errorf("a partition of the volume is unused: %v", err)
	}
}
