package label

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// encode writes a label as BlueStore does.
func encode(uuid, description string, size uint64, meta [][2]string) []byte {
	str := func(b []byte, s string) []byte {
		return append(binary.LittleEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	body := make([]byte, 16)
	body = binary.LittleEndian.AppendUint64(body, size)
	body = binary.LittleEndian.AppendUint32(body, 1790000000)
	body = binary.LittleEndian.AppendUint32(body, 5)
	body = str(body, description)
	body = binary.LittleEndian.AppendUint32(body, uint32(len(meta)))
	for _, kv := range meta {
		body = str(str(body, kv[0]), kv[1])
	}
	b := []byte(magic + uuid + "\n")
	b = append(b, 2, 1)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(body)))
	b = append(b, body...)
	b = binary.LittleEndian.AppendUint32(b, 0xdeadbeef) // crc
	return append(b, make([]byte, Size-len(b))...)
}

const uuid = "5d358cd6-fd92-46c1-b670-f3fcd440f5b6"

func TestParse(t *testing.T) {
	block := encode(uuid, "main", 6<<30, [][2]string{
		{"ceph_fsid", "f2b79749-5c80-4051-8f99-2b3d36e8fb05"}, {"osd_key", "canary"}, {"ready", "ready"}, {"whoami", "1"},
	})
	got, err := Read(bytes.NewReader(block))
	if err != nil {
		t.Fatal(err)
	}
	want := Label{UUID: uuid, Size: 6 << 30, Made: time.Unix(1790000000, 5).UTC(), Description: "main",
		FSID: "f2b79749-5c80-4051-8f99-2b3d36e8fb05", ID: 1, Ready: true}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	db, err := Parse(encode(uuid, "bluefs db", 1<<30, nil))
	if err != nil || db.Data() || db.ID != -1 || db.FSID != "" {
		t.Errorf("the label of a DB = %+v, %v; want no data role, id or fsid", db, err)
	}
}

func TestNoLabel(t *testing.T) {
	for name, block := range map[string][]byte{
		"zeros": make([]byte, Size), "empty": nil, "magic only": []byte(magic), "other": bytes.Repeat([]byte("x"), Size),
	} {
		if _, err := Parse(block); !errors.Is(err, ErrNone) {
			t.Errorf("%s: %v, want ErrNone", name, err)
		}
	}
}

func TestCorruptLabelIsNotAbsent(t *testing.T) {
	whole := encode(uuid, "main", 1, [][2]string{{"whoami", "x"}})
	if _, err := Parse(whole); err == nil || errors.Is(err, ErrNone) {
		t.Errorf("whoami that is not a number: %v", err)
	}
	for _, n := range []int{61, 70, 90} {
		if _, err := Parse(whole[:n]); err == nil || errors.Is(err, ErrNone) {
			t.Errorf("label cut off after %d bytes: %v, want an error that is not ErrNone", n, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(encode(uuid, "main", 1, [][2]string{{"whoami", "3"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := Parse(b)
		if err != nil && l != (Label{}) {
			t.Error("an error comes with a label")
		}
	})
}

// The owner comes from the BlueStore label, or from the LUKS2 field that ceph-volume's raw mode
// sets.
func TestOwner(t *testing.T) {
	luks := func(version byte, subsystem string) []byte {
		b := make([]byte, Size)
		copy(b, "LUKS\xba\xbe\x00"+string(version))
		copy(b[208:], subsystem)
		return b
	}
	for name, c := range map[string]struct {
		block   []byte
		want    string
		wantErr bool
	}{
		"blank":              {block: make([]byte, Size), want: ""},
		"short":              {want: ""},
		"data":               {block: encode(uuid, "main", 6<<30, nil), want: uuid},
		"database":           {block: encode(uuid, "bluefs db", 6<<30, nil), want: uuid},
		"damaged":            {block: encode(uuid, "main", 6<<30, nil)[:80], want: "", wantErr: true},
		"LUKS2":              {block: luks(2, ""), want: ""},
		"LUKS2 of an OSD":    {block: luks(2, "osd_fsid="+uuid), want: uuid},
		"LUKS2 of something": {block: luks(2, "swap"), want: ""},
		"LUKS1":              {block: luks(1, "osd_fsid="+uuid), want: ""},
	} {
		got, err := Owner(c.block)
		if (err != nil) != c.wantErr || !c.wantErr && got != c.want {
			t.Errorf("%s: Owner = %q, %v; want %q, and an error: %t", name, got, err, c.want, c.wantErr)
		}
	}
}
