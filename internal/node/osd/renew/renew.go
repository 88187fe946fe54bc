// Package renew recreates a destroyed OSD on another disk or its own, keeping its id and surviving DB volume.
//
// Package rawosd creates raw, unencrypted OSDs, and ceph-volume all others. All checks run before the id
// is claimed, because ceph-volume's rollback removes the id from the CRUSH map and destroys every
// LV tagged with it.
//
// A run writes only to a disk that is blank or holds its own earlier attempt or, on request, the
// destroyed OSD. It never touches another OSD's volume.
//
// In this package, a "slot" is the OSD's id in the OSD map, which a new OSD "claims" with `ceph osd new`. A "sibling" is
// another OSD with an LV in the same VG. A disk is "held" by keeping it open, so that its kernel name cannot go to another disk.
//
// Success is verified on the disks and in the OSD map, not by exit code. A
// rerun after a crash finishes the job or reports what remains; it never creates a second OSD.
package renew

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// cleanupTimeout limits cleanup after a failure, which runs even while the Job is terminating.
const cleanupTimeout = 2 * time.Minute

// Node provides the device operations that a replacement needs.
type Node interface {
	Scan(ctx context.Context) (inspect.Result, error)
	Inventory(ctx context.Context, path string) (device.Inventory, error)
	// Hold verifies a device's identity and prevents reuse of its name until release is called.
	Hold(ctx context.Context, d device.Device) (release func(), err error)
	// CheckUnused verifies that a device is not in use and has no label.
	CheckUnused(ctx context.Context, d device.Device) error
	// Probe reads a blank device at its head, middle and tail, and writes the same back.
	Probe(ctx context.Context, path string) error
	// Head is the first HeadSize bytes of a device.
	Head(ctx context.Context, path string) ([]byte, error)
	// Erase zeroes the BlueStore and LUKS headers of a device if ours accepts its label's uuid.
	// The label is read through the descriptor used for writing, because the path may have been
	// reused.
	Erase(ctx context.Context, path string, ours func(uuid string) bool) error
	// Changed triggers a change uevent for the device.
	Changed(d device.Device) error
	// AwaitErased waits until udev has forgotten the signature of an erased device.
	AwaitErased(ctx context.Context, d device.Device) error
	// Renew creates a raw OSD on a blank disk with a destroyed OSD's id.
	Renew(ctx context.Context, d device.Device, id int, uuid, class string) error
	// VerifyKey checks that the OSD's key unlocks the volumes at paths, and returns
	// activate.ErrKey otherwise.
	VerifyKey(ctx context.Context, data device.Found, paths ...string) error
	// Unlock opens an encrypted OSD's data volume if needed and returns the mapping's path, or
	// activate.ErrKey if the key is wrong.
	Unlock(ctx context.Context, data device.Found) (string, error)
	// Open lists the dm-crypt mappings that are open on lvs.
	Open(lvs []wire.LV) ([]crypt.Mapping, error)
	// Close closes the dm-crypt mappings on lvs.
	Close(ctx context.Context, lvs []wire.LV) ([]string, error)
}

// HeadSize is the number of bytes compared per volume. It covers the BlueStore label and the first
// LUKS header block, which change only on reformatting.
const HeadSize = 4096

// Outcome is the result of a replacement. OSDs is valid only if the result is Done.
type Outcome struct {
	wire.Replaced
	OSDs []wire.OSD
}

// job is one run.
type job struct {
	node Node
	run  run.Runner
	req  wire.Replace
	now  func() time.Time
	// out is filled in step by step, so that a failure reports how far the run has come.
	out Outcome
	// held maps the path of each held disk to its release function.
	held map[string]func()
}

// refusal is an error with a machine-readable reason.
type refusal struct {
	reason wire.Reason
	err    error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

func refuse(reason wire.Reason, format string, args ...any) error {
	return &refusal{reason, fmt.Errorf(format, args...)}
}

// reasonOf returns the reason of the refusal in err, or fallback if there is none.
func reasonOf(err error, fallback wire.Reason) wire.Reason {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.reason
	}
	return fallback
}

