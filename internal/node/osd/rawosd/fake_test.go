package rawosd

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// This file is the fake node and Ceph of the package's tests.

const (
	fsid = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"
	key  = "AgA-this-is-the-key-of-an-OSD-and-nobody-may-see-it-anywhere"
	size = 3 << 30
)

// encodeLabel returns a label as BlueStore writes it.
func encodeLabel(uuid string, meta map[string]string) []byte {
	le := binary.LittleEndian
	str := func(b []byte, s string) []byte { return append(le.AppendUint32(b, uint32(len(s))), s...) }
	body := make([]byte, 16) // the uuid as bytes
	body = le.AppendUint64(body, size)
	body = le.AppendUint64(body, 0) // time
	body = str(body, "main")
	body = le.AppendUint32(body, uint32(len(meta)))
	for k, v := range meta {
		body = str(str(body, k), v)
	}
	out := append([]byte("bluestore block device\n"+uuid+"\n"), 2, 1)
	out = le.AppendUint32(out, uint32(len(body)))
	out = append(out, body...)
	return append(out, make([]byte, label.Size-len(out))...)
}

// world is a node with one disk, and Ceph.
type world struct {
	t    *testing.T
	root string
	// osds maps the ids that Ceph knows to their uuids. A destroyed OSD has the uuid "". osd.0 belongs to another disk.
	osds   map[int]string
	booted map[int]bool
	// commands records all command lines, and calls counts them by program. fail injects an error into a program's nth call.
	commands []string
	calls    map[string]int
	fail     func(program string, n int) error
	// crashPoint is called before and after each outside effect: a panic is a crash.
	crashPoint func()
	journal    []Attempt
	// labelCopyOffset is where mkfs leaves a copy of the label.
	labelCopyOffset int64
	// blankResult is the result of the check before mkfs; nil passes. blankChecks records the programs run
	// before each check.
	blankResult func(n int) error
	blankChecks [][]string
}

type crash struct{}

