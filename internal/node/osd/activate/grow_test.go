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
	disk, group, volume, mapping, store uint64
	// sibling is the size of another volume in the group, and pvs the group's disks.
	sibling uint64
	pvs     []string
	vg      string
}

func onGrownDisk(t *testing.T, encrypted bool) *layers {
	l := &layers{node: newNode(t), disk: newSize, group: oldSize, volume: oldSize, mapping: oldSize - luksHeader, pvs: []string{"a"}, vg: "ceph-data"}
	l.encrypted = encrypted
	l.store = l.top()
	return l
}

func (l *layers) top() uint64 {
	if l.encrypted {
		return l.mapping
	}
	return l.volume
}

func (l *layers) Scan(ctx context.Context) (inspect.Result, error) {
	r, err := l.node.Scan(ctx)
	r.Devices[0].Size = l.disk
	r.Found[4].LVSize = l.volume
	r.Found[4].VG = l.vg
	return r, err
}

func (l *layers) Device(path string) (Device, error) {
	if !strings.HasSuffix(path, "block") {
		return l.node.Device(path)
	}
	const sizeOffset = 82
	b := labelOf(l.label)
	binary.LittleEndian.PutUint64(b[sizeOffset:], l.store)
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(bytes.NewReader(b), 0, int64(l.top())), nothing{}}, nil
}

func (l *layers) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	return l.Feed(ctx, nil, name, args...)
}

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

func (l *layers) start() {
	l.t.Helper()
	l.ran = nil
	if err := Run(l.t.Context(), l, l, l.request()); err != nil {
		l.t.Fatalf("Run = %v, want the OSD to start although %q fails", err, l.fail)
	}
}

func TestOSDGrowsWithItsDisk(t *testing.T) {
	for encrypted, want := range map[bool]uint64{false: newSize, true: newSize - luksHeader} {
		for _, fail := range []string{"", "vgs", "lvchange --addtag", "pvresize", "lvextend", "lvchange --deltag", "vgmknodes", "cryptsetup --key-file - resize", "ceph-bluestore-tool"} {
			l := onGrownDisk(t, encrypted)
			if fail != "" {
				l.fail = fail
				l.start()
				l.fail = ""
			}
			l.start()
			if l.store != want {
				t.Errorf("encrypted %t, after %q failed: BlueStore has %d bytes, want %d", encrypted, fail, l.store, want)
			}
			l.start()
			if len(l.ran) != 2 {
				t.Errorf("encrypted %t, after %q failed: the next start ran %q, want only the activation", encrypted, fail, l.ran)
			}
		}
	}
}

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
