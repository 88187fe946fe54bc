package release

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/names"
)

func TestRunningOf(t *testing.T) {
	// Captured from a real cluster of Ceph 20.2.4.
	reply, err := os.ReadFile("testdata/versions-20.2.4.json")
	if err != nil {
		t.Fatal(err)
	}
	var versions map[string]map[string]int
	if err := json.Unmarshal(reply, &versions); err != nil {
		t.Fatal(err)
	}
	got := RunningOf(versions)
	v := Version{Major: 20, Minor: 2, Patch: 4, Commit: "7f793731f1b39eb4f465e960113d2363c311b964"}
	want := Running{names.Mon: {v: 3}, names.Mgr: {v: 1}, names.OSD: {v: 3}, names.MDS: {v: 2}, names.RGW: {v: 1}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("RunningOf (-want +got):\n%s", diff)
	}

	// An unknown version counts under the zero Version. A type without daemons and the total are dropped.
	got = RunningOf(map[string]map[string]int{"mon": {"ceph version 19.2.3 (aaaaaaaa) squid (stable)": 2, "unknown": 1}, "osd": {}, "overall": {}})
	want = Running{names.Mon: {Version{Major: 19, Minor: 2, Patch: 3, Commit: "aaaaaaaa"}: 2, {}: 1}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("RunningOf (-want +got):\n%s", diff)
	}
}

var (
	squid    = V(19, 2, 3)
	tentacle = V(20, 2, 4)
)

// at returns the counts of a type whose n daemons all run v.
func at(v Version, n int) map[Version]int { return map[Version]int{v: n} }

