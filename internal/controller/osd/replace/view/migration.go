package view

import (
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// NeedsEncryption reports whether an OSD is unencrypted although spec.storage would encrypt a new
// one on its disk. It is false if the node, or its list of devices, no longer selects the disk.
func (v *View) NeedsEncryption(cl *cephv1.CephCluster, record reports.Record) bool {
	if record.Encrypted {
		return false
	}
	if record.Volumes != nil {
		set := spec.SetOf(&cl.Spec, record.Volumes.Set)
		return set != nil && set.Encrypted
	}

	// Resolving the spec visits every node, so it is done once for all OSDs.
	if v.selected == nil {
		v.resolver = selection.NewResolver(&cl.Spec, v.NodeList(), v.Settings.HostnameLabel)
		v.selected = map[string]string{}
		for _, node := range v.resolver.Nodes().Nodes {
			v.selected[node.Name] = node.Host
		}
	}

	host, selected := v.selected[record.Node]
	settings := v.resolver.Settings(selection.OSD{Record: record.OSD, Host: host})
	return selected && !settings.Unlisted && settings.Config.Encrypted
}

// MigrationBlocker returns why an OSD cannot be migrated on its own disk, or "". It is stricter than RebuildBlocker: a slot is
// not enough to identify the erased disk, which must have a serial number. The OSD works, so nothing is lost by leaving it alone.
func (v *View) MigrationBlocker(record reports.Record) string {
	record.Data.ByPath = "" // Only this copy of the record changes.
	return v.RebuildBlocker(record)
}

// RebuildBlocker returns why the node could not recreate an OSD on its own disk, or "". It must be
// known before the OSD is drained.
func (v *View) RebuildBlocker(record reports.Record) string {
	if record.Volumes != nil {
		return "" // it gets new PVCs
	}

	onWholeDisk := slices.ContainsFunc(v.DevicesOn(record.Node), func(d wire.Device) bool {
		sameDevice := d.Path == "/dev/"+record.Data.Disk && d.Serial == record.Data.Serial && d.Size >= record.Data.Size
		return sameDevice && d.Type.IsAllowedDisk(v.Settings.AllowLoopDevices)
	})

	// If the node still has a volume of an earlier OSD with this id, it refuses to run ceph-volume, whose rollback destroys every
	// volume with the id.
	hasEarlierLV := slices.ContainsFunc(v.OSDs[record.ID].Disks, func(o reports.Record) bool {
		return o.Node == record.Node && o.UUID != record.UUID && o.Data.LV != ""
	})

	reported := slices.ContainsFunc(v.OSDs[record.ID].Disks, func(o reports.Record) bool { return o.UUID == record.UUID })
	encryptedOrSplit := record.Encrypted || record.DB != nil || record.WAL != nil
	byCephVolume := strings.HasPrefix(record.Data.VG, "ceph-") && strings.HasPrefix(record.Data.LV, "osd-block-") && record.Data.LVUUID != ""
	_, metadataOffLVM := record.MetadataOffLVM()

	switch {
	case hasEarlierLV:
		return "its node still has the logical volume of an earlier OSD with the same id (wipe that, then rescan)"
	case !onWholeDisk && !reported:
		return "the last scan of its node has not found it (if its disk is there, rescan)"
	case !onWholeDisk:
		return "its node does not report it on a whole disk"
	case record.Data.Serial == "" && record.Data.ByPath == "":
		return "its disk has no serial number to identify it once it is erased"
	case record.Mode == "raw" && encryptedOrSplit:
		return "it is a raw OSD with encryption or a metadata device"
	case record.Mode != "raw" && !byCephVolume:
		return "its logical volume was not created by ceph-volume"
	case metadataOffLVM:
		return "its database or WAL is not on a logical volume"
	}
	return ""
}
