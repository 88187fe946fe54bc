package plan

import (
	"strings"
	"testing"
	"time"
)

// Mon a is down for two hours, and every replacement fails. Mon a must be kept, and the attempts must become rarer.
func TestOldMonOutlivesReplacementsThatNeverJoin(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 5})
	w.settle()

	w.nodes["node1"] = false
	w.newMonsFail = true
	w.wait(2 * time.Hour)
	if tried := len(w.everStarted) - 3; !w.inMap["a"] || w.deployments["a"] == nil || tried != 4 {
		t.Fatalf("monmap %v after %d replacements, want mon a kept and 4", w.inMap, tried)
	}

	w.nodes["node1"] = true
	w.wait(15 * time.Minute)
	w.wantSettled("a,b,c")
}

func TestNoFailoverToAFailingTemplate(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 4})
	w.settle()

	w.deployments["a"].broken = true
	w.wait(time.Minute)
	w.now = w.now.Add(time.Hour)
	state := w.state()
	if next := Next(state); next.Kind != Reserve {
		t.Errorf("with a working template, the next step is %s, want Reserve", next)
	}

	state.TemplateFailed = true
	if next := Next(state); next.Kind != Await {
		t.Errorf("with a failing template, the next step is %s, want Await", next)
	}

	// The template seems to fail because the canary of an earlier attempt has taken the mon's node.
	state.List.Placing = "d"
	state.Mons["d"] = Mon{Canary: Canary{Exists: true}}
	if next := Next(state); next.Kind != Abandon {
		t.Errorf("with a failing template and a canary, the next step is %s, want Abandon", next)
	}
}

// Mon c has been out of quorum for two minutes when the whole cluster is powered off. Its timeout starts over at the boot.
func TestPoweredOffTimeDoesNotCount(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 4})
	w.settle()

	w.nodes["node3"] = false
	w.wait(2 * time.Minute)

	w.now = w.now.Add(60 * time.Hour)
	w.booted = w.now
	w.wait(9 * time.Minute)
	if len(w.everStarted) != 3 {
		t.Fatalf("the mons %v were started, want no replacement for mon c before the timeout", w.everStarted)
	}

	w.wait(2 * time.Minute)
	w.wantSettled("a,b,d")
}

// Maintenance tools scale a mon down first, and only then create the copy of its Deployment that protects it.
func TestManuallyStoppedMonGetsAGracePeriod(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 3})
	w.wait(time.Minute)

	w.deployments["a"].stopped = true
	w.wait(30 * time.Second)
	if !w.deployments["a"].stopped {
		t.Error("mon a was started before a maintenance copy could appear")
	}

	w.wait(time.Minute)
	w.wantSettled("a,b,c")
}

// A change of the network replaces every mon, even with failover disabled. An old mon is stopped early only if no node is spare.
func TestNetworkSwitch(t *testing.T) {
	for _, nodes := range []int{3, 4} {
		w := newWorld(t, size{mons: 3, nodes: nodes})
		w.spec.OutTimeout = 0
		w.settle()

		w.spec.HostNetwork = true
		w.settle()
		w.wantSettled("d,e,f")

		w.spec.HostNetwork = false
		w.settle()
		w.wantSettled("g,h,i")

		if vacated := strings.Contains(strings.Join(w.log, " "), string(Vacate)); vacated != (nodes == 3) {
			t.Errorf("with %d nodes, a mon was stopped early: %t, want that only with 3 nodes", nodes, vacated)
		}
	}
}

func TestNetworkSwitchNeverCostsTheQuorum(t *testing.T) {
	w := newWorld(t, size{mons: 1, nodes: 1})
	w.settle()
	w.spec.HostNetwork = true

	// A single mon on a single node cannot be stopped for its replacement.
	if next := w.wait(time.Hour); next.Reason != "MonUnschedulable" {
		t.Errorf("with a single mon, the next step is %s, want the wait MonUnschedulable", next)
	}

	// Three mons do not move while rollouts are paused, or while a node is down.
	w = newWorld(t, size{mons: 3, nodes: 3})
	w.settle()
	w.spec.HostNetwork = true
	paused := w.state()
	paused.Paused = true

	if next := Next(paused); next.Kind != Nothing {
		t.Errorf("while paused, the next step is %s, want Nothing", next)
	}

	w.nodes["node3"] = false
	w.wait(time.Hour)
	if len(w.inQuorum()) != 2 {
		t.Errorf("with a node down, the quorum is %v, want two mons; the steps were %v", w.inQuorum(), w.log)
	}
}

// The replacement takes longer to start than the timeout. The old mon would only be Pending on its node.
func TestOldMonStaysStoppedDuringItsFailover(t *testing.T) {
	w := newWorld(t, size{mons: 3, nodes: 3})
	w.spec.OutTimeout = 20 * time.Second
	w.settle()

	w.deployments["c"].broken = true
	w.newMonsFail = true
	for w.deployments["d"] == nil {
		w.wait(time.Second)
		if len(w.log) > 100 {
			t.Fatalf("the steps are %v, want mon d to be started", w.log)
		}
	}

	w.deployments["c"].vacatedAt = w.now.Add(-time.Hour)
	w.wait(30 * time.Second)
	if !w.deployments["c"].stopped {
		t.Errorf("mon c was started while mon d is starting, want it to stay stopped; the steps were %v", w.log)
	}

	w.deployments["d"].broken = false
	w.settle()
	w.wantSettled("a,b,d")
	if log := strings.Join(w.log, "\n"); strings.Contains(log, "Start c") {
		t.Errorf("mon c was started again, want it removed without a start; the steps were:\n%s", log)
	}
}
