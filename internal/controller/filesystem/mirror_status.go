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
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	// tokenInfo is the key of status.info that names the token's Secret.
	tokenInfo = "fsMirrorBootstrapPeerSecretName"
	// maxShown limits the directories in the status, and the queries for their schedules.
	maxShown = 256
)

func (s *mirrorState) shownDirectories() []string {
	return slices.Sorted(slices.Values(s.directories))[:min(len(s.directories), maxShown)]
}

func (s *mirrorState) readProgress(ctx context.Context, f *cephv1.CephFilesystem, cluster access.Cluster) error {
	if f.Spec.StatusCheck.Mirror.Disabled {
		return nil
	}
	all, err := ceph.MgrJSON[[]cephv1.FilesystemMirroringInfo](ctx, cluster.Ceph, fs.MirrorDaemons())
	for _, d := range all {
		if d.Filesystems = slices.DeleteFunc(d.Filesystems, func(other cephv1.FilesystemsSpec) bool { return other.Name != f.Name }); len(d.Filesystems) > 0 {
			s.daemons = append(s.daemons, d)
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

func clearMirrorStatus(f *cephv1.CephFilesystem) kit.Plan {
	updated := f.DeepCopy()
	updated.Status.MirroringStatus, updated.Status.SnapshotScheduleStatus = nil, nil
	delete(updated.Status.Info, tokenInfo)
	return kit.Plan{Status: updated, Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}}}
}

// planMirrorStatus reports the progress. The times move only when something else does, so an idle
// filesystem causes no writes.
func (s *mirrorState) planMirrorStatus(f *cephv1.CephFilesystem) kit.Plan {
	updated, check := f.DeepCopy(), f.Spec.StatusCheck.Mirror
	status := &updated.Status
	status.Info = mergeMaps(map[string]string{tokenInfo: tokenSecret(f).Name}, status.Info)
	p := kit.Plan{Status: updated, Next: max(check.EffectiveInterval(time.Minute), time.Second)}
	if check.Disabled {
		status.MirroringStatus, status.SnapshotScheduleStatus = nil, nil
		return p
	}
	now, directories, schedules := s.now.UTC().Format(time.RFC3339), s.directoryStatus(), s.scheduleStatus()
	same := equality.Semantic.DeepEqual
	if old := status.MirroringStatus; old == nil || !same(old.FilesystemMirroringAllInfo, s.daemons) || !same(old.Directories, directories) {
		status.MirroringStatus = &cephv1.FilesystemMirroringInfoSpec{
			FilesystemMirroringAllInfo: s.daemons, Directories: directories, LastChecked: now, LastChanged: now,
		}
	}
	if old := status.SnapshotScheduleStatus; old == nil || !same(old.SnapshotSchedules, schedules) {
		status.SnapshotScheduleStatus = &cephv1.FilesystemSnapshotScheduleStatusSpec{SnapshotSchedules: schedules, LastChecked: now, LastChanged: now}
	}
	p.Wait = s.notSyncing()
	return p
}

// notSyncing returns why snapshots do not reach the peers, or nil. A filesystem without peers only receives.
func (s *mirrorState) notSyncing() *kit.Wait {
	var failed []string
	for uuid := range peersOf(s.fs) {
		for _, dir := range s.directories {
			if p := s.progress[uuid][dir]; p.State == "failed" {
				failed = append(failed, strings.TrimSuffix(dir+": "+p.Failure, ": "))
			}
		}
	}
	switch slices.Sort(failed); {
	case len(peersOf(s.fs)) == 0:
	case len(s.directories) == 0:
		return child.Blocked(ReasonNoDirectories, "spec.mirroring.directories is empty, so nothing is sent to the peer", "add the directories to mirror")
	case len(s.daemons) == 0:
		return child.Blocked(ReasonNoMirrorDaemon, "no mirror daemon serves the filesystem", "create a CephFilesystemMirror, or see its status")
	case len(failed) > 0:
		return child.Blocked(ReasonSyncFailed, "cannot mirror "+kit.Few(failed), "check that the directories exist, and the log of Deployment "+mirrorApp)
	}
	return nil
}

func (s *mirrorState) directoryStatus() (all []cephv1.MirroredDirectoryStatus) {
	for _, dir := range s.shownDirectories() {
		for _, uuid := range slices.Sorted(maps.Keys(peersOf(s.fs))) {
			p := s.progress[uuid][dir]
			if p.State == "" || len(s.daemons) == 0 {
				p.State = "unknown"
			}
			all = append(all, cephv1.MirroredDirectoryStatus{
				Path: dir, Peer: uuid, State: p.State, LastSyncedSnapshot: p.LastSynced.Name, LagSeconds: s.lag(dir, p.LastSynced.Name),
			})
		}
	}
	return all
}

// lag returns the seconds between a scheduled snapshot and the latest one of its directory, or nil.
func (s *mirrorState) lag(dir, snapshot string) (seconds *int64) {
	synced, err := time.Parse(fs.ScheduledName, snapshot)
	if err != nil {
		return nil
	}
	for _, schedule := range s.schedules {
		if last, err := time.Parse(fs.ScheduleTime, schedule.Last); err == nil && schedule.Path == dir {
			seconds = new(max(ptr.Deref(seconds, 0), last.Unix()-synced.Unix()))
		}
	}
	return seconds
}

func (s *mirrorState) scheduleStatus() (all []cephv1.FilesystemSnapshotSchedulesSpec) {
	for _, h := range s.schedules {
		all = append(all, cephv1.FilesystemSnapshotSchedulesSpec{
			Fs: h.FS, Path: h.Path, RelPath: h.Path, Schedule: h.Interval,
			Retention: &cephv1.FilesystemSnapshotScheduleStatusRetention{
				Start: h.Start, Created: h.Created, First: h.First, Last: h.Last, LastPruned: h.LastPruned,
				CreatedCount: h.CreatedCount, PrunedCount: h.PrunedCount, Active: h.Active,
			},
		})
	}
	return all
}
