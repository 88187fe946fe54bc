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
	// Devices are the data devices that the command will write to. Each must be verified blank again just before.
	Devices []string
	// MetadataDevice is the device that gets the OSDs' databases, or "" if they have none.
	MetadataDevice string
	// NewGroups are the blank devices on which ceph-volume may create a volume group.
	NewGroups []device.Device
	// OSDs is how many OSDs the command makes.
	OSDs int
	// Raw is true for a single raw OSD on a whole device, which is created without ceph-volume.
	// DeviceClass is that OSD's class, or "" to autodetect.
	Raw         bool
	DeviceClass string
}

// String returns the command as a person would type it.
func (c Command) String() string { return "ceph-volume " + strings.Join(c.Args, " ") }

// Commands returns the commands for the devices that are to be used, in the order of the devices.
//
// Most devices get a command of their own, so that a bad disk fails alone. Devices that share a metadata device without a
// fixed database size go into one command, because ceph-volume would give all of the space to the first of several. LVs that
// share a metadata device also go into one command.
func Commands(verdicts []choice.Verdict, devices []device.Device) []Command {
	// The new databases are counted for each metadata device first, because each command must leave room for the others.
	databasesOn := map[string]int{}
	for _, verdict := range verdicts {
		if verdict.Use {
			databasesOn[pathOf(devices, verdict.Config.MetadataDevice)] += osdsOn(verdict)
		}
	}

	var commands []Command
	for _, call := range groupIntoCalls(verdicts, devices) {
		var command Command
		verdict := call[0]

		// The order matters. A shared metadata device needs a batch, so the second case sees only the metadata devices that
		// one database uses whole. Only a plain disk or partition is left to become a raw OSD.
		switch {
		case choice.NeedsBatch(verdict, devices):
			command = batchCommand(call, devices, databasesOn)
		case verdict.Device.Type == device.LVM, verdict.Config.MetadataDevice != "":
			command = lvmPrepareCommand(verdict, devices)
		default:
			command = rawCommand(verdict)
		}

		command.NewGroups = newGroupDevices(command, devices)
		commands = append(commands, command)
	}

	return commands
}

// newGroupDevices returns the blank devices on which a command may create a volume group. Such a group is removed if the
// command fails, so LVs and devices that already hold a part of an OSD are left out.
func newGroupDevices(command Command, devices []device.Device) []device.Device {
	var blank []device.Device
	for _, d := range devices {
		written := slices.Contains(command.Devices, d.Path) || d.Path == command.MetadataDevice
		if written && !command.Raw && d.Type != device.LVM && len(d.OSDs) == 0 {
			blank = append(blank, d)
		}
	}
	return blank
}

