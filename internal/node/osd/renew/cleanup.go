package renew

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
)

// restoreMetadataLVs recreates DB volumes that a rollback removed.
func (j *job) restoreMetadataLVs(ctx context.Context, planned plan, lvs []volume.LV, vgs []volume.VG) error {
	var errs []error
	var recreatedVGs []string
	for _, want := range metadataLVs(j.req) {
		if volume.FindLV(lvs, want.VG, want.Name) != nil {
			continue
		}
		if volume.FindVG(vgs, want.VG) == nil && !slices.Contains(recreatedVGs, want.VG) {
			recreatedVGs = append(recreatedVGs, want.VG)
			if err := j.recreateVG(ctx, want.VG, planned.metadataDisks[want.VG]); err != nil {
				errs = append(errs, fmt.Errorf("ceph-volume's rollback has removed %s/%s and its whole volume group, and it cannot be recreated: %w",
					want.VG, want.Name, err))
				continue
			}
		}
		errs = append(errs, j.recreateLV(ctx, want))
	}

	return errors.Join(errs...)
}

// recreateVG recreates a VG on its original disks, which must be blank. ceph-volume's rollback
// removes a VG with its last LV.
func (j *job) recreateVG(ctx context.Context, vg string, disks []device.Device) error {
	if len(disks) == 0 {
		return errors.New("its original disks are unknown")
	}
	for _, d := range disks {
		if err := j.testDisk(ctx, d); err != nil {
			return err
		}
	}
	return j.createVG(ctx, vg, disks...)
}

// clearDisk undoes what a failed attempt has written to the data disk. It erases the attempt's raw OSD, or removes the
// attempt's data LV and then the VG, if that is empty.
func (j *job) clearDisk(ctx context.Context, planned plan, lvs []volume.LV, vgs []volume.VG) error {
	if j.isRawUnencrypted() {
		head, err := j.node.Head(ctx, planned.disk.Path)
		if err != nil {
			return fmt.Errorf("reading what the attempt has left on %s: %w", planned.disk.Path, err)
		}
		if found, err := label.Parse(head); err != nil || !j.isAttempt(found.UUID) {
			return nil
		}
		return j.node.Erase(ctx, planned.disk.Path, j.isAttempt)
	}

	if planned.vg == "" || volume.FindVG(vgs, planned.vg) == nil {
		return nil
	}

	// Only this attempt's own LV is removed, and only while it has no OSD tag. ceph-volume sets that tag before it writes
	// any data.
	hasOtherLVs := false
	for _, lv := range lvs {
		if lv.VG != planned.vg {
			continue
		}
		if lv.Name != planned.lv || lv.OSDUUID() != "" {
			hasOtherLVs = true
			continue
		}
		if err := j.runLVM(ctx, "lvremove", "--yes", lv.Full()); err != nil {
			return err
		}
	}

	if hasOtherLVs {
		return nil
	}
	if err := j.runLVM(ctx, "vgremove", "--yes", planned.vg); err != nil {
		return err
	}

	// pvremove takes a path, so the disk behind that path is verified once more.
	if err := j.checkHeld(ctx, planned.disk); err != nil {
		return err
	}
	return j.runLVM(ctx, "pvremove", "--yes", planned.disk.Path)
}

// isAttempt reports whether uuid belongs to an attempt to recreate this OSD.
func (j *job) isAttempt(uuid string) bool {
	return volume.IsAttempt(uuid, j.req.FSID, j.req.OldUUID)
}

// triggerUdev makes udev reprobe the disks after a failure. udev misses changes made while it is
// probing, and a stale signature in its database would get the disk refused. Removed disks are
// skipped.
func (j *job) triggerUdev(p plan) {
	for _, d := range p.targetDisks() {
		if err := j.node.Changed(d); err != nil && !errors.Is(err, fs.ErrNotExist) {
			j.out.Warnings = append(j.out.Warnings, err.Error())
		}
	}
}
