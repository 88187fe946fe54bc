package inspect

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

func TestDevicesStackedOnRBDAreNotRead(t *testing.T) {
	h := newHost(t)
	n := h.node("",
		h.add("rbd0", "disk", ""), h.add("loop0", "loop", "", "rbd0"), h.add("dm-0", "crypt", "", "loop0"), h.add("dm-1", "lvm", "", "dm-0"),
		h.add("sda", "disk", ""))
	h.expectFound(n, "sda")
	if got, err := n.Hidden(t.Context()); err != nil || !slices.Equal(got, []string{"dm-0", "dm-1", "loop0", "rbd0"}) {
		t.Errorf("Hidden = %q, %v; want every device that the scan must not read", got, err)
	}
	if _, err := n.Inventory(t.Context(), "/dev/loop0"); err == nil || !strings.Contains(err.Error(), "network block device") {
		t.Errorf("Inventory of loop0 = %v, want it refused as a network block device", err)
	}
	n.SkipLVM = true
	h.expectFound(n, "sda")
}

// With Until, the scan reads the BlueStore disk first and stops there. With Only, it reads only the named disk.
func TestScanForOneOSD(t *testing.T) {
	h := newHost(t)
	n := h.node("", h.add("sda", "disk", ""), h.add("sdb", "disk", `,"fstype":"ceph_bluestore"`), h.add("sdc", "disk", ""))
	n.Until = fmt.Sprintf("%-36s", "sdb") // The fake uuid is the name, padded to the length of a uuid.
	h.expectFound(n, "sdb")

	n.Until, n.Only = "", []string{"/dev/sdc"}
	h.expectFound(n, "sdc")
	if got, err := n.Hidden(t.Context()); err != nil || !slices.Equal(got, []string{"sda", "sdb"}) {
		t.Errorf("Hidden = %q, %v; want every device that the scan must not read", got, err)
	}
}

func TestMultipathDiskIsFoundOnce(t *testing.T) {
	h := newHost(t)
	multipath := `,"children":[` + h.add("dm-0", "mpath", "", "sda", "sdb") + `]`
	n := h.node("", h.add("sda", "disk", multipath), h.add("sdb", "disk", multipath))
	h.expectFound(n, "dm-0")
	if got, err := n.Hidden(t.Context()); err != nil || !slices.Equal(got, []string{"sda", "sdb"}) {
		t.Errorf("Hidden = %q, %v; want every device that the scan must not read", got, err)
	}
}

// The disk sda has the partition sda1. The scan drops the partition as a phantom only if the disk holds an OSD and the
// partition shows no content of its own.
func TestPhantomPartitions(t *testing.T) {
	const blank, sameLabel, otherLabel, unreadable = "blank", "same label", "other label", "unreadable"
	for name, tc := range map[string]struct {
		// disk and partition are further lsblk fields of sda and sda1.
		disk, partition string
		// content is what the first block of sda1 holds.
		content string
		// diskBlank removes the OSD's label from sda.
		diskBlank bool
		// phantom is true if sda1 must be dropped.
		phantom bool
	}{
		"phantom":                  {content: blank, phantom: true},
		"with udev's copy":         {disk: `,"fstype":"ceph_bluestore"`, partition: `,"fstype":"ceph_bluestore"`, content: blank, phantom: true},
		"blkid sees the table too": {disk: `,"pttype":"atari"`, content: blank, phantom: true},
		"at the start of the disk": {content: sameLabel, phantom: true},
		"unreadable":               {content: unreadable},
		"no OSD on the disk":       {diskBlank: true, content: blank},
		"in a real table":          {disk: `,"pttype":"dos"`, content: blank},
		"with a file system":       {partition: `,"fstype":"xfs"`, content: blank},
		"mounted":                  {partition: `,"mountpoints":["/data"]`, content: blank},
		"mapped":                   {partition: `,"children":[{"kname":"dm-0","type":"crypt"}]`, content: blank},
		"with another OSD":         {content: otherLabel},
		"not a partition":          {partition: `,"type":"raid1"`, content: blank},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			disk := h.add("sda", "disk", tc.disk+`,"children":[`+h.add("sda1", "part", tc.partition)+`]`)
			osd, err := os.ReadFile(h.loop["sda"])
			if err != nil {
				t.Fatal(err)
			}
			write := func(name string, content []byte) {
				if err := os.WriteFile(h.loop[name], content, 0); err != nil {
					t.Fatal(err)
				}
			}
			switch tc.content {
			case blank:
				write("sda1", make([]byte, label.Size))
			case sameLabel:
				write("sda1", osd)
			case unreadable:
				write("sda1", append(osd[:60:60], bytes.Repeat([]byte{0xff}, 100)...))
			}
			if tc.diskBlank {
				write("sda", make([]byte, label.Size))
			}

			got, err := h.node("", disk, h.add("sdb1", "part", "")).Scan(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if dropped := device.Find(got.Devices, "sda1") < 0; dropped != tc.phantom {
				t.Fatalf("sda1 is dropped: %t, want %t; devices: %+v", dropped, tc.phantom, got.Devices)
			}
			sda := got.Devices[device.Find(got.Devices, "sda")]
			if tc.phantom && (len(sda.Children) > 0 || sda.PartTable != "" || len(got.Found) != 2) {
				t.Errorf("traces of the partition remain: %+v", got)
			}
		})
	}
}

