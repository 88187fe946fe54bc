// Package inspect scans the local block devices. It does all the reading for device selection and
// OSD activation.
//
// It never writes to a device or reads one that can hang forever: rbd, nbd, drbd, and whatever is
// stacked on them. A device that times out is reported as unreadable, never as blank.
package inspect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// readTimeout limits one read or query of a device. A healthy disk answers in milliseconds, and a disk that needs longer
// than this is not fit for an OSD.
const readTimeout = 10 * time.Second

// Node is the machine to scan. Root is "/" except in tests.
type Node struct {
	Root string
	Run  run.Runner
	// Only, if set, names the only devices that a scan reads. The result lists those devices, and also every LV without
	// reading it, because the activation of an OSD waits for the links of its LVs.
	Only []string
	// Until, if set, is the uuid of a raw OSD. A scan stops reading labels once it has found that OSD's data device.
	Until string
	// SkipLVM limits the scan to raw OSDs. LVM opens every disk, so one hung disk would block it.
	SkipLVM bool
	// Reprobe makes the scan correct udev where it still records a signature that has been erased.
	Reprobe bool
	// Stalled lists the kernel names of devices that hang and must not be opened. AvoidStalled sets it.
	Stalled []string
}

// Result is the result of a device scan.
type Result struct {
	// Devices are the node's block devices, each with the OSDs that it holds.
	Devices []device.Device
	// Found lists the data, DB and WAL devices of OSDs of any cluster. Raw OSDs are identified by their labels, and LVM OSDs
	// by the tags of their LVs.
	Found []device.Found
	// Unreadable are devices whose label could not be read, by kernel name.
	Unreadable map[string]error
}

// Problems describes the unreadable devices, each with the disks that it is on.
func (r Result) Problems() []string {
	var problems []string
	for name, err := range r.Unreadable {
		problems = append(problems, fmt.Sprintf("%s: %v", strings.Join(r.disksBelow(name), ", "), err))
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

// Stalled reports whether a device was left unread because it hangs. The LVs on that device may then be missing from the
// result.
func (r Result) Stalled() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.Unreadable)), func(err error) bool { return errors.Is(err, ErrStalled) })
}

// mustNotRead reports whether a device could hang, has no node to open, or has failed a read already.
func (r Result) mustNotRead(dev *device.Device) bool {
	return dev.Network || !dev.HasNode || r.Unreadable[dev.Name] != nil
}

// addStalled records the devices with these kernel names as unreadable because they hang.
func (r Result) addStalled(names []string) {
	for _, name := range names {
		r.Unreadable[name] = ErrStalled
	}
}

// disksBelow describes the physical disks under a device, with their serials, for messages.
func (r Result) disksBelow(name string) (disks []string) {
	i := slices.IndexFunc(r.Devices, func(d device.Device) bool { return d.Name == name })
	if i < 0 {
		return []string{name}
	}

	dev := r.Devices[i]
	for _, parent := range dev.Parents {
		disks = append(disks, r.disksBelow(parent)...)
	}
	if len(disks) > 0 {
		return slices.Compact(disks)
	}

	// A device without parents is a physical disk itself.
	if dev.Serial != "" {
		name += " (serial " + dev.Serial + ")"
	}
	return []string{name}
}

// Scan lists the devices and the OSDs on them. Use Inventory to check whether a device is blank.
func (n Node) Scan(ctx context.Context) (Result, error) {
	devices, err := n.listDevices(ctx)
	if err != nil {
		return Result{}, err
	}

	// Stalled devices are found before anything is read, because a process that reads one cannot even be killed.
	result := Result{Devices: devices, Unreadable: map[string]error{}}
	result.addStalled(n.findStalled(ctx, devices))
	unlabelled, hasLVM := n.readLabels(ctx, &result)
	result.dropPhantomPartitions()

	// A device counts as blank only once udev has forgotten its signature, so a stale record would keep an erased disk from
	// being used.
	for i, dev := range result.Devices {
		if n.Reprobe && unlabelled[dev.Name] && n.clearStaleSignature(ctx, dev) {
			result.Devices[i].FSType = ""
			result.Devices[i].Probed = ""
		}
	}

	// lvs opens every disk, so it runs only if a local device uses LVM.
	var lvs []volume.LV
	if hasLVM && !n.SkipLVM {
		lvs, err = n.listLVs(ctx, result, devices)
		if err != nil {
			return Result{}, fmt.Errorf("listing OSDs on volumes: %w", err)
		}
		result.Found = append(result.Found, volume.Found(lvs)...)
	}

	// The labels of LVs are read last, because the tags from lvs decide which LVs can hold a raw OSD.
	if !n.hasFoundUntil(result) {
		n.addRawOSDsOnLVs(ctx, &result, lvs)
	}

	excluded := func(dev device.Device) bool { return !n.isInScope(dev) && dev.Type != device.LVM }
	result.Devices = device.Merge(slices.DeleteFunc(result.Devices, excluded), result.Found)
	return result, nil
}

