package renew

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Check returns the error with which Run would refuse the request once the old OSD is destroyed, or nil. The old OSD must be
// stopped. Check changes neither Ceph nor the contents of a disk.
//
// If req.Device is "", only the new metadata device is checked.
func Check(ctx context.Context, node Node, runner run.Runner, req wire.Replace) error {
	if err := checkComplete(req); err != nil {
		return err
	}
	j := &job{node: node, run: runner, req: withNewMetadataVG(req), held: map[string]func(){}}
	defer j.releaseDisks()

	state, err := j.readFacts(ctx)
	if err != nil {
		return err
	}

	// The old OSD is still in the OSD map. The checks are given the map as it will be after the destroy.
	state.slot = wire.SlotDestroyed
	delete(state.live, req.OldUUID)

	planned := plan{metadataDisks: map[string][]device.Device{}}
	if req.Device == "" {
		err = planned.planMetadata(j.req, state)
	} else if err = j.checkOwnDisk(ctx, state); err == nil {
		planned, err = decide(j.req, state)
	}
	if err != nil {
		return err
	}

	// These are the tests of preflight, except for those that need the old OSD to be erased first.
	if err := j.holdDisks(ctx, planned); err != nil {
		return err
	}
	if err := j.checkLVs(ctx, planned, state); err != nil {
		return err
	}
	if planned.dbDisk != nil {
		if err := j.testDisk(ctx, *planned.dbDisk); err != nil {
			return err
		}
	}

	// The data disk is tested last. A disk that already has the VG is not blank, and so cannot be tested.
	switch {
	case req.Device == "" || planned.vgExists:
		return nil
	case planned.staleRaw:
		return j.testLabeledDisk(ctx, planned.disk)
	}
	return j.testDisk(ctx, planned.disk)
}

// checkLVs reads the headers of the LVs that Run removes, reuses or compares.
func (j *job) checkLVs(ctx context.Context, planned plan, state facts) error {
	if err := j.activateMetadataVGs(ctx, planned); err != nil {
		return err
	}
	if planned.oldLV != nil {
		if err := j.checkObsolete(ctx, *planned.oldLV, state.live); err != nil {
			return err
		}
	}

	_, err := j.snapshotHeaders(ctx, planned, state)
	return err
}

// checkOwnDisk checks that a disk which is to be used again is still the OSD's own.
func (j *job) checkOwnDisk(ctx context.Context, state facts) error {
	i := device.Find(state.observed.Devices, j.req.Device)
	reusesDisk := j.req.EraseOld || reusesDataVG(j.req)
	if i < 0 || !reusesDisk {
		return nil
	}
	disk := state.observed.Devices[i]

	// Erase goes by the label, and so does not touch a disk whose label cannot be parsed.
	if state.observed.Unreadable[disk.Name] != nil && j.req.EraseOld {
		if head, err := j.node.Head(ctx, disk.Path); err == nil && bytes.Contains(head, []byte(j.req.OldUUID)) {
			return refuse(wire.DiskInUse, "the label of osd.%d on %s is damaged, so the disk is not erased automatically: erase it yourself, or swap it",
				j.req.OSD, j.req.Device)
		}
	}

	// Without a serial number, a path can lead to another blank disk after a reboot.
	holdsOldOSD := slices.ContainsFunc(disk.OSDs, func(o device.OSD) bool { return o.UUID == j.req.OldUUID })
	if j.req.Serial == "" && !holdsOldOSD {
		return refuse(wire.WrongDisk, "%s has no serial number and does not hold osd.%d, so it is not known to be its disk", j.req.Device, j.req.OSD)
	}
	return nil
}

// testLabeledDisk is testDisk for a disk whose BlueStore label is yet to be erased.
func (j *job) testLabeledDisk(ctx context.Context, disk device.Device) error {
	inventory, err := j.node.Inventory(ctx, disk.Path)
	if err != nil {
		return err
	}

	// ceph-volume's reasons that begin with "Has " are about the disk's contents, and end when the label is erased. That
	// includes phantom partitions, which are OSD data that looks like a partition table. The scan has shown no other contents.
	lasting := slices.DeleteFunc(inventory.Rejected, func(reason string) bool { return strings.HasPrefix(reason, "Has ") })
	if len(lasting) > 0 {
		return refuse(wire.DiskInUse, "%s is rejected: %s", disk.Path, strings.Join(lasting, "; "))
	}

	if err := j.node.Probe(ctx, disk.Path); err != nil {
		return fmt.Errorf("trying %s: %w", disk.Path, err)
	}
	return nil
}
