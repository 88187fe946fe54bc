package monmap

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// monSettings returns mon_initial_members and mon_host for these mons.
func monSettings(t *testing.T, mons map[string]string) (members, hosts string) {
	t.Helper()
	l := endpoints.Empty()
	for id, addr := range mons {
		var err error
		if l, err = l.With(endpoints.Mon{ID: id, Addr: netip.MustParseAddrPort(addr)}); err != nil {
			t.Fatal(err)
		}
	}
	return l.Members(), l.MonHost()
}

func TestInitialMons(t *testing.T) {
	for _, tc := range []struct {
		name string
		id   string
		mons map[string]string
		want []Mon
	}{
		{
			name: "both protocols", id: "b", mons: map[string]string{"a": "10.0.0.1:6789", "b": "10.0.0.2:6789", "c": "10.0.0.3:6789"},
			want: []Mon{
				{"a", "[v2:10.0.0.1:3300,v1:10.0.0.1:6789]"}, {"b", "[v2:10.0.0.2:3300,v1:10.0.0.2:6789]"}, {"c", "[v2:10.0.0.3:3300,v1:10.0.0.3:6789]"},
			},
		},
		{name: "v2 only, IPv6", id: "a", mons: map[string]string{"a": "[fd00::1]:3300"}, want: []Mon{{"a", "[v2:[fd00::1]:3300]"}}},
		{
			name: "IPv6, both protocols", id: "a", mons: map[string]string{"a": "[fd00::1]:6789", "b": "[fd00::2]:6789"},
			want: []Mon{{"a", "[v2:[fd00::1]:3300,v1:[fd00::1]:6789]"}, {"b", "[v2:[fd00::2]:3300,v1:[fd00::2]:6789]"}},
		},
		{name: "one was replaced", id: "d", mons: map[string]string{"a": "10.0.0.1:6789", "b": "10.0.0.2:6789", "d": "10.0.0.4:6789"}},
		{name: "the first was replaced", id: "b", mons: map[string]string{"b": "10.0.0.2:6789", "c": "10.0.0.3:6789", "d": "10.0.0.4:6789"}},
		{name: "not listed", id: "c", mons: map[string]string{"a": "10.0.0.1:6789", "b": "10.0.0.2:6789"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			members, hosts := monSettings(t, tc.mons)
			if diff := cmp.Diff(tc.want, InitialMons(tc.id, members, hosts, nil)); diff != "" {
				t.Errorf("of %s at %s (-want +got):\n%s", members, hosts, diff)
			}
		})
	}
}

// Mons that start from a monmap of their own could form a second cluster once any mon has joined.
func TestInitialMonsBesideAnEarlierCluster(t *testing.T) {
	members, hosts := monSettings(t, map[string]string{"d": "10.0.0.1:6789", "e": "10.0.0.2:6789", "f": "10.0.0.3:6789"})
	if got := InitialMons("e", members, hosts, []string{}); len(got) != 3 {
		t.Errorf("before any mon has joined: got %v, want three mons", got)
	}
	if got := InitialMons("e", members, hosts, []string{"d"}); got != nil {
		t.Errorf("after a mon has joined: got %v, want none", got)
	}
}

func TestNoMonmapForMismatchedLists(t *testing.T) {
	for _, tc := range []struct{ members, hosts string }{
		{"", ""}, {"a", ""}, {"a,b", "[v2:10.0.0.1:3300]"}, {"a", "[v2:10.0.0.1:3300],[v2:10.0.0.2:3300]"},
		{"a", "10.0.0.1"}, {"a", "10.0.0.1:6789"}, {"a", "[v2:10.0.0.1:3300"}, {"a", "mon.example.com"},
	} {
		if got := InitialMons("a", tc.members, tc.hosts, nil); got != nil {
			t.Errorf("InitialMons of %q at %q = %v, want none", tc.members, tc.hosts, got)
		}
	}
}

func TestArgs(t *testing.T) {
	got := Args("f", []Mon{{"a", "[v2:10.0.0.1:3300]"}, {"b", "[v2:10.0.0.2:3300,v1:10.0.0.2:6789]"}}, "/tmp/map")
	want := []string{
		"--create", "--clobber", "--fsid", "f", "--addv", "a", "[v2:10.0.0.1:3300]", "--addv", "b", "[v2:10.0.0.2:3300,v1:10.0.0.2:6789]", "/tmp/map",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestLast(t *testing.T) {
	addrPorts := func(s ...string) (out []netip.AddrPort) {
		for _, s := range s {
			out = append(out, netip.MustParseAddrPort(s))
		}
		return out
	}
	for _, tc := range []struct {
		name   string
		id     string
		mons   map[string]string
		others []netip.AddrPort
		last   bool
	}{
		// Real mons of 20.2.4 with these addresses ranked themselves b, a, c.
		{
			name:   "the lowest address, not the first name",
			id:     "b",
			mons:   map[string]string{"a": "10.96.15.59:3300", "b": "10.96.5.46:3300", "c": "10.96.187.111:3300"},
			others: addrPorts("10.96.15.59:3300", "10.96.187.111:3300"),
			last:   true,
		},
		{
			name:   "another",
			id:     "a",
			mons:   map[string]string{"a": "10.96.15.59:3300", "b": "10.96.5.46:3300", "c": "10.96.187.111:3300"},
			others: addrPorts("10.96.5.46:3300", "10.96.187.111:3300"),
		},
		{
			name:   "both protocols",
			id:     "a",
			mons:   map[string]string{"a": "10.0.0.1:6789", "b": "10.0.0.2:6789"},
			others: addrPorts("10.0.0.2:3300"),
			last:   true,
		},
		{
			name:   "IPv6",
			id:     "b",
			mons:   map[string]string{"a": "[fd00::2]:6789", "b": "[fd00::1]:6789"},
			others: addrPorts("[fd00::2]:3300"),
			last:   true,
		},
		{name: "alone", id: "a", mons: map[string]string{"a": "10.0.0.1:3300"}},
	} {
		members, hosts := monSettings(t, tc.mons)
		others, last := Last(tc.id, InitialMons(tc.id, members, hosts, nil))
		if diff := cmp.Diff(tc.others, others, cmpopts.EquateComparable(netip.AddrPort{})); diff != "" || last != tc.last {
			t.Errorf("%s: last = %t, want %t; others (-want +got):\n%s", tc.name, last, tc.last, diff)
		}
	}
}
