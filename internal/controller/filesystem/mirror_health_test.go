package filesystem

import (
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestDirectoriesAreJudgedByAge(t *testing.T) {
	now := kittest.Epoch()

	// hourly returns an hourly schedule that took its last snapshot lastAgo.
	hourly := func(lastAgo time.Duration) []fs.ScheduleStatus {
		return []fs.ScheduleStatus{{Interval: "1h", Last: now.Add(-lastAgo).Format(fs.ScheduleTime)}}
	}

	// scheduled and manual return the progress after the copy of a snapshot. Only a scheduled snapshot has its time in its
	// name.
	scheduled := func(ago time.Duration) fs.DirectoryProgress {
		return fs.DirectoryProgress{State: "idle", LastSynced: fs.SyncedSnapshot{Name: now.Add(-ago).Format(fs.ScheduledName), Seen: now}}
	}
	manual := func(ago time.Duration) fs.DirectoryProgress {
		return fs.DirectoryProgress{State: "idle", LastSynced: fs.SyncedSnapshot{Name: "before-upgrade", Seen: now.Add(-ago)}}
	}
	const day = 24 * time.Hour

	for name, c := range map[string]struct {
		progress  fs.DirectoryProgress
		schedules []fs.ScheduleStatus

		// reason is that of the expected problem, or "" for none. hint is a part of its remedy.
		reason, hint string
	}{
		"a recent copy":            {progress: scheduled(time.Hour), schedules: hourly(0)},
		"a recent manual snapshot": {progress: manual(time.Hour), schedules: hourly(0)},
		"an old manual snapshot":   {progress: manual(day), schedules: hourly(0), reason: copies.ReasonBehind},
		"the shortest schedule counts": {
			progress: scheduled(day), schedules: append(hourly(0), fs.ScheduleStatus{Interval: "1w"}), reason: copies.ReasonBehind,
		},
		"idle while nothing is copied": {progress: scheduled(day), schedules: hourly(0), reason: copies.ReasonBehind, hint: "overwrites the peer's"},
		"no snapshots are taken":       {progress: scheduled(day), schedules: hourly(day), reason: copies.ReasonBehind, hint: "ceph mgr fail"},
		"no schedule":                  {progress: scheduled(0), reason: copies.ReasonNoSchedule, hint: "snapshotSchedules"},
		"a first copy":                 {progress: fs.DirectoryProgress{State: "syncing"}, schedules: hourly(0), reason: copies.ReasonInitialSync},
		"never copied":                 {progress: fs.DirectoryProgress{State: "idle"}, schedules: hourly(0), reason: copies.ReasonNeverCopied, hint: "log"},
		"no snapshot yet": {
			schedules: []fs.ScheduleStatus{{Interval: "1d"}}, reason: copies.ReasonNeverCopied, hint: "take a snapshot now",
		},
	} {
		var got copies.Problem
		if p := (&mirrorState{now: now}).directoryProblem("/a", fs.Peer{}, c.progress, c.schedules); p != nil {
			got = *p
		}
		if got.Reason != c.reason || !strings.Contains(got.Remedy.String(), c.hint) {
			t.Errorf("%s: got %q with the remedy %q, want %q with %q", name, got.Reason, got.Remedy.String(), c.reason, c.hint)
		}
	}
}

// copied makes the daemon report that peer b has a snapshot of /a that was taken some time ago.
func copied(ago time.Duration) kittest.Act {
	name := kittest.Epoch().Add(-ago).Format(fs.ScheduledName)
	return putObject(fs.ProgressObject("myfs-metadata"), `{"uuid-b":{"/a":{"state":"idle","last_synced_snap":{"name":"`+name+`"}}}}`)
}

// A copy that is too old shows in MirroringHealthy alone: MirroringReady and Ready stay true.
func TestOldCopyLeavesTheFilesystemReady(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h"))
	healthIs := func(reason string, words ...string) kittest.Act {
		return childtest.Expect(cephFS, names.ConditionMirroringHealthy, reason, words...)
	}

	play(t,
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(cephFS),
		daemonRuns(),
		healthIs(ReasonNoPeer, "/a"),

		childtest.Edit(cephFS, mirrors("/a", "1h", "24h", "b")),
		copied(0),
		healthIs(copies.ReasonCurrent),

		copied(3*time.Hour),
		healthIs(copies.ReasonBehind, "backup@b", "/a"),
		mirroringIs(kit.ReasonSucceeded),
		ready(cephFS),
		childtest.Steady(),

		childtest.Edit(cephFS, func(f *filesystem) { f.Spec.StatusCheck.Mirror.Disabled = true }),
		healthIs(copies.ReasonNotChecked),
	)
}

// The peer is what a user relies on when deleting the primary's files, so it goes only once it has them.
func TestPeerOfADeletedFilesystemStaysUntilItHasTheFiles(t *testing.T) {
	cephFS := myfs(mirrors("/a", "1h", "24h", "b"))
	for name, release := range map[string]kittest.Act{
		"caught up": copied(-time.Minute),
		"forced":    childtest.Edit(cephFS, func(f *filesystem) { f.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"} }),
	} {
		t.Run(name, func(t *testing.T) {
			play(t,
				childtest.Create(secretOf("b", token("b", reachableMon(t)))),
				childtest.Create(cephFS),
				daemonRuns(),
				write("/a/file"),
				copied(30*time.Minute), // this is within its schedule
				childtest.Delete(cephFS),
				deletionBlocked(cephFS, "mirroring peer", "first remove the peer", "or the other site loses their data too"),

				childtest.Edit(cephFS, unmirror),
				mirroringIs(ReasonNotCopied),
				mirrorHas("peers=[backup@b]", "dirs=[/a]"),

				release,
				mirrorHas("peers=[]"),
				deletionBlocked(cephFS, "file /a"),
			)
		})
	}
}

// Purging the subvolumes would delete their snapshots at the peer too.
func TestMirroredGroupIsNotPurged(t *testing.T) {
	cephFS := myfs(mirrors("/volumes/tenant/v", "1h", "24h", "b"))
	tenantGroup := tenant(func(g *group) { g.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"} })
	play(t,
		childtest.Create(secretOf("b", token("b", reachableMon(t)))),
		childtest.Create(cephFS),
		childtest.Create(tenantGroup),
		write("/volumes/tenant/v/.snap/s/data"),
		childtest.Delete(tenantGroup),
		deletionBlocked(tenantGroup, "mirrored directory /volumes/tenant/v"),
		sent("fs subvolume snapshot rm", 0),

		childtest.Edit(cephFS, mirrors("/a", "1h", "24h", "b")),
		childtest.Gone(tenantGroup),
	)
}
