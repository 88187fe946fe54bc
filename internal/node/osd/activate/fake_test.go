package activate

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file is the fake node of the package's tests.

const (
	fsid    = "627e53b7-f65c-45df-97d0-53630004e530"
	uuid    = "f0796fd5-dc1b-4ce3-be4e-9ef64f30abc6"
	lockbox = "AgCOwAxrUkJDNiAAbrkoDKdBWjRWER7uC1v54JGttEO0VV4e5CZMhHBn5gk="
	luksKey = "the-key-that-opens-the-volumes"
)

// node is a fake Node and Runner. It has osd.2, with its data on ceph-data/osd-block and its DB on ceph-fast/osd-db-2.
// Beside it are LVs that must not be used: those of a replaced osd.2, of osd.3, and of another cluster's osd.2.
type node struct {
	t         *testing.T
	dir       string
	encrypted bool
	// partition puts the DB on the partition /dev/sdc2 instead of an LV.
	partition bool
	// tags is the output of lvs for the data LV, and vgs the output of vgs.
	tags, vgs string
	// label is the content of the data device's BlueStore label.
	label labelOwner
	// open holds the dm-crypt mappings that are open, by LV uuid.
	open         map[string]bool
	falseSuccess bool // cryptsetup succeeds but opens nothing
	// stale is a device that is unreadable until the LVs are refreshed.
	stale string
	// udevLag is the number of scans after a refresh that still show udev's link to the data volume.
	udevLag int
	// failing is the beginning of a command line that fails with exit code 2, which for cryptsetup means a wrong key.
	failing string
	// ran holds the command lines, and stdins the input of those that had any.
	ran    []string
	stdins []string
}

// labelOwner is the OSD that a label names. The id noLabel stands for a device without a label.
type labelOwner struct{ id, uuid, fsid string }

const noLabel = "none"

// ownDataIndex is the position of osd.2's data LV in the Found list of node.Scan.
const ownDataIndex = 4

func newNode(t *testing.T) *node {
	return &node{
		t: t, dir: filepath.Join(t.TempDir(), "ceph-2"), open: map[string]bool{}, label: labelOwner{id: "2", uuid: uuid, fsid: fsid},
		tags: "ceph.block_uuid=L-block,ceph.cephx_lockbox_secret=" + lockbox + ",ceph.db_uuid=L-db,ceph.encrypted=0,ceph.osd_id=2,ceph.with_tpm=0",
	}
}

func (n *node) request() Request {
	return Request{ID: 2, UUID: uuid, FSID: fsid, Mode: "lvm", Dir: n.dir, UID: os.Getuid(), GID: os.Getgid()}
}

func (n *node) Scan(context.Context) (inspect.Result, error) {
	part := func(uuid, fsid string, id int, role device.Role, vg, lv string) device.Found {
		return device.Found{
			ID: id, UUID: uuid, FSID: fsid, Role: role, Mode: "lvm", Path: "/dev/" + vg + "/" + lv,
			VG: vg, LV: lv, LVUUID: "L-" + string(role), Encrypted: n.encrypted, Devices: []string{"/dev/" + vg + "-disk"},
		}
	}
	found := []device.Found{
		part("old", fsid, 2, device.RoleBlock, "ceph-old", "osd-block"),
		part("old", fsid, 2, device.RoleDB, "ceph-fast", "osd-db-old"),
		part("sibling", fsid, 3, device.RoleDB, "ceph-fast", "osd-db-3"),
		part(uuid, "another", 2, device.RoleBlock, "ceph-foreign", "osd-block"),
		part(uuid, fsid, 2, device.RoleBlock, "ceph-data", "osd-block"),
	}
	if !n.partition {
		found = append(found, part(uuid, fsid, 2, device.RoleDB, "ceph-fast", "osd-db-2"))
	}
	devices := []device.Device{
		{Name: "sdb", Path: "/dev/ceph-data-disk", Rotational: true},
		{Name: "sdc2", Path: "/dev/sdc2", Type: device.Partition, HasNode: true},
		{Name: "dm-9", Path: "/dev/mapper/guest1", Type: device.Partition, HasNode: true, Network: true},
	}
	if n.udevLag > 0 {
		n.udevLag--
		devices = append(devices, device.Device{Name: "dm-0", Links: []string{"/dev/ceph-data/osd-block"}})
	}
	return inspect.Result{Found: found, Devices: devices}, nil
}

func (n *node) Open(lvs []wire.LV) ([]crypt.Mapping, error) {
	var open []crypt.Mapping
	for _, lv := range lvs {
		if n.open[lv.UUID] {
			open = append(open, crypt.Mapping{Name: lv.UUID})
		}
	}
	return open, nil
}

