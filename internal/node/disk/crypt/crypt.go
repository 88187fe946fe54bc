// Package crypt encrypts the PVCs of OSDs, and finds and closes the dm-crypt mappings of host OSDs.
//
// A mapping left open can lose an encrypted OSD permanently: ceph-volume skips formatting, keeps
// the old key and reports success. Closing is therefore verified in /sys, not by exit code.
package crypt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Mapping is an open dm-crypt mapping.
type Mapping struct {
	// Name is the mapping's name in /dev/mapper, and Kernel its kernel name, such as dm-7.
	Name, Kernel string
	// Of is the underlying volume, as vg/lv.
	Of string
	// Holders are the kernel and mapper names of devices stacked on the mapping.
	Holders []string
}

// Host is the node. Root is "/" except in tests.
type Host struct {
	Root string
	Run  run.Runner
}

// dmDevice is one device mapper device.
type dmDevice struct {
	// kernel is the kernel name, such as dm-7, and name is the name in /dev/mapper.
	kernel, name string
	// uuid begins with the subsystem that created the device, such as "LVM-" or "CRYPT-".
	uuid string
	// slaves are the kernel names of the devices directly below this one, and holders of those stacked on it.
	slaves, holders []string
}

// Open lists the mappings that are open on lvs. It opens nothing.
//
// Every device mapper device other than an LV counts as a mapping, because one that was created by hand has no dm-crypt
// uuid but still blocks luksFormat.
func (h Host) Open(lvs []wire.LV) ([]Mapping, error) {
	all, err := h.listDMDevices()
	if err != nil {
		return nil, err
	}

	var open []Mapping
	for _, dm := range all {
		if strings.HasPrefix(dm.uuid, "LVM-") {
			continue
		}
		for _, lv := range lvs {
			if !mapsVolume(dm, lv, all) {
				continue
			}

			mapping := Mapping{Name: dm.name, Kernel: dm.kernel, Of: lv.VG + "/" + lv.Name}
			for _, holder := range dm.holders {
				i := slices.IndexFunc(all, func(o dmDevice) bool { return o.kernel == holder })
				if i >= 0 {
					holder += " (" + all[i].name + ")"
				}
				mapping.Holders = append(mapping.Holders, holder)
			}
			open = append(open, mapping)
			break
		}
	}
	return open, nil
}

// mapsVolume reports whether dm is stacked on lv.
func mapsVolume(dm dmDevice, lv wire.LV, all []dmDevice) bool {
	// ceph-volume names a mapping after the uuid of its LV. That identifies the mapping even if the LV is gone.
	if lv.UUID != "" && (dm.name == lv.UUID || strings.HasSuffix(dm.uuid, "-"+lv.UUID)) {
		return true
	}

	// Otherwise the devices below dm are compared with the LV: by uuid, or by name if the LV's uuid is unknown. In the uuid of
	// its device mapper device, an LV's uuid has no dashes.
	undashedUUID := strings.ReplaceAll(lv.UUID, "-", "")
	for _, below := range all {
		if !slices.Contains(dm.slaves, below.kernel) {
			continue
		}
		if undashedUUID != "" && strings.HasPrefix(below.uuid, "LVM-") && strings.HasSuffix(below.uuid, undashedUUID) {
			return true
		}
		if undashedUUID == "" && below.name == volume.Mangled(lv.VG, lv.Name) {
			return true
		}
	}
	return false
}

// listDMDevices reads all device mapper devices from /sys; without device mapper the list is empty. An
// unreadable device is an error unless it has been removed.
func (h Host) listDMDevices() ([]dmDevice, error) {
	dir := filepath.Join(h.Root, "sys/block")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("listing the open mappings: %w", err)
	}

	var all []dmDevice
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), "dm-") {
			continue
		}

		dm, err := readDMDevice(filepath.Join(dir, entry.Name()))
		if err != nil {
			if _, statErr := os.Stat(filepath.Join(dir, entry.Name())); errors.Is(statErr, fs.ErrNotExist) {
				continue
			}
			return nil, fmt.Errorf("listing the open mappings: %w", err)
		}
		dm.kernel = entry.Name()
		all = append(all, dm)
	}
	return all, nil
}

// readDMDevice reads a device from its directory in /sys/block. It leaves the kernel name to the caller.
func readDMDevice(dir string) (dmDevice, error) {
	var dm dmDevice
	for file, into := range map[string]*string{"dm/name": &dm.name, "dm/uuid": &dm.uuid} {
		b, err := os.ReadFile(filepath.Join(dir, file)) //nolint:gosec // a fixed file of a device that the kernel lists
		if err != nil {
			return dmDevice{}, err
		}
		*into = strings.TrimSpace(string(b))
	}

	for sub, into := range map[string]*[]string{"slaves": &dm.slaves, "holders": &dm.holders} {
		names, err := inspect.EntryNames(filepath.Join(dir, sub))
		if err != nil {
			return dmDevice{}, err
		}
		*into = names
	}
	return dm, nil
}

// Close closes the mappings on lvs, verifies that in /sys and returns the names it closed. It is
// idempotent.
func (h Host) Close(ctx context.Context, lvs []wire.LV) ([]string, error) {
	open, err := h.Open(lvs)
	if err != nil {
		return nil, err
	}

	var failures []error
	for _, mapping := range open {
		if len(mapping.Holders) > 0 {
			failures = append(failures, fmt.Errorf("%s is used by %s", mapping.Name, strings.Join(mapping.Holders, ", ")))
			continue
		}
		if _, err := h.Run.Run(ctx, "cryptsetup", "close", mapping.Name); err != nil {
			failures = append(failures, fmt.Errorf("%s, which a process or a mount on this node holds open: %w", mapping.Name, err))
		}
	}

	// Success is judged by what is still open, not by the failures above, which only explain why.
	stillOpen, err := h.Open(lvs)
	if err != nil {
		return nil, errors.Join(append(failures, err)...)
	}
	if len(stillOpen) > 0 {
		var names []string
		for _, mapping := range stillOpen {
			names = append(names, mapping.Name+" of "+mapping.Of)
		}
		return nil, errors.Join(append([]error{fmt.Errorf("closing dm-crypt mappings: still open: %s", strings.Join(names, ", "))}, failures...)...)
	}

	var closed []string
	for _, mapping := range open {
		closed = append(closed, mapping.Name)
	}
	return closed, nil
}
