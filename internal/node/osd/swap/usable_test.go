package swap

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func rejected(reason string) func(*device.Device) {
	return func(d *device.Device) { d.Inventory = &device.Inventory{Rejected: []string{reason}} }
}

// No way of choosing a disk waives a check, and the command to wipe it is printed only where it can do no harm.
func TestUnusableDisks(t *testing.T) {
	partitioned := func(d *device.Device) { d.PartTable, d.Children = "gpt", []string{"sdb1"} }
	partition := device.Device{Name: "sdb1", Path: "/dev/sdb1", Type: device.Partition, Size: tb}
	mounted, mapped := partition, partition
	mounted.Mounts = []string{"/data"}
	mapped.Type = device.LVM

	for name, c := range map[string]struct {
		change func(*device.Device)
		// child is a device on the disk, and volume the path of a PersistentVolume.
		child  device.Device
		volume string
		// want is a part of the question, and wipe whether the remedy has the wipe command.
		want string
		wipe bool
	}{
		"a filesystem":                     {change: withXFS, want: "xfs", wipe: true},
		"only a backup GPT":                {change: rejected(device.HasBackupGPT), want: "GPT", wipe: true},
		"idle partitions":                  {change: partitioned, child: partition, want: "sdb1", wipe: true},
		"a mounted partition":              {change: partitioned, child: mounted, want: "is in use"},
		"a logical volume":                 {change: partitioned, child: mapped, want: "is in use"},
		"mounted on the host":              {change: func(d *device.Device) { withXFS(d); rejected(device.Locked)(d) }, want: "is in use"},
		"used by a pod":                    {change: rejected(device.PodVolume), want: "is in use"},
		"another OSD":                      {change: holdingOSD(7), want: "osd.7"},
		"a PersistentVolume":               {change: withXFS, volume: slotPath(1), want: "PersistentVolume vm"},
		"a partition is one":               {change: partitioned, child: partition, volume: "/dev/sdb1", want: "PersistentVolume vm"},
		"attached by USB":                  {change: rejected(device.OnUSB), want: "USB"},
		"too small for any":                {change: size(1 << 30), want: "an OSD needs"},
		"the second path of a disk in use": {change: func(d *device.Device) { withXFS(d); rejected("Is the same disk as sdx, which is in use")(d) }, want: "sdx"},
		"unreadable":                       {change: func(d *device.Device) { d.Inventory = &device.Inventory{Failed: true, Rejected: []string{"EIO"}} }, want: "EIO"},
	} {
		devices := []device.Device{disk(1, "NEW", c.change), c.child}
		if devices[0].Inventory == nil && contentsOf(devices[0]) != "" {
			rejected(device.HasFilesystem)(&devices[0])
		}
		var volumes []wire.PersistentVolume
		if c.volume != "" {
			volumes = []wire.PersistentVolume{{Name: "vm", Path: c.volume}}
		}

		for how, pending := range map[string]wire.Pending{
			"in the slot": pendingOSD(5, 1),
			"named":       pendingOSD(5, 2, namedDisk(slotPath(1))),
			"swapped":     pendingOSD(5, 1, func(p *wire.Pending) { p.Swapped = true }),
		} {
			got := Find([]wire.Pending{pending}, devices, volumes...)
			question := got.Questions[5]
			if len(got.Matches) > 0 || !got.Refused || !strings.Contains(question, c.want) {
				t.Errorf("%s, %s: %+v, want a refusal with %q", name, how, got, c.want)
			}
			remedy := got.Wipes[5].Advice("n1", "use another").String()
			if advised := strings.HasSuffix(remedy, ": wipefs --all /dev/disk/by-id/ata-X_NEW"); advised != c.wipe || strings.Contains(question, "wipefs") {
				t.Errorf("%s, %s: the question is %q and the remedy %q, want the wipe command in the remedy: %t", name, how, question, remedy, c.wipe)
			}
		}
	}
}

// With udev 252, all namespaces of an NVMe controller have the controller's link.
func TestWipeNamesNoSharedLink(t *testing.T) {
	const own = "/dev/disk/by-id/nvme-eui.02"
	stopped := disk(1, "ONE", holdingOSD(7))
	used := disk(2, "ONE", withXFS, rejected(device.HasFilesystem))
	for want, links := range map[string][]string{"": used.Links, own: append([]string{own}, used.Links...)} {
		used.Links = links
		if got := WipeOf(used, []device.Device{stopped, used}, nil); got == nil || got.ByID != want {
			t.Errorf("with the links %v, the evidence is %+v, want the link %q", links, got, want)
		}
	}
}

// An OSD whose metadata device has gone too could not be created, so its new data disk must not lead to a destroy.
func TestMatchNeedsAMetadataDevice(t *testing.T) {
	pending := pendingOSD(5, 1, func(p *wire.Pending) {
		p.MetadataDisk = wire.Disk{Serial: "FAST", ByPath: slotPath(3)}
		p.MetadataBytes = tb
	})
	for want, successor := range map[string]device.Device{
		"":                     disk(3, "FASTER"),
		"is gone too":          {},
		"holds a xfs":          disk(3, "FASTER", withXFS),
		"insert a larger disk": disk(3, "FASTER", size(tb/2)),
	} {
		got := Find([]wire.Pending{pending}, []device.Device{disk(1, "NEW"), successor})
		if matched := got.Matches[5].MetadataSerial == "FASTER"; matched != (want == "") || !strings.Contains(got.Questions[5], want) {
			t.Errorf("with %+v: %+v, want the question %q, or a match if there is none", successor, got, want)
		}
	}
}

// A shredded or crypto-erased spare begins with random data, and so does an encrypted disk that is attached for another purpose.
func TestRandomDataNeedsTheSlotOrAName(t *testing.T) {
	for how, c := range map[string]struct {
		pending wire.Pending
		matches bool
	}{
		"in the slot":     {pendingOSD(5, 1), true},
		"named":           {pendingOSD(5, 2, namedDisk(slotPath(1))), true},
		"in another slot": {pendingOSD(5, 2), false},
	} {
		got := Find([]wire.Pending{c.pending}, []device.Device{disk(1, "NEW", rejected(device.HasUnknownData))})
		if matched := len(got.Matches) > 0; matched != c.matches || (got.Questions[5] == "") != c.matches {
			t.Errorf("%s: %+v, want a match: %t, and otherwise a question", how, got, c.matches)
		}
	}
}
