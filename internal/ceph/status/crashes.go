package status

import (
	"context"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Crash is a daemon's crash report.
type Crash struct {
	ID string `json:"crash_id"`
	// Daemon is a name such as "osd.3".
	Daemon    string `json:"entity_name"`
	Timestamp string `json:"timestamp"`
	// IOError means that a device has failed an asynchronous request. IOErrorPath is then the file that the
	// OSD had opened, which ends in block, block.db or block.wal.
	IOError     bool   `json:"io_error"`
	IOErrorPath string `json:"io_error_path"`
	// AssertFunc is the signature of the function that has aborted, and AssertCondition is what it expected.
	AssertFunc      string `json:"assert_func"`
	AssertCondition string `json:"assert_condition"`
}

// FromIOError reports whether a device has caused the crash by failing a request. Ceph marks only failed asynchronous
// requests, but a dying disk may first fail a flush, or a read of the database. Those crashes do not name the device.
func (c Crash) FromIOError() bool {
	flushFailed := strings.Contains(c.AssertFunc, "KernelDevice::flush(")
	readFailed := strings.Contains(c.AssertFunc, "BlueFS::_read") && c.AssertCondition == "r == 0"
	return c.IOError || flushFailed || readFailed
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
