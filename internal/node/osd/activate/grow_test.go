package activate

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
)

const (
	oldSize = 10 << 30
	newSize = 20 << 30
)

// layers is a node with the size of each layer of its OSD's data.
type layers struct {
	*node
	// These are the sizes in bytes from the bottom up: disk, VG, LV, dm-crypt mapping and BlueStore.
	disk, group, volume, mapping, store uint64
	// sibling is the size of another volume in the group, and pvs the group's disks.
	sibling uint64
	pvs     []string
	vg      string
}

// onGrownDisk returns an OSD that filled a disk of oldSize, which has since grown to newSize.
func onGrownDisk(t *testing.T, encrypted bool) *layers {
	l := &layers{node: newNode(t), disk: newSize, group: oldSize, volume: oldSize, mapping: oldSize - luksHeader, pvs: []string{"a"}, vg: "ceph-data"}
	l.encrypted = encrypted
	l.store = l.top()
	return l
}

// top returns the size of the layer directly below BlueStore.
func (l *layers) top() uint64 {
	if l.encrypted {
		return l.mapping
	}
	return l.volume
}

func (l *layers) Scan(ctx context.Context) (inspect.Result, error) {
	r, err := l.node.Scan(ctx)
	r.Devices[0].Size = l.disk
	r.Found[ownDataIndex].LVSize = l.volume
	r.Found[ownDataIndex].VG = l.vg
	return r, err
}

func (l *layers) Device(path string) (Device, error) {
	if !strings.HasSuffix(path, "block") {
		return l.node.Device(path)
	}
	const sizeOffset = 82 // of the size field in a BlueStore label
	b := labelOf(l.label)
	binary.LittleEndian.PutUint64(b[sizeOffset:], l.store)
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(bytes.NewReader(b), 0, int64(l.top())), fakeDevice{}}, nil
}

func (l *layers) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	return l.Feed(ctx, nil, name, args...)
}

// Feed adds to the fake node the effect of each command on the sizes and tags.
func (l *layers) Feed(ctx context.Context, in []byte, name string, args ...string) ([]byte, error) {
	out, err := l.node.Feed(ctx, in, name, args...)
	switch {
	case err != nil:
	case name == "vgs":
		var rows []string
		for _, pv := range l.pvs {
			rows = append(rows, fmt.Sprintf(`{"vg_name":%q,"vg_size":"%d","vg_free":"%d","vg_extent_size":"1","pv_name":%q}`, l.vg, l.group, l.group-l.volume-l.sibling, pv))
		}
		out = []byte(`{"report":[{"vg":[` + strings.Join(rows, ",") + `]}]}`)
	case args[0] == "--addtag":
		l.tags += "," + args[1]
	case args[0] == "--deltag":
		l.tags = strings.ReplaceAll(l.tags, ","+args[1], "")
	case name == "pvresize":
		l.group = l.disk
	case name == "lvextend":
		l.volume = l.group - l.sibling
	case name == "cryptsetup" && args[2] == "resize":
		if string(in) != luksKey {
			return nil, errors.New("no key")
		}
		l.mapping = l.volume - luksHeader
	case name == "ceph-bluestore-tool":
		l.store = l.top()
	}
	return out, err
}

// start activates the OSD, which must succeed even if a step of growing fails.
func (l *layers) start() {
	l.t.Helper()
	l.ran = nil
	if err := Run(l.t.Context(), l, l, l.request()); err != nil {
		l.t.Fatalf("Run = %v, want the OSD to start although %q fails", err, l.failing)
	}
}

// Each step of growing fails once in turn. The next start must finish the job, and the start after that must do nothing more.
func TestOSDGrowsWithItsDisk(t *testing.T) {
	for encrypted, want := range map[bool]uint64{false: newSize, true: newSize - luksHeader} {
		for _, failing := range []string{"", "vgs", "lvchange --addtag", "pvresize", "lvextend", "lvchange --deltag", "vgmknodes", "cryptsetup --key-file - resize", "ceph-bluestore-tool"} {
			l := onGrownDisk(t, encrypted)
			if failing != "" {
				l.failing = failing
				l.start()
				l.failing = ""
			}
			l.start()
			if l.store != want {
				t.Errorf("encrypted %t, after %q failed: BlueStore has %d bytes, want %d", encrypted, failing, l.store, want)
			}
			l.start()
			if len(l.ran) != 2 {
				t.Errorf("encrypted %t, after %q failed: the next start ran %q, want only the activation", encrypted, failing, l.ran)
			}
		}
	}
}

// If the free space may be meant for something else, the LV is left alone. Once the user extends it, the layers above follow.
func TestOnlyAVolumeThatHadItsWholeDiskIsExtended(t *testing.T) {
	for name, change := range map[string]func(*layers){
		"another volume": func(l *layers) {
			l.sibling = 1 << 30
			l.group += l.sibling
		},
		"room for another OSD": func(l *layers) { l.group += 5 << 30 },
		"a group of two disks": func(l *layers) { l.pvs = []string{"a", "b"} },
		"a group of the user":  func(l *layers) { l.vg = "mine" },
	} {
		l := onGrownDisk(t, true)
		change(l)
		l.start()
		if l.volume != oldSize {
			t.Errorf("%s: ran %q, want the volume to keep its size", name, l.ran)
		}

		l.volume += 1 << 30
		l.group += 1 << 30
		l.start()
		if want := l.volume - luksHeader; l.store != want {
			t.Errorf("%s, extended by hand: BlueStore has %d bytes, want %d", name, l.store, want)
		}
	}
}
