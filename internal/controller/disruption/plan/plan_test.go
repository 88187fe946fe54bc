package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var start = time.Unix(1_000_000, 0) //nolint:gochecknoglobals // the time of the tests

// six returns six OSDs on three hosts, with the given OSDs down and hosts cordoned.
func six(down []int, cordoned ...string) []OSD {
	var out []OSD
	for id := range 6 {
		o := OSD{ID: id, Domain: []string{"a", "b", "c"}[id/2]}
		for _, d := range down {
			o.Down = o.Down || d == id
		}
		for _, h := range cordoned {
			o.Cordoned = o.Cordoned || h == o.Domain
		}
		out = append(out, o)
	}
	return out
}

func TestDecide(t *testing.T) {
	evictable := []int{0, 1}
	drain := Drain{Domain: "a", Since: start, NoOut: true}
	noout := map[string]bool{"a": true}
	dead := func(out, noPod bool) []OSD {
		osds := six([]int{3})
		osds[3].Out, osds[3].NoPod = out, noPod
		return osds
	}
	for name, c := range map[string]struct {
		s    State
		want Decision
	}{
		"all is well":                              {State{OSDs: six(nil), Reachable: true, Clean: true}, Decision{MaxUnavailable: 1}},
		"cordoned, nothing evicted yet":            {State{OSDs: six(nil, "a"), Reachable: true, Clean: true}, Decision{MaxUnavailable: 1}},
		"one OSD is dead":                          {State{OSDs: six([]int{3}), Reachable: true}, Decision{MaxUnavailable: 1}},
		"one is dead and its data whole elsewhere": {State{OSDs: dead(true, false), Reachable: true, Clean: true}, Decision{MaxUnavailable: 2, Recovered: []int{3}}},
		"one has just stopped":                     {State{OSDs: dead(false, false), Reachable: true, Clean: true}, Decision{MaxUnavailable: 1}},
		"one is out and still recovering":          {State{OSDs: dead(true, false), Reachable: true}, Decision{MaxUnavailable: 1}},
		"one is scaled to 0":                       {State{OSDs: dead(false, true), Reachable: true}, Decision{}},
		"one is scaled to 0 and recovered":         {State{OSDs: dead(true, true), Reachable: true, Clean: true}, Decision{MaxUnavailable: 1, Recovered: []int{3}}},
		"one is dead and Ceph unreachable":         {State{OSDs: six([]int{3})}, Decision{MaxUnavailable: 1}},
		"a drain begins": {
			State{OSDs: six([]int{0}, "a"), Reachable: true, Clean: true},
			Decision{Drain: drain, Evictable: evictable, Set: "a", Began: "a", Why: "osd.0 of a are down"},
		},
		"the user has set noout before": {
			State{OSDs: six([]int{0}, "a"), Reachable: true, NoOut: noout},
			Decision{Drain: Drain{Domain: "a", Since: start}, Evictable: evictable, Began: "a", Why: "osd.0 of a are down"},
		},
		"two nodes are drained at once: neither continues": {
			State{OSDs: six([]int{2, 0}, "b", "a"), Reachable: true},
			Decision{Drain: drain, Set: "a", Began: "a", Why: "osd.0 of a are down; the drain waits for osd.2, down in another failure domain"},
		},
		"a drain cannot begin without Ceph": {State{OSDs: six([]int{0}, "a")}, Decision{MaxUnavailable: 1}},
		"a dead cordoned node is not drained again": {
			State{OSDs: six([]int{0, 1}, "a"), Reachable: true, Clean: true, Recovered: []int{0, 1}},
			Decision{MaxUnavailable: 3, Recovered: []int{0, 1}},
		},
		"a dead cordoned node does not take the place of the next drain": {
			State{OSDs: six([]int{0, 1, 2}, "a", "b"), Reachable: true, Recovered: []int{0, 1}},
			Decision{Drain: Drain{Domain: "b", Since: start, NoOut: true}, Evictable: []int{2, 3}, Recovered: []int{0, 1}, Set: "b", Began: "b", Why: "osd.2 of b are down"},
		},
		"a dead node comes back": {State{OSDs: six(nil, "a"), Recovered: []int{0, 1}}, Decision{MaxUnavailable: 1}},
		"the start is in the future": {
			State{OSDs: six([]int{0}, "a"), Reachable: true, Drain: Drain{Domain: "a", Since: start.Add(24 * time.Hour), NoOut: true}, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Why: "osd.0 of a are down"},
		},
		"it goes on": {
			State{Now: start.Add(5 * time.Minute), OSDs: six([]int{0, 1}, "a"), Reachable: true, Drain: drain, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Why: "osd.0, osd.1 of a are down"},
		},
		"Ceph has not noticed": {
			State{Now: start.Add(30 * time.Second), OSDs: six([]int{0}, "a"), Reachable: true, Clean: true, Drain: drain, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Why: "osd.0 of a are down, and Ceph may not have noticed yet"},
		},
		"Ceph becomes unreachable": {
			State{Now: start.Add(5 * time.Minute), OSDs: six(nil), Drain: drain},
			Decision{Drain: drain, Evictable: evictable, Why: "Ceph is unreachable"},
		},
		"the crash came before the flag was set": {
			State{Now: start.Add(5 * time.Minute), OSDs: six([]int{0}, "a"), Reachable: true, Drain: drain},
			Decision{Drain: drain, Evictable: evictable, Set: "a", Why: "osd.0 of a are down"},
		},
		"it takes too long: the flag is cleared": {
			State{Now: start.Add(31 * time.Minute), OSDs: six([]int{0}, "a"), Reachable: true, Drain: drain, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Clear: "a", Why: "osd.0 of a are down"},
		},
		"the flag is no longer ours": {
			State{Now: start.Add(31 * time.Minute), OSDs: six([]int{0}, "a"), Reachable: true, Drain: drain},
			Decision{Drain: Drain{Domain: "a", Since: start}, Evictable: evictable, Why: "osd.0 of a are down"},
		},
		"all are back, PGs recover": {
			State{Now: start.Add(5 * time.Minute), OSDs: six(nil), Reachable: true, Unclean: "3 peering", Drain: drain, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Why: "not all placement groups are healthy: 3 peering"},
		},
		"clean: first the flag": {
			State{Now: start.Add(5 * time.Minute), OSDs: six(nil), Reachable: true, Clean: true, Drain: drain, NoOut: noout},
			Decision{Drain: drain, Evictable: evictable, Clear: "a", Why: "the noout flag on a is being cleared"},
		},
		"clean: then the rest": {
			State{Now: start.Add(5 * time.Minute), OSDs: six(nil), Reachable: true, Clean: true, Drain: drain},
			Decision{MaxUnavailable: 1, Ended: "a"},
		},
		"the node never comes back, the data is whole elsewhere": {
			State{Now: start.Add(2 * time.Hour), OSDs: six([]int{0, 1}, "a"), Reachable: true, Clean: true, Drain: Drain{Domain: "a", Since: start}},
			Decision{MaxUnavailable: 3, Ended: "a", Recovered: []int{0, 1}},
		},
		"the failure domain is another one now": {
			State{Now: start.Add(5 * time.Minute), OSDs: six(nil), Reachable: true, Clean: true, Drain: Drain{Domain: "zone1", Since: start, NoOut: true}, NoOut: map[string]bool{"zone1": true}},
			Decision{Drain: Drain{Domain: "zone1", Since: start, NoOut: true}, Clear: "zone1", Why: "the noout flag on zone1 is being cleared"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.s.Timeout = 30 * time.Minute
			if c.s.Now.IsZero() {
				c.s.Now = start
			}
			if diff := cmp.Diff(c.want, Decide(c.s)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// In every state, two domains are never evictable at once, a healthy cluster allows one eviction,
// and only operator-owned flags change.
func TestSafety(t *testing.T) {
	for mask := range 1 << 6 {
		for cordon := range 1 << 3 {
			for bits := range 1 << 5 {
				var down []int
				for id := range 6 {
					if mask&(1<<id) != 0 {
						down = append(down, id)
					}
				}
				var cordoned []string
				for i, h := range []string{"a", "b", "c"} {
					if cordon&(1<<i) != 0 {
						cordoned = append(cordoned, h)
					}
				}
				s := State{Now: start.Add(10 * time.Minute), OSDs: six(down, cordoned...), Reachable: bits&1 != 0, Clean: bits&2 != 0, NoOut: map[string]bool{"a": bits&4 != 0}, Timeout: 30 * time.Minute}
				if bits&8 != 0 {
					s.Drain = Drain{Domain: "a", Since: start, NoOut: bits&16 != 0}
				}
				d := Decide(s)
				free := map[string]bool{}
				for _, o := range s.OSDs {
					if slices.Contains(d.Evictable, o.ID) {
						free[o.Domain] = true
					}
				}
				want := 1
				if slices.ContainsFunc(s.OSDs, func(o OSD) bool { return o.Down && o.Domain != d.Drain.Domain }) {
					want = 0
				}
				if d.MaxUnavailable == 0 && len(free) != want {
					t.Fatalf("%+v: free are %v", s, free)
				}
				if d.MaxUnavailable > 0 && (len(d.Evictable) > 0 || d.Drain.Domain != "") {
					t.Fatalf("%+v: both %+v", s, d)
				}
				if s.Reachable && s.Clean && len(down) == 0 && s.Drain.Domain == "" && d.MaxUnavailable != 1 {
					t.Fatalf("%+v: healthy, and %d", s, d.MaxUnavailable)
				}
				if d.MaxUnavailable > 1+len(down) || d.MaxUnavailable > 1 && !s.Clean {
					t.Fatalf("%+v: %d may be missing", s, d.MaxUnavailable)
				}
				if (d.Clear != "" && !s.Drain.NoOut) || (d.Set != "" && !d.Drain.NoOut) || (!s.Reachable && d.Set+d.Clear != "") {
					t.Fatalf("%+v: %+v", s, d)
				}
				if d.Ended != "" && s.Drain.NoOut && s.NoOut["a"] {
					t.Fatalf("%+v: the flag stays behind", s)
				}
			}
		}
	}
}

// A complete drain from the administrator's point of view.
func TestDrain(t *testing.T) {
	s := State{Now: start, Reachable: true, Clean: true, OSDs: six(nil, "a"), NoOut: map[string]bool{}, Timeout: 30 * time.Minute}
	var log []string
	step := func(what string) {
		for range 3 {
			d := Decide(s)
			s.Drain = d.Drain
			if d.Set != "" {
				s.NoOut[d.Set] = true
			}
			if d.Clear != "" {
				delete(s.NoOut, d.Clear)
			}
			for _, e := range []struct{ word, domain string }{{"began", d.Began}, {"set", d.Set}, {"clear", d.Clear}, {"ended", d.Ended}} {
				if e.domain != "" {
					log = append(log, what+": "+e.word+" "+e.domain)
				}
			}
		}
		s.Now = s.Now.Add(2 * time.Minute)
	}
	step("cordoned")
	s.OSDs = six([]int{0}, "a")
	step("first evicted")
	s.OSDs, s.Clean = six([]int{0, 1}, "a"), false
	step("all evicted")
	s.OSDs = six([]int{0, 1})
	step("uncordoned")
	s.OSDs = six(nil)
	step("up")
	s.Clean = true
	step("clean")
	want := []string{"first evicted: began a", "first evicted: set a", "clean: clear a", "clean: ended a"}
	if diff := cmp.Diff(want, log); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
