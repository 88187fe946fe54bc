// Package sanitize removes a deleted Ceph cluster from a host: OSD data, mon stores and
// directories.
//
// Ownership is verified just before each removal: a disk by its label's fsid and uuid while opened
// exclusively, an LV by its ceph-volume tags, a mon store by its monmap. Anything unverified or in
// use is kept and reported. Cleanup is idempotent and can be rerun after any interruption.
package sanitize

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
	"sync"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// maxParallel is how many disks are overwritten at once. The limit leaves memory and I/O bandwidth for other
// workloads.
const maxParallel = 8

// Scanner lists the disks. inspect.Node implements it.
type Scanner interface {
	Scan(ctx context.Context) (inspect.Result, error)
}

// Host is the machine to clean.
type Host struct {
	// Root is where the host's dataDir is mounted.
	Root string
	// Dev is a prefix for device paths. It is empty except in tests.
	Dev string
	// Node scans the host's disks, and Run runs its programs.
	Node Scanner
	Run  run.Runner
	// Volumes are the block volumes (PVCs) of the pod. If there are any, they are cleaned instead of the host's disks and
	// directories.
	Volumes []pvc.Volume
	// Unconfirmed means that no operator has stopped the cluster, as when a user runs the cleanup by hand. Nothing is then
	// cleaned while a mon or OSD of the cluster runs on this host.
	Unconfirmed bool
}

// Clean removes the cluster from the host, or from the pod's volumes. One failing disk does not block the others. Clean
// returns an error only for an invalid request or a cluster that may still run. All other failures are in the report.
func (h Host) Clean(ctx context.Context, req task.Request) (task.Report, error) {
	how, err := methodOf(req)
	if err != nil {
		return task.Report{}, err
	}

	// Ownership is decided by the fsid, so it must not be empty. The namespace names a directory that will be removed, so it
	// must be the name of a single entry in the dataDir.
	unsafeNamespace := req.Namespace == "." || !filepath.IsLocal(req.Namespace) || strings.ContainsRune(req.Namespace, '/')
	if req.FSID == "" || unsafeNamespace {
		return task.Report{}, fmt.Errorf("reading the request: fsid %q, namespace %q", req.FSID, req.Namespace)
	}

	// A pod that wipes PVCs leaves its host alone, because it may run on a host whose cleanup is skipped.
	if len(h.Volumes) > 0 {
		return task.Report{Items: h.cleanVolumes(ctx, req, how)}, nil
	}

	// The later checks only notice that a single disk or store is in use, not that its cluster is still running. Without this
	// check, the stopped OSDs of a running cluster would be wiped, and the directories of its running OSDs removed.
	if h.Unconfirmed {
		if err := h.checkStopped(ctx, req); err != nil {
			return task.Report{}, fmt.Errorf("nothing was cleaned: %w. To keep that cluster, list this host in the annotation %s; "+
				"otherwise delete that cluster first, or remove its mons and OSDs from this host", err, names.SkipCleanupAnnotation)
		}
	}

	items := h.cleanDisks(ctx, req, how)
	items = append(items, h.cleanDirectories(ctx, req)...)
	return task.Report{Items: items}, nil
}

// part is a device or volume that holds the data, DB or WAL of one of the cluster's OSDs.
type part struct {
	device.Found
	// problem explains why the part cannot be cleaned. It is "" if it can.
	problem string
}

// item returns the part's entry in the report.
func (p part) item(outcome task.Outcome, format string, args ...any) task.Item {
	what := fmt.Sprintf("osd.%d", p.ID)
	if p.ID < 0 {
		what = "OSD " + p.UUID
	}
	if p.Role != device.RoleBlock {
		what = string(p.Role) + " of " + what
	}

	return task.Item{What: what, Where: p.Path, Outcome: outcome, Message: fmt.Sprintf(format, args...)}
}

// cleanDisks wipes the cluster's OSDs on this host, and reports the expected OSDs that it did not find.
func (h Host) cleanDisks(ctx context.Context, req task.Request, how method) []task.Item {
	observed, err := h.Node.Scan(ctx)
	if err != nil {
		return []task.Item{{What: "disks", Outcome: task.Failed, Message: err.Error()}}
	}

	parts := findParts(observed, req)
	return append(h.wipeParts(ctx, req, parts, how), reportMissing(observed, req, parts)...)
}

