package contract

import (
	"slices"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// devices covers the signs of a failing disk. Real Ceph runs it on loop devices, which
// have no SMART data, so no case reads a sample.
func (s *suite) devices(t *testing.T) {
	ctx := t.Context()
	devices, err := osd.New(s.c).Devices(ctx)
	succeeds(t, err)
	for _, d := range devices { // a mon's disk may be listed
		if d.ID == "" {
			t.Errorf("device %+v has no ID, want one", d)
		}
	}
	if _, err := osd.New(s.c).SMARTSamples(ctx, "CONTRACT_NONE"); !ceph.NotFound(err) && !ceph.Again(err) {
		t.Errorf("reading the samples of an unknown disk: %v, want ENOENT, or EAGAIN before the mgr has its pool", err)
	}

	metadata, err := osd.New(s.c).MetadataOf(ctx, 0)
	succeeds(t, err)
	if metadata.Created().IsZero() {
		t.Errorf("created_at of osd.0 = %q, want a time", metadata.CreatedAt)
	}

	lastMonth := time.Now().AddDate(0, -1, 0).Truncate(time.Second) // too old for RECENT_CRASH
	succeeds(t, cephtest.PostIOError(ctx, s.c, "osd.79", "block.db", lastMonth))
	crashes, err := status.New(s.c).NewCrashes(ctx)
	succeeds(t, err)
	posted := func(c status.Crash) bool {
		return c.Daemon == "osd.79" && c.IOError && c.IOErrorPath == "/var/lib/ceph/osd/ceph-79/block.db" && c.Time().Equal(lastMonth)
	}
	if !slices.ContainsFunc(crashes, posted) {
		t.Errorf("new crashes = %+v, want the I/O error of osd.79", crashes)
	}
	succeeds(t, status.New(s.c).ArchiveCrashes(ctx, "osd.79"))
}
