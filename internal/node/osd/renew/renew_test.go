package renew

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

func now() time.Time { return time.Unix(0, 0) }

// requestFor returns the request to recreate osd.5 on the blank disk of newWorld.
func requestFor(l layout) wire.Replace {
	mode := "raw"
	if l.lvm {
		mode = "lvm"
	}

	r := wire.Replace{FSID: fsid, OSD: 5, OldUUID: oldUUID, Device: "/dev/disk/by-id/x-NEW", Serial: "NEW", Mode: mode, Encrypted: l.encrypted, DeviceClass: "hdd"}
	if l.db {
		r.DB = &wire.LV{VG: "fast", Name: "db5", UUID: "LV-DB5", Size: 20 * gib}
		r.Siblings = []wire.Sibling{{OSD: 6, UUID: siblingUUID, LVs: []wire.LV{{VG: "fast", Name: "db6"}}}}
	}
	return r
}

// layouts returns the ways in which an OSD can be laid out on disks.
func layouts() map[string]layout {
	return map[string]layout{
		"raw":               rawLayout,
		"lvm":               lvmLayout,
		"lvm with DB":       lvmWithDB,
		"encrypted":         {lvm: true, encrypted: true},
		"encrypted with DB": encryptedWithDB,
	}
}

// Every layout is replaced successfully, and a second run reports the same OSD without creating another.
func TestEveryLayout(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			w := newWorld(l)
			before := w.sibling()
			out, err := Run(t.Context(), w, w, requestFor(l), now)
			if err != nil || out.Result != wire.Done || w.made != 1 || out.UUID == "" || out.UUID == oldUUID {
				t.Fatalf("got %+v, %v; want Done, with one OSD that has a new uuid\n%s", out, err, strings.Join(w.ran, "\n"))
			}
			if out.Slot != wire.SlotNew || out.SlotUUID != out.UUID {
				t.Errorf("slot %s %s; want the id claimed by the new uuid", out.Slot, out.SlotUUID)
			}
			if w.sibling() != before {
				t.Error("the sibling has changed")
			}
			if i := slices.IndexFunc(out.OSDs, func(o wire.OSD) bool { return o.ID == 5 }); i < 0 || out.OSDs[i].UUID != out.UUID {
				t.Errorf("report %+v; want osd.5 with the new uuid", out.OSDs)
			}
			again, err := Run(t.Context(), w, w, requestFor(l), now)
			if err != nil || again.UUID != out.UUID || w.made != 1 {
				t.Errorf("a second run: %+v, %v, made %d; want the same OSD, created once", again.Replaced, err, w.made)
			}
		})
	}
}