// Each case asks whether one type of daemon may move to tentacle. Without blockers, the gate must be open.
func TestMayStart(t *testing.T) {
	for _, tc := range []struct {
		title   string
		daemon  names.DaemonType
		running Running
		want    []Blocker
		message string
	}{
		{title: "mons of a new cluster", daemon: names.Mon},
		{title: "mons begin an upgrade", daemon: names.Mon, running: Running{names.Mon: at(squid, 3), names.Mgr: at(squid, 2), names.OSD: at(squid, 9)}},
		{
			title: "mgr of a cluster without mons", daemon: names.Mgr, want: []Blocker{{Type: names.Mon}},
			message: "mgr daemons wait for others to run Ceph 20.2.4 first: no mon is running",
		},
		{title: "first mgr", daemon: names.Mgr, running: Running{names.Mon: at(tentacle, 3)}},
		{
			title: "mgr while a mon is old", daemon: names.Mgr, running: Running{names.Mon: {squid: 1, tentacle: 2}, names.Mgr: at(squid, 2)},
			want:    []Blocker{{Type: names.Mon, Version: squid, Count: 1}},
			message: "mgr daemons wait for others to run Ceph 20.2.4 first: 1 mon at 19.2.3",
		},
		{
			title: "OSDs without a mgr", daemon: names.OSD, running: Running{names.Mon: at(tentacle, 3)},
			want:    []Blocker{{Type: names.Mgr}},
			message: "osd daemons wait for others to run Ceph 20.2.4 first: no mgr is running",
		},
		{title: "OSDs after mons and mgrs are done", daemon: names.OSD, running: Running{names.Mon: at(tentacle, 3), names.Mgr: at(tentacle, 2), names.OSD: {squid: 5, tentacle: 4}}},
		{
			title: "MDS while OSDs are old", daemon: names.MDS,
			running: Running{names.Mon: at(tentacle, 3), names.Mgr: at(tentacle, 2), names.OSD: {squid: 5, tentacle: 4}, names.RGW: at(squid, 1)},
			want:    []Blocker{{Type: names.OSD, Version: squid, Count: 5}},
			message: "mds daemons wait for others to run Ceph 20.2.4 first: 5 osd at 19.2.3",
		},
		{
			title: "MDS does not wait for an old RGW", daemon: names.MDS,
			running: Running{names.Mon: at(tentacle, 3), names.Mgr: at(tentacle, 2), names.OSD: at(tentacle, 9), names.RGW: at(squid, 1)},
		},
		{title: "RGW of a cluster without OSDs", daemon: names.RGW, running: Running{names.Mon: at(tentacle, 3), names.Mgr: at(tentacle, 2)}},
		{title: "a type that is not known here comes last", daemon: "tcmu-runner", running: Running{names.Mon: at(tentacle, 3), names.Mgr: at(squid, 2)},
			want:    []Blocker{{Type: names.Mgr, Version: squid, Count: 2}},
			message: "tcmu-runner daemons wait for others to run Ceph 20.2.4 first: 2 mgr at 19.2.3"},
		{
			title: "a mon of unknown version blocks", daemon: names.OSD,
			running: Running{names.Mon: map[Version]int{tentacle: 2, {}: 1}, names.Mgr: at(tentacle, 1)},
			want:    []Blocker{{Type: names.Mon, Version: Version{}, Count: 1}},
			message: "osd daemons wait for others to run Ceph 20.2.4 first: 1 mon of unknown version",
		},
		{
			title: "in a downgrade, newer mons block", daemon: names.Mgr, running: Running{names.Mon: at(V(20, 2, 5), 3)},
			want:    []Blocker{{Type: names.Mon, Version: V(20, 2, 5), Count: 3}},
			message: "mgr daemons wait for others to run Ceph 20.2.4 first: 3 mon at 20.2.5",
		},
		{
			title: "two builds of the target", daemon: names.Mgr,
			running: Running{names.Mon: {Version{Major: 20, Minor: 2, Patch: 4, Commit: "aaaaaaa"}: 1, Version{Major: 20, Minor: 2, Patch: 4, Commit: "bbbbbbb"}: 2}},
		},
		{
			title: "several blockers are listed in upgrade order", daemon: names.RGW, running: Running{names.OSD: at(squid, 9), names.Mgr: at(squid, 2), names.Mon: {squid: 1, tentacle: 2}},
			want:    []Blocker{{Type: names.Mon, Version: squid, Count: 1}, {Type: names.Mgr, Version: squid, Count: 2}, {Type: names.OSD, Version: squid, Count: 9}},
			message: "rgw daemons wait for others to run Ceph 20.2.4 first: 1 mon at 19.2.3, 2 mgr at 19.2.3, 9 osd at 19.2.3",
		},
	} {
		t.Run(tc.title, func(t *testing.T) {
			got := MayStart(tc.daemon, tentacle, tc.running)
			if diff := cmp.Diff(Gate{Open: len(tc.want) == 0, Blockers: tc.want}, got); diff != "" {
				t.Errorf("MayStart (-want +got):\n%s", diff)
			}
			if m := got.Message(tc.daemon, tentacle); m != tc.message {
				t.Errorf("Message = %q, want %q", m, tc.message)
			}
		})
	}
}

// A gate opens only when every running daemon of every earlier type is at the target. The test
// covers all combinations with one daemon per type.
func TestMayStartSafety(t *testing.T) {
	types := []names.DaemonType{names.Mon, names.Mgr, names.OSD, names.MDS}
	states := []map[Version]int{nil, at(squid, 1), at(tentacle, 1), at(Version{}, 1), {squid: 1, tentacle: 1}}
	total := 1
	for range types {
		total *= len(states)
	}

	for n := range total {
		// Each digit of n, in base len(states), selects the state of one type.
		running, rest := Running{}, n
		for _, typ := range types {
			running[typ] = states[rest%len(states)]
			rest /= len(states)
		}

		for i, typ := range types {
			open := MayStart(typ, tentacle, running).Open
			want := true
			for _, before := range types[:i] {
				noOSDs := before == names.OSD && running.Count(names.OSD) == 0
				want = want && (allAt(running, before, tentacle) || noOSDs)
			}
			if open != want {
				t.Fatalf("MayStart(%s) with %v = %v, want %v", typ, running, open, want)
			}
		}
	}
}

