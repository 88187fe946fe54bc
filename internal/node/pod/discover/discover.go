// Package discover publishes a node's block devices in the ConfigMap local-device-<node>, so that
// the operator notices changes. Kernel uevents trigger updates.
//
// It reads only /sys and the udev database. It never opens a device, so it cannot hang on one and
// needs no privileges. It does not select devices for OSDs.
package discover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
)

// Disk is a block device in the ConfigMap's Rook-compatible format.
type Disk struct {
	Name        string `json:"name"`
	Parent      string `json:"parent"`
	HasChildren bool   `json:"hasChildren"`
	DevLinks    string `json:"devLinks"`
	Size        uint64 `json:"size"`
	Serial      string `json:"serial"`
	Type        string `json:"type"`
	Rotational  bool   `json:"rotational"`
	ReadOnly    bool   `json:"readOnly"`
	Filesystem  string `json:"filesystem"`
	Vendor      string `json:"vendor"`
	Model       string `json:"model"`
	WWN         string `json:"wwn"`
	// Empty is true if no partition, holder or signature is known. It is only a hint.
	Empty      bool   `json:"empty"`
	RealPath   string `json:"real-path"`
	KernelName string `json:"kernel-name"`
}

// Filter leaves devices out by their kernel names.
type Filter struct {
	// patterns match the devices to leave out.
	patterns    []*regexp.Regexp
	includeLoop bool
}

// NewFilter parses comma-separated regular expressions of devices to ignore. Loop devices are
// ignored unless includeLoop is set.
func NewFilter(patterns string, includeLoop bool) (Filter, error) {
	filter := Filter{includeLoop: includeLoop}
	for pattern := range strings.SplitSeq(patterns, ",") {
		pattern = strings.TrimSpace(pattern)
		if pattern == "" {
			continue
		}
		re, err := regexp.Compile(pattern)
		if err != nil {
			return Filter{}, fmt.Errorf("reading the pattern %q: %w", pattern, err)
		}
		filter.patterns = append(filter.patterns, re)
	}
	return filter, nil
}

// Includes reports whether the device with this kernel name passes the filter.
func (f Filter) Includes(name string) bool {
	notLocalDisk := device.NeverOpen(name) || device.Numbered(name, "ram", "fd", "sr")
	ignoredLoop := !f.includeLoop && strings.HasPrefix(name, "loop")
	if notLocalDisk || ignoredLoop {
		return false
	}
	return !slices.ContainsFunc(f.patterns, func(re *regexp.Regexp) bool { return re.MatchString(name) })
}

// List returns the devices under root ("/" except in tests), sorted by name. Devices removed
// during the scan are skipped.
func List(root string, filter Filter) ([]Disk, error) {
	entries, err := os.ReadDir(filepath.Join(root, "sys/class/block"))
	if err != nil {
		return nil, fmt.Errorf("listing block devices: %w", err)
	}

	disks := []Disk{}
	for _, entry := range entries {
		if !filter.Includes(entry.Name()) {
			continue
		}

		disk, err := readDisk(root, entry.Name(), filter)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading about %s: %w", entry.Name(), err)
		}
		if disk.Size == 0 {
			continue // a drive without a medium, or a loop device without a file
		}

		// The kernel can mistake a BlueStore label for a partition table. Such a partition looks empty, but is a slice of the OSD.
		// The disk is already in the list, because its name sorts before those of its partitions.
		if slices.ContainsFunc(disks, func(o Disk) bool { return o.Name == disk.Parent && o.Filesystem == "ceph_bluestore" }) {
			disk.Empty = false
		}
		disks = append(disks, disk)
	}
	return disks, nil
}

// readDisk describes one device from /sys and udev.
func readDisk(root, name string, filter Filter) (Disk, error) {
	dir, err := filepath.EvalSymlinks(filepath.Join(root, "sys/class/block", name))
	if err != nil {
		return Disk{}, err
	}

	majMin, err := readAttribute(dir, "dev")
	if err != nil {
		return Disk{}, err
	}
	blocks, err := readAttribute(dir, "size")
	if err != nil {
		return Disk{}, err
	}
	sectors, err := strconv.ParseUint(blocks, 10, 64)
	if err != nil {
		return Disk{}, fmt.Errorf("its size %q is not a number", blocks)
	}

	// An attribute that cannot be read counts as empty, because not every kind of device has every attribute.
	attribute := func(of, file string) string {
		value, _ := readAttribute(of, file)
		return value
	}
	dev := device.Device{
		Name:   name,
		Path:   "/dev/" + name,
		MajMin: majMin,
		Model:  attribute(dir, "device/model"),
		Vendor: attribute(dir, "device/vendor"),
		Serial: attribute(dir, "device/serial"),
		WWN:    attribute(dir, "wwid"),
	}

	udev, err := inspect.ReadUdev(root, majMin)
	if err != nil {
		return Disk{}, err
	}
	device.ApplyUdev(&dev, udev)

	disk := Disk{
		Name: name, KernelName: name, RealPath: dev.Path, DevLinks: strings.Join(dev.Links, " "), Size: sectors * 512, // always in sectors of 512 bytes
		Serial: dev.Serial, Vendor: dev.Vendor, Model: dev.Model, WWN: dev.WWN, Filesystem: dev.FSType,
		ReadOnly: attribute(dir, "ro") == "1", Rotational: attribute(dir, "queue/rotational") == "1", Type: deviceType(dir, name),
	}
	if disk.Type == "part" {
		disk.Parent = filepath.Base(filepath.Dir(dir))
		disk.Rotational = attribute(filepath.Dir(dir), "queue/rotational") == "1"
	}

	disk.HasChildren, err = hasChildren(dir, filter)
	if err != nil {
		return Disk{}, err
	}
	disk.Empty = !disk.HasChildren && dev.FSType == "" && dev.PartTable == ""
	return disk, nil
}

