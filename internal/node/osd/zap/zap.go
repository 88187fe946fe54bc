// Package zap removes a purged OSD's LVs from a shared device.
//
// Neither the LV's name nor the operator's record is trusted: the Job may run after the LV was
// reused, even by a stopped OSD with the same id. The LV's uuid, tags and label must match the
// OSD, that uuid must be absent from the OSD map, and the LV must not be open. All LVs are checked
// before any is removed, and each again just before its removal.
package zap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Node provides the device operations that Run needs.
type Node interface {
	// Close closes the mappings on volumes.
	Close(ctx context.Context, lvs []wire.LV) ([]string, error)
	// Head is the first label.Size bytes of a device.
	Head(ctx context.Context, path string) ([]byte, error)
}

// Live queries the uuids of all OSDs in the current OSD map.
type Live func(ctx context.Context) (map[string]bool, error)

// zapper is one run.
type zapper struct {
	node Node
	run  run.Runner
	// live is nil where Ceph cannot be asked.
	live Live
	req  wire.Zap
}

// Run removes the requested LVs, skipping those that are already gone. It removes nothing unless every
// remaining LV is verified to be the OSD's.
func Run(ctx context.Context, node Node, runner run.Runner, live Live, req wire.Zap) error {
	z := zapper{node: node, run: runner, live: live, req: req}
	switch {
	case req.UUID == "":
		return fmt.Errorf("removing the volumes of osd.%d: the request has no uuid", req.OSD)
	case req.FSID == "":
		z.live = nil // without a cluster, checkPurged accepts only the OSD's own uuid
	case live == nil:
		return fmt.Errorf("removing the volumes of osd.%d: no Ceph connection is configured", req.OSD)
	}

	targets, err := z.findOwnLVs(ctx, req.LVs...)
	if err != nil {
		return err
	}
	if len(targets) == 0 {
		return nil
	}

	// The dm-crypt mappings are closed first, because they keep the LVs open. A mapping is named after its LV's uuid, and
	// a recreated LV has a new one, so both the recorded and the current uuids are used.
	mapped := slices.Clone(req.LVs)
	for _, lv := range targets {
		mapped = append(mapped, lv.Named())
	}
	if _, err := node.Close(ctx, mapped); err != nil {
		return err
	}

	// All LVs are checked before any is removed. If one of them turns out to be in use, the others may be needed too.
	// checkUnused also activates each LV, without which its header could not be read.
	for _, lv := range targets {
		if err := z.checkUnused(ctx, lv); err != nil {
			return err
		}
	}
	for _, lv := range targets {
		if err := z.checkHeader(ctx, lv); err != nil {
			return err
		}
	}

	var failures []error
	for _, lv := range targets {
		failures = append(failures, z.remove(ctx, lv))
	}
	if err := errors.Join(failures...); err != nil {
		return err
	}

	// Success is judged by what LVM lists afterwards, not by the exit codes.
	left, err := z.findOwnLVs(ctx, req.LVs...)
	if err != nil {
		return err
	}
	if len(left) > 0 {
		return fmt.Errorf("removing %s: it is still there", left[0].Full())
	}
	return nil
}

// checkUnused verifies that an LV is unused by deactivating it, then activates it. It may have been
// inactive since boot.
func (z zapper) checkUnused(ctx context.Context, lv volume.LV) error {
	if err := z.runOnLV(ctx, lv, "checking that nothing uses", "lvchange", "--activate", "n", lv.Full()); err != nil {
		return err
	}
	return z.runOnLV(ctx, lv, "activating", "lvchange", "--activate", "y", lv.Full())
}

// remove rechecks and removes an LV. It wipes the header first, so that the next LV on these
// extents does not look like this OSD.
func (z zapper) remove(ctx context.Context, lv volume.LV) error {
	if err := z.checkUnused(ctx, lv); err != nil {
		return err
	}

	// Time has passed since the first check, so the LV is identified again just before it is written.
	now, err := z.findOwnLVs(ctx, lv.Named())
	if err != nil {
		return err
	}
	if len(now) != 1 || now[0].UUID != lv.UUID || now[0].TagText() != lv.TagText() {
		return fmt.Errorf("%s changed since it was checked: it is left alone", lv.Full())
	}
	if err := z.checkHeader(ctx, lv); err != nil {
		return err
	}

	if err := z.runOnLV(ctx, lv, "wiping", "wipefs", "--all", lv.Path); err != nil {
		return err
	}
	return z.runOnLV(ctx, lv, "removing", "lvremove", "--yes", lv.Full())
}

