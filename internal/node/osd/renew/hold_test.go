package renew

import (
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// When a disk is pulled, the kernel gives its name to the next disk that is plugged in, unless the pulled disk is still held
// open. LVM knows disks only by name, and would then write to a stranger's disk.
//
// This test swaps each disk before each call that a replacement makes. The stranger's disk must never be written, and
// every disk must be released in the end.
func TestADiskIsPulledAtAnyTime(t *testing.T) {
	sharedDB := func() (*world, wire.Replace) { return newWorld(encryptedWithDB), requestFor(encryptedWithDB) }
	rawOSD := func() (*world, wire.Replace) { return newWorld(rawLayout), requestFor(rawLayout) }
	newMetadataDevice := func() (*world, wire.Replace) { return lostMetadataDevice(encryptedWithDB) }
	onlyDBInItsVG := func() (*world, wire.Replace) {
		w := newWorld(lvmWithDB)
		delete(w.lvs, "fast/db6")
		req := requestFor(lvmWithDB)
		req.Siblings = nil
		return w, req
	}

	for name, c := range map[string]struct {
		setUp func() (*world, wire.Replace)
		// failAt is as in world.
		failAt string
		// recreatesVG means that the rollback removes the DB's VG, so that the cleanup writes to the metadata device too.
		recreatesVG bool
	}{
		"shared database":                    {setUp: sharedDB},
		"its mkfs fails":                     {setUp: sharedDB, failAt: "mkfs"},
		"refused":                            {setUp: sharedDB, failAt: "before"},
		"own database":                       {setUp: onlyDBInItsVG},
		"its mkfs fails, and the group goes": {setUp: onlyDBInItsVG, failAt: "mkfs", recreatesVG: true},
		"metadata device":                    {setUp: newMetadataDevice},
		"raw":                                {setUp: rawOSD},
		"raw, mkfs fails":                    {setUp: rawOSD, failAt: "mkfs"},
	} {
		t.Run(name, func(t *testing.T) {
			// A run without a swap shows how many calls there are.
			undisturbed, req := c.setUp()
			undisturbed.failAt = c.failAt
			_, _ = Run(t.Context(), undisturbed, undisturbed, req, now)
			if got := undisturbed.timesRun("vgcreate"); c.recreatesVG && got != 2 {
				t.Fatalf("%d VGs were created, want 2, for the data and the DB:\n%s", got, strings.Join(undisturbed.ran, "\n"))
			}

			for path := range undisturbed.disks {
				for call := 1; call <= undisturbed.calls; call++ {
					w, req := c.setUp()
					w.failAt = c.failAt
					w.swapAt = call
					w.swapPath = path

					_, _ = Run(t.Context(), w, w, req, now)

					if slices.Contains(w.writes, strangersDisk) {
						t.Errorf("%s was pulled before call %d, and the disk that got its name was written:\n%s", path, call, strings.Join(w.ran, "\n"))
					}
					for disk, handles := range w.holds {
						if handles != 0 {
							t.Errorf("%s is held %d times at the end, want 0", disk, handles)
						}
					}
				}
			}
		})
	}
}

// A failed attempt removes its VG, but udev misses that and still reports an LVM signature. The cleanup must make udev
// probe the disk again, or every later attempt would refuse the disk as not blank.
func TestUdevMissesThatADiskIsBlank(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			w := newWorld(l)
			w.udevStale = true
			w.failAt = "mkfs"
			if out, err := Run(t.Context(), w, w, requestFor(l), now); err == nil {
				t.Fatalf("got %+v; want the first attempt to fail", out.Replaced)
			}

			// The operator destroys the id again, and the next attempt succeeds.
			w.slot, w.uuid = "destroyed", ""
			w.failAt = ""
			if out, err := Run(t.Context(), w, w, requestFor(l), now); err != nil || out.Result != wire.Done || len(out.Warnings) > 0 {
				t.Errorf("got %+v, %v; want Done without warnings", out.Replaced, err)
			}
		})
	}
}
