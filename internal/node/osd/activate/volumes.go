package activate

import (
	"context"
	"fmt"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
)

// Volumes activates an OSD on the block volumes of its pod, and expands it if any has grown.
func Volumes(ctx context.Context, runner Runner, req Request, volumes []pvc.Volume) error {
	paths := map[device.Role]string{}
	for _, v := range volumes {
		paths[v.Role] = v.Path
	}

	grown, err := pvc.Verify(volumes, req.UUID)
	if err == nil {
		err = populateDir(Host{}, req, paths)
	}
	if err != nil {
		return fmt.Errorf("activating osd.%d: %w", req.ID, err)
	}

	if grown {
		expandStore(ctx, runner, req)
	}
	return chownToCeph(req)
}
