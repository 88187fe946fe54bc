package plan

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// loseStores deletes mon stores, as reinstalling a node would.
func (w *world) loseStores(ids ...string) {
	for _, id := range ids {
		w.deployments[id].storeLost = true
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
	w := newWorld(t, size{mons: 3, nodes: 5})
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
	w := newWorld(t, size{mons: 3, nodes: 4})
	w.settle()
	w.wait(time.Minute)

	w.log = nil
	w.loseStores("b")
	w.wait(90 * time.Second)
	w.wantSettled("a,b,c")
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
	w := newWorld(t, size{mons: 5, nodes: 5})
	w.settle()
	w.wait(time.Minute)

	w.loseStores("b", "d")
	w.join()
	mostAtOnce := 0
	for range 40 {
		next := Next(w.state())
		if next.Kind == Await || next.Kind == Nothing {
			w.now = w.now.Add(15 * time.Second)
			continue
		}
		w.do(next)
		mostAtOnce = max(mostAtOnce, len(w.list.Mons)-len(w.list.Joined))
	}

	w.wantSettled("a,b,c,d,e")
	if mostAtOnce != 1 {
		t.Errorf("%d stores were recreated at once, want 1", mostAtOnce)
	}
}

// With most stores lost, nothing is ever rebuilt and the remedy is reported. Restoring one
// recovers quorum, and the other is then rebuilt.
func TestMostStoresAreLost(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 5})
	w.settle()
	w.wait(time.Minute)

	steps := len(w.log)
	w.loseStores("b", "c")
	next := w.wait(3 * time.Hour)

	if len(w.log) != steps {
		t.Errorf("the steps without a quorum are %v, want none", w.log[steps:])
	}
	if next.Reason != ReasonStoreMissing || !next.NeedsPerson() {
		t.Errorf("the next step is %+v, want it blocked by %s", next, ReasonStoreMissing)
	}
	for _, word := range []string{
		"store of mon b on node " + w.deployments["b"].node,
		"store of mon c on node " + w.deployments["c"].node,
		"mons.md#a-mon-has-lost-its-store",
	} {
		if text := next.Message + " " + next.Hint(); !strings.Contains(text, word) {
			t.Errorf("%q is not in %q", word, text)
		}
	}

	w.deployments["c"].storeLost = false
	w.deployments["c"].refusesToStart = false
	w.wait(3 * time.Minute)
	w.wantSettled("a,b,c")
}

// Without a quorum, the report of lost stores names the repair that the remaining mons allow.
func TestLostStoresNameTheRepair(t *testing.T) {
	for name, c := range map[string]struct {
		lost         []string
		changeB      func(*Mon)
		wantSeverity cephv1.Severity
		wantText     string
		wantCommand  string
	}{
		"mon b runs": {
			lost: []string{"a", "c"}, changeB: func(*Mon) {},
			wantSeverity: cephv1.Outage, wantText: "mon b still has its store", wantCommand: "kubectl castellan -n storage mons restore-quorum b",
		},
		"mon b does not run": {
			lost: []string{"a", "c"}, changeB: func(m *Mon) { m.Ready = false; m.Crashed = true },
			wantSeverity: cephv1.Outage, wantText: "mon b may still have its store",
		},
		"the node of mon b is cordoned": {
			lost: []string{"a", "c"}, changeB: func(m *Mon) { m.NodeFit = false },
			wantSeverity: cephv1.Outage, wantText: "on a ready and schedulable node",
		},
		"mon b had left the quorum": {
			lost: []string{"a", "c"}, changeB: func(m *Mon) { m.OutSince = m.Created },
			wantSeverity: cephv1.Outage, wantText: "no mon has an up-to-date store", wantCommand: "kubectl castellan -n storage mons rebuild",
		},
		"most stores remain": {
			lost: []string{"a"}, changeB: func(m *Mon) { m.Ready = false },
			wantSeverity: cephv1.Blocked, wantText: "start the other mons",
		},
	} {
		w := newWorld(t, size{mons: 3, nodes: 3})
		w.settle()
		state := w.state()
		state.Namespace = "storage"
		state.Quorum = false
		for id, mon := range state.Mons {
			mon.StoreGone = slices.Contains(c.lost, id)
			if id == "b" {
				c.changeB(&mon)
			}
			state.Mons[id] = mon
		}

		got := Next(state).Problem
		command := ""
		for _, step := range got.Remedy {
			command += step.Command
		}
		if got.Severity != c.wantSeverity || !strings.Contains(got.String(), c.wantText) || command != c.wantCommand {
			t.Errorf("%s: %s: %s; want %s with %q and the command %q", name, got.Severity, got, c.wantSeverity, c.wantText, c.wantCommand)
		}
	}
}

