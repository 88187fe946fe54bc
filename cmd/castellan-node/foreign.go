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

// This file wipes disks and volumes that hold the OSDs of another, foreign Ceph cluster, so that they can be used for new OSDs.

// wipeForeign wipes the selected disks that hold OSDs of the clusters with these fsids.
func wipeForeign(ctx context.Context, node inspect.Node, sel choice.Selection, facts choice.Facts, fsids []string) error {
	var errs []error
	for _, fsid := range fsids {
		observed, err := node.Scan(ctx)
		if err != nil {
			return err
		}
		wipeable := choice.Wipeable(observed.Devices, sel, facts) // from an OSD's uuid to its cluster's fsid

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

// checkNoPodVolume fails if a device with an OSD of the cluster fsid is the volume of a pod. That pod may be a virtual machine
// that runs the OSD without opening the device exclusively, so the device would not look busy.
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

// wipeForeignVolumes wipes the pod's volumes if they hold OSDs of a cluster other than this one and those in req.WipeExcept.
// An empty WipeExcept means that the request allows no wiping.
func wipeForeignVolumes(ctx context.Context, node inspect.Node, osdPreparer pvc.Preparer, req wire.PreparePVC) error {
	if len(req.WipeExcept) == 0 {
		return nil
	}

	host := sanitize.Host{Run: node.Run, Volumes: osdPreparer.Volumes}
	clustersToKeep := append([]string{req.FSID}, req.WipeExcept...)
	isBlank := func(vol pvc.Volume) bool {
		return osdPreparer.CheckBlank(ctx, device.Device{Name: vol.PVC, Path: vol.Path}) == nil
	}
	foreign, err := host.FindForeignVolumes(clustersToKeep, isBlank)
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
