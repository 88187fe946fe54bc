package sanitize

import (
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
)

// A pod has a data volume and a DB volume. They are wiped only if they hold nothing but the OSD of a cluster that no
// longer exists and does not run on the host.
func TestOnlyVolumesOfAGoneClusterAreWiped(t *testing.T) {
	encrypted := func(fsid string) []byte {
		b := luksHeader(fsid)
		copy(b[24:], "pvc_name=old")
		return b
	}
	data := dataLabel(osd1, otherFSID, 1)
	db := dbLabel(osd1)
	for name, c := range map[string]struct {
		// data and db are the first bytes of the volumes. nil is a blank volume.
		data, db []byte
		// running makes the other cluster appear to run on the host.
		running bool
		wiped   bool
	}{
		"plain":                     {data: data, wiped: true},
		"with its database":         {data: data, db: db, wiped: true},
		"in exchanged roles":        {data: db, db: data, wiped: true},
		"encrypted":                 {data: encrypted(otherFSID), db: encrypted(otherFSID), wiped: true},
		"an existing cluster":       {data: dataLabel(osd1, ourFSID, 1)},
		"encrypted, and it exists":  {data: encrypted(ourFSID)},
		"encrypted by someone else": {data: luksHeader(otherFSID)},
		"an unknown OSD's database": {data: data, db: dbLabel(osd2)},
		"beside a file system":      {data: data, db: []byte("XFSB")},
		"its cluster runs":          {data: data, running: true},
	} {
		h := newHost(t)
		pod := Host{Run: h, Volumes: []pvc.Volume{
			{PVC: "db", Role: device.RoleDB, Path: h.disk("db", 8192, map[int64][]byte{0: c.db})},
			{PVC: "data", Role: device.RoleBlock, Path: h.disk("data", 8192, map[int64][]byte{0: c.data})},
		}}
		var observed inspect.Result
		if c.running {
			observed.Found = []device.Found{{FSID: otherFSID, Path: t.TempDir() + "/cannot-be-opened"}}
		}
		isBlank := func(v pvc.Volume) bool { return allZero(h.read(v.Path, 0, 4)) }
		found, err := pod.FindForeignVolumes([]string{ourFSID}, isBlank)
		h.must(err)
		if err := pod.WipeForeignVolumes(t.Context(), observed, found); (err != nil) != c.running {
			t.Errorf("%s: error = %v, want one: %t", name, err, c.running)
		}
		for i, head := range [][]byte{c.db, c.data} {
			if got := isBlank(pod.Volumes[i]); head != nil && got != c.wiped {
				t.Errorf("%s: %s is wiped: %t, want %t", name, pod.Volumes[i].PVC, got, c.wiped)
			}
		}
	}
}

// Only the data volume names the cluster, so an interrupted wipe can be resumed only while it has its label.
func TestForeignDataOutlivesAFailedWipeOfItsDatabase(t *testing.T) {
	h := newHost(t)
	data := pvc.Volume{PVC: "data", Role: device.RoleBlock, Path: h.disk("data", 8192, map[int64][]byte{0: dataLabel(osd1, otherFSID, 1)})}
	db := pvc.Volume{PVC: "db", Role: device.RoleDB, Path: h.disk("db", 8192, map[int64][]byte{0: dbLabel(osd1)})}
	pod := Host{Run: h, Volumes: []pvc.Volume{data, db}}
	found, err := pod.FindForeignVolumes([]string{ourFSID}, func(pvc.Volume) bool { return false })
	h.must(err)

	h.must(os.Remove(db.Path))
	if err := pod.WipeForeignVolumes(t.Context(), inspect.Result{}, found); err == nil {
		t.Error("WipeForeignVolumes succeeded, want an error for the missing database")
	}
	if allZero(h.read(data.Path, 0, 4)) {
		t.Error("the data volume is wiped, want it kept until the database is")
	}
}

func TestLabelledVolumeIsNeverTakenForBlank(t *testing.T) {
	encrypted := luksHeader(ourFSID)
	copy(encrypted[24:], "pvc_name=old")
	for name, head := range map[string][]byte{
		"an unknown OSD's database":        dbLabel(osd2),
		"encrypted by an existing cluster": encrypted,
	} {
		h := newHost(t)
		pod := Host{Run: h, Volumes: []pvc.Volume{
			{PVC: "data", Role: device.RoleBlock, Path: h.disk("data", 8192, map[int64][]byte{0: dataLabel(osd1, otherFSID, 1)})},
			{PVC: "db", Role: device.RoleDB, Path: h.disk("db", 8192, map[int64][]byte{0: head})},
		}}
		found, err := pod.FindForeignVolumes([]string{ourFSID}, func(pvc.Volume) bool { return true })
		h.must(err)
		if len(found) > 0 {
			t.Errorf("%s: FindForeignVolumes = %+v, want none", name, found)
		}
	}
}
