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
	"io/fs"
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

// readTimeout limits the reading of one label. A healthy disk answers in milliseconds; one that
// needs longer than this is not fit for an OSD.
const readTimeout = 10 * time.Second

// Node is the machine to scan. Root is "/" except in tests.
type Node struct {
	Root string
	Run  run.Runner
	// Only, if set, names the only devices that a scan reads. It returns those and the logical volumes,
	// whose links an activation waits for.
	Only []string
	// Until, if set, is the uuid of a raw OSD. A scan ends at the disk that holds its data.
	Until string
	// SkipLVM limits the scan to raw OSDs. LVM opens every disk, so one hung disk would block it.
	SkipLVM bool
	// Reprobe makes the scan correct udev where it still records a signature that has been erased.
	Reprobe bool
	// Stalled is set by AvoidStalled.
	Stalled []string
}

// Result is the result of a device scan.
type Result struct {
	Devices []device.Device
	// Found are the parts of OSDs on the devices, raw ones from their labels, LVM
	// ones from their volumes' tags.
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

// Stalled reports whether a device has been left unread because it hangs. Its volumes may then be unknown.
func (r Result) Stalled() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.Unreadable)), func(err error) bool { return errors.Is(err, ErrStalled) })
}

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
	for _, parent := range r.Devices[i].Parents {
		disks = append(disks, r.disksBelow(parent)...)
	}
	if serial := r.Devices[i].Serial; disks == nil && serial != "" {
		name += " (serial " + serial + ")"
	}
	if disks == nil {
		return []string{name}
	}
	return slices.Compact(disks)
}

// Scan lists the devices and the OSDs on them. Use Inventory to check whether a device is blank.
func (n Node) Scan(ctx context.Context) (Result, error) {
	devices, err := n.listDevices(ctx)
	if err != nil {
		return Result{}, err
	}
	res := Result{Devices: devices, Unreadable: map[string]error{}}
	res.addStalled(n.findStalled(ctx, devices))
	unlabelled, hasLVM := n.readLabels(ctx, &res)
	res.dropPhantomPartitions()
	for i, d := range res.Devices {
		if n.Reprobe && unlabelled[d.Name] && n.forgetErased(ctx, d) {
			res.Devices[i].FSType = ""
		}
	}
	var lvs []volume.LV
	if hasLVM && !n.SkipLVM {
		if lvs, err = n.listLVs(ctx, res, devices); err != nil {
			return Result{}, fmt.Errorf("listing OSDs on volumes: %w", err)
		}
		res.Found = append(res.Found, volume.Found(lvs)...)
	}
	if !n.foundWanted(res) {
		n.addRawOSDsOnLVs(ctx, &res, lvs)
	}
	excluded := func(d device.Device) bool { return !n.admits(d) && d.Type != device.LVM }
	res.Devices = device.Merge(slices.DeleteFunc(res.Devices, excluded), res.Found)
	return res, nil
}

// readLabels adds the raw OSDs and the unreadable devices to res, and sets each device's Network. It returns
// the kernel names of the devices without a label, and whether any local device uses LVM.
// It visits only the devices that Only admits, and stops once Until is found.
func (n Node) readLabels(ctx context.Context, res *Result) (unlabelled map[string]bool, hasLVM bool) {
	unlabelled = map[string]bool{}
	for _, d := range n.readingOrder(res.Devices) {
		if n.foundWanted(*res) {
			break
		}
		var err error
		if d.Network, err = n.onNetwork(ctx, d.Name); err != nil {
			res.Unreadable[d.Name] = err
			continue
		}
		usesLVM := d.Type == device.LVM || d.FSType == "LVM2_member"
		if usesLVM && !d.Network {
			hasLVM = true
		}
		mustNotRead := d.Network || !d.HasNode || res.Unreadable[d.Name] != nil
		if mustNotRead || d.Type == device.ROM || d.Type == device.LVM || multipathMember(*d, res.Devices) {
			continue
		}
		l, err := n.readLabel(ctx, d.Path)
		switch {
		case errors.Is(err, label.ErrNone):
			unlabelled[d.Name] = true
		case err != nil:
			res.Unreadable[d.Name] = err
		default:
			res.Found = append(res.Found, foundFrom(l, *d))
		}
	}
	return unlabelled, hasLVM
}

