package crash

import (
	"os"
	"strings"
	"testing"
)

// An excuse is a reason for which a rule accepts a wait, or a step by a person. The empty one means that there is none.
// The table in docs/development/simulation.md says when each applies.
type excuse string

// allExcuses is in the order of that table.
var allExcuses []excuse

func newExcuse(name string) excuse {
	allExcuses = append(allExcuses, excuse(name))
	return excuse(name)
}

var (
	// A task waits while the faults last.
	noQuorum        = newExcuse("no-quorum")
	cannotSpare     = newExcuse("cannot-spare")
	sameBatch       = newExcuse("same-batch")
	dataOffline     = newExcuse("data-offline")
	nodeTakesNoPods = newExcuse("node-takes-no-pods")
	inMaintenance   = newExcuse("maintenance")
	upgradeOrder    = newExcuse("upgrade-order")
	monMissing      = newExcuse("mon-missing")
	osdFull         = newExcuse("osd-full")
	deadCanary      = newExcuse("dead-canary")
	noNodeForMon    = newExcuse("no-node-for-mon")
	moveGivenUp     = newExcuse("move-given-up")
	nowhereToDrain  = newExcuse("nowhere-to-drain")
	poolTooWide     = newExcuse("pool-too-wide")
	forgottenOSD    = newExcuse("forgotten-osd")
	unseenClient    = newExcuse("unseen-client")

	// Something bad happens that the operator could not prevent.
	staleBudget     = newExcuse("stale-budget")
	filledByOthers  = newExcuse("filled-by-others")
	crushHostUnsafe = newExcuse("crush-host")

	// A person has to follow the advice in the status.
	swapNeedsCommand = newExcuse("swap-needs-command")
	requestWithdrawn = newExcuse("request-withdrawn")
	minSizeLowered   = newExcuse("min-size-lowered")
	dataDeleted      = newExcuse("data-deleted")
	updateVouchedFor = newExcuse("update-vouched-for")
	monMovedByHand   = newExcuse("mon-moved-by-hand")
)

// when returns the excuse if it applies, and otherwise none. cmp.Or finds the first of several.
func (e excuse) when(applies bool) excuse {
	if applies {
		return e
	}
	return ""
}

// excused reports whether there is an excuse, and records that the history has needed it. Some callers want only the record.
func (s *simulation) excused(e excuse) bool {
	if e != "" {
		s.excuses[e] = true
	}
	return e != ""
}

func TestEveryExcuseIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/development/simulation.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range allExcuses {
		if !strings.Contains(string(page), "\n| `"+string(e)+"` |") {
			t.Errorf("docs/development/simulation.md has no row for the excuse %s", e)
		}
	}
}
