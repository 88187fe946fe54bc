package plan

import (
	"fmt"
	"maps"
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
	t    *testing.T
	now  time.Time
	spec Spec
	// nodes says for each existing node whether it is alive.
	nodes       map[string]bool
	list        endpoints.List
	deployments map[string]*deployment
	// canaries has the node of each mon's canary, or "" while it has none.
	canaries map[string]string
	services map[string]netip.Addr
	inMap    map[string]bool
	// everStarted has the IDs of all mons that have ever run, to detect an ID that is reused.
	everStarted map[string]bool
	// log has the steps that were taken.
	log []string
	// ip is the last byte of the last Service address.
	ip int
	// newMonsFail breaks every mon that is created.
	newMonsFail bool
	// booted is when all running mons started.
	booted time.Time
	// gaveUpOnHost is the value of spec.HostNetwork for which a move has failed, or nil.
	gaveUpOnHost *bool
}

func (w *world) nextIP() int {
	w.ip++
	return w.ip
}

// deployment is a mon's Deployment, together with its pod and its store.
type deployment struct {
	created, podCreated time.Time
	node                string
	stopped, leaving    bool
	hostNetwork         bool
	outSince, vacatedAt time.Time
	// broken means that the mon never gets into quorum.
	broken bool
	// storeLost means that the mon's store is gone.
	storeLost bool
	// refusesToStart means that the pod has no store, and has mounted a joined list that includes its mon. It never sees updates of that list.
	refusesToStart bool
}

// size is the desired number of mons, and the number of nodes, which are named node1, node2 and so on.
type size struct{ mons, nodes int }

// newWorld returns a cluster that has no mons yet. settle bootstraps it, with mon a on node1, mon b on node2 and so on.
func newWorld(t *testing.T, size size) *world {
	w := &world{
		t:           t,
		now:         time.Unix(1790000000, 0),
		nodes:       map[string]bool{},
		list:        endpoints.Empty(),
		deployments: map[string]*deployment{},
		canaries:    map[string]string{},
		services:    map[string]netip.Addr{},
		inMap:       map[string]bool{},
		everStarted: map[string]bool{},
		spec:        Spec{Count: size.mons, OutTimeout: 10 * time.Minute, CheckInterval: 45 * time.Second, Port: endpoints.PortV2},
	}
	for i := range size.nodes {
		w.nodes[fmt.Sprintf("node%d", i+1)] = true
	}
	return w
}

func (w *world) runs(id string) bool {
	d := w.deployments[id]
	return d != nil && !d.stopped && !d.broken && !d.storeLost && w.nodes[d.node]
}

// inQuorum returns the running mons of the monmap, or nil if they are no majority.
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

// state returns what the controller would observe. It also plays the scheduler, and gives nodes to pending canaries.
func (w *world) state() State {
	inQuorum := w.inQuorum()
	state := State{Now: w.now, Spec: w.spec, Quorum: inQuorum != nil, Unreachable: "timed out", List: w.list, Mons: map[string]Mon{}}

	ids := map[string]bool{}
	for _, set := range []map[string]bool{w.inMap, keys(w.list.Mons), keys(w.deployments), keys(w.canaries), keys(w.services)} {
		for id := range set {
			ids[id] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(ids)) {
		entry, listed := w.list.Mons[id]
		mon := Mon{Listed: listed, Addr: entry.Addr, Place: entry.Place, Address: w.services[id]}
		if inQuorum != nil {
			mon.InMap, mon.InQuorum = w.inMap[id], inQuorum[id]
			mon.MapAddr = netip.AddrPortFrom(w.services[id], w.spec.Port)
		}

		if d := w.deployments[id]; d != nil {
			mon.Deployed = true
			mon.Stopped = d.stopped
			mon.Leaving = d.leaving
			mon.Created = d.created
			mon.WrongNetwork = d.hostNetwork != w.spec.HostNetwork
			mon.Started = w.booted
			mon.MoveHeld = w.gaveUpOnHost != nil && *w.gaveUpOnHost == w.spec.HostNetwork
			alive, exists := w.nodes[d.node]
			mon.OutSince = d.outSince
			mon.VacatedAt = d.vacatedAt
			mon.Scheduled = !d.stopped && exists
			mon.Ready = w.runs(id)
			mon.NodeGone, mon.NodeFit = !exists, alive
			mon.StoreGone = d.refusesToStart
			mon.Node = d.node
			mon.PodCreated = d.podCreated
		}

		if node, ok := w.canaries[id]; ok {
			mon.Canary.Exists = true
			if node == "" {
				node = w.schedule()
				w.canaries[id] = node
			}
			if node == "" {
				mon.Canary.Refused = "0/3 nodes are available"
			} else {
				mon.Canary.Place = &endpoints.Place{Name: node, Hostname: node}
				if w.spec.HostNetwork {
					mon.Address = netip.MustParseAddr("192.0.2." + strings.TrimPrefix(node, "node"))
				}
			}
		}
		state.Mons[id] = mon
	}
	return state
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
		node := fmt.Sprintf("node%d", i+1)
		if !w.nodes[node] {
			continue
		}
		taken := false
		for _, d := range w.deployments {
			taken = taken || d.node == node && !d.stopped
		}
		for _, canaryNode := range w.canaries {
			taken = taken || canaryNode == node
		}
		if !taken {
			return node
		}
	}
	return ""
}

