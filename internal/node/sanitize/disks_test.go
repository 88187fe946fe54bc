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

func TestChoose(t *testing.T) {
	on := func(name, mode, uuid, fsid string, id int, role device.Role) device.Found {
		return device.Found{OSD: device.OSD{ID: id, UUID: uuid, FSID: fsid, Role: role}, Path: "/dev/" + name, Mode: mode}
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
		"without a uuid":              {[]device.Found{on("sdb", "raw", "", ours, 1, data)}, "osd.1: absent"},
		"data of an unknown cluster":  {[]device.Found{on("sdb", "raw", osd1, "", 1, data)}, "osd.1: absent"},
		"a volume of no cluster":      {[]device.Found{on("lv", "lvm", osd1, "", 1, db)}, "osd.1: absent"},
		"only its database":           {[]device.Found{on("sdb", "raw", osd1, "", -1, db)}, "db of osd.1 on /dev/sdb; osd.1: absent"},
		"another OSD, without an id":  {[]device.Found{on("sdb", "raw", osd2, ours, -1, data)}, "OSD " + osd2 + " on /dev/sdb; osd.1: absent"},
		"the inside of a volume":      {[]device.Found{on("lv", "lvm", osd1, ours, 1, data), on("sdb", "raw", osd1, ours, 1, data)}, "osd.1 on /dev/lv"},
		"volumes with different ids":  {[]device.Found{on("lv", "lvm", osd1, ours, 1, data), on("db", "lvm", osd1, ours, 2, db)}, "osd.1 on /dev/lv; db of osd.2 on /dev/db"},
		"a disk with other children":  {[]device.Found{on("sdp", "raw", osd1, ours, 1, data)}, "osd.1 on /dev/sdp"},
		"in a mapping of the user":    {[]device.Found{on("crypt", "raw", osd1, ours, 1, data)}, "osd.1 on /dev/crypt, refused"},
		"in a mapping of ceph-volume": {[]device.Found{on("crypt", "lvm", osd1, ours, 1, data)}, "osd.1 on /dev/crypt"},
	} {
		observed, req := inspect.Result{Devices: devices, Found: c.found}, request(task.OSD{ID: 1, UUID: osd1})
		parts := findParts(observed, req)
		var got []string
		for _, p := range parts {
			if got = append(got, p.item("", "").What+" on "+p.Path); p.problem != "" {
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

// volume gives an OSD a small logical volume.
func (h *host) volume(name, uuid, fsid string, role device.Role) *device.Found {
	h.disk("mapper/vg-"+name, label.Size, map[int64][]byte{0: block(uuid, "main", fsid, 1)})
	f := h.finds("mapper/vg-"+name, "lvm", uuid, fsid, 1, role)
	f.VG, f.LV, f.LVUUID = "vg", name, "uuid-"+name
	return f
}

// rawDisk gives an OSD a small disk.
func (h *host) rawDisk(name, uuid, fsid string) string {
	h.finds(name, "raw", uuid, fsid, 2, device.RoleBlock)
	return h.disk(name, label.Size, map[int64][]byte{0: block(uuid, "main", fsid, 2)})
}

// Each case starts with osd.1 on one volume.
func TestStepsOfAVolume(t *testing.T) {
	encrypted := func(h *host) { h.found[0].Encrypted = true }
	mapped := func(h *host) { encrypted(h); h.disk("mapper/uuid-lv", label.Size, nil) }
	failing := func(what string) func(*host) { return func(h *host) { h.fails = what } }
	const zapped = "lvchange ceph-volume"
	for name, c := range map[string]struct {
		before func(*host)
		// ran are the programs, and failures the starts of the messages of the items, "-" for a success.
		ran, failures string
	}{
		"plain, without a uuid":       {func(h *host) { h.found[0].LVUUID = "" }, zapped, "-"},
		"encrypted and closed":        {encrypted, zapped, "-"},
		"encrypted, without a uuid":   {func(h *host) { encrypted(h); h.found[0].LVUUID = "" }, "", "ceph-volume does not report"},
		"its mapping stays open":      {func(h *host) { mapped(h); h.fails = "cryptsetup" }, "cryptsetup", "closing its mapping"},
		"the scan fails":              {failing("scan 1"), "", "scan 1 has failed"},
		"lvs fails":                   {failing("lvs"), "", "verifying its owner"},
		"it cannot be activated":      {failing("lvchange"), "lvchange", "activating it"},
		"ceph-volume fails":           {failing("ceph-volume"), zapped, "ceph-volume has failed"},
		"the second scan fails":       {failing("scan 2"), zapped, "checking whether"},
		"only volumes are looked for": {func(h *host) { h.rawDisk("sdb", osd2, ours); h.fails = "scan 2" }, zapped, "checking whether|-"},
		"a raw disk stays listed":     {func(h *host) { h.rawDisk("sdb", osd2, ours) }, zapped, "-|-"},
		"a clone in another cluster":  {func(h *host) { h.rawDisk("sdb", osd1, theirs) }, zapped, "-"},
		"a raw disk in a mapping": {func(h *host) {
			h.rawDisk("sdb", osd2, ours)
			h.devs[1].Type = device.Crypt
		}, zapped, "-|is in an encrypted mapping"},
		"one of two parts fails": {func(h *host) {
			encrypted(h)
			h.found[0].LVUUID = ""
			h.volume("db", osd1, ours, device.RoleDB)
		}, "lvchange", "ceph-volume does not report|another part"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.volume("lv", osd1, ours, device.RoleBlock)
			c.before(h)
			var ran []string
			h.then = func(name string, _ []string) error {
				if ran = append(ran, name); name == "ceph-volume" {
					h.found = h.found[1:]
				}
				return nil
			}
			items := h.clean(request()).Items
			if strings.Join(ran, " ") != c.ran || !slices.EqualFunc(items, strings.Split(c.failures, "|"), func(item task.Item, want string) bool {
				return (item.Outcome == task.Cleaned) == (want == "-") && strings.HasPrefix(item.Message+"-", want)
			}) {
				t.Errorf("ran %v: %v", ran, items)
			}
		})
	}
}

// A round writes a small volume in one chunk, and the last round of a kind is read back.
func TestRoundsOnAVolume(t *testing.T) {
	for name, c := range map[string]struct {
		method, source     string
		iterations, chunks int
	}{
		"quick is left to ceph-volume": {task.Quick, task.Zero, 1, 0},
		"complete":                     {task.Complete, task.Zero, 1, 2},
		"random, then zeros":           {task.Quick, task.Random, 1, 4},
		"twice, then zeros":            {task.Quick, task.Zero, 2, 5},
	} {
		h, req, ctx := newHost(t), request(), &chunks{Context: t.Context()}
		req.Method, req.Source, req.Iterations = c.method, c.source, c.iterations
		m, err := methodOf(req)
		h.must(err)
		item := h.host().overwritePart(ctx, req, part{Found: *h.volume("lv", osd1, ours, device.RoleBlock)}, m)
		if item.Outcome != task.Cleaned || ctx.n != c.chunks {
			t.Errorf("%s: %v after %d chunks, want %d", name, item, ctx.n, c.chunks)
		}
	}
}

// Foreign is asked to wipe osd1 of the other cluster, on sdb.
func TestForeign(t *testing.T) {
	unopenable := func(fsid string, encrypted bool) func(*host) {
		return func(h *host) { h.finds("sdz", "raw", osd2, fsid, 2, device.RoleBlock).Encrypted = encrypted }
	}
	for name, c := range map[string]struct {
		before  func(*host)
		failure string
	}{
		"another of its disks may be in use": {unopenable(theirs, false), "dev/sdz: no such file"},
		"a disk cannot be read":              {func(h *host) { h.bad = map[string]error{"sdz": inspect.ErrStalled} }, "a disk that cannot be read (sdz"},
		"a card reader is empty":             {func(h *host) { h.bad = map[string]error{"sdy": syscall.ENOMEDIUM} }, ""},
		"an encrypted volume is held":        {unopenable(theirs, true), ""},
		"a disk of ours is in use":           {unopenable(ours, false), ""},
		"the disk has changed":               {func(h *host) { h.disk("sdb", label.Size, map[int64][]byte{0: block(osd2, "main", ours, 2)}) }, "something else"},
	} {
		h := newHost(t)
		wanted, other := h.rawDisk("sdb", osd1, theirs), h.rawDisk("sdc", osd2, theirs)
		c.before(h)
		devices := []device.Device{{Name: "sdy"}, {Name: "sdz", Size: 1 << 40}}
		err := h.host().Foreign(t.Context(), inspect.Result{Devices: devices, Found: h.found, Unreadable: h.bad}, theirs, map[string]string{osd1: theirs})
		if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) {
			t.Errorf("%s: %v", name, err)
		}
		if zero(h.read(wanted, 0, 64)) != (c.failure == "") || zero(h.read(other, 0, 64)) || h.scans > 0 {
			t.Errorf("%s: the wrong disks were wiped, or scanned again", name)
		}
	}
}
