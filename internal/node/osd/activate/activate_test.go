package activate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// Only the OSD's own LVs are activated, without ceph-volume.
func TestPlain(t *testing.T) {
	n := newNode(t)
	for range 2 { // a second start finds what the first has left
		n.ran = nil
		if err := Run(t.Context(), n, n, n.request()); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"lvs --noheadings --options lv_tags ceph-data/osd-block",
			"lvchange --activate y ceph-data/osd-block ceph-fast/osd-db-2",
		}
		if diff := cmp.Diff(want, n.ran); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if got, want := n.links(), "block -> /dev/ceph-data/osd-block, block.db -> /dev/ceph-fast/osd-db-2"; got != want {
			t.Errorf("links %s, want %s", got, want)
		}
	}
}

// LVs mapped to a removed disk are refreshed, because it may be back under another name.
func TestVolumesOfADiskWithAnotherName(t *testing.T) {
	for _, stale := range []string{"/dev/ceph-data/osd-block", "/dev/ceph-fast/osd-db-2"} {
		n := newNode(t)
		n.stale = stale
		if err := Run(t.Context(), n, n, n.request()); err != nil {
			t.Errorf("%s: %v; want the OSD to start", stale, err)
		}
		const both = "ceph-data/osd-block ceph-fast/osd-db-2"
		if !slices.Equal(n.ran[len(n.ran)-2:], []string{"lvchange --refresh " + both, "vgmknodes " + both}) {
			t.Errorf("%s: ran %q; want a refresh and vgmknodes last", stale, n.ran)
		}
		n.stale = stale
		n.failing = "lvchange --refresh"
		if err := Run(t.Context(), n, n, n.request()); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: after a failed refresh: %v; want EIO", stale, err)
		}
	}
}

// rawNode is a node whose scan finds only one raw OSD.
type rawNode struct {
	*node
	found device.Found
}

func (n rawNode) Scan(context.Context) (inspect.Result, error) {
	return inspect.Result{Found: []device.Found{n.found}}, nil
}

// A raw OSD starts without running any program, and so also while no mon answers. Only a grown disk needs a program.
func TestRaw(t *testing.T) {
	n := newNode(t)
	disk := device.Found{ID: 2, UUID: uuid, FSID: fsid, Role: device.RoleBlock, Mode: "raw", Path: "/dev/ceph-data/osd-block", LabelSize: 5, DeviceSize: 5}
	req := n.request()
	req.Mode = "raw"
	for range 2 {
		if err := Run(t.Context(), rawNode{n, disk}, n, req); err != nil || len(n.ran) > 0 {
			t.Fatalf("got %v, ran %q; want success without any program", err, n.ran)
		}
	}
	if got, want := n.links(), "block -> /dev/ceph-data/osd-block"; got != want {
		t.Errorf("links %s, want %s", got, want)
	}
	if b, err := os.ReadFile(filepath.Join(n.dir, "whoami")); err != nil || string(b) != "2\n" {
		t.Errorf("whoami: %q, %v; want 2", b, err)
	}

	disk.DeviceSize += label.Size
	if err := Run(t.Context(), rawNode{n, disk}, n, req); err != nil || !slices.Equal(n.ran, []string{"ceph-bluestore-tool bluefs-bdev-expand --path DIR"}) {
		t.Errorf("a disk that has grown: %v, ran %q; want only bluefs-bdev-expand", err, n.ran)
	}

	n.label.uuid = "old"
	if err := Run(t.Context(), rawNode{n, disk}, n, req); err == nil || !strings.Contains(err.Error(), "uuid old") {
		t.Errorf("a disk that was swapped after the scan: %v; want an error that names the uuid on the disk", err)
	}
}

// An encrypted OSD fetches its key from the mons, opens its data and DB, and leaves no keyring behind.
func TestEncrypted(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	if err := Run(t.Context(), n, n, n.request()); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"lvs --noheadings --options lv_tags ceph-data/osd-block",
		"lvchange --activate y ceph-data/osd-block ceph-fast/osd-db-2",
		"ceph --name client.osd-lockbox." + uuid + " --keyring DIR/RING --connect-timeout 60 config-key get dm-crypt/osd/" + uuid + "/luks",
		"cryptsetup --key-file - --allow-discards luksOpen /dev/ceph-data/osd-block L-block",
		"cryptsetup --key-file - --allow-discards luksOpen /dev/ceph-fast/osd-db-2 L-db --perf-no_read_workqueue --perf-no_write_workqueue",
	}
	if diff := cmp.Diff(want, n.ran); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{luksKey, luksKey}, n.stdins); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
	if got, want := n.links(), "block -> /dev/mapper/L-block, block.db -> /dev/mapper/L-db"; got != want {
		t.Errorf("links %s, want %s", got, want)
	}
	if left, _ := filepath.Glob(filepath.Join(n.dir, "lockbox*")); len(left) > 0 {
		t.Errorf("left: %v; want no lockbox keyring", left)
	}

	// Open mappings are reused without contacting a mon.
	n.ran = nil
	n.failing = "ceph "
	if err := Run(t.Context(), n, n, n.request()); err != nil || len(n.ran) != 2 {
		t.Errorf("with open mappings: %v, ran %q; want only lvs and lvchange", err, n.ran)
	}
}

