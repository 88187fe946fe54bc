package filesystem

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// claimedVolume returns the volume of the PVC shop/files.
func claimedVolume(clusterID string) *corev1.PersistentVolume {
	volume := pv(clusterID)
	volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "files", UID: "uid"}
	return volume
}

func teamGroup() *group {
	team := &group{Namespace: ns, Name: "team"}
	team.Spec.FilesystemName = "myfs"
	return team
}

func removeFilesystem() kittest.Act {
	return together(byHand(fs.Fail("myfs")), byHand(fs.Remove("myfs")))
}

// One annotation accepts the loss of the filesystem, of its pools and of its groups.
func TestLostFilesystemWaitsForAcceptance(t *testing.T) {
	f := myfs()
	withCrashes(t,
		childtest.Create(f),
		childtest.Create(teamGroup()),
		childtest.Create(claimedVolume(ns)),
		childtest.Undeletable("myfs-metadata", "myfs-data0"),

		together(removeFilesystem(), childtest.LosePool("myfs-metadata"), childtest.LosePool("myfs-data0")),
		childtest.Expect(f, "Ready", loss.Reason, "filesystem myfs was removed", "pool myfs-data0", "PVC shop/files"),
		childtest.Undeletable(),

		childtest.AcceptLoss(f),
		ready(f),
		ready(teamGroup()),
		childtest.Undeletable("myfs-metadata", "myfs-data0"),
	)
}

// A rebuild of the mons leaves the pools, but neither the filesystem nor its record.
func TestFilesystemWithoutRecordIsNotCreatedAgain(t *testing.T) {
	f := myfs()
	play(t,
		childtest.Create(f),
		together(removeFilesystem(), byHand(config.RemoveKey("castellan/filesystems/myfs"))),
		childtest.Expect(f, "Ready", loss.Reason),
	)
}

func TestLostDataPoolIsNotReplaced(t *testing.T) {
	f := myfs(dataPools(replicated("", 3), replicated("cold", 3)))
	play(t,
		childtest.Create(f),
		together(byHand(fs.RemoveDataPool("myfs", "myfs-cold")), childtest.LosePool("myfs-cold")),
		childtest.Expect(f, "Ready", loss.Reason, "pool myfs-cold"),
		childtest.Undeletable("myfs-metadata", "myfs-data0"),
	)
}

func TestPoolsThatStayAreReleased(t *testing.T) {
	f := myfs(preserve, dataPools(replicated("", 3), replicated("cold", 3)))
	withCrashes(t,
		childtest.Create(f),
		childtest.Edit(f, dataPools(replicated("", 3))),
		childtest.Undeletable("myfs-metadata", "myfs-data0"),

		childtest.Delete(f),
		childtest.Gone(f),
		childtest.Undeletable(),

		// What was released and then deleted by hand is not lost.
		together(removeFilesystem(), childtest.LosePool("myfs-metadata"), childtest.LosePool("myfs-data0")),
		childtest.Create(f),
		ready(f),
	)
}

func TestLostGroupWaitsForAcceptance(t *testing.T) {
	team := teamGroup()
	remove := byHand(groupOf(team).Remove())
	isLost := childtest.Expect(team, "Ready", loss.Reason, "subvolume group team was deleted", "PVC shop/files")
	withCrashes(t,
		childtest.Create(myfs()),
		childtest.Create(team),
		childtest.Create(claimedVolume(team.ClusterID())),

		remove,
		isLost,
		childtest.AcceptLoss(team),
		ready(team),

		remove,
		isLost,
	)
}

func TestLostDefaultGroupWaitsForAcceptance(t *testing.T) {
	f := myfs()
	play(t,
		childtest.Create(claimedVolume(ns)),
		childtest.Create(f),
		ready(f),

		byHand(fs.Group{FS: "myfs", Name: defaultGroup}.Remove()),
		childtest.Expect(f, "Ready", loss.Reason, "subvolume group csi was deleted", "PVC shop/files"),
		childtest.AcceptLoss(f),
		ready(f),
	)
}
