package wire

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRoundTrip(t *testing.T) {
	in := Provision{
		Namespace: "rook-ceph", Node: "node1", ConfigMap: "rook-ceph-osd-node1-status", FSID: "f", MonHost: "[v2:10.0.0.1:3300]",
		Selection: Selection{Filter: "^sd[b-d]$", Named: []Named{{Ref: "sdb", Config: Config{OSDsPerDevice: 2}}}, Config: Config{DeviceClass: "hdd"}},
		AllowLoop: true, Reserved: map[string]string{"/dev/sdz": "osd.5"},
	}
	var out Provision
	if err := Decode(Encode(in), &out); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(in, out); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestBadRequests(t *testing.T) {
	for _, s := range []string{"", "{", `{"id":1,"nonsense":true}`} {
		if err := Decode(s, &Activate{}); err == nil {
			t.Errorf("%q was accepted", s)
		}
	}
}
