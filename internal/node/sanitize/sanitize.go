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
	// Dev is put before device paths; "" except in tests.
	Dev  string
	Node Scanner
	Run  run.Runner
	// Volumes, if set, are cleaned instead of the host's disks and directories.
	Volumes []pvc.Volume
	// Unconfirmed means that no operator has stopped the cluster. Nothing is then cleaned while one of its daemons runs here.
	Unconfirmed bool
}

// Clean performs the cleanup; one failing disk does not block the others. It returns an error only
// for an invalid request or a running cluster. Other failures are in the report.
func (h Host) Clean(ctx context.Context, req task.Request) (task.Report, error) {
	m, err := methodOf(req)
	if err != nil {
		return task.Report{}, err
	}
	if req.FSID == "" || !filepath.IsLocal(req.Namespace) || strings.ContainsRune(req.Namespace, '/') {
		return task.Report{}, fmt.Errorf("reading the request: fsid %q, namespace %q", req.FSID, req.Namespace)
	}
	if len(h.Volumes) > 0 { // the pod may run on a host whose cleanup is skipped
		return task.Report{Items: h.cleanVolumes(ctx, req, m)}, nil
	}
	if h.Unconfirmed {
		if err := h.checkStopped(ctx, req); err != nil {
			return task.Report{}, fmt.Errorf("nothing was cleaned: %w. Delete that cluster first, or remove its mons and OSDs from this host", err)
		}
	}
	items := h.cleanDisks(ctx, req, m)
	items = append(items, h.cleanDirectories(ctx, req)...)
	return task.Report{Items: items}, nil
}

// part is a device or volume that holds a part of an OSD of the cluster.
type part struct {
	device.Found
	// problem explains why the part cannot be cleaned. It is "" if it can.
	problem string
}

func (p part) item(o task.Outcome, format string, args ...any) task.Item {
	what := fmt.Sprintf("osd.%d", p.ID)
	if p.ID < 0 {
		what = "OSD " + p.UUID
	}
	if p.Role != device.RoleBlock {
		what = string(p.Role) + " of " + what
	}
	return task.Item{What: what, Where: p.Path, Outcome: o, Message: fmt.Sprintf(format, args...)}
}

// cleanDisks cleans all disks of the cluster.
func (h Host) cleanDisks(ctx context.Context, req task.Request, m method) []task.Item {
	observed, err := h.Node.Scan(ctx)
	if err != nil {
		return []task.Item{{What: "disks", Outcome: task.Failed, Message: err.Error()}}
	}
	parts := findParts(observed, req)
	return append(h.wipeParts(ctx, req, parts, m), reportMissing(observed, req, parts)...)
}

// wipeParts overwrites the parts, removes their volumes and returns one item for each.
func (h Host) wipeParts(ctx context.Context, req task.Request, parts []part, m method) []task.Item {
	items := make([]task.Item, len(parts))
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxParallel)
	for i, p := range parts {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			items[i] = h.overwritePart(ctx, req, p, m)
		})
	}
	wg.Wait()
	return h.zapLVs(ctx, req, parts, items)
}

// findParts returns the devices and volumes of the cluster's OSDs. The label of a DB or WAL has no fsid, so it
// is matched by its OSD's uuid.
func findParts(observed inspect.Result, req task.Request) []part {
	ours := map[string]int{}
	onLVM := map[string]bool{}
	for _, o := range req.OSDs {
		ours[o.UUID] = o.ID
	}
	for _, f := range observed.Found {
		if f.FSID == req.FSID {
			ours[f.UUID] = f.ID
			onLVM[f.UUID] = onLVM[f.UUID] || f.Mode == "lvm"
		}
	}
	var parts []part
	for _, f := range observed.Found {
		id, known := ours[f.UUID]
		raw := f.Mode == "raw"
		rawMetadata := raw && f.Role != device.RoleBlock
		switch {
		case f.UUID == "" || !known:
			continue // not an OSD of the cluster
		case f.FSID != "" && f.FSID != req.FSID:
			continue // another cluster's
		case f.FSID == "" && !rawMetadata:
			continue // of unknown owner: only the label of a database or WAL names no cluster
		case raw && onLVM[f.UUID]:
			continue // the open mapping of an encrypted LV; the LV itself is wiped
		}
		if f.ID < 0 {
			f.ID = id
		}
		p := part{Found: f}
		if i := device.Find(observed.Devices, f.Path); raw && i >= 0 {
			if isMultipathMember(observed.Devices, observed.Devices[i]) {
				continue // one path of a multipath device, which is listed separately
			}
			if observed.Devices[i].Type == device.Crypt {
				p.problem = "is in an encrypted mapping that ceph-volume did not create; close it and wipe the disk below by hand"
			}
		}
		parts = append(parts, p)
	}
	return parts
}

