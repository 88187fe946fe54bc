// Package prepare builds the ceph-volume commands that create OSDs on selected devices.
//
// It is pure: commands are values with fixed arguments. internal/node/osd/choice selects the devices,
// and internal/node/disk/inspect rechecks each one just before use.
package prepare

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Command is one call of ceph-volume.
type Command struct {
	// Args follow the name of the program.
	Args []string
	// Devices are the data devices that the command will write to; each must be verified blank
	// again right before.
	Devices []string
	// MetadataDevice is the device that gets their databases, or "".
	MetadataDevice string
	// NewGroups are the blank devices on which ceph-volume may create a volume group.
	NewGroups []device.Device
	// OSDs is how many OSDs the command makes.
	OSDs int
	// Encrypted asks for dm-crypt.
	Encrypted bool
	// Raw is true for a single raw OSD on a whole device, which is created without ceph-volume.
	// DeviceClass is that OSD's class, or "" to autodetect.
	Raw         bool
	DeviceClass string
}

// String returns the command as a person would type it.
func (c Command) String() string { return "ceph-volume " + strings.Join(c.Args, " ") }

// Commands returns the calls for the devices to be used, in the order of the
// devices. Devices that share a metadata device without a fixed database size
// go into one call, since ceph-volume would give the first of several calls
// all of the space; so do logical volumes that share one. Every other device
// gets its own, so that one bad disk fails alone.
func Commands(verdicts []choice.Verdict, devices []device.Device) []Command {
	databases := map[string]int{} // by metadata device
	for _, v := range verdicts {
		if v.Use {
			databases[pathOf(devices, v.Config.MetadataDevice)] += osdsOn(v)
		}
	}
	var commands []Command
	for _, call := range groupIntoCalls(verdicts, devices) {
		var command Command
		v := call[0]
		switch {
		case choice.NeedsBatch(v, devices):
			command = batchCommand(call, devices, databases)
		case v.Device.Type == device.LVM, v.Config.MetadataDevice != "":
			command = lvmPrepareCommand(v, devices)
		default:
			command = rawCommand(v)
		}
		command.NewGroups = newGroupDevices(command, devices)
		commands = append(commands, command)
	}
	return commands
}

// newGroupDevices returns the blank devices on which c may create a volume group.
func newGroupDevices(c Command, devices []device.Device) []device.Device {
	var blank []device.Device
	for _, d := range devices {
		written := slices.Contains(c.Devices, d.Path) || d.Path == c.MetadataDevice
		if written && !c.Raw && d.Type != device.LVM && len(d.OSDs) == 0 {
			blank = append(blank, d)
		}
	}
	return blank
}

// groupIntoCalls returns the devices of each ceph-volume call. As in Rook, the devices of one call may differ
// in device class, and then all get the class of the first.
func groupIntoCalls(verdicts []choice.Verdict, devices []device.Device) [][]choice.Verdict {
	var calls [][]choice.Verdict
	shared := map[wire.Config]int{} // index in calls
	for _, v := range verdicts {
		if !v.Use {
			continue
		}
		c := v.Config
		sharesDisk := c.MetadataDevice != "" && choice.NeedsBatch(v, devices)
		together := c.DatabaseSizeMB == 0 || v.Device.Type == device.LVM
		if sharesDisk && together {
			layout := wire.Config{MetadataDevice: pathOf(devices, c.MetadataDevice), Encrypted: c.Encrypted, OSDsPerDevice: osdsOn(v), DatabaseSizeMB: databaseMB(c)}
			if i, ok := shared[layout]; ok {
				calls[i] = append(calls[i], v)
				continue
			}
			shared[layout] = len(calls)
		}
		calls = append(calls, []choice.Verdict{v})
	}
	return calls
}

// osdsOn returns how many OSDs a device gets in a batch. A logical volume is not divided.
func osdsOn(v choice.Verdict) int {
	if v.Device.Type == device.LVM {
		return 1
	}
	return max(v.Config.OSDsPerDevice, 1)
}

// databaseMB returns the size of a database volume, which includes the WAL, or 0 if it is not fixed.
func databaseMB(c wire.Config) uint64 {
	if c.DatabaseSizeMB == 0 {
		return 0
	}
	return c.DatabaseSizeMB + c.WALSizeMB
}