func TestCommandsOfASharedDatabase(t *testing.T) {
	w := newWorld(encryptedWithDB)
	if _, err := Run(t.Context(), w, w, requestFor(encryptedWithDB), now); err != nil {
		t.Fatal(err)
	}
	vg, lv := dataVolumeNames(requestFor(encryptedWithDB), oldUUID)
	var did []string
	for _, r := range w.ran {
		if strings.HasPrefix(r, "vgcreate") || strings.HasPrefix(r, "lvcreate") || strings.HasPrefix(r, "ceph-volume") {
			did = append(did, r)
		}
	}
	want := []string{
		"vgcreate --yes " + vg + " /dev/sdb",
		"lvcreate --yes --wipesignatures y --extents 100%FREE --name " + lv + " " + vg,
		"ceph-volume lvm prepare --bluestore --no-systemd --osd-id 5 --data " + vg + "/" + lv + " --dmcrypt --block.db fast/db5 --crush-device-class hdd",
	}
	if diff := cmp.Diff(want, did); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Every refusal leaves the slot, the disks and the volumes as they were.
func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		changeNode    func(w *world)
		changeRequest func(r *wire.Replace)
		want          wire.Reason
	}{
		"no such disk":            {changeNode: func(w *world) { delete(w.disks, newDev) }, want: wire.DiskMissing},
		"another serial":          {changeNode: func(w *world) { w.disks[newDev].Serial = "X" }, want: wire.WrongDisk},
		"a partition":             {changeNode: func(w *world) { w.disks[newDev].Type = device.Partition }, want: wire.WrongDisk},
		"a loop device":           {changeNode: func(w *world) { w.disks[newDev].Type = device.Loop }, want: wire.WrongDisk},
		"too small":               {changeRequest: func(r *wire.Replace) { r.MinSize = 200 * gib }, want: wire.DiskTooSmall},
		"too small for any OSD":   {changeNode: func(w *world) { w.disks[newDev].Size = gib }, want: wire.DiskTooSmall},
		"read-only":               {changeNode: func(w *world) { w.disks[newDev].ReadOnly = true }, want: wire.DiskInUse},
		"mounted":                 {changeNode: func(w *world) { w.disks[newDev].Mounts = []string{"/mnt"} }, want: wire.DiskInUse},
		"a file system":           {changeNode: func(w *world) { w.disks[newDev].FSType = "xfs" }, want: wire.DiskInUse},
		"a partition table":       {changeNode: func(w *world) { w.disks[newDev].PartTable = "gpt" }, want: wire.DiskInUse},
		"a foreign volume group":  {changeNode: func(w *world) { w.vgs["data"] = newDev }, want: wire.DiskInUse},
		"another OSD":             {changeNode: func(w *world) { w.raw[newDev] = labelOf(siblingUUID, 6, true) }, want: wire.DiskInUse},
		"the old OSD":             {changeNode: func(w *world) { w.raw[newDev] = labelOf(oldUUID, 5, true) }, want: wire.DiskInUse},
		"rejected by ceph-volume": {changeNode: func(w *world) { w.rejects[newDev] = "locked" }, want: wire.DiskInUse},
		"a PersistentVolume": {
			changeRequest: func(r *wire.Replace) { r.Volumes = []wire.PersistentVolume{{Name: "vm", Path: newDev}} },
			want:          wire.DiskInUse,
		},
		"cannot be read":           {changeNode: func(w *world) { w.broken[newDev] = true }, want: wire.DiskIOError},
		"mapping in use":           {changeNode: func(w *world) { w.open["m"] = "fast/db5"; w.held["m"] = true }, want: wire.MappingOpen},
		"the metadata device gone": {changeNode: func(w *world) { clear(w.vgs); clear(w.lvs) }, want: wire.DBMissing},
		"a disk is stalled": {
			changeNode: func(w *world) {
				clear(w.vgs)
				clear(w.lvs)
				w.unreadable = map[string]error{"nvme0n1": inspect.ErrStalled}
			},
			want: wire.NodeUnreadable,
		},
		"no room for the database": {changeNode: func(w *world) { delete(w.lvs, "fast/db5") }, want: wire.DBMissing},
		"another database":         {changeNode: func(w *world) { w.lvs["fast/db5"].uuid = "X" }, want: wire.DBForeign},
		"a database of another": {
			changeNode: func(w *world) { w.lvs["fast/db5"].tags = tagsOf(6, siblingUUID, "db", false) },
			want:       wire.DBForeign,
		},
		"a database that a living OSD was given by hand": {
			changeNode: func(w *world) { w.lvs["fast/db5"].head = labelOf(siblingUUID, -1, true) },
			want:       wire.DBForeign,
		},
		"a database of another size": {changeNode: func(w *world) { w.lvs["fast/db5"].size++ }, want: wire.DBForeign},
		"alive":                      {changeNode: func(w *world) { w.slot, w.uuid = "used", oldUUID }, want: wire.OSDIDInUse},
		"claimed and nothing made":   {changeNode: func(w *world) { w.slot, w.uuid = "new", "u" }, want: wire.OSDIDClaimed},
		"half a request":             {changeRequest: func(r *wire.Replace) { r.OldUUID = "" }, want: wire.NodeUnreadable},
		"ceph-volume refuses":        {changeNode: func(w *world) { w.failAt = "before" }, want: wire.PrepareFailed},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(lvmWithDB)
			r := requestFor(lvmWithDB)
			if c.changeNode != nil {
				c.changeNode(w)
			}
			if c.changeRequest != nil {
				c.changeRequest(&r)
			}
			slot, db, sib, lvs := w.slot, fmt.Sprint(w.lvs["fast/db5"]), w.sibling(), len(w.lvs)

			// Check must foresee the refusal, with three exceptions. It runs before the id is destroyed, it does not close mappings,
			// and it does not run ceph-volume.
			foreseeable := !slices.Contains([]wire.Reason{wire.OSDIDInUse, wire.OSDIDClaimed, wire.MappingOpen, wire.PrepareFailed}, c.want)
			if foreseeable && Check(t.Context(), w, w, r) == nil {
				t.Errorf("Check passes, want it to foresee the refusal %s", c.want)
			}

			out, err := Run(t.Context(), w, w, r, now)
			if err == nil || out.Result != wire.Refused || out.Reason != c.want || out.Message == "" {
				t.Errorf("%s %s %q, %v; want refused, %s", out.Result, out.Reason, out.Message, err, c.want)
			}
			if w.slot != slot || fmt.Sprint(w.lvs["fast/db5"]) != db || w.sibling() != sib || len(w.lvs) != lvs || w.made != 0 {
				t.Errorf("something has changed: slot %s, volumes %v; want no change", w.slot, w.lvs)
			}
			if c.want != wire.PrepareFailed && w.timesRun("ceph-volume") > 0 {
				t.Error("ceph-volume was run")
			}
		})
	}
}

