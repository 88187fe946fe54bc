package renew

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// bootstrapRing is where the pod mounts the client.bootstrap-osd keyring.
const bootstrapRing = "/var/lib/ceph/bootstrap-osd/ceph.keyring"

// zeroUUID is the uuid of a destroyed OSD in the OSD map.
const zeroUUID = "00000000-0000-0000-0000-000000000000"

// readFacts reads the OSD map, the devices and the LVM state.
func (j *job) readFacts(ctx context.Context) (facts, error) {
	var state facts
	var err error
	state.slot, state.slotUUID, state.live, err = j.readSlot(ctx)
	if err != nil {
		return state, err
	}
	state.observed, err = j.node.Scan(ctx)
	if err != nil {
		return state, fmt.Errorf("scanning the disks: %w", err)
	}
	state.lvs, state.vgs, err = j.listLVM(ctx)
	return state, err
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

// parseSlot returns the results of querySlot from the output of `ceph osd dump`.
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
	for _, osd := range doc.OSDs {
		if osd.OSD == nil {
			return wire.SlotUnknown, "", nil, errors.New("reading `ceph osd dump`: an OSD has no id")
		}
		if osd.UUID != zeroUUID && osd.UUID != "" {
			live[osd.UUID] = true
		}

		if *osd.OSD != id {
			continue
		}
		uuid = osd.UUID
		switch {
		case slices.Contains(osd.State, "destroyed"):
			slot = wire.SlotDestroyed
			uuid = ""
		case slices.Contains(osd.State, "new"):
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

	lvs, err := inspect.ListLVs(ctx, j.run)
	if err != nil {
		return nil, nil, err
	}

	vgs, err := inspect.ListVGs(ctx, j.run)
	return lvs, vgs, err
}
