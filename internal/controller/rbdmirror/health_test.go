package rbdmirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
)

// pairedSites returns the state of one site that has an image, whose copy has the given report. Both sites take a
// snapshot every five minutes.
func pairedSites(now time.Time, primaryHere bool, copyReport string) state {
	local := images.Report{State: images.Stopped, Description: primaryReport, Time: now}
	remote := images.Report{State: images.Replaying, Description: "replaying, " + copyReport, Time: now}
	if !primaryHere {
		local, remote = remote, local
	}
	site := func(id string, own, peer images.Report) images.Mirroring {
		image := images.MirroredImage{ID: id, GlobalID: "g", Enabled: true, BySnapshots: true, Reports: map[string]images.Report{"": own, "peer": peer}}
		return images.Mirroring{Mode: images.ModeImage, Images: []images.MirroredImage{image}}
	}

	s := state{Now: now, Services: map[int]rbd.PoolService{0: {Leader: true}}, ImageNames: map[string]string{"here": "vol"},
		At:        poolP,
		Pool:      &cephv1.CephBlockPool{Namespace: "rook-ceph"},
		Schedules: every("5m", rbd.Level{WholePool: true})}
	s.Local.PoolMirroring.Peers = []images.Peer{{Direction: images.BothWays, MirrorUUID: "peer"}}
	s.Local.Mirroring = site("here", local, remote)
	s.Remote = &side{Mirroring: site("there", remote, local), Schedules: s.Schedules, ImageNames: map[string]string{"there": "vol"}}
	return s
}

// every returns one snapshot schedule at a level.
func every(interval string, level rbd.Level) map[rbd.Level][]rbd.Schedule {
	return map[rbd.Level][]rbd.Schedule{level: {{Interval: interval}}}
}

