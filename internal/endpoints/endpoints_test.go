package endpoints

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

var equal = cmp.Options{cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.EquateEmpty()}

func TestIDs(t *testing.T) {
	for i, want := range map[int]string{0: "a", 1: "b", 25: "z", 26: "aa", 27: "ab", 51: "az", 52: "ba", 701: "zz", 702: "aaa"} {
		if got := ID(i); got != want {
			t.Errorf("ID(%d) = %q, want %q", i, got, want)
		}
	}
	for i := range 2000 {
		if got, err := Index(ID(i)); err != nil || got != i {
			t.Fatalf("Index(ID(%d)) = %d, %v", i, got, err)
		}
	}
	for _, bad := range []string{"", "A", "a1", "-", "aaaaaaaa"} {
		if _, err := Index(bad); err == nil {
			t.Errorf("Index(%q) succeeds", bad)
		}
	}
}

func mon(id, addr string) Mon { return Mon{ID: id, Addr: netip.MustParseAddrPort(addr)} }

func list(t *testing.T, mons ...Mon) List {
	t.Helper()
	l := Empty()
	for _, m := range mons {
		var err error
		if l, err = l.With(m); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func TestIDsAreNeverReused(t *testing.T) {
	l := list(t, mon("a", "10.0.0.1:3300"), mon("b", "10.0.0.2:3300"), mon("c", "10.0.0.3:3300"))
	l, err := l.Without("c")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := l.Allocate("c"); err == nil {
		t.Errorf("after c has left, its id is given out again: %+v", again)
	}
	next, err := l.Allocate("d")
	if err != nil {
		t.Fatal(err)
	}
	if l.MaxID != 2 || next.MaxID != 3 || next.Placing != "d" {
		t.Errorf("MaxID %d then %d, want 2 then 3; placing %q", l.MaxID, next.MaxID, next.Placing)
	}
	data, err := next.Data("")
	if err != nil {
		t.Fatal(err)
	}
	back, err := Parse(data)
	if err != nil || back.MaxID != 3 || back.Placing != "d" {
		t.Errorf("what was given out is lost when it is stored: %d, %q, %v", back.MaxID, back.Placing, err)
	}
	if listed, err := back.With(mon("d", "10.0.0.4:3300")); err != nil || listed.Placing != "" {
		t.Errorf("mon d is listed and still placed: %+v, %v", listed, err)
	}
}

// An unrecorded Joined must stay nil: an empty list would allow every mon to create a new store.
func TestJoinedMons(t *testing.T) {
	l := list(t, mon("a", "10.0.0.1:3300"), mon("aa", "10.0.0.2:3300"))
	for _, tc := range []struct {
		name string
		list List
		want string
		key  bool
	}{
		{"bootstrapped", l, "", true},
		{"two have joined, one twice", l.RecordJoined([]string{"aa", "a"}, nil).RecordJoined([]string{"a"}, nil), "a,aa", true},
		{"one is being rebuilt", l.RecordJoined([]string{"aa", "a"}, nil).RecordJoined(nil, []string{"a"}), "aa", true},
		{"none is left", l.RecordJoined([]string{"a"}, nil).RecordJoined(nil, []string{"a"}), "", true},
		{"not recorded", List{Mons: l.Mons, MaxID: l.MaxID}, "", false},
		{"it is noted for the first time", List{Mons: l.Mons, MaxID: l.MaxID}.RecordJoined(nil, nil), "", true},
	} {
		data, err := tc.list.Data("")
		if err != nil {
			t.Fatal(err)
		}
		if got, key := data[JoinedKey]; got != tc.want || key != tc.key {
			t.Errorf("%s: stored as %q, %v", tc.name, got, key)
		}
		back, err := Parse(data)
		if err != nil || (back.Joined != nil) != tc.key || back.HasJoined("aa") != (tc.want == "aa" || tc.want == "a,aa") {
			t.Errorf("%s: read as %v, %v", tc.name, back.Joined, err)
		}
	}
}

func TestRules(t *testing.T) {
	l := list(t, mon("a", "10.0.0.1:3300"))
	if _, err := l.With(mon("b", "10.0.0.1:3300")); err == nil || !strings.Contains(err.Error(), "mon a has it") {
		t.Errorf("two mons on one address: %v", err)
	}
	if _, err := l.Without("a"); err == nil {
		t.Error("the last mon can be taken out")
	}
	if _, err := Empty().Data(""); err == nil {
		t.Error("an empty list can be written")
	}
}

func TestMonHost(t *testing.T) {
	l := list(t, mon("a", "10.0.0.1:3300"), mon("b", "10.0.0.2:6789"), mon("c", "[fd00::3]:3300"))
	want := "[v2:10.0.0.1:3300],[v2:10.0.0.2:3300,v1:10.0.0.2:6789],[v2:[fd00::3]:3300]"
	if got := l.MonHost(); got != want {
		t.Errorf("mon_host = %s\nwant       %s", got, want)
	}
	if got := l.Members(); got != "a,b,c" {
		t.Errorf("members = %s", got)
	}
}

func TestRoundTrip(t *testing.T) {
	a := mon("a", "10.0.0.1:3300")
	a.Place = &Place{Name: "node1", Hostname: "node1", Address: "172.30.0.11"}
	b := mon("b", "10.0.0.2:3300")
	b.OutOfQuorum = true
	l := list(t, a, b, mon("aa", "10.0.0.3:3300"))
	l.CephVersion = "20.2.4-0"
	data, err := l.Data("[]")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"data": "a=10.0.0.1:3300,b=10.0.0.2:3300,aa=10.0.0.3:3300", "maxMonId": "26", "outOfQuorum": "b", "externalMons": "", "joinedMons": "",
		"mapping":                 `{"node":{"a":{"Name":"node1","Hostname":"node1","Address":"172.30.0.11"},"aa":null,"b":null}}`,
		"csi-cluster-config-json": "[]", "cephVersion": "20.2.4-0",
	}
	if diff := cmp.Diff(want, data); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	back, err := Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(l, back, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestParseRejectsInvalidData(t *testing.T) {
	for key, value := range map[string]string{"data": "a:10.0.0.1", "maxMonId": "x", "mapping": "{", "joinedMons": "a,B", "placingMon": "1"} {
		if _, err := Parse(map[string]string{key: value}); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s=%q: %v, want an error that names the key", key, value, err)
		}
	}
	for _, d := range []string{"a=10.0.0.1", "a=nowhere:3300", "a=10.0.0.1:3300,a=10.0.0.2:3300", "A=10.0.0.1:3300"} {
		if _, err := Parse(map[string]string{"data": d}); err == nil {
			t.Errorf("data=%q was accepted", d)
		}
	}
}
