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
	patterns []*regexp.Regexp
	loop     bool
}

// NewFilter parses comma-separated regular expressions of devices to ignore. Loop devices are
// ignored unless loop is set.
func NewFilter(patterns string, loop bool) (Filter, error) {
	f := Filter{loop: loop}
	for _, p := range strings.Split(patterns, ",") {
		p = strings.TrimSpace(p)
		if p == "" {
			continue
		}
		re, err := regexp.Compile(p)
		if err != nil {
			return Filter{}, fmt.Errorf("reading the pattern %q: %w", p, err)
		}
		f.patterns = append(f.patterns, re)
	}
	return f, nil
}

// Includes reports whether the device with this kernel name passes the filter.
func (f Filter) Includes(name string) bool {
	// Ignore non-local and transient devices.
	if device.NeverOpen(name) || device.Numbered(name, "ram", "fd", "sr") || (!f.loop && strings.HasPrefix(name, "loop")) {
		return false
	}
	return !slices.ContainsFunc(f.patterns, func(re *regexp.Regexp) bool { return re.MatchString(name) })
}

// List returns the devices under root ("/" except in tests), sorted by name. Devices removed
// during the scan are skipped.
func List(root string, f Filter) ([]Disk, error) {
	entries, err := os.ReadDir(filepath.Join(root, "sys/class/block"))
	if err != nil {
		return nil, fmt.Errorf("listing block devices: %w", err)
	}
	disks := []Disk{}
	for _, e := range entries {
		if !f.Includes(e.Name()) {
			continue
		}
		d, err := readDisk(root, e.Name(), f)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading about %s: %w", e.Name(), err)
		}
		if d.Size == 0 {
			continue // a drive without a medium, or a loop device without a file
		}
		// A partition of a BlueStore disk is a phantom: a slice of that OSD.
		if slices.ContainsFunc(disks, func(o Disk) bool { return o.Name == d.Parent && o.Filesystem == "ceph_bluestore" }) {
			d.Empty = false
		}
		disks = append(disks, d)
	}
	return disks, nil
}

// readDisk describes one device from /sys and udev.
func readDisk(root, name string, f Filter) (Disk, error) {
	dir, err := filepath.EvalSymlinks(filepath.Join(root, "sys/class/block", name))
	if err != nil {
		return Disk{}, err
	}
	numbers, err := readAttribute(dir, "dev")
	if err != nil {
		return Disk{}, err
	}
	blocks, err := readAttribute(dir, "size")
	if err != nil {
		return Disk{}, err
	}
	size, err := strconv.ParseUint(blocks, 10, 64)
	if err != nil {
		return Disk{}, fmt.Errorf("its size %q is not a number", blocks)
	}
	// Unknown attributes are empty: kinds of devices differ in what they have.
	text := func(of, file string) string { s, _ := readAttribute(of, file); return s }
	x := device.Device{
		Name:   name,
		Path:   "/dev/" + name,
		MajMin: numbers,
		Model:  text(dir, "device/model"),
		Vendor: text(dir, "device/vendor"),
		Serial: text(dir, "device/serial"),
		WWN:    text(dir, "wwid"),
	}
	udev, err := os.ReadFile(filepath.Join(root, "run/udev/data", "b"+numbers)) //nolint:gosec // the numbers are the kernel's
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Disk{}, err
	}
	device.ApplyUdev(&x, udev)
	d := Disk{
		Name: name, KernelName: name, RealPath: x.Path, DevLinks: strings.Join(x.Links, " "), Size: size * 512, // always in sectors of 512 bytes
		Serial: x.Serial, Vendor: x.Vendor, Model: x.Model, WWN: x.WWN, Filesystem: x.FSType,
		ReadOnly: text(dir, "ro") == "1", Rotational: text(dir, "queue/rotational") == "1", Type: deviceType(dir, name),
	}
	if d.Type == "part" {
		d.Parent = filepath.Base(filepath.Dir(dir))
		d.Rotational = text(filepath.Dir(dir), "queue/rotational") == "1"
	}
	held, err := hasChildren(dir, f)
	if err != nil {
		return Disk{}, err
	}
	d.HasChildren = held
	d.Empty = !held && x.FSType == "" && x.PartTable == ""
	return d, nil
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

// hasChildren reports whether a device has partitions or holders. Filtered holders are ignored: a
// mapped volume is part of the disk's contents, and comes and goes with a mount.
func hasChildren(dir string, f Filter) (bool, error) {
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
	return slices.ContainsFunc(holders, func(e fs.DirEntry) bool { return f.Includes(e.Name()) }), nil
}

// Debounce is how long the kernel's events must be quiet before the devices are
// read: udev adds its links after the event, and a disk comes with its partitions.
const Debounce = 5 * time.Second

// Daemon keeps the ConfigMap of a node.
type Daemon struct {
	List  func() ([]Disk, error)
	Store func(ctx context.Context, devices []byte) error
	// Interval after which the devices are read without an event.
	Interval time.Duration
	// Log receives log lines.
	Log func(string)
}

// Run publishes the devices at startup, after events and at each interval, until ctx ends. An
// unchanged list is written only once per interval, which restores a deleted ConfigMap.
func (d Daemon) Run(ctx context.Context, events <-chan string) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	due := time.Now() // when the next reading is due in any case
	var last []byte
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
			forced := !now.Before(due)
			stored, err := d.publish(ctx, last, forced)
			wait := d.Interval
			if err != nil {
				d.Log(err.Error())
				wait = min(wait, time.Minute)
			} else {
				last = stored
			}
			if forced || err != nil {
				due = now.Add(wait)
			}
			timer.Reset(time.Until(due))
		}
	}
}

// publish lists the devices and stores them if they differ from last, or if forced.
func (d Daemon) publish(ctx context.Context, last []byte, forced bool) ([]byte, error) {
	disks, err := d.List()
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(disks)
	if err != nil {
		return nil, fmt.Errorf("encoding the devices: %w", err)
	}
	same := string(b) == string(last)
	if same && !forced {
		return b, nil
	}
	if err := d.Store(ctx, b); err != nil {
		return nil, err
	}
	if !same {
		d.Log(fmt.Sprintf("stored %d devices", len(disks)))
	}
	return b, nil
}