func TestCopiesAreJudgedByAge(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)

	// snapshots returns a report with the ages of the last copied snapshot and of the primary's newest one.
	snapshots := func(copied, newest time.Duration) string {
		return fmt.Sprintf(`{"local_snapshot_timestamp":%d,"remote_snapshot_timestamp":%d}`, now.Add(-copied).Unix(), now.Add(-newest).Unix())
	}
	recent := snapshots(time.Minute, time.Minute)
	hourOld := snapshots(time.Hour, time.Hour)

	journal := func(s *state) {
		s.Schedules = nil
		s.Local.Mirroring.Images[0].BySnapshots = false
	}

	const (
		waiting   = `{"replay_state":"syncing","syncing_percent":0,"bytes_per_second":0.0}`
		advancing = `{"replay_state":"syncing","syncing_percent":37,"bytes_per_second":1e6}`
	)

	const primaryAtThisSite, primaryAtPeer = true, false

	// anotherImage adds a second image, "other", with its own report.
	anotherImage := func(primaryHere bool, report string) func(*state) {
		return func(s *state) {
			image := pairedSites(now, primaryHere, report).Local.Mirroring.Images[0]
			image.ID = "other"
			s.Local.Mirroring.Images = append(s.Local.Mirroring.Images, image)
		}
	}

	for name, c := range map[string]struct {
		primaryHere bool
		report      string
		change      func(*state)

		// reason and message are those expected of MirroringHealthy.
		reason, message string
		// unsynced expects one image without a complete copy, and that the recovery point of an earlier poll is dropped.
		unsynced bool
	}{
		"a recent copy at the peer": {primaryHere: true, report: recent, reason: copies.ReasonCurrent},
		"a recent copy here":        {report: recent, reason: copies.ReasonCurrent},

		"the primary here has no schedule": {
			primaryHere: true, report: recent, change: func(s *state) { s.Schedules = nil },
			reason: copies.ReasonNoSchedule, message: "this site has no snapshot schedule for: vol",
		},
		"the primary at the peer has no schedule": {
			report: recent, change: func(s *state) { s.Remote.Schedules = nil },
			reason: copies.ReasonNoSchedule, message: "the peer has no snapshot schedule for: vol",
		},
		"only the primary's image has a schedule": {
			report: hourOld,
			change: func(s *state) { s.Remote.Schedules = every("1h", rbd.Level{ImageID: "there"}) },
			reason: copies.ReasonCurrent,
		},
		"an image's schedule replaces the pool's": {
			primaryHere: true, report: hourOld,
			change: func(s *state) { s.Schedules[rbd.Level{ImageID: "here"}] = []rbd.Schedule{{Interval: "1d"}} },
			reason: copies.ReasonCurrent,
		},
		"another namespace's schedule does not count": {
			primaryHere: true, report: recent, change: func(s *state) { s.Schedules = every("5m", rbd.Level{Namespace: "other"}) },
			reason: copies.ReasonNoSchedule,
		},
		"no schedule is known while the peer is unreachable": {
			report: recent,
			change: func(s *state) {
				s.Remote = nil
				s.Schedules = nil
			},
			reason: copies.ReasonNotChecked,
		},

		"no snapshots are taken": {
			report: hourOld, reason: copies.ReasonBehind,
			message: "at the peer, take a snapshot of each, beginning with: kubectl castellan -n rook-ceph rbd mirror image snapshot p/vol",
		},
		"snapshots are not copied": {
			primaryHere: true, report: snapshots(time.Hour, time.Minute),
			reason: copies.ReasonBehind, message: "vol (of 2027-01-15T07:00:00Z) (remedy: check the link, and the log of Deployment rook-ceph-rbd-mirror-a at the peer",
		},

		"no snapshot followed the pairing": {
			primaryHere: true, report: `{"remote_snapshot_timestamp":1,"replay_state":"idle"}`,
			reason: copies.ReasonNeverCopied, unsynced: true,
			message: "at this site, take a snapshot of each, beginning with: kubectl castellan -n rook-ceph rbd mirror image snapshot",
		},
		"a first copy advances": {
			report: advancing,
			reason: copies.ReasonInitialSync, message: "vol (37%)", unsynced: true,
		},
		"a first copy hangs": {
			report: `{"replay_state":"syncing","syncing_percent":37,"bytes_per_second":0.0}`,
			reason: copies.ReasonNeverCopied, message: "not advancing", unsynced: true,
		},
		"a first copy waits for another": {
			report: waiting, change: anotherImage(primaryAtPeer, advancing),
			reason: copies.ReasonInitialSync, message: "other (37%), vol (0%)",
		},
		"a first copy hangs while the other site makes one": {
			report: waiting, change: anotherImage(primaryAtThisSite, advancing),
			reason: copies.ReasonNeverCopied, message: "at this site is not advancing: vol",
		},
		"a first copy hangs while other images are updated": {
			report: waiting,
			change: anotherImage(primaryAtPeer, fmt.Sprintf(`{"replay_state":"syncing","bytes_per_second":1e6,"local_snapshot_timestamp":%d}`, now.Unix())),
			reason: copies.ReasonNeverCopied, message: "not advancing: vol",
		},
		"a resync has deleted the copy here": {
			report: recent, change: func(s *state) { s.Local.Mirroring.Images = nil },
			reason: copies.ReasonNeverCopied, message: "this site has no copy of: vol", unsynced: true,
		},
		"a resync has deleted the copy at the peer": {
			primaryHere: true, report: recent, change: func(s *state) { s.Remote.Mirroring.Images = nil },
			reason: copies.ReasonNeverCopied, message: "the peer has no copy of: vol", unsynced: true,
		},
		"the peer still has the copy of a deleted image": {
			primaryHere: true, report: recent, change: func(s *state) { s.Local.Mirroring.Images = nil },
			reason: copies.ReasonCurrent,
		},

		"a journal is replayed": {
			primaryHere: true, report: `{"entries_behind_primary":500,"entries_per_second":100.0}`, change: journal, reason: copies.ReasonCurrent,
		},
		"a journal is not replayed": {
			primaryHere: true, report: `{"entries_behind_primary":1,"entries_per_second":0.0}`, change: journal, reason: copies.ReasonBehind,
		},

		"both sites are primary": {
			primaryHere: true, report: recent,
			change: func(s *state) {
				reports := s.Local.Mirroring.Images[0].Reports
				reports["peer"] = reports[""]
			},
			reason: ReasonSplitBrain, message: "a resync here erases this site's copy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := pairedSites(now, c.primaryHere, c.report)
			if c.change != nil {
				c.change(&s)
			}

			status, got := s.health(cephv1.MirroringStatusSpec{LastSyncedSnapshot: "earlier"})
			if got.Reason != c.reason || !strings.Contains(got.Message, c.message) {
				t.Errorf("MirroringHealthy is %s: %s; want %s with %q", got.Reason, got.Message, c.reason, c.message)
			}
			if c.unsynced && (status.UnsyncedImages != 1 || status.LastSyncedSnapshot != "") {
				t.Errorf("%d images are unsynced and the recovery point is %q, want 1 and none", status.UnsyncedImages, status.LastSyncedSnapshot)
			}
		})
	}
}

func TestPeerIsReadOnceForAllImages(t *testing.T) {
	commandsOfAPoll := func(imageCount int) int {
		f := newFixture(t)
		for i := range imageCount {
			west(f).PutImage(cephtest.Image{Pool: "p", Name: fmt.Sprint("vol", i), Mirrored: true})
		}
		f.Play(t,
			pair(),
			ct.ReconcileFor(30),
			ct.Verify(pool(""), func(p *cephv1.CephBlockPool) error {
				if got := p.Status.MirroringStatus.UnsyncedImages; got != imageCount {
					return fmt.Errorf("%d images are unsynced, want the peer's %d", got, imageCount)
				}
				return nil
			}),
		)

		west(f).Reset()
		if err := ct.Steady().Do(t.Context(), f.World); err != nil {
			t.Fatal(err)
		}
		return len(west(f).Commands())
	}

	if few, many := commandsOfAPoll(1), commandsOfAPoll(20); few != many || few == 0 {
		t.Errorf("the peer got %d calls for 1 image and %d for 20, want the same positive number", few, many)
	}
}
