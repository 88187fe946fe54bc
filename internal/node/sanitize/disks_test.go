package sanitize

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// The request expects osd.1. Each case gives what the scan has found, and wants the parts that findParts chooses, followed
// by the expected OSDs that reportMissing reports.
func TestChoose(t *testing.T) {
	on := func(name, mode, uuid, fsid string, id int, role device.Role) device.Found {
		return device.Found{ID: id, UUID: uuid, FSID: fsid, Role: role, Path: "/dev/" + name, Mode: mode}
	}
	const data, db = device.RoleBlock, device.RoleDB
	devices := []device.Device{
		{Name: "crypt", Path: "/dev/crypt", Type: device.Crypt},
		{Name: "sdp", Path: "/dev/sdp", Children: []string{"unlisted", "crypt"}},
	}
	for name, c := range map[string]struct {
		found []device.Found
		want  string
	}{
		"without a uuid":             {found: []device.Found{on("sdb", "raw", "", ourFSID, 1, data)}, want: "osd.1: absent"},
		"data of an unknown cluster": {found: []device.Found{on("sdb", "raw", osd1, "", 1, data)}, want: "osd.1: absent"},
		"a volume of no cluster":     {found: []device.Found{on("lv", "lvm", osd1, "", 1, db)}, want: "osd.1: absent"},
		"only its database": {
			found: []device.Found{on("sdb", "raw", osd1, "", -1, db)},
			want:  "db of osd.1 on /dev/sdb; osd.1: absent",
		},
		"another OSD, without an id": {
			found: []device.Found{on("sdb", "raw", osd2, ourFSID, -1, data)},
			want:  "OSD " + osd2 + " on /dev/sdb; osd.1: absent",
		},
		"the inside of a volume": {
			found: []device.Found{on("lv", "lvm", osd1, ourFSID, 1, data), on("sdb", "raw", osd1, ourFSID, 1, data)},
			want:  "osd.1 on /dev/lv",
		},
		"volumes with different ids": {
			found: []device.Found{on("lv", "lvm", osd1, ourFSID, 1, data), on("db", "lvm", osd1, ourFSID, 2, db)},
			want:  "osd.1 on /dev/lv; db of osd.2 on /dev/db",
		},
		"a disk with other children": {found: []device.Found{on("sdp", "raw", osd1, ourFSID, 1, data)}, want: "osd.1 on /dev/sdp"},
		"in a mapping of the user": {
			found: []device.Found{on("crypt", "raw", osd1, ourFSID, 1, data)},
			want:  "osd.1 on /dev/crypt, refused",
		},
		"in a mapping of ceph-volume": {found: []device.Found{on("crypt", "lvm", osd1, ourFSID, 1, data)}, want: "osd.1 on /dev/crypt"},
	} {
		observed, req := inspect.Result{Devices: devices, Found: c.found}, request(task.OSD{ID: 1, UUID: osd1})
		parts := findParts(observed, req)
		var got []string
		for _, p := range parts {
			got = append(got, p.item("", "").What+" on "+p.Path)
			if p.problem != "" {
				got[len(got)-1] += ", refused"
			}
		}
		for _, item := range reportMissing(observed, req, parts) {
			got = append(got, fmt.Sprint(item.What, ": ", item.Outcome))
		}
		if text := strings.Join(got, "; "); text != c.want {
			t.Errorf("%s: %s, want %s", name, text, c.want)
		}
	}
}

// volume gives an OSD a small logical volume, which the scan reports as a part of osd.1.
func (h *host) volume(name, uuid, fsid string, role device.Role) *device.Found {
	h.disk("mapper/vg-"+name, label.Size, map[int64][]byte{0: dataLabel(uuid, fsid, 1)})
	f := h.finds("mapper/vg-"+name, "lvm", uuid, fsid, 1, role)
	f.VG, f.LV, f.LVUUID = "vg", name, "uuid-"+name
	return f
}

