package device

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
)

// LsblkColumns are the columns that ParseLsblk needs, for `lsblk --json --bytes
// --all --output`. All of them exist in util-linux 2.37 and newer.
const LsblkColumns = "NAME,KNAME,PATH,TYPE,SIZE,RO,ROTA,PKNAME,MOUNTPOINTS,FSTYPE,PTTYPE,SERIAL,WWN,MODEL,VENDOR,MAJ:MIN"

// lsblkDevice is one entry in the JSON output of lsblk. Every release that has LsblkColumns prints numbers and booleans unquoted.
type lsblkDevice struct {
	KName    string        `json:"kname"`
	Path     string        `json:"path"`
	Type     string        `json:"type"`
	Size     uint64        `json:"size"`
	RO       bool          `json:"ro"`
	Rota     bool          `json:"rota"`
	Mounts   []string      `json:"mountpoints"`
	FSType   string        `json:"fstype"`
	PTType   string        `json:"pttype"`
	Serial   string        `json:"serial"`
	WWN      string        `json:"wwn"`
	Model    string        `json:"model"`
	Vendor   string        `json:"vendor"`
	MajMin   string        `json:"maj:min"`
	Children []lsblkDevice `json:"children"`
}

// ParseLsblk reads `lsblk --json --bytes --all --output LsblkColumns`. Devices
// come sorted by kernel name, each once, however many parents it has.
func ParseLsblk(out []byte) ([]Device, error) {
	var doc struct {
		BlockDevices []lsblkDevice `json:"blockdevices"`
	}
	if err := json.Unmarshal(out, &doc); err != nil {
		return nil, fmt.Errorf("reading lsblk's JSON: %w", err)
	}

	// lsblk prints a tree, in which a device appears once below each of its parents.
	byName := map[string]*Device{}
	var walk func(list []lsblkDevice, parent string)
	walk = func(list []lsblkDevice, parent string) {
		for _, entry := range list {
			dev := byName[entry.KName]
			if dev == nil {
				dev = entry.device()
				byName[entry.KName] = dev
			}

			if parent != "" {
				dev.Parents = append(dev.Parents, parent)
			}
			for _, child := range entry.Children {
				dev.Children = append(dev.Children, child.KName)
			}

			walk(entry.Children, entry.KName)
		}
	}
	walk(doc.BlockDevices, "")

	devices := make([]Device, 0, len(byName))
	for _, dev := range byName {
		dev.Parents = slices.Compact(slices.Sorted(slices.Values(dev.Parents)))
		dev.Children = slices.Compact(slices.Sorted(slices.Values(dev.Children)))
		devices = append(devices, *dev)
	}
	slices.SortFunc(devices, func(a, b Device) int { return strings.Compare(a.Name, b.Name) })
	return devices, nil
}

func (l lsblkDevice) device() *Device {
	dev := &Device{
		Name: l.KName, Path: cmp.Or(l.Path, "/dev/"+l.KName), Type: Type(l.Type), Size: l.Size,
		ReadOnly: l.RO, Rotational: l.Rota, HasNode: true,
		FSType: l.FSType, PartTable: l.PTType,
		Serial: strings.TrimSpace(l.Serial), WWN: strings.TrimSpace(l.WWN),
		Model: strings.TrimSpace(l.Model), Vendor: strings.TrimSpace(l.Vendor),
		MajMin: strings.TrimSpace(l.MajMin),
	}

	for _, mount := range l.Mounts {
		if mount != "" { // lsblk prints null for a device that is not mounted
			dev.Mounts = append(dev.Mounts, mount)
		}
	}
	return dev
}

