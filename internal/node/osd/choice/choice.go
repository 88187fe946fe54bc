// Package choice decides which block devices of a node become OSDs. Every device gets a verdict
// with a reason, which answers "why is my disk not used?".
//
// The package is pure and never accesses a device. Missing information is treated as unsafe: a
// device is used only if its inventory reports it available.
//
// ceph-volume overwrites a volume named as a metadata device, so such a volume must be blank like a
// data disk, and holds only one database.
package choice

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Selection is what the user asked for on this node. Named devices win over
// Filter, Filter over PathFilter, PathFilter over UseAll.
type Selection struct {
	UseAll     bool
	Filter     *regexp.Regexp // on the kernel name
	PathFilter *regexp.Regexp // on every path and link of the device
	Named      []wire.Named
	Config     wire.Config
	Doubt      string
}

// Facts holds the inputs other than the devices and the user's selection.
type Facts struct {
	// FSID identifies this cluster. Devices with another cluster's OSD are reported and never
	// used.
	FSID string
	// AllowLoop admits loop devices, for tests.
	AllowLoop bool
	// Reserved maps device paths to the pending replacement they are reserved for ("osd.5").
	Reserved map[string]string
	// Pending lists OSDs awaiting a replacement disk. The disks that package swap finds for them
	// are reserved first.
	Pending []wire.Pending
	// Occupants lists the other OSDs. A blank disk in the slot of one of them is reserved too.
	Occupants []wire.Occupant
	// Volumes are PersistentVolumes, with their paths resolved. Their devices are used only if named.
	Volumes []wire.PersistentVolume
	// Adopted records the disks that were unused when the cluster was adopted from Rook, which need the user's consent. It may be nil.
	Adopted *wire.Adopted
}

// FactsOf returns the facts in a request. The paths of its volumes are not resolved.
func FactsOf(req wire.Provision) Facts {
	return Facts{
		FSID: req.FSID, AllowLoop: req.AllowLoop, Reserved: req.Reserved, Pending: req.Pending, Occupants: req.Occupants,
		Volumes: req.Volumes, Adopted: req.Adopted,
	}
}

// Verdict is the decision for one device, or for a spec entry that matches no device (then Device
// has only a Path).
type Verdict struct {
	Device  device.Device
	Use     bool
	Reason  wire.DeviceReason
	Message string
	// Config is set when Use is.
	Config wire.Config
	// Ref is the name by which the spec lists the device, or "".
	Ref string
	// MetadataDevice is true if the spec names the device for databases.
	MetadataDevice bool
	// Foreign is the fsid of the other cluster whose OSDs are on the device, if they may be wiped (see Wipeable), or "".
	Foreign string
	// Withheld is true if the device would be used or wiped, but needs the user's consent first.
	Withheld bool
}

// Choose returns a verdict for every device, in the order of devices, followed
// by one for each named device that does not exist.
func Choose(devices []device.Device, sel Selection, facts Facts) []Verdict {
	named, missing := resolveNamed(devices, sel)
	isMetadataDevice := metadataDevices(devices, sel)

	// assigned maps the kernel name of each metadata device to the path of a data device that uses it.
	assigned := map[string]string{}
	wipeable := Wipeable(devices, sel, facts)

	verdicts := make([]Verdict, 0, len(devices)+len(missing))
	for i, dev := range devices {
		verdict := Verdict{Device: dev, Ref: named[i].Ref, MetadataDevice: isMetadataDevice[i]}
		verdict.Config, _ = sel.ConfigOf(dev)
		verdict.Config.DeviceClass = cmp.Or(verdict.Config.DeviceClass, sel.DefaultClass(dev))
		if len(dev.OSDs) > 0 {
			verdict.Foreign = wipeable[dev.OSDs[0].UUID]
		}

		why, use := decide(verdict, devices, sel, facts, assigned)
		verdict.Use = use
		verdict.Reason = why.Reason
		verdict.Message = why.Message

		// A metadata device is recorded as assigned at once, because an LV or partition must not be given to the next data
		// device as well.
		if !use {
			verdict.Config = wire.Config{}
		} else if metadata := device.Find(devices, verdict.Config.MetadataDevice); metadata >= 0 {
			assigned[devices[metadata].Name] = dev.Path
		}
		verdicts = append(verdicts, verdict)
	}

	// These rules can take back a decision to use a device, but never make one.
	verdicts = skipPartitionsForBatch(verdicts, devices)
	verdicts = withholdWithoutConsent(verdicts, devices, sel, facts)
	verdicts = withholdInDoubt(verdicts, sel.Doubt)
	return append(verdicts, missing...)
}