func TestWithKeyNeedsNoMon(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	n.failing = "ceph "
	got, err := WithKey(t.Context(), n, n, n.request(), luksKey)
	if err != nil || got != lockbox || !slices.Equal(n.stdins, []string{luksKey, luksKey}) || !strings.Contains(n.links(), "/dev/mapper/L-db") {
		t.Errorf("got %v, ran %q; want both mappings opened with the given key, and the lockbox key returned", err, n.ran)
	}
}

// Unlock opens only the data LV, and only once. Of its failures, only cryptsetup's rejection of the key is ErrKey.
func TestUnlock(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	n.dir = t.TempDir()
	observed, _ := n.Scan(t.Context())
	data := observed.Found[ownDataIndex]
	for range 2 { // the second time it is open
		if path, err := Unlock(t.Context(), n, n, n.dir, data); err != nil || path != "/dev/mapper/L-block" || n.open["L-db"] {
			t.Errorf("%s, %v, open %v; want only /dev/mapper/L-block opened", path, err, n.open)
		}
	}
	if len(n.stdins) != 1 {
		t.Errorf("opened %d times; want once", len(n.stdins))
	}

	clear(n.open)
	for failing, wantErrKey := range map[string]bool{"cryptsetup": true, "ceph": false} {
		n.failing = failing
		if _, err := Unlock(t.Context(), n, n, n.dir, data); err == nil || errors.Is(err, ErrKey) != wantErrKey {
			t.Errorf("%s failed: got %v; want an error without the key in it, and ErrKey: %t", failing, err, wantErrKey)
		}
	}
}

// The key is tested without opening a mapping. An unreachable mon is not ErrKey.
func TestVerifyKey(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	n.dir = t.TempDir()
	observed, _ := n.Scan(t.Context())
	if err := VerifyKey(t.Context(), n, n.dir, observed.Found[ownDataIndex], "/dev/a", "/dev/b"); err != nil || len(n.open) > 0 {
		t.Errorf("got %v, open %v; want success without a mapping", err, n.open)
	}
	if want := []string{"cryptsetup --key-file - --test-passphrase luksOpen /dev/a", "cryptsetup --key-file - --test-passphrase luksOpen /dev/b"}; !slices.Equal(n.ran[2:], want) {
		t.Errorf("ran %q; want a passphrase test of each path", n.ran)
	}
	if !slices.Equal(n.stdins, []string{luksKey, luksKey}) {
		t.Errorf("keys %q; want the key from the mons twice", n.stdins)
	}
	for failing, wantErrKey := range map[string]bool{"cryptsetup --key-file - --test-passphrase luksOpen /dev/b": true, "ceph": false, "lvs": false} {
		n.failing = failing
		err := VerifyKey(t.Context(), n, n.dir, observed.Found[ownDataIndex], "/dev/a", "/dev/b")
		if err == nil || errors.Is(err, ErrKey) != wantErrKey || strings.Contains(err.Error(), luksKey) {
			t.Errorf("%s failed: got %v; want an error without the key in it, and ErrKey: %t", failing, err, wantErrKey)
		}
	}
}

func TestDatabaseOnAPartition(t *testing.T) {
	n := newNode(t)
	n.partition = true
	if err := Run(t.Context(), n, n, n.request()); err != nil {
		t.Fatal(err)
	}
	if got, want := n.links(), "block -> /dev/ceph-data/osd-block, block.db -> /dev/sdc2"; got != want {
		t.Errorf("links %s, want %s", got, want)
	}
	if !slices.Contains(n.ran, "blkid -t PARTUUID=L-db -o device /dev/sdc2") || !slices.Contains(n.ran, "lvchange --activate y ceph-data/osd-block") {
		t.Errorf("ran %q; want blkid for sdc2 alone, and only the data LV activated", n.ran)
	}

	n.failing = "blkid"
	if err := Run(t.Context(), n, n, n.request()); err == nil || !strings.Contains(err.Error(), "the db of the OSD") {
		t.Errorf("without its database: %v; want an error about the missing DB", err)
	}
}

// A partition that has udev's by-partuuid link is found without running blkid.
func TestAPartitionByItsLink(t *testing.T) {
	n := newNode(t)
	devices := []device.Device{{Name: "sdc2", Path: "/dev/sdc2", Type: device.Partition, HasNode: true, Links: []string{"/dev/disk/by-partuuid/l-db"}}}
	p, err := findPartition(t.Context(), n, device.RoleDB, "L-db", devices)
	if err != nil || p.path != "/dev/sdc2" || len(n.ran) > 0 {
		t.Errorf("got %+v, %v, ran %q; want /dev/sdc2 without any program", p, err, n.ran)
	}
}

