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
	foreignStore, ownStore := mon("b", otherFSID), mon("c", ourFSID)

	// The second run stops once it has copied the store of mon.c, which is ours, to the scratch directory.
	secondRun := &host{t: t, dir: h.dir}
	secondHasCopied, resumeSecond, secondEnded := make(chan struct{}), make(chan struct{}), make(chan struct{})
	secondRun.onRun = func(name string, args []string) error {
		if name == "ceph-mon" && slices.Contains(args, "--id=c") {
			close(secondHasCopied)
			<-resumeSecond
		}
		return nil
	}

	// The first run starts the second just when it is about to read the fsid from its copy of mon.b. Without the lock, it
	// would then read our fsid from the copy of mon.c.
	begun := false
	h.onRun = func(name string, args []string) error {
		if name != "ceph-mon" || !slices.Contains(args, "--id=b") || begun {
			return nil
		}
		begun = true
		go func() {
			defer close(secondEnded)
			_, _ = secondRun.host().Clean(t.Context(), request())
		}()
		select {
		case <-secondHasCopied:
		case <-time.After(300 * time.Millisecond): // The second run waits for the lock, as it should.
		}
		return nil
	}

	report := h.clean(request())
	close(resumeSecond)
	<-secondEnded
	if !exists(foreignStore) {
		t.Errorf("the store of another cluster is gone: %v", report)
	}
	if exists(ownStore) {
		t.Errorf("the cluster's own store is left: %v", report)
	}
}

// LV tags are rechecked just before the wipe: earlier disks can take hours, and the name may have
// been reused.
func TestVolumeIsVerifiedBeforeOverwrite(t *testing.T) {
	const lvUUID = "TGhIGb-7saw-2ZSa-vETE-07lr-1jhE-tejScT"
	for name, change := range map[string]func(f *device.Found){
		"made again under its name":     func(f *device.Found) { f.LVUUID = "another" },
		"given to another OSD":          func(f *device.Found) { f.UUID = osd2 },
		"given to another cluster":      func(f *device.Found) { f.FSID = otherFSID },
		"no owner, with data":           func(f *device.Found) { f.UUID, f.ID = "", -1 },
		"in another group":              func(f *device.Found) { f.VG = "other" },
		"a database by now":             func(f *device.Found) { f.Role = device.RoleDB },
		"gone and another has the name": func(f *device.Found) { f.LV = "other" },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			path := h.disk("mapper/vg-lv", 64<<20, map[int64][]byte{0: dataLabel(osd1, ourFSID, 1), 8 << 20: []byte("somebody's data")})
			f := h.finds("vg/lv", "lvm", osd1, ourFSID, 1, device.RoleBlock)
			f.VG, f.LV, f.LVUUID = "vg", "lv", lvUUID
			now := *f
			change(&now)
			h.lvsAfterScan = []device.Found{now}
			req := request(task.OSD{ID: 1, UUID: osd1})
			req.Method = task.Complete
			report := h.clean(req)
			if got := string(h.read(path, 8<<20, 15)); got != "somebody's data" {
				t.Errorf("%q: it was overwritten", got)
			}
			if len(report.Failures()) == 0 || len(h.runs) > 0 {
				t.Errorf("report = %v after running %v, want a failure and no program", report, h.runs)
			}
		})
	}
}

// The LV is replaced by another of the same name after the first check of its tags, while it is being activated.
func TestVolumeIsVerifiedAgainOnceOpen(t *testing.T) {
	h := newHost(t)
	path := h.disk("mapper/vg-lv", 64<<20, map[int64][]byte{8 << 20: []byte("somebody's data")})
	f := h.finds("vg/lv", "lvm", osd1, ourFSID, 1, device.RoleBlock)
	f.VG, f.LV, f.LVUUID = "vg", "lv", "first"
	h.onRun = func(string, []string) error { // during the activation
		h.lvsAfterScan = []device.Found{*f}
		h.lvsAfterScan[0].LVUUID = "another"
		return nil
	}
	req := request(task.OSD{ID: 1, UUID: osd1})
	req.Method = task.Complete
	if report := h.clean(req); len(report.Failures()) == 0 || string(h.read(path, 8<<20, 15)) != "somebody's data" {
		t.Errorf("it was overwritten: %v", report)
	}
}
