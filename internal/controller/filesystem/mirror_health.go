package filesystem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// checkDaemon is the remedy for a copy that does not advance. It warns against simply renewing a revoked token, because a
// peer revokes its token on purpose when it takes over from this site.
var checkDaemon = advice.Do("read the log of Deployment " + mirrorApp).
	Then("if the peer has revoked its token, first make sure that it has not taken over, " +
		"because mirroring overwrites the peer's directories with this site's").Guide("guides/file-mirroring.md#what-can-go-wrong")

// healthCondition returns MirroringHealthy, which judges the copy of each directory at each peer.
func (s *mirrorState) healthCondition(checkDisabled bool) kit.Condition {
	peers := s.fs.Peers()
	switch {
	case len(peers) == 0 && len(s.directories) == 0:
		// The filesystem only receives, and only the sender knows the age of the copies. The condition is removed.
		return kit.Condition{Type: names.ConditionMirroringHealthy}
	case checkDisabled:
		return copies.CheckDisabled()
	case cmp.Or(s.syncBlocker(), s.planSchedules().Wait) != nil, len(peers) == 0 && len(s.declared) > 0:
		// Nothing can be sent, a schedule of the spec is inactive, or the declared peer has not been added yet. MirroringReady says why.
		return copies.NotChecked(kit.SeeCondition(names.ConditionMirroringReady))
	}

	schedules := map[string][]fs.ScheduleStatus{}
	for _, schedule := range s.schedules {
		if schedule.Active {
			schedules[schedule.Path] = append(schedules[schedule.Path], schedule)
		}
	}

	var problems []copies.Problem
	for _, dir := range slices.Sorted(slices.Values(s.directories)) {
		if len(peers) == 0 {
			problems = append(problems, copies.Problem{
				Reason: ReasonNoPeer, Name: dir, Message: "no peer receives",
				Remedy: advice.Do("if this site only receives, remove them").
					Then("otherwise save what the peer has in them, which mirroring overwrites, and list its token in spec.mirroring.peers.secretNames"),
			})
		}
		for _, uuid := range slices.Sorted(maps.Keys(peers)) {
			if problem := s.directoryProblem(dir, peers[uuid], s.progress[uuid][dir], schedules[dir]); problem != nil {
				problems = append(problems, *problem)
			}
		}
	}
	return copies.Condition(problems, fmt.Sprintf("%d directories are mirrored", len(s.directories)))
}

// directoryProblem returns why a peer does not protect a directory, or nil. schedules are the directory's active ones.
func (s *mirrorState) directoryProblem(dir string, peer fs.Peer, progress fs.DirectoryProgress, schedules []fs.ScheduleStatus) *copies.Problem {
	// The age of the copy is judged against the shortest interval among the schedules.
	replica := copies.Copy{AsOf: progress.LastSynced.Time(), Advancing: progress.State == "syncing"}
	var newestSnapshot time.Time
	for _, schedule := range schedules {
		if replica.Interval == 0 || schedule.Period() < replica.Interval {
			replica.Interval = schedule.Period()
		}
		if taken, err := time.Parse(fs.ScheduleTime, schedule.Last); err == nil && taken.After(newestSnapshot) {
			newestSnapshot = taken
		}
	}

	// If a copy of the newest snapshot would be too old as well, the fault is the schedule's and not the daemon's.
	scheduleWorks := copies.Copy{Interval: replica.Interval, AsOf: newestSnapshot}.Judge(s.now) == copies.ReasonCurrent

	// Each message is followed by the names of the directories that have the problem, so some end in "for" or "of".
	problem := &copies.Problem{Name: dir, Reason: replica.Judge(s.now), Remedy: checkDaemon}
	switch {
	case problem.Reason == copies.ReasonCurrent:
		return nil

	case problem.Reason == copies.ReasonNoSchedule:
		problem.Message = "later writes are never copied, because there is no snapshot schedule for"
		problem.Remedy = advice.Do("add each path to spec.mirroring.snapshotSchedules; the snapshots of a parent directory are not mirrored")

	case problem.Reason == copies.ReasonInitialSync:
		problem.Message = "not protected until the first copy at peer " + peer.String() + " is complete"
		problem.Remedy = nil

	case problem.Reason == copies.ReasonNeverCopied && newestSnapshot.IsZero():
		problem.Message = "nothing is copied before the first snapshot of"
		problem.Remedy = advice.Do("wait for the schedule, or take a snapshot now by creating a directory in .snap of each")

	case problem.Reason == copies.ReasonNeverCopied:
		problem.Message = "the mirror daemon reports no complete copy at peer " + peer.String() + " of"

	default: // copies.ReasonBehind
		problem.Message = "the copy at peer " + peer.String() + " is older than its schedule promises"
		problem.Name += " (of " + replica.AsOf.UTC().Format(time.RFC3339) + ")"
		if !scheduleWorks {
			problem.Remedy = advice.Do("the schedule takes no snapshots; restart it").Plugin(s.namespace, "ceph mgr fail")
		}
	}
	return problem
}