// rawDisk gives an OSD a small raw disk, which the scan reports as osd.2. It returns the path of the disk's file.
func (h *host) rawDisk(name, uuid, fsid string) string {
	h.findsRawData(name, uuid, fsid, 2)
	return h.disk(name, label.Size, map[int64][]byte{0: dataLabel(uuid, fsid, 2)})
}

// Each case starts with osd.1 on one LV, changes something, and checks which programs the cleanup runs and how it ends.
func TestStepsOfAVolume(t *testing.T) {
	encrypted := func(h *host) { h.found[0].Encrypted = true }
	mapped := func(h *host) { encrypted(h); h.disk("mapper/uuid-lv", label.Size, nil) }
	failing := func(what string) func(*host) { return func(h *host) { h.fails = what } }
	const zapped = "lvchange vgmknodes ceph-volume"
	for name, c := range map[string]struct {
		before func(*host)
		// wantPrograms are the programs that run, in order.
		wantPrograms string
		// wantMessages has the start of each item's message, separated by "|". "-" stands for a success.
		wantMessages string
	}{
		"plain, without a uuid": {before: func(h *host) { h.found[0].LVUUID = "" }, wantPrograms: zapped, wantMessages: "-"},
		"encrypted and closed":  {before: encrypted, wantPrograms: zapped, wantMessages: "-"},
		"encrypted, without a uuid": {
			before:       func(h *host) { encrypted(h); h.found[0].LVUUID = "" },
			wantMessages: "ceph-volume does not report",
		},
		"its mapping stays open": {
			before:       func(h *host) { mapped(h); h.fails = "cryptsetup" },
			wantPrograms: "cryptsetup",
			wantMessages: "closing its mapping",
		},
		"the scan fails":         {before: failing("scan 1"), wantMessages: "scan 1 has failed"},
		"lvs fails":              {before: failing("lvs"), wantMessages: "verifying its owner"},
		"it cannot be activated": {before: failing("lvchange"), wantPrograms: "lvchange", wantMessages: "activating it"},
		"it cannot be linked":    {before: failing("vgmknodes"), wantPrograms: "lvchange vgmknodes", wantMessages: "creating its link"},
		"ceph-volume fails":      {before: failing("ceph-volume"), wantPrograms: zapped, wantMessages: "ceph-volume has failed"},
		"the second scan fails":  {before: failing("scan 2"), wantPrograms: zapped, wantMessages: "checking whether"},
		"only volumes are looked for": {
			before:       func(h *host) { h.rawDisk("sdb", osd2, ourFSID); h.fails = "scan 2" },
			wantPrograms: zapped,
			wantMessages: "checking whether|-",
		},
		"a raw disk stays listed":    {before: func(h *host) { h.rawDisk("sdb", osd2, ourFSID) }, wantPrograms: zapped, wantMessages: "-|-"},
		"a clone in another cluster": {before: func(h *host) { h.rawDisk("sdb", osd1, otherFSID) }, wantPrograms: zapped, wantMessages: "-"},
		"a raw disk in a mapping": {
			before: func(h *host) {
				h.rawDisk("sdb", osd2, ourFSID)
				h.devices[1].Type = device.Crypt
			},
			wantPrograms: zapped,
			wantMessages: "-|is in an encrypted mapping",
		},
		"one of two parts fails": {
			before: func(h *host) {
				encrypted(h)
				h.found[0].LVUUID = ""
				h.volume("db", osd1, ourFSID, device.RoleDB)
			},
			wantPrograms: "lvchange vgmknodes",
			wantMessages: "ceph-volume does not report|another part",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.volume("lv", osd1, ourFSID, device.RoleBlock)
			c.before(h)
			var ran []string
			h.onRun = func(name string, _ []string) error {
				ran = append(ran, name)
				if name == "ceph-volume" {
					h.found = h.found[1:]
				}
				return nil
			}

			items := h.clean(request()).Items

			matches := func(item task.Item, want string) bool {
				return (item.Outcome == task.Cleaned) == (want == "-") && strings.HasPrefix(item.Message+"-", want)
			}
			if strings.Join(ran, " ") != c.wantPrograms || !slices.EqualFunc(items, strings.Split(c.wantMessages, "|"), matches) {
				t.Errorf("ran %v and reported %v, want %q and %q", ran, items, c.wantPrograms, c.wantMessages)
			}
		})
	}
}