// An OSD whose key is in the TPM is activated by ceph-volume.
func TestKeyInTheTPM(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	n.tags = strings.Replace(n.tags, "with_tpm=0", "with_tpm=1", 1)
	if err := Run(t.Context(), n, n, n.request()); err != nil {
		t.Fatal(err)
	}
	if last := n.ran[len(n.ran)-1]; last != "ceph-volume lvm activate --no-systemd --no-tmpfs --bluestore 2 "+uuid {
		t.Errorf("ran %q; want ceph-volume lvm activate last", n.ran)
	}
}

// Every failure prevents the start, and no error contains a key.
func TestFailures(t *testing.T) {
	for name, c := range map[string]struct {
		change func(n *node, r *Request)
		want   string
	}{
		"another uuid":    {change: func(_ *node, r *Request) { r.UUID = "other" }, want: "no disk of this node carries uuid other"},
		"another cluster": {change: func(_ *node, r *Request) { r.FSID = "other" }, want: "no disk of this node"},
		"another id":      {change: func(_ *node, r *Request) { r.ID = 7 }, want: "holds osd.2"},
		"another mode":    {change: func(_ *node, r *Request) { r.Mode = "raw" }, want: "no disk of this node"},
		"no uuid":         {change: func(_ *node, r *Request) { r.UUID = "" }, want: "must all be known"},
		"the label belongs to another id": {
			change: func(n *node, _ *Request) { n.label.id = "3" },
			want:   "the label belongs to another OSD: osd.3,",
		},
		"the label belongs to another":         {change: func(n *node, _ *Request) { n.label.uuid = "old" }, want: "uuid old"},
		"the label belongs to another cluster": {change: func(n *node, _ *Request) { n.label.fsid = "x" }, want: "cluster x"},
		"no tags":                              {change: func(n *node, _ *Request) { n.failing = "lvs" }, want: "reading the tags"},
		"no devices":                           {change: func(n *node, _ *Request) { n.failing = "lvchange" }, want: "activating the volumes"},
		"no lockbox":                           {change: func(n *node, _ *Request) { n.encrypted, n.tags = true, "ceph.encrypted=1" }, want: "key to its lockbox"},
		"the mons are away":                    {change: func(n *node, _ *Request) { n.encrypted, n.failing = true, "ceph --name" }, want: "asking the mons"},
		"another key":                          {change: func(n *node, _ *Request) { n.encrypted, n.failing = true, "cryptsetup" }, want: "wrong dm-crypt key"},
		"not opened":                           {change: func(n *node, _ *Request) { n.encrypted, n.falseSuccess = true, true }, want: "there is no mapping"},
		"no label":                             {change: func(n *node, _ *Request) { n.label.id = noLabel }, want: "no BlueStore label"},
		"a file in the link's place": {
			change: func(n *node, _ *Request) {
				n.failing = "none"
				if err := errors.Join(os.MkdirAll(n.dir, 0o700), os.WriteFile(filepath.Join(n.dir, "block"), nil, 0o600)); err != nil {
					n.t.Fatal(err)
				}
			},
			want: "is not a link",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			r := n.request()
			c.change(n, &r)
			err := Run(t.Context(), n, n, r)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %q", err, c.want)
			}
			if output := fmt.Sprint(err, n.ran); strings.Contains(output, lockbox) || strings.Contains(output, luksKey) {
				t.Errorf("a key leaked: %s", output)
			}
			if left, _ := filepath.Glob(filepath.Join(n.dir, "lockbox*")); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// The keys in the request replace the OSD's key from the label and the revoked lockbox key in the LV's tags.
func TestRotatedKeys(t *testing.T) {
	n := newNode(t)
	n.encrypted = true
	n.tags = strings.Replace(n.tags, lockbox, "revoked", 1)
	n.failing = "lvm " // the OSD must start even if its tag cannot be updated
	req := n.request()
	req.Keys = map[string]string{"osd.2": "rotated", "client.osd-lockbox." + uuid: lockbox}
	if err := Run(t.Context(), n, n, req); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(filepath.Join(n.dir, "keyring")); string(b) != "[osd.2]\nkey = rotated\n" {
		t.Errorf("keyring %q, %v; want the rotated key", b, err)
	}
	if !strings.Contains(n.stdins[0], "--addtag ceph.cephx_lockbox_secret="+lockbox) || strings.Contains(fmt.Sprint(n.ran), lockbox) {
		t.Errorf("the tag must be updated through stdin: %q, %q", n.ran, n.stdins)
	}
}
