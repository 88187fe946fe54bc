package budget

import (
	"context"
	"slices"
	"strings"
	"time"

	policyv1 "k8s.io/api/policy/v1"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file gives the cordoned nodes their turns. A refused eviction leaves no trace, so the operator cannot tell
// a node that is being drained from one that is only cordoned. It allows the eviction for a while, and then moves on.
//
// If any OSD may stop, the turn is the open PDB. If only some may, the PDB stays closed and leaves out the OSDs of
// one node, which is called an offer. A second PDB for the other OSDs would not do: two selectors cannot change
// together, and kubectl drain gives up on a pod that has two PDBs.

const (
	// turnLength spans several retries of any tool that drains nodes. kubectl retries every five seconds.
	turnLength = time.Minute
	// offerPause separates two offers. The PDB does not record the eviction of a pod that it leaves out, so the Deployments
	// need time to show such an eviction. The pause also gives the other callers of the budget a chance.
	offerPause = 15 * time.Second
	// turnInterval is how long a rollout may go on before the cordoned nodes are due for another turn. A cordoned node that
	// nobody drains thus delays a rollout by one minute in five.
	turnInterval = 5 * time.Minute
)

// turn is the content of names.DrainTurnAnnotation. The zero value means that there has been no recent turn.
type turn struct {
	// since is when the last turn began, or when the last offer was withdrawn.
	since time.Time
	// node had the last offer, or is "".
	node string
}

// turnOf returns the turn that a PDB records. A damaged time counts as long ago.
func turnOf(pdb *policyv1.PodDisruptionBudget) turn {
	at, node, _ := strings.Cut(pdb.Annotations[names.DrainTurnAnnotation], " ")
	since, _ := time.Parse(time.RFC3339, at)
	return turn{since: since, node: node}
}

func (t turn) String() string {
	if t.since.IsZero() {
		return ""
	}
	return strings.TrimSpace(t.since.UTC().Format(time.RFC3339) + " " + t.node)
}

func (s *State) turnAge() time.Duration { return s.budget.Now.Sub(s.turn.since).Abs() }

// offered reports whether the live PDB leaves an OSD out because its node has the offer.
func (s *State) offered(d daemon) bool {
	hasTurn := d.cordonedNode != "" && d.cordonedNode == s.turn.node
	return hasTurn && d.outsidePDB && !d.needsNoPDB()
}

// nodesToDrain returns the cordoned nodes with OSDs left to evict, sorted.
func (s *State) nodesToDrain() []string {
	return waitingNodes(where(s.daemons, func(d daemon) bool { return !d.needsNoPDB() }))
}

// planOpen returns the plan of the open PDB. If the PDB was closed while cordoned nodes waited, and a turn is due, it
// records the start of their turn in s.turn.
func (s *State) planOpen() kit.Plan {
	if s.turnAge() >= turnInterval {
		s.turn = turn{}
		if s.maxUnavailable() == 0 && len(s.nodesToDrain()) > 0 {
			s.turn.since = s.budget.Now
		}
	}
	return s.planPDB(1, where(s.daemons, daemon.needsNoPDB))
}

// offer returns the OSDs of the one cordoned node that may be evicted although the PDB is closed, and updates s.turn.
// Without an offer it returns the refusal of a node, if it has asked about any.
func (s *State) offer(ctx context.Context) (offered []daemon, refusal *kit.Wait) {
	// An offer is checked again in every reconcile. It is withdrawn when its time is over or Ceph can no longer spare the
	// node, and the pause counts from then.
	if slices.ContainsFunc(s.daemons, s.offered) {
		if s.turnAge() < turnLength {
			offered, refusal = s.askForNode(ctx, s.turn.node)
		}
		if len(offered) == 0 {
			s.turn.since = s.budget.Now
		}
		return offered, refusal
	}

	// No new offer is made while an eviction may be under way that the Deployments do not show yet. It may have used up
	// what Ceph can spare.
	if s.pdb == nil || s.evictionInFlight || s.turnAge() < offerPause {
		return nil, nil
	}

	// The nodes take turns in the order of their names, beginning after the node that had the last offer.
	nodes := s.nodesToDrain()
	next, hadLastOffer := slices.BinarySearch(nodes, s.turn.node)
	if hadLastOffer {
		next++
	}
	for _, node := range slices.Concat(nodes[next:], nodes[:next]) {
		offered, refusal = s.askForNode(ctx, node)
		if refusal == nil {
			s.turn = turn{since: s.budget.Now, node: node}
			return offered, nil
		}
	}
	return nil, refusal
}

// askForNode returns the OSDs of a cordoned node if they may all be evicted, and otherwise the refusal.
func (s *State) askForNode(ctx context.Context, node string) ([]daemon, *kit.Wait) {
	return s.askToEvict(ctx, node, where(s.daemons, func(d daemon) bool { return d.cordonedNode == node }))
}

// drainsGoFirst refuses while cordoned nodes have their turn, or are about to get one that is overdue. A rollout
// would otherwise take the budget again as soon as it is free, before a drain has retried.
func (s *State) drainsGoFirst(ctx context.Context) *kit.Wait {
	nodes := s.nodesToDrain()
	if s.pdb == nil || len(nodes) == 0 {
		return nil
	}

	hasTurn := s.maxUnavailable() > 0 && s.turnAge() < turnLength
	if !hasTurn && !s.overdueTurnBegins(ctx) {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonHeld, Subject: "node/" + nodes[0], For: Poll,
		Message: "waiting a minute for the drain of cordoned node " + kit.Few(nodes),
		Remedy:  advice.Do("uncordon a node that nobody drains"),
	}
}

// overdueTurnBegins reports whether the cordoned nodes are overdue for a turn, and would get one now. It plans the evictions
// on a copy of the State to find out, so that a rollout does not wait for a turn that will not come.
func (s *State) overdueTurnBegins(ctx context.Context) bool {
	if s.turnAge() < turnInterval {
		return false
	}

	trial := *s
	trial.planEvictions(ctx)
	return trial.turnAge() < turnLength
}