// readLabels adds the raw OSDs and the unreadable devices to result, and sets each device's Network. It returns the kernel
// names of the devices without a label, and whether any local device uses LVM. It visits only the devices that n.Only allows,
// and stops once the OSD n.Until is found.
func (n Node) readLabels(ctx context.Context, result *Result) (unlabelled map[string]bool, hasLVM bool) {
	unlabelled = map[string]bool{}
	for _, dev := range n.readingOrder(result.Devices) {
		if n.hasFoundUntil(*result) {
			break
		}

		// A device is not read unless it is known to be local, because a read of a network device can hang forever.
		var err error
		dev.Network, err = n.onNetwork(ctx, dev.Name)
		if err != nil {
			result.Unreadable[dev.Name] = err
			continue
		}

		// LVM on a network device, such as an application's RBD volume, is hidden from lvs and is no reason to run it.
		usesLVM := dev.Type == device.LVM || dev.FSType == "LVM2_member"
		if usesLVM && !dev.Network {
			hasLVM = true
		}

		// An LV is identified later, by its tags or by addRawOSDsOnLVs. A multipath disk is read only through its multipath
		// device, or its OSD would be found once for each path.
		if result.mustNotRead(dev) || dev.Type == device.ROM || dev.Type == device.LVM || isMultipathMember(*dev, result.Devices) {
			continue
		}

		// Only ErrNone shows that there is no label. After any other error, the device may hold an OSD.
		osdLabel, err := n.readLabel(ctx, dev.Path)
		switch {
		case errors.Is(err, label.ErrNone):
			unlabelled[dev.Name] = true
		case err != nil:
			result.Unreadable[dev.Name] = err
		default:
			result.Found = append(result.Found, foundFrom(osdLabel, *dev))
		}
	}

	return unlabelled, hasLVM
}

// listLVs runs lvs. The tags have everything that `ceph-volume lvm list` reports, and lvs takes 0.1 s instead of seconds. If
// lvs fails, the devices that are stalled by then are added to result.Unreadable.
func (n Node) listLVs(ctx context.Context, result Result, devices []device.Device) ([]volume.LV, error) {
	out, err := n.Run.Run(ctx, "lvs", volume.LVsArgs()...)
	if err != nil {
		// A timeout of lvs does not say which disk it was waiting for. The disk's pending request now shows in the kernel's
		// counters, so the error can name the disk.
		result.addStalled(n.findStalled(ctx, devices))
		if errors.Is(err, context.DeadlineExceeded) && len(result.Unreadable) > 0 {
			return nil, errors.New(strings.Join(result.Problems(), "; "))
		}
		return nil, err
	}

	return volume.ParseLVs(out)
}

