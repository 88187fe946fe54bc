package scan

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// The "node" here is a device node: these devices have no file in /dev.
func TestDeviceWithoutANodeIsRecordedOnlyIfItIsADisk(t *testing.T) {
	for name, tc := range map[string]struct {
		device wire.Device
		want   bool
	}{
		"nothing but a size": {device: wire.Device{Type: device.Loop}, want: false},
		"a serial number":    {device: wire.Device{Type: device.Disk, Serial: "A1"}, want: true},
		"a WWN":              {device: wire.Device{Type: device.Disk, WWN: "0x5"}, want: true},
		"a logical volume":   {device: wire.Device{Type: device.LVM}, want: true},
		"a multipath device": {device: wire.Device{Type: device.Multipath}, want: true},
	} {
		tc.device.Size = 10 << 30
		tc.device.Reason = wire.NoDeviceNode
		if got := isUnused(tc.device); got != tc.want {
			t.Errorf("%s: unused = %t, want %t", name, got, tc.want)
		}
	}
}

// Logical volumes of one size share an entry in the record. A consent still covers only those that were listed.
func TestConsentDoesNotCoverAnUnlistedOSD(t *testing.T) {
	const size = 100 << 30
	node := selection.Node{Name: "n1", Host: "n1"}
	record := AdoptedStorage{Nodes: map[string]AdoptedNode{node.Name: {Scanned: true, Unused: []wire.UnusedDisk{{Size: size, Selected: true}}}}}
	volume := func(fsid string) wire.Device {
		return wire.Device{Type: device.LVM, Size: size, Foreign: fsid, Withheld: true}
	}

	// consent agrees to the listed disks and updates record. gone are the clusters that may be wiped.
	consent := func(listed withheldDisks, gone []string, reported ...wire.Device) {
		t.Helper()
		cl := &cephv1.CephCluster{}
		cl.Annotations = map[string]string{names.UseDisksAnnotation: listed.token()}
		observed := Observed{Resolved: selection.Result{Nodes: []selection.Node{node}}, WipeableFSIDs: gone, Adoption: Adoption{Record: record}}
		_, hash := requestFor(cl, observed, node)
		observed.Reports = map[string]Report{node.Name: {Request: hash, HasDevices: true, Unused: reported}}
		record = decodeAdoption(t, PlanConsent(cl, observed).Create[0].(*corev1.ConfigMap))
	}

	// expect checks which volumes are withheld, by the cluster whose OSD is on them. "" is a blank volume.
	expect := func(step string, withheld map[string]bool) {
		t.Helper()
		for fsid, want := range withheld {
			d := device.Device{Type: device.LVM, Size: size}
			if fsid != "" {
				d.OSDs = []device.OSD{{FSID: fsid}}
			}
			if got := (Adoption{Record: record}).adoptedFor(node).Had(d); got != want {
				t.Errorf("%s: the volume of cluster %q is withheld = %t, want %t", step, fsid, got, want)
			}
		}
	}

	consent(withheldDisks{{volume(""), node.Name}, {volume("gone"), node.Name}}, []string{"gone"}, volume(""), volume("gone"), volume("retained"))
	expect("while its cluster is retained", map[string]bool{"": false, "gone": false, "retained": true})

	consent(withheldDisks{{volume("retained"), node.Name}}, []string{"retained"}, volume("retained"))
	expect("after its own consent", map[string]bool{"retained": false})
}

func decodeAdoption(t *testing.T, cm *corev1.ConfigMap) (record AdoptedStorage) {
	t.Helper()
	for _, text := range cm.Data {
		if err := json.Unmarshal([]byte(text), &record); err != nil {
			t.Fatal(err)
		}
	}
	return record
}
