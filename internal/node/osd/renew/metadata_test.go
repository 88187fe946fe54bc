package renew

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// lostMetadataDevice returns a node whose metadata device is gone, and the request to rebuild the OSD. The destroyed OSD's
// data LV is still there, and the blank disk /dev/new is to take the DB. l must be a layout on LVM with a DB.
func lostMetadataDevice(l layout) (*world, wire.Replace) {
	encrypted := l.encrypted
	w := newWorld(layout{lvm: true, encrypted: encrypted})
	w.disks["/dev/new"] = &device.Device{Name: "new", Path: "/dev/new", Type: device.Disk, Size: 60 * gib, HasNode: true, Serial: "FAST2", Links: []string{"/dev/disk/by-id/x-FAST2"}}
	w.vgs["hdd"] = newDev
	w.lvs["hdd/block5"] = &lv{uuid: "LV-B5", size: 90 * gib, dev: newDev, tags: tagsOf(5, oldUUID, "block", encrypted), head: headOf(encrypted, "old", oldUUID, 5)}
	w.free["hdd"] = 10 * gib

	r := requestFor(l)
	r.Siblings = nil
	r.Data = &wire.LV{VG: "hdd", Name: "block5", UUID: "LV-B5", Size: 90 * gib}
	r.DBDevice, r.DBSerial = "/dev/disk/by-id/x-FAST2", "FAST2"
	return w, r
}

func TestMetadataDeviceLost(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprint(encrypted), func(t *testing.T) {
			w, r := lostMetadataDevice(layout{lvm: true, db: true, encrypted: encrypted})
			out, err := Run(t.Context(), w, w, r, now)
			if err != nil || out.Result != wire.Done || out.DB == nil || out.DB.Name != "db5" || out.DB.Size != 20*gib || w.vgs[out.DB.VG] != "/dev/new" {
				t.Fatalf("got %+v, DB %+v, %v; want Done, with db5 of 20 GiB on /dev/new\n%s", out.Replaced, out.DB, err, strings.Join(w.ran, "\n"))
			}
			if w.lvs["hdd/block5"] != nil || len(w.lvs) != 2 {
				t.Errorf("volumes %v; want only the new data LV and DB", w.lvs)
			}
			if again, err := Run(t.Context(), w, w, r, now); err != nil || again.UUID != out.UUID || w.made != 1 {
				t.Errorf("a second run: %+v, %v; want the same OSD, created once", again.Replaced, err)
			}

			// The next OSD of the lost device finds the group on the new one.
			next := r
			other := "11111111-0000-4000-8000-000000000007"
			next.OldUUID, next.Data = other, &wire.LV{VG: "hdd2", Name: "block7", UUID: "LV-B7", Size: 90 * gib}
			next.Device, next.Serial = "/dev/sdc", "HDD2"
			next.DB = &wire.LV{VG: "fast", Name: "db7", UUID: "LV-DB7", Size: 20 * gib}
			w.disks["/dev/sdc"] = &device.Device{Name: "sdc", Path: "/dev/sdc", Type: device.Disk, Size: 100 * gib, HasNode: true, Serial: "HDD2"}
			w.vgs["hdd2"], w.free["hdd2"] = "/dev/sdc", 10*gib
			w.lvs["hdd2/block7"] = &lv{uuid: "LV-B7", size: 90 * gib, dev: "/dev/sdc", tags: tagsOf(5, other, "block", encrypted)}
			for _, l := range w.lvs {
				if l.tags["ceph.osd_fsid"] == out.UUID {
					l.tags["ceph.osd_id"] = "8" // the model knows one id only
				}
			}
			w.slot, w.uuid = "destroyed", ""
			out2, err := Run(t.Context(), w, w, next, now)
			if err != nil || out2.DB.VG != out.DB.VG || out2.DB.Name != "db7" || len(out2.Siblings) != 1 {
				t.Errorf("the next OSD: %+v, DB %+v, %v; want db7 in the same VG, beside one sibling", out2.Replaced, out2.DB, err)
			}
		})
	}
}

// Each case spoils the new metadata device or the old data LV. The run must be refused before any LV changes.
func TestMetadataRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		change func(w *world, r *wire.Replace)
		want   wire.Reason
	}{
		"no such disk":           {change: func(w *world, _ *wire.Replace) { delete(w.disks, "/dev/new") }, want: wire.DiskMissing},
		"another serial":         {change: func(w *world, _ *wire.Replace) { w.disks["/dev/new"].Serial = "X" }, want: wire.WrongDisk},
		"the data disk":          {change: func(_ *world, r *wire.Replace) { r.DBDevice, r.DBSerial = newDev, "NEW" }, want: wire.WrongDisk},
		"not blank":              {change: func(w *world, _ *wire.Replace) { w.disks["/dev/new"].FSType = "xfs" }, want: wire.DiskInUse},
		"too small":              {change: func(w *world, _ *wire.Replace) { w.disks["/dev/new"].Size = 20 * gib }, want: wire.DiskTooSmall},
		"broken":                 {change: func(w *world, _ *wire.Replace) { w.broken["/dev/new"] = true }, want: wire.DiskIOError},
		"the data volume's uuid": {change: func(w *world, _ *wire.Replace) { w.lvs["hdd/block5"].uuid = "X" }, want: wire.DiskInUse},
		"the data volume's OSD": {
			change: func(w *world, _ *wire.Replace) { w.lvs["hdd/block5"].tags = tagsOf(6, siblingUUID, "block", false) },
			want:   wire.DiskInUse,
		},
		"the data volume given by hand to a living OSD": {
			change: func(w *world, _ *wire.Replace) { w.lvs["hdd/block5"].head = labelOf(siblingUUID, 6, true) },
			want:   wire.DiskInUse,
		},
		"the data volume untagged": {
			change: func(w *world, _ *wire.Replace) { w.lvs["hdd/block5"].tags = map[string]string{} },
			want:   wire.DiskInUse,
		},
		"not destroyed": {change: func(w *world, _ *wire.Replace) { w.slot, w.uuid = "used", oldUUID }, want: wire.OSDIDInUse},
	} {
		t.Run(name, func(t *testing.T) {
			w, r := lostMetadataDevice(lvmWithDB)
			c.change(w, &r)
			lvs := fmt.Sprint(len(w.lvs), w.lvs["hdd/block5"])
			out, err := Run(t.Context(), w, w, r, now)
			if err == nil || out.Result != wire.Refused || out.Reason != c.want {
				t.Errorf("%s %s %q; want refused, %s", out.Result, out.Reason, out.Message, c.want)
			}
			if fmt.Sprint(len(w.lvs), w.lvs["hdd/block5"]) != lvs {
				t.Error("a volume has changed")
			}
		})
	}
}

// The rebuild on a new metadata device is killed before each of its calls in turn. The retries must complete it.
func TestMetadataCrashes(t *testing.T) {
	for at := 1; ; at++ {
		w, r := lostMetadataDevice(encryptedWithDB)
		w.crashAt = at
		_, err := Run(t.Context(), w, w, r, now)
		crashed := w.calls >= at
		w.crashAt = 0
		out, err := retryLikeOperator(t, w, r, err)
		if err != nil || out.Result != wire.Done || w.made != 1 {
			t.Fatalf("killed before call %d: %+v, %v; want Done with one new OSD\n%s", at, out.Replaced, err, strings.Join(w.ran, "\n"))
		}
		if !crashed {
			return
		}
	}
}
