package plan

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

// world models a small cluster: nodes that fit one mon each, Kubernetes objects and the monmap. As
// in Ceph, a running mon joins if there is a quorum or a majority of the initial mons.
type world struct {
	t           *testing.T
	now         time.Time
	spec        Spec
	nodes       map[string]bool // node: alive
	list        endpoints.List
	deployments map[string]*deployment
	canaries    map[string]string // canary: node, or "" while there is none
	services    map[string]netip.Addr
	inMap       map[string]bool
	given       map[string]bool // ids that ever ran
	log         []string
	ip          int
	// newMonsFail breaks every mon that is created. booted is when all running mons started.
	newMonsFail bool
	booted      time.Time
	// gaveUpOnHost is the value of spec.HostNetwork for which a move has failed, or nil.
	gaveUpOnHost *bool
}

func (w *world) nextIP() int {
	w.ip++
	return w.ip
}

type deployment struct {
	made             time.Time
	node             string
	stopped, leaving bool
	host             bool // on the host network
	outSince, room   time.Time
	broken           bool // its store is damaged: it never gets into quorum
	lost             bool // its store is not there
	refused          bool // its pod mounted a joined list that includes it, and never sees updates
	podMade          time.Time
}

func newWorld(t *testing.T, count, nodes int) *world {
	w := &world{
		t:           t,
		now:         time.Unix(1790000000, 0),
		nodes:       map[string]bool{},
		list:        endpoints.Empty(),
		deployments: map[string]*deployment{},
		canaries:    map[string]string{},
		services:    map[string]netip.Addr{},
		inMap:       map[string]bool{},
		given:       map[string]bool{},
		spec:        Spec{Count: count, OutTimeout: 10 * time.Minute, CheckInterval: 45 * time.Second, Port: endpoints.PortV2},
	}
	for i := range nodes {
		w.nodes[fmt.Sprintf("node%d", i+1)] = true
	}
	return w
}

func (w *world) runs(id string) bool {
	d := w.deployments[id]
	return d != nil && !d.stopped && !d.broken && !d.lost && w.nodes[d.node]
}

// inQuorum are the mons of the map that run, if they are a majority.
func (w *world) inQuorum() map[string]bool {
	in := map[string]bool{}
	for id := range w.inMap {
		if w.runs(id) {
			in[id] = true
		}
	}
	if 2*len(in) <= len(w.inMap) {
		return nil
	}
	return in
}

