// Package watch waits until a node's disks differ from the last report, to detect a swap within
// seconds.
//
// It reads a few small files in /sys and /run/udev, periodically and on each uevent. It may run
// for weeks, so it never opens a device, starts a process or calls the API server.
package watch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
)

// settleDelay is the delay between a uevent and the scan, because the disks of a shelf appear one by one.
//
// The delay need not be long enough for udev to record a new disk's serial and slot. The new disk counts as a change
// without them, and udev has more time while the pod for the full device scan starts.
const settleDelay = 300 * time.Millisecond

// Host is the machine to scan. Root is "/" except in tests.
type Host struct{ Root string }

// disk holds the attributes compared between scans.
type disk struct {
	serial string
	size   uint64
	// probed is the signature and the partition table in udev's record, such as "xfs" or "gpt", or "".
	probed string
	// serialFromSysfs is true if udev has no serial for the disk.
	serialFromSysfs bool
}

// Difference describes the first change between two results of wire.Known, as Wait would, or returns "".
func Difference(known, now []string) (string, error) {
	before, err := parseKnownDisks(known)
	if err != nil {
		return "", err
	}
	after, err := parseKnownDisks(now)
	return firstDifference(before, after), err
}

// Wait returns a description of the first difference from known, or "" when ctx ends. It rescans
// on every event and tick. events is nil if uevents are unavailable.
func (h Host) Wait(ctx context.Context, known []string, events <-chan struct{}, tick <-chan time.Time) (string, error) {
	reported, err := parseKnownDisks(known)
	if err != nil {
		return "", err
	}

	for {
		current, err := h.scan()
		if err != nil {
			return "", err
		}
		if difference := firstDifference(reported, current); difference != "" {
			return difference, nil
		}

		select {
		case <-ctx.Done():
			return "", nil
		case <-tick:
		case _, open := <-events:
			if !open {
				events = nil // the uevent channel closed; keep polling
				continue
			}
			select {
			case <-ctx.Done():
				return "", nil
			case <-time.After(settleDelay):
			}

			// The next scan also covers the events that have arrived meanwhile.
			for len(events) > 0 {
				<-events
			}
		}
	}
}

// parseKnownDisks reads the lines of wire.Known: path, serial (may hold blanks or be empty), size, and any signature.
func parseKnownDisks(known []string) (map[string]disk, error) {
	disks := map[string]disk{}
	for _, line := range known {
		key, probed, _ := strings.Cut(line, "\t")
		path, rest, _ := strings.Cut(key, " ")
		serial, sizeText, ok := strings.CutLast(rest, " ")
		if !ok {
			return nil, fmt.Errorf("parsing the known disks: %q is not a path, serial and size", line)
		}

		size, err := strconv.ParseUint(sizeText, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("parsing the known disks: %q: %w", line, err)
		}
		disks[path] = disk{serial: serial, size: size, probed: probed}
	}
	return disks, nil
}

// firstDifference describes the first change in path order, for stable messages.
func firstDifference(known, current map[string]disk) string {
	var changes []string
	record := func(path, text string) { changes = append(changes, path+" "+text) }

	for path, before := range known {
		now, ok := current[path]
		switch {
		case !ok:
			record(path, fmt.Sprintf("(serial %s) is gone", before.serial))
		case now.size != before.size:
			record(path, fmt.Sprintf("has %d bytes, it had %d", now.size, before.size))

			// The serial has changed or appeared. A serial that appears in udev's record counts as a change, because the last report
			// was then made too early, and has neither the serial nor the slot. A serial that only sysfs has does not count if the
			// report had none, because a new report may lack it again.
		case now.serial != "" && now.serial != before.serial && (before.serial != "" || !now.serialFromSysfs):
			record(path, fmt.Sprintf("has serial %s, it had %s", now.serial, before.serial))

		// A wipe is noticed this way, and so is a swap for a disk that has the serial number of its slot. A signature that
		// appears is ignored, because preparing the new disk causes one.
		case before.probed != "" && now.probed != before.probed:
			record(path, "no longer holds "+before.probed)
		}
	}

	for path, now := range current {
		if _, ok := known[path]; !ok {
			record(path, fmt.Sprintf("(serial %s) is new", now.serial))
		}
	}
	slices.Sort(changes)
	return cmp.Or(changes...)
}

// scan reads the current disks.
func (h Host) scan() (map[string]disk, error) {
	dir := filepath.Join(h.Root, "sys/block")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("scanning the disks: %w", err)
	}

	disks := map[string]disk{}
	for _, entry := range entries {
		if device.NotPluggable(entry.Name()) {
			continue
		}
		found, ok, err := h.readDisk(filepath.Join(dir, entry.Name()), entry.Name())
		if err != nil {
			return nil, fmt.Errorf("inspecting %s: %w", entry.Name(), err)
		}
		if ok {
			disks["/dev/"+entry.Name()] = found
		}
	}
	return disks, nil
}

// readDisk reads one disk from its directory in /sys/block. It returns false if the disk has size 0, has no matching
// device node or was just removed.
func (h Host) readDisk(dir, name string) (disk, bool, error) {
	text := map[string]string{}
	for _, file := range []string{"size", "dev"} {
		content, err := os.ReadFile(filepath.Join(dir, file)) //nolint:gosec // a fixed file of a device that the kernel lists
		if inspect.IsBeingRemoved(err) {
			return disk{}, false, nil
		}
		if err != nil {
			return disk{}, false, err
		}
		text[file] = strings.TrimSpace(string(content))
	}

	sectors, err := strconv.ParseUint(text["size"], 10, 64)
	if err != nil {
		return disk{}, false, fmt.Errorf("its size: %w", err)
	}
	if sectors == 0 || !inspect.IsNodeOf(filepath.Join(h.Root, "dev", name), text["dev"]) {
		return disk{}, false, nil
	}

	entry, err := inspect.ReadUdev(h.Root, text["dev"])
	if err != nil {
		return disk{}, false, fmt.Errorf("reading udev's data: %w", err)
	}
	var udev device.Device
	device.ApplyUdev(&udev, entry)

	// The serial is taken from udev, or else from sysfs, as the report does.
	found := disk{serial: udev.Serial, size: sectors * 512, probed: udev.Probed}
	if found.serial == "" {
		found.serialFromSysfs = true
		found.serial, err = readSerial(dir)
		return found, err == nil, err
	}
	return found, true, nil
}

// readSerial returns the serial in a disk's directory of sysfs, or "".
func readSerial(dir string) (string, error) {
	for _, f := range []string{"device/serial", "serial"} {
		b, err := os.ReadFile(filepath.Join(dir, f)) //nolint:gosec // a fixed file of a device that the kernel lists
		if err == nil {
			return strings.TrimSpace(string(b)), nil
		}
		if !inspect.IsBeingRemoved(err) {
			return "", fmt.Errorf("reading its serial: %w", err)
		}
	}
	return "", nil
}
