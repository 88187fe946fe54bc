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

func ask(mode string, db, encrypted bool) wire.Replace {
	r := wire.Replace{FSID: fsid, OSD: 5, OldUUID: oldID, Device: "/dev/disk/by-id/x-NEW", Serial: "NEW", Mode: mode, Encrypted: encrypted, DeviceClass: "hdd"}
	if db {
		r.DB = &wire.LV{VG: "fast", Name: "db5", UUID: "LV-DB5", Size: 20 * gib}
		r.Siblings = []wire.Sibling{{OSD: 6, UUID: sibID, LVs: []wire.LV{{VG: "fast", Name: "db6"}}}}
	}
	return r
}

// layouts returns the ways in which an OSD can be laid out on disks.
func layouts() map[string][3]bool {
	return map[string][3]bool{"raw": {}, "lvm": {true}, "lvm with DB": {true, true}, "encrypted": {true, false, true}, "encrypted with DB": {true, true, true}}
}

func mode(lvm bool) string { return map[bool]string{true: "lvm", false: "raw"}[lvm] }

func TestEveryLayout(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			w := newWorld(mode(l[0]), l[1], l[2])
			before := w.sibling()
			out, err := Run(t.Context(), w, w, ask(mode(l[0]), l[1], l[2]), now)
			if err != nil || out.Result != wire.Done || w.made != 1 || out.UUID == "" || out.UUID == oldID {
				t.Fatalf("%+v, %v\n%s", out, err, strings.Join(w.ran, "\n"))
			}
			if out.Slot != wire.SlotNew || out.SlotUUID != out.UUID {
				t.Errorf("slot %s %s", out.Slot, out.SlotUUID)
			}
			if w.sibling() != before {
				t.Error("the sibling has changed")
			}
			if i := slices.IndexFunc(out.OSDs, func(o wire.OSD) bool { return o.ID == 5 }); i < 0 || out.OSDs[i].UUID != out.UUID {
				t.Errorf("report %+v", out.OSDs)
			}
			again, err := Run(t.Context(), w, w, ask(mode(l[0]), l[1], l[2]), now)
			if err != nil || again.UUID != out.UUID || w.made != 1 {
				t.Errorf("a second run: %+v, %v, made %d", again.Replaced, err, w.made)
			}
		})
	}
}

