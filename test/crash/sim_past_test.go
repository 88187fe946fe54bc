package crash

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// pastFailures are shrunk histories, each of which fails without its fix. They are pasted as history.String prints them:
//
//	{shape{Nodes, OSDs, Pool}, Lag, Order, []event{{Kind, Pick, Rounds}, ...}}
//
// The numbers come from a random search and have no meaning of their own. Changing one may keep a history from reproducing its failure.
var pastFailures = map[string]history{
	"an OSD map with a bare inf": {shape{3, "raw, Ceph 19", "filesystem"}, 0, 0, []event{
		{"replace", 0, 8}, {"upgrade", 0, 8},
	}},
	"a drain meets the stop of a drained OSD": {shape{5, "PVCs", "size 3"}, 20, 232, []event{
		{"rotate cephx keys", 59, 1}, {"revert", 14, 4}, {"break", 45, 1}, {"break", 15, 1}, {"revert", 25, 4},
		{"remove", 13, 8}, {"drain", 50, 0}, {"wait", 15, 0},
	}},
	"a mon dies as an edit follows a key rotation": {shape{4, "raw, zones, host network", "filesystem"}, 0, 231, []event{
		{"rotate cephx keys", 1, 4}, {"prune", 15, 1}, {"slow starts", 9, 1}, {"first dead mon", 54, 1}, {"uncordon", 41, 1}, {"edit", 3, 1},
		{"slow mgr", 21, 1}, {"uncordon", 38, 1}, {"schedule backups", 58, 8}, {"first dead mon", 31, 0}, {"edit", 30, 1}, {"expect progress", 0, 0},
	}},
	"a drain during a start": {shape{4, "shared metadata device", "erasure coded"}, 20, 135, []event{
		{"remove", 52, 8}, {"prune", 52, 0}, {"power off", 9, 0}, {"write", 9, 1}, {"replace", 58, 2}, {"confirm cleanup", 42, 1}, {"prune", 56, 2},
		{"boot", 23, 4}, {"replace", 19, 8}, {"stop", 19, 0}, {"edit", 27, 1}, {"stop", 16, 2}, {"power off", 9, 12}, {"write", 3, 3},
		{"prune", 25, 8}, {"boot", 5, 0}, {"drain", 26, 4},
	}},
	"a broken edit is not a failed disk": {shape{5, "shared metadata device", "size 2"}, 0, 171, []event{
		{"break", 8, 8}, {"remove failed OSDs", 19, 8}, {"wait", 11, 8},
	}},
	"noup is not a failed disk": {shape{4, "raw", "size 3"}, 0, 0, []event{
		{"remove failed OSDs", 0, 4}, {"slow down", 0, 1}, {"power off", 3, 4}, {"boot", 0, 4}, {"wait", 3, 0}, {"wait", 3, 0},
	}},
	"a blocked deletion keeps its objects": {shape{3, "shared metadata device", "size 3"}, 0, 49, []event{
		{"slow down", 41, 1}, {"prune", 40, 0}, {"delete", 43, 4},
	}},
	"a blocked deletion still repairs mons": {shape{3, "shared metadata device", "size 3"}, 0, 49, []event{
		{"break", 42, 8}, {"prune", 40, 0}, {"delete", 43, 4},
	}},
	"a dead mon does not hold a revert without quorum": {shape{4, "shared metadata device", "size 3"}, 0, 86, []event{
		{"first dead mon", 33, 2}, {"break", 58, 1}, {"prune", 12, 0}, {"confirm cleanup", 18, 8}, {"prune", 24, 0}, {"prune", 41, 2}, {"prune", 42, 8},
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
		{"dead disk", 28, 2}, {"first dead mon", 27, 4}, {"stop", 5, 0}, {"Ceph errors", 55, 2}, {"Ceph errors", 36, 4}, {"dead disk", 57, 2},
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
	"a drain with a slow mgr": {shape{6, "encrypted PVCs, zones, portable", "size 2"}, 20, 64, []event{
		{"container statuses", 0, 0}, {"Ceph errors", 48, 1}, {"remove failed OSDs", 0, 0}, {"slow mgr", 19, 1}, {"dead disk", 44, 0},
		{"write", 36, 0}, {"weekend", 27, 0}, {"drain", 3, 0}, {"part way", 31, 0}, {"crash", 55, 0},
		{"expect progress", 54, 0},
	}},
	"an update of portable OSDs in a cordoned zone": {shape{5, "PVCs, zones, portable, mixed domains, no budgets", "size 2"}, 0, 152, []event{
		{"container statuses", 0, 0}, {"schedule backups", 32, 0}, {"cordon", 7, 0}, {"dead disk", 12, 0}, {"weekend", 19, 0},
		{"mon count", 25, 0}, {"part way", 54, 0}, {"API errors", 33, 0}, {"expect progress", 2, 0}, {"boot", 6, 0},
		{"edit", 1, 0}, {"part way", 54, 0}, {"API errors", 43, 0}, {"expect progress", 41, 0},
	}},
	"a drain after a long cordon of encrypted OSDs": {shape{4, "encrypted PVCs, zones, portable, mixed domains", "filesystem"}, 0, 104, []event{
		{"container statuses", 0, 0}, {"cordon", 40, 0}, {"cordon", 36, 0}, {"weekend", 41, 0}, {"upgrade", 33, 0},
		{"part way", 5, 0}, {"API errors", 0, 0}, {"expect progress", 46, 0}, {"boot", 0, 0}, {"drain", 51, 0},
		{"part way", 11, 0}, {"drain", 2, 0}, {"expect progress", 45, 0},
	}},
	"an upgrade while a crashing mon is given up": {shape{3, "encrypted, no budgets, host network", "filesystem"}, 0, 77, []event{
		{"container statuses", 0, 0}, {"prune", 12, 2}, {"speed up", 21, 2}, {"upgrade", 56, 0}, {"first dead mon", 20, 0},
	}},
	"a disk dies during an upgrade": {shape{6, "PVCs, no budgets", "size 3"}, 0, 140, []event{
		{"container statuses", 0, 0}, {"power off", 20, 0}, {"maintenance", 54, 0}, {"weekend", 28, 0}, {"drain", 6, 0},
		{"part way", 6, 0}, {"drain", 36, 0}, {"expect progress", 52, 0}, {"uncordon", 51, 0}, {"drain in turn", 20, 0},
		{"mon count", 3, 0}, {"part way", 54, 0}, {"crash", 0, 0}, {"expect progress", 41, 0}, {"boot", 3, 0},
		{"upgrade", 26, 0}, {"part way", 24, 0}, {"dead disk", 18, 0}, {"expect progress", 36, 0},
	}},
	"a revert while an upgrade waits for a cordoned mon": {shape{4, "shared metadata device", "erasure coded"}, 0, 97, []event{
		{"container statuses", 0, 0}, {"write", 21, 4}, {"unclean pool", 22, 4}, {"break", 44, 1}, {"power off", 5, 0}, {"cordon", 26, 0},
		{"weekend", 0, 0}, {"upgrade", 0, 0}, {"part way", 25, 0}, {"API errors", 32, 0}, {"expect progress", 0, 0},
	}},
	"a mon starts again after its replacement has its node": {shape{5, "PVCs", "erasure coded"}, 20, 164, []event{
		{"container statuses", 0, 0}, {"mon count", 27, 0}, {"network", 1, 8}, {"replace", 17, 8}, {"power off", 18, 0},
		{"rotate cephx keys", 18, 0}, {"uncordon", 8, 0}, {"retention", 37, 0}, {"write", 31, 8}, {"retention", 30, 8}, {"power off", 45, 4},
		{"retention", 30, 0}, {"power off", 21, 4}, {"restore etcd", 20, 0}, {"first dead mon", 30, 0}, {"cordon", 29, 0}, {"weekend", 12, 0},
		{"drain", 37, 0}, {"part way", 2, 0}, {"power off", 14, 0}, {"expect progress", 42, 0}, {"uncordon", 20, 0}, {"drain in turn", 36, 0},
		{"edit", 40, 0}, {"part way", 5, 0}, {"Ceph errors", 48, 0}, {"expect progress", 34, 0}, {"boot", 30, 0}, {"mon volumes", 59, 0},
		{"part way", 18, 0}, {"Ceph errors", 17, 0}, {"expect progress", 10, 0}, {"boot", 17, 0}, {"lose Kubernetes", 17, 0},
	}},
	"a mon without its volume holds the only free node": {shape{4, "PVCs", "size 3"}, 20, 82, []event{
		{"container statuses", 0, 0}, {"cordon", 38, 4}, {"mon volumes", 10, 0}, {"claim", 35, 0}, {"restore etcd", 36, 2}, {"cordon", 2, 0},
		{"cordon", 18, 0}, {"weekend", 20, 0}, {"mon volumes", 31, 0}, {"part way", 7, 0}, {"drain", 12, 0}, {"expect progress", 1, 0},
		{"uncordon", 58, 0}, {"drain", 56, 0}, {"part way", 32, 0}, {"power off", 3, 0}, {"expect progress", 50, 0}, {"uncordon", 39, 0},
		{"drain in turn", 40, 0}, {"edit", 34, 0}, {"part way", 26, 0}, {"crash", 46, 0}, {"expect progress", 28, 0}, {"uncordon", 49, 0},
	}},
	"a node is deleted just after its volumes were detached": {
		shape{4, "PVCs, zones, portable, mixed domains, host network", "filesystem"}, 20, 222, []event{
			{"start applications", 36, 8}, {"cut off", 3, 4}, {"second operator", 11, 2}, {"crash", 56, 4}, {"crash", 49, 0},
			{"dead kubelet", 54, 1}, {"first dead mon", 44, 16}, {"reboot", 21, 0}, {"reconnect", 48, 2}, {"reconnect", 26, 2},
		},
	},
	"a revert without quorum after a mon was pruned": {shape{3, "PVCs, zones, portable", "erasure coded"}, 0, 166, []event{
		{"rotate cephx keys", 33, 0}, {"break", 47, 4}, {"mon count", 19, 4}, {"first dead mon", 12, 4}, {"break", 6, 8}, {"prune", 6, 8},
	}},
	"an upgrade beside a dead disk in maintenance": {shape{5, "encrypted, mixed domains", "object store"}, 0, 135, []event{
		{"dead disk", 52, 0}, {"maintenance", 57, 0}, {"upgrade", 9, 0}, {"expect progress", 51, 0},
	}},
	"an update of the mgrs beside a cordon and a drain": {shape{3, "PVCs, zones, portable, host network, Ceph 19, one disk", "erasure coded"}, 0, 88, []event{
		{"rotate cephx keys", 44, 8}, {"cordon", 14, 0}, {"edit", 11, 2}, {"drain", 36, 1}, {"expect progress", 0, 0},
	}},
	"a disk moves during an upgrade, beside a dead disk": {shape{3, "raw, one disk, Ceph 19", "size 3"}, 0, 1, []event{
		{"container statuses", 0, 0}, {"dead disk", 0, 4}, {"upgrade", 0, 0}, {"expect progress", 0, 0}, {"move disk", 2, 4}, {"expect progress", 0, 0},
	}},
	"an unreadable new disk is swapped for its like": {
		shape{5, "encrypted, swap is the request, real disks, serial numbers of slots", "filesystem"}, 20, 68, []event{
			{"leftovers", 10, 0}, {"container statuses", 0, 0}, {"power off", 33, 4}, {"unclean pool", 36, 8}, {"revert", 32, 1},
			{"drain", 37, 4}, {"drain", 33, 4}, {"leave", 2, 0}, {"move disk", 38, 0}, {"dead disk", 17, 0},
			{"write", 45, 0}, {"weekend", 27, 0}, {"drain", 51, 0}, {"part way", 36, 0}, {"power off", 35, 0},
			{"expect progress", 46, 0}, {"boot", 10, 0}, {"drain in turn", 10, 0}, {"mon volumes", 23, 0}, {"part way", 25, 0},
			{"write", 15, 0}, {"API errors", 22, 0}, {"expect progress", 50, 0}, {"boot", 33, 0}, {"edit", 42, 0},
			{"part way", 53, 0}, {"power off", 52, 0}, {"expect progress", 38, 0}, {"uncordon", 36, 0},
		},
	},
	"a failover onto unwritable storage": {shape{4, "shared metadata device, swap is the request, real disks", "filesystem"}, 20, 107, []event{
		{"container statuses", 0, 0}, {"wait", 18, 2}, {"power off", 12, 8}, {"delete", 10, 4}, {"move disk", 37, 4},
		{"Ceph errors", 30, 2}, {"put back", 27, 0}, {"revert", 42, 8}, {"restore etcd", 12, 4}, {"put back", 8, 1},
		{"upgrade", 34, 1}, {"wait", 52, 1}, {"mon volumes", 27, 4}, {"network", 18, 1}, {"mon volumes", 58, 1},
		{"move disk", 6, 0}, {"retention", 7, 1}, {"revert", 16, 0}, {"power off", 17, 4}, {"put back", 28, 1},
		{"rotate LUKS keys", 53, 4}, {"Ceph errors", 31, 2}, {"slow down", 44, 4}, {"slow mgr", 18, 1}, {"mon placement", 34, 4},
		{"edit", 45, 0}, {"crash", 0, 1}, {"retention", 56, 2}, {"maintenance", 13, 8}, {"cancel", 0, 0},
		{"upgrade", 55, 4}, {"swap", 48, 8}, {"restore etcd", 37, 4}, {"slow down", 23, 8}, {"schedule backups", 46, 0},
		{"claim", 9, 4}, {"edit", 10, 2}, {"swap", 43, 2}, {"slow down", 59, 4}, {"mon volumes", 26, 2},
		{"leave", 4, 2}, {"replace", 32, 2}, {"rotate LUKS keys", 51, 1}, {"wait", 37, 0}, {"Ceph errors", 22, 2},
		{"slow mgr", 1, 1}, {"network", 30, 4}, {"power off", 22, 8}, {"stop", 41, 0}, {"rotate cephx keys", 45, 8},
		{"claim", 8, 0}, {"retention", 32, 1}, {"cancel", 19, 1}, {"expect progress", 0, 0},
	}},
	"an upgrade of a mon on a PVC and a cordoned node": {shape{6, "PVCs, zones, portable", "erasure coded"}, 20, 197, []event{
		{"container statuses", 0, 0}, {"unclean pool", 52, 4}, {"mon volumes", 10, 4}, {"unclean pool", 49, 4}, {"slow down", 3, 2},
		{"unclean pool", 10, 8}, {"delete", 28, 2}, {"break", 47, 1}, {"cordon", 38, 1}, {"cancel", 57, 4},
		{"confirm cleanup", 28, 4}, {"put back", 15, 8}, {"break", 25, 1}, {"prune", 35, 4}, {"cancel", 56, 4},
		{"cordon", 50, 2}, {"mon count", 9, 1}, {"cordon", 23, 1}, {"dead disk", 15, 0}, {"mon count", 59, 0},
		{"rotate cephx keys", 19, 0}, {"maintenance", 39, 4}, {"cordon", 59, 0}, {"mon volumes", 0, 0}, {"confirm cleanup", 28, 0},
		{"uncordon", 51, 4}, {"rotate LUKS keys", 2, 4}, {"rotate LUKS keys", 9, 1}, {"rotate cephx keys", 6, 1}, {"mon volumes", 49, 8},
		{"rotate cephx keys", 48, 1}, {"drain", 13, 4}, {"first dead mon", 38, 4}, {"cordon", 56, 4}, {"first dead mon", 45, 1},
		{"first dead mon", 51, 8}, {"cordon", 13, 1}, {"upgrade", 30, 0}, {"uncordon", 0, 2}, {"cancel", 19, 0},
		{"confirm cleanup", 50, 4}, {"revert", 26, 4}, {"first dead mon", 19, 0}, {"first dead mon", 48, 0}, {"revert", 45, 4},
		{"slow starts", 27, 2}, {"first dead mon", 49, 4}, {"uncordon", 9, 0}, {"write", 13, 0}, {"cancel", 20, 8},
		{"confirm cleanup", 22, 1}, {"first dead mon", 43, 0}, {"drain", 41, 4}, {"maintenance", 22, 4}, {"slow down", 50, 2},
		{"remove failed OSDs", 0, 4}, {"remove failed OSDs", 35, 0}, {"upgrade", 11, 0}, {"cordon", 9, 0}, {"replace", 10, 0},
		{"expect progress", 0, 0},
	}},
	"a revert beside a cordoned OSD and a dead disk": {shape{7, "PVCs, zones", "size 3"}, 0, 247, []event{
		{"leftovers", 50, 0}, {"container statuses", 0, 0}, {"break", 37, 4}, {"mon placement", 25, 4}, {"cancel", 20, 4},
		{"dead disk", 48, 8}, {"power off", 38, 0}, {"cordon", 49, 0}, {"weekend", 44, 0}, {"replace", 19, 0},
		{"part way", 57, 0}, {"dead disk", 7, 0}, {"drain", 45, 0}, {"expect progress", 11, 0}, {"boot", 40, 0},
		{"drain", 38, 0}, {"part way", 15, 0}, {"API errors", 19, 0}, {"expect progress", 57, 0}, {"boot", 54, 0},
		{"drain in turn", 26, 0}, {"edit", 58, 0}, {"part way", 51, 0}, {"API errors", 13, 0}, {"expect progress", 7, 0},
		{"boot", 1, 0},
	}},
	"a dead OSD's kernel name passes to the metadata device": {shape{4, "shared metadata device, swap is the request, real disks, no serial numbers", "erasure coded"}, 20, 79, []event{
		{"dead disk", 19, 0}, {"slow starts", 13, 0}, {"weekend", 48, 0}, {"replace", 8, 0}, {"part way", 58, 0},
		{"leave", 50, 0}, {"power off", 57, 0}, {"expect progress", 56, 0}, {"uncordon", 43, 0}, {"drain", 21, 0},
		{"part way", 34, 0}, {"Ceph errors", 34, 0}, {"expect progress", 3, 0}, {"boot", 38, 0}, {"drain in turn", 22, 0},
		{"edit", 41, 0}, {"part way", 33, 0}, {"power off", 15, 0}, {"expect progress", 38, 0}, {"boot", 13, 0},
		{"lose Kubernetes", 34, 0},
	}},
	"a mon that waits for its volume takes the node of a pinned mon": {shape{3, "encrypted PVCs, zones, Ceph 19", "object store"}, 0, 137, []event{
		{"container statuses", 0, 0}, {"delete", 20, 0}, {"evict", 0, 4}, {"revert", 36, 8}, {"prune", 44, 0},
		{"replace", 1, 1}, {"crash", 48, 0}, {"move disk", 22, 2}, {"move disk", 2, 0}, {"rotate LUKS keys", 47, 0},
		{"cordon", 28, 0}, {"cordon", 30, 0}, {"weekend", 25, 0}, {"mon volumes", 28, 0}, {"part way", 20, 0},
		{"leave", 59, 0}, {"Ceph errors", 6, 0}, {"expect progress", 30, 0}, {"uncordon", 35, 0}, {"drain", 14, 0},
		{"part way", 23, 0}, {"API errors", 36, 0}, {"expect progress", 23, 0}, {"uncordon", 20, 0}, {"drain in turn", 43, 0},
		{"edit", 52, 0}, {"part way", 17, 0}, {"power off", 24, 0}, {"expect progress", 51, 0}, {"boot", 36, 0},
	}},
	"a dead OSD is stopped before Ceph runs out of room": {shape{5, "encrypted, well filled, real disks", "size 3"}, 0, 183, []event{
		{"leftovers", 2, 0}, {"container statuses", 0, 0}, {"cordon", 20, 0}, {"maintenance", 56, 0}, {"replace", 41, 0},
		{"part way", 3, 0}, {"dead disk", 30, 0}, {"expect progress", 24, 0}, {"upgrade", 37, 0},
	}},
	"two drains overfill an OSD together": {shape{5, "encrypted, zones, Ceph 19, well filled, real disks", "object store"}, 20, 189, []event{
		{"write", 47, 4}, {"write", 21, 1}, {"write", 59, 8}, {"replace", 39, 0}, {"replace", 43, 40}, {"expect progress", 0, 0},
	}},
	"a drain is ended while another OSD is away": {shape{5, "shared metadata device, Ceph 19, well filled, swap is the request, real disks, serial numbers of slots", "size 3"}, 20, 29, []event{
		{"leftovers", 21, 0}, {"container statuses", 0, 0}, {"second operator", 36, 4}, {"API errors", 48, 0}, {"swap", 54, 2},
		{"evict", 2, 0}, {"schedule backups", 38, 4}, {"mon volumes", 3, 1}, {"cordon", 13, 2}, {"replace", 40, 8},
		{"mon placement", 15, 4}, {"API errors", 11, 2}, {"API errors", 11, 8}, {"remove", 59, 0}, {"wrong disk", 35, 4},
		{"speed up", 13, 0}, {"stop", 23, 0}, {"swap", 34, 4}, {"uncordon", 7, 2}, {"mon placement", 39, 4},
		{"schedule backups", 52, 2}, {"mon placement", 26, 8}, {"delete", 9, 4}, {"remove", 46, 1}, {"cordon", 17, 0},
		{"swap", 9, 4}, {"boot", 49, 8}, {"leave", 44, 8}, {"retention", 11, 0}, {"second operator", 23, 8},
		{"swap", 23, 4}, {"leave", 18, 1}, {"leave", 56, 0}, {"expect progress", 0, 0},
	}},
	"a much smaller disk gets more than its share of few PGs": {shape{5, "raw, mixed domains, well filled, real disks, no serial numbers, 16 PGs", "size 3"}, 0, 177, []event{
		{"leftovers", 41, 0}, {"container statuses", 0, 0}, {"boot", 51, 2}, {"boot", 0, 0}, {"upgrade", 12, 0},
		{"second operator", 10, 0}, {"mon volumes", 39, 0}, {"write", 15, 8}, {"remove", 22, 0}, {"slow starts", 8, 8},
		{"move disk", 13, 2}, {"boot", 27, 2}, {"write", 50, 1}, {"boot", 26, 1}, {"break", 46, 1},
		{"replace", 59, 4}, {"mon volumes", 18, 4}, {"maintenance", 11, 8}, {"remove", 20, 1}, {"start", 44, 4},
		{"speed up", 51, 1}, {"boot", 55, 1}, {"second operator", 14, 2}, {"network", 37, 4}, {"network", 59, 1},
		{"swap", 43, 0}, {"replace", 52, 4}, {"network", 45, 2}, {"maintenance", 43, 8}, {"move disk", 38, 2},
		{"speed up", 41, 4}, {"start", 21, 1}, {"maintenance", 51, 0}, {"move disk", 29, 0}, {"speed up", 18, 4},
		{"maintenance", 53, 4}, {"second operator", 3, 2}, {"mon placement", 3, 0}, {"slow starts", 5, 0}, {"mon placement", 45, 0},
		{"mon volumes", 39, 4}, {"boot", 53, 0}, {"mon volumes", 14, 8}, {"second operator", 46, 0}, {"mon volumes", 0, 4},
		{"speed up", 34, 0}, {"crash", 27, 4}, {"break", 17, 0}, {"break", 38, 4}, {"maintenance", 58, 1},
		{"upgrade", 43, 1}, {"slow mgr", 30, 4}, {"expect progress", 0, 0},
	}},
	"a mon outlives its kubelet and its Node": {shape{4, "raw", "size 3"}, 0, 9, []event{
		{"container statuses", 0, 0}, {"start applications", 0, 1}, {"dead kubelet", 0, 16}, {"delete node", 0, 1}, {"expect progress", 0, 0},
	}},
	"a StorageClass reaches the cache later than the spec": {shape{5, "shared metadata device, no budgets, host network, Ceph 19, real disks, no serial numbers", "object store"}, 20, 226, []event{
		{"leftovers", 51, 0}, {"container statuses", 0, 0}, {"undelete", 43, 1}, {"prune", 8, 8}, {"prune", 14, 4},
		{"edit", 58, 2}, {"evict", 32, 4}, {"power off", 19, 0}, {"Ceph errors", 51, 0}, {"confirm cleanup", 47, 1},
		{"mon volumes", 33, 8},
	}},
	"three drains begin while Ceph recovers from an outage": {
		shape{5, "encrypted PVCs, zones, portable, mixed domains, no budgets, host network, Ceph 19, well filled", "erasure coded"}, 0, 213, []event{
			{"leftovers", 21, 0}, {"container statuses", 0, 0}, {"slow down", 29, 0}, {"edit", 31, 2}, {"Ceph errors", 25, 4},
			{"second operator", 51, 8}, {"mon volumes", 53, 0}, {"slow down", 20, 0}, {"power off", 25, 4}, {"Ceph errors", 3, 0},
			{"crash", 35, 8}, {"second operator", 35, 8}, {"slow down", 25, 2}, {"slow mgr", 16, 4}, {"restore etcd", 7, 0},
			{"break", 31, 4}, {"slow starts", 54, 0}, {"dead disk", 4, 1}, {"slow down", 45, 4}, {"Ceph errors", 32, 8},
			{"wait", 38, 8}, {"slow mgr", 47, 1}, {"maintenance", 6, 4}, {"slow mgr", 56, 1}, {"break", 32, 4},
			{"crash", 32, 4}, {"mon volumes", 26, 8}, {"maintenance", 4, 0}, {"slow mgr", 14, 0}, {"slow starts", 37, 4},
			{"break", 51, 8}, {"mon volumes", 49, 4}, {"replace", 58, 0}, {"maintenance", 3, 1}, {"cordon", 52, 4},
			{"slow starts", 41, 4}, {"replace", 19, 2}, {"power off", 10, 1}, {"Ceph errors", 11, 0}, {"power off", 17, 2},
			{"wrong disk", 18, 1}, {"slow starts", 47, 1}, {"second operator", 56, 1}, {"second operator", 32, 0}, {"put back", 50, 4},
			{"restore etcd", 40, 8}, {"replace", 4, 1}, {"Ceph errors", 49, 0}, {"edit", 55, 4}, {"swap", 37, 2},
			{"power off", 38, 0}, {"mon volumes", 3, 1}, {"expect progress", 0, 0},
		},
	},
	"a dead OSD keeps an upgrade from being completed": {shape{4, "PVCs, zones, portable, host network, Ceph 19", "erasure coded"}, 20, 147, []event{
		{"container statuses", 0, 0}, {"cordon", 49, 0}, {"slow starts", 49, 0}, {"weekend", 59, 0}, {"replace", 37, 0},
		{"part way", 45, 0}, {"dead disk", 50, 0}, {"drain", 41, 0}, {"expect progress", 41, 0}, {"uncordon", 32, 0},
		{"drain", 22, 0}, {"part way", 30, 0}, {"API errors", 22, 0}, {"expect progress", 25, 0}, {"boot", 54, 0},
		{"drain in turn", 34, 0}, {"upgrade", 15, 0}, {"part way", 3, 0}, {"API errors", 20, 0}, {"expect progress", 34, 0},
		{"boot", 17, 0},
	}},
	"a mon crashes on a node whose maintenance was never ended": {shape{4, "raw", "size 3"}, 0, 0, []event{
		{"container statuses", 0, 0}, {"maintenance", 0, 2}, {"dead mon", 0, 2},
	}},
	// The next two are written by hand, so that CI plays every one of gitKinds.
	"every kind is renamed and pruned, and reverted in time": {shape{3, "raw, one disk", "size 3"}, 20, 1, []event{
		{"start Git", 0, 0}, {"Git rename", 0, 0}, {"Git rename", 9, 0}, {"Git rename", 2, 0}, {"Git rename", 19, 0}, {"Git rename", 13, 0},
		{"crash", 4, 0}, {"Git rename", 30, 2}, {"Git rename", 7, 4}, {"Git revert", 13, 2}, {"Git prune all", 0, 2}, {"three days", 0, 0},
		{"Git revert all", 0, 0},
	}},
	"a pool and the mons' PVCs are deleted by hand, and a bucket expires": {shape{3, "raw, one disk, mons on PVCs", "size 3"}, 0, 2, []event{
		{"start Git", 0, 0}, {"delete mon PVCs", 0, 2}, {"delete pool by hand", 1, 0}, {"Git prune", 0, 2}, {"Git prune", 6, 0}, {"three days", 1, 0},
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
