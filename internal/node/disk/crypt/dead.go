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
)

// RemoveDead removes the unused mappings of Ceph volumes whose disks have left the node. LVM cannot
// deactivate a volume that it no longer finds, so they would stay until a reboot. No disk is written, and
// an OSD whose disk returns activates its volumes again.
func (h Host) RemoveDead(ctx context.Context) error {
	all, err := h.listDMDevices()
	if err != nil {
		return err
	}

	// The orphans are the LVs with ceph-volume's names that nothing is stacked on and that have no disk below them.
	orphans := slices.DeleteFunc(all, func(dm dmDevice) bool {
		cephVolume := strings.HasPrefix(dm.uuid, "LVM-") && strings.HasPrefix(dm.name, "ceph--") && strings.Contains(dm.name, "-osd--")
		return !cephVolume || len(dm.holders) > 0 || h.hasDisk(dm)
	})
	if len(orphans) == 0 {
		return nil
	}

	// A volume that is being activated has no disk yet either, but LVM lists it.
	lvs, err := inspect.ListLVs(ctx, h.Run)
	if err != nil {
		return err
	}

	var errs []error
	for _, dm := range orphans {
		if slices.ContainsFunc(lvs, func(l volume.LV) bool { return volume.Mangled(l.VG, l.Name) == dm.name }) {
			continue
		}
		// The kernel refuses while the mapping is open.
		if _, err := h.Run.Run(ctx, "dmsetup", "remove", dm.name); err != nil {
			errs = append(errs, fmt.Errorf("removing the mapping %s, whose disk is gone: %w", dm.name, err))
		}
	}
	return errors.Join(errs...)
}

// hasDisk reports whether a device below d may still exist. The link to a removed disk dangles.
func (h Host) hasDisk(d dmDevice) bool {
	return slices.ContainsFunc(d.slaves, func(name string) bool {
		_, err := os.Stat(filepath.Join(h.Root, "sys/block", d.kernel, "slaves", name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}
