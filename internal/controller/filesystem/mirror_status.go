package filesystem

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	// tokenInfo is the key of status.info that names the token's Secret.
	tokenInfo = "fsMirrorBootstrapPeerSecretName"
	// maxShown limits the directories in the status, and the queries for their schedules.
	maxShown = 256
)

// shownDirectories returns the first maxShown mirrored directories, sorted by path.
func (s *mirrorState) shownDirectories() []string {
	sorted := slices.Sorted(slices.Values(s.directories))
	return sorted[:min(len(sorted), maxShown)]
}

// readProgress sets s.daemons and s.progress, unless the spec disables the status check.
func (s *mirrorState) readProgress(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) error {
	if filesystem.Spec.StatusCheck.Mirror.Disabled {
		return nil
	}

	all, err := ceph.MgrJSON[[]cephv1.FilesystemMirroringInfo](ctx, cluster.Ceph, fs.MirrorDaemons())
	for _, daemon := range all {
		daemon.Filesystems = slices.DeleteFunc(daemon.Filesystems, func(other cephv1.FilesystemsSpec) bool { return other.Name != filesystem.Name })
		if len(daemon.Filesystems) > 0 {
			s.daemons = append(s.daemons, daemon)
		}
	}
	if err != nil {
		return err
	}

	metadataPool, err := s.metadataPool(ctx, cluster)
	if err != nil {
		return err
	}
	s.progress, err = fs.ReadProgress(ctx, cluster.Objects, metadataPool)
	return err
}

// clearMirrorStatus removes everything about mirroring from the status, including its conditions.
func clearMirrorStatus(filesystem *cephv1.CephFilesystem) kit.Plan {
	updated := filesystem.DeepCopy()
	updated.Status.MirroringStatus = nil
	updated.Status.SnapshotScheduleStatus = nil
	delete(updated.Status.Info, tokenInfo)
	return kit.Plan{Status: updated, Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}, {Type: names.ConditionMirroringHealthy}}}
}

// planMirrorStatus reports the progress. The timestamps change only together with the rest of their part
// of the status, so an idle filesystem causes no writes.
func (s *mirrorState) planMirrorStatus(filesystem *cephv1.CephFilesystem) kit.Plan {
	updated := filesystem.DeepCopy()
	check := filesystem.Spec.StatusCheck.Mirror
	status := &updated.Status
	status.Info = mergeMaps(map[string]string{tokenInfo: tokenSecret(filesystem).Name}, status.Info)

	plan := kit.Plan{Status: updated, Next: max(check.EffectiveInterval(time.Minute), time.Second)}
	plan.Conditions = []kit.Condition{s.healthCondition(check.Disabled)}
	if check.Disabled {
		status.MirroringStatus = nil
		status.SnapshotScheduleStatus = nil
		return plan
	}

	now := s.now.UTC().Format(time.RFC3339)
	status.MirroringStatus = s.mirroringStatus(status.MirroringStatus, now)
	status.SnapshotScheduleStatus = s.snapshotScheduleStatus(status.SnapshotScheduleStatus, now)
	plan.Wait = s.syncBlocker()
	return plan
}

// mirroringStatus returns status.mirroringStatus. If nothing has changed, it returns old, with its timestamps.
func (s *mirrorState) mirroringStatus(old *cephv1.FilesystemMirroringInfoSpec, now string) *cephv1.FilesystemMirroringInfoSpec {
	directories := s.directoryStatus()
	equal := equality.Semantic.DeepEqual
	if old != nil && equal(old.FilesystemMirroringAllInfo, s.daemons) && equal(old.Directories, directories) {
		return old
	}
	return &cephv1.FilesystemMirroringInfoSpec{FilesystemMirroringAllInfo: s.daemons, Directories: directories, LastChecked: now, LastChanged: now}
}

// snapshotScheduleStatus returns status.snapshotScheduleStatus. If nothing has changed, it returns old, with its timestamps.
func (s *mirrorState) snapshotScheduleStatus(old *cephv1.FilesystemSnapshotScheduleStatusSpec, now string) *cephv1.FilesystemSnapshotScheduleStatusSpec {
	schedules := s.scheduleStatus()
	if old != nil && equality.Semantic.DeepEqual(old.SnapshotSchedules, schedules) {
		return old
	}
	return &cephv1.FilesystemSnapshotScheduleStatusSpec{SnapshotSchedules: schedules, LastChecked: now, LastChanged: now}
}