// Run performs the replacement. It always returns an Outcome, and also an error unless the result
// is Done.
func Run(ctx context.Context, node Node, runner run.Runner, req wire.Replace, now func() time.Time) (Outcome, error) {
	req = withNewMetadataVG(req)
	j := &job{node: node, run: runner, req: req, now: now, held: map[string]func(){}}
	defer j.releaseDisks()

	j.out.Replaced = wire.Replaced{
		OSD:     req.OSD,
		OldUUID: req.OldUUID,
		Device:  req.Device,
		Serial:  req.Serial,
		Slot:    wire.SlotUnknown,
		DB:      req.DB,
		WAL:     req.WAL,
		Seconds: map[string]float64{},
	}

	err := j.replace(ctx)
	if err == nil {
		j.out.Result = wire.Done
		return j.out, nil
	}

	// The steps that change the OSD set the result themselves. Any other error means that the request was refused.
	j.out.Result = cmp.Or(j.out.Result, wire.Refused)
	j.out.Reason = cmp.Or(j.out.Reason, reasonOf(err, wire.NodeUnreadable))
	j.out.Message = err.Error()
	return j.out, fmt.Errorf("replacing osd.%d: %s: %w", req.OSD, j.out.Result, err)
}

// timed runs a step and records how long it took.
func (j *job) timed(name string, step func() error) error {
	began := j.now()
	err := step()
	j.out.Seconds[name] += j.now().Sub(began).Seconds()
	return err
}

// checkComplete refuses a request that lacks a field which every replacement needs.
func checkComplete(req wire.Replace) error {
	knownMode := req.Mode == "raw" || req.Mode == "lvm"
	if req.OldUUID == "" || req.FSID == "" || req.OSD < 0 || !knownMode {
		return refuse(wire.NodeUnreadable, "the request is incomplete: id %d, old uuid %q, cluster %q, mode %q", req.OSD, req.OldUUID, req.FSID, req.Mode)
	}
	return nil
}

// replace runs the steps of a replacement. If an earlier run has created the OSD, it only reports that OSD.
func (j *job) replace(ctx context.Context) error {
	if err := checkComplete(j.req); err != nil {
		return err
	}

	var state facts
	scan := func() (err error) {
		state, err = j.readFacts(ctx)
		return err
	}
	if err := j.timed("scan", scan); err != nil {
		return err
	}
	j.out.Slot = state.slot
	j.out.SlotUUID = state.slotUUID

	// An earlier run may have finished without reporting. Its OSD is then only verified. The operator relies on this:
	// when a device scan finds the new OSD, it runs the replacement again to have that OSD verified.
	created, err := j.findCreated(ctx, state)
	if err != nil {
		return err
	}
	if created != nil {
		complete, err := j.ownsMetadata(ctx, state, *created)
		if err != nil {
			return err
		}
		if complete {
			j.recordNewOSD(state, *created)
			return nil
		}
	}

	// A database volume that seems to be missing may only be on a disk that hangs. That is reported as a failure to read,
	// which is retried.
	planned, err := decide(j.req, state)
	if reasonOf(err, "") == wire.DBMissing && state.observed.Stalled() {
		return refuse(wire.NodeUnreadable, "the database volume may be on a stalled disk: %s", strings.Join(state.observed.Problems(), "; "))
	}
	if err != nil {
		return err
	}
	j.out.Serial = planned.disk.Serial
	j.out.Warnings = append(j.out.Warnings, planned.warnings...)

	if err := j.holdDisks(ctx, planned); err != nil {
		return err
	}
	if err := j.timed("check", func() error { return j.preflight(ctx, &planned, state) }); err != nil {
		return err
	}

	// The headers are read last before the change, so that verify can tell what the preparation has written.
	before, err := j.snapshotHeaders(ctx, planned, state)
	if err != nil {
		return err
	}

	// The steps from here on change the OSD.
	if err := j.timed("prepare", func() error { return j.prepare(ctx, planned) }); err != nil {
		return j.cleanUpAfterFailure(ctx, planned, before, err)
	}
	if err := j.verify(ctx, before); err != nil {
		j.out.Result = wire.Failed
		return err
	}
	return nil
}

