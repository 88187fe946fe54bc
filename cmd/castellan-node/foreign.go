package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/sanitize"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// wipeForeign wipes the selected disks that hold OSDs of the given clusters.
func wipeForeign(ctx context.Context, node inspect.Node, sel choice.Selection, facts choice.Facts, clusters []string) error {
	var errs []error
	for _, fsid := range clusters {
		observed, err := node.Scan(ctx)
		if err != nil {
			return err
		}
		wipeable := choice.Wipeable(observed.Devices, sel, facts)

		err = checkNoPodVolume(ctx, node, observed.Devices, fsid)
		if err == nil {
			err = sanitize.Host{Node: node, Run: node.Run}.Foreign(ctx, observed, fsid, wipeable)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("wiping the disks of cluster %s: %w", fsid, err))
			continue
		}

		// A wiped disk counts as blank only once udev has forgotten its signature.
		for _, dev := range observed.Devices {
			if len(dev.OSDs) > 0 && wipeable[dev.OSDs[0].UUID] == fsid {
				errs = append(errs, node.AwaitErased(ctx, dev))
			}
		}
	}
	return errors.Join(errs...)
}

// checkNoPodVolume fails if a pod has an OSD of the cluster. A virtual machine can run one without
// opening its volume exclusively.
func checkNoPodVolume(ctx context.Context, node inspect.Node, devices []device.Device, fsid string) error {
	for _, dev := range devices {
		if !slices.ContainsFunc(dev.OSDs, func(o device.OSD) bool { return o.FSID == fsid }) {
			continue
		}
		used, err := node.UsedByPod(ctx, dev)
		if used || err != nil {
			return cmp.Or(err, fmt.Errorf("%s: %s", dev.Path, device.PodVolume))
		}
	}
	return nil
}

// wipeForeignVolumes wipes the pod's volumes if the request asks for that and they hold OSDs of a cluster that is gone.
func wipeForeignVolumes(ctx context.Context, node inspect.Node, osdPreparer pvc.Preparer, req wire.PreparePVC) error {
	if len(req.WipeExcept) == 0 {
		return nil
	}

	host := sanitize.Host{Run: node.Run, Volumes: osdPreparer.Volumes}
	foreign, err := host.FindForeignVolumes(append([]string{req.FSID}, req.WipeExcept...), func(vol pvc.Volume) bool {
		return osdPreparer.CheckBlank(ctx, device.Device{Name: vol.PVC, Path: vol.Path}) == nil
	})
	if len(foreign) == 0 {
		return err
	}

	observed, err := node.Scan(ctx)
	if err != nil {
		return err
	}
	if err := host.WipeForeignVolumes(ctx, observed, foreign); err != nil {
		return err
	}

	// A wiped volume counts as blank only once udev has forgotten its signature.
	var errs []error
	for _, vol := range foreign {
		if i := device.Find(observed.Devices, vol.Path); i >= 0 {
			errs = append(errs, node.AwaitErased(ctx, observed.Devices[i]))
		}
	}
	return errors.Join(errs...)
}
