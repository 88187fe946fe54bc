package dryrun

import (
	"context"
	"path"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// addDisks adds the disks that the outstanding scans may format to the preview. It predicts them by applying the
// selection code of the nodes to each node's latest device report.
func (c *reconciliation) addDisks(ctx context.Context) error {
	if len(c.scans) == 0 {
		return nil
	}

	statusMaps, err := reports.StatusMaps(ctx, c.deps.Env.Client, c.key.Namespace)
	if err != nil {
		return err
	}

	wipe := c.primary.(*cephv1.CephCluster).Spec.CleanupPolicy.WipeDevicesFromOtherClusters
	disksBefore := len(c.out.Disks)
	var nodes []string
	for _, req := range c.scans {
		nodes = append(nodes, req.Node)

		var report []wire.Device
		if cm := statusMaps[req.ConfigMap]; cm != nil {
			report, err = reports.Devices(cm)
			if err != nil {
				return err
			}
		}

		disks, err := disksToFormat(req, report, wipe)
		if err != nil {
			return err
		}
		c.out.Disks = append(c.out.Disks, disks...)

		if req.Selection.PathFilter != "" {
			note(&c.out.Unforeseen, "devicePathFilter may match more disks: the device report has only some of their links")
		}
	}

	if len(c.out.Disks) > disksBefore {
		c.out.DataMoves = append(c.out.DataMoves, remote.DataMove{Pool: "*", Cause: "rebalancing onto new OSDs"})
	}
	note(&c.out.Unforeseen, "a new device scan of %s also formats the selected disks "+
		"that were attached, wiped or left blank since the last one", kit.Few(nodes))
	return nil
}

// disksToFormat returns the devices that a request may format. wipe is spec.cleanupPolicy.wipeDevicesFromOtherClusters.
// A report does not say whether an unselected device is blank, so each is assumed to be blank.
func disksToFormat(req wire.Provision, report []wire.Device, wipe bool) (disks []remote.Disk, _ error) {
	if len(report) == 0 {
		use := "not scanned yet: every selected disk that is blank"
		if wipe {
			use += " or HOLDS ANOTHER CLUSTER'S OSD"
		}
		return []remote.Disk{{Node: req.Node, Device: "*", Use: use}}, nil
	}

	selection, err := choice.Compile(req.Selection)
	if err != nil {
		return nil, err
	}

	// These entries of a report are about names in the spec, and not about devices.
	report = slices.DeleteFunc(report, func(d wire.Device) bool { return d.Reason == wire.NoSuchDevice || d.Reason == wire.DuplicateEntry })
	devices := make([]device.Device, len(report))
	for i, reported := range report {
		devices[i] = device.Device{
			Name: path.Base(reported.Path), Path: reported.Path, Type: reported.Type, Size: reported.Size, WWN: reported.WWN,
			HasNode: true, Inventory: &device.Inventory{Available: true},
		}
		if reported.ByID != "" {
			devices[i].Links = append(devices[i].Links, reported.ByID)
		}
		if reported.Slot != "" {
			devices[i].Links = append(devices[i].Links, "/dev/disk/by-path/"+reported.Slot)
		}
	}

	// The verdicts are in the order of devices, and so of report. After them come those for named devices that do not exist,
	// which never reach report[i].
	for i, verdict := range choice.Choose(devices, selection, choice.Facts{AllowLoop: req.AllowLoop, Reserved: req.Reserved}) {
		if verdict.Reason == wire.NoSuchDevice {
			const use = "OSD, if it exists and is blank: the last scan has no device of this name"
			disks = append(disks, remote.Disk{Node: req.Node, Device: verdict.Ref, Use: use})
		}

		// A disk with the verdict NoMetadata is listed too: its metadata device may exist, and only be named by a link that the report lacks.
		use := map[wire.DeviceReason]string{
			wire.Selected: "OSD", wire.NoMetadata: "OSD (needs its metadata device)", wire.MetadataOnly: "metadata device",
		}[verdict.Reason]
		if use == "" {
			continue
		}

		// A device is listed if it will be wiped, or if it may be blank, judging by the last scan.
		switch lastReason := report[i].Reason; {
		case lastReason == wire.ForeignOSD && wipe:
			use += ", after WIPING ANOTHER CLUSTER'S OSD"
		case slices.Contains([]wire.DeviceReason{wire.NotSelected, wire.NotSelectedByName, wire.NoMetadata, wire.MetadataOnly, wire.NotInspected}, lastReason):
			use += ", if it is blank"
		default:
			continue
		}
		disks = append(disks, remote.Disk{Node: req.Node, Device: verdict.Device.Path, Serial: report[i].Serial, Bytes: verdict.Device.Size, Use: use})
	}
	return disks, nil
}