// allAt reports whether there are daemons of a type and all of them run v.
func allAt(r Running, t names.DaemonType, v Version) bool {
	all := r.Versions(t)
	return len(all) == 1 && all[0].Same(v)
}

// nextToUpgrade returns the first type, in upgrade order and then by name, with daemons that do not run target.
func nextToUpgrade(target Version, running Running) (names.DaemonType, bool) {
	byName := slices.Sorted(maps.Keys(running))
	byOrder := func(a, b names.DaemonType) int { return Turn(a) - Turn(b) }
	for _, t := range slices.SortedStableFunc(slices.Values(byName), byOrder) {
		if !allAt(running, t, target) {
			return t, true
		}
	}
	return "", false
}

// An upgrade that follows the order and respects the gates always completes.
func TestUpgradeCompletes(t *testing.T) {
	running := Running{names.Mon: at(squid, 3), names.Mgr: at(squid, 2), names.OSD: at(squid, 4), names.MDS: at(squid, 2), names.RGW: at(squid, 1)}
	var order []names.DaemonType
	for step := 0; ; step++ {
		typ, more := nextToUpgrade(tentacle, running)
		if !more {
			break
		}
		if step > 20 {
			t.Fatalf("the upgrade is not complete after 20 steps: %v", running)
		}
		if gate := MayStart(typ, tentacle, running); !gate.Open {
			t.Fatalf("the next type is %s, whose gate is shut: %s", typ, gate.Message(typ, tentacle))
		}
		if len(order) == 0 || order[len(order)-1] != typ {
			order = append(order, typ)
		}

		// Upgrade one daemon of that type.
		counts := map[Version]int{tentacle: running[typ][tentacle] + 1}
		if left := running[typ][squid] - 1; left > 0 {
			counts[squid] = left
		}
		running[typ] = counts
	}
	if diff := cmp.Diff([]names.DaemonType{names.Mon, names.Mgr, names.OSD, names.MDS, names.RGW}, order); diff != "" {
		t.Errorf("order of the upgrade (-want +got):\n%s", diff)
	}
}

func TestRunningQueries(t *testing.T) {
	r := Running{
		names.Mon: at(tentacle, 3),
		names.OSD: {squid: 1, V(19, 2, 2): 2, Version{Major: 19, Minor: 2, Patch: 3, Commit: "abcdefa"}: 1, V(18, 2, 7): 0},
	}
	if got := r.Count(names.OSD); got != 4 {
		t.Errorf("Count = %d, want 4", got)
	}
	if diff := cmp.Diff([]Version{V(19, 2, 2), squid, tentacle}, r.Versions()); diff != "" {
		t.Errorf("Versions (-want +got):\n%s", diff)
	}
	if got := r.Oldest(); !got.Same(V(19, 2, 2)) {
		t.Errorf("Oldest = %v, want 19.2.2", got)
	}
	if got := r.Newest(names.OSD); !got.Same(squid) {
		t.Errorf("Newest OSD = %v, want %v", got, squid)
	}
	if got := (Running{}).Oldest(); !got.IsZero() {
		t.Errorf("Oldest without daemons = %v, want the zero Version", got)
	}
}

func TestRequireOSDRelease(t *testing.T) {
	for _, tc := range []struct {
		title string
		osds  map[Version]int
		want  string
	}{
		{title: "no OSD"},
		{title: "all on one version", osds: at(tentacle, 3), want: "tentacle"},
		{title: "all on one major release", osds: map[Version]int{V(20, 2, 3): 1, tentacle: 2}, want: "tentacle"},
		{title: "one on an older major release", osds: map[Version]int{squid: 1, tentacle: 2}},
		{title: "one of unknown version", osds: map[Version]int{{}: 1, tentacle: 2}},
		{title: "a release whose codename is unknown", osds: at(V(25, 2, 0), 3)},
	} {
		if got := (Running{names.OSD: tc.osds}).RequireOSDRelease(); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.title, got, tc.want)
		}
	}
}
