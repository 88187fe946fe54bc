package plan

// These tests run the planner against the simulated cluster in world_test.go.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

func TestBootstrap(t *testing.T) {
	for count, want := range map[int]string{1: "a", 3: "a,b,c", 5: "a,b,c,d,e"} {
		w := newWorld(t, size{mons: count, nodes: 6})
		w.settle()
		w.wantSettled(want)
	}
}

func TestTooFewNodesIsReported(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 2})
	next := w.wait(time.Minute)
	if next.Kind != Await || !next.NeedsPerson() || !strings.Contains(next.Message, "0/3 nodes are available") {
		t.Errorf("the next step is %+v, want it blocked with the scheduler's message", next)
	}

	w.nodes["node3"] = true
	w.settle()
	w.wantSettled("a,b,c")
}

// Shrinking removes the newest mons, and their IDs are not used again.
func TestGrowAndShrink(t *testing.T) {
	w := newWorld(t, size{mons: 1, nodes: 5})
	w.settle()

	w.spec.Count = 3
	w.settle()
	w.wantSettled("a,b,c")

	w.spec.Count = 5
	w.settle()
	w.wantSettled("a,b,c,d,e")

	w.spec.Count = 3
	w.settle()
	w.wantSettled("a,b,c")

	w.spec.Count = 1
	w.settle()
	w.wantSettled("a")

	w.spec.Count = 3
	w.settle()
	w.wantSettled("a,f,g")
}

func TestADeletedNodeHasFiveMinutesToRegisterAgain(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 4})
	w.settle()

	delete(w.nodes, "node2")
	if next := w.wait(4 * time.Minute); next.Reason != "MonOutOfQuorum" {
		t.Errorf("the step after four minutes is %s, want a wait for mon b", next)
	}
	w.wait(3 * time.Minute)
	w.wantSettled("a,c,d")
}

func TestAMonThatComesBackIsKept(t *testing.T) {
	for _, after := range []time.Duration{time.Minute, 9 * time.Minute, 11 * time.Minute} {
		w := newWorld(t, size{mons: 3, nodes: 3})
		w.settle()
		w.nodes["node3"] = false // no node is left for a replacement
		next := w.wait(after)
		if next.Kind != Await || !strings.Contains(next.Message, "mon c") {
			t.Errorf("after %v, the next step is %s, want a wait for mon c", after, next)
		}

		w.nodes["node3"] = true
		w.wait(time.Minute)
		w.wantSettled("a,b,c")
	}
}

func TestTimeoutZeroNeverReplaces(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 4})
	w.spec.OutTimeout = 0
	w.settle()
	delete(w.nodes, "node1")
	if next := w.wait(time.Hour); next.Kind != Await || !strings.Contains(next.Message, "failover is disabled") {
		t.Errorf("the next step is %s, want a wait because failover is disabled", next)
	}
	if len(w.list.Mons) != 3 {
		t.Errorf("the endpoints list %v, want the three old mons", w.list.IDs())
	}
}

func TestAnEntryRemovedByHandComesBack(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 3})
	w.settle()

	delete(w.list.Mons, "b")
	w.settle()
	w.wantSettled("a,b,c")
}