// withholdInDoubt takes back every decision to use or wipe a device, if the selection is in doubt.
func withholdInDoubt(verdicts []Verdict, doubt string) []Verdict {
	if doubt == "" {
		return verdicts
	}

	out := slices.Clone(verdicts)
	for i, verdict := range verdicts {
		out[i].Foreign = ""
		if verdict.Use {
			out[i] = Verdict{Device: verdict.Device, Ref: verdict.Ref, Reason: wire.SpecInDoubt, Message: doubt}
		}
	}
	return out
}

// decide reports whether verdict.Device becomes an OSD with verdict.Config, and why. assigned maps the kernel name of each
// metadata device in use to the path of a data device that uses it.
func decide(verdict Verdict, devices []device.Device, sel Selection, facts Facts, assigned map[string]string) (explanation, bool) {
	// The order selects the reason that the user sees, and has one more effect. The prepare Job runs the slow inventory
	// only for devices whose reason is NotInspected or MetadataOnly, so the selection has to be tested before whyNotBlank.
	if why, bad := whyUnusable(verdict.Device, devices, facts); bad {
		return why, false
	}
	if verdict.MetadataDevice {
		return explanation{wire.MetadataOnly, "named as metadataDevice, so it holds databases and no data"}, false
	}

	selection, selected := selects(verdict.Device, verdict.Ref, sel, facts)
	if !selected {
		return selection, false
	}

	dev := verdict.Device
	if verdict.Ref != "" {
		dev = asNamed(dev)
	}
	if why, bad := whyNotBlank(dev); bad {
		return why, false
	}
	if why, bad := whyMetadataUnusable(verdict.Config, devices, facts, assigned); bad {
		return why, false
	}

	return explanation{wire.Selected, selection.Message}, true
}

// explanation is the reason and the message of a verdict.
type explanation struct {
	Reason  wire.DeviceReason
	Message string
}

// resolveNamed returns the entries of the spec by the index of their device, and verdicts for unknown and duplicate names.
func resolveNamed(devices []device.Device, sel Selection) (map[int]wire.Named, []Verdict) {
	named := map[int]wire.Named{}
	var missing []Verdict
	for entryIndex, entry := range sel.Named {
		deviceIndex := device.Find(devices, entry.Ref)
		if deviceIndex < 0 {
			missing = append(missing, Verdict{
				Device: device.Device{Path: entry.Ref}, Ref: entry.Ref, Reason: wire.NoSuchDevice,
				Message: fmt.Sprintf("devices[%d] names %q, which this node does not have", entryIndex, entry.Ref),
			})
			continue
		}

		// A disk has several names, so two entries can mean the same disk with different settings.
		if prev, taken := named[deviceIndex]; taken {
			missing = append(missing, Verdict{
				Device: device.Device{Path: entry.Ref}, Ref: entry.Ref, Reason: wire.DuplicateEntry,
				Message: fmt.Sprintf("devices[%d] names %q, which is the same device as %q; the first entry counts", entryIndex, entry.Ref, prev.Ref),
			})
			continue
		}
		named[deviceIndex] = entry
	}

	return named, missing
}

// metadataDevices returns the indexes of the devices that the node or any of its entries names as metadataDevice.
func metadataDevices(devices []device.Device, sel Selection) map[int]bool {
	refs := []string{sel.Config.MetadataDevice}
	for _, entry := range sel.Named {
		refs = append(refs, entry.Config.MetadataDevice)
	}

	isMetadataDevice := map[int]bool{}
	for _, ref := range refs {
		if i := device.Find(devices, ref); i >= 0 {
			isMetadataDevice[i] = true
		}
	}
	return isMetadataDevice
}