func newWorld(t *testing.T) *world {
	w := &world{t: t, root: t.TempDir(), osds: map[int]string{0: "other"}, booted: map[int]bool{0: true}, calls: map[string]int{}, labelCopyOffset: 1 << 30, crashPoint: func() {}}
	if err := os.MkdirAll(filepath.Join(w.root, "dev"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(w.root, "dev/sdb"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(w.root, "dev/sdb"), size); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *world) Get(context.Context) ([]Attempt, error) { return slices.Clone(w.journal), nil }

func (w *world) Set(_ context.Context, b []Attempt) error {
	w.crashPoint()
	w.journal = slices.Clone(b)
	w.crashPoint()
	return nil
}

func (w *world) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	return w.Feed(ctx, nil, name, args...)
}

func (w *world) Feed(_ context.Context, in []byte, name string, args ...string) ([]byte, error) {
	w.commands = append(w.commands, name+" "+strings.Join(args, " "))
	w.calls[name]++
	if w.fail != nil {
		if err := w.fail(name, w.calls[name]); err != nil {
			return nil, err
		}
	}
	w.crashPoint()
	defer w.crashPoint()
	switch name {
	case "ceph-authtool":
		return []byte(key + "\n"), nil
	case "ceph":
		i := slices.Index(args, "osd")
		if args[i+1] == "new" && len(args) == i+4 {
			return w.osdRenew(in, args[i+2], args[i+3])
		}
		if args[i+1] == "new" {
			return w.osdNew(in, args[i+2])
		}
		return nil, w.purgeNew(args[i+1:])
	case "ceph-osd":
		return nil, w.mkfs(in, args)
	}
	return nil, fmt.Errorf("%s is not there", name)
}

func (w *world) osdNew(in []byte, uuid string) ([]byte, error) {
	if in != nil {
		var s map[string]string
		if err := json.Unmarshal(in, &s); err != nil || s["cephx_secret"] != key {
			w.t.Errorf("secrets %q: %v", in, err)
		}
	}
	for id, u := range w.osds {
		if u == uuid {
			return fmt.Appendln(nil, id), nil
		}
	}
	for id := 0; ; id++ {
		if w.osds[id] == "" {
			w.osds[id] = uuid
			return fmt.Appendln(nil, id), nil
		}
	}
}

// osdRenew is `ceph osd new` with an id, which must be free or destroyed.
func (w *world) osdRenew(in []byte, uuid, want string) ([]byte, error) {
	var s map[string]string
	if err := json.Unmarshal(in, &s); err != nil || s["cephx_secret"] != key || s["crush_device_class"] != "ssd" {
		w.t.Errorf("secrets %q: %v", in, err)
	}
	id, err := strconv.Atoi(want)
	if old, exists := w.osds[id]; err != nil || exists && old != "" {
		return nil, &run.Error{Name: "ceph", Code: 22, Err: fmt.Errorf("id %s already in use and does not match uuid %s", want, uuid)}
	}
	w.osds[id] = uuid
	return fmt.Appendln(nil, id), nil
}

func (w *world) purgeNew(args []string) error {
	var id int
	if _, err := fmt.Sscanf(strings.Join(args, " "), "purge-new osd.%d --yes-i-really-mean-it", &id); err != nil {
		w.t.Errorf("purge-new: %q", args)
	}
	if w.booted[id] {
		return errors.New("osd is not new")
	}
	delete(w.osds, id)
	return nil
}

// mkfs writes the label in three stages, as ceph-osd does, with a crash point between them.
func (w *world) mkfs(in []byte, args []string) error {
	arg := func(name string) string { return args[slices.Index(args, name)+1] }
	dir := filepath.Join(w.root, arg("--osd-data"))
	ring, err := os.ReadFile(filepath.Join(dir, "keyring"))
	if err != nil || !strings.Contains(string(ring), "[osd."+arg("-i")+"]") || !strings.Contains(string(ring), key) || string(in) != key {
		w.t.Errorf("mkfs without its key: %v", err)
	}
	dev, err := os.Readlink(filepath.Join(dir, "block"))
	if err != nil {
		w.t.Fatal(err)
	}
	meta := map[string]string{}
	w.write(dev, encodeLabel(arg("--osd-uuid"), meta), 0)
	w.write(dev, encodeLabel(arg("--osd-uuid"), meta), w.labelCopyOffset)
	w.crashPoint()
	meta["whoami"], meta["ceph_fsid"], meta["osd_key"] = arg("-i"), fsid, key
	w.write(dev, encodeLabel(arg("--osd-uuid"), meta), 0)
	w.crashPoint()
	meta["ready"] = "ready"
	w.write(dev, encodeLabel(arg("--osd-uuid"), meta), 0)
	return nil
}

func (w *world) write(dev string, b []byte, offset int64) {
	f, err := os.OpenFile(filepath.Join(w.root, dev), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt(b, offset)
		_ = f.Close()
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// maker returns a new process on the node.
func (w *world) maker() *Maker {
	return &Maker{Run: w, Journal: w, Root: w.root, FSID: fsid, UID: os.Getuid(), GID: os.Getgid(), Random: rand.NewChaCha8([32]byte{byte(len(w.commands))}), CheckBlank: w.checkBlank}
}

func (w *world) checkBlank(_ context.Context, d device.Device) error {
	if d.Path != "/dev/sdb" || d.Size != size {
		w.t.Errorf("looked at %+v", d)
	}
	w.blankChecks = append(w.blankChecks, slices.Clone(w.commands))
	if w.blankResult == nil {
		return nil
	}
	return w.blankResult(len(w.blankChecks))
}

func (w *world) disk() device.Device {
	return device.Device{Name: "sdb", Path: "/dev/sdb", Type: device.Disk, Size: size, Links: []string{"/dev/disk/by-id/wwn-1"}}
}

// labelAt parses the label at an offset of the disk.
func (w *world) labelAt(offset int64) (label.Label, error) {
	w.t.Helper()
	f, err := os.Open(filepath.Join(w.root, "dev/sdb"))
	if err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	b := make([]byte, label.Size)
	if _, err := f.ReadAt(b, offset); err != nil {
		w.t.Fatal(err)
	}
	return label.Parse(b)
}

// provision mimics provisioning: recover, then create an OSD on a blank disk.
func (w *world) provision(ctx context.Context) error {
	m := w.maker()
	for _, p := range m.Recover(ctx, []device.Device{w.disk()}) {
		return errors.New(p)
	}
	if _, err := w.labelAt(0); !errors.Is(err, label.ErrNone) {
		return nil
	}
	return m.Make(ctx, w.disk(), "ssd")
}

// expectOneFinishedOSD checks that the disk holds a finished OSD that Ceph knows, and that no id, journal entry or key is left over.
func (w *world) expectOneFinishedOSD() {
	w.t.Helper()
	l, err := w.labelAt(0)
	if err != nil || !l.Ready || l.ID < 1 || w.osds[l.ID] != l.UUID {
		w.t.Errorf("label %+v, %v; Ceph knows %v", l, err, w.osds)
	}
	if len(w.osds) != 2 {
		w.t.Errorf("Ceph knows %v", w.osds)
	}
	if copied, err := w.labelAt(w.labelCopyOffset); err != nil || copied.UUID != l.UUID {
		w.t.Errorf("a copy of the label is of %q: %v", copied.UUID, err)
	}
	if len(w.journal) != 0 {
		w.t.Errorf("journal %v", w.journal)
	}
	for _, a := range w.commands {
		if strings.Contains(a, key) {
			w.t.Errorf("a key is an argument: %s", a)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(w.root, Dir, "*/keyring")); len(left) > 0 {
		w.t.Errorf("keys are left in %v", left)
	}
}
