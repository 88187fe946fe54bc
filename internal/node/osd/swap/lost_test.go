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

// node is a fake LostProbe. Every device can be read unless readErrs has an error for its path.
type node struct {
	devices    []device.Device
	scanErr    error
	readErrs   map[string]error
	unreadable map[string]error
}

func (n node) Scan(context.Context) (inspect.Result, error) {
	return inspect.Result{Devices: n.devices, Unreadable: n.unreadable}, n.scanErr
}

func (n node) Head(_ context.Context, path string) ([]byte, error) {
	if err, ok := n.readErrs[path]; ok {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return make([]byte, 4096), nil
}

// The metadata device counts as lost only if it is absent, or fails reads with an error of the device itself.
func TestOnlyALostDeviceIsLost(t *testing.T) {
	fast := device.Device{Name: "nvme0n1", Path: "/dev/nvme0n1", Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "FAST"}
	fastWith := func(change func(*device.Device)) device.Device {
		d := fast
		change(&d)
		return d
	}
	data := device.Device{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "HDD"}
	nameless := fastWith(func(d *device.Device) { d.Serial = "" })
	for name, c := range map[string]struct {
		node
		old         wire.Disk
		wantMessage string // "" is lost
	}{
		"it is not in the node": {node: node{devices: []device.Device{data}}, old: wire.Disk{Serial: "FAST"}, wantMessage: ""},
		"another is in its place": {
			node:        node{devices: []device.Device{data, fastWith(func(d *device.Device) { d.Serial = "NEW" })}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "",
		},
		"the kernel gives it no size": {
			node:        node{devices: []device.Device{fastWith(func(d *device.Device) { d.Size = 0 })}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "",
		},
		"every read fails": {
			node:        node{devices: []device.Device{fast}, readErrs: map[string]error{fast.Path: syscall.EIO}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "",
		},
		"it can be read": {
			node:        node{devices: []device.Device{data, fast}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "/dev/nvme0n1 (serial FAST) can be read",
		},
		"its node in /dev is missing": {
			node:        node{devices: []device.Device{fast}, readErrs: map[string]error{fast.Path: os.ErrNotExist}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "is not known",
		},
		"it does not answer": {
			node:        node{devices: []device.Device{fast}, readErrs: map[string]error{fast.Path: errors.New("no answer within 30s")}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "is not known",
		},
		"a disk hangs": {
			node:        node{unreadable: map[string]error{"sdb": inspect.ErrStalled}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "sdb: it does not answer",
		},
		"the device scan fails": {
			node:        node{scanErr: errors.New("lsblk: no answer")},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "is not known",
		},
		"one without a serial may be it": {
			node:        node{devices: []device.Device{nameless}},
			old:         wire.Disk{ByPath: "/dev/disk/by-path/p"},
			wantMessage: "may be, the old device",
		},
		"it has its OSD's database, still": {
			node:        node{devices: []device.Device{fastWith(func(d *device.Device) { d.Serial, d.OSDs = "X", []device.OSD{{ID: 5, UUID: "u5", Role: device.RoleDB}} })}},
			old:         wire.Disk{Serial: "FAST"},
			wantMessage: "can be read",
		},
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
	member := func(name, signature string, children ...string) device.Device {
		return device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 1 << 40, HasNode: true, Serial: "S" + name, FSType: signature, Children: children}
	}
	assembled := func(name string, kind device.Type, change func(*device.Device)) device.Device {
		d := device.Device{Name: name, Path: "/dev/" + name, Type: kind, Size: 1 << 40, HasNode: true, FSType: "LVM2_member", Children: []string{"dm-9"}, Parents: []string{"sda", "sdb"}}
		change(&d)
		return d
	}
	withRecordedLink := func(d *device.Device) { d.Links = []string{id} }
	withOwnDB := func(d *device.Device) { d.OSDs = []device.OSD{{ID: 5, UUID: "u5", Role: device.RoleDB}} }
	withOtherLink := func(d *device.Device) { d.Links = []string{id + "2"} }
	membersOf := func(signature, name string) []device.Device {
		return []device.Device{member("sda", signature, name), member("sdb", signature, name)}
	}
	nameless := membersOf("mpath_member", "dm-0")
	nameless[0].Serial, nameless[1].Serial = "", ""
	raid, onlyRAIDFails := membersOf("linux_raid_member", "md0"), map[string]error{"/dev/md0": syscall.EIO}
	everyReadFails := map[string]error{"/dev/md0": syscall.EIO, "/dev/sda": syscall.EIO, "/dev/sdb": syscall.ENXIO}
	for name, c := range map[string]struct {
		node
		wantMessage string // "" is lost
	}{
		"a RAID set, by its link": {
			node:        node{devices: append(raid, assembled("md0", "raid1", withRecordedLink))},
			wantMessage: "can be read",
		},
		"a RAID set, by what is on it": {node: node{devices: append(raid, assembled("md0", "raid1", withOwnDB))}, wantMessage: "can be read"},
		"a multipath device": {
			node:        node{devices: append(nameless, assembled("dm-0", device.Multipath, withOwnDB))},
			wantMessage: "can be read",
		},
		"a RAID set that fails, and no disk": {
			node:        node{devices: append(raid, assembled("md0", "raid1", withRecordedLink)), readErrs: onlyRAIDFails},
			wantMessage: "/dev/sda (serial Ssda) can be read",
		},
		"a RAID set with all its disks": {
			node:        node{devices: append(raid, assembled("md0", "raid1", withRecordedLink)), readErrs: everyReadFails},
			wantMessage: "",
		},
		"a RAID set that is not assembled": {node: node{devices: membersOf("linux_raid_member", "")}, wantMessage: "can be read"},
		"paths without their multipath":    {node: node{devices: membersOf("mpath_member", "")}, wantMessage: "can be read"},
		"another RAID set is there":        {node: node{devices: append(raid, assembled("md0", "raid1", withOtherLink))}, wantMessage: ""},
		"volumes on another disk are no sign": {
			node:        node{devices: []device.Device{member("sdc", "LVM2_member", "dm-9"), {Name: "dm-9", Path: "/dev/dm-9", Type: device.LVM, Size: 1 << 30, HasNode: true}}},
			wantMessage: "",
		},
	} {
		err := VerifyLost(t.Context(), c.node, wire.Pending{OSD: 5, UUID: "u5", Metadata: true, Old: wire.Disk{ByID: id}})
		if (err == nil) != (c.wantMessage == "") || err != nil && !strings.Contains(err.Error(), c.wantMessage) {
			t.Errorf("%s: %v, want %q", name, err, c.wantMessage)
		}
	}
}
