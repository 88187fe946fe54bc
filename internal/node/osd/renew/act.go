package renew

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// preflight runs before the id is claimed. It closes mappings, removes leftovers of earlier
// attempts, recreates missing LVs and tests the disk.
func (j *job) preflight(ctx context.Context, planned *plan, state facts) error {
	lvs := j.recordedAndCurrentLVs(state.lvs)
	if err := j.activateMetadataVGs(ctx, *planned); err != nil {
		return err
	}

	// Open mappings would keep the obsolete LVs from being removed, and the DB and WAL from getting a new key.
	var obsolete []volume.LV
	for _, lv := range []*volume.LV{planned.staleLV, planned.oldLV} {
		if lv != nil {
			obsolete = append(obsolete, *lv)
			lvs = append(lvs, lv.Named())
		}
	}
	if err := j.closeMappings(ctx, lvs); err != nil {
		return err
	}

	// A new metadata device is tested before anything is removed from the data disk.
	if planned.dbDisk != nil {
		if err := j.testDisk(ctx, *planned.dbDisk); err != nil {
			return err
		}
		if err := j.createVG(ctx, planned.dbVG, *planned.dbDisk); err != nil {
			return err
		}
	}

	for _, lv := range obsolete {
		if err := j.removeObsoleteLV(ctx, lv, state.live); err != nil {
			return err
		}
	}
	if planned.staleRaw {
		if err := j.node.Erase(ctx, planned.disk.Path, func(uuid string) bool { return erasable(j.req, uuid) }); err != nil {
			return refuse(wire.DiskIOError, "clearing an earlier OSD from %s: %w", j.req.Device, err)
		}
		if err := j.node.AwaitErased(ctx, planned.disk); err != nil {
			return err
		}
	}

	// A disk that already has the VG is not blank, and so cannot be tested.
	if !planned.vgExists {
		if err := j.testDisk(ctx, planned.disk); err != nil {
			return err
		}
	}

	for _, lv := range planned.missingLVs {
		if err := j.recreateLV(ctx, lv); err != nil {
			return err
		}
	}
	return nil
}

// activateMetadataVGs activates the VGs of the DB and WAL, except one that has yet to be created.
func (j *job) activateMetadataVGs(ctx context.Context, planned plan) error {
	vgs := map[string]bool{}
	for _, lv := range metadataLVs(j.req) {
		vgs[lv.VG] = true
	}
	delete(vgs, planned.dbVG) // preflight is about to create it

	for _, vg := range slices.Sorted(maps.Keys(vgs)) {
		if err := j.activateVG(ctx, vg); err != nil {
			return err
		}
	}
	return nil
}

// removeObsoleteLV removes the data LV of the destroyed OSD or of an earlier attempt.
func (j *job) removeObsoleteLV(ctx context.Context, lv volume.LV, live map[string]bool) error {
	if err := j.checkObsolete(ctx, lv, live); err != nil {
		return err
	}
	return j.runLVM(ctx, "lvremove", "--yes", lv.Full())
}

// checkObsolete refuses a data LV that cannot be read, or whose header names a live OSD.
func (j *job) checkObsolete(ctx context.Context, lv volume.LV, live map[string]bool) error {
	if err := j.activateVG(ctx, lv.VG); err != nil {
		return err
	}

	head, err := j.node.Head(ctx, lv.Path)
	if err != nil {
		return fmt.Errorf("reading %s: %w", lv.Full(), err)
	}
	return j.checkNotReused(lv, head, live, wire.DiskInUse)
}

// checkNotReused refuses an LV whose header names an OSD in the OSD map. Creating a raw OSD
// manually leaves the LV tags unchanged.
func (j *job) checkNotReused(lv volume.LV, head []byte, live map[string]bool, reason wire.Reason) error {
	owner, err := label.Owner(head)
	if err != nil {
		return refuse(reason, "cannot identify the contents of %s: %w", lv.Full(), err)
	}
	if live[owner] {
		return refuse(reason, "%s carries the label of OSD %s, which Ceph has in its map", lv.Full(), owner)
	}
	return nil
}