// ceph-volume fails, and its rollback removes the id and the DB volume. The cleanup recreates the volume, and a retry succeeds.
func TestRollback(t *testing.T) {
	for _, at := range []string{"claimed", "mkfs"} {
		for name, l := range layouts() {
			t.Run(at+" "+name, func(t *testing.T) {
				w := newWorld(l)
				w.failAt = at
				sib := w.sibling()
				r := requestFor(l)
				out, err := Run(t.Context(), w, w, r, now)
				slot := wire.SlotGone
				if !l.lvm {
					slot = wire.SlotNew // nothing is rolled back: the id keeps its weight and place
				}
				if err == nil || out.Result != wire.Failed || out.Reason != wire.PrepareFailed || out.Slot != slot || len(w.raw) > 0 {
					t.Errorf("got %+v, %v, on disks %v; want Failed with PrepareFailed, the right state of the id, and no label left", out.Replaced, err, w.raw)
				}
				if l.db {
					if db := w.lvs["fast/db5"]; db == nil || db.size != 20*gib || !slices.Equal(out.Remade, []string{"fast/db5"}) {
						t.Errorf("the database's volume is %+v, remade %v; want fast/db5 recreated with 20 GiB", db, out.Remade)
					}
				}
				if w.sibling() != sib {
					t.Error("the sibling has changed")
				}

				// Once the fault is gone, a retry recreates the OSD under the same id.
				w.failAt = ""
				out, err = retryLikeOperator(t, w, r, err)
				if err != nil || out.Result != wire.Done || w.made != 1 || w.sibling() != sib {
					t.Errorf("the next try: %+v, %v; want Done with one new OSD and an unchanged sibling", out.Replaced, err)
				}
			})
		}
	}
}