// listLVs runs lvs. The tags have everything `ceph-volume lvm list` reports, and lvs takes 0.1 s instead of
// seconds. If it fails, the devices that are stalled by then are added to res.Unreadable.
func (n Node) listLVs(ctx context.Context, res Result, devices []device.Device) ([]volume.LV, error) {
	out, err := n.Run.Run(ctx, "lvs", volume.LVsArgs()...)
	if err != nil {
		// LVM's own error cannot tell which of its open disks it waits for.
		res.addStalled(n.findStalled(ctx, devices))
		if errors.Is(err, context.DeadlineExceeded) && len(res.Unreadable) > 0 {
			return nil, errors.New(strings.Join(res.Problems(), "; "))
		}
		return nil, err
	}
	return volume.ParseLVs(out)
}

// dropPhantomPartitions removes the partitions that a kernel sees when it mistakes a BlueStore label for an Atari or
// Acorn partition table. They are slices of the OSD. One that may have content of its own stays, and protects its disk.
func (r *Result) dropPhantomPartitions() {
	osdOn := map[string]string{}
	for _, f := range r.Found {
		osdOn[f.Path] = f.UUID
	}
	phantoms := map[string]bool{}
	for i := range r.Devices {
		disk := &r.Devices[i]
		realTable := disk.PartTable != "" && disk.PartTable != "atari"
		if osdOn[disk.Path] == "" || realTable {
			continue
		}
		disk.PartTable = ""
		for _, d := range r.Devices {
			// Older udev rules copy the signature of a disk to its partitions.
			ownSignature := d.FSType != "" && d.FSType != disk.FSType
			otherOSD := osdOn[d.Path] != "" && osdOn[d.Path] != osdOn[disk.Path]
			hasContent := ownSignature || otherOSD || len(d.Mounts) > 0 || len(d.Children) > 0 || r.Unreadable[d.Name] != nil
			if d.Type == device.Partition && slices.Contains(disk.Children, d.Name) && !hasContent {
				phantoms[d.Name] = true
				r.Found = slices.DeleteFunc(r.Found, func(f device.Found) bool { return f.Path == d.Path })
			}
		}
		disk.Children = slices.DeleteFunc(disk.Children, func(name string) bool { return phantoms[name] })
	}
	r.Devices = slices.DeleteFunc(r.Devices, func(d device.Device) bool { return phantoms[d.Name] })
}

// readingOrder returns the devices that Only admits. Those that udev knows as BlueStore come first if
// the scan ends early.
func (n Node) readingOrder(devices []device.Device) []*device.Device {
	var first, rest []*device.Device
	for i := range devices {
		d := &devices[i]
		switch {
		case !n.admits(*d):
			continue
		case n.Until != "" && d.FSType == "ceph_bluestore":
			first = append(first, d)
		default:
			rest = append(rest, d)
		}
	}
	return append(first, rest...)
}

// admits reports whether Only allows reading d.
func (n Node) admits(d device.Device) bool {
	return len(n.Only) == 0 || slices.ContainsFunc(n.Only, d.Matches)
}

// foundWanted reports whether the scan has found the OSD that Until names.
func (n Node) foundWanted(res Result) bool {
	return n.Until != "" && slices.ContainsFunc(res.Found, func(f device.Found) bool { return f.UUID == n.Until && f.Role == device.RoleBlock })
}

// multipathMember reports whether d is one path of a multipath device, or a partition on such a path.
// Only the multipath device stands for the disk.
func multipathMember(d device.Device, all []device.Device) bool {
	return slices.ContainsFunc(all, func(o device.Device) bool {
		isPath := func(name string) bool { return slices.Contains(o.Parents, name) }
		if o.Type != device.Multipath {
			return false
		}
		isPartitionOfPath := d.Type == device.Partition && slices.ContainsFunc(d.Parents, isPath)
		return isPath(d.Name) || isPartitionOfPath
	})
}