// Restart from persisted state after every step and inject random faults: node outages, broken
// mons and count changes. No step may violate an invariant, and the cluster must converge once all
// nodes are back.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, size{mons: 3, nodes: 5})
		w.settle()
		for range 60 {
			w.join()
			switch rnd.IntN(8) {
			case 0:
				// A node dies or returns.
				n := fmt.Sprintf("node%d", rnd.IntN(5)+1)
				w.nodes[n] = !w.nodes[n]
			case 1:
				// Some mons break, but not so many that the quorum is lost.
				for _, id := range w.list.IDs() {
					if rnd.IntN(6) == 0 && w.deployments[id] != nil && w.majorityWithout(id) {
						w.deployments[id].broken = true
					}
				}
			case 4:
				// However many stores are lost, no empty cluster may form.
				for _, id := range slices.Sorted(maps.Keys(w.deployments)) { // in a fixed order, so that a seed repeats
					d := w.deployments[id]
					d.storeLost = d.storeLost || rnd.IntN(4) == 0
				}
			case 5:
				// Some lost stores are restored.
				for _, id := range slices.Sorted(maps.Keys(w.deployments)) {
					if d := w.deployments[id]; d.storeLost && rnd.IntN(2) == 0 {
						d.storeLost, d.refusesToStart = false, false
					}
				}
			case 2:
				w.spec.Count = []int{1, 3, 5}[rnd.IntN(3)]
			case 3:
				// In a quarter of the seeds, the network changes.
				w.spec.HostNetwork = seed%4 == 0 && rnd.IntN(2) == 0
			}

			// The operator takes a few steps, and some time passes.
			for range rnd.IntN(8) {
				if next := Next(w.state()); next.Kind != Nothing && next.Kind != Await {
					w.do(next)
				}
			}
			w.now = w.now.Add(time.Duration(rnd.IntN(400)) * time.Second)
			if t.Failed() {
				t.Fatalf("seed %d; log:\n%s", seed, strings.Join(w.log, "\n"))
			}
		}

		// All nodes return. Without a quorum the operator cannot repair mons, so the user does.
		for n := range w.nodes {
			w.nodes[n] = true
		}
		if w.inQuorum() == nil {
			for _, d := range w.deployments {
				d.broken = false
				d.storeLost = false
				d.refusesToStart = false
			}
		}

		w.spec.Count, w.spec.HostNetwork = 3, false
		w.wait(3 * time.Hour)
		if len(w.inQuorum()) != 3 || len(w.list.Mons) != 3 {
			t.Fatalf("seed %d: ends with quorum %v and list %v, want three mons in each: %s\n%s",
				seed, w.inQuorum(), w.list.IDs(), Next(w.state()), strings.Join(w.log[max(0, len(w.log)-25):], "\n"))
		}
	}
}

// In random states, no step may touch mon b, which has the do-not-reconcile label, or the external mon e. No step may remove
// or stop a mon without a quorum either.
func TestSkippedAndExternalAreNeverTouched(t *testing.T) {
	for seed := range uint64(3000) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		flip := func() bool { return rnd.IntN(2) == 0 }
		state := State{
			Now:      time.Unix(1790000000, 0),
			Quorum:   flip(),
			Mons:     map[string]Mon{},
			List:     endpoints.Empty(),
			External: []string{"e"},
			Spec:     Spec{Count: []int{1, 3, 5}[rnd.IntN(3)], OutTimeout: time.Minute, Port: 3300},
		}

		for i, id := range []string{"a", "b", "c", "d", "e"} {
			mon := Mon{
				InMap:        state.Quorum && flip(),
				Deployed:     flip(),
				Stopped:      flip(),
				WrongNetwork: flip(),
				Leaving:      flip(),
				Scheduled:    flip(),
				NodeGone:     flip(),
				Skipped:      id == "b",
			}
			mon.InQuorum = mon.InMap && flip()
			if id == "b" {
				mon.Deployed = true
			}
			if flip() {
				mon.OutSince = state.Now.Add(-time.Hour)
			}
			mon.Listed = flip()
			if mon.Listed {
				addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 3300)
				var err error
				if state.List, err = state.List.With(endpoints.Mon{ID: id, Addr: addr}); err != nil {
					t.Fatal(err)
				}
			}
			state.Mons[id] = mon
		}

		next := Next(state)
		harmless := slices.Contains([]Kind{Await, Record, RecordJoined, Place, Expose}, next.Kind)
		for _, id := range next.IDs {
			if (id == "b" || id == "e") && !harmless {
				t.Fatalf("seed %d: %s touches a mon that is to be left alone", seed, next)
			}
		}
		if !state.Quorum && slices.Contains([]Kind{RemoveFromMonmap, Delete, MarkRemoving, Vacate}, next.Kind) {
			t.Fatalf("seed %d: %s without a quorum", seed, next)
		}
		if next.Kind == RemoveFromMonmap && !KeepsQuorum(state.members(), next.IDs[0]) {
			t.Fatalf("seed %d: %s would cost the quorum, want another step", seed, next)
		}
	}
}