// whyUnusable returns why a device cannot be used regardless of the selection.
func whyUnusable(dev device.Device, all []device.Device, facts Facts) (explanation, bool) {
	switch {
	case device.NeverOpen(dev.Name), dev.Network:
		return explanation{wire.UnsupportedDeviceType, "network block devices, devices stacked on them and compressed memory are never used"}, true
	case !dev.HasNode:
		return explanation{wire.NoDeviceNode, "the kernel lists this device but the node has no device node for it"}, true
	case dev.Type == device.ROM:
		return explanation{wire.NotADisk, "it is a ROM drive"}, true
	}

	// An OSD is reported before a reservation. The old disk of a replacement is reserved too, and what it holds is the
	// more useful answer.
	if len(dev.OSDs) > 0 {
		return explainOSDs(dev, facts), true
	}
	if holders := reservationOf(dev, all, facts.Reserved); holders != "" {
		return explanation{wire.Held, "kept for the replacement of " + holders}, true
	}

	switch {
	case dev.Inventory != nil && dev.Inventory.BeingReplaced:
		return explanation{wire.BeingReplaced, "ceph-volume has marked it as being replaced; clear the mark to use it"}, true
	case dev.ReadOnly:
		return explanation{wire.ReadOnly, "it is read-only"}, true
	case len(dev.Mounts) > 0:
		return explanation{wire.Mounted, "it is mounted at " + strings.Join(dev.Mounts, ", ")}, true
	}
	if mounts := mountsBelow(dev, all); len(mounts) > 0 {
		return explanation{wire.Mounted, "a device on it is mounted at " + strings.Join(mounts, ", ")}, true
	}
	return explanation{}, false
}

// reservationOf returns the OSDs for which a device is reserved, or "". A reservation includes all that is built on its
// disk, such as a partition or a bcache device.
func reservationOf(d device.Device, all []device.Device, reserved map[string]string) string {
	holders := reserved[d.Path]
	for _, name := range d.Parents {
		if parent := device.Find(all, name); parent >= 0 {
			holders = cmp.Or(holders, reservationOf(all[parent], all, reserved))
		}
	}
	return holders
}

// explainOSDs explains a device that already holds OSDs. An OSD of an unknown cluster is treated as
// foreign.
func explainOSDs(dev device.Device, facts Facts) explanation {
	var ours, foreign []string
	for _, osd := range dev.OSDs {
		name := fmt.Sprintf("%s of osd.%d (%s)", osd.Role, osd.ID, osd.UUID)
		if osd.ID < 0 {
			name = fmt.Sprintf("%s of OSD %s", osd.Role, osd.UUID)
		}
		if facts.FSID != "" && osd.FSID == facts.FSID {
			ours = append(ours, name)
		} else {
			if osd.FSID != "" {
				name += " of cluster " + osd.FSID
			}
			foreign = append(foreign, name)
		}
	}

	if len(foreign) > 0 {
		return explanation{wire.ForeignOSD, "it holds the " + strings.Join(foreign, ", the ") + ", not of this cluster"}
	}
	return explanation{wire.InUse, "it holds the " + strings.Join(ours, ", the ")}
}

// mountsBelow returns the mount points of all descendants of d.
func mountsBelow(d device.Device, all []device.Device) []string {
	var mounts []string
	seen := map[string]bool{d.Name: true}
	queue := slices.Clone(d.Children)
	for len(queue) > 0 {
		name := queue[0]
		queue = queue[1:]
		if seen[name] {
			continue
		}
		seen[name] = true
		for _, child := range all {
			if child.Name == name {
				mounts = append(mounts, child.Mounts...)
				queue = append(queue, child.Children...)
			}
		}
	}

	slices.Sort(mounts)
	return slices.Compact(mounts)
}

// usableUnnamed reports whether a device type can be used without being named. Stacked devices (dm-crypt,
// RAID) and unknown types cannot.
func usableUnnamed(t device.Type) bool {
	return t == device.Disk || t == device.Partition || t == device.Multipath || t == device.Loop
}