// testDisk verifies that the disk is unused, blank, readable and writable.
func (j *job) testDisk(ctx context.Context, disk device.Device) error {
	if err := j.node.CheckUnused(ctx, disk); err != nil {
		return refuse(wire.DiskInUse, "%w", err)
	}

	inventory, err := j.node.Inventory(ctx, disk.Path)
	if err != nil {
		return err
	}
	if !inventory.Without(device.HasUnknownData).Available { // the search for the new disk has judged such data
		return refuse(wire.DiskInUse, "%s is not blank: %s", disk.Path, strings.Join(inventory.Rejected, "; "))
	}

	if err := j.node.Probe(ctx, disk.Path); err != nil {
		return refuse(wire.DiskIOError, "trying %s: %w", disk.Path, err)
	}
	return nil
}

// closeMappings closes the mappings on lvs and verifies that none remain.
func (j *job) closeMappings(ctx context.Context, lvs []wire.LV) error {
	if len(lvs) == 0 {
		return nil
	}
	if _, err := j.node.Close(ctx, lvs); err != nil {
		return refuse(wire.MappingOpen, "%w", err)
	}
	return nil
}

// activateVG makes the LVs of a VG available as /dev/VG/LV. They may be inactive after a reboot.
func (j *job) activateVG(ctx context.Context, vg string) error {
	if err := j.runLVM(ctx, "vgchange", "--activate", "y", vg); err != nil {
		return fmt.Errorf("activating the volume group %s: %w", vg, err)
	}

	// An LV that is active already does not get its link from vgchange. It can lack one if its OSD had a failing disk:
	// the OSD's pod then refreshes its LVs, udev deletes their links, and the pod is stopped before it has restored them.
	if err := j.runLVM(ctx, "vgmknodes", vg); err != nil {
		return fmt.Errorf("creating the links of the volume group %s: %w", vg, err)
	}
	return nil
}

// runLVM runs one of LVM's programs.
func (j *job) runLVM(ctx context.Context, name string, args ...string) error {
	_, err := j.run.Run(ctx, name, args...)
	return err
}

// recreateLV recreates a DB volume with its recorded VG and size.
func (j *job) recreateLV(ctx context.Context, lv wire.LV) error {
	err := j.runLVM(ctx, "lvcreate", "--yes", "--wipesignatures", "y", "--size", strconv.FormatUint(lv.Size, 10)+"b",
		"--name", lv.Name, "--addtag", volume.RemadeTag+"="+j.req.OldUUID, lv.VG)
	if err != nil {
		return fmt.Errorf("recreating %s/%s: %w", lv.VG, lv.Name, err)
	}
	j.out.Remade = append(j.out.Remade, lv.VG+"/"+lv.Name)
	return nil
}

// prepare creates the OSD. Usually it creates the data LV and runs ceph-volume. Package rawosd creates a raw, unencrypted OSD
// instead, which saves five Python processes and preserves the id, CRUSH weight and location on failure.
func (j *job) prepare(ctx context.Context, planned plan) error {
	if j.isRawUnencrypted() {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails: crypto/rand ends the program instead
		err := j.node.Renew(ctx, planned.disk, j.req.OSD, volume.AttemptUUID(random, j.req.FSID, j.req.OldUUID), j.req.DeviceClass)
		if _, ok := errors.AsType[*rawosd.NotBlankError](err); ok {
			return refuse(wire.DiskInUse, "%w", err)
		}
		return err
	}

	args := []string{"raw", "prepare", "--bluestore", "--osd-id", strconv.Itoa(j.req.OSD), "--data", planned.disk.Path}
	if j.req.Mode == "lvm" {
		if err := j.createDataLV(ctx, planned); err != nil {
			return err
		}
		args = []string{"lvm", "prepare", "--bluestore", "--no-systemd", "--osd-id", strconv.Itoa(j.req.OSD), "--data", planned.vg + "/" + planned.lv}
	}

	if j.req.Encrypted {
		args = append(args, "--dmcrypt")
	}
	if j.req.DB != nil {
		args = append(args, "--block.db", j.req.DB.VG+"/"+j.req.DB.Name)
	}
	if j.req.WAL != nil {
		args = append(args, "--block.wal", j.req.WAL.VG+"/"+j.req.WAL.Name)
	}
	if j.req.DeviceClass != "" {
		args = append(args, "--crush-device-class", j.req.DeviceClass)
	}

	// Two checks are repeated just before ceph-volume runs. On failure, it destroys LVs by their OSD id alone. And with a
	// mapping open, it keeps the old key and reports success.
	lvs, err := inspect.ListLVs(ctx, j.run)
	if err != nil {
		return err
	}
	if err := checkRollbackSafe(j.req, lvs, planned.live); err != nil {
		return err
	}
	open, err := j.node.Open(j.recordedAndCurrentLVs(lvs))
	if err != nil {
		return err
	}
	if len(open) > 0 {
		return refuse(wire.MappingOpen, "the mapping %s of %s has been opened meanwhile", open[0].Name, open[0].Of)
	}

	_, err = j.run.Run(ctx, "ceph-volume", args...)
	return err
}