// syncBlocker returns why snapshots do not reach the peers, or nil.
func (s *mirrorState) syncBlocker() *kit.Wait {
	if len(s.fs.Peers()) == 0 {
		return nil // the filesystem only receives snapshots
	}
	if len(s.directories) == 0 {
		return child.Blocked(ReasonNoDirectories, "spec.mirroring.directories is empty, so nothing is sent to the peer",
			advice.Do("add the directories to mirror; they then overwrite the peer's, so first save what it has in them"))
	}
	if len(s.daemons) == 0 {
		return child.Blocked(ReasonNoMirrorDaemon, "no mirror daemon serves the filesystem",
			advice.Do("create a CephFilesystemMirror; if there is one, fix what it reports"))
	}
	if failed := s.failedDirectories(); len(failed) > 0 {
		return child.Blocked(ReasonSyncFailed, "cannot mirror "+kit.Few(failed), advice.Do("check that the directories exist, and the log of Deployment "+mirrorApp))
	}
	return nil
}

// failedDirectories returns "directory: cause" for each directory and peer whose sync has failed, sorted.
func (s *mirrorState) failedDirectories() []string {
	var failed []string
	for peer := range s.fs.Peers() {
		for _, dir := range s.directories {
			progress := s.progress[peer][dir]
			if progress.State == "failed" {
				failed = append(failed, strings.TrimSuffix(dir+": "+progress.Failure, ": "))
			}
		}
	}
	slices.Sort(failed)
	return failed
}

// directoryStatus returns one entry for each shown directory and peer.
func (s *mirrorState) directoryStatus() []cephv1.MirroredDirectoryStatus {
	peers := slices.Sorted(maps.Keys(s.fs.Peers()))
	var entries []cephv1.MirroredDirectoryStatus
	for _, dir := range s.shownDirectories() {
		for _, peer := range peers {
			progress := s.progress[peer][dir]
			state := progress.State
			if state == "" || len(s.daemons) == 0 {
				state = "unknown" // without a daemon, the stored progress may be outdated
			}
			entries = append(entries, cephv1.MirroredDirectoryStatus{
				Path:               dir,
				Peer:               peer,
				State:              state,
				LastSyncedSnapshot: progress.LastSynced.Name,
				LagSeconds:         s.lagSeconds(dir, progress.LastSynced.Name),
			})
		}
	}
	return entries
}

// lagSeconds returns how much older the last synced snapshot of dir is than its latest scheduled one. It is
// nil if either time is unknown.
func (s *mirrorState) lagSeconds(dir, syncedSnapshot string) *int64 {
	synced, err := time.Parse(fs.ScheduledName, syncedSnapshot)
	if err != nil {
		return nil // only the name of a scheduled snapshot has its time
	}
	var lag *int64
	for _, schedule := range s.schedules {
		if schedule.Path != dir {
			continue
		}
		latest, err := time.Parse(fs.ScheduleTime, schedule.Last)
		if err != nil {
			continue // the schedule has not taken a snapshot yet
		}
		behind := latest.Unix() - synced.Unix()
		lag = new(max(ptr.Deref(lag, 0), behind))
	}
	return lag
}

// scheduleStatus returns Ceph's snapshot schedules in the format of the status.
func (s *mirrorState) scheduleStatus() []cephv1.FilesystemSnapshotSchedulesSpec {
	var entries []cephv1.FilesystemSnapshotSchedulesSpec
	for _, schedule := range s.schedules {
		entries = append(entries, cephv1.FilesystemSnapshotSchedulesSpec{
			Fs:       schedule.FS,
			Path:     schedule.Path,
			RelPath:  schedule.Path,
			Schedule: schedule.Interval,
			Retention: &cephv1.FilesystemSnapshotScheduleStatusRetention{
				Start:        schedule.Start,
				Created:      schedule.Created,
				First:        schedule.First,
				Last:         schedule.Last,
				LastPruned:   schedule.LastPruned,
				CreatedCount: schedule.CreatedCount,
				PrunedCount:  schedule.PrunedCount,
				Active:       schedule.Active,
			},
		})
	}
	return entries
}
