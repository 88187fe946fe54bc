package renew

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// file returns a device of n bytes in a directory that stands for "/".
func file(t *testing.T, n int64) (Host, string) {
	t.Helper()
	h := Host{Root: t.TempDir()}
	p := filepath.Join(h.Root, "disk")
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i*7 + i>>9)
	}
	if err := os.WriteFile(p, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return h, p
}

func TestProbeKeepsWhatIsThere(t *testing.T) {
	for _, size := range []int64{1 << 20, 8 << 20, 8<<20 + 512} {
		h, p := file(t, size)
		before, _ := os.ReadFile(p)
		if err := h.Probe(t.Context(), "/disk"); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		if after, _ := os.ReadFile(p); !bytes.Equal(before, after) {
			t.Errorf("%d bytes: the content has changed", size)
		}
	}
	h, _ := file(t, 4096)
	if err := h.Probe(t.Context(), "/disk"); err == nil {
		t.Error("a disk of 4 KiB was found good")
	}
	if err := h.Probe(t.Context(), "/none"); err == nil {
		t.Error("no disk was found good")
	}
}

func TestHead(t *testing.T) {
	h, p := file(t, 8192)
	all, _ := os.ReadFile(p)
	head, err := h.Head(t.Context(), "/disk")
	if err != nil || !bytes.Equal(head, all[:HeadSize]) {
		t.Errorf("%d bytes, %v", len(head), err)
	}
	h, _ = file(t, 100)
	if _, err := h.Head(t.Context(), "/disk"); err == nil {
		t.Error("a head of 100 bytes was taken for whole")
	}
}

// Erase checks the label of the opened device, because the name may have been reused.
func TestErase(t *testing.T) {
	mine := func(uuid string) bool { return uuid == oldID }
	for name, c := range map[string]struct {
		head   []byte
		erased bool
	}{
		"ours": {labelOf(oldID, 5, true), true}, "ours, just begun": {labelOf(oldID, -1, false), true},
		"another OSD": {labelOf(sibID, 6, true), false}, "no label": {[]byte("something else"), false}, "a blank disk": {make([]byte, HeadSize), false},
	} {
		size := int64(1 << 20)
		if c.erased {
			size = 20<<20 + 512
		}
		h, p := file(t, size)
		before, _ := os.ReadFile(p)
		copy(before, append(c.head, make([]byte, HeadSize-len(c.head))...))
		if err := os.WriteFile(p, before, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := h.Erase(t.Context(), "/disk", mine); (err == nil) != c.erased {
			t.Errorf("%s: %v", name, err)
		}
		after, _ := os.ReadFile(p)
		switch {
		case !c.erased && !bytes.Equal(after, before):
			t.Errorf("%s was written to", name)
		case c.erased && (!bytes.Equal(after[:eraseSize], make([]byte, eraseSize)) || !bytes.Equal(after[eraseSize:], before[eraseSize:])):
			t.Errorf("%s: the head is not zero, or more than the head is", name)
		}
	}
}

func TestEraseRemovesTheBackupOfAnEarlierGPT(t *testing.T) {
	h, p := file(t, 20<<20+512)
	content, _ := os.ReadFile(p)
	copy(content, labelOf(oldID, 5, true))
	copy(content[len(content)-512:], "EFI PART")
	if err := os.WriteFile(p, content, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := h.Erase(t.Context(), "/disk", func(string) bool { return true }); err != nil {
		t.Fatal(err)
	}
	if after, _ := os.ReadFile(p); bytes.Contains(after, []byte("EFI PART")) {
		t.Error("the backup is still there, so the disk does not count as blank")
	}
}

// writeLog records the offsets of writes, and synced for each Sync.
type writeLog []int64

const synced = -1

func (w *writeLog) WriteAt(p []byte, at int64) (int, error) {
	*w = append(*w, at)
	return len(p), nil
}

func (w *writeLog) Sync() error {
	*w = append(*w, synced)
	return nil
}

// An interrupted erase must leave the primary label, which the next attempt needs.
func TestErasePrimaryLabelLast(t *testing.T) {
	var log writeLog
	if err := erase(&log, 20<<30); err != nil {
		t.Fatal(err)
	}
	first, last := log[:len(log)-3], log[len(log)-3:]
	if slices.Contains(first, 0) || !slices.Equal(last, writeLog{synced, 0, synced}) {
		t.Errorf("the primary label is not erased last, between two syncs: %v", log)
	}
	if !slices.Contains(first, 1<<30) || slices.Max(first) != 10<<30 {
		t.Errorf("want the copies at 1 GiB and 10 GiB erased, and nothing beyond: %v", log)
	}
}

func TestChanged(t *testing.T) {
	h := Host{Root: t.TempDir()}
	h.Node.Root = h.Root
	dir := filepath.Join(h.Root, "sys/class/block/sdb")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	d := device.Device{Name: "sdb", Path: "/dev/sdb"}
	if err := h.Changed(d); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("of a disk that is gone: %v", err)
	}
	file := filepath.Join(dir, "uevent")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := h.Changed(d); err != nil {
		t.Error(err)
	}
	if got, _ := os.ReadFile(file); string(got) != "change" {
		t.Errorf("%q was written", got)
	}
}
