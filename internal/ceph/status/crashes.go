package status

import (
	"context"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Crash is a daemon's crash report.
type Crash struct {
	ID string `json:"crash_id"`
	// Daemon is a name such as "osd.3".
	Daemon    string `json:"entity_name"`
	Timestamp string `json:"timestamp"`
	// IOError means that a device has failed a request. IOErrorPath is then the file that the OSD had
	// opened, which ends in block, block.db or block.wal.
	IOError     bool   `json:"io_error"`
	IOErrorPath string `json:"io_error_path"`
}

// Time returns when the daemon crashed. It is zero for the format that Ceph used before release 15.
func (c Crash) Time() time.Time {
	at, _ := time.Parse(time.RFC3339, c.Timestamp)
	return at
}

// NewCrashes reads the crash reports that are not archived.
func (c Client) NewCrashes(ctx context.Context) ([]Crash, error) {
	return ceph.MgrJSON[[]Crash](ctx, c.c, ceph.Query("crash ls-new"))
}

// ArchiveCrashes archives the new crash reports of one daemon, such as "osd.3", so that they no longer raise
// RECENT_CRASH. `ceph crash ls` still lists them.
func (c Client) ArchiveCrashes(ctx context.Context, daemon string) error {
	reports, err := c.NewCrashes(ctx)
	if err != nil {
		return err
	}
	for _, r := range reports {
		if r.Daemon != daemon {
			continue
		}
		if err := archiveCrash(r.ID).Do(ctx, c.c); err != nil {
			return err
		}
	}
	return nil
}

func archiveCrash(id string) ceph.Change {
	return ceph.Change{What: "archiving crash report " + id, To: ceph.ToMgr, Command: ceph.Cmd("crash archive", "id", id)}
}
