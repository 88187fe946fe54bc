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

// hostWithDisk returns a Host whose device "/disk" is a file of size patterned bytes, and the real path of that file.
func hostWithDisk(t *testing.T, size int64) (Host, string) {
	t.Helper()
	host := Host{Root: t.TempDir()}
	diskFile := filepath.Join(host.Root, "disk")
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(i*7 + i>>9)
	}
	if err := os.WriteFile(diskFile, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return host, diskFile
}

func TestProbeKeepsWhatIsThere(t *testing.T) {
	for _, size := range []int64{1 << 20, 8 << 20, 8<<20 + 512} {
		host, diskFile := hostWithDisk(t, size)
		before, _ := os.ReadFile(diskFile)
		if err := host.Probe(t.Context(), "/disk"); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		if after, _ := os.ReadFile(diskFile); !bytes.Equal(before, after) {
			t.Errorf("%d bytes: the content has changed", size)
		}
	}
	host, _ := hostWithDisk(t, 4096)
	if err := host.Probe(t.Context(), "/disk"); err == nil {
		t.Error("Probe accepts a disk of 4 KiB, want an error")
	}
	if err := host.Probe(t.Context(), "/none"); err == nil {
		t.Error("Probe accepts a disk that does not exist, want an error")
	}
}

func TestHead(t *testing.T) {
	host, diskFile := hostWithDisk(t, 8192)
	all, _ := os.ReadFile(diskFile)
	head, err := host.Head(t.Context(), "/disk")
	if err != nil || !bytes.Equal(head, all[:HeadSize]) {
		t.Errorf("%d bytes, %v; want the first HeadSize bytes", len(head), err)
	}
	host, _ = hostWithDisk(t, 100)
	if _, err := host.Head(t.Context(), "/disk"); err == nil {
		t.Error("Head accepts a disk of 100 bytes, want an error")
	}
}

// Erase checks the label of the opened device, because the name may have been reused.
func TestErase(t *testing.T) {
	mine := func(uuid string) bool { return uuid == oldUUID }
	for name, c := range map[string]struct {
		head   []byte
		erased bool
	}{
		"ours":             {head: labelOf(oldUUID, 5, true), erased: true},
		"ours, just begun": {head: labelOf(oldUUID, -1, false), erased: true},
		"another OSD":      {head: labelOf(siblingUUID, 6, true), erased: false},
		"no label":         {head: []byte("something else"), erased: false},
		"a blank disk":     {head: make([]byte, HeadSize), erased: false},
	} {
		size := int64(1 << 20)
		if c.erased {
			size = 20<<20 + 512
		}
		host, diskFile := hostWithDisk(t, size)
		before, _ := os.ReadFile(diskFile)
		copy(before, append(c.head, make([]byte, HeadSize-len(c.head))...))
		if err := os.WriteFile(diskFile, before, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := host.Erase(t.Context(), "/disk", mine); (err == nil) != c.erased {
			t.Errorf("%s: Erase = %v, want success: %t", name, err, c.erased)
		}
		after, _ := os.ReadFile(diskFile)
		switch {
		case !c.erased && !bytes.Equal(after, before):
			t.Errorf("%s was written to", name)
		case c.erased && (!bytes.Equal(after[:eraseSize], make([]byte, eraseSize)) || !bytes.Equal(after[eraseSize:], before[eraseSize:])):
			t.Errorf("%s: the head is not zero, or more than the head is", name)
		}
	}
}

func TestEraseRemovesTheBackupOfAnEarlierGPT(t *testing.T) {
	host, diskFile := hostWithDisk(t, 20<<20+512)
	content, _ := os.ReadFile(diskFile)
	copy(content, labelOf(oldUUID, 5, true))
	copy(content[len(content)-512:], "EFI PART")
	if err := os.WriteFile(diskFile, content, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := host.Erase(t.Context(), "/disk", func(string) bool { return true }); err != nil {
		t.Fatal(err)
	}
	if after, _ := os.ReadFile(diskFile); bytes.Contains(after, []byte("EFI PART")) {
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

// Changed triggers a uevent by writing to the disk's uevent file in sysfs.
func TestChanged(t *testing.T) {
	host := Host{Root: t.TempDir()}
	host.Node.Root = host.Root
	dir := filepath.Join(host.Root, "sys/class/block/sdb")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	d := device.Device{Name: "sdb", Path: "/dev/sdb"}
	if err := host.Changed(d); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("of a disk that is gone: %v; want ErrNotExist", err)
	}
	file := filepath.Join(dir, "uevent")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := host.Changed(d); err != nil {
		t.Error(err)
	}
	if got, _ := os.ReadFile(file); string(got) != "change" {
		t.Errorf("%q was written; want \"change\"", got)
	}
}