// A database that has its device to itself: the rollback takes the volume group too, and it is
// recreated, also when the run is killed in between.
func TestRollbackOfTheOnlyVolume(t *testing.T) {
	for name, kill := range map[string]bool{"": false, "killed": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(lvmWithDB)
			delete(w.lvs, "fast/db6")
			w.free["fast"], w.failAt = 0, "mkfs"
			r := requestFor(lvmWithDB)
			r.DB.Device = "/dev/disk/by-id/x-FAST"
			if kill {
				w.crashAfter = "ceph-volume"
			}
			out, err := Run(t.Context(), w, w, r, now)
			w.crashAt, w.failAt, w.crashAfter = 0, "", ""
			db := w.lvs["fast/db5"]
			switch {
			case err == nil || out.Slot == wire.SlotNew:
				t.Fatalf("got %+v, %v; want a failure after which the id is not claimed", out.Replaced, err)
			case kill && (db != nil || w.vgs["fast"] != ""):
				t.Fatalf("the rollback has left %v in %v; want the DB and its VG gone", w.lvs, w.vgs)
			case !kill && (db == nil || db.size != 20*gib || w.vgs["fast"] != "/dev/nvm" || !slices.Equal(out.Remade, []string{"fast/db5"})):
				t.Fatalf("volumes %v in %v, remade %v; want the DB and its VG recreated", w.lvs, w.vgs, out.Remade)
			}
			if out, err = retryLikeOperator(t, w, r, err); err != nil || out.Result != wire.Done || w.made != 1 || w.lvs["fast/db5"].size != 20*gib {
				t.Errorf("the next try: %+v, %v; want Done with a DB of 20 GiB", out.Replaced, err)
			}
		})
	}
	// A disk that is no longer blank is refused, as is a different disk in the same slot.
	for device, fs := range map[string]string{"/dev/disk/by-id/x-FAST": "xfs", "/dev/nvm": ""} {
		w := newWorld(lvmWithDB)
		clear(w.lvs)
		clear(w.vgs)
		w.disks["/dev/nvm"].FSType = fs
		r := requestFor(lvmWithDB)
		r.DB.Device, r.Siblings = device, nil
		if out, err := Run(t.Context(), w, w, r, now); err == nil || out.Result != wire.Refused || out.Reason != wire.DBMissing || len(w.vgs) > 0 {
			t.Errorf("%s: %+v, %v, groups %v; want Refused with DBMissing, and no VG", device, out.Replaced, err, w.vgs)
		}
	}
}

// ceph-volume reports success while the old key is still in use.
func TestFalseSuccessIsDetected(t *testing.T) {
	w := newWorld(encryptedWithDB)
	w.falseSuccess = true
	out, err := Run(t.Context(), w, w, requestFor(encryptedWithDB), now)
	if err == nil || out.Result != wire.Failed || out.Reason != wire.NotVerified || !strings.Contains(out.Message, "re-encrypted") {
		t.Errorf("got %+v, %v; want Failed with NotVerified", out.Replaced, err)
	}
	// A rerun, as after a crash before verification, does not report Done either.
	if out, err = Run(t.Context(), w, w, requestFor(encryptedWithDB), now); err == nil || out.Result != wire.Refused || out.Reason != wire.OSDIDClaimed {
		t.Errorf("again: %+v, %v; want Refused with OSDIDClaimed", out.Replaced, err)
	}
	w.falseSuccess = false
	if out, err = retryLikeOperator(t, w, requestFor(encryptedWithDB), err); err != nil || out.Result != wire.Done || !strings.Contains(string(w.lvs["fast/db5"].head), out.UUID) {
		t.Errorf("after it was destroyed again: %+v, %v; want Done with a re-encrypted DB", out.Replaced, err)
	}
}

// A rerun finds the new OSD, and must verify its DB, because the first run may have been killed before it did. Each case
// changes the DB between the two runs. Without a wanted reason, the rerun must succeed.
func TestRerunVerifiesDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		encrypted bool
		change    func(w *world, l *lv)
		want      wire.Reason
	}{
		"whole":                  {change: func(*world, *lv) {}},
		"whole, encrypted":       {encrypted: true, change: func(*world, *lv) {}},
		"the label of another":   {change: func(_ *world, l *lv) { l.head = labelOf(oldUUID, 5, true) }, want: wire.OSDIDClaimed},
		"no label":               {change: func(_ *world, l *lv) { l.head = make([]byte, HeadSize) }, want: wire.OSDIDClaimed},
		"tagged for the old one": {change: func(_ *world, l *lv) { l.tags = tagsOf(5, oldUUID, "db", false) }, want: wire.OSDIDClaimed},
		"gone":                   {change: func(w *world, _ *lv) { delete(w.lvs, "fast/db5") }, want: wire.OSDIDClaimed},
		"encrypted with the old key": {
			encrypted: true,
			change:    func(_ *world, l *lv) { l.head = []byte(luksMagic + "old") },
			want:      wire.OSDIDClaimed,
		},
		"not encrypted": {encrypted: true, change: func(w *world, l *lv) { l.head = labelOf(w.uuid, 5, true) }, want: wire.OSDIDClaimed},
		"encrypted, and cannot be read": {
			encrypted: true,
			change:    func(w *world, _ *lv) { w.fail = "head /dev/fast/db5" },
			want:      wire.NodeUnreadable,
		},
		"cannot be read":                {change: func(w *world, _ *lv) { w.fail = "head /dev/fast/db5" }, want: wire.NodeUnreadable},
		"cannot be activated":           {change: func(w *world, _ *lv) { w.fail = "vgchange --activate y fast" }, want: wire.NodeUnreadable},
		"encrypted, and no mon answers": {encrypted: true, change: func(w *world, _ *lv) { w.fail = "fits" }, want: wire.NodeUnreadable},
		"the OSD's volume cannot be read": {
			encrypted: true,
			change:    func(w *world, _ *lv) { w.fail = "head /dev/ceph-" },
			want:      wire.NodeUnreadable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(layout{lvm: true, db: true, encrypted: c.encrypted})
			first, err := Run(t.Context(), w, w, requestFor(layout{lvm: true, db: true, encrypted: c.encrypted}), now)
			if err != nil {
				t.Fatal(err)
			}
			c.change(w, w.lvs["fast/db5"])
			out, err := Run(t.Context(), w, w, requestFor(layout{lvm: true, db: true, encrypted: c.encrypted}), now)
			if out.Reason != c.want || (err == nil) != (c.want == "") || c.want == "" && out.UUID != first.UUID || w.made != 1 {
				t.Errorf("%+v, %v, made %d; want %q", out.Replaced, err, w.made, c.want)
			}
		})
	}
}