func isMultipathMember(devices []device.Device, d device.Device) bool {
	return slices.ContainsFunc(d.Children, func(child string) bool {
		i := slices.IndexFunc(devices, func(c device.Device) bool { return c.Name == child })
		return i >= 0 && devices[i].Type == device.Multipath
	})
}

// reportMissing reports expected OSDs that were not found. They count as failed if any disk was
// unreadable.
func reportMissing(observed inspect.Result, req task.Request, parts []part) []task.Item {
	unread := observed.Problems()
	var items []task.Item
	for _, o := range req.OSDs {
		if slices.ContainsFunc(parts, func(p part) bool { return p.UUID == o.UUID && p.Role == device.RoleBlock }) {
			continue
		}
		i := task.Item{What: fmt.Sprintf("osd.%d", o.ID), Outcome: task.Absent, Message: "no disk of this host carries uuid " + o.UUID}
		if len(unread) > 0 {
			i.Outcome = task.Failed
			i.Message += ", but not all could be read: " + strings.Join(unread, "; ")
		}
		items = append(items, i)
	}
	return items
}

// overwritePart wipes one part. For an LV it wipes only what ceph-volume does not.
func (h Host) overwritePart(ctx context.Context, req task.Request, p part, m method) task.Item {
	if p.problem != "" {
		return p.item(task.Failed, "%s", p.problem)
	}
	var err error
	if p.Mode == "lvm" {
		err = h.overwriteVolume(ctx, req, p, m)
	} else {
		err = h.overwriteDisk(ctx, req, p, m)
	}
	if err != nil {
		return p.item(task.Failed, "%v", err)
	}
	return p.item(task.Cleaned, "")
}

// overwriteDisk opens the disk exclusively, rechecks its owner and wipes it.
func (h Host) overwriteDisk(ctx context.Context, req task.Request, p part, m method) error {
	d, err := openExclusive(h.Dev + p.Path)
	if err != nil {
		return err
	}
	if err := verifyLabel(d, req, p); err != nil {
		return errors.Join(err, d.f.Close())
	}
	err = d.wipe(ctx, p.UUID, m)
	return errors.Join(err, d.f.Close())
}

// verifyLabel checks that an open disk still holds the expected OSD.
func verifyLabel(d disk, req task.Request, p part) error {
	l, err := label.Read(d.f)
	if err != nil {
		return fmt.Errorf("verifying its owner: %w", err)
	}
	otherCluster := l.Data() && l.FSID != req.FSID
	otherRole := l.Data() != (p.Role == device.RoleBlock)
	if l.UUID != p.UUID || otherCluster || otherRole {
		return fmt.Errorf("it now holds something else: %s of OSD %s, cluster %s", l.Description, l.UUID, l.FSID)
	}
	return nil
}

// overwriteVolume checks that a volume is unused and overwrites the data that `lvm zap` leaves:
// all of it, or only the copies of the label.
func (h Host) overwriteVolume(ctx context.Context, req task.Request, p part, m method) error {
	if p.Encrypted {
		if err := h.closeMapping(ctx, p); err != nil {
			return err
		}
	}
	if err := h.activateLV(ctx, req, p); err != nil {
		return err
	}
	d, err := openExclusive(h.volumePath(p))
	if err != nil {
		return err
	}
	// An open LV cannot be removed, so its name cannot be reused during the wipe.
	if err := h.verifyTags(ctx, req, p); err != nil {
		return errors.Join(err, d.f.Close())
	}
	labelUUID := p.UUID
	if p.Encrypted {
		labelUUID = "" // its label cannot be read any more
	}
	if m.complete || m.random || m.iterations > 1 {
		err = d.wipe(ctx, labelUUID, m)
	} else if labelUUID != "" {
		err = d.wipeLabelCopies(ctx, labelUUID, min(int64(edgeSize), d.size), d.size)
	}
	return errors.Join(err, d.f.Close())
}