// verify rescans the node to confirm that the new OSD is complete and its siblings are unchanged, and records it in j.out.
func (j *job) verify(ctx context.Context, before lvHeaders) error {
	var state facts
	err := j.timed("rescan", func() (err error) {
		state, err = j.readFacts(ctx)
		return err
	})
	if err != nil {
		return err
	}
	j.out.Slot = state.slot
	j.out.SlotUUID = state.slotUUID
	j.out.Siblings = j.compareSiblings(ctx, before, state.lvs)

	created, err := j.findCreated(ctx, state)
	if err != nil {
		return err
	}
	if created == nil {
		return refuse(wire.NotVerified, "preparing succeeded, and no disk carries a new osd.%d", j.req.OSD)
	}
	if err := j.verifyMetadata(ctx, before, state, *created); err != nil {
		return err
	}

	// The siblings are checked last, because the operator takes SiblingChanged to mean that the new OSD itself is
	// complete.
	if err := checkSiblingsUnchanged(j.out.Siblings); err != nil {
		return err
	}
	j.recordNewOSD(state, *created)
	return nil
}

// recordNewOSD fills in the outcome from the scan.
func (j *job) recordNewOSD(state facts, created device.Found) {
	j.out.UUID = created.UUID
	for _, lv := range state.lvs {
		if lv.OSDUUID() != created.UUID {
			continue
		}
		named := lv.Named()
		switch lv.Tags["ceph.type"] {
		case string(device.RoleDB):
			j.out.DB = &named
		case string(device.RoleWAL):
			j.out.WAL = &named
		}
	}

	pending := append([]wire.Pending{{OSD: j.req.OSD, UUID: j.req.OldUUID}}, j.req.Pending...)
	j.out.OSDs, _ = provision.ActiveOSDs(state.observed, j.req.FSID, pending)
}

// cleanUpAfterFailure cleans up after a failed preparation and records the remaining state.
func (j *job) cleanUpAfterFailure(ctx context.Context, planned plan, before lvHeaders, cause error) error {
	j.out.Result = wire.Failed
	j.out.Reason = reasonOf(cause, wire.PrepareFailed)

	// The failure may be that the Job is terminating, so the cleanup gets a context of its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	slot, slotUUID, _, err := j.readSlot(ctx)
	errs := []error{cause, err}
	j.out.Slot = slot
	j.out.SlotUUID = slotUUID

	lvs, vgs, err := j.listLVM(ctx)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	errs = append(errs, j.restoreMetadataLVs(ctx, planned, lvs, vgs), j.clearDisk(ctx, planned, lvs, vgs))
	j.triggerUdev(planned)

	lvs, _, err = j.listLVM(ctx)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	j.out.Siblings = j.compareSiblings(ctx, before, lvs)
	errs = append(errs, checkSiblingsUnchanged(j.out.Siblings))

	cleanedUp := errors.Join(errs[1:]...) == nil // errs[0] is the cause
	if slot == wire.SlotDestroyed && len(j.out.Remade) == 0 && cleanedUp {
		// The OSD is still destroyed and its volumes are as they were, so this counts as a refusal.
		j.out.Result = wire.Refused
	}
	return errors.Join(errs...)
}

// checkSiblingsUnchanged returns an error listing the sibling volumes that changed, or nil.
func checkSiblingsUnchanged(siblings []wire.SiblingLV) error {
	var errs []error
	for _, s := range siblings {
		if s.Changed != "" {
			errs = append(errs, refuse(wire.SiblingChanged, "%s/%s of osd.%d: %s", s.VG, s.LV, s.OSD, s.Changed))
		}
	}
	return errors.Join(errs...)
}

// metadataLVs returns the database and WAL of the request.
func metadataLVs(req wire.Replace) []wire.LV {
	var parts []wire.LV
	for _, p := range []*wire.LV{req.DB, req.WAL} {
		if p != nil {
			parts = append(parts, *p)
		}
	}
	return parts
}

// isMetadataLV reports whether lv has the name of the request's database or WAL.
func isMetadataLV(req wire.Replace, lv volume.LV) bool {
	return slices.ContainsFunc(metadataLVs(req), func(want wire.LV) bool { return want.VG == lv.VG && want.Name == lv.Name })
}

// recordedAndCurrentLVs returns the recorded DB and WAL plus the current LVs with those names. A recreated LV has
// a new uuid, which is also the name of its mapping.
func (j *job) recordedAndCurrentLVs(lvs []volume.LV) []wire.LV {
	all := metadataLVs(j.req)
	for _, want := range metadataLVs(j.req) {
		if l := volume.FindLV(lvs, want.VG, want.Name); l != nil && l.UUID != want.UUID {
			all = append(all, l.Named())
		}
	}
	return all
}
