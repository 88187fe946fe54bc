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

func TestDeviceWithoutANodeIsRecordedOnlyIfItIsADisk(t *testing.T) {
	for name, tc := range map[string]struct {
		device wire.Device
		want   bool
	}{
		"nothing but a size": {wire.Device{Type: device.Loop}, false},
		"a serial number":    {wire.Device{Type: device.Disk, Serial: "A1"}, true},
		"a WWN":              {wire.Device{Type: device.Disk, WWN: "0x5"}, true},
		"a logical volume":   {wire.Device{Type: device.LVM}, true},
		"a multipath device": {wire.Device{Type: device.Multipath}, true},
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
	n := selection.Node{Name: "n1", Host: "n1"}
	record := AdoptedStorage{Nodes: map[string]AdoptedNode{n.Name: {Scanned: true, Unused: []wire.UnusedDisk{{Size: size, Selected: true}}}}}
	volume := func(fsid string) wire.Device {
		return wire.Device{Type: device.LVM, Size: size, Foreign: fsid, Withheld: true}
	}
	consent := func(listed withheldDisks, gone []string, reported ...wire.Device) {
		t.Helper()
		cl := &cephv1.CephCluster{}
		cl.Annotations = map[string]string{names.UseDisksAnnotation: listed.token()}
		observed := Observed{Resolved: selection.Result{Nodes: []selection.Node{n}}, WipeableFSIDs: gone, Adoption: Adoption{Record: record}}
		_, hash := requestFor(cl, observed, n)
		observed.Reports = map[string]Report{n.Name: {Request: hash, HasDevices: true, Unused: reported}}
		record = decodeAdoption(t, PlanConsent(cl, observed).Create[0].(*corev1.ConfigMap))
	}
	expect := func(step string, withheld map[string]bool) {
		t.Helper()
		for fsid, want := range withheld {
			d := device.Device{Type: device.LVM, Size: size}
			if fsid != "" {
				d.OSDs = []device.OSD{{FSID: fsid}}
			}
			if got := (Adoption{Record: record}).adoptedFor(n).Had(d); got != want {
				t.Errorf("%s: the volume of cluster %q is withheld = %t, want %t", step, fsid, got, want)
			}
		}
	}

	consent(withheldDisks{{volume(""), n.Name}, {volume("gone"), n.Name}}, []string{"gone"}, volume(""), volume("gone"), volume("retained"))
	expect("while its cluster is retained", map[string]bool{"": false, "gone": false, "retained": true})

	consent(withheldDisks{{volume("retained"), n.Name}}, []string{"retained"}, volume("retained"))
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