// selects reports whether the user's selection includes the device. ref is the name by which the spec lists the device,
// or "".
func selects(dev device.Device, ref string, sel Selection, facts Facts) (explanation, bool) {
	// A filter or useAllDevices must not take a device that somebody has set up for another purpose, and that merely looks
	// blank. Such a device has to be named.
	if ref == "" && dev.Type == device.LVM {
		return explanation{wire.NotSelectedByName, "logical volumes are used only when listed in devices"}, false
	}
	if ref == "" && !usableUnnamed(dev.Type) {
		return explanation{wire.NotSelectedByName, fmt.Sprintf("devices of type %q are used only when listed in devices", dev.Type)}, false
	}
	if pv := wire.VolumeOn(dev, facts.Volumes); ref == "" && pv != "" {
		return explanation{wire.NotSelectedByName, "it belongs to the PersistentVolume " + pv}, false
	}

	if dev.Type == device.Loop && !facts.AllowLoop {
		return explanation{wire.NotSelectedByName, "loop devices are used only with ROOK_CEPH_ALLOW_LOOP_DEVICES"}, false
	}
	// A loop device has a WWN only if udev was set up to present it as a disk, as in the lab.
	if ref == "" && dev.Type == device.Loop && dev.WWN == "" {
		return explanation{wire.NotSelectedByName, "loop devices are used only when listed in devices"}, false
	}

	// Only the first selector that is set counts. A device that it rejects is not offered to the next one.
	switch {
	case len(sel.Named) > 0:
		if ref == "" {
			return explanation{wire.NotSelected, "it is not listed in this node's devices"}, false
		}
		return explanation{wire.Selected, fmt.Sprintf("named as %q", ref)}, true
	case sel.Filter != nil:
		if !sel.Filter.MatchString(dev.Name) {
			return explanation{wire.NotSelected, fmt.Sprintf("its name does not match deviceFilter %q", sel.Filter)}, false
		}
		return explanation{wire.Selected, fmt.Sprintf("its name matches deviceFilter %q", sel.Filter)}, true
	case sel.PathFilter != nil:
		for _, path := range append([]string{dev.Path}, dev.Links...) {
			if sel.PathFilter.MatchString(path) {
				return explanation{wire.Selected, fmt.Sprintf("%s matches devicePathFilter %q", path, sel.PathFilter)}, true
			}
		}
		return explanation{wire.NotSelected, fmt.Sprintf("none of its paths matches devicePathFilter %q", sel.PathFilter)}, false
	case sel.UseAll:
		return explanation{wire.Selected, "useAllDevices is set and the device is blank"}, true
	}
	return explanation{wire.NotSelected, "the spec selects no device of this node"}, false
}

// asNamed returns a device without the objection that the user overrules by naming it.
func asNamed(dev device.Device) device.Device {
	if dev.Inventory != nil {
		dev.Inventory = new(dev.Inventory.Without(device.HasUnknownData))
	}
	return dev
}

// whyNotBlank returns why a device is not verified blank. It applies however the device was selected.
func whyNotBlank(dev device.Device) (explanation, bool) {
	switch {
	case len(dev.Children) > 0:
		return explanation{wire.HasHolders, "it has partitions or volumes on it: " + strings.Join(dev.Children, ", ")}, true
	case dev.FSType != "":
		return explanation{wire.HasData, "it holds a " + dev.FSType + " signature"}, true
	case dev.PartTable != "" && dev.Type != device.Partition:
		return explanation{wire.HasData, "it holds a " + dev.PartTable + " partition table"}, true
	case dev.Size < device.MinSize:
		return explanation{wire.TooSmall, fmt.Sprintf("it has %d bytes; an OSD needs %d (5 GiB)", dev.Size, uint64(device.MinSize))}, true

	// The cases above need no inventory, so a device that they reject is never inspected. Without an inventory, a device
	// does not count as blank.
	case dev.Inventory == nil:
		return explanation{wire.NotInspected, "ceph-volume has not inspected it, and only devices verified blank are used"}, true
	case slices.Contains(dev.Inventory.Rejected, device.PodVolume):
		return explanation{wire.Unavailable, "it is the block volume of a PVC, or otherwise used through a loop device"}, true
	case slices.Equal(dev.Inventory.Rejected, []string{device.HasFilesystem}): // udev has not seen the signature
		return explanation{wire.HasData, "it holds a filesystem or another signature"}, true
	case slices.Equal(dev.Inventory.Rejected, []string{device.HasBackupGPT}):
		return explanation{wire.HasData, "it holds the backup of a gpt partition table at its end, so its partitions may still hold data"}, true
	case slices.Equal(dev.Inventory.Rejected, []string{device.HasUnknownData}):
		return explanation{wire.Unavailable, "it begins with random data, as an encrypted disk does; " +
			"only if nothing on it is needed, list it in devices or zero its first MiB"}, true
	case !dev.Inventory.Available:
		msg := "ceph-volume reports it unavailable without a reason"
		if len(dev.Inventory.Rejected) > 0 {
			msg = "ceph-volume rejects it: " + strings.Join(dev.Inventory.Rejected, "; ")
		}
		return explanation{wire.Unavailable, msg}, true
	}
	return explanation{}, false
}

