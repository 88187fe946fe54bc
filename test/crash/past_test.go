package crash

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// pastFailures are shrunk histories, each of which fails without its fix.
var pastFailures = map[string]history{
	"a drain meets the stop of a drained OSD": {shape{5, "PVCs", "size 3"}, 20, 232, []event{
		{"rotate cephx keys", 59, 1}, {"revert", 14, 4}, {"break", 45, 1}, {"break", 15, 1}, {"revert", 25, 4},
		{"remove", 13, 8}, {"drain", 50, 0}, {"wait", 15, 0},
	}},
	"a drain during a start": {shape{4, "shared metadata device", "erasure coded"}, 20, 135, []event{
		{"remove", 52, 8}, {"prune", 52, 0}, {"power off", 9, 0}, {"write", 9, 1}, {"replace", 58, 2}, {"confirm cleanup", 42, 1}, {"prune", 56, 2},
		{"boot", 23, 4}, {"replace", 19, 8}, {"stop", 19, 0}, {"edit", 27, 1}, {"stop", 16, 2}, {"power off", 9, 12}, {"write", 3, 3},
		{"prune", 25, 8}, {"boot", 5, 0}, {"drain", 26, 4},
	}},
	"a broken edit is not a failed disk": {shape{5, "shared metadata device", "size 2"}, 0, 171, []event{
		{"break", 8, 8}, {"remove failed OSDs", 19, 8}, {"wait", 11, 8},
	}},
	"a blocked deletion keeps its objects": {shape{3, "shared metadata device", "size 3"}, 0, 49, []event{
		{"slow down", 41, 1}, {"prune", 40, 0}, {"delete", 43, 4},
	}},
	"a blocked deletion still repairs mons": {shape{3, "shared metadata device", "size 3"}, 0, 49, []event{
		{"break", 42, 8}, {"prune", 40, 0}, {"delete", 43, 4},
	}},
	"a dead mon does not hold a revert without quorum": {shape{4, "shared metadata device", "size 3"}, 0, 86, []event{
		{"dead mon", 33, 2}, {"break", 58, 1}, {"prune", 12, 0}, {"confirm cleanup", 18, 8}, {"prune", 24, 0}, {"prune", 41, 2}, {"prune", 42, 8},
	}},
	"a pending mon holds a corrected spec without quorum": {shape{3, "shared metadata device", "object store"}, 0, 183, []event{
		{"confirm cleanup", 58, 0}, {"break", 54, 1}, {"edit", 34, 1}, {"prune", 23, 1}, {"prune", 28, 2}, {"wait", 29, 0}, {"prune", 42, 8},
	}},
	"a dead canary holds a corrected spec": {shape{3, "raw", "size 3"}, 0, 178, []event{
		{"Ceph errors", 13, 0}, {"break", 52, 5}, {"prune", 25, 1}, {"Ceph errors", 39, 0}, {"wait", 48, 8}, {"dead disk", 43, 1}, {"edit", 5, 2},
		{"wait", 29, 0},
	}},
	"a cancel after Ceph has marked the OSD in again": {shape{3, "encrypted", "size 2"}, 0, 236, []event{
		{"restore etcd", 19, 4}, {"dead disk", 37, 4}, {"break", 56, 4}, {"replace", 13, 4}, {"retention", 27, 8}, {"confirm cleanup", 26, 2},
		{"cancel", 25, 1}, {"power off", 45, 0}, {"stop", 47, 0}, {"replace", 4, 2}, {"swap", 57, 4}, {"wait", 23, 0},
		{"replace", 53, 4}, {"confirm cleanup", 38, 8}, {"replace", 56, 4}, {"cancel", 30, 4}, {"replace", 36, 8},
	}},
	"automatic removal while an update cannot begin": {shape{5, "encrypted PVCs", "size 3"}, 0, 34, []event{
		{"dead disk", 28, 2}, {"dead mon", 27, 4}, {"stop", 5, 0}, {"Ceph errors", 55, 2}, {"Ceph errors", 36, 4}, {"dead disk", 57, 2},
		{"prune", 18, 4}, {"undelete", 27, 1}, {"break", 1, 0}, {"prune", 12, 0}, {"prune", 59, 0}, {"Ceph errors", 50, 8},
		{"remove failed OSDs", 3, 4}, {"start", 20, 2}, {"break", 19, 0}, {"wait", 49, 4}, {"wait", 45, 4},
	}},
	"a restore from before an OSD's PVC was bound": {shape{4, "PVCs", "object store"}, 0, 11, []event{
		{"remove failed OSDs", 32, 1}, {"retention", 57, 8}, {"remove", 28, 1}, {"API errors", 31, 8}, {"edit", 47, 1}, {"start", 52, 4},
		{"mon count", 56, 4}, {"restore etcd", 7, 0},
	}},
	"a backup while a mon joins": {shape{6, "raw", "erasure coded"}, 20, 192, []event{
		{"schedule backups", 11, 4}, {"mon count", 19, 1},
	}},
	"a backup from before a key rotation": {shape{3, "encrypted PVCs", "size 3"}, 0, 0, []event{
		{"rotate LUKS keys", 0, 2}, {"wait", 5, 8}, {"restore etcd", 0, 2},
	}},
}

func TestPastFailures(t *testing.T) {
	testlevel.Slow(t)
	for name, h := range pastFailures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if log, err := h.play(t); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
		})
	}
}