// createDataLV creates the VG and LV. Doing so outside ceph-volume makes a bad disk fail before the
// id is claimed, and gives crash leftovers recognizable names.
func (j *job) createDataLV(ctx context.Context, planned plan) error {
	if !planned.vgExists {
		if err := j.createVG(ctx, planned.vg, planned.disk); err != nil {
			return err
		}
	}

	// An LV that replaces one in an existing VG gets the old size. Otherwise the OSDs of the disk get equal shares.
	sizeFlag := "--extents"
	size := "100%FREE"
	switch {
	case planned.lvSize > 0:
		sizeFlag = "--size"
		size = strconv.FormatUint(planned.lvSize, 10) + "b"
	case planned.osdsInVG > 1:
		size = strconv.Itoa(100/planned.osdsInVG) + "%VG"
	}

	if err := j.runLVM(ctx, "lvcreate", "--yes", "--wipesignatures", "y", sizeFlag, size, "--name", planned.lv, planned.vg); err != nil {
		return fmt.Errorf("creating a volume on %s: %w", j.req.Device, err)
	}
	return nil
}

// createVG creates a VG on held disks. LVM accepts only paths, so each disk is first rechecked for
// identity and use.
func (j *job) createVG(ctx context.Context, vg string, disks ...device.Device) error {
	args := []string{"--yes", vg}
	for _, d := range disks {
		if err := j.checkHeld(ctx, d); err != nil {
			return err
		}
		args = append(args, d.Path)
	}

	if err := j.runLVM(ctx, "vgcreate", args...); err != nil {
		return fmt.Errorf("creating a volume group on %s: %w", strings.Join(args[2:], ", "), err)
	}
	return nil
}

// checkHeld verifies that a disk is held by this run, free, and still the one that was chosen.
func (j *job) checkHeld(ctx context.Context, d device.Device) error {
	if j.held[d.Path] == nil {
		return fmt.Errorf("%s is not held open, so its name may refer to another disk", d.Path)
	}
	if err := j.node.CheckUnused(ctx, d); err != nil {
		return refuse(wire.DiskInUse, "%w", err)
	}
	return nil
}

// holdDisks keeps all target disks open until the run ends, so that their names cannot be reused.
func (j *job) holdDisks(ctx context.Context, planned plan) error {
	for _, disk := range planned.targetDisks() {
		if disk.Path == "" || j.held[disk.Path] != nil { // Check may leave out the data disk
			continue
		}
		release, err := j.node.Hold(ctx, disk)
		if err != nil {
			return err // the next run rescans and reports the problem
		}
		j.held[disk.Path] = release
	}
	return nil
}

// targetDisks returns all disks that are written by path, possibly with duplicates.
func (p plan) targetDisks() []device.Device {
	disks := []device.Device{p.disk}
	if p.dbDisk != nil {
		disks = append(disks, *p.dbDisk)
	}
	for _, vg := range slices.Sorted(maps.Keys(p.metadataDisks)) {
		disks = append(disks, p.metadataDisks[vg]...)
	}
	return disks
}

// releaseDisks closes the disks opened by holdDisks.
func (j *job) releaseDisks() {
	for _, release := range j.held {
		release()
	}
}

// isRawUnencrypted reports whether the OSD is on a whole disk without LVM, encryption or a metadata device.
func (j *job) isRawUnencrypted() bool {
	return j.req.Mode == "raw" && !j.req.Encrypted && len(metadataLVs(j.req)) == 0
}
