package renew

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// bootstrapRing is where the pod mounts the client.bootstrap-osd keyring.
const bootstrapRing = "/var/lib/ceph/bootstrap-osd/ceph.keyring"

// zeroUUID is the uuid of a destroyed OSD in the OSD map.
const zeroUUID = "00000000-0000-0000-0000-000000000000"

// luksMagic is the magic of a LUKS header, version 1 and 2.
const luksMagic = "LUKS\xba\xbe"

// readFacts reads the OSD map, the devices and the LVM state.
func (j *job) readFacts(ctx context.Context) (facts, error) {
	var f facts
	var err error
	if f.slot, f.slotUUID, f.live, err = j.readSlot(ctx); err != nil {
		return f, err
	}
	if f.observed, err = j.node.Scan(ctx); err != nil {
		return f, fmt.Errorf("scanning the disks: %w", err)
	}
	f.lvs, f.vgs, err = j.listLVM(ctx)
	return f, err
}

// readSlot returns the state of the id in the OSD map.
func (j *job) readSlot(ctx context.Context) (wire.Slot, string, map[string]bool, error) {
	return querySlot(ctx, j.run, j.req.OSD)
}

// querySlot reads the OSD map. It returns the state of id, the uuid that holds id ("" if none does), and the uuids
// of all OSDs in the map.
func querySlot(ctx context.Context, runner run.Runner, id int) (wire.Slot, string, map[string]bool, error) {
	out, err := runner.Run(ctx, "ceph", "--name", "client.bootstrap-osd", "--keyring", bootstrapRing, "--connect-timeout", "60", "osd", "dump", "--format", "json")
	if err != nil {
		return wire.SlotUnknown, "", nil, fmt.Errorf("asking Ceph about osd.%d: %w", id, err)
	}
	return parseSlot(out, id)
}

// Live returns the uuids of all OSDs in the OSD map. id is used in error messages.
func Live(ctx context.Context, runner run.Runner, id int) (map[string]bool, error) {
	_, _, live, err := querySlot(ctx, runner, id)
	return live, err
}

func parseSlot(dump []byte, id int) (wire.Slot, string, map[string]bool, error) {
	var doc struct {
		OSDs []struct {
			OSD   *int     `json:"osd"`
			UUID  string   `json:"uuid"`
			State []string `json:"state"`
		} `json:"osds"`
	}
	if err := json.Unmarshal(ceph.StandardJSON(dump), &doc); err != nil {
		return wire.SlotUnknown, "", nil, fmt.Errorf("reading `ceph osd dump`: %w", err)
	}
	slot := wire.SlotGone
	uuid := ""
	live := map[string]bool{}
	for _, o := range doc.OSDs {
		if o.OSD == nil {
			return wire.SlotUnknown, "", nil, errors.New("reading `ceph osd dump`: an OSD has no id")
		}
		if o.UUID != zeroUUID && o.UUID != "" {
			live[o.UUID] = true
		}
		if *o.OSD != id {
			continue
		}
		uuid = o.UUID
		switch {
		case slices.Contains(o.State, "destroyed"):
			slot = wire.SlotDestroyed
			uuid = ""
		case slices.Contains(o.State, "new"):
			slot = wire.SlotNew
		default:
			slot = wire.SlotUsed
		}
	}
	return slot, uuid, live, nil
}

// listLVM lists volumes and groups; none for raw OSDs, whose image may have no LVM.
func (j *job) listLVM(ctx context.Context) ([]volume.LV, []volume.VG, error) {
	if j.req.Mode != "lvm" {
		return nil, nil, nil
	}
	lvs, err := j.listLVs(ctx)
	if err != nil {
		return nil, nil, err
	}
	out, err := j.run.Run(ctx, "vgs", volume.VGsArgs()...)
	if err != nil {
		return nil, nil, fmt.Errorf("listing volume groups: %w", err)
	}
	vgs, err := volume.ParseVGs(out)
	return lvs, vgs, err
}

// listLVs returns all volumes of the node, including foreign ones.
func (j *job) listLVs(ctx context.Context) ([]volume.LV, error) {
	out, err := j.run.Run(ctx, "lvs", volume.LVsArgs()...)
	if err != nil {
		return nil, fmt.Errorf("listing volumes: %w", err)
	}
	return volume.ParseLVs(out)
}

