package sanitize

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

// Concurrent cleanups (a replaced Job's pod, or two clusters with one dataDir) share the scratch
// directory. Mixing up their copies could delete the store of a third cluster's stopped mon.
func TestTwoRunsOnOneHostDistinguishStores(t *testing.T) {
	h := newHost(t)
	mon := func(id, fsid string) string {
		h.touch("mon-" + id + "/data/store.db/CURRENT")
		if err := os.WriteFile(h.touch("mon-"+id+"/data/store.db/000008.sst"), []byte(fsid), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(h.dir, "data", "mon-"+id)
	}
	b, c := mon("b", theirs), mon("c", ours)
	other := &host{t: t, dir: h.dir}
	copied, goOn, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	other.then = func(name string, args []string) error {
		if name == "ceph-mon" && slices.Contains(args, "--id=c") {
			close(copied)
			<-goOn
		}
		return nil
	}
	begun := false
	h.then = func(name string, args []string) error {
		if name != "ceph-mon" || !slices.Contains(args, "--id=b") || begun {
			return nil
		}
		begun = true
		go func() {
			defer close(ended)
			_, _ = other.host().Clean(t.Context(), request())
		}()
		select {
		case <-copied:
		case <-time.After(300 * time.Millisecond): // it waits for its turn
		}
		return nil
	}
	r := h.clean(request())
	close(goOn)
	<-ended
	if !there(b) {
		t.Errorf("the store of another cluster is gone: %v", r)
	}
	if there(c) {
		t.Errorf("the cluster's own store is left: %v", r)
	}
}

// LV tags are rechecked just before the wipe: earlier disks can take hours, and the name may have
// been reused.
func TestVolumeIsVerifiedBeforeOverwrite(t *testing.T) {
	const lv = "TGhIGb-7saw-2ZSa-vETE-07lr-1jhE-tejScT"
	for name, change := range map[string]func(f *device.Found){
		"made again under its name":     func(f *device.Found) { f.LVUUID = "another" },
		"given to another OSD":          func(f *device.Found) { f.UUID = osd2 },
		"given to another cluster":      func(f *device.Found) { f.FSID = theirs },
		"no owner, with data":           func(f *device.Found) { f.UUID, f.ID = "", -1 },
		"in another group":              func(f *device.Found) { f.VG = "other" },
		"a database by now":             func(f *device.Found) { f.Role = device.RoleDB },
		"gone and another has the name": func(f *device.Found) { f.LV = "other" },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			p := h.disk("mapper/vg-lv", 64<<20, map[int64][]byte{0: block(osd1, "main", ours, 1), 8 << 20: []byte("somebody's data")})
			f := h.finds("vg/lv", "lvm", osd1, ours, 1, device.RoleBlock)
			f.VG, f.LV, f.LVUUID = "vg", "lv", lv
			now := *f
			change(&now)
			h.later = []device.Found{now}
			req := request(task.OSD{ID: 1, UUID: osd1})
			req.Method = task.Complete
			r := h.clean(req)
			if got := string(h.read(p, 8<<20, 15)); got != "somebody's data" {
				t.Errorf("%q: it was overwritten", got)
			}
			if len(r.Failures()) == 0 || len(h.runs) > 0 {
				t.Errorf("%v, ran %v", r, h.runs)
			}
		})
	}
}

func TestVolumeIsVerifiedAgainOnceOpen(t *testing.T) {
	h := newHost(t)
	p := h.disk("mapper/vg-lv", 64<<20, map[int64][]byte{8 << 20: []byte("somebody's data")})
	f := h.finds("vg/lv", "lvm", osd1, ours, 1, device.RoleBlock)
	f.VG, f.LV, f.LVUUID = "vg", "lv", "first"
	h.then = func(string, []string) error { // during the activation
		h.later = []device.Found{*f}
		h.later[0].LVUUID = "another"
		return nil
	}
	req := request(task.OSD{ID: 1, UUID: osd1})
	req.Method = task.Complete
	if r := h.clean(req); len(r.Failures()) == 0 || string(h.read(p, 8<<20, 15)) != "somebody's data" {
		t.Errorf("it was overwritten: %v", r)
	}
}
