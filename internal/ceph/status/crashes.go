package status

import (
	"context"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// ArchiveCrashes archives the new crash reports of one daemon, such as "osd.3", so that they no longer raise
// RECENT_CRASH. `ceph crash ls` still lists them.
func (c Client) ArchiveCrashes(ctx context.Context, daemon string) error {
	type report struct {
		ID     string `json:"crash_id"`
		Daemon string `json:"entity_name"`
	}
	reports, err := ceph.MgrJSON[[]report](ctx, c.c, ceph.Query("crash ls-new"))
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