// wipeParts overwrites the parts, removes their LVs, and returns one item for each part.
func (h Host) wipeParts(ctx context.Context, req task.Request, parts []part, how method) []task.Item {
	items := make([]task.Item, len(parts))
	slots := make(chan struct{}, maxParallel)

	// There are two rounds: first the DBs and WALs, then the data devices. The label of a DB or WAL names no cluster, so after
	// an interruption the next run may be able to identify it only by the label of its OSD's data device. For the same reason,
	// a data device is kept if the wipe of its DB or WAL fails.
	failedMetadata := map[string]string{} // the path of a DB or WAL, by the OSD's uuid
	for _, dataRound := range []bool{false, true} {
		var wg sync.WaitGroup
		for i, target := range parts {
			if isData := target.Role == device.RoleBlock; isData != dataRound {
				continue
			}
			if path := failedMetadata[target.UUID]; path != "" {
				items[i] = target.item(task.Failed, "it is kept until %s can be wiped, because only its label shows which cluster that device belongs to", path)
				continue
			}
			wg.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				items[i] = h.overwritePart(ctx, req, target, how)
			})
		}
		wg.Wait()

		// The failures of the first round are recorded for the second. A failed LV does not count, because its own tags name its
		// cluster.
		for i, target := range parts {
			if target.Mode == "raw" && items[i].Outcome == task.Failed {
				failedMetadata[target.UUID] = target.Path
			}
		}
	}

	return h.zapLVs(ctx, req, parts, items)
}

// findParts returns the devices and LVs that hold the cluster's OSDs.
func findParts(observed inspect.Result, req task.Request) []part {
	// The label of a raw DB or WAL has no fsid, so it can be matched only by its OSD's uuid. The uuids of the cluster's OSDs
	// are therefore collected first. The uuids in the request identify a DB even if its data disk is gone or already wiped.
	idByUUID := map[string]int{}
	onLVM := map[string]bool{}
	for _, osd := range req.OSDs {
		idByUUID[osd.UUID] = osd.ID
	}
	for _, found := range observed.Found {
		if found.FSID == req.FSID {
			idByUUID[found.UUID] = found.ID
			onLVM[found.UUID] = onLVM[found.UUID] || found.Mode == "lvm"
		}
	}

	var parts []part
	for _, found := range observed.Found {
		id, known := idByUUID[found.UUID]
		raw := found.Mode == "raw"
		rawMetadata := raw && found.Role != device.RoleBlock

		// A known uuid is not enough, because a clone of a disk can have the same uuid in another cluster.
		switch {
		case found.UUID == "" || !known:
			continue // This is not an OSD of the cluster.
		case found.FSID != "" && found.FSID != req.FSID:
			continue // The OSD belongs to another cluster.
		case found.FSID == "" && !rawMetadata:
			continue // The owner is unknown. Only the label of a DB or WAL may lack the fsid.
		case raw && onLVM[found.UUID]:
			continue // This is the open mapping of an encrypted LV. The LV itself is wiped.
		}

		// The label of a DB or WAL has no OSD id either. The id is needed only for the report.
		if found.ID < 0 {
			found.ID = id
		}

		candidate := part{Found: found}
		if i := device.Find(observed.Devices, found.Path); raw && i >= 0 {
			if _, isPath := device.MultipathOf(observed.Devices[i], observed.Devices); isPath {
				continue // The disk is wiped through its multipath device, which is listed separately.
			}

			// The mappings of ceph-volume's LVs were skipped above. A wipe through any other mapping would leave the LUKS
			// header on the disk below it.
			if observed.Devices[i].Type == device.Crypt {
				candidate.problem = "is in an encrypted mapping that ceph-volume did not create; close it and wipe the disk below by hand"
			}
		}

		parts = append(parts, candidate)
	}
	return parts
}

// reportMissing returns an item for each expected OSD whose data device was not found.
func reportMissing(observed inspect.Result, req task.Request, parts []part) []task.Item {
	unreadable := observed.Problems()
	var items []task.Item
	for _, osd := range req.OSDs {
		if slices.ContainsFunc(parts, func(p part) bool { return p.UUID == osd.UUID && p.Role == device.RoleBlock }) {
			continue
		}

		// A missing OSD counts as absent only if every disk could be read. Otherwise its data may still be on the host.
		item := task.Item{What: fmt.Sprintf("osd.%d", osd.ID), Outcome: task.Absent, Message: "no disk of this host carries uuid " + osd.UUID}
		if len(unreadable) > 0 {
			item.Outcome = task.Failed
			item.Message += ", but not all could be read: " + strings.Join(unreadable, "; ")
		}
		items = append(items, item)
	}

	return items
}