func TestCommandsOfASharedDatabase(t *testing.T) {
	w := newWorld("lvm", true, true)
	if _, err := Run(t.Context(), w, w, ask("lvm", true, true), now); err != nil {
		t.Fatal(err)
	}
	vg, lv := dataVolumeNames(ask("lvm", true, true), oldID)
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
		world func(w *world)
		ask   func(r *wire.Replace)
		want  wire.Reason
	}{
		"no such disk":             {func(w *world) { delete(w.disks, newDev) }, nil, wire.DiskMissing},
		"another serial":           {func(w *world) { w.disks[newDev].Serial = "X" }, nil, wire.WrongDisk},
		"a partition":              {func(w *world) { w.disks[newDev].Type = device.Partition }, nil, wire.WrongDisk},
		"a loop device":            {func(w *world) { w.disks[newDev].Type = device.Loop }, nil, wire.WrongDisk},
		"too small":                {nil, func(r *wire.Replace) { r.MinSize = 200 * gib }, wire.DiskTooSmall},
		"too small for any OSD":    {func(w *world) { w.disks[newDev].Size = gib }, nil, wire.DiskTooSmall},
		"read-only":                {func(w *world) { w.disks[newDev].ReadOnly = true }, nil, wire.DiskInUse},
		"mounted":                  {func(w *world) { w.disks[newDev].Mounts = []string{"/mnt"} }, nil, wire.DiskInUse},
		"a file system":            {func(w *world) { w.disks[newDev].FSType = "xfs" }, nil, wire.DiskInUse},
		"a partition table":        {func(w *world) { w.disks[newDev].PartTable = "gpt" }, nil, wire.DiskInUse},
		"a foreign volume group":   {func(w *world) { w.vgs["data"] = newDev }, nil, wire.DiskInUse},
		"another OSD":              {func(w *world) { w.raw[newDev] = labelOf(sibID, 6, true) }, nil, wire.DiskInUse},
		"the old OSD":              {func(w *world) { w.raw[newDev] = labelOf(oldID, 5, true) }, nil, wire.DiskInUse},
		"rejected by ceph-volume":  {func(w *world) { w.rejects[newDev] = "locked" }, nil, wire.DiskInUse},
		"a PersistentVolume":       {nil, func(r *wire.Replace) { r.Volumes = []wire.PersistentVolume{{Name: "vm", Path: newDev}} }, wire.DiskInUse},
		"cannot be read":           {func(w *world) { w.broken[newDev] = true }, nil, wire.DiskIOError},
		"mapping in use":           {func(w *world) { w.open["m"] = "fast/db5"; w.held["m"] = true }, nil, wire.MappingOpen},
		"the metadata device gone": {func(w *world) { clear(w.vgs); clear(w.lvs) }, nil, wire.DBMissing},
		"a disk is stalled": {func(w *world) {
			clear(w.vgs)
			clear(w.lvs)
			w.unreadable = map[string]error{"nvme0n1": inspect.ErrStalled}
		}, nil, wire.NodeUnreadable},
		"no room for the database":                       {func(w *world) { delete(w.lvs, "fast/db5") }, nil, wire.DBMissing},
		"another database":                               {func(w *world) { w.lvs["fast/db5"].uuid = "X" }, nil, wire.DBForeign},
		"a database of another":                          {func(w *world) { w.lvs["fast/db5"].tags = tagsOf(6, sibID, "db", false) }, nil, wire.DBForeign},
		"a database that a living OSD was given by hand": {func(w *world) { w.lvs["fast/db5"].head = labelOf(sibID, -1, true) }, nil, wire.DBForeign},
		"a database of another size":                     {func(w *world) { w.lvs["fast/db5"].size++ }, nil, wire.DBForeign},
		"alive":                                          {func(w *world) { w.slot, w.uuid = "used", oldID }, nil, wire.OSDIDInUse},
		"claimed and nothing made":                       {func(w *world) { w.slot, w.uuid = "new", "u" }, nil, wire.OSDIDClaimed},
		"half a request":                                 {nil, func(r *wire.Replace) { r.OldUUID = "" }, wire.NodeUnreadable},
		"ceph-volume refuses":                            {func(w *world) { w.failAt = "before" }, nil, wire.PrepareFailed},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("lvm", true, false)
			r := ask("lvm", true, false)
			if c.world != nil {
				c.world(w)
			}
			if c.ask != nil {
				c.ask(&r)
			}
			slot, db, sib, lvs := w.slot, fmt.Sprint(w.lvs["fast/db5"]), w.sibling(), len(w.lvs)

			// The others concern the id, which is not destroyed yet, the mappings, which the same Job closes, and ceph-volume.
			foreseeable := !slices.Contains([]wire.Reason{wire.OSDIDInUse, wire.OSDIDClaimed, wire.MappingOpen, wire.PrepareFailed}, c.want)
			if foreseeable && Check(t.Context(), w, w, r) == nil {
				t.Errorf("Check passes, want it to foresee the refusal %s", c.want)
			}

			out, err := Run(t.Context(), w, w, r, now)
			if err == nil || out.Result != wire.Refused || out.Reason != c.want || out.Message == "" {
				t.Errorf("%s %s %q, %v; want refused, %s", out.Result, out.Reason, out.Message, err, c.want)
			}
			if w.slot != slot || fmt.Sprint(w.lvs["fast/db5"]) != db || w.sibling() != sib || len(w.lvs) != lvs || w.made != 0 {
				t.Errorf("something has changed: slot %s, volumes %v", w.slot, w.lvs)
			}
			if c.want != wire.PrepareFailed && slices.ContainsFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") }) {
				t.Error("ceph-volume was run")
			}
		})
	}
}

