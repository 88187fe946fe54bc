package pvc

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// bluestore returns a volume with only a label. meta holds keys and values.
func bluestore(uuid, description string, meta ...string) []byte {
	le := binary.LittleEndian
	str := func(b []byte, s string) []byte { return append(le.AppendUint32(b, uint32(len(s))), s...) }
	body := le.AppendUint32(str(le.AppendUint64(le.AppendUint64(make([]byte, 16), label.Size), 0), description), uint32(len(meta)/2))
	for _, s := range meta {
		body = str(body, s)
	}
	return append(le.AppendUint32([]byte("bluestore block device\n"+uuid+"\n\x02\x01"), uint32(len(body))), body...)
}

func TestPrepareWritesOnlyToItsOwnVolumes(t *testing.T) {
	own, other := strings.Repeat("1", 36), strings.Repeat("2", 36)
	data := func(uuid, fsid string) []byte {
		return bluestore(uuid, "main", "ceph_fsid", fsid, "whoami", "3", "ready", "ready")
	}
	db := func(uuid string) []byte { return bluestore(uuid, "bluefs db") }
	for name, c := range map[string]struct {
		// A volume without a label holds the inventory's objection to it.
		data, db    []byte
		adopt, made bool
		want        string
	}{
		"blank":                {made: true, want: own},
		"RAID, small database": {data: []byte(device.WrongType), db: []byte(device.InsufficientSpace), made: true, want: own},
		"given to this pod":    {data: []byte(device.PodVolume), made: true, want: own},
		"marked for multipath": {data: []byte(device.MultipathPath), made: true, want: own},
		"interrupted":          {data: bluestore(own, "main"), db: db(own), made: true, want: own},
		"finished":             {data: data(own, "ours"), db: db(own), want: own},
		"adopted":              {data: data(other, "ours"), db: db(other), adopt: true, want: other},
		"database added later": {data: data(other, "ours"), adopt: true, want: "PVC db is not the db device"},
		"a removed OSD":        {data: data(other, "ours"), want: "PVC data is not used: it holds osd.3 of this cluster; do not wipe"},
		"another cluster":      {data: data(other, "theirs"), adopt: true, want: "PVC data is not used: it holds OSD " + other + " of cluster theirs; " + wipeRule},
		"another database":     {db: db(other), adopt: true, want: "PVC db is not used: it holds a part of OSD"},
		"a filesystem":         {db: []byte("Has a FileSystem"), want: "PVC db is not used: Has a FileSystem"},
		"too small":            {data: []byte(device.InsufficientSpace), want: "PVC data is not used"},
	} {
		dir, made := t.TempDir(), false
		write := func(data, db []byte) error {
			return errors.Join(os.WriteFile(dir+"/data", data, 0o600), os.WriteFile(dir+"/db", db, 0o600))
		}
		if err := write(c.data, c.db); err != nil {
			t.Fatal(err)
		}
		p := Preparer{
			Volumes: []Volume{{PVC: "db", Role: device.RoleDB, Path: dir + "/db"}, {PVC: "data", Role: device.RoleBlock, Path: dir + "/data"}},
			Inventory: func(_ context.Context, path string) (device.Inventory, error) {
				b, err := os.ReadFile(path)
				return device.Inventory{Rejected: slices.Collect(strings.Lines(string(b)))}, err
			},
			Make: func(_ context.Context, s rawosd.Store) error {
				made = true
				return write(data(s.UUID, "ours"), db(s.UUID))
			},
		}
		req := wire.PreparePVC{FSID: "ours", UUID: own, Adopt: c.adopt}
		if err := p.Check(t.Context(), req); made || (err == nil) != c.made {
			t.Errorf("%s: Check = %v and made = %t, want it to write nothing and to pass only if an OSD can be made", name, err, made)
		}
		osd, err := p.Prepare(t.Context(), req)
		got := osd.UUID
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) || made != c.made {
			t.Errorf("%s: %s, written: %v", name, got, made)
		}
	}
}
