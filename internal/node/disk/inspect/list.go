package inspect

import (
	"context"
	"fmt"

	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// ListLVs returns all volumes that LVM sees, including those of other clusters.
func ListLVs(ctx context.Context, runner run.Runner) ([]volume.LV, error) {
	out, err := runner.Run(ctx, "lvs", volume.LVsArgs()...)
	if err != nil {
		return nil, fmt.Errorf("listing volumes: %w", err)
	}

	return volume.ParseLVs(out)
}

// ListVGs returns the volume groups with these names, or all if there are none.
func ListVGs(ctx context.Context, runner run.Runner, names ...string) ([]volume.VG, error) {
	out, err := runner.Run(ctx, "vgs", append(volume.VGsArgs(), names...)...)
	if err != nil {
		return nil, fmt.Errorf("listing volume groups: %w", err)
	}

	return volume.ParseVGs(out)
}