// addRawOSDsOnLVs adds the raw OSDs on logical volumes, as Rook 1.10 to 1.19 created them: without tags,
// and without a DB. lvs is empty if LVM was not asked.
func (n Node) addRawOSDsOnLVs(ctx context.Context, res *Result, lvs []volume.LV) {
	for _, d := range n.readingOrder(res.Devices) {
		// A volume with children may be one leg of a mirror, or the origin behind a cache.
		if d.Type != device.LVM || d.Network || !d.HasNode || len(d.Children) > 0 || len(d.Mounts) > 0 || res.Unreadable[d.Name] != nil {
			continue
		}
		i := slices.IndexFunc(lvs, func(l volume.LV) bool { return d.Matches(l.Path) || d.Matches("mapper/"+volume.Mangled(l.VG, l.Name)) })
		if !n.SkipLVM && (i < 0 || lvs[i].Tagged()) {
			continue
		}
		l, err := n.readLabel(ctx, d.Path)
		switch {
		case errors.Is(err, label.ErrNone):
			continue
		case err != nil:
			res.Unreadable[d.Name] = err
		case l.Data():
			f := foundFrom(l, *d)
			if i >= 0 && d.Matches(lvs[i].Path) {
				f.Path = lvs[i].Path // as the spec names it
			}
			res.Found = append(res.Found, f)
		}
	}
}

// foundFrom converts a label to a device.Found. A DB label has no OSD id or fsid.
func foundFrom(l label.Label, d device.Device) device.Found {
	role := device.RoleBlock
	switch l.Description {
	case "bluefs db":
		role = device.RoleDB
	case "bluefs wal":
		role = device.RoleWAL
	}
	return device.Found{OSD: device.OSD{ID: l.ID, UUID: l.UUID, FSID: l.FSID, Role: role}, Path: d.Path, Mode: "raw", LabelSize: l.Size, DeviceSize: d.Size}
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
		d := &devices[i]
		d.HasNode = n.hasNode(d)
		entry, err := os.ReadFile(filepath.Join(n.Root, "run/udev/data", "b"+d.MajMin))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("reading udev's data of %s: %w", d.Name, err)
		}
		device.ApplyUdev(d, entry)
		if d.Type == device.Disk {
			if d.Enclosure, d.Bay, err = n.bay(d.Name); err != nil {
				return nil, fmt.Errorf("finding the slot of %s: %w", d.Name, err)
			}
		}
	}
	return devices, nil
}

// hasNode reports whether a device node with the right major:minor exists, which rules out stale
// nodes. It falls back to the kernel name if the container has no device mapper links.
func (n Node) hasNode(d *device.Device) bool {
	for _, p := range slices.Compact([]string{d.Path, "/dev/" + d.Name}) {
		info, err := os.Stat(filepath.Join(n.Root, p))
		if err != nil {
			continue
		}
		if number, ok := BlockNumber(info); ok && number == d.MajMin {
			d.Path = p
			return true
		}
	}
	return false
}

// WithTimeout returns the result of ask, or fails after limit. The goroutine then stays blocked in
// the kernel, and any eventual result goes to late, if not nil. doing prefixes timeout and
// cancellation errors; errors from ask are returned unchanged.
func WithTimeout[T any](ctx context.Context, doing string, limit time.Duration, ask func() (T, error), late func(T)) (T, error) {
	type answer struct {
		got T
		err error
	}
	done := make(chan answer)
	gone := make(chan struct{})
	defer close(gone)
	go func() {
		got, err := ask()
		select {
		case done <- answer{got, err}:
		case <-gone:
			if err == nil && late != nil {
				late(got)
			}
		}
	}()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	var none T
	select {
	case a := <-done:
		return a.got, a.err
	case <-timer.C:
		return none, fmt.Errorf("%s: no answer within %v", doing, limit)
	case <-ctx.Done():
		return none, fmt.Errorf("%s: %w", doing, ctx.Err())
	}
}

// readLabel reads a device's label.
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