// Device returns a blank DB or the labeled data device. It fails the test if the data is opened by the wrong path: that of
// the mapping is right for an encrypted OSD, and that of the LV for any other.
func (n *node) Device(path string) (Device, error) {
	if path == n.stale {
		return fakeDevice{removedDevice{}}, nil
	}
	if slices.Contains([]string{"/dev/ceph-fast/osd-db-2", "/dev/mapper/L-db", "/dev/sdc2"}, path) {
		return fakeDevice{bytes.NewReader(make([]byte, label.Size))}, nil
	}
	if want := map[bool]string{false: "/dev/ceph-data/osd-block", true: "/dev/mapper/L-block"}[n.encrypted]; path != want {
		n.t.Errorf("opened %s, not %s", path, want)
	}
	if n.label.id == noLabel {
		return fakeDevice{bytes.NewReader(make([]byte, label.Size))}, nil
	}
	return fakeDevice{bytes.NewReader(labelOf(n.label))}, nil
}

// removedDevice is a removed device; reads fail with EIO.
type removedDevice struct{}

func (removedDevice) ReadAt([]byte, int64) (int, error) { return 0, syscall.EIO }

// labelOf returns the BlueStore label of an OSD's data device.
func labelOf(owner labelOwner) []byte {
	str := func(b []byte, s string) []byte {
		return append(binary.LittleEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	body := str(make([]byte, 16+8+8), "main")
	meta := []string{"whoami", owner.id, "ceph_fsid", owner.fsid, "ready", "ready", "osd_key", "the-osds-own-key"}
	body = binary.LittleEndian.AppendUint32(body, uint32(len(meta)/2))
	for _, s := range meta {
		body = str(body, s)
	}
	b := fmt.Appendf(nil, "bluestore block device\n%-36s\n\x02\x01", owner.uuid)
	b = append(binary.LittleEndian.AppendUint32(b, uint32(len(body))), body...)
	return append(b, make([]byte, label.Size-len(b))...)
}

// fakeDevice adds a no-op Close and Seek to a reader.
type fakeDevice struct{ io.ReaderAt }

func (fakeDevice) Close() error { return nil }

func (fakeDevice) Seek(int64, int) (int64, error) { return 0, nil }

func (n *node) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	return n.Feed(ctx, nil, name, args...)
}

// Feed records a command and simulates it. The record has DIR for the OSD's directory, and RING for the temporary keyring.
func (n *node) Feed(_ context.Context, in []byte, name string, args ...string) ([]byte, error) {
	line := strings.ReplaceAll(strings.Join(append([]string{name}, args...), " "), n.dir, "DIR")
	if name == "ceph" {
		ring := args[slices.Index(args, "--keyring")+1]
		b, err := os.ReadFile(ring)
		st, _ := os.Stat(ring)
		if err != nil || !strings.Contains(string(b), lockbox) || st.Mode().Perm() != 0o600 {
			n.t.Errorf("the lockbox's keyring: %q, %v", b, err)
		}
		line = strings.Replace(line, filepath.Base(ring), "RING", 1)
	}
	n.ran = append(n.ran, line)
	if in != nil {
		n.stdins = append(n.stdins, string(in))
	}
	if n.failing != "" && strings.HasPrefix(line, n.failing) {
		return nil, &run.Error{Name: name, Code: 2, Err: errors.New("exit status 2")}
	}
	switch name {
	case "vgmknodes":
		if n.udevLag > 0 {
			n.t.Error("udev will delete the links that are created now")
		}
	case "lvchange":
		if args[0] == "--refresh" {
			n.udevLag = 2
			n.stale = ""
		}
	case "lvs":
		return []byte("  " + n.tags + "\n"), nil
	case "vgs":
		return []byte(n.vgs), nil
	case "ceph":
		return []byte(luksKey + "\n"), nil
	case "blkid":
		return []byte("/dev/sdc2\n"), nil
	case "cryptsetup":
		if slices.Contains(args, "--test-passphrase") {
			break
		}
		n.open[args[slices.Index(args, "luksOpen")+2]] = !n.falseSuccess
	}
	return nil, nil
}

// links describes the device links in the OSD's directory.
func (n *node) links() string {
	var all []string
	for _, l := range []string{"block", "block.db", "block.wal"} {
		if to, err := os.Readlink(filepath.Join(n.dir, l)); err == nil {
			all = append(all, l+" -> "+to)
		}
	}
	return strings.Join(all, ", ")
}