// overwritePart wipes one part and returns its item. An LV is only overwritten here, and zapLVs removes it later.
func (h Host) overwritePart(ctx context.Context, req task.Request, target part, how method) task.Item {
	if target.problem != "" {
		return target.item(task.Failed, "%s", target.problem)
	}

	var err error
	if target.Mode == "lvm" {
		err = h.overwriteLV(ctx, req, target, how)
	} else {
		err = h.overwriteDisk(ctx, req, target, how)
	}
	if err != nil {
		return target.item(task.Failed, "%v", err)
	}

	return target.item(task.Cleaned, "")
}

// overwriteDisk wipes a raw part, if it still belongs to the OSD that the scan found on it.
func (h Host) overwriteDisk(ctx context.Context, req task.Request, target part, how method) error {
	opened, err := openExclusive(h.Dev + target.Path)
	if err != nil {
		return err
	}

	// The scan may be hours old by now. The label is read again through the descriptor that will be written to, so the disk
	// cannot be exchanged between the check and the wipe.
	if err := verifyLabel(opened, req, target); err != nil {
		return errors.Join(err, opened.file.Close())
	}

	err = opened.wipe(ctx, target.UUID, how)
	return errors.Join(err, opened.file.Close())
}

// verifyLabel checks that an open disk still holds the expected OSD.
func verifyLabel(opened disk, req task.Request, target part) error {
	current, err := label.Read(opened.file)
	if err != nil {
		return fmt.Errorf("verifying its owner: %w", err)
	}

	// Only the label of a data device names its cluster.
	otherCluster := current.Data() && current.FSID != req.FSID
	otherRole := current.Data() != (target.Role == device.RoleBlock)
	if current.UUID != target.UUID || otherCluster || otherRole {
		return fmt.Errorf("it now holds something else: %s of OSD %s, cluster %s", current.Description, current.UUID, current.FSID)
	}
	return nil
}

// overwriteLV checks that an LV is unused, and overwrites what `ceph-volume lvm zap` would leave on it.
func (h Host) overwriteLV(ctx context.Context, req task.Request, target part, how method) error {
	// An open mapping holds the LV even after the OSD has stopped, so the exclusive open below would fail.
	if target.Encrypted {
		if err := h.closeMapping(ctx, target); err != nil {
			return err
		}
	}
	if err := h.activateLV(ctx, req, target); err != nil {
		return err
	}

	opened, err := openExclusive(h.pathToOpen(target))
	if err != nil {
		return err
	}

	// The tags are verified again now that the LV is open. An open LV cannot be removed, so its name cannot be reused during
	// the wipe.
	if err := h.verifyTags(ctx, req, target); err != nil {
		return errors.Join(err, opened.file.Close())
	}

	// The labels of an encrypted OSD cannot be read with its mapping closed, so there are none to look for.
	labelUUID := target.UUID
	if target.Encrypted {
		labelUUID = ""
	}

	// With the default method, one quick pass of zeros, `ceph-volume lvm zap` later erases the start of the LV, so only the
	// copies of the label further in are overwritten here. Every other method is carried out here in full.
	defaultMethod := !how.complete && !how.random && how.iterations <= 1
	if !defaultMethod {
		err = opened.wipe(ctx, labelUUID, how)
	} else if labelUUID != "" {
		err = opened.wipeLabelCopies(ctx, labelUUID, min(int64(edgeSize), opened.size), opened.size)
	}
	return errors.Join(err, opened.file.Close())
}

// activateLV activates an LV so that it can be opened. A host without LVM leaves its LVs inactive after a reboot.
func (h Host) activateLV(ctx context.Context, req task.Request, target part) error {
	// The LV is activated by name, and the name may have been given to someone else's LV since the scan.
	if err := h.verifyTags(ctx, req, target); err != nil {
		return err
	}

	lv := target.VG + "/" + target.LV
	if _, err := h.Run.Run(ctx, "lvchange", "--activate", "y", lv); err != nil {
		return fmt.Errorf("activating it: %w", err)
	}

	// The pod of an OSD with a failing disk can leave an active LV without its link, which lvchange does not restore.
	if _, err := h.Run.Run(ctx, "vgmknodes", lv); err != nil {
		return fmt.Errorf("creating its link: %w", err)
	}
	return nil
}