func TestMappingIsClosedFirst(t *testing.T) {
	w := newWorld(encryptedWithDB)
	w.open["m"] = "fast/db5"
	if out, err := Run(t.Context(), w, w, requestFor(encryptedWithDB), now); err != nil || out.Result != wire.Done {
		t.Errorf("got %+v, %v; want Done", out.Replaced, err)
	}
	if slices.Index(w.ran, "close") > slices.IndexFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") }) {
		t.Errorf("closed too late: %v; want close before ceph-volume", w.ran)
	}
}

// A mapping that is opened after all were closed is seen right before ceph-volume is run,
// also on a volume whose uuid is not the recorded one.
func TestMappingOpenedMeanwhile(t *testing.T) {
	for _, uuid := range []string{"LV-DB5", "LV-AGAIN"} {
		w := newWorld(encryptedWithDB)
		w.opens, w.lvs["fast/db5"].uuid = "fast/db5", uuid
		if uuid != "LV-DB5" {
			w.lvs["fast/db5"].tags[volume.RemadeTag] = oldUUID
		}
		disks := fmt.Sprint(w.vgs)
		out, err := Run(t.Context(), w, w, requestFor(encryptedWithDB), now)
		if err == nil || out.Result != wire.Refused || out.Reason != wire.MappingOpen || w.slot != "destroyed" || fmt.Sprint(w.vgs) != disks {
			t.Errorf("%s: %+v, %v, groups %v; want Refused with MappingOpen, and the id and VGs unchanged", uuid, out.Replaced, err, w.vgs)
		}
		if w.timesRun("ceph-volume") > 0 {
			t.Errorf("%s: ceph-volume was run", uuid)
		}
	}
}

// A DB volume recreated after a rollback has a new uuid. If an attempt is killed with its mapping
// open, the next one must find the mapping through the current LV.
func TestMappingOfRecreatedVolume(t *testing.T) {
	w := newWorld(encryptedWithDB)
	r := requestFor(encryptedWithDB)
	w.failAt = "mkfs"
	out, err := Run(t.Context(), w, w, r, now)
	if err == nil || !slices.Equal(out.Remade, []string{"fast/db5"}) {
		t.Fatalf("got %+v, %v; want a failure that recreates fast/db5", out.Replaced, err)
	}
	w.slot, w.failAt = "destroyed", "killed"
	if _, err = Run(t.Context(), w, w, r, now); err == nil || w.open[w.lvs["fast/db5"].uuid] != "fast/db5" {
		t.Fatalf("got %v, open %v; want a failure that leaves the mapping of the DB open", err, w.open)
	}
	held := w.lvs["fast/db5"].uuid
	w.slot, w.uuid, w.failAt, w.held[held] = "destroyed", "", "", true
	if out, err = Run(t.Context(), w, w, r, now); err == nil || out.Reason != wire.MappingOpen || w.made != 0 {
		t.Errorf("while it is in use: %+v, %v; want MappingOpen", out.Replaced, err)
	}
	delete(w.held, held)
	out, err = Run(t.Context(), w, w, r, now)
	if err != nil || out.Result != wire.Done || !strings.Contains(string(w.lvs["fast/db5"].head), out.UUID) {
		t.Errorf("got %+v, %v; want Done with a re-encrypted DB", out.Replaced, err)
	}
}