// ceph-volume's rollback removes the id and the DB volume.
func TestRollback(t *testing.T) {
	for _, at := range []string{"claimed", "mkfs"} {
		for name, l := range layouts() {
			t.Run(at+" "+name, func(t *testing.T) {
				w := newWorld(mode(l[0]), l[1], l[2])
				w.failAt = at
				sib := w.sibling()
				r := ask(mode(l[0]), l[1], l[2])
				out, err := Run(t.Context(), w, w, r, now)
				slot := wire.SlotGone
				if !l[0] {
					slot = wire.SlotNew // nothing is rolled back: the id keeps its weight and place
				}
				if err == nil || out.Result != wire.Failed || out.Reason != wire.PrepareFailed || out.Slot != slot || len(w.raw) > 0 {
					t.Errorf("%+v, %v, on disks %v", out.Replaced, err, w.raw)
				}
				if l[1] {
					if db := w.lvs["fast/db5"]; db == nil || db.size != 20*gib || !slices.Equal(out.Remade, []string{"fast/db5"}) {
						t.Errorf("the database's volume is %+v, remade %v", db, out.Remade)
					}
				}
				if w.sibling() != sib {
					t.Error("the sibling has changed")
				}
				// The next disk, or the same one, under the same id.
				w.failAt = ""
				out, err = settle(t, w, r, err)
				if err != nil || out.Result != wire.Done || w.made != 1 || w.sibling() != sib {
					t.Errorf("the next try: %+v, %v", out.Replaced, err)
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
			w := newWorld("lvm", true, false)
			delete(w.lvs, "fast/db6")
			w.free["fast"], w.failAt = 0, "mkfs"
			r := ask("lvm", true, false)
			r.DB.Device = "/dev/disk/by-id/x-FAST"
			if kill {
				w.crashAfter = "ceph-volume"
			}
			out, err := Run(t.Context(), w, w, r, now)
			w.crashAt, w.failAt, w.crashAfter = 0, "", ""
			db := w.lvs["fast/db5"]
			switch {
			case err == nil || out.Slot == wire.SlotNew:
				t.Fatalf("%+v, %v", out.Replaced, err)
			case kill && (db != nil || w.vgs["fast"] != ""):
				t.Fatalf("the rollback has left %v in %v", w.lvs, w.vgs)
			case !kill && (db == nil || db.size != 20*gib || w.vgs["fast"] != "/dev/nvm" || !slices.Equal(out.Remade, []string{"fast/db5"})):
				t.Fatalf("volumes %v in %v, remade %v", w.lvs, w.vgs, out.Remade)
			}
			if out, err = settle(t, w, r, err); err != nil || out.Result != wire.Done || w.made != 1 || w.lvs["fast/db5"].size != 20*gib {
				t.Errorf("the next try: %+v, %v", out.Replaced, err)
			}
		})
	}
	// A disk that is no longer blank is refused, as is a different disk in the same slot.
	for device, fs := range map[string]string{"/dev/disk/by-id/x-FAST": "xfs", "/dev/nvm": ""} {
		w := newWorld("lvm", true, false)
		clear(w.lvs)
		clear(w.vgs)
		w.disks["/dev/nvm"].FSType = fs
		r := ask("lvm", true, false)
		r.DB.Device, r.Siblings = device, nil
		if out, err := Run(t.Context(), w, w, r, now); err == nil || out.Result != wire.Refused || out.Reason != wire.DBMissing || len(w.vgs) > 0 {
			t.Errorf("%s: %+v, %v, groups %v", device, out.Replaced, err, w.vgs)
		}
	}
}

// ceph-volume reports success while the old key is still in use.
func TestFalseSuccessIsDetected(t *testing.T) {
	w := newWorld("lvm", true, true)
	w.falseSuccess = true
	out, err := Run(t.Context(), w, w, ask("lvm", true, true), now)
	if err == nil || out.Result != wire.Failed || out.Reason != wire.NotVerified || !strings.Contains(out.Message, "re-encrypted") {
		t.Errorf("%+v, %v", out.Replaced, err)
	}
	// A rerun, as after a crash before verification, does not report Done either.
	if out, err = Run(t.Context(), w, w, ask("lvm", true, true), now); err == nil || out.Result != wire.Refused || out.Reason != wire.OSDIDClaimed {
		t.Errorf("again: %+v, %v", out.Replaced, err)
	}
	w.falseSuccess = false
	if out, err = settle(t, w, ask("lvm", true, true), err); err != nil || out.Result != wire.Done || !strings.Contains(string(w.lvs["fast/db5"].head), out.UUID) {
		t.Errorf("after it was destroyed again: %+v, %v", out.Replaced, err)
	}
}

// A run that was killed before it checked the database leaves that to the next one.
func TestRerunVerifiesDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		encrypted bool
		change    func(w *world, l *lv)
		want      wire.Reason
	}{
		"whole":                           {false, func(*world, *lv) {}, ""},
		"whole, encrypted":                {true, func(*world, *lv) {}, ""},
		"the label of another":            {false, func(_ *world, l *lv) { l.head = labelOf(oldID, 5, true) }, wire.OSDIDClaimed},
		"no label":                        {false, func(_ *world, l *lv) { l.head = make([]byte, HeadSize) }, wire.OSDIDClaimed},
		"tagged for the old one":          {false, func(_ *world, l *lv) { l.tags = tagsOf(5, oldID, "db", false) }, wire.OSDIDClaimed},
		"gone":                            {false, func(w *world, _ *lv) { delete(w.lvs, "fast/db5") }, wire.OSDIDClaimed},
		"encrypted with the old key":      {true, func(_ *world, l *lv) { l.head = []byte(luksMagic + "old") }, wire.OSDIDClaimed},
		"not encrypted":                   {true, func(w *world, l *lv) { l.head = labelOf(w.uuid, 5, true) }, wire.OSDIDClaimed},
		"encrypted, and cannot be read":   {true, func(w *world, _ *lv) { w.fail = "head /dev/fast/db5" }, wire.NodeUnreadable},
		"cannot be read":                  {false, func(w *world, _ *lv) { w.fail = "head /dev/fast/db5" }, wire.NodeUnreadable},
		"cannot be activated":             {false, func(w *world, _ *lv) { w.fail = "vgchange --activate y fast" }, wire.NodeUnreadable},
		"encrypted, and no mon answers":   {true, func(w *world, _ *lv) { w.fail = "fits" }, wire.NodeUnreadable},
		"the OSD's volume cannot be read": {true, func(w *world, _ *lv) { w.fail = "head /dev/ceph-" }, wire.NodeUnreadable},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("lvm", true, c.encrypted)
			first, err := Run(t.Context(), w, w, ask("lvm", true, c.encrypted), now)
			if err != nil {
				t.Fatal(err)
			}
			c.change(w, w.lvs["fast/db5"])
			out, err := Run(t.Context(), w, w, ask("lvm", true, c.encrypted), now)
			if out.Reason != c.want || (err == nil) != (c.want == "") || c.want == "" && out.UUID != first.UUID || w.made != 1 {
				t.Errorf("%+v, %v, made %d; want %q", out.Replaced, err, w.made, c.want)
			}
		})
	}
}

