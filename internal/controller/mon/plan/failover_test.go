package plan

import (
	"strings"
	"testing"
	"time"
)

func TestOldMonOutlivesReplacementsThatNeverJoin(t *testing.T) {
	w := newWorld(t, 3, 5)
	w.settle()

	w.nodes["node1"] = false
	w.newMonsFail = true
	w.wait(2 * time.Hour)
	if tried := len(w.given) - 3; !w.inMap["a"] || w.deployments["a"] == nil || tried != 4 {
		t.Fatalf("monmap %v after %d replacements, want mon a kept and 4", w.inMap, tried)
	}

	w.nodes["node1"] = true
	w.wait(15 * time.Minute)
	w.want("a,b,c")
}

func TestNoFailoverToAFailingTemplate(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.settle()

	w.deployments["a"].broken = true
	w.wait(time.Minute)
	w.now = w.now.Add(time.Hour)
	s := w.state()
	if a := Next(s); a.Kind != Reserve {
		t.Errorf("with a working template, the next step is %s, want Reserve", a)
	}

	s.TemplateFailed = true
	if a := Next(s); a.Kind != Await {
		t.Errorf("with a failing template, the next step is %s, want Await", a)
	}

	// The template seems to fail because the canary of an earlier attempt has taken the mon's node.
	s.List.Placing = "d"
	s.Mons["d"] = Mon{Canary: Canary{Exists: true}}
	if a := Next(s); a.Kind != Abandon {
		t.Errorf("with a failing template and a canary, the next step is %s, want Abandon", a)
	}
}

func TestPoweredOffTimeDoesNotCount(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.settle()

	w.nodes["node3"] = false
	w.wait(2 * time.Minute)

	w.now = w.now.Add(60 * time.Hour)
	w.booted = w.now
	w.wait(9 * time.Minute)
	if len(w.given) != 3 {
		t.Fatal("mon c was replaced before the timeout")
	}

	w.wait(2 * time.Minute)
	w.want("a,b,d")
}

func TestManuallyStoppedMonGetsAGracePeriod(t *testing.T) {
	w := newWorld(t, 3, 3)
	w.wait(time.Minute)

	w.deployments["a"].stopped = true
	w.wait(30 * time.Second)
	if !w.deployments["a"].stopped {
		t.Error("mon a was started before a maintenance copy could appear")
	}

	w.wait(time.Minute)
	w.want("a,b,c")
}

func TestNetworkSwitch(t *testing.T) {
	for _, nodes := range []int{3, 4} {
		w := newWorld(t, 3, nodes)
		w.spec.OutTimeout = 0
		w.settle()

		w.spec.HostNetwork = true
		w.settle()
		w.want("d,e,f")

		w.spec.HostNetwork = false
		w.settle()
		w.want("g,h,i")

		if vacated := strings.Contains(strings.Join(w.log, " "), string(Vacate)); vacated != (nodes == 3) {
			t.Errorf("with %d nodes, a mon was stopped early: %t, want that only with 3 nodes", nodes, vacated)
		}
	}
}

func TestNetworkSwitchNeverCostsTheQuorum(t *testing.T) {
	w := newWorld(t, 1, 1)
	w.settle()
	w.spec.HostNetwork = true
	if a := w.wait(time.Hour); a.Reason != "MonUnschedulable" {
		t.Errorf("with a single mon, the next step is %s, want the wait MonUnschedulable", a)
	}

	w = newWorld(t, 3, 3)
	w.settle()
	w.spec.HostNetwork = true
	paused := w.state()
	paused.Paused = true

	if a := Next(paused); a.Kind != Nothing {
		t.Errorf("while paused, the next step is %s, want Nothing", a)
	}

	w.nodes["node3"] = false
	w.wait(time.Hour)
	if len(w.inQuorum()) != 2 {
		t.Errorf("with a node down, the quorum is %v, want two mons; the steps were %v", w.inQuorum(), w.log)
	}
}

// The replacement takes longer to start than the timeout. The old mon would only be Pending on its node.
func TestOldMonStaysStoppedDuringItsFailover(t *testing.T) {
	w := newWorld(t, 3, 3)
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

	w.deployments["c"].room = w.now.Add(-time.Hour)
	w.wait(30 * time.Second)
	if !w.deployments["c"].stopped {
		t.Errorf("c was started while d is starting: %v", w.log)
	}

	w.deployments["d"].broken = false
	w.settle()
	w.want("a,b,d")
	if log := strings.Join(w.log, "\n"); strings.Contains(log, "Start c") {
		t.Errorf("c was started again:\n%s", log)
	}
}