func (w *world) state() State {
	in := w.inQuorum()
	s := State{Now: w.now, Spec: w.spec, Quorum: in != nil, Unreachable: "timed out", List: w.list, Mons: map[string]Mon{}}

	ids := map[string]bool{}
	for _, m := range []map[string]bool{w.inMap, keys(w.list.Mons), keys(w.deployments), keys(w.canaries), keys(w.services)} {
		for id := range m {
			ids[id] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(ids)) {
		entry, listed := w.list.Mons[id]
		m := Mon{Listed: listed, Addr: entry.Addr, Place: entry.Place, Address: w.services[id]}
		if in != nil {
			m.InMap, m.InQuorum = w.inMap[id], in[id]
			m.MapAddr = netip.AddrPortFrom(w.services[id], w.spec.Port)
		}

		if d := w.deployments[id]; d != nil {
			m.Deployed = true
			m.Stopped = d.stopped
			m.Leaving = d.leaving
			m.Created = d.made
			m.WrongNetwork = d.host != w.spec.HostNetwork
			m.Started = w.booted
			m.MoveHeld = w.gaveUpOnHost != nil && *w.gaveUpOnHost == w.spec.HostNetwork
			alive, exists := w.nodes[d.node]
			m.OutSince = d.outSince
			m.VacatedAt = d.room
			m.Scheduled = !d.stopped && exists
			m.Ready = w.runs(id)
			m.NodeGone, m.NodeFit = !exists, alive
			m.StoreGone = d.refused
			m.Node = d.node
			m.PodCreated = d.podMade
		}

		if node, ok := w.canaries[id]; ok {
			m.Canary.Exists = true
			if node == "" {
				node = w.schedule()
				w.canaries[id] = node
			}
			if node == "" {
				m.Canary.Refused = "0/3 nodes are available"
			} else {
				m.Canary.Place = &endpoints.Place{Name: node, Hostname: node}
				if w.spec.HostNetwork {
					m.Address = netip.MustParseAddr("192.0.2." + strings.TrimPrefix(node, "node"))
				}
			}
		}
		s.Mons[id] = m
	}
	return s
}

func keys[V any](m map[string]V) map[string]bool {
	k := map[string]bool{}
	for id := range m {
		k[id] = true
	}
	return k
}

// schedule finds a node without a mon and without a canary.
func (w *world) schedule() string {
	for i := range 9 {
		n := fmt.Sprintf("node%d", i+1)
		if !w.nodes[n] {
			continue
		}
		taken := false
		for _, d := range w.deployments {
			taken = taken || d.node == n && !d.stopped
		}
		for _, c := range w.canaries {
			taken = taken || c == n
		}
		if !taken {
			return n
		}
	}
	return ""
}

// do executes an action and checks the invariants.
func (w *world) do(a Action) {
	w.log = append(w.log, a.String())
	quorum := w.inQuorum() != nil
	for _, id := range a.IDs {
		d := w.deployments[id]
		switch a.Kind {
		case Place:
			w.canaries[id] = ""
		case Expose:
			w.services[id] = netip.MustParseAddr(fmt.Sprintf("10.96.0.%d", w.nextIP()))
		case Start:
			if _, there := w.canaries[id]; there {
				w.t.Errorf("mon %s is started while its canary keeps it off the node", id)
			}
			if d == nil {
				if w.given[id] {
					w.t.Errorf("mon id %s is used a second time", id)
				}
				w.given[id] = true
				w.deployments[id] = &deployment{made: w.now, podMade: w.now, node: w.list.Mons[id].Place.Name, host: w.spec.HostNetwork, broken: w.newMonsFail}
			} else {
				d.stopped = false
				d.refused = false
				d.podMade = w.now
			}
		case RestartPod:
			d.refused, d.podMade = false, w.now
		case GiveUpMove:
			w.gaveUpOnHost = new(w.spec.HostNetwork)
		case MarkOut:
			d.outSince = w.now
		case MarkIn:
			d.outSince = time.Time{}
			d.room = time.Time{}
		case Vacate:
			d.stopped, d.room = true, w.now
		case Abandon:
			delete(w.canaries, id)
			if _, listed := w.list.Mons[id]; !listed {
				delete(w.services, id)
			}
		case MarkRemoving:
			d.leaving = true
		case CancelRemoval:
			d.leaving = false
		case RemoveFromMonmap:
			members := map[string]bool{}
			for m := range w.inMap {
				members[m] = w.runs(m)
			}
			if !KeepsQuorum(members, id) {
				w.t.Errorf("%s is expelled though the rest is no quorum: %v", id, members)
			}
			delete(w.inMap, id)
		case Delete:
			if w.inMap[id] {
				w.t.Errorf("mon %s is deleted while it is in the monmap", id)
			}
			delete(w.deployments, id)
			delete(w.services, id)
		}
	}

	if a.Kind == Reserve && w.given[a.IDs[0]] {
		w.t.Errorf("id %s is given out a second time", a.IDs[0])
	}
	if a.List != nil {
		if len(a.List.Mons) == 0 {
			w.t.Error("an empty list is stored")
		}
		if a.List.MaxID < w.list.MaxID {
			w.t.Errorf("maxMonId falls from %d to %d", w.list.MaxID, a.List.MaxID)
		}
		w.list = *a.List
	}

	if quorum && w.inQuorum() == nil {
		w.t.Errorf("%s has cost the cluster its quorum; log:\n%s", a, strings.Join(w.log, "\n"))
	}
	w.join()
	w.check(a)
}

func (w *world) majorityWithout(id string) bool {
	n := 0
	for m := range w.inMap {
		if m != id && w.runs(m) {
			n++
		}
	}
	return 2*n > len(w.inMap)
}

// join adds running mons to the monmap: the initial mons together, later ones only with quorum.
func (w *world) join() {
	w.stores()
	for _, id := range w.list.IDs() {
		if w.inMap[id] || w.deployments[id] == nil || w.deployments[id].leaving {
			continue
		}
		bootstrapping := len(w.inMap) == 0 || w.inQuorum() == nil && len(w.inMap) < w.spec.Count && len(w.list.Mons) <= w.spec.Count
		if bootstrapping || w.runs(id) && w.inQuorum() != nil {
			w.inMap[id] = true
		}
	}
}

// stores models make-mon, which refuses to create a store for a joined mon. Empty stores sync from
// the quorum and must never be able to form their own.
func (w *world) stores() {
	empty := 0
	for _, id := range slices.Sorted(maps.Keys(w.deployments)) {
		d := w.deployments[id]
		if !d.lost || d.stopped || !w.nodes[d.node] {
			continue
		}
		d.refused = d.refused || w.list.HasJoined(id)
		switch {
		case d.refused:
		case w.inQuorum() != nil:
			d.lost = false
		default:
			empty++
		}
	}
	if empty > 0 && 2*empty > len(w.list.Mons) {
		w.t.Errorf("%d of %d mons begin with empty stores: an empty cluster", empty, len(w.list.Mons))
	}
}

// check verifies that the stored endpoints reach a quorum and that no two mons share an address.
func (w *world) check(a Action) {
	if in := w.inQuorum(); in != nil {
		known := 0
		for id := range in {
			if _, ok := w.list.Mons[id]; ok {
				known++
			}
		}
		if 2*known <= len(w.inMap) {
			w.t.Errorf("after %s the stored list %v is no quorum of the monmap %v", a, w.list.IDs(), w.inMap)
		}
	}

	seen := map[netip.AddrPort]string{}
	for id, m := range w.list.Mons {
		if o, taken := seen[m.Addr]; taken {
			w.t.Errorf("mons %s and %s share %s", id, o, m.Addr)
		}
		seen[m.Addr] = id
	}
}

// settle runs steps until nothing is left to do, or time has to pass.
func (w *world) settle() Action {
	w.join() // what has happened meanwhile
	for range 60 {
		a := Next(w.state())
		if a.Kind == Nothing || a.Kind == Await {
			return a
		}
		w.do(a)
	}
	w.t.Fatalf("does not settle; last steps:\n%s", strings.Join(w.log[len(w.log)-12:], "\n"))
	return Action{}
}

// wait lets time pass in steps as a controller sees it.
func (w *world) wait(d time.Duration) Action {
	var a Action
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(15 * time.Second) {
		a = w.settle()
	}
	return a
}

func (w *world) want(names string) {
	w.t.Helper()
	if a := Next(w.state()); a.Kind != Nothing {
		w.t.Errorf("the next step is %s, want Nothing\n%s", a, strings.Join(w.log, "\n"))
	}

	var in []string
	for id := range w.inQuorum() {
		in = append(in, id)
	}
	slices.Sort(in)
	if got := strings.Join(in, ","); got != names {
		w.t.Errorf("quorum of %s, want %s\n%s", got, names, strings.Join(w.log, "\n"))
	}
	if got := w.list.Members(); got != names {
		w.t.Errorf("list of %s, want %s", got, names)
	}
	if len(w.canaries) > 0 {
		w.t.Errorf("the canaries %v are left, want none", w.canaries)
	}
}

func TestBootstrap(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		w := newWorld(t, n, 6)
		w.settle()
		w.want("a,b,c,d,e"[:2*n-1])
	}
}