func TestMappingIsClosedFirst(t *testing.T) {
	w := newWorld("lvm", true, true)
	w.open["m"] = "fast/db5"
	if out, err := Run(t.Context(), w, w, ask("lvm", true, true), now); err != nil || out.Result != wire.Done {
		t.Errorf("%+v, %v", out.Replaced, err)
	}
	if slices.Index(w.ran, "close") > slices.IndexFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") }) {
		t.Errorf("closed too late: %v", w.ran)
	}
}

// A mapping that is opened after all were closed is seen right before ceph-volume is run,
// also on a volume whose uuid is not the recorded one.
func TestMappingOpenedMeanwhile(t *testing.T) {
	for _, uuid := range []string{"LV-DB5", "LV-AGAIN"} {
		w := newWorld("lvm", true, true)
		w.opens, w.lvs["fast/db5"].uuid = "fast/db5", uuid
		if uuid != "LV-DB5" {
			w.lvs["fast/db5"].tags[volume.RemadeTag] = oldID
		}
		disks := fmt.Sprint(w.vgs)
		out, err := Run(t.Context(), w, w, ask("lvm", true, true), now)
		if err == nil || out.Result != wire.Refused || out.Reason != wire.MappingOpen || w.slot != "destroyed" || fmt.Sprint(w.vgs) != disks {
			t.Errorf("%s: %+v, %v, groups %v", uuid, out.Replaced, err, w.vgs)
		}
		if slices.ContainsFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") }) {
			t.Errorf("%s: ceph-volume was run", uuid)
		}
	}
}

