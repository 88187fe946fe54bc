package osdsettings

import (
	"fmt"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Each case applies spec.storage, given in YAML, to an OSD on /dev/nvme0n1 of node a. In Ceph, the OSD has the class ssd, the
// affinity 1, the weight 1 and a size of 2 TiB. A case without want expects no update.
func TestRookSemantics(t *testing.T) {
	const (
		update = "allowDeviceClassUpdate: true, "
		byLink = update + "config: {deviceClass: hdd}, nodes: [{name: a, devices: [{name: /dev/disk/by-id/eui, config: {deviceClass: %s}}]}]"
		inSet  = "storageClassDeviceSets: [{name: s, volumeClaimTemplates: [{metadata: {annotations: {crushDeviceClass: fast}}, " +
			"spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}}]}]"
	)
	toFast := []Update{{What: DropClass}, {What: SetClass, Class: "fast"}}
	toHalf := []Update{{What: SetAffinity, Number: 0.5}}
	onPVC := func(record *wire.OSD, _ *Actual) { record.Volumes = &wire.Volumes{Set: "s"} }
	for _, c := range []struct {
		name    string
		storage string
		change  func(*wire.OSD, *Actual)
		want    []Update
	}{
		{
			name:    "an existing NVMe OSD keeps its class if the spec names none",
			storage: update + "deviceFilter: ^nvme",
		},
		{
			name:    "a device's class applies by whichever udev link names the device",
			storage: fmt.Sprintf(byLink, "ssd"),
		},
		{
			name:    "the cluster's primaryAffinity applies to an existing OSD",
			storage: `config: {primaryAffinity: "0.5"}`,
			want:    toHalf,
		},
		{
			name:    "a device's primaryAffinity applies to an existing OSD, unlike in Rook",
			storage: `devices: [{name: nvme0n1, config: {primaryAffinity: "0.5"}}]`,
			want:    toHalf,
		},
		{
			name:    "an OSD keeps its class without allowDeviceClassUpdate",
			storage: "config: {deviceClass: fast}",
		},
		{
			name:    "allowDeviceClassUpdate applies the cluster's class",
			storage: update + "config: {deviceClass: fast}, devices: [{name: sdc}]",
			want:    toFast,
		},
		{
			name:    "allowDeviceClassUpdate applies a node's class",
			storage: update + "nodes: [{name: a, config: {deviceClass: fast}}]",
			want:    toFast,
		},
		{
			name:    "allowDeviceClassUpdate applies the class of a device with a kernel name",
			storage: update + "devices: [{name: nvme0n1, config: {deviceClass: fast}}]",
			want:    toFast,
		},
		{
			name:    "allowDeviceClassUpdate applies a device set's class",
			storage: update + inSet,
			change:  onPVC,
			want:    toFast,
		},
		{
			name:    "allowDeviceClassUpdate applies the class of a device that a link names, unlike in Rook",
			storage: fmt.Sprintf(byLink, "fast"),
			want:    toFast,
		},
		{
			name:    "allowOsdCrushWeightUpdate raises the weight to the OSD's size",
			storage: "allowOsdCrushWeightUpdate: true",
			want:    []Update{{What: SetWeight, Number: 2}},
		},
		{
			name:    "allowOsdCrushWeightUpdate never lowers a weight",
			storage: "allowOsdCrushWeightUpdate: true",
			change:  func(_ *wire.OSD, actual *Actual) { actual.Weight = 3 },
		},
		{
			name:    "the weight of an OSD whose device set has left the spec is left alone",
			storage: "allowOsdCrushWeightUpdate: true",
			change:  onPVC,
		},
		{
			name:    "a weight of 0 is left alone, unlike in Rook",
			storage: "allowOsdCrushWeightUpdate: true",
			change:  func(_ *wire.OSD, actual *Actual) { actual.Weight = 0 },
		},
		{
			name:    "an initialWeight is left alone, unlike in Rook",
			storage: `allowOsdCrushWeightUpdate: true, config: {initialWeight: "1"}`,
		},
		{
			name:    "the weight is left alone if initialWeight is mistyped",
			storage: "allowOsdCrushWeightUpdate: true, config: {initialWeight: one}",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var cluster cephv1.ClusterSpec
			if err := yaml.UnmarshalStrict([]byte("{"+c.storage+"}"), &cluster.Storage); err != nil {
				t.Fatal(err)
			}

			record := wire.OSD{Data: wire.Part{Path: "/dev/nvme0n1", ByID: "/dev/disk/by-id/model", Links: []string{"/dev/disk/by-id/eui"}}}
			have := Actual{Class: "ssd", Affinity: 1, Weight: 1, Size: 2 << 40}
			if c.change != nil {
				c.change(&record, &have)
			}

			allowed := Allowed{Class: cluster.Storage.AllowDeviceClassUpdate, Weight: cluster.Storage.AllowOsdCrushWeightUpdate}
			var got []Update
			if want, known := desiredOf(selection.NewResolver(&cluster, nil, ""), selection.OSD{Record: record, Host: "a"}); known {
				got = Compare([]Desired{want}, map[int]Actual{0: have}, allowed)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("updates = %v, want %v", got, c.want)
			}
		})
	}
}