// activateLV activates a verified volume. A host without LVM leaves volumes inactive after a reboot.
func (h Host) activateLV(ctx context.Context, req task.Request, p part) error {
	if err := h.verifyTags(ctx, req, p); err != nil {
		return err
	}
	if _, err := h.Run.Run(ctx, "lvchange", "--activate", "y", p.VG+"/"+p.LV); err != nil {
		return fmt.Errorf("activating it: %w", err)
	}
	return nil
}

// verifyTags checks that an LV's current tags still match the scan.
func (h Host) verifyTags(ctx context.Context, req task.Request, p part) error {
	out, err := h.Run.Run(ctx, "lvs", volume.LVsArgs()...)
	if err != nil {
		return fmt.Errorf("verifying its owner: %w", err)
	}
	lvs, err := volume.ParseLVs(out)
	if err != nil {
		return fmt.Errorf("verifying its owner: %w", err)
	}
	for _, f := range volume.Found(lvs) {
		if f.VG == p.VG && f.LV == p.LV && f.LVUUID == p.LVUUID && f.UUID == p.UUID && f.FSID == req.FSID && f.Role == p.Role {
			return nil
		}
	}
	return fmt.Errorf("the volume %s/%s is not tagged as the %s of OSD %s of this cluster any more", p.VG, p.LV, p.Role, p.UUID)
}

// volumePath returns the path at which to open a part. LVM's /dev/VG/LV link can be missing on a host without
// udev, so it falls back to the name in /dev/mapper.
func (h Host) volumePath(p part) string {
	if _, err := os.Stat(h.Dev + p.Path); err == nil || p.VG == "" {
		return h.Dev + p.Path
	}
	esc := func(s string) string { return strings.ReplaceAll(s, "-", "--") }
	return h.Dev + "/dev/mapper/" + esc(p.VG) + "-" + esc(p.LV)
}

// closeMapping closes a volume's dm-crypt mapping, named after its uuid, unless it is in use.
func (h Host) closeMapping(ctx context.Context, p part) error {
	if p.LVUUID == "" {
		return errors.New("ceph-volume does not report the uuid of this encrypted volume")
	}
	path := h.Dev + "/dev/mapper/" + p.LVUUID
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("looking for its open mapping: %w", err)
	}
	d, err := openExclusive(path)
	if err != nil {
		return fmt.Errorf("its open mapping %s: %w", p.LVUUID, err)
	}
	if err := d.f.Close(); err != nil {
		return fmt.Errorf("its open mapping %s: %w", p.LVUUID, err)
	}
	if _, err := h.Run.Run(ctx, "cryptsetup", "close", p.LVUUID); err != nil {
		return fmt.Errorf("closing its mapping: %w", err)
	}
	return nil
}

// zapLVs runs `ceph-volume lvm zap` for each OSD whose parts were all wiped, then verifies that the LVs are gone.
// It runs sequentially, because OSDs can share a VG. wiped[i] is the result of overwriting parts[i]. The
// returned items are in the same order.
func (h Host) zapLVs(ctx context.Context, req task.Request, parts []part, wiped []task.Item) []task.Item {
	onLVM := map[string]bool{}
	failures := map[string]error{} // by the OSD's uuid
	for i, p := range parts {
		if p.Mode != "lvm" {
			continue
		}
		onLVM[p.UUID] = true
		if wiped[i].Outcome == task.Failed {
			failures[p.UUID] = errors.New("another part of this OSD could not be cleaned")
		}
	}
	if len(onLVM) == 0 {
		return wiped
	}
	for _, uuid := range slices.Sorted(maps.Keys(onLVM)) {
		if failures[uuid] == nil {
			_, failures[uuid] = h.Run.Run(ctx, "ceph-volume", "lvm", "zap", "--destroy", "--osd-fsid", uuid)
		}
	}
	after, scanErr := h.Node.Scan(ctx)
	items := slices.Clone(wiped)
	for i, p := range parts {
		if p.Mode != "lvm" || items[i].Outcome == task.Failed {
			continue
		}
		switch {
		case failures[p.UUID] != nil:
			items[i] = p.item(task.Failed, "%v", failures[p.UUID])
		case scanErr != nil:
			items[i] = p.item(task.Failed, "checking whether the volume is gone: %v", scanErr)
		case slices.ContainsFunc(after.Found, func(f device.Found) bool { return f.UUID == p.UUID && f.FSID == req.FSID }):
			items[i] = p.item(task.Failed, "ceph-volume has reported success, but the OSD is still there")
		}
	}
	return items
}
