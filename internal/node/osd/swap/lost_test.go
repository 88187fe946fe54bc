package swap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

type node struct {
	devices []device.Device
	scan    error
	heads   map[string]error
	unread  map[string]error
}

func (n node) Scan(context.Context) (inspect.Result, error) {
	return inspect.Result{Devices: n.devices, Unreadable: n.unread}, n.scan
}

func (n node) Head(_ context.Context, path string) ([]byte, error) {
	if err, ok := n.heads[path]; ok {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return make([]byte, 4096), nil
}

func TestOnlyALostDeviceIsLost(t *testing.T) {
	fast := device.Device{Name: "nvme0n1", Path: "/dev/nvme0n1", Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "FAST"}
	with := func(change func(*device.Device)) device.Device {
		d := fast
		change(&d)
		return d
	}
	data := device.Device{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "HDD"}
	nameless := with(func(d *device.Device) { d.Serial = "" })
	for name, c := range map[string]struct {
		node
		old         wire.Disk
		wantMessage string // "" is lost
	}{
		"it is not in the node":            {node{devices: []device.Device{data}}, wire.Disk{Serial: "FAST"}, ""},
		"another is in its place":          {node{devices: []device.Device{data, with(func(d *device.Device) { d.Serial = "NEW" })}}, wire.Disk{Serial: "FAST"}, ""},
		"the kernel gives it no size":      {node{devices: []device.Device{with(func(d *device.Device) { d.Size = 0 })}}, wire.Disk{Serial: "FAST"}, ""},
		"every read fails":                 {node{devices: []device.Device{fast}, heads: map[string]error{fast.Path: syscall.EIO}}, wire.Disk{Serial: "FAST"}, ""},
		"it can be read":                   {node{devices: []device.Device{data, fast}}, wire.Disk{Serial: "FAST"}, "/dev/nvme0n1 (serial FAST) can be read"},
		"its node in /dev is missing":      {node{devices: []device.Device{fast}, heads: map[string]error{fast.Path: os.ErrNotExist}}, wire.Disk{Serial: "FAST"}, "is not known"},
		"it does not answer":               {node{devices: []device.Device{fast}, heads: map[string]error{fast.Path: errors.New("no answer within 30s")}}, wire.Disk{Serial: "FAST"}, "is not known"},
		"a disk hangs":                     {node{unread: map[string]error{"sdb": inspect.ErrStalled}}, wire.Disk{Serial: "FAST"}, "sdb: it does not answer"},
		"the device scan fails":            {node{scan: errors.New("lsblk: no answer")}, wire.Disk{Serial: "FAST"}, "is not known"},
		"one without a serial may be it":   {node{devices: []device.Device{nameless}}, wire.Disk{ByPath: "/dev/disk/by-path/p"}, "may be, the old device"},
		"it has its OSD's database, still": {node{devices: []device.Device{with(func(d *device.Device) { d.Serial, d.OSDs = "X", []device.OSD{{ID: 5, UUID: "u5", Role: device.RoleDB}} })}}, wire.Disk{Serial: "FAST"}, "can be read"},
	} {
		err := VerifyLost(t.Context(), c.node, wire.Pending{OSD: 5, UUID: "u5", Metadata: true, Old: c.old})
		if (err == nil) != (c.wantMessage == "") || err != nil && !strings.Contains(err.Error(), c.wantMessage) {
			t.Errorf("%s: %v, want %q", name, err, c.wantMessage)
		}
	}
}

// A metadata device need not be a disk. RAID and multipath devices have no serial, and their
// member disks are not recorded.
func TestASetOfDisksIsLostWithAllOfThem(t *testing.T) {
	const id = "/dev/disk/by-id/md-uuid-1"
	member := func(name, fs string, in ...string) device.Device {
		return device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "S" + name, FSType: fs, Children: in}
	}
	set := func(name string, kind device.Type, change func(*device.Device)) device.Device {
		d := device.Device{Name: name, Path: "/dev/" + name, Type: kind, Size: 1 << 40, HasNode: true, FSType: "LVM2_member", Children: []string{"dm-9"}, Parents: []string{"sda", "sdb"}}
		change(&d)
		return d
	}
	byID := func(d *device.Device) { d.Links = []string{id} }
	byOSD := func(d *device.Device) { d.OSDs = []device.OSD{{ID: 5, UUID: "u5", Role: device.RoleDB}} }
	another := func(d *device.Device) { d.Links = []string{id + "2"} }
	in := func(fs, name string) []device.Device {
		return []device.Device{member("sda", fs, name), member("sdb", fs, name)}
	}
	nameless := in("mpath_member", "dm-0")
	nameless[0].Serial, nameless[1].Serial = "", ""
	raid, broken := in("linux_raid_member", "md0"), map[string]error{"/dev/md0": syscall.EIO}
	all := map[string]error{"/dev/md0": syscall.EIO, "/dev/sda": syscall.EIO, "/dev/sdb": syscall.ENXIO}
	for name, c := range map[string]struct {
		node
		wantMessage string // "" is lost
	}{
		"a RAID set, by its link":             {node{devices: append(raid, set("md0", "raid1", byID))}, "can be read"},
		"a RAID set, by what is on it":        {node{devices: append(raid, set("md0", "raid1", byOSD))}, "can be read"},
		"a multipath device":                  {node{devices: append(nameless, set("dm-0", device.Multipath, byOSD))}, "can be read"},
		"a RAID set that fails, and no disk":  {node{devices: append(raid, set("md0", "raid1", byID)), heads: broken}, "/dev/sda (serial Ssda) can be read"},
		"a RAID set with all its disks":       {node{devices: append(raid, set("md0", "raid1", byID)), heads: all}, ""},
		"a RAID set that is not assembled":    {node{devices: in("linux_raid_member", "")}, "can be read"},
		"paths without their multipath":       {node{devices: in("mpath_member", "")}, "can be read"},
		"another RAID set is there":           {node{devices: append(raid, set("md0", "raid1", another))}, ""},
		"volumes on another disk are no sign": {node{devices: []device.Device{member("sdc", "LVM2_member", "dm-9"), {Name: "dm-9", Path: "/dev/dm-9", Type: device.LVM, Size: 1 << 30, HasNode: true}}}, ""},
	} {
		err := VerifyLost(t.Context(), c.node, wire.Pending{OSD: 5, UUID: "u5", Metadata: true, Old: wire.Disk{ByID: id}})
		if (err == nil) != (c.wantMessage == "") || err != nil && !strings.Contains(err.Error(), c.wantMessage) {
			t.Errorf("%s: %v, want %q", name, err, c.wantMessage)
		}
	}
}