func TestErasingRefusesAnOpenPartition(t *testing.T) {
	t.Parallel()
	image := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(image, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	loop := attachLoop(t, "--partscan", image)
	disk, err := os.Open(loop)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = disk.Close() }()
	out, _ := exec.Command("addpart", loop, "1", "8", "8").CombinedOutput()
	partition, err := os.Open(loop + "p1")
	if err != nil {
		t.Skipf("needs partitions on loop devices: %v: %s", err, out)
	}
	erased := false
	erase := func() error { erased = true; return nil }
	if err := EraseUnlessPartitionInUse(disk, erase); err == nil || erased {
		t.Errorf("with an open partition: erased %t, error %v; want a refusal", erased, err)
	}

	_ = partition.Close()
	if err := EraseUnlessPartitionInUse(disk, erase); err != nil || !erased {
		t.Errorf("with a closed partition: erased %t, error %v; want it erased", erased, err)
	}
}

// dm-0 is an untagged LV, dm-1 is a leg of its mirror, and dm-2 has ceph-volume's tags. Only the label of dm-0 is read.
// With SkipLVM the tags are unknown, so dm-2 is read too.
func TestRawOSDOnALogicalVolume(t *testing.T) {
	h := newHost(t)
	h.link("dev/mapper/vg-raw", "../dm-0")
	h.link("dev/mapper/vg-tagged", "../dm-2")
	mirror := `,"children":[` + h.add("dm-0", "lvm", `,"path":"/dev/mapper/vg-raw"`) + `]`
	n := h.node(`{"vg_name":"vg","lv_name":"raw","lv_size":"1"},{"vg_name":"vg","lv_name":"tagged","lv_size":"1","lv_tags":"ceph.osd_id=null"}`,
		h.add("dm-1", "lvm", mirror), h.add("dm-2", "lvm", `,"path":"/dev/mapper/vg-tagged"`))
	h.expectFound(n, "dm-0")
	n.SkipLVM = true
	h.expectFound(n, "dm-0", "dm-2")
}

func TestLimitedScanListsVolumesWithoutReadingThem(t *testing.T) {
	h := newHost(t)
	n := h.node("", h.add("dm-0", "lvm", ""), h.add("sda", "disk", ""), h.add("sdb", "disk", ""))
	n.Only, n.SkipLVM = []string{"/dev/sda"}, true
	h.expectFound(n, "sda")
	if observed, _ := n.Scan(t.Context()); len(observed.Devices) != 2 || observed.Devices[0].Name != "dm-0" {
		t.Errorf("devices = %+v, want dm-0 and sda", observed.Devices)
	}
}
