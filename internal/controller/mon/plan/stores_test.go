package plan

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// lose deletes mon stores, as reinstalling a node would.
func (w *world) lose(ids ...string) {
	for _, id := range ids {
		w.deployments[id].lost = true
	}
}

func (w *world) wantJoined(want string) {
	w.t.Helper()
	if got := strings.Join(w.list.Joined, ","); got != want {
		w.t.Errorf("recorded as joined: %s, want %s\n%s", got, want, strings.Join(w.log, "\n"))
	}
}

// A mon is recorded as joined when it reaches quorum, and dropped once fully removed.
func TestJoinedMonsAreRecorded(t *testing.T) {
	w := newWorld(t, 3, 5)
	w.settle()
	w.wantJoined("a,b,c")

	w.spec.Count = 5
	w.settle()
	w.wantJoined("a,b,c,d,e")

	w.spec.Count = 3
	w.settle()
	w.wantJoined("a,b,c")

	delete(w.nodes, w.deployments["b"].node)
	w.wait(20 * time.Minute)
	w.wantJoined("a,c,f")
}

// A single lost store is rebuilt from the quorum well before failover, and the mon keeps its ID.
func TestLostStoreIsRebuilt(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.settle()
	w.wait(time.Minute)

	w.log = nil
	w.lose("b")
	w.wait(90 * time.Second)
	w.want("a,b,c")
	w.wantJoined("a,b,c")

	var kinds []string
	for _, l := range w.log {
		kind, _, _ := strings.Cut(l, " ")
		kinds = append(kinds, kind)
	}
	if got := strings.Join(kinds, ","); got != "RebuildStore,RestartPod,RecordJoined" && got != "MarkOut,RebuildStore,RestartPod,RecordJoined,MarkIn" {
		t.Errorf("the steps are %s, want RebuildStore, RestartPod and RecordJoined, perhaps between MarkOut and MarkIn", got)
	}
}

// Two of five mons lose their stores, which are rebuilt one at a time.
func TestStoresAreRebuiltOneAtATime(t *testing.T) {
	w := newWorld(t, 5, 5)
	w.settle()
	w.wait(time.Minute)

	w.lose("b", "d")
	w.join()
	mostAtOnce := 0
	for range 40 {
		a := Next(w.state())
		if a.Kind == Await || a.Kind == Nothing {
			w.now = w.now.Add(15 * time.Second)
			continue
		}
		w.do(a)
		mostAtOnce = max(mostAtOnce, len(w.list.Mons)-len(w.list.Joined))
	}

	w.want("a,b,c,d,e")
	if mostAtOnce != 1 {
		t.Errorf("%d stores were recreated at once, want 1", mostAtOnce)
	}
}

// With most stores lost, nothing is ever rebuilt and the remedy is reported. Restoring one
// recovers quorum, and the other is then rebuilt.
func TestMostStoresAreLost(t *testing.T) {
	w := newWorld(t, 3, 5)
	w.settle()
	w.wait(time.Minute)

	steps := len(w.log)
	w.lose("b", "c")
	a := w.wait(3 * time.Hour)

	if len(w.log) != steps {
		t.Errorf("the steps without a quorum are %v, want none", w.log[steps:])
	}
	if a.Reason != ReasonStoreMissing || !a.Blocked {
		t.Errorf("the next step is %+v, want it blocked by %s", a, ReasonStoreMissing)
	}
	for _, word := range []string{
		"store of mon b on node " + w.deployments["b"].node,
		"store of mon c on node " + w.deployments["c"].node,
		"mons.md#a-mon-has-lost-its-store",
	} {
		if text := a.Message + " " + a.Hint; !strings.Contains(text, word) {
			t.Errorf("%q is not in %q", word, text)
		}
	}

	w.deployments["c"].lost = false
	w.deployments["c"].refused = false
	w.wait(3 * time.Minute)
	w.want("a,b,c")
}

// The only mon's store is never rebuilt.
func TestTheStoreOfTheOnlyMonIsLost(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.settle()
	w.wait(time.Minute)

	steps := len(w.log)
	w.lose("a")
	if a := w.wait(3 * time.Hour); a.Reason != ReasonStoreMissing || !a.Blocked || len(w.log) != steps {
		t.Errorf("the next step is %+v after the steps %v, want no steps, and to be blocked by %s", a, w.log[steps:], ReasonStoreMissing)
	}
	w.wantJoined("a")
}

// A store is rebuilt only if the other mons have a majority and are all recorded as joined, and
// never for a leaving or skipped mon.
func TestStoreRebuildPreconditions(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *State)
		want   Kind
	}{
		"others have a majority": {change: func(*State) {}, want: RebuildStore},
		"it would be needed": {
			change: func(s *State) {
				out(s, "d")
				out(s, "e")
			},
			want: Await,
		},
		"another has not joined": {
			change: func(s *State) {
				s.List = s.List.RecordJoined(nil, []string{"d"})
				out(s, "d")
			},
			want: Await,
		},
		"it leaves":         {change: func(s *State) { change(s, "b", func(m *Mon) { m.Leaving = true }) }, want: RemoveFromMonmap},
		"it is left alone":  {change: func(s *State) { change(s, "b", func(m *Mon) { m.Skipped = true }) }, want: Nothing},
		"no quorum answers": {change: func(s *State) { s.Quorum = false }, want: Await},
		"its pod is old":    {change: func(s *State) { s.List = s.List.RecordJoined(nil, []string{"b"}) }, want: RestartPod},
		"its pod is young": {
			change: func(s *State) {
				s.List = s.List.RecordJoined(nil, []string{"b"})
				change(s, "b", func(m *Mon) { m.PodCreated = s.Now.Add(-time.Second) })
			},
			want: Await,
		},
		"not reported by its pod": {change: func(s *State) { change(s, "b", func(m *Mon) { m.StoreGone = false }) }, want: Await},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 5, 5)
			w.settle()
			w.wait(time.Minute)

			w.lose("b")
			w.join()
			s := w.state()
			out(&s, "b")
			c.change(&s)

			if a := Next(s); a.Kind != c.want {
				t.Errorf("the next step is %s, want %s", a, c.want)
			}
		})
	}
}