// dropPhantomPartitions removes the partitions that a kernel shows when it mistakes a BlueStore label for an Atari or Acorn
// partition table. They are only slices of the OSD, but they would make its disk look partitioned. A partition that may have
// content of its own stays in the result, and so keeps its disk from being overwritten.
func (r *Result) dropPhantomPartitions() {
	osdUUIDByPath := map[string]string{}
	for _, f := range r.Found {
		osdUUIDByPath[f.Path] = f.UUID
	}

	phantoms := map[string]bool{}
	for i := range r.Devices {
		// Phantoms occur only on a disk that has an OSD's label, and for which blkid reports an Atari table or none.
		disk := &r.Devices[i]
		realTable := disk.PartTable != "" && disk.PartTable != "atari"
		if osdUUIDByPath[disk.Path] == "" || realTable {
			continue
		}

		disk.PartTable = ""
		for _, dev := range r.Devices {
			// Older udev rules copy the signature of a disk to its partitions, and a phantom at the start of the disk shows
			// the disk's own label. A signature or label therefore counts as content only if it differs from the disk's.
			ownSignature := dev.FSType != "" && dev.FSType != disk.FSType
			otherOSD := osdUUIDByPath[dev.Path] != "" && osdUUIDByPath[dev.Path] != osdUUIDByPath[disk.Path]
			hasContent := ownSignature || otherOSD || len(dev.Mounts) > 0 || len(dev.Children) > 0 || r.Unreadable[dev.Name] != nil
			if dev.Type == device.Partition && slices.Contains(disk.Children, dev.Name) && !hasContent {
				phantoms[dev.Name] = true
				r.Found = slices.DeleteFunc(r.Found, func(f device.Found) bool { return f.Path == dev.Path })
			}
		}
		disk.Children = slices.DeleteFunc(disk.Children, func(name string) bool { return phantoms[name] })
	}

	r.Devices = slices.DeleteFunc(r.Devices, func(dev device.Device) bool { return phantoms[dev.Name] })
}

// readingOrder returns the devices that n.Only allows. If the scan stops at the OSD n.Until, the devices that udev knows
// as BlueStore come first, so that as few other disks as possible are read.
func (n Node) readingOrder(devices []device.Device) []*device.Device {
	var first, rest []*device.Device
	for i := range devices {
		dev := &devices[i]
		switch {
		case !n.isInScope(*dev):
			continue
		case n.Until != "" && dev.FSType == "ceph_bluestore":
			first = append(first, dev)
		default:
			rest = append(rest, dev)
		}
	}

	return append(first, rest...)
}

// isInScope reports whether n.Only allows reading d.
func (n Node) isInScope(d device.Device) bool {
	return len(n.Only) == 0 || slices.ContainsFunc(n.Only, d.Matches)
}

// hasFoundUntil reports whether the scan has found the OSD that Until names.
func (n Node) hasFoundUntil(result Result) bool {
	return n.Until != "" && slices.ContainsFunc(result.Found, func(f device.Found) bool { return f.UUID == n.Until && f.Role == device.RoleBlock })
}

// isMultipathMember reports whether dev is one path of a multipath device, or a partition on such a path. Only the multipath
// device stands for the disk.
func isMultipathMember(dev device.Device, all []device.Device) bool {
	return slices.ContainsFunc(all, func(other device.Device) bool {
		isPath := func(name string) bool { return slices.Contains(other.Parents, name) }
		if other.Type != device.Multipath {
			return false
		}
		isPartitionOfPath := dev.Type == device.Partition && slices.ContainsFunc(dev.Parents, isPath)
		return isPath(dev.Name) || isPartitionOfPath
	})
}

// addRawOSDsOnLVs adds to result the raw OSDs on logical volumes, as Rook 1.10 to 1.19 created them: without tags, and
// without a DB. lvs is the output of listLVs, and is empty if that was not run.
func (n Node) addRawOSDsOnLVs(ctx context.Context, result *Result, lvs []volume.LV) {
	for _, dev := range n.readingOrder(result.Devices) {
		// An LV with children may be one leg of a mirror, or the origin behind a cache. It could show the label of the LV
		// that is built on it.
		usedOtherwise := len(dev.Children) > 0 || len(dev.Mounts) > 0
		if dev.Type != device.LVM || usedOtherwise || result.mustNotRead(dev) {
			continue
		}

		// An LV with ceph-volume's tags is identified by those tags, so its label is not read. An LV that lvs does not list is
		// skipped too. With SkipLVM there is no list to consult, so every remaining LV is read.
		lvIndex := slices.IndexFunc(lvs, func(lv volume.LV) bool {
			return dev.Matches(lv.Path) || dev.Matches("mapper/"+volume.Mangled(lv.VG, lv.Name))
		})
		if !n.SkipLVM && (lvIndex < 0 || lvs[lvIndex].Tagged()) {
			continue
		}

		osdLabel, err := n.readLabel(ctx, dev.Path)
		switch {
		case errors.Is(err, label.ErrNone):
			continue
		case err != nil:
			result.Unreadable[dev.Name] = err
		case osdLabel.Data():
			found := foundFrom(osdLabel, *dev)
			if lvIndex >= 0 && dev.Matches(lvs[lvIndex].Path) {
				found.Path = lvs[lvIndex].Path // The spec names an LV as /dev/VG/LV, not by its mapper name.
			}
			result.Found = append(result.Found, found)
		}
	}
}