// The volume is so small that each pass writes one chunk, and so does each verification read. The number of chunks
// therefore shows the passes: the requested passes are verified once, and so is a final pass of zeros.
func TestRoundsOnAVolume(t *testing.T) {
	for name, c := range map[string]struct {
		method, source         string
		iterations, wantChunks int
	}{
		"quick is left to ceph-volume": {method: task.Quick, source: task.Zero, iterations: 1, wantChunks: 0},
		"complete":                     {method: task.Complete, source: task.Zero, iterations: 1, wantChunks: 2},
		"random, then zeros":           {method: task.Quick, source: task.Random, iterations: 1, wantChunks: 4},
		"twice, then zeros":            {method: task.Quick, source: task.Zero, iterations: 2, wantChunks: 5},
	} {
		h, req, ctx := newHost(t), request(), &chunkCounter{Context: t.Context()}
		req.Method, req.Source, req.Iterations = c.method, c.source, c.iterations
		m, err := methodOf(req)
		h.must(err)
		item := h.host().overwritePart(ctx, req, part{Found: *h.volume("lv", osd1, ourFSID, device.RoleBlock)}, m)
		if item.Outcome != task.Cleaned || ctx.n != c.wantChunks {
			t.Errorf("%s: %v after %d chunks, want %d", name, item, ctx.n, c.wantChunks)
		}
	}
}

// The other cluster has OSDs on sdb and sdc, and Foreign may wipe only the one on sdb. It must wipe nothing if that
// cluster may still be running.
func TestForeign(t *testing.T) {
	const encryptedOSD, plainOSD = true, false
	// unopenable adds an OSD on a device that cannot be opened, which counts as being in use.
	unopenable := func(fsid string, encrypted bool) func(*host) {
		return func(h *host) { h.findsRawData("sdz", osd2, fsid, 2).Encrypted = encrypted }
	}
	for name, c := range map[string]struct {
		before  func(*host)
		wantErr string
	}{
		"another of its disks may be in use": {before: unopenable(otherFSID, plainOSD), wantErr: "dev/sdz: no such file"},
		"a disk cannot be read": {
			before:  func(h *host) { h.unreadable = map[string]error{"sdz": inspect.ErrStalled} },
			wantErr: "a disk that cannot be read (sdz",
		},
		"a card reader is empty":      {before: func(h *host) { h.unreadable = map[string]error{"sdy": syscall.ENOMEDIUM} }},
		"an encrypted volume is held": {before: unopenable(otherFSID, encryptedOSD)},
		"a disk of ours is in use":    {before: unopenable(ourFSID, plainOSD)},
		"the disk has changed": {
			before:  func(h *host) { h.disk("sdb", label.Size, map[int64][]byte{0: dataLabel(osd2, ourFSID, 2)}) },
			wantErr: "something else",
		},
	} {
		h := newHost(t)
		selected, unselected := h.rawDisk("sdb", osd1, otherFSID), h.rawDisk("sdc", osd2, otherFSID)
		c.before(h)
		devices := []device.Device{{Name: "sdy"}, {Name: "sdz", Size: 1 << 40}}
		err := h.host().Foreign(t.Context(), inspect.Result{Devices: devices, Found: h.found, Unreadable: h.unreadable}, otherFSID, map[string]string{osd1: otherFSID})
		if (err == nil) != (c.wantErr == "") || !strings.Contains(fmt.Sprint(err), c.wantErr) {
			t.Errorf("%s: error = %v, want %q", name, err, c.wantErr)
		}
		if h.isWiped(selected) != (c.wantErr == "") || h.isWiped(unselected) || h.scans > 0 {
			t.Errorf("%s: the wrong disks were wiped, or scanned again", name)
		}
	}
}
