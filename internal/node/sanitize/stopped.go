package sanitize

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/castellan-storage/castellan/internal/node/pod/asok"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// checkStopped returns an error if a mon or OSD of the cluster may be running on the host.
func (h Host) checkStopped(ctx context.Context, req task.Request) error {
	// The admin sockets are shared by all clusters with this dataDir, so each daemon is asked for a status that contains its
	// fsid. A daemon that listens but does not answer may belong to the cluster. A socket without a listener is stale.
	for daemonType, command := range map[string]string{"mon": "mon_status", "osd": "status"} {
		sockets, err := filepath.Glob(filepath.Join(h.Root, "exporter", "ceph-"+daemonType+".*.asok"))
		if err != nil {
			return err
		}
		for _, socket := range sockets {
			reply, err := asok.Query(socket, command, 10*time.Second)
			if err != nil && isListening(socket) {
				return fmt.Errorf("a daemon may belong to cluster %s: %w", req.FSID, err)
			}
			if bytes.Contains(reply, []byte(req.FSID)) {
				return fmt.Errorf("a daemon of cluster %s answers on %s", req.FSID, socket)
			}
		}
	}

	// The devices are tested too, because a running OSD holds them whether or not its socket was found.
	observed, err := h.Node.Scan(ctx)
	if err != nil {
		return err
	}
	for _, target := range findParts(observed, req) {
		path := h.pathToOpen(target)
		// An encrypted LV is held by its mapping even after the OSD has stopped, so the mapping is tested instead.
		if target.Encrypted {
			path = h.Dev + "/dev/mapper/" + target.LVUUID
		}

		// Only a busy device shows that the cluster runs. A closed mapping or an inactive LV cannot be opened at all.
		if err := checkNotHeld(path); errors.Is(err, errHeld) {
			return fmt.Errorf("%s of cluster %s %w", target.Path, req.FSID, err)
		}
	}

	return nil
}
