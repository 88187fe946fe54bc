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

// bluestore returns the contents of a volume that has only a label. meta holds alternating keys and values.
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
	requestedUUID, otherUUID := strings.Repeat("1", 36), strings.Repeat("2", 36)
	data := func(uuid, fsid string) []byte {
		return bluestore(uuid, "main", "ceph_fsid", fsid, "whoami", "3", "ready", "ready")
	}
	db := func(uuid string) []byte { return bluestore(uuid, "bluefs db") }
	for name, c := range map[string]struct {
		// data and db are the contents of the volumes. The fake inventory rejects a volume with its contents as the reason.
		data, db []byte
		adopt    bool
		// made is whether an OSD is to be created.
		made bool
		// want is the uuid of the resulting OSD, or the beginning of the error.
		want string
	}{
		"blank":                {made: true, want: requestedUUID},
		"RAID, small database": {data: []byte(device.WrongType), db: []byte(device.InsufficientSpace), made: true, want: requestedUUID},
		"given to this pod":    {data: []byte(device.PodVolume), made: true, want: requestedUUID},
		"marked for multipath": {data: []byte(device.MultipathPath), made: true, want: requestedUUID},
		"interrupted":          {data: bluestore(requestedUUID, "main"), db: db(requestedUUID), made: true, want: requestedUUID},
		"finished":             {data: data(requestedUUID, "ours"), db: db(requestedUUID), want: requestedUUID},
		"adopted":              {data: data(otherUUID, "ours"), db: db(otherUUID), adopt: true, want: otherUUID},
		"database added later": {data: data(otherUUID, "ours"), adopt: true, want: "PVC db is not the db device"},
		"a removed OSD":        {data: data(otherUUID, "ours"), want: "PVC data is not used: it holds osd.3 of this cluster; do not wipe"},
		"another cluster":      {data: data(otherUUID, "theirs"), adopt: true, want: "PVC data is not used: it holds OSD " + otherUUID + " of cluster theirs; " + wipeRule},
		"another database":     {db: db(otherUUID), adopt: true, want: "PVC db is not used: it holds a part of OSD"},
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

		req := wire.PreparePVC{FSID: "ours", UUID: requestedUUID, Adopt: c.adopt}
		if err := p.Check(t.Context(), req); made || (err == nil) != c.made {
			t.Errorf("%s: Check = %v and made = %t, want it to write nothing and to pass only if an OSD can be made", name, err, made)
		}

		osd, err := p.Prepare(t.Context(), req)
		got := osd.UUID
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) || made != c.made {
			t.Errorf("%s: got %q and made = %t, want %q and %t", name, got, made, c.want, c.made)
		}
	}
}
