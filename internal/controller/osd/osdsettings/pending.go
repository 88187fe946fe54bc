package osdsettings

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/osd/selection"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Existing is an OSD that has a Deployment, with the settings that the spec would give a new one on its disk.
type Existing struct {
	selection.OSD
	Spec selection.Settings
	// NodeUnlisted is true if spec.storage.nodes selects the nodes, and lacks this one.
	NodeUnlisted bool
}

// disk identifies the disk below the OSD's data.
func (o Existing) disk() string { return o.Host + " " + cmp.Or(o.Record.Data.Disk, o.Record.Data.Path) }

// difference is a part of the spec that does not apply to some OSDs by itself.
type difference struct{ problem, remedy string }

const recreate = "remove each with `kubectl castellan osd remove` and add its disk again"

// differences compares an OSD with the spec. onDisk is the number of OSDs that share its disk.
func differences(o Existing, onDisk int, observed Observed) (found []difference) {
	add := func(differs bool, problem, remedy string) {
		if differs {
			found = append(found, difference{problem, remedy})
		}
	}
	onHost := o.Record.Volumes == nil
	if o.NodeUnlisted || (onHost && o.Spec.Unlisted) {
		add(true, "leaving spec.storage.nodes or a list of devices does not stop", "use `kubectl castellan osd remove`")
		return found
	}
	want := o.Spec.Config
	otherClass := want.DeviceClass != "" && o.Class != "" && want.DeviceClass != o.Class
	add(otherClass && !observed.Allowed.Class, "deviceClass is not applied to", "set spec.storage.allowDeviceClassUpdate, which moves data")
	root := observed.Have[o.Record.ID].Root
	otherRoot := observed.Root != "" && root != "" && observed.Root != root
	add(otherRoot, "crushRoot is not applied to", "use `ceph osd crush move` on their hosts, which moves data")
	// Package deviceset compares the PVCs of a set. A record has sizes once its node has been scanned.
	if !onHost || o.Record.Data.Size == 0 {
		return found
	}
	add(want.Encrypted && !o.Record.Encrypted, "encryptedDevice is not applied to",
		"set spec.storage.migration.confirmation to "+cephv1.MigrationConfirmation+", which recreates them one at a time")
	add(!want.Encrypted && o.Record.Encrypted, "turning encryptedDevice off does not decrypt", recreate)
	add(want.OSDsPerDevice > 0 && want.OSDsPerDevice != onDisk, "osdsPerDevice is not applied to", recreate)
	add(want.MetadataDevice != "" && o.Record.DB == nil, "metadataDevice is not applied to", recreate)
	add(otherDatabaseSize(want, o.Record), "databaseSizeMB and walSizeMB are not applied to", "give them a metadataDevice, "+recreate)
	return found
}

func otherDatabaseSize(want wire.Config, osd wire.OSD) bool {
	if osd.DB == nil {
		return want.DatabaseSizeMB+want.WALSizeMB > 0
	}
	if want.DatabaseSizeMB == 0 || osd.DB.Size == 0 {
		return false
	}
	const extentMB = 4 // LVM's default, to which sizes are rounded
	haveMB := osd.DB.Size >> 20
	return haveMB+extentMB < want.DatabaseSizeMB || haveMB > want.DatabaseSizeMB+want.WALSizeMB+extentMB
}

// pending returns names.ConditionOSDSettingsPending, which is absent if all OSDs are as the spec says.
func pending(observed Observed) kit.Condition {
	onDisk := map[string]int{}
	for _, o := range observed.Existing {
		onDisk[o.disk()]++
	}
	affected := map[difference][]string{}
	for _, o := range observed.Existing {
		for _, d := range differences(o, onDisk[o.disk()], observed) {
			affected[d] = append(affected[d], ceph.OSDName(o.Record.ID))
		}
	}
	if len(affected) == 0 {
		return kit.Condition{Type: names.ConditionOSDSettingsPending}
	}
	var messages []string
	for d, osds := range affected {
		messages = append(messages, d.problem+" "+kit.FewOf(osds, ", ")+": if you want that, "+d.remedy)
	}
	slices.Sort(messages)
	return kit.Condition{Type: names.ConditionOSDSettingsPending, Status: metav1.ConditionTrue, Reason: "OnlyForNewOSDs", Message: strings.Join(messages, "; ")}
}
