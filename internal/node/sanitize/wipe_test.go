package sanitize

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// chunks is a context that calls before ahead of each chunk that is written or read back. They count from 1.
type chunks struct {
	context.Context
	n      int
	before func(n int) error
}

func (c *chunks) Err() error {
	if c.n++; c.before == nil {
		return nil
	}
	return c.before(c.n)
}

func (h *host) open(size int64, blocks map[int64][]byte) disk {
	h.t.Helper()
	d, err := openExclusive(h.disk("sdb", size, blocks))
	h.must(err)
	h.t.Cleanup(func() { _ = d.file.Close() })
	return d
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func TestCopiesAreWipedOnlyInRange(t *testing.T) {
	const first, second = 1 << 30, 10 << 30
	l := block(osd1, "main", ours, 1)
	for name, c := range map[string]struct {
		from, to      int64
		first, second bool
	}{
		"both, exactly":              {first, second + label.Size, true, true},
		"the first begins too early": {first + 1, second + label.Size, false, true},
		"the second ends too late":   {first, second + label.Size - 1, true, false},
	} {
		h := newHost(t)
		d := h.open(101<<30, map[int64][]byte{first: l, second: l})
		h.must(d.wipeLabelCopies(t.Context(), osd1, c.from, c.to))
		if a, b := zero(h.read(d.file.Name(), first, 64)), zero(h.read(d.file.Name(), second, 64)); a != c.first || b != c.second {
			t.Errorf("%s: wiped %t and %t", name, a, b)
		}
	}
}

func TestDamagedLabelIsDataUnlessItIsTheFirst(t *testing.T) {
	damaged := block(osd1, "main", ours, 1)[:61]
	d := newHost(t).open(2<<30, map[int64][]byte{0: damaged, 1 << 30: damaged})
	for at, fails := range map[int64]bool{0: true, 1 << 30: false} {
		if found, err := d.hasLabelAt(at, osd1); found || (err != nil) != fails {
			t.Errorf("at %d: %t, %v", at, found, err)
		}
	}
}

func TestUnreadableCopyIsNotTakenForWiped(t *testing.T) {
	d := newHost(t).open(edgeSize, nil)
	d.size = 2 << 30 // The file ends before the first copy, so reading the copy fails.

	if err := d.verifyNoLabel(osd1); err == nil {
		t.Error("verifyNoLabel succeeded, want an error for the copy that it could not read")
	}
}

func TestUnreadableCopyIsOverwritten(t *testing.T) {
	d := newHost(t).open(edgeSize, nil)
	d.size = 2 << 30 // The file ends before the first copy, so the copy can be read only after a write.

	if err := d.wipe(t.Context(), osd1, method{iterations: 1}); err != nil {
		t.Errorf("wipe = %v, want it to overwrite the copy that it could not read", err)
	}
}

func TestWipeNoticesEveryFailure(t *testing.T) {
	l, quick := block(osd1, "main", ours, 1), method{iterations: 1}
	interrupt := func(*os.File) error { return context.Canceled }
	write := func(at int64, b []byte) func(*os.File) error {
		return func(f *os.File) error {
			_, err := f.WriteAt(b, at)
			return err
		}
	}
	for name, c := range map[string]struct {
		size   int64
		method method
		chunk  int
		fault  func(*os.File) error
	}{
		"in the middle":             {3 * edgeSize, method{complete: true, iterations: 1}, 1, interrupt},
		"at a copy of the label":    {2 << 30, quick, 1, interrupt},
		"at the end of the disk":    {2 * edgeSize, quick, 1, interrupt},
		"in the random round":       {label.Size, method{random: true, iterations: 1}, 1, interrupt},
		"in the round of zeros":     {label.Size, quick, 1, interrupt},
		"a write is lost":           {label.Size, quick, 2, write(100, []byte("old"))},
		"a copy of the label stays": {2 << 30, quick, 3, write(1<<30, l)},
	} {
		t.Run(name, func(t *testing.T) {
			blocks := map[int64][]byte{0: l}
			if c.size > 1<<30 {
				blocks[1<<30] = l
			}
			d := newHost(t).open(c.size, blocks)
			ctx := &chunks{Context: t.Context(), before: func(n int) error {
				if n != c.chunk {
					return nil
				}
				return c.fault(d.file)
			}}
			if err := d.wipe(ctx, osd1, c.method); err == nil || c.chunk == 1 && !errors.Is(err, context.Canceled) {
				t.Errorf("the wipe has gone on: %v", err)
			}
		})
	}
}

func TestEmptyDeviceIsNotOpened(t *testing.T) {
	if _, err := openExclusive(newHost(t).disk("sdb", 0, nil)); err == nil {
		t.Error("a device without a size would count as wiped")
	}
}