// runOnLV runs a program. Its error is prefixed with doing and the LV's name.
func (z zapper) runOnLV(ctx context.Context, lv volume.LV, doing, program string, args ...string) error {
	if _, err := z.run.Run(ctx, program, args...); err != nil {
		return fmt.Errorf("%s %s: %w", doing, lv.Full(), err)
	}
	return nil
}

// checkHeader verifies that an LV's header belongs to no OSD that Ceph still has. The tags are not enough, because
// `ceph-volume raw` and ceph-osd can reuse an LV without updating them.
func (z zapper) checkHeader(ctx context.Context, lv volume.LV) error {
	head, err := z.node.Head(ctx, lv.Path)
	if err != nil {
		return fmt.Errorf("reading the owner of %s: %w", lv.Full(), err)
	}

	owner, err := label.Owner(head)
	if err != nil {
		return fmt.Errorf("reading the owner of %s: %w: it is left alone", lv.Full(), err)
	}
	if owner == "" {
		return nil
	}
	return z.checkPurged(ctx, lv, "carries the label of", owner)
}

// checkPurged verifies that uuid, of the OSD or of an attempt to recreate it, is not in the OSD map. Without access to Ceph
// it accepts only the OSD's own uuid. relation says in the error how the LV refers to uuid, as in "is tagged for".
func (z zapper) checkPurged(ctx context.Context, lv volume.LV, relation, uuid string) error {
	if z.live == nil {
		if uuid == z.req.UUID {
			return nil
		}
		return fmt.Errorf("%s %s OSD %s, not osd.%d (%s): it is left alone", lv.Full(), relation, uuid, z.req.OSD, z.req.UUID)
	}

	live, err := z.live(ctx)
	if err != nil {
		return err
	}
	if live[uuid] {
		return fmt.Errorf("%s %s OSD %s, which Ceph has in its map: it is left alone", lv.Full(), relation, uuid)
	}
	return nil
}

// findOwnLVs returns the requested LVs that exist, or an error if one is not this OSD's. A failed
// replacement may have retagged the recorded LV under the same id, or recreated it with RemadeTag.
//
// The tags are read before the OSD map. Ceph registers an OSD before its LV is tagged, so a new OSD that shows in the tags
// is then sure to be in the map.
func (z zapper) findOwnLVs(ctx context.Context, wanted ...wire.LV) ([]volume.LV, error) {
	all, err := inspect.ListLVs(ctx, z.run)
	if err != nil {
		return nil, err
	}

	req := z.req
	var found []volume.LV
	for _, want := range wanted {
		lv := volume.FindLV(all, want.VG, want.Name)
		if lv == nil {
			continue
		}

		recreatedForOSD := lv.Tags[volume.RemadeTag] == req.UUID
		hasRecordedUUID := want.UUID != "" && lv.UUID == want.UUID
		taggedWithID := lv.OSD() == req.OSD && lv.OSDUUID() != ""
		identified := lv.OSDUUID() == req.UUID || hasRecordedUUID || recreatedForOSD

		// An LV of the right name that fails a check is an error rather than skipped, so that nothing at all is removed.
		switch {
		case want.UUID != "" && !hasRecordedUUID && !recreatedForOSD:
			return nil, fmt.Errorf("%s has the uuid %s, the recorded one had %s: it is left alone", lv.Full(), lv.UUID, want.UUID)
		case req.FSID != "" && lv.OfOtherCluster(req.FSID):
			return nil, fmt.Errorf("%s is tagged for cluster %s: it is left alone", lv.Full(), lv.Cluster())
		case recreatedForOSD && lv.OSDUUID() == "":
			// A replacement has recreated this LV, and no OSD was ever made on it, so there is no uuid to look up in Ceph.
			found = append(found, *lv)
			continue
		case !taggedWithID || !identified:
			return nil, fmt.Errorf("%s is tagged for osd.%d (uuid %q), not for osd.%d (%s): it is left alone", lv.Full(), lv.OSD(), lv.OSDUUID(), req.OSD, req.UUID)
		}

		if err := z.checkPurged(ctx, *lv, "is tagged for", lv.OSDUUID()); err != nil {
			return nil, err
		}
		found = append(found, *lv)
	}

	return found, nil
}