// ApplyUdev merges a udev database entry (/run/udev/data/b<major>:<minor>) into dev. lsblk may miss
// the serial, slot and links without udev's socket. An empty entry changes nothing.
func ApplyUdev(dev *Device, entry []byte) {
	// An "S:" line is a link below /dev, and an "E:" line is a property.
	props := map[string]string{}
	for line := range strings.Lines(string(entry)) {
		line = strings.TrimRight(line, "\n")
		switch {
		case strings.HasPrefix(line, "S:"):
			dev.Links = append(dev.Links, "/dev/"+line[2:])
		case strings.HasPrefix(line, "E:"):
			if k, v, ok := strings.Cut(line[2:], "="); ok {
				props[k] = v
			}
		}
	}
	slices.Sort(dev.Links)
	dev.Links = slices.Compact(dev.Links)

	// For a SCSI disk, ID_SERIAL_SHORT is the WWN or QEMU's name of the drive, and not the number on the disk's label.
	dev.Serial = cmp.Or(props["ID_SCSI_SERIAL"], props["SCSI_IDENT_SERIAL"], props["ID_SERIAL_SHORT"], props["ID_SERIAL"], dev.Serial)
	dev.WWN = cmp.Or(props["ID_WWN_WITH_EXTENSION"], props["ID_WWN"], dev.WWN)
	dev.Model = cmp.Or(props["ID_MODEL"], dev.Model)
	dev.Vendor = cmp.Or(props["ID_VENDOR"], dev.Vendor)
	dev.Slot = cmp.Or(props["ID_PATH"], dev.Slot)
	dev.FSType = cmp.Or(props["ID_FS_TYPE"], dev.FSType)
	dev.PartTable = cmp.Or(props["ID_PART_TABLE_TYPE"], dev.PartTable)
	dev.Probed = strings.TrimSpace(props["ID_FS_TYPE"] + " " + props["ID_PART_TABLE_TYPE"])
}

// Found is an OSD's data, DB or WAL device, as identified by its label or LV tags.
type Found struct {
	OSD
	// Path is the device or LV that holds this part of the OSD.
	Path string `json:"path"`
	// Mode is "raw" or "lvm".
	Mode string `json:"mode"`
	// Encrypted is set for LVM OSDs made with --dmcrypt.
	Encrypted bool `json:"encrypted,omitempty"`
	// DeviceClass is the class passed to ceph-volume, or empty if autodetected.
	DeviceClass string `json:"deviceClass,omitempty"`
	// LV details, empty for raw OSDs. LVSize is in bytes.
	VG     string `json:"vg,omitempty"`
	LV     string `json:"lv,omitempty"`
	LVUUID string `json:"lvUUID,omitempty"`
	LVSize uint64 `json:"lvSize,omitempty"`
	// Devices are the physical devices below an LV.
	Devices []string `json:"devices,omitempty"`
	// Partitions holds, for an LVM data volume, the PARTUUIDs of its DB and WAL partitions, which
	// have no ownership tags. It is nil if there are none.
	Partitions map[Role]string `json:"partitions,omitempty"`
	// LabelSize is the size in the BlueStore label and DeviceSize the current size, in bytes. Both
	// are 0 if no label was read.
	LabelSize  uint64 `json:"labelSize,omitempty"`
	DeviceSize uint64 `json:"deviceSize,omitempty"`
}

// Merge adds the OSDs to the devices that hold them. A physical device below an
// OSD's LV carries that OSD too, so that a shared DB device names every OSD that
// depends on it.
func Merge(devices []Device, found []Found) []Device {
	merged := slices.Clone(devices)
	for i := range merged {
		merged[i].OSDs = slices.Clone(merged[i].OSDs)
	}

	for _, part := range found {
		for _, ref := range append([]string{part.Path}, part.Devices...) {
			// An LV may be listed only under its device mapper name, and not as /dev/VG/LV.
			i := Find(merged, ref)
			if i < 0 {
				i = findLV(merged, part)
			}
			if i >= 0 && !slices.Contains(merged[i].OSDs, part.OSD) {
				merged[i].OSDs = append(merged[i].OSDs, part.OSD)
				merged[i].RawLV = merged[i].Type == LVM && part.Mode == "raw"
			}
		}
	}
	return merged
}

// findLV returns the index of f's LV, or -1. It looks for the LV's device mapper name, which is VG-LV with the dashes
// within each name doubled.
func findLV(devices []Device, f Found) int {
	if f.VG == "" {
		return -1
	}
	esc := func(s string) string { return strings.ReplaceAll(s, "-", "--") }
	return Find(devices, path.Join("/dev/mapper", esc(f.VG)+"-"+esc(f.LV)))
}
