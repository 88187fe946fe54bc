package sanitize

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// Foreign wipes the OSDs of cluster fsid whose uuid is a key of osds. It wipes nothing if any OSD of
// that cluster is in use on the host, because the cluster is then still running.
func (h Host) Foreign(ctx context.Context, observed inspect.Result, fsid string, osds map[string]string) error {
	if err := h.checkNotRunning(observed, fsid); err != nil {
		return err
	}
	req := task.Request{FSID: fsid}
	parts := slices.DeleteFunc(findParts(observed, req), func(p part) bool { return osds[p.UUID] != fsid })
	var errs []error
	for _, i := range h.wipeParts(ctx, req, parts, zeroOnce) {
		if i.Outcome == task.Failed {
			errs = append(errs, fmt.Errorf("%s: %s", i.Where, i.Message))
		}
	}
	return errors.Join(errs...)
}

// checkNotRunning fails unless every OSD of a cluster on the host can be opened exclusively.
func (h Host) checkNotRunning(observed inspect.Result, fsid string) error {
	for _, f := range observed.Found {
		// An encrypted volume is held by its mapping, which is listed itself.
		if f.FSID != fsid || f.Encrypted {
			continue
		}
		d, err := openExclusive(h.volumePath(part{Found: f}))
		if err == nil {
			err = d.f.Close()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	return nil
}
