package renew

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// luksMagic is the magic of a LUKS header, version 1 and 2.
const luksMagic = "LUKS\xba\xbe"

// findCreated returns the new OSD if the disks and the OSD map agree that it is complete,
// otherwise nil. The open mapping of an encrypted OSD looks like a raw OSD and is ignored.
func (j *job) findCreated(ctx context.Context, state facts) (*device.Found, error) {
	if state.slotUUID == "" || state.slotUUID == j.req.OldUUID {
		return nil, nil
	}

	for _, found := range state.observed.Found {
		isNewOSD := found.ID == j.req.OSD && found.FSID == j.req.FSID && found.UUID == state.slotUUID
		if !isNewOSD || found.Mode != j.req.Mode || found.Role != device.RoleBlock {
			continue
		}
		complete, err := j.mkfsComplete(ctx, found)
		if err != nil {
			return nil, err
		}
		if complete {
			return &found, nil
		}
	}
	return nil, nil
}

// mkfsComplete reports whether an OSD's mkfs has finished. An encrypted OSD is unlocked first, and
// is incomplete if its key does not work.
func (j *job) mkfsComplete(ctx context.Context, found device.Found) (bool, error) {
	path := found.Path
	if found.VG != "" {
		if err := j.activateVG(ctx, found.VG); err != nil {
			return false, err
		}
	}

	if found.Encrypted {
		head, err := j.node.Head(ctx, path)
		if err != nil {
			return false, fmt.Errorf("reading the header of the new osd.%d: %w", j.req.OSD, err)
		}
		if !bytes.HasPrefix(head, []byte(luksMagic)) {
			return false, nil // the LV is tagged, but has no LUKS header yet
		}
		path, err = j.node.Unlock(ctx, found)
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
	osdLabel, err := label.Parse(head)
	if errors.Is(err, label.ErrNone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return osdLabel.Ready && osdLabel.UUID == found.UUID && osdLabel.ID == j.req.OSD, nil
}

// ownsMetadata reports whether the DB and WAL belong to an OSD that an earlier run created. That run may have crashed
// before verifyMetadata, or failed it. The headers from before that run are unknown, so encrypted volumes are tested
// with the OSD's key instead.
func (j *job) ownsMetadata(ctx context.Context, state facts, created device.Found) (bool, error) {
	if len(metadataLVs(j.req)) == 0 {
		return true, nil
	}

	paths := []string{created.Path}
	for _, want := range metadataLVs(j.req) {
		lv := volume.FindLV(state.lvs, want.VG, want.Name)
		if lv == nil || lv.OSDUUID() != created.UUID {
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

		osdLabel, err := label.Parse(head)
		if errors.Is(err, label.ErrNone) {
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("reading %s: %w", lv.Full(), err)
		}
		if osdLabel.UUID != created.UUID {
			return false, nil
		}
	}

	if !j.req.Encrypted {
		return true, nil
	}
	err := j.node.VerifyKey(ctx, created, paths...)
	if errors.Is(err, activate.ErrKey) {
		return false, nil
	}
	return err == nil, err
}

// lvHeaders holds the first blocks of LVs before preparation, keyed by vg/lv.
type lvHeaders struct {
	// siblings are the LVs of other OSDs, which must not change.
	siblings map[string]sibling
	// own are the heads of our database and WAL volumes.
	own map[string][]byte
}

// sibling is another OSD's LV with its first HeadSize bytes.
type sibling struct {
	lv   volume.LV
	head []byte
}

// snapshotHeaders records the headers of the LVs in the affected VGs. Those of sibling OSDs must be the same after
// the preparation. Those of this OSD's DB and WAL must differ.
func (j *job) snapshotHeaders(ctx context.Context, planned plan, state facts) (lvHeaders, error) {
	headers := lvHeaders{siblings: map[string]sibling{}, own: map[string][]byte{}}
	for _, lv := range state.lvs {
		own := isMetadataLV(j.req, lv)
		inMetadataVG := slices.ContainsFunc(metadataLVs(j.req), func(w wire.LV) bool { return w.VG == lv.VG })
		inDataVG := lv.VG == planned.vg
		if !inDataVG && !inMetadataVG {
			continue
		}
		hasOldName := planned.oldLV != nil && lv.Name == planned.oldLV.Name
		if inDataVG && (lv.Name == planned.lv || hasOldName) {
			continue // preflight has removed this data LV
		}

		head, err := j.node.Head(ctx, lv.Path)
		if err != nil {
			return headers, fmt.Errorf("reading %s: %w", lv.Full(), err)
		}
		if own {
			if err := j.checkNotReused(lv, head, state.live, wire.DBForeign); err != nil {
				return headers, err
			}
			headers.own[lv.Full()] = head
		} else {
			headers.siblings[lv.Full()] = sibling{lv, head}
		}
	}

	// A sibling's volume that is missing already is reported, so that its loss is not blamed on this run.
	for _, s := range j.req.Siblings {
		for _, want := range s.LVs {
			if volume.FindLV(state.lvs, want.VG, want.Name) == nil {
				j.out.Warnings = append(j.out.Warnings, fmt.Sprintf("%s/%s of osd.%d was missing before anything was done", want.VG, want.Name, s.OSD))
			}
		}
	}
	return headers, nil
}

// compareSiblings checks the sibling OSDs' volumes against the snapshot.
func (j *job) compareSiblings(ctx context.Context, before lvHeaders, lvs []volume.LV) []wire.SiblingLV {
	var all []wire.SiblingLV
	for full, was := range before.siblings {
		result := wire.SiblingLV{OSD: was.lv.OSD(), VG: was.lv.VG, LV: was.lv.Name}
		now := volume.FindLV(lvs, was.lv.VG, was.lv.Name)
		switch {
		case now == nil:
			result.Changed = "it is gone"
		case now.UUID != was.lv.UUID || now.Size != was.lv.Size:
			result.Changed = "it is another volume"
		case now.TagText() != was.lv.TagText():
			result.Changed = "its tags have changed"
		default:
			head, err := j.node.Head(ctx, now.Path)
			if err != nil {
				result.Changed = fmt.Sprintf("%s cannot be read any more: %v", full, err)
			} else if !bytes.Equal(head, was.head) {
				result.Changed = "its first 4 KiB have changed"
			}
		}
		all = append(all, result)
	}

	slices.SortFunc(all, func(a, b wire.SiblingLV) int { return strings.Compare(a.VG+a.LV, b.VG+b.LV) })
	return all
}

// verifyMetadata checks that the DB and WAL carry the new OSD's uuid or, if encrypted, were
// reformatted. An unchanged LUKS header means that the old key, which Ceph has discarded, is still
// in use.
func (j *job) verifyMetadata(ctx context.Context, before lvHeaders, state facts, created device.Found) error {
	for _, want := range metadataLVs(j.req) {
		full := want.VG + "/" + want.Name
		lv := volume.FindLV(state.lvs, want.VG, want.Name)
		if lv == nil || lv.OSDUUID() != created.UUID {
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
		if l, err := label.Parse(head); err != nil || l.UUID != created.UUID {
			return refuse(wire.NotVerified, "%s does not carry the label of the new osd.%d", full, j.req.OSD)
		}
	}

	if j.req.Encrypted != created.Encrypted {
		return refuse(wire.NotVerified, "osd.%d was to be encrypted: %v, and is: %v", j.req.OSD, j.req.Encrypted, created.Encrypted)
	}
	return nil
}
