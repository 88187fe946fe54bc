package sanitize

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// chunkCounter is a context that counts the chunks that are written or read back, because a wipe checks its context before
// each. before, if set, is called with the chunk's number, counted from 1.
type chunkCounter struct {
	context.Context
	n      int
	before func(n int) error
}

func (c *chunkCounter) Err() error {
	c.n++
	if c.before == nil {
		return nil
	}
	return c.before(c.n)
}

// open adds the disk sdb and opens it exclusively.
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
	osdLabel := dataLabel(osd1, ourFSID, 1)
	for name, c := range map[string]struct {
		from, to              int64
		wantFirst, wantSecond bool
	}{
		"both, exactly":              {from: first, to: second + label.Size, wantFirst: true, wantSecond: true},
		"the first begins too early": {from: first + 1, to: second + label.Size, wantSecond: true},
		"the second ends too late":   {from: first, to: second + label.Size - 1, wantFirst: true},
	} {
		h := newHost(t)
		d := h.open(101<<30, map[int64][]byte{first: osdLabel, second: osdLabel})
		h.must(d.wipeLabelCopies(t.Context(), osd1, c.from, c.to))

		gotFirst := allZero(h.read(d.file.Name(), first, 64))
		gotSecond := allZero(h.read(d.file.Name(), second, 64))
		if gotFirst != c.wantFirst || gotSecond != c.wantSecond {
			t.Errorf("%s: wiped %t and %t, want %t and %t", name, gotFirst, gotSecond, c.wantFirst, c.wantSecond)
		}
	}
}

func TestDamagedLabelIsDataUnlessItIsTheFirst(t *testing.T) {
	damaged := dataLabel(osd1, ourFSID, 1)[:61]
	d := newHost(t).open(2<<30, map[int64][]byte{0: damaged, 1 << 30: damaged})
	for at, fails := range map[int64]bool{0: true, 1 << 30: false} {
		if found, err := d.hasLabelAt(at, osd1); found || (err != nil) != fails {
			t.Errorf("hasLabelAt(%d) = %t, %v; want false, and an error: %t", at, found, err, fails)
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

// Each case injects a fault before one chunk is written or read back: an interruption, or old data that reappears on the
// disk. The wipe must fail.
func TestWipeNoticesEveryFailure(t *testing.T) {
	osdLabel, quick := dataLabel(osd1, ourFSID, 1), method{iterations: 1}
	interrupt := func(*os.File) error { return context.Canceled }
	write := func(at int64, b []byte) func(*os.File) error {
		return func(f *os.File) error {
			_, err := f.WriteAt(b, at)
			return err
		}
	}
	for name, c := range map[string]struct {
		size        int64
		method      method
		beforeChunk int
		fault       func(*os.File) error
	}{
		"in the middle":             {size: 3 * edgeSize, method: method{complete: true, iterations: 1}, beforeChunk: 1, fault: interrupt},
		"at a copy of the label":    {size: 2 << 30, method: quick, beforeChunk: 1, fault: interrupt},
		"at the end of the disk":    {size: 2 * edgeSize, method: quick, beforeChunk: 1, fault: interrupt},
		"in the random round":       {size: label.Size, method: method{random: true, iterations: 1}, beforeChunk: 1, fault: interrupt},
		"in the round of zeros":     {size: label.Size, method: quick, beforeChunk: 1, fault: interrupt},
		"a write is lost":           {size: label.Size, method: quick, beforeChunk: 2, fault: write(100, []byte("old"))},
		"a copy of the label stays": {size: 2 << 30, method: quick, beforeChunk: 3, fault: write(1<<30, osdLabel)},
	} {
		t.Run(name, func(t *testing.T) {
			blocks := map[int64][]byte{0: osdLabel}
			if c.size > 1<<30 {
				blocks[1<<30] = osdLabel
			}
			d := newHost(t).open(c.size, blocks)
			ctx := &chunkCounter{Context: t.Context(), before: func(n int) error {
				if n != c.beforeChunk {
					return nil
				}
				return c.fault(d.file)
			}}
			if err := d.wipe(ctx, osd1, c.method); err == nil || c.beforeChunk == 1 && !errors.Is(err, context.Canceled) {
				t.Errorf("wipe = %v, want it to fail because of the fault", err)
			}
		})
	}
}

func TestEmptyDeviceIsNotOpened(t *testing.T) {
	if _, err := openExclusive(newHost(t).disk("sdb", 0, nil)); err == nil {
		t.Error("a device without a size would count as wiped")
	}
}
