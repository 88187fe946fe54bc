package plan

// This file imitates package mon for the exhaustive search: it builds the planner's State from a model, and applies the
// planner's steps to that model. See search_test.go.

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// places has the place of each node, and nil for none.
var places = [maxNodes + 1]*endpoints.Place{nil, {Name: "n1"}, {Name: "n2"}, {Name: "n3"}, {Name: "n4"}}

// observe follows Controller.Observe, with the default settings.
func (m *model) observe() State {
	s := State{
		Now: modelNow, Quorum: m.hasQuorum(), Mons: make(map[string]Mon, m.count), List: endpoints.Empty(),
		Spec: Spec{
			Count: 3, HostNetwork: m.hostNetwork, Port: endpoints.PortV2,
			OutTimeout: 10 * time.Minute, CheckInterval: 45 * time.Second, Soak: 30 * time.Second,
		},
	}
	if m.noQuorum != notSet {
		s.UnreachableFor = modelNow.Sub(m.noQuorum.time())
	}

	s.UsableNodes = map[string]int{}
	for n := node(1); n <= m.nodes; n++ {
		if m.usable(n) {
			s.UsableNodes[""]++
		}
	}

	s.List.MaxID = int(m.maxIndex)
	if m.placing {
		s.List.Placing = endpoints.ID(s.List.MaxID)
	}
	if m.failedMove {
		s.List.FailedMove = "failed"
	}

	for i := range m.mons() {
		mon := &m.slots[i]
		id := mon.name()
		observed := m.observeMon(mon, s.Quorum)
		s.Mons[id] = observed
		if mon.listed {
			s.List.Mons[id] = endpoints.Mon{ID: id, Addr: observed.Addr, Place: observed.Place}
		}
		if mon.joined {
			s.List.Joined = append(s.List.Joined, id)
		}
	}
	return s
}

// observeMon returns what the controller would observe of one mon.
func (m *model) observeMon(mon *modelMon, quorum bool) Mon {
	// A terminating pod counts as the mon's pod until there is another one.
	podNode := cmp.Or(mon.pod, mon.stuckOn)
	observed := Mon{
		Listed:   mon.listed,
		InMap:    quorum && mon.inMap,
		InQuorum: quorum && mon.inMap && mon.running,

		Deployed:   mon.deployed,
		Stopped:    mon.stopped,
		Leaving:    mon.leaving,
		Pinned:     mon.pinned() || !mon.deployed,
		SharedNode: mon.boundTo.String(),
		Created:    mon.created.time(),

		Scheduled:     podNode != 0,
		PodNode:       podNode.String(),
		ScheduledAt:   mon.scheduled.time(),
		Unschedulable: mon.pending() && len(m.nodesForPod(mon)) == 0,
		Ready:         mon.running,
		Started:       mon.started.time(),
		Crashed:       mon.pod != 0 && mon.stuckOn == 0 && mon.crashes(),
		NodeFit:       m.usable(cmp.Or(podNode, mon.place)),
	}
	observed.OutSince, observed.VacatedAt = mon.annotationTimes()

	address := mon.address()
	observed.MapAddr = netip.AddrPortFrom(address, endpoints.PortV2)
	if mon.hasService || (mon.hostNetwork && mon.canaryOn != 0) {
		observed.Address = address
	}
	if mon.listed {
		observed.Addr = observed.MapAddr
		observed.Place = places[mon.place]
	}

	if mon.listed && mon.deployed {
		observed.WrongVolume = mon.storage != m.storage
		observed.WrongNetwork = mon.hostNetwork != m.hostNetwork
		observed.MoveHeld = m.failedMove
		observed.OutdatedPVC = quorum && mon.storage == onUnboundPVC && mon.storage != m.newStorage()
	}
	if mon.hasCanary {
		observed.Canary = m.observeCanary(mon)
	}
	return observed
}

// annotationTimes returns Mon.OutSince and Mon.VacatedAt, in the order in which they were set.
func (m *modelMon) annotationTimes() (outSince, vacatedAt time.Time) {
	if m.out == notSet || m.vacated == notSet {
		return m.out.time(), m.vacated.time()
	}

	earlier := max(m.out, m.vacated).time()
	if m.outBeforeVacated {
		return earlier.Add(-time.Second), m.vacated.time()
	}
	return m.out.time(), earlier
}

// address returns the address of the mon's Service or, on the host network, of its node.
func (m *modelMon) address() netip.Addr {
	if m.hostNetwork {
		return netip.AddrFrom4([4]byte{192, 0, 2, byte(cmp.Or(m.place, m.canaryOn))})
	}
	return netip.AddrFrom4([4]byte{10, 0, 0, m.index})
}

func (m *model) observeCanary(mon *modelMon) Canary {
	outdated := mon.canaryAvoids != m.reservedNodes() || mon.storage != m.newStorage() || mon.hostNetwork != m.hostNetwork
	canary := Canary{Exists: true, Place: places[mon.canaryOn], Created: mon.canaryCreated.time(), Stale: outdated && !mon.listed}
	if mon.canaryOn == 0 && len(m.nodesForCanary(mon)) == 0 {
		canary.Refused = "no node"
	}
	return canary
}