// A replacement is killed before each of its calls in turn, and then retried. It must end with one new OSD and an untouched
// sibling, and have written only to the new disk and its own DB.
func TestCrashes(t *testing.T) {
	for name, l := range layouts() {
		for _, fail := range []string{"", "mkfs"} {
			t.Run(name+" "+fail, func(t *testing.T) {
				runs := 0
				for at := 1; ; at++ {
					w := newWorld(l)
					w.failAt, w.crashAt = fail, at
					sib := w.sibling()
					r := requestFor(l)
					_, err := Run(t.Context(), w, w, r, now)
					crashed := w.calls >= at
					w.crashAt, w.failAt = 0, ""
					out, err := retryLikeOperator(t, w, r, err)
					if err != nil || out.Result != wire.Done || w.made != 1 {
						t.Fatalf("killed before call %d: %+v, %v, made %d; want Done with one new OSD\n%s", at, out.Replaced, err, w.made, strings.Join(w.ran, "\n"))
					}
					if w.sibling() != sib {
						t.Fatalf("killed before call %d: the sibling has changed", at)
					}
					for _, p := range w.writes {
						vg, _ := dataVolumeNames(r, oldUUID)
						if p != newDev && p != "fast/db5" && !strings.HasPrefix(p, vg+"/") {
							t.Fatalf("killed before call %d: wrote to %s", at, p)
						}
					}
					if runs++; !crashed {
						break
					}
				}
				t.Logf("%d runs", runs)
			})
		}
	}
}

// retryLikeOperator repeats the replacement up to four times until it succeeds. Like the operator, it destroys the id again
// if an incomplete attempt has claimed it.
func retryLikeOperator(t *testing.T, w *world, r wire.Replace, err error) (Outcome, error) {
	t.Helper()
	var out Outcome
	for range 4 {
		if out, err = Run(context.Background(), w, w, r, now); err == nil {
			return out, nil
		}
		if out.Reason == wire.OSDIDClaimed {
			w.slot, w.uuid, w.made = "destroyed", "", 0
		}
	}
	return out, err
}

// ceph-volume is killed in the middle: the id is claimed, volumes are tagged, mkfs has
// not finished.
func TestCephVolumeIsKilled(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			w := newWorld(l)
			r := requestFor(l)
			vg, lvName := dataVolumeNames(r, oldUUID)
			w.slot, w.uuid = "new", "33333333-0000-4000-8000-000000000001"
			half := labelOf(w.uuid, 5, false)
			if !l.lvm {
				w.uuid = volume.AttemptUUID([8]byte{3}, fsid, oldUUID)
				half = labelOf(w.uuid, -1, false)
			}
			if l.lvm {
				w.vgs[vg] = newDev
				w.lvs[vg+"/"+lvName] = &lv{uuid: "HALF", size: 100 * gib, dev: newDev, tags: tagsOf(5, w.uuid, "block", l.encrypted), head: half}
				if l.encrypted {
					w.lvs[vg+"/"+lvName].head, w.lvs[vg+"/"+lvName].half = []byte(luksMagic+w.uuid), true
				}
			} else {
				w.raw[newDev] = half
			}
			if l.db {
				w.lvs["fast/db5"].tags = tagsOf(5, w.uuid, "db", l.encrypted)
			}
			out, err := Run(t.Context(), w, w, r, now)
			if err == nil || out.Reason != wire.OSDIDClaimed {
				t.Fatalf("got %+v, %v; want OSDIDClaimed", out.Replaced, err)
			}
			out, err = retryLikeOperator(t, w, r, err)
			if err != nil || out.Result != wire.Done || w.made != 1 {
				t.Errorf("got %+v, %v; want Done with one new OSD", out.Replaced, err)
			}
		})
	}
}

