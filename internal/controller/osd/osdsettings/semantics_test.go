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

func TestRookSemantics(t *testing.T) {
	const (
		update = "allowDeviceClassUpdate: true, "
		byLink = update + "config: {deviceClass: hdd}, nodes: [{name: a, devices: [{name: /dev/disk/by-id/eui, config: {deviceClass: %s}}]}]"
		inSet  = "storageClassDeviceSets: [{name: s, volumeClaimTemplates: [{metadata: {annotations: {crushDeviceClass: fast}}, " +
			"spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}}]}]"
	)
	toFast := []Update{{What: DropClass}, {What: SetClass, Class: "fast"}}
	toHalf := []Update{{What: SetAffinity, Number: 0.5}}
	onPVC := func(o *wire.OSD, _ *Actual) { o.Volumes = &wire.Volumes{Set: "s"} }
	for _, c := range []struct {
		id, storage string
		change      func(*wire.OSD, *Actual)
		want        []Update
	}{
		{"A1", update + "deviceFilter: ^nvme", nil, nil},
		{"A2", fmt.Sprintf(byLink, "ssd"), nil, nil},
		{"A2 before the rescan", fmt.Sprintf(byLink, "ssd"), func(o *wire.OSD, _ *Actual) { o.Data.Links = nil }, nil},
		{"C10", `config: {primaryAffinity: "0.5"}`, nil, toHalf},
		{"C11", `devices: [{name: nvme0n1, config: {primaryAffinity: "0.5"}}]`, nil, toHalf},
		{"C25", "config: {deviceClass: fast}", nil, nil},
		{"C26", update + "config: {deviceClass: fast}, devices: [{name: sdc}]", nil, toFast},
		{"C26", update + "nodes: [{name: a, config: {deviceClass: fast}}]", nil, toFast},
		{"C26", update + "devices: [{name: nvme0n1, config: {deviceClass: fast}}]", nil, toFast},
		{"C26", update + inSet, onPVC, toFast},
		{"C27", fmt.Sprintf(byLink, "fast"), nil, toFast},
		{"C28", "allowOsdCrushWeightUpdate: true", nil, []Update{{What: SetWeight, Number: 2}}},
		{"C28", "allowOsdCrushWeightUpdate: true", func(_ *wire.OSD, a *Actual) { a.Weight = 3 }, nil},
		{"C28 without its set", "allowOsdCrushWeightUpdate: true", onPVC, nil},
		{"C29", "allowOsdCrushWeightUpdate: true", func(_ *wire.OSD, a *Actual) { a.Weight = 0 }, nil},
		{"C29", `allowOsdCrushWeightUpdate: true, config: {initialWeight: "1"}`, nil, nil},
		{"C29 mistyped", "allowOsdCrushWeightUpdate: true, config: {initialWeight: one}", nil, nil},
	} {
		t.Run(c.id, func(t *testing.T) {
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