func TestTooFewNodesIsReported(t *testing.T) {
	w := newWorld(t, 3, 2)
	a := w.wait(time.Minute)
	if a.Kind != Await || !a.Blocked || !strings.Contains(a.Message, "0/3 nodes are available") {
		t.Errorf("the next step is %+v, want it blocked with the scheduler's message", a)
	}

	w.nodes["node3"] = true
	w.settle()
	w.want("a,b,c")
}

func TestGrowAndShrink(t *testing.T) {
	w := newWorld(t, 1, 5)
	w.settle()

	w.spec.Count = 3
	w.settle()
	w.want("a,b,c")

	w.spec.Count = 5
	w.settle()
	w.want("a,b,c,d,e")

	w.spec.Count = 3
	w.settle()
	w.want("a,b,c")

	w.spec.Count = 1
	w.settle()
	w.want("a")

	w.spec.Count = 3
	w.settle()
	w.want("a,f,g")
}

func TestADeletedNodeHasFiveMinutesToRegisterAgain(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.settle()

	delete(w.nodes, "node2")
	if a := w.wait(4 * time.Minute); a.Reason != "MonOutOfQuorum" {
		t.Errorf("the step after four minutes is %s, want a wait for mon b", a)
	}
	w.wait(3 * time.Minute)
	w.want("a,c,d")
}

