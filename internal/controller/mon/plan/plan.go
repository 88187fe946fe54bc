// Package plan decides the next step in bootstrapping, adding, replacing or removing mons. Package
// rollout updates them.
//
// It is pure: its only input is State, which can be rebuilt from Kubernetes and Ceph. It never
// takes a step that could break quorum and never guesses Ceph's state: without quorum, it starts
// mons but removes nothing. It never lets enough mons start with empty stores to form a quorum,
// which would replace the cluster with an empty one (see stores.go).
//
// Next, in this file, puts the steps in order. The steps are in add.go, start.go, failover.go, moves.go, rivals.go,
// remove.go and wait.go. They use these terms:
//
//   - A mon is listed if it is in the mon endpoints ConfigMap.
//   - A mon has joined if it has ever been in quorum, and therefore has a store. The joined list in that ConfigMap records this.
//   - A canary is a pod that lets the scheduler choose a node for a new mon.
//   - A failover replaces a mon that is overdue, that is, out of quorum for longer than its timeout.
//   - A move replaces a mon that may be healthy, because it does not fit the spec or the user has requested it.
//   - A mon vacates its node if the operator stops it so that another mon can have that node.
//   - A replacement soaks: it must stay up for Spec.Soak before a healthy mon is given up for it.
//   - A zone has a surplus if it has more listed mons than it should. A cluster that is not stretched is one zone.
package plan