// foundFrom converts a label to a device.Found. A DB label has no OSD id or fsid.
func foundFrom(osdLabel label.Label, dev device.Device) device.Found {
	role := device.RoleBlock
	switch osdLabel.Description {
	case "bluefs db":
		role = device.RoleDB
	case "bluefs wal":
		role = device.RoleWAL
	}

	return device.Found{
		ID: osdLabel.ID, UUID: osdLabel.UUID, FSID: osdLabel.FSID, Role: role,
		Path: dev.Path, Mode: "raw", LabelSize: osdLabel.Size, DeviceSize: dev.Size,
	}
}

// listDevices runs lsblk and adds what udev knows.
func (n Node) listDevices(ctx context.Context) ([]device.Device, error) {
	out, err := n.Run.Run(ctx, "lsblk", "--json", "--bytes", "--all", "--output", device.LsblkColumns)
	if err != nil {
		return nil, fmt.Errorf("listing block devices: %w", err)
	}
	devices, err := device.ParseLsblk(out)
	if err != nil {
		return nil, err
	}

	for i := range devices {
		dev := &devices[i]
		dev.HasNode = n.resolveDeviceNode(dev)

		// lsblk can miss the serial and the links in a container, so udev's database is read directly.
		udevData, err := ReadUdev(n.Root, dev.MajMin)
		if err != nil {
			return nil, fmt.Errorf("reading udev's data of %s: %w", dev.Name, err)
		}
		device.ApplyUdev(dev, udevData)

		if dev.Type == device.Disk {
			dev.Enclosure, dev.Bay, err = n.bay(dev.Name)
			if err != nil {
				return nil, fmt.Errorf("finding the slot of %s: %w", dev.Name, err)
			}
		}
	}

	return devices, nil
}

// resolveDeviceNode looks for the device's node in /dev, sets dev.Path to it, and reports whether there is one. It tries
// dev.Path and then the kernel name, because a container may have no device mapper links. The node must have the device's
// major:minor, which rules out a stale node that now leads to another device.
func (n Node) resolveDeviceNode(dev *device.Device) bool {
	for _, path := range slices.Compact([]string{dev.Path, "/dev/" + dev.Name}) {
		if IsNodeOf(filepath.Join(n.Root, path), dev.MajMin) {
			dev.Path = path
			return true
		}
	}
	return false
}

// WithTimeout returns the result of call, or fails after limit. A system call on a hung disk cannot be interrupted, so its
// goroutine is left behind. If call still succeeds later, its result is passed to onLateResult, which can release it and may
// be nil.
//
// doing is the prefix of timeout and cancellation errors. Errors from call are returned unchanged.
func WithTimeout[T any](ctx context.Context, doing string, limit time.Duration, call func() (T, error), onLateResult func(T)) (T, error) {
	type answer struct {
		got T
		err error
	}

	// done is unbuffered, so that a result is either received below or passed to onLateResult, and is never lost in a
	// buffer.
	done := make(chan answer)
	abandoned := make(chan struct{})
	defer close(abandoned)
	go func() {
		got, err := call()
		select {
		case done <- answer{got, err}:
		case <-abandoned:
			if err == nil && onLateResult != nil {
				onLateResult(got)
			}
		}
	}()

	var none T
	select {
	case a := <-done:
		return a.got, a.err
	case <-time.After(limit):
		return none, fmt.Errorf("%s: no answer within %v", doing, limit)
	case <-ctx.Done():
		return none, fmt.Errorf("%s: %w", doing, ctx.Err())
	}
}

// readLabel reads a device's BlueStore label, with a timeout.
func (n Node) readLabel(ctx context.Context, path string) (label.Label, error) {
	return WithTimeout(ctx, "reading "+path, readTimeout, func() (label.Label, error) {
		f, err := os.Open(filepath.Join(n.Root, path)) //nolint:gosec // the path is of a device that the kernel lists
		if err != nil {
			return label.Label{}, fmt.Errorf("opening %s: %w", path, err)
		}
		defer func() { _ = f.Close() }()
		return label.Read(f)
	}, nil)
}