func rawCommand(v choice.Verdict) Command {
	args := []string{"raw", "prepare", "--bluestore", "--data", v.Device.Path}
	if v.Config.DeviceClass != "" {
		args = append(args, "--crush-device-class", v.Config.DeviceClass)
	}
	return Command{Args: args, Devices: []string{v.Device.Path}, OSDs: 1, Raw: true, DeviceClass: v.Config.DeviceClass}
}

// batchCommand builds one call. databases counts the new databases of all calls, by metadata device.
func batchCommand(call []choice.Verdict, devices []device.Device, databases map[string]int) Command {
	c := call[0].Config
	perDevice := osdsOn(call[0])
	osds := perDevice * len(call)
	args := []string{"lvm", "batch", "--prepare", "--bluestore", "--yes", "--no-systemd"}
	if c.Encrypted {
		args = append(args, "--dmcrypt")
	}
	args = append(args, "--osds-per-device", strconv.Itoa(perDevice))
	if c.DeviceClass != "" {
		args = append(args, "--crush-device-class", c.DeviceClass)
	}
	meta := ""
	if c.MetadataDevice != "" {
		meta = pathOf(devices, c.MetadataDevice)
		args = append(args, "--db-devices", meta)
		if c.DatabaseSizeMB > 0 {
			c.DatabaseSizeMB = databaseMB(c)
			args = append(args, "--block-db-size", bytesOf(c.DatabaseSizeMB))
			args = append(args, dbSlotsArgs(devices, c)...)
		} else if databases[meta] > osds { // leave room for the other calls
			args = append(args, "--block-db-slots", strconv.Itoa(databases[meta]))
		}
	}
	command := Command{Args: append(args, "--"), MetadataDevice: meta, OSDs: osds, Encrypted: c.Encrypted}
	for _, v := range call {
		command.Args = append(command.Args, volumeOrPath(v.Device))
		command.Devices = append(command.Devices, v.Device.Path)
	}
	return command
}

// dbSlotsArgs returns the --block-db-slots argument. Without it ceph-volume assumes that this call
// creates all DBs, and rejects a device that already has one.
func dbSlotsArgs(devices []device.Device, c wire.Config) []string {
	i := device.Find(devices, c.MetadataDevice)
	if i < 0 || devices[i].Size < lvmOverhead {
		return nil
	}
	if n := (devices[i].Size - lvmOverhead) / (c.DatabaseSizeMB << 20); n > 0 {
		return []string{"--block-db-slots", strconv.FormatUint(n, 10)}
	}
	return nil
}

// lvmOverhead is the most space LVM reserves on a device: 1 MiB of aligned metadata and a partial
// 4 MiB extent.
const lvmOverhead = 8 << 20

func lvmPrepareCommand(v choice.Verdict, devices []device.Device) Command {
	c := v.Config
	args := []string{"lvm", "prepare", "--bluestore", "--no-systemd"}
	if c.Encrypted {
		args = append(args, "--dmcrypt")
	}
	if c.DeviceClass != "" {
		args = append(args, "--crush-device-class", c.DeviceClass)
	}
	args = append(args, "--data", volumeOrPath(v.Device))
	meta := ""
	if i := device.Find(devices, c.MetadataDevice); i >= 0 {
		meta = devices[i].Path
		args = append(args, "--block.db", volumeOrPath(devices[i]))
	}
	return Command{Args: args, Devices: []string{v.Device.Path}, MetadataDevice: meta, OSDs: 1, Encrypted: c.Encrypted}
}

// volumeOrPath returns vg/lv for a volume, as ceph-volume wants it, else the path.
func volumeOrPath(d device.Device) string {
	if d.Type != device.LVM {
		return d.Path
	}
	for _, l := range d.Links {
		if dir, lv := path.Split(l); strings.Count(l, "/") == 3 && dir != "/dev/mapper/" && dir != "/dev/disk/" {
			return path.Base(dir) + "/" + lv
		}
	}
	return d.Path
}

func pathOf(devices []device.Device, ref string) string {
	if i := device.Find(devices, ref); i >= 0 {
		return devices[i].Path
	}
	return ref
}

// bytesOf returns a size as ceph-volume's --block-db-size takes it. A user's "MB" has always meant
// MiB here.
func bytesOf(mb uint64) string { return strconv.FormatUint(mb<<20, 10) }