// A DB volume recreated after a rollback has a new uuid. If an attempt is killed with its mapping
// open, the next one must find the mapping through the current LV.
func TestMappingOfRecreatedVolume(t *testing.T) {
	w := newWorld("lvm", true, true)
	r := ask("lvm", true, true)
	w.failAt = "mkfs"
	out, err := Run(t.Context(), w, w, r, now)
	if err == nil || !slices.Equal(out.Remade, []string{"fast/db5"}) {
		t.Fatalf("%+v, %v", out.Replaced, err)
	}
	w.slot, w.failAt = "destroyed", "killed"
	if _, err = Run(t.Context(), w, w, r, now); err == nil || w.open[w.lvs["fast/db5"].uuid] != "fast/db5" {
		t.Fatalf("%v, open %v", err, w.open)
	}
	held := w.lvs["fast/db5"].uuid
	w.slot, w.uuid, w.failAt, w.held[held] = "destroyed", "", "", true
	if out, err = Run(t.Context(), w, w, r, now); err == nil || out.Reason != wire.MappingOpen || w.made != 0 {
		t.Errorf("while it is in use: %+v, %v", out.Replaced, err)
	}
	delete(w.held, held)
	out, err = Run(t.Context(), w, w, r, now)
	if err != nil || out.Result != wire.Done || !strings.Contains(string(w.lvs["fast/db5"].head), out.UUID) {
		t.Errorf("%+v, %v", out.Replaced, err)
	}
}

