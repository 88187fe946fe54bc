package plan

// This file has the state of the exhaustive search. See search_test.go.

import (
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
)

// A node counts from 1. Zero means that there is none.
type node uint8

const maxNodes = 4

var nodeNames = [maxNodes + 1]string{"", "n1", "n2", "n3", "n4"}

func (n node) String() string { return nodeNames[n] }

// nodeSet has a bit for each node.
type nodeSet uint8

func (s nodeSet) has(n node) bool     { return s&(1<<n) != 0 }
func (s nodeSet) with(n node) nodeSet { return s | 1<<n }

// A clock says in which minute after some event the model is. It is 1 at the event, and n+1 once n minutes have passed.
type clock uint8

const (
	notSet  clock = 0
	justNow clock = 1
	// longAgo is a time that no longer moves, and that is earlier than all others.
	longAgo clock = 255
)

// after returns the clock once some minutes have passed.
func after(minutes clock) clock { return justNow + minutes }

// modelNow is the present in every state.
var modelNow = time.Unix(1790000000, 0)

// time returns the time of the event, or zero.
func (c clock) time() time.Time {
	if c == notSet {
		return time.Time{}
	}
	return modelNow.Add(-time.Duration(c-justNow) * time.Minute)
}

// storage is where a mon has its store.
type storage uint8

const (
	onHostPath storage = iota
	// A network PVC can be attached to any node, and a local PVC stays on the first.
	onNetworkPVC
	onLocalPVC
	// A mon crashes on an unwritable PVC, and is never scheduled with an unbound PVC.
	onUnwritablePVC
	onUnboundPVC
)

var storageNames = []string{"host-path", "network-PVC", "local-PVC", "unwritable-PVC", "unbound-PVC"}

func (s storage) String() string { return storageNames[s] }

// modelMon is one mon, from its canary to its deletion.
type modelMon struct {
	// index gives the mon's ID: 0 is "a".
	index       uint8
	storage     storage
	hostNetwork bool

	// The mon endpoints. place is the mon's last node.
	listed, joined bool
	place          node

	// Ceph. An expelled mon has been removed from the monmap, and a broken mon crashes because of a fault.
	inMap, running   bool
	expelled, broken bool

	// The Service and the Deployment. boundTo is the node that the pod gets without the scheduler.
	hasService, deployed bool
	stopped, leaving     bool
	boundTo              node
	// outBeforeVacated records that the mon left the quorum before it was stopped. The clocks out and vacated cannot show that
	// once both have stopped at their last limits.
	outBeforeVacated bool

	// The nodes of the pod and of a local volume. stuckOn is a dead node with a terminating pod, which keeps the volume.
	pod, volume, stuckOn node

	// The canary, and the nodes that it must not get.
	hasCanary    bool
	canaryOn     node
	canaryAvoids nodeSet

	// The clocks of Mon.Created, ScheduledAt, Started, OutSince, VacatedAt and Canary.Created.
	created, scheduled, started, out, vacated, canaryCreated clock
}

func (m *modelMon) name() string { return endpoints.ID(int(m.index)) }

func (m *modelMon) pinned() bool { return m.storage == onHostPath || m.hostNetwork }

func (m *modelMon) crashes() bool { return m.broken || m.expelled || m.storage == onUnwritablePVC }

// pending reports whether the mon has a pod without a node.
func (m *modelMon) pending() bool { return m.deployed && !m.stopped && m.pod == 0 }

// gone reports whether nothing is left of the mon.
func (m *modelMon) gone() bool {
	return !m.listed && !m.deployed && !m.inMap && !m.hasCanary && !m.hasService
}

// storeReaches reports whether the mon could use its store on a node.
func (m *modelMon) storeReaches(n node) bool {
	pinnedElsewhere := m.pinned() && n != m.place
	volumeIsElsewhere := m.volume != 0 && n != m.volume
	return m.storage != onUnboundPVC && !pinnedElsewhere && !volumeIsElsewhere
}

// model is a cluster. It has no pointers or slices, so a copy is independent and two models can be compared.
type model struct {
	// The first count slots have the mons, oldest first.
	slots [6]modelMon
	count uint8

	// nodes is the number of nodes. The arrays are indexed by node.
	nodes    node
	dead     [maxNodes + 1]clock
	cordoned [maxNodes + 1]bool

	// The spec.
	storage     storage
	hostNetwork bool

	// The mon endpoints. placing means that maxIndex is reserved for a new mon.
	maxIndex            uint8
	placing, failedMove bool

	// noQuorum is the clock of State.UnreachableFor.
	noQuorum clock
}

// The values of healthyModel's parameter hostNetwork.
const (
	onPodNetwork  = false
	onHostNetwork = true
)

// healthyModel returns a cluster whose three mons have run on the first three nodes for long.
func healthyModel(nodes node, store storage, hostNetwork bool) model {
	m := model{count: 3, maxIndex: 2, nodes: nodes, storage: store, hostNetwork: hostNetwork}
	for i := range m.mons() {
		own := node(i + 1)
		m.slots[i] = modelMon{
			index: uint8(i), storage: store, hostNetwork: hostNetwork,
			listed: true, joined: true, place: own,
			inMap: true, running: true,
			hasService: !hostNetwork, deployed: true, pod: own,
			created: longAgo, started: longAgo,
		}
		if store == onLocalPVC {
			m.slots[i].volume = own
		}
	}

	m.normalize()
	return m
}

// modelAfterFailedMove returns a healthy cluster in which only one mon has moved from its host path to a network PVC.
func modelAfterFailedMove(nodes node) model {
	m := healthyModel(nodes, onHostPath, onPodNetwork)
	m.storage = onNetworkPVC
	m.slots[2].storage = onNetworkPVC
	m.failedMove = true
	return m
}