// out takes a mon out of quorum and records the time.
func out(s *State, id string) {
	change(s, id, func(m *Mon) {
		m.InQuorum = false
		m.Ready = false
		m.OutSince = s.Now.Add(-time.Second)
	})
}

func change(s *State, id string, f func(*Mon)) {
	m := s.Mons[id]
	f(&m)
	s.Mons[id] = m
}

func TestHasMajorityWithout(t *testing.T) {
	for _, c := range []struct {
		in, out string
		id      string
		want    bool
	}{
		{in: "ac", out: "b", id: "b", want: true},
		{in: "abc", id: "b", want: true},
		{in: "ab", out: "c", id: "b"},
		{in: "a", id: "a"},
		{in: "a", out: "b", id: "b"},
		{in: "ab", id: "b"},
		{in: "acd", out: "be", id: "b", want: true},
		{in: "ac", out: "bde", id: "b"},
		{in: "abc", out: "d", id: "d", want: true},
		{in: "ab", out: "cd", id: "d"},
	} {
		members := map[string]bool{}
		for _, id := range strings.Split(c.in, "") {
			members[id] = true
		}
		for _, id := range c.out {
			members[string(id)] = false
		}
		if got := HasMajorityWithout(members, c.id); got != c.want {
			t.Errorf("with %q in quorum and %q not, HasMajorityWithout(%s) = %t, want %t", c.in, c.out, c.id, got, c.want)
		}
	}
}

// Another operator's endpoints have no joined list. All mons are recorded as soon as the cluster
// is known to have run, before any is changed.
func TestJoinedListIsInitialized(t *testing.T) {
	for name, c := range map[string]struct {
		quorum       bool
		ran          string
		wantRecorded bool
	}{
		"it answers":            {quorum: true, wantRecorded: true},
		"it has run":            {ran: "it has run", wantRecorded: true},
		"it may never have run": {},
	} {
		w := newWorld(t, 3, 3)
		w.settle()
		for _, d := range w.deployments {
			d.broken = true
		}

		s := w.state()
		s.List.Joined = nil
		s.Quorum = c.quorum
		s.Ran = c.ran

		a := Next(s)
		if (a.Kind == RecordJoined && slices.Equal(a.List.Joined, []string{"a", "b", "c"})) != c.wantRecorded {
			t.Errorf("%s: the next step is %s with %+v, want a, b and c recorded as joined: %t", name, a, a.List, c.wantRecorded)
		}
	}
}

// The endpoints may come from an old backup. A new ID exceeds all observed IDs and is stored
// before any object is created.
func TestNewIDExceedsObservedIDs(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(s *State)
		want      string
		wantGiven bool
	}{
		"the list alone":              {change: func(*State) {}, want: "d"},
		"the list has given out more": {change: func(s *State) { s.List.MaxID = 6 }, want: "h"},
		"the monmap has more":         {change: func(s *State) { s.Mons["e"] = Mon{InMap: true} }, want: "f"},
		"a Deployment is there":       {change: func(s *State) { s.Mons["g"] = Mon{Deployed: true} }, want: "h"},
		"a Service or claim is there": {change: func(s *State) { s.Mons["d"] = Mon{} }, want: "e"},
		"after z comes aa":            {change: func(s *State) { s.Mons["z"] = Mon{InMap: true} }, want: "aa"},
		"a name that was never given out": {
			change: func(s *State) {
				s.Mons["zzzzzz"] = Mon{}
				s.Mons["metrics"] = Mon{}
			},
			want: "d",
		},
		"given out": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{}
			},
			want:      "d",
			wantGiven: true,
		},
		"given out, then more seen": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["f"] = Mon{}
			},
			want:      "d",
			wantGiven: true,
		},
		"given out, and runs by now": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{Deployed: true}
			},
			want: "e",
		},
		"given out, and is in the monmap": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{InMap: true}
			},
			want: "e",
		},
	} {
		w := newWorld(t, 3, 3)
		w.settle()

		s := w.state()
		s.List.Mons = mapsClone(s.List.Mons)
		c.change(&s)
		if id, given := s.newID(); id != c.want || given != c.wantGiven {
			t.Errorf("%s: newID = %s, %t; want %s, %t", name, id, given, c.want, c.wantGiven)
		}
	}

	w := newWorld(t, 3, 5)
	w.settle()
	w.spec.Count = 5
	a := Next(w.state())
	if a.Kind != Reserve || a.List.Placing != "d" || a.List.MaxID != 3 {
		t.Errorf("the next step is %s, want to reserve d with the highest ID 3", a)
	}
}

func mapsClone(m map[string]endpoints.Mon) map[string]endpoints.Mon {
	c := map[string]endpoints.Mon{}
	for k, v := range m {
		c[k] = v
	}
	return c
}