// Lost endpoints must not trigger bootstrap: new mons would form a second cluster with the same
// fsid, and the running ones would look like leftovers.
func TestLostEndpointsBlockBootstrap(t *testing.T) {
	nextWithoutEndpoints := func(change func(w *world, s *State)) Action {
		w := newWorld(t, size{mons: 3, nodes: 6})
		w.settle()
		s := w.state()
		s.List = endpoints.Empty()
		s.Quorum = false
		for id, m := range s.Mons {
			m.Listed = false
			s.Mons[id] = m
		}
		change(w, &s)
		return Next(s)
	}

	for name, change := range map[string]func(w *world, s *State){
		"Deployments run": func(*world, *State) {},
		"the list is empty, and ids are used": func(_ *world, s *State) {
			s.Mons = map[string]Mon{}
			s.List.MaxID = 4
		},
		"the status shows that Ceph has run": func(_ *world, s *State) {
			s.Mons = map[string]Mon{}
			s.Ran = "it has run"
		},
	} {
		if next := nextWithoutEndpoints(change); next.Kind != Await || !next.NeedsPerson() || next.Reason != "MonEndpointsLost" {
			t.Errorf("%s: the next step is %s, want it blocked by MonEndpointsLost", name, next)
		}
	}

	if next := nextWithoutEndpoints(func(_ *world, s *State) { s.Mons = map[string]Mon{} }); next.Kind != Place {
		t.Errorf("without a trace of an earlier cluster, the next step is %s, want Place", next)
	}
}

// Endpoints from an old backup list removed mons, which must not start alongside the running ones.
func TestStaleEndpointsStartNoMons(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 6})
	w.settle()
	old := w.list

	// Each of the first mons loses its node, and is replaced.
	for _, id := range []string{"a", "b", "c"} {
		w.nodes[w.deployments[id].node] = false
		w.wait(20 * time.Minute)
	}
	w.nodes = map[string]bool{"node1": true, "node2": true, "node3": true, "node4": true, "node5": true, "node6": true}
	w.wait(20 * time.Minute)
	if w.list.Members() == old.Members() || w.deployments["a"] != nil {
		t.Fatalf("the endpoints list %v, want mon a to have been replaced", w.list.IDs())
	}

	// The endpoints from before those replacements are restored.
	w.list = old
	s := w.state()
	s.Quorum = false // the addresses of the old list do not answer
	for id, m := range s.Mons {
		m.InMap, m.InQuorum = false, false
		s.Mons[id] = m
	}
	if next := Next(s); next.Kind != Await || !next.NeedsPerson() || next.Reason != "MonEndpointsStale" {
		t.Errorf("the next step is %s, want it blocked by MonEndpointsStale", next)
	}
}

// Correcting an unsatisfiable placement deletes the pending canary.
func TestACanaryFollowsThePlacement(t *testing.T) {
	w := newWorld(t, size{mons: 1, nodes: 0})
	w.settle()

	state := w.state()
	changeMon(&state, "a", func(m *Mon) { m.Canary.Stale = true })

	if next := Next(state); next.Kind != Abandon || next.IDs[0] != "a" {
		t.Errorf("the next step is %s, want to abandon the canary of mon a", next)
	}
}

// An unlisted mon keeps its leaving annotation, since its Deployment cannot be rebuilt. It keeps
// running while quorum needs it.
func TestALeavingMonOutsideOfTheListStays(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 3})
	w.settle()

	state := w.state()
	state.List, _ = state.List.Without("c")
	changeMon(&state, "c", func(m *Mon) {
		m.Listed = false
		m.Leaving = true
	})
	changeMon(&state, "b", func(m *Mon) { m.InQuorum = false })

	if next := Next(state); next.Kind == CancelRemoval || next.Kind == RemoveFromMonmap || next.Kind == Delete {
		t.Errorf("the next step is %s, want the removal neither to go on nor to be cancelled", next)
	}
}
