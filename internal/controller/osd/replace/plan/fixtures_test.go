package plan_test

import (
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file builds the saved states that the tests of Next share.

const (
	oldUUID = "11111111-0000-4000-8000-000000000000"
	newUUID = "22222222-0000-4000-8000-000000000000"
	// zeroUUID is the uuid of a destroyed OSD in the OSD map.
	zeroUUID = "00000000-0000-0000-0000-000000000000"
)

// savedState returns the saved state of osd.5, an LVM OSD on the disk OLD of node n1 that was in before its replacement. The
// functions below it are the changes that it can apply.
func savedState(change ...func(*plan.SavedState)) *plan.SavedState {
	saved := plan.SavedState{
		UUID: oldUUID, Node: "n1", Host: "n1",
		Record: wire.OSD{ID: 5, UUID: oldUUID, Mode: "lvm", Data: wire.Part{Path: "/dev/sdb", Serial: "OLD", LV: "block", VG: "data"}},
		Before: plan.Before{In: true, Reweight: 1, CrushWeight: 1, Replicas: 1},
	}
	for _, apply := range change {
		apply(&saved)
	}
	return &saved
}

func encrypted(saved *plan.SavedState)    { saved.Record.Encrypted = true }
func drainStarted(saved *plan.SavedState) { saved.Drain = &plan.Drain{PGs: 10, Bytes: 1 << 30} }
func withDB(saved *plan.SavedState) {
	saved.Record.DB = &wire.Part{VG: "fast", LV: "db", LVUUID: "db-1"}
}

// attemptStarted claims the disk /dev/sdx for the first attempt.
func attemptStarted(saved *plan.SavedState) {
	saved.Attempt = &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
}

func attemptFailed(saved *plan.SavedState) {
	attemptStarted(saved)
	saved.Attempt.Failed = "mkfs failed"
}

// idLost is a failed attempt after which ceph-volume has removed the id from the OSD map.
func idLost(saved *plan.SavedState) {
	attemptFailed(saved)
	saved.SlotLost = true
}

// attemptIncomplete is a failed attempt that has left an incomplete OSD with newUUID.
func attemptIncomplete(saved *plan.SavedState) {
	attemptFailed(saved)
	saved.Attempt.Incomplete = newUUID
}

func handedOver(saved *plan.SavedState) { saved.Replaced = newUUID }

// rawAttempt is an attempt for a raw OSD, which is created without ceph-volume.
func rawAttempt(saved *plan.SavedState) {
	attemptStarted(saved)
	saved.Record.Mode = "raw"
}

func wasOut(saved *plan.SavedState) {
	saved.Before.In = false
	saved.Before.Reweight = 0
}

func disksRecorded(saved *plan.SavedState) { saved.Disks = []string{"x"} }