// verifyTags checks that the LV of this name is still the LV that was scanned, and is still tagged as the same part of the
// same OSD. Wiping the earlier disks can take hours, in which the LV may have been recreated or retagged.
func (h Host) verifyTags(ctx context.Context, req task.Request, target part) error {
	lvs, err := inspect.ListLVs(ctx, h.Run)
	if err != nil {
		return fmt.Errorf("verifying its owner: %w", err)
	}

	for _, lv := range volume.Found(lvs) {
		sameLV := lv.VG == target.VG && lv.LV == target.LV && lv.LVUUID == target.LVUUID
		sameTags := lv.UUID == target.UUID && lv.FSID == req.FSID && lv.Role == target.Role
		if sameLV && sameTags {
			return nil
		}
	}
	return fmt.Errorf("the volume %s/%s is not tagged as the %s of OSD %s of this cluster any more", target.VG, target.LV, target.Role, target.UUID)
}

// pathToOpen returns the path at which to open a part. LVM's /dev/VG/LV link can be missing on a host without
// udev, so it falls back to the name in /dev/mapper.
func (h Host) pathToOpen(target part) string {
	if _, err := os.Stat(h.Dev + target.Path); err == nil || target.VG == "" {
		return h.Dev + target.Path
	}

	return h.Dev + "/dev/mapper/" + volume.Mangled(target.VG, target.LV)
}

// closeMapping closes the dm-crypt mapping of an LV, unless the mapping is in use.
func (h Host) closeMapping(ctx context.Context, target part) error {
	if target.LVUUID == "" {
		return errors.New("ceph-volume does not report the uuid of this encrypted volume")
	}

	// ceph-volume names the mapping after the LV's uuid.
	path := h.Dev + "/dev/mapper/" + target.LVUUID
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("looking for its open mapping: %w", err)
	}

	// The exclusive open tests whether the mapping is in use: it fails while an OSD runs on it. The descriptor is closed at
	// once, because it would itself keep cryptsetup from closing the mapping.
	if err := checkNotHeld(path); err != nil {
		return fmt.Errorf("its open mapping %s: %w", target.LVUUID, err)
	}

	if _, err := h.Run.Run(ctx, "cryptsetup", "close", target.LVUUID); err != nil {
		return fmt.Errorf("closing its mapping: %w", err)
	}
	return nil
}

// zapLVs runs `ceph-volume lvm zap` for each OSD whose LVs were all overwritten, then verifies that the LVs are gone.
// wiped[i] is the result of overwriting parts[i], and the returned items are in the same order.
func (h Host) zapLVs(ctx context.Context, req task.Request, parts []part, wiped []task.Item) []task.Item {
	// ceph-volume removes all LVs of an OSD together. If one LV could not be verified or overwritten, the whole OSD is kept,
	// so that the next run still finds that LV by its tags.
	onLVM := map[string]bool{}
	failures := map[string]error{} // by the OSD's uuid
	for i, target := range parts {
		if target.Mode != "lvm" {
			continue
		}
		onLVM[target.UUID] = true
		if wiped[i].Outcome == task.Failed {
			failures[target.UUID] = errors.New("another part of this OSD could not be cleaned")
		}
	}
	if len(onLVM) == 0 {
		return wiped
	}

	// The OSDs are zapped one after the other, because they can share a VG.
	for _, uuid := range slices.Sorted(maps.Keys(onLVM)) {
		if failures[uuid] == nil {
			_, failures[uuid] = h.Run.Run(ctx, "ceph-volume", "lvm", "zap", "--destroy", "--osd-fsid", uuid)
		}
	}

	// Success is judged by a new scan, not by the exit code of ceph-volume alone.
	after, scanErr := h.Node.Scan(ctx)
	items := slices.Clone(wiped)
	for i, target := range parts {
		if target.Mode != "lvm" || items[i].Outcome == task.Failed {
			continue
		}

		switch {
		case failures[target.UUID] != nil:
			items[i] = target.item(task.Failed, "%v", failures[target.UUID])
		case scanErr != nil:
			items[i] = target.item(task.Failed, "checking whether the volume is gone: %v", scanErr)
		case slices.ContainsFunc(after.Found, func(f device.Found) bool { return f.UUID == target.UUID && f.FSID == req.FSID }):
			items[i] = target.item(task.Failed, "ceph-volume has reported success, but the OSD is still there")
		}
	}
	return items
}
