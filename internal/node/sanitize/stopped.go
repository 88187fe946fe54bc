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
	for daemon, command := range map[string]string{"mon": "mon_status", "osd": "status"} {
		sockets, err := filepath.Glob(filepath.Join(h.Root, "exporter", "ceph-"+daemon+".*.asok"))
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
	observed, err := h.Node.Scan(ctx)
	if err != nil {
		return err
	}
	for _, p := range findParts(observed, req) {
		path := h.volumePath(p)
		if p.Encrypted { // the volume is held by its mapping even after the OSD has stopped
			path = h.Dev + "/dev/mapper/" + p.LVUUID
		}
		d, err := openExclusive(path)
		if errors.Is(err, errHeld) {
			return fmt.Errorf("%s of cluster %s %w", p.Path, req.FSID, err)
		}
		if err == nil {
			_ = d.f.Close()
		}
	}
	return nil
}
