package sanitize

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// Foreign wipes OSDs of another cluster, for spec.cleanupPolicy.wipeDevicesFromOtherClusters. observed is a scan of the
// host, and fsid identifies the other cluster. clusterByUUID maps the uuid of each OSD that may be wiped to the fsid of
// its cluster; entries for further clusters are ignored.
//
// Nothing is wiped if any OSD of the other cluster is in use on the host, because that cluster is then still running.
func (h Host) Foreign(ctx context.Context, observed inspect.Result, fsid string, clusterByUUID map[string]string) error {
	if err := h.checkNotRunning(observed, fsid); err != nil {
		return err
	}

	// findParts returns all OSDs of that cluster, including those on disks that the spec does not select.
	// Only the OSDs in clusterByUUID may be wiped.
	req := task.Request{FSID: fsid}
	parts := slices.DeleteFunc(findParts(observed, req), func(p part) bool { return clusterByUUID[p.UUID] != fsid })

	var errs []error
	for _, item := range h.wipeParts(ctx, req, parts, zeroOnce) {
		if item.Outcome == task.Failed {
			errs = append(errs, fmt.Errorf("%s: %s", item.Where, item.Message))
		}
	}
	return errors.Join(errs...)
}

// checkNotRunning fails unless every OSD of a cluster on the host can be opened exclusively.
func (h Host) checkNotRunning(observed inspect.Result, fsid string) error {
	// The scan cannot list an OSD on a disk that it could not read, and that OSD may be the one that still runs. So an
	// unreadable disk refuses the wipe, unless it is too small for an OSD, as an empty card reader or floppy drive is. The map
	// is cloned, because it belongs to the caller.
	observed.Unreadable = maps.Clone(observed.Unreadable)
	for _, dev := range observed.Devices {
		if dev.Size < edgeSize {
			delete(observed.Unreadable, dev.Name)
		}
	}
	if problems := observed.Problems(); len(problems) > 0 {
		return fmt.Errorf("the cluster may still run on a disk that cannot be read (%s). Repair or remove that disk, or wipe the cluster's disks by hand",
			strings.Join(problems, "; "))
	}

	for _, found := range observed.Found {
		// An encrypted LV is held by its mapping even after the OSD has stopped. The scan lists an open mapping as a raw
		// OSD, so the mapping is tested instead.
		if found.FSID != fsid || found.Encrypted {
			continue
		}

		// Every error refuses the wipe, because a device that cannot be opened is not known to be unused.
		if err := checkNotHeld(h.pathToOpen(part{Found: found})); err != nil {
			return fmt.Errorf("%s: %w", found.Path, err)
		}
	}
	return nil
}