// The only mon's store is never rebuilt.
func TestTheStoreOfTheOnlyMonIsLost(t *testing.T) {
	w := newWorld(t, size{mons: 1, nodes: 3})
	w.settle()
	w.wait(time.Minute)

	steps := len(w.log)
	w.loseStores("a")
	if next := w.wait(3 * time.Hour); next.Reason != ReasonStoreMissing || !next.NeedsPerson() || len(w.log) != steps {
		t.Errorf("the next step is %+v after the steps %v, want no steps, and to be blocked by %s", next, w.log[steps:], ReasonStoreMissing)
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
		"the other mons have a majority": {change: func(*State) {}, want: RebuildStore},
		"the other mons have no majority": {
			change: func(s *State) {
				leaveQuorum(s, "d")
				leaveQuorum(s, "e")
			},
			want: Await,
		},
		"another mon is not in the joined list": {
			change: func(s *State) {
				s.List = s.List.RecordJoined(nil, []string{"d"})
				leaveQuorum(s, "d")
			},
			want: Await,
		},
		"the mon is leaving": {change: func(s *State) { changeMon(s, "b", func(m *Mon) { m.Leaving = true }) }, want: RemoveFromMonmap},
		"the mon is skipped": {change: func(s *State) { changeMon(s, "b", func(m *Mon) { m.Skipped = true }) }, want: Nothing},
		"there is no quorum": {change: func(s *State) { s.Quorum = false }, want: Await},
		"the rebuild is allowed, and the pod is old": {
			change: func(s *State) { s.List = s.List.RecordJoined(nil, []string{"b"}) },
			want:   RestartPod,
		},
		"the rebuild is allowed, and the pod is new": {
			change: func(s *State) {
				s.List = s.List.RecordJoined(nil, []string{"b"})
				changeMon(s, "b", func(m *Mon) { m.PodCreated = s.Now.Add(-time.Second) })
			},
			want: Await,
		},
		"the pod reports no lost store": {change: func(s *State) { changeMon(s, "b", func(m *Mon) { m.StoreGone = false }) }, want: Await},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, size{mons: 5, nodes: 5})
			w.settle()
			w.wait(time.Minute)

			w.loseStores("b")
			w.join()
			s := w.state()
			leaveQuorum(&s, "b")
			c.change(&s)

			if next := Next(s); next.Kind != c.want {
				t.Errorf("the next step is %s, want %s", next, c.want)
			}
		})
	}
}

// leaveQuorum takes a mon out of quorum and records the time.
func leaveQuorum(s *State, id string) {
	changeMon(s, id, func(m *Mon) {
		m.InQuorum = false
		m.Ready = false
		m.OutSince = s.Now.Add(-time.Second)
	})
}

func changeMon(s *State, id string, f func(*Mon)) {
	m := s.Mons[id]
	f(&m)
	s.Mons[id] = m
}

func TestHasMajorityWithout(t *testing.T) {
	for _, c := range []struct {
		// in and out have one letter for each mon of the monmap that is in quorum, and that is not.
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
		for id := range strings.SplitSeq(c.in, "") {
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
		"the mons answer":                {quorum: true, wantRecorded: true},
		"the cluster has run":            {ran: "it has run", wantRecorded: true},
		"the cluster may never have run": {},
	} {
		w := newWorld(t, size{mons: 3, nodes: 3})
		w.settle()
		for _, d := range w.deployments {
			d.broken = true
		}

		s := w.state()
		s.List.Joined = nil
		s.Quorum = c.quorum
		s.Ran = c.ran

		next := Next(s)
		recorded := next.Kind == RecordJoined && slices.Equal(next.List.Joined, []string{"a", "b", "c"})
		if recorded != c.wantRecorded {
			t.Errorf("%s: the next step is %s with %+v, want a, b and c recorded as joined: %t", name, next, next.List, c.wantRecorded)
		}
	}
}

// The endpoints may come from an old backup. A new ID exceeds all observed IDs and is stored
// before any object is created.
func TestNewIDExceedsObservedIDs(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(s *State)
		want         string
		wantReserved bool
	}{
		"the list alone":              {change: func(*State) {}, want: "d"},
		"a higher ID was allocated":   {change: func(s *State) { s.List.MaxID = 6 }, want: "h"},
		"the monmap has more":         {change: func(s *State) { s.Mons["e"] = Mon{InMap: true} }, want: "f"},
		"a Deployment is there":       {change: func(s *State) { s.Mons["g"] = Mon{Deployed: true} }, want: "h"},
		"a Service or claim is there": {change: func(s *State) { s.Mons["d"] = Mon{} }, want: "e"},
		"after z comes aa":            {change: func(s *State) { s.Mons["z"] = Mon{InMap: true} }, want: "aa"},
		"objects that others have named": {
			change: func(s *State) {
				s.Mons["zzzzzz"] = Mon{}
				s.Mons["metrics"] = Mon{}
			},
			want: "d",
		},
		"d is reserved": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{}
			},
			want:         "d",
			wantReserved: true,
		},
		"d is reserved, and a higher ID is observed": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["f"] = Mon{}
			},
			want:         "d",
			wantReserved: true,
		},
		"d is reserved, and runs by now": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{Deployed: true}
			},
			want: "e",
		},
		"d is reserved, and is in the monmap": {
			change: func(s *State) {
				s.List, _ = s.List.Allocate("d")
				s.Mons["d"] = Mon{InMap: true}
			},
			want: "e",
		},
	} {
		w := newWorld(t, size{mons: 3, nodes: 3})
		w.settle()

		s := w.state()
		s.List.Mons = maps.Clone(s.List.Mons)
		c.change(&s)
		if id, reserved := s.newID(); id != c.want || reserved != c.wantReserved {
			t.Errorf("%s: newID = %s, %t; want %s, %t", name, id, reserved, c.want, c.wantReserved)
		}
	}

	// The first step of adding a mon stores its ID.
	w := newWorld(t, size{mons: 3, nodes: 5})
	w.settle()
	w.spec.Count = 5
	next := Next(w.state())
	if next.Kind != Reserve || next.List.Placing != "d" || next.List.MaxID != 3 {
		t.Errorf("the next step is %s, want to reserve d with the highest ID 3", next)
	}
}
