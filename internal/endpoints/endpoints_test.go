package endpoints

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// equal makes cmp.Diff compare addresses, and treat nil and empty collections alike.
var equal = cmp.Options{cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.EquateEmpty()}

func TestIDs(t *testing.T) {
	for i, want := range map[int]string{0: "a", 1: "b", 25: "z", 26: "aa", 27: "ab", 51: "az", 52: "ba", 701: "zz", 702: "aaa"} {
		if got := ID(i); got != want {
			t.Errorf("ID(%d) = %q, want %q", i, got, want)
		}
	}

	for i := range 2000 {
		if got, err := Index(ID(i)); err != nil || got != i {
			t.Fatalf("Index(ID(%d)) = %d, %v; want %[1]d", i, got, err)
		}
	}

	for _, bad := range []string{"", "A", "a1", "-", "aaaaaaaa"} {
		if _, err := Index(bad); err == nil {
			t.Errorf("Index(%q) succeeds, want an error", bad)
		}
	}
}

func mon(id, addr string) Mon { return Mon{ID: id, Addr: netip.MustParseAddrPort(addr)} }

// listOf returns the endpoints of a new cluster with these mons.
func listOf(t *testing.T, mons ...Mon) List {
	t.Helper()
	list := Empty()
	for _, m := range mons {
		var err error
		if list, err = list.With(m); err != nil {
			t.Fatal(err)
		}
	}
	return list
}

func TestIDsAreNeverReused(t *testing.T) {
	list := listOf(t, mon("a", "10.0.0.1:3300"), mon("b", "10.0.0.2:3300"), mon("c", "10.0.0.3:3300"))
	list, err := list.Without("c")
	if err != nil {
		t.Fatal(err)
	}

	// The ID of the removed mon c cannot be allocated again, but the next ID can.
	if again, err := list.Allocate("c"); err == nil {
		t.Errorf("after the removal of c, Allocate(c) = %+v, want an error", again)
	}
	next, err := list.Allocate("d")
	if err != nil {
		t.Fatal(err)
	}
	if list.MaxID != 2 || next.MaxID != 3 || next.Placing != "d" {
		t.Errorf("MaxID is %d, then %d with Placing %q; want 2, then 3 with Placing d", list.MaxID, next.MaxID, next.Placing)
	}

	// The reservation survives being stored.
	data, err := next.Data("")
	if err != nil {
		t.Fatal(err)
	}
	back, err := Parse(data)
	if err != nil || back.MaxID != 3 || back.Placing != "d" {
		t.Errorf("after storing, MaxID is %d and Placing is %q with the error %v; want 3 and d", back.MaxID, back.Placing, err)
	}

	// Listing the mon ends its reservation.
	if listed, err := back.With(mon("d", "10.0.0.4:3300")); err != nil || listed.Placing != "" {
		t.Errorf("With(d) = %+v, %v; want Placing to be empty", listed, err)
	}
}

// An unrecorded Joined must stay nil: an empty list would allow every mon to create a new store.
func TestJoinedMons(t *testing.T) {
	bootstrapped := listOf(t, mon("a", "10.0.0.1:3300"), mon("aa", "10.0.0.2:3300"))
	unrecorded := List{Mons: bootstrapped.Mons, MaxID: bootstrapped.MaxID}
	join := func(list List, ids ...string) List { return list.RecordJoined(ids, nil) }
	forget := func(list List, ids ...string) List { return list.RecordJoined(nil, ids) }

	for _, tc := range []struct {
		name string
		list List
		// wantKey says whether the ConfigMap has JoinedKey, and want is its value.
		wantKey bool
		want    string
	}{
		{name: "bootstrapped", list: bootstrapped, wantKey: true},
		{name: "two have joined, one twice", list: join(join(bootstrapped, "aa", "a"), "a"), wantKey: true, want: "a,aa"},
		{name: "one is being rebuilt", list: forget(join(bootstrapped, "aa", "a"), "a"), wantKey: true, want: "aa"},
		{name: "none is left", list: forget(join(bootstrapped, "a"), "a"), wantKey: true},
		{name: "not recorded", list: unrecorded},
		{name: "recorded for the first time, with no mon", list: join(unrecorded), wantKey: true},
	} {
		data, err := tc.list.Data("")
		if err != nil {
			t.Fatal(err)
		}
		if got, hasKey := data[JoinedKey]; got != tc.want || hasKey != tc.wantKey {
			t.Errorf("%s: stored as %q, key present: %t; want %q, %t", tc.name, got, hasKey, tc.want, tc.wantKey)
		}

		back, err := Parse(data)
		wantAAJoined := tc.want == "aa" || tc.want == "a,aa"
		if err != nil || (back.Joined != nil) != tc.wantKey || back.HasJoined("aa") != wantAAJoined {
			t.Errorf("%s: parsed as %#v, %v; want %q, and nil only without the key", tc.name, back.Joined, err, tc.want)
		}
	}
}

// Addresses are unique, and the endpoints never become empty.
func TestRules(t *testing.T) {
	list := listOf(t, mon("a", "10.0.0.1:3300"))
	if _, err := list.With(mon("b", "10.0.0.1:3300")); err == nil || !strings.Contains(err.Error(), "mon a has it") {
		t.Errorf("with two mons on one address, the error is %v, want it to name mon a", err)
	}
	if _, err := list.Without("a"); err == nil {
		t.Error("removing the last mon succeeds, want an error")
	}
	if _, err := Empty().Data(""); err == nil {
		t.Error("encoding an empty list succeeds, want an error")
	}
}

func TestMonHost(t *testing.T) {
	list := listOf(t, mon("a", "10.0.0.1:3300"), mon("b", "10.0.0.2:6789"), mon("c", "[fd00::3]:3300"))
	want := "[v2:10.0.0.1:3300],[v2:10.0.0.2:3300,v1:10.0.0.2:6789],[v2:[fd00::3]:3300]"
	if got := list.MonHost(); got != want {
		t.Errorf("mon_host = %s\nwant       %s", got, want)
	}
	if got := list.Members(); got != "a,b,c" {
		t.Errorf("Members = %s, want a,b,c", got)
	}
}

func TestRoundTrip(t *testing.T) {
	pinned := mon("a", "10.0.0.1:3300")
	pinned.Place = &Place{Name: "node1", Hostname: "node1", Address: "172.30.0.11"}
	outOfQuorum := mon("b", "10.0.0.2:3300")
	outOfQuorum.OutOfQuorum = true
	list := listOf(t, pinned, outOfQuorum, mon("aa", "10.0.0.3:3300"))
	list.CephVersion = "20.2.4-0"

	data, err := list.Data("[]")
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
	if diff := cmp.Diff(list, back, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestParseRejectsInvalidData(t *testing.T) {
	for key, value := range map[string]string{"data": "a:10.0.0.1", "maxMonId": "x", "mapping": "{", "joinedMons": "a,B", "placingMon": "1"} {
		if _, err := Parse(map[string]string{key: value}); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s=%q: %v, want an error that names the key", key, value, err)
		}
	}

	// A missing port, a host name, a duplicate ID and an invalid ID.
	for _, pairs := range []string{"a=10.0.0.1", "a=nowhere:3300", "a=10.0.0.1:3300,a=10.0.0.2:3300", "A=10.0.0.1:3300"} {
		if _, err := Parse(map[string]string{"data": pairs}); err == nil {
			t.Errorf("data=%q was accepted, want an error", pairs)
		}
	}
}