// A kill before every single step, then runs until it is over: it ends with one OSD,
// the sibling untouched, and nothing written that is not ours.
func TestCrashes(t *testing.T) {
	for name, l := range layouts() {
		for _, fail := range []string{"", "mkfs"} {
			t.Run(name+" "+fail, func(t *testing.T) {
				runs := 0
				for at := 1; ; at++ {
					w := newWorld(mode(l[0]), l[1], l[2])
					w.failAt, w.crashAt = fail, at
					sib := w.sibling()
					r := ask(mode(l[0]), l[1], l[2])
					_, err := Run(t.Context(), w, w, r, now)
					crashed := w.calls >= at
					w.crashAt, w.failAt = 0, ""
					out, err := settle(t, w, r, err)
					if err != nil || out.Result != wire.Done || w.made != 1 {
						t.Fatalf("killed before call %d: %+v, %v, made %d\n%s", at, out.Replaced, err, w.made, strings.Join(w.ran, "\n"))
					}
					if w.sibling() != sib {
						t.Fatalf("killed before call %d: the sibling has changed", at)
					}
					for _, p := range w.writes {
						vg, _ := dataVolumeNames(r, oldID)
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

// settle returns the operator: it runs the node again, and destroys a claimed id again.
func settle(t *testing.T, w *world, r wire.Replace, err error) (Outcome, error) {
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
			w := newWorld(mode(l[0]), l[1], l[2])
			r := ask(mode(l[0]), l[1], l[2])
			vg, lvName := dataVolumeNames(r, oldID)
			w.slot, w.uuid = "new", "33333333-0000-4000-8000-000000000001"
			half := labelOf(w.uuid, 5, false)
			if !l[0] {
				w.uuid = volume.AttemptUUID([8]byte{3}, fsid, oldID)
				half = labelOf(w.uuid, -1, false)
			}
			if l[0] {
				w.vgs[vg] = newDev
				w.lvs[vg+"/"+lvName] = &lv{uuid: "HALF", size: 100 * gib, dev: newDev, tags: tagsOf(5, w.uuid, "block", l[2]), head: half}
				if l[2] {
					w.lvs[vg+"/"+lvName].head, w.lvs[vg+"/"+lvName].half = []byte(luksMagic+w.uuid), true
				}
			} else {
				w.raw[newDev] = half
			}
			if l[1] {
				w.lvs["fast/db5"].tags = tagsOf(5, w.uuid, "db", l[2])
			}
			out, err := Run(t.Context(), w, w, r, now)
			if err == nil || out.Reason != wire.OSDIDClaimed {
				t.Fatalf("%+v, %v", out.Replaced, err)
			}
			out, err = settle(t, w, r, err)
			if err != nil || out.Result != wire.Done || w.made != 1 {
				t.Errorf("%+v, %v", out.Replaced, err)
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
		"blank":                  {nil, wire.Done},
		"an attempt":             {labelOf(volume.AttemptUUID([8]byte{1}, fsid, oldID), 5, true), wire.Done},
		"a begun attempt":        {labelOf(volume.AttemptUUID([8]byte{2}, fsid, oldID), -1, false), wire.Done},
		"an attempt for another": {labelOf(volume.AttemptUUID([8]byte{1}, fsid, sibID), 5, true), wire.Refused},
		"an older disk of osd.5": {labelOf("44444444-0000-4000-8000-000000000001", 5, true), wire.Refused},
		"the old disk":           {labelOf(oldID, 5, true), wire.Refused},
		"a label without its id": {labelOf("44444444-0000-4000-8000-000000000001", -1, false), wire.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("raw", false, false)
			if c.label != nil {
				w.raw[newDev] = c.label
			}
			out, err := Run(t.Context(), w, w, ask("raw", false, false), now)
			if out.Result != c.want || (err == nil) != (c.want == wire.Done) {
				t.Fatalf("%+v, %v", out.Replaced, err)
			}
			if c.want == wire.Refused && (out.Reason != wire.DiskInUse || string(w.raw[newDev]) != string(c.label) || w.slot != "destroyed") {
				t.Errorf("%s; slot %s", out.Reason, w.slot)
			}
			if c.want == wire.Done && !volume.IsAttempt(out.UUID, fsid, oldID) {
				t.Errorf("the new uuid %s does not identify the replaced OSD", out.UUID)
			}
			if slices.ContainsFunc(w.ran, func(s string) bool { return strings.HasPrefix(s, "ceph-volume") }) {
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
		"whole":         {func(*lv) {}, true},
		"half a store":  {func(l *lv) { l.half = true }, false},
		"the old key":   {func(l *lv) { l.head = []byte(luksMagic + "old") }, false},
		"not encrypted": {func(l *lv) { l.head = nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("lvm", true, true)
			r := ask("lvm", true, true)
			first, err := Run(t.Context(), w, w, r, now)
			if err != nil {
				t.Fatal(err)
			}
			vg, lvName := dataVolumeNames(r, oldID)
			clear(w.open)
			c.change(w.lvs[vg+"/"+lvName])
			out, err := Run(t.Context(), w, w, r, now)
			if c.whole && (err != nil || out.UUID != first.UUID || w.made != 1) || !c.whole && (err == nil || out.Reason != wire.OSDIDClaimed) {
				t.Errorf("%+v, %v", out.Replaced, err)
			}
		})
	}
}

// Several OSDs of one disk: each takes its share of the new one.
func TestSet(t *testing.T) {
	other := "11111111-0000-4000-8000-000000000007"
	w := newWorld("lvm", false, false)
	r := ask("lvm", false, false)
	r.Set = []string{oldID, other}
	vg, mine := dataVolumeNames(r, oldID)
	out, err := Run(t.Context(), w, w, r, now)
	if err != nil || w.lvs[vg+"/"+mine].size != 50*gib {
		t.Fatalf("%+v, %v", out.Replaced, err)
	}
	// The second OSD's run finds the group of the first.
	_, theirs := dataVolumeNames(r, other)
	r.OldUUID = other
	w.lvs[vg+"/"+mine].tags = tagsOf(7, w.uuid, "block", false)
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, r, now); err != nil || w.lvs[vg+"/"+theirs] == nil || w.made != 2 {
		t.Errorf("%+v, %v", out.Replaced, err)
	}
	// An unrelated LV in the VG is not written.
	w.lvs[vg+"/x"] = &lv{uuid: "X", dev: newDev}
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, r, now); err == nil || out.Reason != wire.DiskInUse {
		t.Errorf("%+v, %v", out.Replaced, err)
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
	w := newWorld("raw", false, false)
	w.failAt = "taken"
	out, err := Run(t.Context(), w, w, ask("raw", false, false), now)
	if err == nil || out.Result != wire.Failed || out.Reason != wire.DiskInUse || out.Slot != wire.SlotNew || !strings.Contains(out.Message, "Has a FileSystem") {
		t.Errorf("%+v, %v", out.Replaced, err)
	}
	if len(w.raw) > 0 || w.disks[newDev].FSType != "ext4" {
		t.Errorf("the disk was written to: %v", w.raw)
	}
	// The id is released, and the next attempt refuses before it claims it.
	w.slot, w.uuid = "destroyed", ""
	if out, err = Run(t.Context(), w, w, ask("raw", false, false), now); err == nil || out.Result != wire.Refused || out.Slot != wire.SlotDestroyed {
		t.Errorf("the next attempt: %+v, %v", out.Replaced, err)
	}
}
