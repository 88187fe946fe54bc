package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/castellan-storage/castellan/internal/node/choice"
	"github.com/castellan-storage/castellan/internal/node/inspect"
	"github.com/castellan-storage/castellan/internal/node/sanitize"
)

// wipeForeign wipes the selected disks that hold OSDs of the given clusters.
func wipeForeign(ctx context.Context, node inspect.Node, sel choice.Selection, facts choice.Facts, clusters []string) error {
	var errs []error
	for _, fsid := range clusters {
		observed, err := node.Scan(ctx)
		if err != nil {
			return err
		}
		osds := choice.Wipeable(observed.Devices, sel, facts)
		if err := (sanitize.Host{Node: node, Run: node.Run}).Foreign(ctx, observed, fsid, osds); err != nil {
			errs = append(errs, fmt.Errorf("wiping the disks of cluster %s: %w", fsid, err))
			continue
		}
		for _, d := range observed.Devices {
			if len(d.OSDs) > 0 && osds[d.OSDs[0].UUID] == fsid {
				errs = append(errs, node.AwaitErased(ctx, d))
			}
		}
	}
	return errors.Join(errs...)
}