// newStorage follows Observed.claimFor: after a failed move, a new mon gets the storage of the oldest mon.
func (m *model) newStorage() storage {
	if m.failedMove {
		return m.slots[0].storage
	}
	return m.storage
}

// reservedNodes follows Observed.reservedNodes.
func (m *model) reservedNodes() nodeSet {
	var reserved nodeSet
	for _, mon := range m.mons() {
		needsNode := mon.pinned() || !mon.deployed
		hasFreedNode := mon.stopped && mon.vacated != notSet
		if mon.listed && needsNode && !hasFreedNode {
			reserved = reserved.with(mon.place)
		}
	}
	return reserved
}

// operate follows Controller.Plan. It returns the step that it has taken, which may have changed nothing.
func (m *model) operate() Action {
	s := m.observe()

	// A restart by the rollout excludes the planner's steps.
	if id := m.rebind(s); id != "" {
		return Action{Kind: "Bind", IDs: []string{id}}
	}

	action := Next(s)
	for _, id := range action.IDs {
		m.apply(action.Kind, m.findOrAdd(id), s.Mons[id])
	}
	if action.List != nil {
		m.store(*action.List)
	}
	return action
}

// rebind restarts a mon whose pod must be bound to a node or released from it, as the rollout does. It returns that mon, or "".
func (m *model) rebind(s State) string {
	for i := range m.mons() {
		mon := &m.slots[i]
		if !mon.listed || !mon.deployed {
			continue
		}

		desired := node(slices.Index(nodeNames[:], s.NodeToShare(mon.name())))
		mayRestart := !mon.running || (m.canSpareOne() && m.usable(mon.pod))
		if desired != mon.boundTo && mayRestart {
			mon.boundTo = desired
			m.endPod(mon)
			return mon.name()
		}
	}
	return ""
}

// findOrAdd returns the mon with an ID, and gives it the next slot if it is new.
func (m *model) findOrAdd(id string) *modelMon {
	i := slices.IndexFunc(m.mons(), func(mon modelMon) bool { return mon.name() == id })
	if i < 0 {
		i = int(m.count)
		m.count++
		m.slots[i].index = id[0] - 'a'
	}
	return &m.slots[i]
}

// apply follows planStep for one mon. The kinds of steps that have no case here only store the mon endpoints, or wait.
func (m *model) apply(kind Kind, mon *modelMon, observed Mon) {
	switch kind {
	case Place:
		mon.hasCanary = true
		mon.canaryCreated = justNow
		mon.canaryAvoids = m.reservedNodes()
		mon.storage = m.newStorage()
		mon.hostNetwork = m.hostNetwork
		mon.hasService = !m.hostNetwork
	case Expose:
		mon.hasService = true
	case Abandon:
		m.abandon(mon)
	case Start:
		if mon.vacated != notSet && mon.joined {
			mon.out = notSet
		}
		mon.deployed = true
		mon.stopped = false
		mon.vacated = notSet
		mon.created = cmp.Or(mon.created, justNow)
	case MarkOut:
		mon.out = justNow
	case MarkIn:
		mon.out = notSet
		mon.vacated = notSet
	case Vacate:
		if observed.InQuorum && !m.canSpareOne() {
			return
		}
		mon.stopped = true
		mon.vacated = justNow
		mon.outBeforeVacated = mon.out != notSet
		m.endPod(mon)
	case GiveUpMove:
		m.failedMove = true
	case MarkRemoving:
		mon.leaving = true
	case CancelRemoval:
		mon.leaving = false
	case RemoveFromMonmap:
		mon.inMap = false
		mon.running = false
		mon.expelled = true
	case Delete:
		mon.deployed = false
		mon.hasService = false
		m.endPod(mon)
	}
}

// abandon follows planAbandon.
func (m *model) abandon(mon *modelMon) {
	mon.hasCanary = false
	mon.canaryOn = 0
	mon.canaryCreated = notSet
	mon.canaryAvoids = 0
	mon.hasService = mon.hasService && mon.listed

	// A PVC can outlast its deletion, so the next mon gets another ID.
	usesPVC := m.storage != onHostPath || mon.storage != onHostPath
	if mon.index == m.maxIndex && usesPVC {
		m.placing = false
	}
}

// store writes the mon endpoints.
func (m *model) store(list endpoints.List) {
	m.maxIndex = uint8(list.MaxID)
	m.placing = list.Placing != ""
	for i := range m.mons() {
		mon := &m.slots[i]
		_, mon.listed = list.Mons[mon.name()]
		mon.joined = list.HasJoined(mon.name())
		if mon.listed {
			mon.place = cmp.Or(mon.place, mon.canaryOn)
		}
	}
}