// groupIntoCalls returns the devices of each ceph-volume call. As in Rook, the devices of one call may differ
// in device class, and then all get the class of the first.
func groupIntoCalls(verdicts []choice.Verdict, devices []device.Device) [][]choice.Verdict {
	var calls [][]choice.Verdict
	callByLayout := map[wire.Config]int{} // the values are indexes into calls
	for _, verdict := range verdicts {
		if !verdict.Use {
			continue
		}

		config := verdict.Config
		sharesMetadataDevice := config.MetadataDevice != "" && choice.NeedsBatch(verdict, devices)
		needsOneCall := config.DatabaseSizeMB == 0 || verdict.Device.Type == device.LVM
		if sharesMetadataDevice && needsOneCall {
			// A call has one set of flags, so only devices with the same layout can share it. The metadata device is
			// compared by its path, because the spec can name one disk in several ways.
			layout := wire.Config{
				MetadataDevice: pathOf(devices, config.MetadataDevice), Encrypted: config.Encrypted,
				OSDsPerDevice: osdsOn(verdict), DatabaseSizeMB: databaseMB(config),
			}
			if i, ok := callByLayout[layout]; ok {
				calls[i] = append(calls[i], verdict)
				continue
			}
			callByLayout[layout] = len(calls)
		}

		calls = append(calls, []choice.Verdict{verdict})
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

// rawCommand returns the command for one raw OSD. Its arguments only describe it, because package rawosd creates the OSD
// without ceph-volume.
func rawCommand(verdict choice.Verdict) Command {
	args := []string{"raw", "prepare", "--bluestore", "--data", verdict.Device.Path}
	args = append(args, classArgs(verdict.Config)...)
	return Command{Args: args, Devices: []string{verdict.Device.Path}, OSDs: 1, Raw: true, DeviceClass: verdict.Config.DeviceClass}
}

// batchCommand builds one call of `ceph-volume lvm batch`. databasesOn counts the new databases of all calls, by the path of
// their metadata device.
func batchCommand(call []choice.Verdict, devices []device.Device, databasesOn map[string]int) Command {
	config := call[0].Config
	perDevice := osdsOn(call[0])
	osds := perDevice * len(call)

	args := []string{"lvm", "batch", "--prepare", "--bluestore", "--yes", "--no-systemd"}
	args = append(args, encryptionArgs(config)...)
	args = append(args, "--osds-per-device", strconv.Itoa(perDevice))
	args = append(args, classArgs(config)...)

	metadataPath := ""
	if config.MetadataDevice != "" {
		metadataPath = pathOf(devices, config.MetadataDevice)
		args = append(args, "--db-devices", metadataPath)

		// Without a fixed size, ceph-volume divides the metadata device among the OSDs of this call alone. If other calls
		// use the device too, the number of slots makes it leave room for them.
		if config.DatabaseSizeMB > 0 {
			config.DatabaseSizeMB = databaseMB(config)
			args = append(args, "--block-db-size", bytesOf(config.DatabaseSizeMB))
			args = append(args, dbSlotsArgs(devices, config)...)
		} else if databasesOn[metadataPath] > osds {
			args = append(args, "--block-db-slots", strconv.Itoa(databasesOn[metadataPath]))
		}
	}

	command := Command{Args: append(args, "--"), MetadataDevice: metadataPath, OSDs: osds}
	for _, verdict := range call {
		command.Args = append(command.Args, volumeOrPath(verdict.Device))
		command.Devices = append(command.Devices, verdict.Device.Path)
	}
	return command
}

func classArgs(config wire.Config) []string {
	if config.DeviceClass == "" {
		return nil
	}
	return []string{"--crush-device-class", config.DeviceClass}
}

func encryptionArgs(config wire.Config) []string {
	if !config.Encrypted {
		return nil
	}
	return []string{"--dmcrypt"}
}

// dbSlotsArgs returns the --block-db-slots argument. Without it ceph-volume assumes that this call
// creates all DBs, and rejects a device that already has one.
func dbSlotsArgs(devices []device.Device, config wire.Config) []string {
	i := device.Find(devices, config.MetadataDevice)
	if i < 0 || devices[i].Size < lvmOverhead {
		return nil
	}

	if slots := (devices[i].Size - lvmOverhead) / (config.DatabaseSizeMB << 20); slots > 0 {
		return []string{"--block-db-slots", strconv.FormatUint(slots, 10)}
	}
	return nil
}

// lvmOverhead is the most space LVM reserves on a device: 1 MiB of aligned metadata and a partial
// 4 MiB extent.
const lvmOverhead = 8 << 20

// lvmPrepareCommand builds a call of `ceph-volume lvm prepare` for one OSD whose data is on an existing LV, or whose
// database takes a whole LV or partition.
func lvmPrepareCommand(verdict choice.Verdict, devices []device.Device) Command {
	config := verdict.Config

	args := []string{"lvm", "prepare", "--bluestore", "--no-systemd"}
	args = append(args, encryptionArgs(config)...)
	args = append(args, classArgs(config)...)
	args = append(args, "--data", volumeOrPath(verdict.Device))

	metadataPath := ""
	if i := device.Find(devices, config.MetadataDevice); i >= 0 {
		metadataPath = devices[i].Path
		args = append(args, "--block.db", volumeOrPath(devices[i]))
	}

	return Command{Args: args, Devices: []string{verdict.Device.Path}, MetadataDevice: metadataPath, OSDs: 1}
}

// volumeOrPath returns the name by which ceph-volume takes a device: vg/lv for an LV, and the path for anything else.
func volumeOrPath(dev device.Device) string {
	if dev.Type != device.LVM {
		return dev.Path
	}

	// The two names are taken from the link /dev/VG/LV. A link in /dev/mapper or /dev/disk can have the same depth, but does
	// not name a VG.
	for _, link := range dev.Links {
		dir, lv := path.Split(link)
		if strings.Count(link, "/") == 3 && dir != "/dev/mapper/" && dir != "/dev/disk/" {
			return path.Base(dir) + "/" + lv
		}
	}
	return dev.Path
}

// pathOf returns the path of the device that ref names, or ref itself if there is no such device.
func pathOf(devices []device.Device, ref string) string {
	if i := device.Find(devices, ref); i >= 0 {
		return devices[i].Path
	}
	return ref
}

// bytesOf formats a size in bytes, as ceph-volume's --block-db-size takes it. The "MB" in the spec's settings means MiB.
func bytesOf(mb uint64) string { return strconv.FormatUint(mb<<20, 10) }