// A plain OSD is created without ceph-volume. Leftovers of an attempt are recognized by uuid; any
// other OSD's label on the disk is refused, even with the same id.
func TestPlain(t *testing.T) {
	for name, c := range map[string]struct {
		label []byte
		want  wire.Result
	}{
		"blank":                  {want: wire.Done},
		"an attempt":             {label: labelOf(volume.AttemptUUID([8]byte{1}, fsid, oldUUID), 5, true), want: wire.Done},
		"a begun attempt":        {label: labelOf(volume.AttemptUUID([8]byte{2}, fsid, oldUUID), -1, false), want: wire.Done},
		"an attempt for another": {label: labelOf(volume.AttemptUUID([8]byte{1}, fsid, siblingUUID), 5, true), want: wire.Refused},
		"an older disk of osd.5": {label: labelOf("44444444-0000-4000-8000-000000000001", 5, true), want: wire.Refused},
		"the old disk":           {label: labelOf(oldUUID, 5, true), want: wire.Refused},
		"a label without its id": {label: labelOf("44444444-0000-4000-8000-000000000001", -1, false), want: wire.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(rawLayout)
			if c.label != nil {
				w.raw[newDev] = c.label
			}
			out, err := Run(t.Context(), w, w, requestFor(rawLayout), now)
			if out.Result != c.want || (err == nil) != (c.want == wire.Done) {
				t.Fatalf("got %+v, %v; want %s", out.Replaced, err, c.want)
			}
			if c.want == wire.Refused && (out.Reason != wire.DiskInUse || string(w.raw[newDev]) != string(c.label) || w.slot != "destroyed") {
				t.Errorf("%s; slot %s; want DiskInUse, with the label and the id unchanged", out.Reason, w.slot)
			}
			if c.want == wire.Done && !volume.IsAttempt(out.UUID, fsid, oldUUID) {
				t.Errorf("the new uuid %s does not identify the replaced OSD", out.UUID)
			}
			if w.timesRun("ceph-volume") > 0 {
				t.Error("ceph-volume was run")
			}
		})
	}
}

// A locked encrypted OSD is complete only if its key unlocks it and mkfs has finished.
func TestClosedMapping(t *testing.T) {
	for name, c := range map[string]struct {
		change func(l *lv)
		whole  bool
	}{
		"whole":         {change: func(*lv) {}, whole: true},
		"half a store":  {change: func(l *lv) { l.half = true }, whole: false},
		"the old key":   {change: func(l *lv) { l.head = []byte(luksMagic + "old") }, whole: false},
		"not encrypted": {change: func(l *lv) { l.head = nil }, whole: false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(encryptedWithDB)
			r := requestFor(encryptedWithDB)
			first, err := Run(t.Context(), w, w, r, now)
			if err != nil {
				t.Fatal(err)
			}
			vg, lvName := dataVolumeNames(r, oldUUID)
			clear(w.open)
			c.change(w.lvs[vg+"/"+lvName])
			out, err := Run(t.Context(), w, w, r, now)
			if c.whole && (err != nil || out.UUID != first.UUID || w.made != 1) || !c.whole && (err == nil || out.Reason != wire.OSDIDClaimed) {
				t.Errorf("got %+v, %v; want the first OSD if it is whole, and otherwise OSDIDClaimed", out.Replaced, err)
			}
		})
	}
}