import (
	"fmt"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// ReasonRestarting is the reason for a short wait while a mon pod restarts.
const ReasonRestarting = "MonRestarting"

// Kind is the kind of a step.
type Kind string

// The steps.
const (
	Nothing          Kind = "Nothing"
	RecordJoined     Kind = "RecordJoined"     // store List with the updated joined mons
	Reserve          Kind = "Reserve"          // store List with the new ID reserved
	Place            Kind = "Place"            // ask the scheduler for a node for each of IDs
	Expose           Kind = "Expose"           // give each of IDs its address (a Service)
	Record           Kind = "Record"           // store List, before the mons in IDs start
	Start            Kind = "Start"            // run the Deployments of IDs
	MarkOut          Kind = "MarkOut"          // set the out-since annotation on IDs
	MarkIn           Kind = "MarkIn"           // remove the out-since annotation from IDs
	Vacate           Kind = "Vacate"           // stop IDs so that another mon can have the node
	GiveUpMove       Kind = "GiveUpMove"       // record that the move of IDs has failed, so that it is not tried again
	Abandon          Kind = "Abandon"          // delete the canaries of IDs, and the other objects of unlisted ones
	MarkRemoving     Kind = "MarkRemoving"     // mark IDs as leaving; they run until removed from the monmap
	CancelRemoval    Kind = "CancelRemoval"    // remove the leaving annotation from IDs: they are needed again
	RemoveFromMonmap Kind = "RemoveFromMonmap" // take IDs out of the monmap, only if the rest keeps a quorum
	SetTiebreaker    Kind = "SetTiebreaker"    // make IDs the tiebreaker, so that the current one can be removed
	Delete           Kind = "Delete"           // delete what is left of IDs: Deployment, Service, PVC
	RebuildStore     Kind = "RebuildStore"     // store List, allowing IDs to recreate their lost stores, only if the quorum does not need them
	RestartPod       Kind = "RestartPod"       // delete the pod of IDs so that it picks up the new joined list
	Await            Kind = "Await"            // nothing can be done but wait; see Reason and Message
)

// Action is the next step.
type Action struct {
	Kind Kind
	IDs  []string
	// List holds the endpoints to store, for Record, RecordJoined, Reserve and RebuildStore.
	List *endpoints.List
	// Problem describes the wait, for Await and other steps that wait. Some other steps have a message for an event.
	cephv1.Problem
}

// String formats the step as one line.
func (a Action) String() string {
	line := string(a.Kind)
	if len(a.IDs) > 0 {
		line += " " + strings.Join(a.IDs, ",")
	}
	if a.Message != "" {
		line += " (" + a.Message + ")"
	}
	return line
}

// Next returns the next step. Steps that preserve quorum take priority over changes requested by
// the user.
func Next(state State) Action {
	if len(state.List.Mons) == 0 {
		return bootstrap(state)
	}

	// The joined list is stored before any mon starts, because it keeps a mon that has lost its store from starting empty.
	if action, ok := initJoined(state); ok {
		return action
	}

	// These three steps need no quorum, because they may be what brings the quorum back. Canaries are deleted first, because
	// they keep the mons off their nodes.
	if ids := state.leftoverCanaries(); len(ids) > 0 {
		return Action{Kind: Abandon, IDs: ids}
	}
	if ids := state.toStart(); len(ids) > 0 {
		return startMons(state, ids)
	}
	if action, ok := freeIdleNode(state); ok {
		return action
	}

	// Without a quorum the monmap is not known, so no mon is added or removed.
	if !state.Quorum {
		return awaitQuorum(state)
	}

	// The first step that has an action wins, and a wait is an action too. The order is therefore the priority.
	steps := []step{
		// The later steps decide from these records.
		recordJoined,
		trackQuorum,

		// What a repair, a manual edit or an earlier reconcile has left half done is finished before anything new begins.
		restoreTiebreaker,
		resolveUnlisted,
		continueRemoval,

		// A rebuild comes before a failover, because the mon keeps its ID and its address.
		rebuildStore,

		// A failed move is recorded before its replacement is removed, or the move would be tried again.
		giveUpMove,

		// These steps remove a mon without waiting for a timeout. While a surplus mon is listed, replaceMon takes it for the
		// replacement of whichever mon has failed, and adds no other.
		dropRival,
		dropUnneeded,

		// A failover comes before the waits, because it is what restores the full quorum. It also comes before
		// abandonPrepared, which would delete the replacement's canary.
		replaceMon,
		abandonPrepared,

		// A change of the count waits for a full, settled quorum. awaitZone is first because it has the more specific message.
		awaitZone,
		awaitFullQuorum,
		awaitRestart,
		shrink,
		grow,

		// These reports are last, so that they block nothing.
		reportSharing,
		reportUnknownMon,
	}

	// While the spec contradicts the mons' zones (State.Frozen), only the steps that leave the monmap alone are taken.
	if state.Frozen {
		steps = []step{recordJoined, trackQuorum, rebuildStore}
	}

	for _, step := range steps {
		if action, ok := step(state); ok {
			return action
		}
	}
	return Action{Kind: Nothing}
}

// A step returns the next action for one concern, or false if that concern needs none.
type step func(State) (Action, bool)

// MembershipChange describes a change of the monmap that is under way, or returns "". No mon restarts
// meanwhile.
func (s State) MembershipChange() string {
	for _, id := range s.List.IDs() {
		mon := s.Mons[id]
		if mon.Leaving {
			return "mon " + id + " is being removed"
		}
		if !mon.InMap && !mon.Skipped {
			return "mon " + id + " has not joined the monmap"
		}
	}

	// A mon that is about to be stopped counts too, because it may have been stopped already without the cache showing that.
	if next := Next(s); next.Kind == Vacate {
		return "mon " + next.IDs[0] + " is being replaced"
	}
	return ""
}

// await returns a wait that ends without the user.
func await(reason, format string, args ...any) Action {
	return Action{Kind: Await, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// blocked returns a wait that needs the user.
func blocked(reason, format string, args ...any) Action {
	a := await(reason, format, args...)
	a.Severity = cephv1.Blocked
	return a
}

// withRemedy returns a wait with its remedy.
func (a Action) withRemedy(remedy advice.Remedy) Action {
	a.Remedy = remedy
	return a
}

// guide explains the repairs of mons.
const guide = "operations/mons.md"