// findCreated returns the new OSD if the disks and the OSD map agree that it is complete,
// otherwise nil. The open mapping of an encrypted OSD looks like a raw OSD and is ignored.
func (j *job) findCreated(ctx context.Context, f facts) (*device.Found, error) {
	if f.slotUUID == "" || f.slotUUID == j.req.OldUUID {
		return nil, nil
	}
	for _, o := range f.observed.Found {
		isNewOSD := o.ID == j.req.OSD && o.FSID == j.req.FSID && o.UUID == f.slotUUID
		if !isNewOSD || o.Mode != j.req.Mode || o.Role != device.RoleBlock {
			continue
		}
		complete, err := j.mkfsComplete(ctx, o)
		if err != nil {
			return nil, err
		}
		if complete {
			return &o, nil
		}
	}
	return nil, nil
}

// mkfsComplete reports whether an OSD's mkfs has finished. An encrypted OSD is unlocked first, and
// is incomplete if its key does not work.
func (j *job) mkfsComplete(ctx context.Context, o device.Found) (bool, error) {
	path := o.Path
	if o.VG != "" {
		if err := j.activateVG(ctx, o.VG); err != nil {
			return false, err
		}
	}
	if o.Encrypted {
		head, err := j.node.Head(ctx, path)
		if err != nil {
			return false, fmt.Errorf("reading the header of the new osd.%d: %w", j.req.OSD, err)
		}
		if !bytes.HasPrefix(head, []byte(luksMagic)) {
			return false, nil // the LV is tagged, but has no LUKS header yet
		}
		path, err = j.node.Unlock(ctx, o)
		if errors.Is(err, activate.ErrKey) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	head, err := j.node.Head(ctx, path)
	if err != nil {
		return false, fmt.Errorf("reading the label of the new osd.%d: %w", j.req.OSD, err)
	}
	l, err := label.Parse(head)
	if errors.Is(err, label.ErrNone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return l.Ready && l.UUID == o.UUID && l.ID == j.req.OSD, nil
}

// ownsMetadata reports whether the DB and WAL belong to made, an OSD that an earlier run created. That run may
// have crashed before verifyMetadata, or failed it. The headers from before that run are unknown, so encrypted
// volumes are tested with the OSD's key instead.
func (j *job) ownsMetadata(ctx context.Context, f facts, made device.Found) (bool, error) {
	if len(j.metadataLVs()) == 0 {
		return true, nil
	}
	paths := []string{made.Path}
	for _, want := range j.metadataLVs() {
		lv := volume.FindLV(f.lvs, want.VG, want.Name)
		if lv == nil || lv.OSDUUID() != made.UUID {
			return false, nil
		}
		if err := j.activateVG(ctx, want.VG); err != nil {
			return false, err
		}
		head, err := j.node.Head(ctx, lv.Path)
		if err != nil {
			return false, fmt.Errorf("reading %s: %w", lv.Full(), err)
		}
		if j.req.Encrypted {
			if !bytes.HasPrefix(head, []byte(luksMagic)) {
				return false, nil
			}
			paths = append(paths, lv.Path)
			continue
		}
		l, err := label.Parse(head)
		if errors.Is(err, label.ErrNone) {
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("reading %s: %w", lv.Full(), err)
		}
		if l.UUID != made.UUID {
			return false, nil
		}
	}
	if !j.req.Encrypted {
		return true, nil
	}
	err := j.node.VerifyKey(ctx, made, paths...)
	if errors.Is(err, activate.ErrKey) {
		return false, nil
	}
	return err == nil, err
}

// preflight runs before the id is claimed. It closes mappings, removes leftovers of earlier
// attempts, recreates missing LVs and tests the disk.
func (j *job) preflight(ctx context.Context, p *plan, f facts) error {
	lvs := j.recordedAndCurrentLVs(f.lvs)
	if err := j.activateMetadataVGs(ctx, *p); err != nil {
		return err
	}
	var obsolete []volume.LV
	for _, l := range []*volume.LV{p.staleLV, p.oldLV} {
		if l != nil {
			obsolete = append(obsolete, *l)
			lvs = append(lvs, l.Named())
		}
	}
	if err := j.closeMappings(ctx, lvs); err != nil {
		return err
	}
	if p.dbDisk != nil {
		if err := j.testDisk(ctx, *p.dbDisk); err != nil {
			return err
		}
		if err := j.createVG(ctx, p.dbVG, *p.dbDisk); err != nil {
			return err
		}
	}
	for _, l := range obsolete {
		if err := j.removeObsoleteLV(ctx, l, f.live); err != nil {
			return err
		}
	}
	if p.staleRaw {
		if err := j.node.Erase(ctx, p.disk.Path, func(uuid string) bool { return erasable(j.req, uuid) }); err != nil {
			return refuse(wire.DiskIOError, "clearing an earlier OSD from %s: %w", j.req.Device, err)
		}
		if err := j.node.AwaitErased(ctx, p.disk); err != nil {
			return err
		}
	}
	if !p.vgExists {
		if err := j.testDisk(ctx, p.disk); err != nil {
			return err
		}
	}
	for _, lv := range p.missingLVs {
		if err := j.recreateLV(ctx, lv); err != nil {
			return err
		}
	}
	return nil
}

// activateMetadataVGs activates the VGs of the DB and WAL, except one that has yet to be created.
func (j *job) activateMetadataVGs(ctx context.Context, p plan) error {
	exists := map[string]bool{}
	for _, l := range j.metadataLVs() {
		exists[l.VG] = p.dbDisk == nil || l.VG != p.dbVG
	}
	for _, vg := range slices.Sorted(maps.Keys(exists)) {
		if !exists[vg] {
			continue
		}
		if err := j.activateVG(ctx, vg); err != nil {
			return err
		}
	}
	return nil
}

// removeObsoleteLV removes the data LV of the destroyed OSD or of an earlier attempt, unless its header
// names a live OSD.
func (j *job) removeObsoleteLV(ctx context.Context, l volume.LV, live map[string]bool) error {
	if err := j.activateVG(ctx, l.VG); err != nil {
		return err
	}
	head, err := j.node.Head(ctx, l.Path)
	if err != nil {
		return fmt.Errorf("reading %s: %w", l.Full(), err)
	}
	if err := j.checkNotReused(l, head, live, wire.DiskInUse); err != nil {
		return err
	}
	return j.runLVM(ctx, "lvremove", "--yes", l.Full())
}

// checkNotReused refuses an LV whose header names an OSD in the OSD map. Creating a raw OSD
// manually leaves the LV tags unchanged.
func (j *job) checkNotReused(l volume.LV, head []byte, live map[string]bool, reason wire.Reason) error {
	owner, err := label.Owner(head)
	if err != nil {
		return refuse(reason, "cannot identify the contents of %s: %w", l.Full(), err)
	}
	if live[owner] {
		return refuse(reason, "%s carries the label of OSD %s, which Ceph has in its map", l.Full(), owner)
	}
	return nil
}

// testDisk verifies that the disk is unused, blank, readable and writable.
func (j *job) testDisk(ctx context.Context, d device.Device) error {
	if err := j.node.CheckUnused(ctx, d); err != nil {
		return refuse(wire.DiskInUse, "%w", err)
	}
	inv, err := j.node.Inventory(ctx, d.Path)
	if err != nil {
		return err
	}
	if !inv.Available {
		return refuse(wire.DiskInUse, "%s is not blank: %s", d.Path, strings.Join(inv.Rejected, "; "))
	}
	if err := j.node.Probe(ctx, d.Path); err != nil {
		return refuse(wire.DiskIOError, "trying %s: %w", d.Path, err)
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

// activateVG activates a VG, which may be inactive after a reboot.
func (j *job) activateVG(ctx context.Context, vg string) error {
	if err := j.runLVM(ctx, "vgchange", "--activate", "y", vg); err != nil {
		return fmt.Errorf("activating the volume group %s: %w", vg, err)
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

// prepare creates the data LV and runs ceph-volume. A plain raw OSD bypasses ceph-volume, which
// saves five Python processes and preserves the id, CRUSH weight and location on failure.
func (j *job) prepare(ctx context.Context, p plan) error {
	if j.isPlainRaw() {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails: crypto/rand ends the program instead
		err := j.node.Renew(ctx, p.disk, j.req.OSD, volume.AttemptUUID(random, j.req.FSID, j.req.OldUUID), j.req.DeviceClass)
		var taken *rawosd.NotBlankError
		if errors.As(err, &taken) {
			return refuse(wire.DiskInUse, "%w", err)
		}
		return err
	}
	args := []string{"raw", "prepare", "--bluestore", "--osd-id", strconv.Itoa(j.req.OSD), "--data", p.disk.Path}
	if j.req.Mode == "lvm" {
		if err := j.createDataLV(ctx, p); err != nil {
			return err
		}
		args = []string{"lvm", "prepare", "--bluestore", "--no-systemd", "--osd-id", strconv.Itoa(j.req.OSD), "--data", p.vg + "/" + p.lv}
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
	// Final check. With a mapping open, ceph-volume keeps the old key and reports success. On
	// failure it destroys LVs by OSD id alone.
	lvs, err := j.listLVs(ctx)
	if err != nil {
		return err
	}
	if err := checkRollbackSafe(j.req, lvs, p.live); err != nil {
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
func (j *job) createDataLV(ctx context.Context, p plan) error {
	if !p.vgExists {
		if err := j.createVG(ctx, p.vg, p.disk); err != nil {
			return err
		}
	}
	sizeFlag := "--extents"
	size := "100%FREE"
	switch {
	case p.lvSize > 0:
		sizeFlag = "--size"
		size = strconv.FormatUint(p.lvSize, 10) + "b"
	case p.osdsInVG > 1:
		size = strconv.Itoa(100/p.osdsInVG) + "%VG"
	}
	if err := j.runLVM(ctx, "lvcreate", "--yes", "--wipesignatures", "y", sizeFlag, size, "--name", p.lv, p.vg); err != nil {
		return fmt.Errorf("creating a volume on %s: %w", j.req.Device, err)
	}
	return nil
}

// restoreMetadataLVs recreates DB volumes that a rollback removed.
func (j *job) restoreMetadataLVs(ctx context.Context, p plan, lvs []volume.LV, vgs []volume.VG) error {
	var errs []error
	var recreatedVGs []string
	for _, want := range j.metadataLVs() {
		if volume.FindLV(lvs, want.VG, want.Name) != nil {
			continue
		}
		if volume.FindVG(vgs, want.VG) == nil && !slices.Contains(recreatedVGs, want.VG) {
			recreatedVGs = append(recreatedVGs, want.VG)
			if err := j.recreateVG(ctx, want.VG, p.metadataDisks[want.VG]); err != nil {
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
func (j *job) holdDisks(ctx context.Context, p plan) error {
	for _, d := range p.targetDisks() {
		if j.held[d.Path] != nil {
			continue
		}
		release, err := j.node.Hold(ctx, d)
		if err != nil {
			return err // the next run rescans and reports the problem
		}
		j.held[d.Path] = release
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

// releaseDisks closes the disks opened by holdDisks.
func (j *job) releaseDisks() {
	for _, r := range j.held {
		r()
	}
}

// isAttempt reports whether uuid belongs to an attempt to recreate this OSD.
func (j *job) isAttempt(uuid string) bool {
	return volume.IsAttempt(uuid, j.req.FSID, j.req.OldUUID)
}

// isPlainRaw reports whether the OSD is a plain one on a whole disk.
func (j *job) isPlainRaw() bool {
	return j.req.Mode == "raw" && !j.req.Encrypted && len(j.metadataLVs()) == 0
}

// clearDisk returns the disk to its blank state. It removes the data LV and VG if they hold no
// Ceph data, or erases this attempt's raw OSD.
func (j *job) clearDisk(ctx context.Context, p plan, lvs []volume.LV, vgs []volume.VG) error {
	if j.isPlainRaw() {
		head, err := j.node.Head(ctx, p.disk.Path)
		if err != nil {
			return fmt.Errorf("reading what the attempt has left on %s: %w", p.disk.Path, err)
		}
		if l, err := label.Parse(head); err != nil || !j.isAttempt(l.UUID) {
			return nil
		}
		return j.node.Erase(ctx, p.disk.Path, j.isAttempt)
	}
	if p.vg == "" || volume.FindVG(vgs, p.vg) == nil {
		return nil
	}
	hasOtherLVs := false
	for _, l := range lvs {
		if l.VG != p.vg {
			continue
		}
		if l.Name != p.lv || l.OSDUUID() != "" {
			hasOtherLVs = true
			continue
		}
		if err := j.runLVM(ctx, "lvremove", "--yes", l.Full()); err != nil {
			return err
		}
	}
	if hasOtherLVs {
		return nil
	}
	if err := j.runLVM(ctx, "vgremove", "--yes", p.vg); err != nil {
		return err
	}
	if err := j.checkHeld(ctx, p.disk); err != nil {
		return err
	}
	return j.runLVM(ctx, "pvremove", "--yes", p.disk.Path)
}

// lvHeaders holds the first blocks of LVs before preparation, keyed by vg/lv.
type lvHeaders struct {
	siblings map[string]sibling
	// own are the heads of our database and WAL volumes.
	own map[string][]byte
}

type sibling struct {
	lv   volume.LV
	head []byte
}

// snapshotHeaders records the headers of the LVs in the affected VGs. Those of sibling OSDs must be the same after
// the preparation. Those of this OSD's DB and WAL must differ.
func (j *job) snapshotHeaders(ctx context.Context, p plan, f facts) (lvHeaders, error) {
	h := lvHeaders{siblings: map[string]sibling{}, own: map[string][]byte{}}
	for _, l := range f.lvs {
		own := slices.ContainsFunc(j.metadataLVs(), func(w wire.LV) bool { return w.VG == l.VG && w.Name == l.Name })
		inMetadataVG := slices.ContainsFunc(j.metadataLVs(), func(w wire.LV) bool { return w.VG == l.VG })
		inDataVG := l.VG == p.vg
		if !inDataVG && !inMetadataVG {
			continue
		}
		hasOldName := p.oldLV != nil && l.Name == p.oldLV.Name
		if inDataVG && (l.Name == p.lv || hasOldName) {
			continue // preflight has removed this data LV
		}
		head, err := j.node.Head(ctx, l.Path)
		if err != nil {
			return h, fmt.Errorf("reading %s: %w", l.Full(), err)
		}
		if own {
			if err := j.checkNotReused(l, head, f.live, wire.DBForeign); err != nil {
				return h, err
			}
			h.own[l.Full()] = head
		} else {
			h.siblings[l.Full()] = sibling{l, head}
		}
	}
	for _, s := range j.req.Siblings {
		for _, want := range s.LVs {
			if volume.FindLV(f.lvs, want.VG, want.Name) == nil {
				j.out.Warnings = append(j.out.Warnings, fmt.Sprintf("%s/%s of osd.%d was missing before anything was done", want.VG, want.Name, s.OSD))
			}
		}
	}
	return h, nil
}

// compareSiblings checks the sibling OSDs' volumes against the snapshot.
func (j *job) compareSiblings(ctx context.Context, before lvHeaders, lvs []volume.LV) []wire.SiblingLV {
	var all []wire.SiblingLV
	for full, was := range before.siblings {
		s := wire.SiblingLV{OSD: was.lv.OSD(), VG: was.lv.VG, LV: was.lv.Name}
		now := volume.FindLV(lvs, was.lv.VG, was.lv.Name)
		switch {
		case now == nil:
			s.Changed = "it is gone"
		case now.UUID != was.lv.UUID || now.Size != was.lv.Size:
			s.Changed = "it is another volume"
		case now.TagText() != was.lv.TagText():
			s.Changed = "its tags have changed"
		default:
			head, err := j.node.Head(ctx, now.Path)
			if err != nil {
				s.Changed = fmt.Sprintf("%s cannot be read any more: %v", full, err)
			} else if !bytes.Equal(head, was.head) {
				s.Changed = "its first 4 KiB have changed"
			}
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b wire.SiblingLV) int { return strings.Compare(a.VG+a.LV, b.VG+b.LV) })
	return all
}

// verifyMetadata checks that the DB and WAL carry the new OSD's uuid or, if encrypted, were
// reformatted. An unchanged LUKS header means that the old key, which Ceph has discarded, is still
// in use.
func (j *job) verifyMetadata(ctx context.Context, before lvHeaders, f facts, made device.Found) error {
	for _, want := range j.metadataLVs() {
		full := want.VG + "/" + want.Name
		lv := volume.FindLV(f.lvs, want.VG, want.Name)
		if lv == nil || lv.OSDUUID() != made.UUID {
			return refuse(wire.NotVerified, "%s is not tagged for the new osd.%d", full, j.req.OSD)
		}
		head, err := j.node.Head(ctx, lv.Path)
		if err != nil {
			return fmt.Errorf("reading %s: %w", full, err)
		}
		if j.req.Encrypted {
			if !bytes.HasPrefix(head, []byte(luksMagic)) || bytes.Equal(head, before.own[full]) {
				return refuse(wire.NotVerified, "%s was not re-encrypted: the next restart would lose osd.%d, destroy it again", full, j.req.OSD)
			}
			continue
		}
		if l, err := label.Parse(head); err != nil || l.UUID != made.UUID {
			return refuse(wire.NotVerified, "%s does not carry the label of the new osd.%d", full, j.req.OSD)
		}
	}
	if j.req.Encrypted != made.Encrypted {
		return refuse(wire.NotVerified, "osd.%d was to be encrypted: %v, and is: %v", j.req.OSD, j.req.Encrypted, made.Encrypted)
	}
	return nil
}