// whyMetadataUnusable returns why the configured metadata device cannot be used, if so. The OSD is not created without
// it, because it would be permanently slow with no warning. assigned is as for decide.
func whyMetadataUnusable(config wire.Config, devices []device.Device, facts Facts, assigned map[string]string) (explanation, bool) {
	if config.MetadataDevice == "" {
		return explanation{}, false
	}

	i := device.Find(devices, config.MetadataDevice)
	if i < 0 {
		return explanation{wire.NoMetadata, fmt.Sprintf("its metadataDevice %q does not exist on this node", config.MetadataDevice)}, true
	}
	metadata := devices[i]
	bad := func(why string) (explanation, bool) {
		return explanation{wire.NoMetadata, fmt.Sprintf("its metadataDevice %q cannot be used: %s", config.MetadataDevice, why)}, true
	}

	if len(metadata.Mounts) > 0 || len(mountsBelow(metadata, devices)) > 0 {
		return bad("it is mounted")
	}
	for _, osd := range metadata.OSDs {
		if facts.FSID == "" || osd.FSID != facts.FSID {
			return bad(explainOSDs(metadata, facts).Message)
		}
		if osd.Role == device.RoleBlock {
			return bad(fmt.Sprintf("it holds the data of osd.%d", osd.ID))
		}
	}

	// An LV or partition is overwritten as it is, so it must be blank.
	if WrittenWhole(metadata) {
		if why, notFree := whyUnusableForDB(metadata, assigned[metadata.Name]); notFree {
			return bad(why)
		}
		return explanation{}, false
	}

	// A whole disk is divided into LVs. It need not be blank if it already holds databases of this cluster. A blank disk
	// that is reserved for a replacement fails here too, because a reserved disk gets no inventory.
	if len(metadata.OSDs) == 0 {
		if why, notFree := whyNotBlank(asNamed(metadata)); notFree {
			return bad(why.Message)
		}
	}
	return explanation{}, false
}

// WrittenWhole reports whether a single DB uses the entire metadata device (an LV or partition).
// Other devices are shared.
func WrittenWhole(m device.Device) bool {
	return m.Type == device.LVM || m.Type == device.Partition
}

// whyUnusableForDB returns why an LV or partition cannot hold a DB. ceph-volume retags and overwrites whatever it is given,
// even the DB of a stopped OSD. usedBy is the path of a data device that was already given this device, or "".
func whyUnusableForDB(metadata device.Device, usedBy string) (why string, bad bool) {
	if usedBy != "" {
		return "it is for the database of " + usedBy + ", and a volume or partition can hold only one database", true
	}
	if len(metadata.OSDs) > 0 {
		osd := metadata.OSDs[0]
		return fmt.Sprintf("it holds the %s of osd.%d (%s), and a volume or partition can hold only one database", osd.Role, osd.ID, osd.UUID), true
	}

	// The minimum size of an OSD does not apply to a database, so the check runs on a copy that is large enough.
	large := metadata
	large.Size = max(metadata.Size, device.MinSize)
	if metadata.Inventory != nil {
		large.Inventory = new(ForDatabase(*metadata.Inventory))
	}
	reason, bad := whyNotBlank(large)
	return reason.Message, bad
}

// ForDatabase returns the inventory without the reasons that do not apply to a DB device, which may be small and is always named.
func ForDatabase(inv device.Inventory) device.Inventory {
	return inv.Without(device.InsufficientSpace, device.HasUnknownData)
}