func TestAMonThatComesBackIsKept(t *testing.T) {
	for _, after := range []time.Duration{time.Minute, 9 * time.Minute, 11 * time.Minute} {
		w := newWorld(t, 3, 3)
		w.settle()
		w.nodes["node3"] = false // no node is left for a replacement
		a := w.wait(after)
		if a.Kind != Await || !strings.Contains(a.Message, "mon c") {
			t.Errorf("after %v, the next step is %s, want a wait for mon c", after, a)
		}

		w.nodes["node3"] = true
		w.wait(time.Minute)
		w.want("a,b,c")
	}
}

func TestTimeoutZeroNeverReplaces(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.spec.OutTimeout = 0
	w.settle()
	delete(w.nodes, "node1")
	if a := w.wait(time.Hour); a.Kind != Await || !strings.Contains(a.Message, "failover is disabled") {
		t.Errorf("the next step is %s, want a wait because failover is disabled", a)
	}
	if len(w.list.Mons) != 3 {
		t.Errorf("the endpoints list %v, want the three old mons", w.list.IDs())
	}
}

func TestAnEntryRemovedByHandComesBack(t *testing.T) {
	w := newWorld(t, 3, 3)
	w.settle()

	delete(w.list.Mons, "b")
	w.settle()
	w.want("a,b,c")
}

// Restart from persisted state after every step and inject random faults: node outages, broken
// mons and count changes. No step may violate an invariant, and the cluster must converge once all
// nodes are back.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, 3, 5)
		w.settle()
		for range 60 {
			w.join()
			switch rnd.IntN(8) {
			case 0:
				n := fmt.Sprintf("node%d", rnd.IntN(5)+1)
				w.nodes[n] = !w.nodes[n]
			case 1:
				for _, id := range w.list.IDs() {
					if rnd.IntN(6) == 0 && w.deployments[id] != nil && w.majorityWithout(id) {
						w.deployments[id].broken = true
					}
				}
			case 4:
				// However many stores are lost, no empty cluster may form.
				for _, id := range slices.Sorted(maps.Keys(w.deployments)) { // in a fixed order, so that a seed repeats
					d := w.deployments[id]
					d.lost = d.lost || rnd.IntN(4) == 0
				}
			case 5:
				for _, id := range slices.Sorted(maps.Keys(w.deployments)) {
					if d := w.deployments[id]; d.lost && rnd.IntN(2) == 0 { // it is brought back
						d.lost, d.refused = false, false
					}
				}
			case 2:
				w.spec.Count = []int{1, 3, 5}[rnd.IntN(3)]
			case 3:
				w.spec.HostNetwork = seed%4 == 0 && rnd.IntN(2) == 0
			}

			for range rnd.IntN(8) {
				if a := Next(w.state()); a.Kind != Nothing && a.Kind != Await {
					w.do(a)
				}
			}
			w.now = w.now.Add(time.Duration(rnd.IntN(400)) * time.Second)
			if t.Failed() {
				t.Fatalf("seed %d; log:\n%s", seed, strings.Join(w.log, "\n"))
			}
		}

		for n := range w.nodes {
			w.nodes[n] = true
		}
		if w.inQuorum() == nil {
			for _, d := range w.deployments {
				d.broken = false
				d.lost = false
				d.refused = false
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

// The do-not-reconcile label and external mons are respected in every state.
func TestSkippedAndExternalAreNeverTouched(t *testing.T) {
	for seed := range uint64(3000) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		flip := func() bool { return rnd.IntN(2) == 0 }
		s := State{
			Now:      time.Unix(1790000000, 0),
			Quorum:   flip(),
			Mons:     map[string]Mon{},
			List:     endpoints.Empty(),
			External: []string{"e"},
			Spec:     Spec{Count: []int{1, 3, 5}[rnd.IntN(3)], OutTimeout: time.Minute, Port: 3300},
		}

		for i, id := range []string{"a", "b", "c", "d", "e"} {
			m := Mon{
				InMap:        s.Quorum && flip(),
				Deployed:     flip(),
				Stopped:      flip(),
				WrongNetwork: flip(),
				Leaving:      flip(),
				Scheduled:    flip(),
				NodeGone:     flip(),
				Skipped:      id == "b",
			}
			m.InQuorum = m.InMap && flip()
			if id == "b" {
				m.Deployed = true
			}
			if flip() {
				m.OutSince = s.Now.Add(-time.Hour)
			}
			m.Listed = flip()
			if m.Listed {
				addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 3300)
				var err error
				if s.List, err = s.List.With(endpoints.Mon{ID: id, Addr: addr}); err != nil {
					t.Fatal(err)
				}
			}
			s.Mons[id] = m
		}

		a := Next(s)
		for _, id := range a.IDs {
			if (id == "b" || id == "e") && a.Kind != Await && a.Kind != Record && a.Kind != RecordJoined && a.Kind != Place && a.Kind != Expose {
				t.Fatalf("seed %d: %s touches a mon that is to be left alone", seed, a)
			}
		}
		if !s.Quorum && slices.Contains([]Kind{RemoveFromMonmap, Delete, MarkRemoving, Vacate}, a.Kind) {
			t.Fatalf("seed %d: %s without a quorum", seed, a)
		}
		if a.Kind == RemoveFromMonmap && !KeepsQuorum(s.members(), a.IDs[0]) {
			t.Fatalf("seed %d: %s would cost the quorum, want another step", seed, a)
		}
	}
}