// readAttribute reads a file of /sys.
func readAttribute(dir, file string) (string, error) {
	b, err := os.ReadFile(filepath.Join(dir, file)) //nolint:gosec // a directory that the kernel lists
	return strings.TrimSpace(string(b)), err
}

// deviceType names the type of a device as lsblk does.
func deviceType(dir, name string) string {
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		return "part"
	}

	switch {
	case strings.HasPrefix(name, "loop"):
		return "loop"
	case strings.HasPrefix(name, "md"):
		return "raid"
	case strings.HasPrefix(name, "dm-"):
		uuid, _ := readAttribute(dir, "dm/uuid")
		switch prefix, _, _ := strings.Cut(uuid, "-"); prefix {
		case "LVM":
			return "lvm"
		case "CRYPT":
			return "crypt"
		case "mpath":
			return "mpath"
		}
		return "dm"
	}
	return "disk"
}

// hasChildren reports whether a device has partitions or holders. A holder that the filter leaves out does not count: such
// a mapped volume is part of the disk's contents, and comes and goes with a mount.
func hasChildren(dir string, filter Filter) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(dir, e.Name(), "partition")); err == nil {
			return true, nil
		}
	}

	holders, err := os.ReadDir(filepath.Join(dir, "holders"))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(holders, func(e fs.DirEntry) bool { return filter.Includes(e.Name()) }), nil
}

// Debounce is how long the kernel's events must be quiet before the devices are
// read: udev adds its links after the event, and a disk comes with its partitions.
const Debounce = 5 * time.Second

// Daemon keeps the ConfigMap of a node up to date.
type Daemon struct {
	// List reads the node's devices.
	List func() ([]Disk, error)
	// Store writes the devices, as JSON, to the ConfigMap.
	Store func(ctx context.Context, devices []byte) error
	// Interval is the time between periodic scans, which need no event.
	Interval time.Duration
	// Log receives log lines.
	Log func(string)
}

// Run publishes the devices at startup, after events and at each interval, until ctx ends. An
// unchanged list is written only once per interval, which restores a deleted ConfigMap.
func (d Daemon) Run(ctx context.Context, events <-chan string) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	nextPeriodicScan := time.Now()
	var lastStored []byte

	for {
		select {
		case <-ctx.Done():
			return
		case name, ok := <-events:
			if !ok {
				events = nil // fall back to polling
				d.Log("uevent stream closed; polling devices every " + d.Interval.String())
				continue
			}
			d.Log("uevent for " + name)
			timer.Reset(Debounce)

		case now := <-timer.C:
			periodic := !now.Before(nextPeriodicScan)
			stored, err := d.publish(ctx, lastStored, periodic)
			wait := d.Interval
			if err != nil {
				d.Log(err.Error())
				wait = min(wait, time.Minute)
			} else {
				lastStored = stored
			}

			// A scan after an event does not put off the periodic scan. A failed scan is repeated within a minute.
			if periodic || err != nil {
				nextPeriodicScan = now.Add(wait)
			}
			timer.Reset(time.Until(nextPeriodicScan))
		}
	}
}

// publish lists the devices and stores them if their JSON differs from last, or if forced. It returns the JSON.
func (d Daemon) publish(ctx context.Context, last []byte, forced bool) ([]byte, error) {
	disks, err := d.List()
	if err != nil {
		return nil, err
	}
	encoded, _ := json.Marshal(disks) // plain data always encodes

	same := string(encoded) == string(last)
	if same && !forced {
		return encoded, nil
	}
	if err := d.Store(ctx, encoded); err != nil {
		return nil, err
	}
	if !same {
		d.Log(fmt.Sprintf("stored %d devices", len(disks)))
	}
	return encoded, nil
}