// do executes an action and checks the invariants.
func (w *world) do(action Action) {
	w.log = append(w.log, action.String())
	hadQuorum := w.inQuorum() != nil
	for _, id := range action.IDs {
		d := w.deployments[id]
		switch action.Kind {
		case Place:
			w.canaries[id] = ""
		case Expose:
			w.services[id] = netip.MustParseAddr(fmt.Sprintf("10.96.0.%d", w.nextIP()))
		case Start:
			if _, there := w.canaries[id]; there {
				w.t.Errorf("mon %s is started while its canary keeps it off the node", id)
			}
			if d == nil {
				if w.everStarted[id] {
					w.t.Errorf("mon id %s is used a second time", id)
				}
				w.everStarted[id] = true
				w.deployments[id] = &deployment{
					created: w.now, podCreated: w.now, node: w.list.Mons[id].Place.Name, hostNetwork: w.spec.HostNetwork, broken: w.newMonsFail,
				}
			} else {
				d.stopped = false
				d.refusesToStart = false
				d.podCreated = w.now
			}
		case RestartPod:
			d.refusesToStart, d.podCreated = false, w.now
		case GiveUpMove:
			w.gaveUpOnHost = new(w.spec.HostNetwork)
		case MarkOut:
			d.outSince = w.now
		case MarkIn:
			d.outSince = time.Time{}
			d.vacatedAt = time.Time{}
		case Vacate:
			d.stopped, d.vacatedAt = true, w.now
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

	if action.Kind == Reserve && w.everStarted[action.IDs[0]] {
		w.t.Errorf("id %s is given out a second time", action.IDs[0])
	}
	if action.List != nil {
		if len(action.List.Mons) == 0 {
			w.t.Error("an empty list is stored")
		}
		if action.List.MaxID < w.list.MaxID {
			w.t.Errorf("maxMonId falls from %d to %d", w.list.MaxID, action.List.MaxID)
		}
		w.list = *action.List
	}

	if hadQuorum && w.inQuorum() == nil {
		w.t.Errorf("%s has cost the cluster its quorum; log:\n%s", action, strings.Join(w.log, "\n"))
	}
	w.join()
	w.check(action)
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
	w.initStores()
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

// initStores models make-mon, which refuses to create a store for a joined mon. Empty stores sync from
// the quorum and must never be able to form their own.
func (w *world) initStores() {
	empty := 0
	for _, id := range slices.Sorted(maps.Keys(w.deployments)) {
		d := w.deployments[id]
		if !d.storeLost || d.stopped || !w.nodes[d.node] {
			continue
		}
		d.refusesToStart = d.refusesToStart || w.list.HasJoined(id)
		switch {
		case d.refusesToStart:
		case w.inQuorum() != nil:
			d.storeLost = false
		default:
			empty++
		}
	}
	if empty > 0 && 2*empty > len(w.list.Mons) {
		w.t.Errorf("%d of %d mons begin with empty stores: an empty cluster", empty, len(w.list.Mons))
	}
}

// check verifies that the stored endpoints reach a quorum and that no two mons share an address.
func (w *world) check(action Action) {
	if in := w.inQuorum(); in != nil {
		known := 0
		for id := range in {
			if _, ok := w.list.Mons[id]; ok {
				known++
			}
		}
		if 2*known <= len(w.inMap) {
			w.t.Errorf("after %s the stored list %v is no quorum of the monmap %v", action, w.list.IDs(), w.inMap)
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
		action := Next(w.state())
		if action.Kind == Nothing || action.Kind == Await {
			return action
		}
		w.do(action)
	}
	w.t.Fatalf("does not settle; last steps:\n%s", strings.Join(w.log[len(w.log)-12:], "\n"))
	return Action{}
}

// wait lets time pass, and settles every 15 seconds. It returns the last step, which is Nothing or a wait.
func (w *world) wait(d time.Duration) Action {
	var action Action
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(15 * time.Second) {
		action = w.settle()
	}
	return action
}

// wantSettled checks that nothing is left to do, and that exactly the given mons, such as "a,b,c", are listed and in quorum.
func (w *world) wantSettled(names string) {
	w.t.Helper()
	if next := Next(w.state()); next.Kind != Nothing {
		w.t.Errorf("the next step is %s, want Nothing\n%s", next, strings.Join(w.log, "\n"))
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