// Lost endpoints must not trigger bootstrap: new mons would form a second cluster with the same
// fsid, and the running ones would look like leftovers.
func TestLostEndpointsBlockBootstrap(t *testing.T) {
	lost := func(change func(w *world, s *State)) Action {
		w := newWorld(t, 3, 6)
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
		if a := lost(change); a.Kind != Await || !a.Blocked || a.Reason != "MonEndpointsLost" {
			t.Errorf("%s: the next step is %s, want it blocked by MonEndpointsLost", name, a)
		}
	}

	if a := lost(func(_ *world, s *State) { s.Mons = map[string]Mon{} }); a.Kind != Place {
		t.Errorf("without a trace of an earlier cluster, the next step is %s, want Place", a)
	}
}

// Endpoints from an old backup list removed mons, which must not start alongside the running ones.
func TestStaleEndpointsStartNoMons(t *testing.T) {
	w := newWorld(t, 3, 6)
	w.settle()
	old := w.list

	for _, id := range []string{"a", "b", "c"} {
		w.nodes[w.deployments[id].node] = false
		w.wait(20 * time.Minute)
	}
	w.nodes = map[string]bool{"node1": true, "node2": true, "node3": true, "node4": true, "node5": true, "node6": true}
	w.wait(20 * time.Minute)
	if w.list.Members() == old.Members() || w.deployments["a"] != nil {
		t.Fatalf("the endpoints list %v, want mon a to have been replaced", w.list.IDs())
	}

	w.list = old
	s := w.state()
	s.Quorum = false // the addresses of the old list do not answer
	for id, m := range s.Mons {
		m.InMap, m.InQuorum = false, false
		s.Mons[id] = m
	}
	if a := Next(s); a.Kind != Await || !a.Blocked || a.Reason != "MonEndpointsStale" {
		t.Errorf("the next step is %s, want it blocked by MonEndpointsStale", a)
	}
}

// Correcting an unsatisfiable placement deletes the pending canary.
func TestACanaryFollowsThePlacement(t *testing.T) {
	w := newWorld(t, 1, 0)
	w.settle()

	s := w.state()
	m := s.Mons["a"]
	m.Canary.Stale = true
	s.Mons["a"] = m

	if a := Next(s); a.Kind != Abandon || a.IDs[0] != "a" {
		t.Errorf("the next step is %s, want to abandon the canary of mon a", a)
	}
}

// An unlisted mon keeps its leaving annotation, since its Deployment cannot be rebuilt. It keeps
// running while quorum needs it.
func TestALeavingMonOutsideOfTheListStays(t *testing.T) {
	w := newWorld(t, 3, 3)
	w.settle()

	s := w.state()
	s.List, _ = s.List.Without("c")
	m := s.Mons["c"]
	m.Listed, m.Leaving = false, true
	s.Mons["c"] = m
	b := s.Mons["b"]
	b.InQuorum = false
	s.Mons["b"] = b

	if a := Next(s); a.Kind == CancelRemoval || a.Kind == RemoveFromMonmap || a.Kind == Delete {
		t.Errorf("the next step is %s, want the removal neither to go on nor to be cancelled", a)
	}
}
