package filesystem

import (
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
)

// outage returns why applications cannot use the filesystem, or nil. A rank that a daemon is taking over is work in progress.
func (s *state) outage(filesystem *cephv1.CephFilesystem) *kit.Wait {
	mdsMap := s.fs.MDSMap
	vacant := slices.IndexFunc(mdsMap.In, func(rank int) bool {
		holder, _ := mdsMap.Rank(rank)
		return !holder.Up()
	})

	// The order matters: a damaged rank is also vacant, and the filesystem may have been taken offline for its repair.
	switch {
	case len(mdsMap.Damaged) > 0:
		return damagedRank(filesystem, mdsMap.Damaged[0])
	case mdsMap.Offline():
		return takenOffline(filesystem, mdsMap)
	case vacant >= 0:
		return s.Service(s.IDs...).Outage(s.now, ReasonMDSNotReady, fmt.Sprintf("no MDS serves rank %d", mdsMap.In[vacant]))
	}
	return nil
}

// damagedRank reports a rank whose metadata an MDS could not read. No MDS takes it until someone declares it repaired.
func damagedRank(filesystem *cephv1.CephFilesystem, rank int) *kit.Wait {
	// The MDS's own log buries the error under a dump of recent events, and goes with its pod.
	remedy := advice.Do("find in the cluster log what the MDS could not read").
		Plugin(filesystem.Namespace, "ceph log last 10000 error cluster").
		Then("only once that object is back or its OSDs are up again, let an MDS try again; this repairs nothing").
		Plugin(filesystem.Namespace, "ceph mds repaired %s:%d", filesystem.Name, rank).
		Guide("operations/troubleshooting.md#a-filesystem-is-damaged")

	return &kit.Wait{
		Reason: ReasonMDSNotReady, Severity: cephv1.Outage, For: pollBlocked,
		Message: fmt.Sprintf("rank %d is damaged, so no MDS serves its files", rank), Remedy: remedy,
	}
}

// takenOffline reports a filesystem that someone has failed or set down.
func takenOffline(filesystem *cephv1.CephFilesystem, mdsMap fs.MDSMap) *kit.Wait {
	undo := advice.Text("joinable true")
	if mdsMap.MaxMDS == 0 {
		undo = "down false"
	}
	remedy := advice.Do("if it is safe now, bring it back").Plugin(filesystem.Namespace, "ceph fs set %s %s", filesystem.Name, undo)

	return &kit.Wait{
		Reason: ReasonOffline, Severity: cephv1.Outage, For: pollBlocked,
		Message: "filesystem " + filesystem.Name + " was taken offline in Ceph", Remedy: remedy,
	}
}