// Two OSDs shared the old disk. Each gets half of the new disk, in one VG.
func TestSet(t *testing.T) {
	other := "11111111-0000-4000-8000-000000000007"
	w := newWorld(lvmLayout)
	r := requestFor(lvmLayout)
	r.Set = []string{oldUUID, other}
	vg, mine := dataVolumeNames(r, oldUUID)
	out, err := Run(t.Context(), w, w, r, now)
	if err != nil || w.lvs[vg+"/"+mine].size != 50*gib {
		t.Fatalf("got %+v, %v; want a data LV of 50 GiB", out.Replaced, err)
	}
	// The second OSD's run finds the group of the first.
	_, theirs := dataVolumeNames(r, other)
	r.OldUUID = other
	w.lvs[vg+"/"+mine].tags = tagsOf(7, w.uuid, "block", false)
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, r, now); err != nil || w.lvs[vg+"/"+theirs] == nil || w.made != 2 {
		t.Errorf("got %+v, %v; want a second OSD in the same VG", out.Replaced, err)
	}
	// An unrelated LV in the VG is not written.
	w.lvs[vg+"/x"] = &lv{uuid: "X", dev: newDev}
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, r, now); err == nil || out.Reason != wire.DiskInUse {
		t.Errorf("got %+v, %v; want DiskInUse", out.Replaced, err)
	}
}

func TestParseSlot(t *testing.T) {
	for dump, want := range map[string]wire.Slot{
		`{"osds":[{"osd":5,"uuid":"` + zeroUUID + `","state":["destroyed","exists"]}]}`: wire.SlotDestroyed,
		`{"osds":[{"osd":5,"uuid":"u","state":["exists","new"]}]}`:                      wire.SlotNew,
		`{"osds":[{"osd":5,"uuid":"u","state":["exists","up"]}]}`:                       wire.SlotUsed,
		`{"osds":[{"osd":5,"uuid":"u","state":["exists"]}]}`:                            wire.SlotUsed,
		`{"osds":[{"osd":6,"uuid":"u","state":["exists","up"]}]}`:                       wire.SlotGone,
		`{"pools":[{"score_acting":inf}],"osds":[{"osd":5,"uuid":"u"}]}`:                wire.SlotUsed,
		`{"osds":[{"uuid":"u"}]}`:                                                       wire.SlotUnknown,
		`{"osds":[`:                                                                     wire.SlotUnknown,
	} {
		got, _, _, err := parseSlot([]byte(dump), 5)
		if got != want || (err != nil) != (want == wire.SlotUnknown) {
			t.Errorf("%s: %s, %v, want %s", dump, got, err, want)
		}
	}
}

// If the disk comes into use while the id is claimed, nothing is written, the result names the
// contents, and the operator must release the claim.
func TestTakenAfterTheClaim(t *testing.T) {
	w := newWorld(rawLayout)
	w.failAt = "taken"
	out, err := Run(t.Context(), w, w, requestFor(rawLayout), now)
	if err == nil || out.Result != wire.Failed || out.Reason != wire.DiskInUse || out.Slot != wire.SlotNew || !strings.Contains(out.Message, "Has a FileSystem") {
		t.Errorf("got %+v, %v; want Failed with DiskInUse, the id claimed, and the contents named", out.Replaced, err)
	}
	if len(w.raw) > 0 || w.disks[newDev].FSType != "ext4" {
		t.Errorf("the disk was written to: %v", w.raw)
	}
	// The id is released, and the next attempt refuses before it claims it.
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, requestFor(rawLayout), now); err == nil || out.Result != wire.Refused || out.Slot != wire.SlotDestroyed {
		t.Errorf("the next attempt: %+v, %v; want Refused, with the id still destroyed", out.Replaced, err)
	}
}

// The pod of an OSD with a failing disk can leave the DB volume active, but without its link in /dev.
func TestDBVolumeWithoutItsLink(t *testing.T) {
	withDB := layout{lvm: true, db: true}
	w := newWorld(withDB)
	w.lvs["fast/db5"].unlinked = true

	out, err := Run(t.Context(), w, w, requestFor(withDB), now)
	if err != nil || w.made != 1 {
		t.Errorf("the result is %+v, %v with %d new OSDs, want one new OSD", out.Replaced, err, w.made)
	}
}

// A shredded or crypto-erased spare begins with random data.
func TestNewDiskMayHaveRandomData(t *testing.T) {
	w := newWorld(lvmWithDB)
	w.rejects[newDev] = device.HasUnknownData
	if out, err := Run(t.Context(), w, w, requestFor(lvmWithDB), now); err != nil {
		t.Errorf("%s: %v, want the OSD to be created", out.Reason, err)
	}
}