// mons returns the mons, which the caller may change.
func (m *model) mons() []modelMon { return m.slots[:m.count] }

// usable reports whether a node is ready and schedulable.
func (m *model) usable(n node) bool { return n != 0 && m.dead[n] == notSet && !m.cordoned[n] }

// isIntact reports whether a mon would run if it had a node. It does not crash, and no dead node has its pod or its volume.
func (m *model) isIntact(mon *modelMon) bool {
	return !mon.crashes() && mon.stuckOn == 0 && m.dead[mon.pod] == notSet
}

// votes counts the members of the monmap, and those of them that run.
func (m *model) votes() (running, members int) {
	for _, mon := range m.mons() {
		if mon.inMap {
			members++
		}
		if mon.inMap && mon.running {
			running++
		}
	}
	return running, members
}

func (m *model) hasQuorum() bool {
	running, members := m.votes()
	return 2*running > members
}

// canSpareOne stands in for the disruption budget and the PodDisruptionBudget.
func (m *model) canSpareOne() bool {
	running, members := m.votes()
	return running == members && members >= 3
}

// faults counts the nodes that are dead or cordoned, and the mons that are broken.
func (m *model) faults() int {
	count := 0
	for n := node(1); n <= m.nodes; n++ {
		if !m.usable(n) {
			count++
		}
	}
	for _, mon := range m.mons() {
		if mon.broken {
			count++
		}
	}
	return count
}

// passTime advances all clocks until the next of them reaches a limit. The limits are the minutes at which the planner or
// Kubernetes decides differently, so the states in between need no visit.
func (m *model) passTime() {
	var running []*clock
	jump := clock(80)

	// watch adds a clock to the running ones, and shortens the jump so that it passes none of the clock's limits.
	watch := func(c *clock, limits ...clock) {
		if *c == notSet || *c == longAgo {
			return
		}
		running = append(running, c)
		if i := slices.IndexFunc(limits, func(limit clock) bool { return after(limit) > *c }); i >= 0 {
			jump = min(jump, after(limits[i])-*c)
		}
	}

	watch(&m.noQuorum, 1) // electionTime
	for n := range m.dead {
		watch(&m.dead[n], 1, 5) // the tolerations of a dead node
	}
	for i := range m.mons() {
		mon := &m.slots[i]
		watch(&mon.created, 1)          // Spec.CheckInterval
		watch(&mon.scheduled, 2, 10)    // startTime and attachTime
		watch(&mon.started, 1, 10, 20)  // Spec.Soak, and the age of the quorum in outFor
		watch(&mon.out, 10, 20, 40, 80) // timeout and joinTimeout
		watch(&mon.vacated, 1, 10)      // handoverTime and vacateTimeout
		watch(&mon.canaryCreated, 10)   // vacateTimeout
	}

	for _, c := range running {
		*c += jump
	}
}

// normalize forgets what no decision depends on, so that equivalent states are equal and the search is finite.
func (m *model) normalize() {
	m.count = uint8(len(slices.DeleteFunc(m.mons(), func(mon modelMon) bool { return mon.gone() })))
	m.renameMons()

	m.noQuorum = min(max(m.noQuorum, justNow), after(1))
	if m.hasQuorum() {
		m.noQuorum = notSet
	}
	for n := range m.dead {
		m.dead[n] = min(m.dead[n], after(5))
	}

	var longestOut clock
	for _, mon := range m.mons() {
		longestOut = max(longestOut, mon.out)
	}
	for i := range m.mons() {
		isSurplus := i >= 3
		m.slots[i].normalize(isSurplus, longestOut)
	}
}

// renameMons calls the first three mons a, b and c. The gaps before later IDs count the failed attempts of a failover, so
// they are kept as far as joinTimeout tells them apart.
func (m *model) renameMons() {
	const widestGap = 4
	var oldPrevious, newPrevious uint8
	for i := range m.mons() {
		mon := &m.slots[i]
		index := uint8(i)
		if i >= 3 {
			index = newPrevious + min(mon.index-oldPrevious, widestGap)
		}

		oldPrevious = mon.index
		newPrevious = index
		mon.index = index
	}
	m.maxIndex = newPrevious + min(m.maxIndex-oldPrevious, widestGap)
}

// normalize stops the mon's clocks at their last limits. longestOut is the highest value of the clock out among all mons.
func (m *modelMon) normalize(isSurplus bool, longestOut clock) {
	if m.running {
		m.place = m.pod // as Observed.updatePlaces does
	} else {
		m.started = notSet
	}

	// It no longer matters when a mon that has soaked was scheduled.
	if m.started > justNow {
		m.scheduled = after(10)
	}

	// After their first minute, these two clocks are only compared with the time at which another mon has left the quorum.
	for _, c := range []*clock{&m.created, &m.started} {
		if *c > justNow && (*c >= longestOut || *c >= after(20)) {
			*c = longAgo
		}
	}

	// Only a replacement has the longer limits of joinTimeout.
	if isSurplus {
		m.out = min(m.out, after(80))
	} else {
		m.out = min(m.out, after(20))
	}
	m.scheduled = min(m.scheduled, after(10))
	m.vacated = min(m.vacated, after(10))
	m.outBeforeVacated = m.outBeforeVacated && m.vacated != notSet

	// The age of a canary matters only on the host network.
	m.canaryCreated = min(m.canaryCreated, after(10))
	if !m.hostNetwork {
		m.canaryCreated = notSet
	}
}
