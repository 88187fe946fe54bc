package osdsettings

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Some settings in spec.storage take effect only when an OSD is created. This file reports the existing OSDs that differ from them.

// Existing is an OSD that has a Deployment, with the settings that the spec would give a new one on its disk.
type Existing struct {
	selection.OSD
	Spec selection.Settings
	// NodeUnlisted is true if spec.storage.nodes selects the nodes, and lacks this one.
	NodeUnlisted bool
}

// disk identifies the disk below the OSD's data. It prefers the by-path link, because a reboot can give the kernel name of a
// dead OSD's disk to another disk.
func (o Existing) disk() string {
	return o.Host + " " + cmp.Or(o.Record.Data.ByPath, o.Record.Data.Disk, o.Record.Data.Path)
}

// difference is a setting that existing OSDs do not follow. problem is the start of a sentence that ends with the names of the OSDs.
type difference struct {
	problem string
	remedy  advice.Remedy
}

var recreate = advice.Do("revert the edit; or remove the OSDs of one disk at a time, wipe it and add it again (a partition may not be accepted)").
	Guide(removalGuide)

// removalGuide stands in for a command, because a removal needs the user's judgement for each disk.
const removalGuide = "operations/osd-removal.md"

// differences compares an OSD with the spec. onDisk is the number of OSDs that share its disk.
func differences(osd Existing, onDisk int, observed Observed) (found []difference) {
	add := func(differs bool, problem string, remedy advice.Remedy) {
		if differs {
			found = append(found, difference{problem, remedy})
		}
	}

	onHost := osd.Record.Volumes == nil
	scanned := osd.Record.Data.Size > 0 // until then, an adopted OSD's record lacks its disk's links and layout
	if osd.NodeUnlisted {
		add(true, "leaving spec.storage.nodes does not stop", advice.Do("if you want that, remove them").Guide(removalGuide))
		return found
	}
	if onHost && osd.Spec.Unlisted {
		link := advice.NameOr(osd.Record.Data.ByID, "/dev/disk/by-id/...")
		add(scanned, "the list of devices does not cover", advice.Do("list the disk as %s, because names such as sdb change (only a removal retires an OSD)", link))
		return found
	}

	want := osd.Spec.Config
	otherClass := want.DeviceClass != "" && osd.Class != "" && want.DeviceClass != osd.Class
	add(otherClass && !observed.Allowed.Class, "deviceClass is not applied to",
		advice.Do("if you want that, set spec.storage.allowDeviceClassUpdate, which moves data"))

	root := observed.Have[osd.Record.ID].Root
	otherRoot := observed.Root != "" && root != "" && observed.Root != root
	add(otherRoot, "crushRoot is not applied to", advice.Do("if you want that, move their hosts in the CRUSH map, which moves data"))

	// Package deviceset compares the PVCs of a device set with the spec.
	if !onHost || !scanned {
		return found
	}

	add(want.Encrypted && !osd.Record.Encrypted, "encryptedDevice is not applied to",
		advice.Do("if you want that, set spec.storage.migration.confirmation to %s, which recreates them one at a time", cephv1.MigrationConfirmation))
	add(!want.Encrypted && osd.Record.Encrypted, "turning encryptedDevice off does not decrypt", recreate)

	otherCount := want.OSDsPerDevice > 0 && want.OSDsPerDevice != onDisk
	ownVolume := osd.Record.Data.LV != "" && !fromCephVolume(osd.Record.Data) // a logical volume that the user made always holds one OSD
	add(otherCount && !ownVolume, "osdsPerDevice is not applied to", recreate)

	add(want.MetadataDevice != "" && osd.Record.DB == nil, "metadataDevice is not applied to", recreate)
	add(otherDatabaseSize(want, osd.Record), "databaseSizeMB and walSizeMB are not applied to", recreate)
	return found
}

// fromCephVolume reports whether a part is a logical volume that ceph-volume has created, and so sized.
func fromCephVolume(part wire.Part) bool {
	return strings.HasPrefix(part.VG, "ceph-") && strings.HasPrefix(part.LV, "osd-")
}

// sizesUnused reports whether the spec has a database size although no OSD has or would get a database volume.
func sizesUnused(all []Existing) bool {
	hasSize := func(o Existing) bool { return o.Spec.Config.DatabaseSizeMB+o.Spec.Config.WALSizeMB > 0 }
	hasDevice := func(o Existing) bool { return o.Spec.Config.MetadataDevice != "" || o.Record.DB != nil }
	mayHaveDevice := func(o Existing) bool { return hasDevice(o) || o.Spec.Unlisted }
	return slices.ContainsFunc(all, hasSize) && !slices.ContainsFunc(all, mayHaveDevice)
}

// otherDatabaseSize reports whether ceph-volume has created the OSD's database volume with another size than the spec asks for.
// The volume may also include the space for the WAL.
func otherDatabaseSize(want wire.Config, osd wire.OSD) bool {
	if osd.DB == nil || !fromCephVolume(*osd.DB) {
		return false
	}
	if want.DatabaseSizeMB == 0 || osd.DB.Size == 0 {
		return false
	}

	const extentMB = 4 // LVM's default, to which sizes are rounded
	haveMB := osd.DB.Size >> 20
	return haveMB+extentMB < want.DatabaseSizeMB || haveMB > want.DatabaseSizeMB+want.WALSizeMB+extentMB
}

// pendingCondition returns names.ConditionOSDSettingsPending, which is absent if all OSDs are as the spec says.
func pendingCondition(observed Observed) kit.Condition {
	onDisk := map[string]int{}
	for _, osd := range observed.Existing {
		onDisk[osd.disk()]++
	}

	// OSDs are listed together if they have the same problem with the same remedy.
	affected := map[string][]string{}
	distinct := map[string]difference{}
	for _, osd := range observed.Existing {
		for _, diff := range differences(osd, onDisk[osd.disk()], observed) {
			key := diff.problem + diff.remedy.String()
			distinct[key] = diff
			affected[key] = append(affected[key], ceph.OSDName(osd.Record.ID))
		}
	}

	var problems []cephv1.Problem
	add := func(message string, remedy advice.Remedy) {
		problems = append(problems, cephv1.Problem{Reason: "OnlyForNewOSDs", Severity: cephv1.Warning, Message: message, Remedy: remedy})
	}
	for _, key := range slices.Sorted(maps.Keys(distinct)) {
		add(distinct[key].problem+" "+kit.Few(affected[key]), distinct[key].remedy)
	}
	if sizesUnused(observed.Existing) {
		add("databaseSizeMB and walSizeMB have no effect without a metadataDevice", advice.Do("you can delete these keys"))
	}
	return kit.Reporting(names.ConditionOSDSettingsPending, problems...)
}
