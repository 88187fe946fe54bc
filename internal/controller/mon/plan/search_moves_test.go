package plan

// This file has the transitions of the exhaustive search. See search_test.go.

import (
	"slices"
	"strings"
)

// A move names a transition of the model, and is unrelated to the move of a mon. It is a step of the operator, Kubernetes or
// Ceph, or else an event, whose name is in capitals. mon and node are those that it concerns.
type move struct {
	what, mon string
	node      node
	isEvent   bool
}

func (m move) String() string {
	return strings.Join(strings.Fields(m.what+" "+m.mon+" "+m.node.String()), " ")
}

// steps visits each state that one step of the operator, Kubernetes or Ceph leads to. It returns the operator's step.
func (m model) steps(visit func(move, model)) Action {
	idle := true
	step := func(how move, next model) {
		next.normalize()
		if next != m {
			idle = false
			visit(how, next)
		}
	}

	operated := m
	action := operated.operate()
	step(move{what: string(action.Kind), mon: strings.Join(action.IDs, ",")}, operated)

	for i := range m.mons() {
		m.stepsOfMon(i, step)
	}

	// Every step takes far less than a minute, so time passes only if there is no step.
	if idle {
		later := m
		later.passTime()
		step(move{what: "time"}, later)
	}
	return action
}

// stepsOfMon visits what Kubernetes and Ceph can do next to the mon in slot i.
func (m *model) stepsOfMon(i int, step func(move, model)) {
	mon := &m.slots[i]
	change := func(what string, n node, do func(next *model, mon *modelMon)) {
		next := *m
		do(&next, &next.slots[i])
		step(move{what: what, mon: mon.name(), node: n}, next)
	}

	if mon.hasCanary && mon.canaryOn == 0 {
		for _, n := range m.nodesForCanary(mon) {
			change("canary", n, func(_ *model, mon *modelMon) { mon.canaryOn = n })
		}
	}

	// A mon on a PVC tolerates a dead node for seconds, and any other mon for five minutes.
	evicted := m.dead[mon.pod] >= after(5) || (m.dead[mon.pod] >= after(1) && mon.storage != onHostPath)
	canStart := mon.pod != 0 && m.isIntact(mon) && mon.storage != onUnboundPVC

	switch {
	case mon.pending():
		for _, n := range m.nodesForPod(mon) {
			change("scheduled", n, func(_ *model, mon *modelMon) { mon.schedule(n) })
		}
	case evicted:
		change("evicted", mon.pod, (*model).endPod)
	case canStart && !mon.running:
		change("runs", 0, func(_ *model, mon *modelMon) {
			mon.running = true
			mon.started = justNow
		})
	case mon.running && !mon.inMap && m.hasQuorum():
		change("joins", 0, func(_ *model, mon *modelMon) { mon.inMap = true })
	}
}

func (m *modelMon) schedule(n node) {
	m.pod = n
	m.scheduled = justNow
	if m.storage == onLocalPVC {
		m.volume = n
	}
}

// endPod deletes a mon's pod. On a dead node, that pod stays terminating.
func (m *model) endPod(mon *modelMon) {
	if m.dead[mon.pod] != notSet && mon.stuckOn == 0 {
		mon.stuckOn = mon.pod
	}
	mon.pod = 0
	mon.scheduled = notSet
	mon.running = false
}

// freeNodes returns the usable nodes that have no mon and no canary, and that fit.
func (m *model) freeNodes(fits func(node) bool) []node {
	var free []node
	for n := node(1); n <= m.nodes; n++ {
		taken := slices.ContainsFunc(m.mons(), func(mon modelMon) bool { return mon.pod == n || mon.canaryOn == n })
		if m.usable(n) && !taken && fits(n) {
			free = append(free, n)
		}
	}
	return free
}

// nodesForPod returns the nodes that a mon's pod may get.
func (m *model) nodesForPod(mon *modelMon) []node {
	switch {
	case mon.boundTo == 0:
		return m.freeNodes(mon.storeReaches)
	case m.dead[mon.boundTo] == notSet:
		return []node{mon.boundTo}
	}
	return nil
}

// nodesForCanary returns the nodes that a mon's canary may get. On the host network, the canary mounts the mon's PVC.
func (m *model) nodesForCanary(mon *modelMon) []node {
	if mon.hostNetwork && mon.storage == onUnboundPVC {
		return nil
	}
	return m.freeNodes(func(n node) bool { return !mon.canaryAvoids.has(n) })
}

// events visits each state that one fault, the end of one fault, or one edit leads to.
func (m model) events(withEdits bool, visit func(move, model)) {
	event := func(how move, change func(next *model)) {
		next := m
		change(&next)
		next.normalize()

		how.isEvent = true
		visit(how, next)
	}

	for n := node(1); n <= m.nodes; n++ {
		if m.dead[n] != notSet {
			event(move{what: "BOOT", node: n}, func(next *model) { next.boot(n) })
			continue
		}

		event(move{what: "POWER-OFF", node: n}, func(next *model) { next.powerOff(n) })
		if m.cordoned[n] {
			event(move{what: "UNCORDON", node: n}, func(next *model) { next.cordoned[n] = false })
		} else {
			event(move{what: "DRAIN", node: n}, func(next *model) { next.drain(n) })
		}
	}

	// At most one mon crashes at a time.
	anyIsBroken := slices.ContainsFunc(m.mons(), func(mon modelMon) bool { return mon.broken })
	for i, mon := range m.mons() {
		switch {
		case mon.broken:
			event(move{what: "RECOVER", mon: mon.name()}, func(next *model) { next.slots[i].broken = false })
		case mon.running && !anyIsBroken:
			event(move{what: "CRASH", mon: mon.name()}, func(next *model) {
				next.slots[i].broken = true
				next.slots[i].running = false
			})
		}
	}

	if !withEdits {
		return
	}

	// An edit gives a move that has failed another attempt.
	for store := onHostPath; store <= onUnboundPVC; store++ {
		if store != m.storage {
			event(move{what: "EDIT:" + store.String()}, func(next *model) {
				next.storage = store
				next.failedMove = false
			})
		}
	}
	event(move{what: "EDIT:network"}, func(next *model) {
		next.hostNetwork = !m.hostNetwork
		next.failedMove = false
	})
}

// endAllFaults visits the state in which every fault has ended at once.
func (m model) endAllFaults(visit func(move, model)) {
	for n := node(1); n <= m.nodes; n++ {
		m.cordoned[n] = false
		if m.dead[n] != notSet {
			m.boot(n)
		}
	}
	for i := range m.mons() {
		m.slots[i].broken = false
	}

	m.normalize()
	visit(move{what: "ALL-FAULTS-END", isEvent: true}, m)
}

func (m *model) powerOff(n node) {
	m.dead[n] = justNow
	for i := range m.mons() {
		if mon := &m.slots[i]; mon.pod == n {
			mon.running = false
		}
	}
}

func (m *model) boot(n node) {
	m.dead[n] = notSet
	for i := range m.mons() {
		mon := &m.slots[i]
		if mon.stuckOn == n {
			mon.stuckOn = 0
		}
		if mon.pod == n {
			mon.scheduled = justNow // as Observed.locateMon does
		}
	}
}

// drain evicts the mons of a node. A drain that the PodDisruptionBudget refuses is a mere cordon.
func (m *model) drain(n node) {
	m.cordoned[n] = true
	for i := range m.mons() {
		if mon := &m.slots[i]; mon.pod == n && (!mon.inMap || m.canSpareOne()) {
			m.endPod(mon)
		}
	}
}
