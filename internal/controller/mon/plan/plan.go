// Package plan decides the next step in bootstrapping, adding, replacing or removing mons. Package
// rollout updates them. A mon is "listed" if it is in the mon endpoints ConfigMap.
//
// It is pure: its only input is State, which can be rebuilt from Kubernetes and Ceph. It never
// takes a step that could break quorum and never guesses Ceph's state: without quorum, it starts
// mons but removes nothing. It never lets enough mons start with empty stores to form a quorum,
// which would replace the cluster with an empty one (see stores.go).
package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// Spec is the desired mon configuration.
type Spec struct {
	// Count of mons, at least 1.
	Count                int
	AllowMultiplePerNode bool
	HostNetwork          bool
	// OutTimeout is how long a mon may be out of quorum before it is replaced; 0
	// never replaces one.
	OutTimeout time.Duration
	// CheckInterval is how long a new mon may take before it counts as out of
	// quorum.
	CheckInterval time.Duration
	// Soak is how long a successor must have run before a healthy mon is removed for it.
	Soak time.Duration
	// Port is the endpoint port: 3300 with msgr2 only, else 6789.
	Port uint16
	// Stretch is nil unless the cluster is stretched.
	Stretch *zones.Layout
}

// Mon is the observed state of one mon.
type Mon struct {
	// Listed mons are in the endpoints ConfigMap, with this address and place.
	Listed bool
	Addr   netip.AddrPort
	Place  *endpoints.Place
	// Zone is set only in a stretch cluster.
	Zone string
	// InMap and InQuorum come from Ceph; both are false without State.Quorum.
	InMap, InQuorum bool
	// MapAddr is the address in the monmap.
	MapAddr netip.AddrPort
	// Address is the address a new mon would have: its Service's, or the node's on
	// the host network. Invalid while unknown.
	Address netip.Addr
	// Deployed means that the Deployment exists; Stopped, that it is scaled to zero.
	Deployed, Stopped bool
	// WrongNetwork means that the mon is on the pod network and the spec asks for the host's, or
	// the reverse. Its address cannot change, so it must be replaced.
	WrongNetwork bool
	// WrongVolume means that the spec asks for another kind of storage, and WrongNode that it excludes the mon's node.
	WrongVolume, WrongNode bool
	// MoveRequested is set by the user's annotation.
	MoveRequested bool
	// ResumedAt is when the mon was started again after it had freed its node in vain, if the spec is still the same.
	ResumedAt time.Time
	// MovedTo is the new address of the mon's node if the mon is on the host network and the node no
	// longer has Addr. The mon cannot start then.
	MovedTo netip.Addr
	// Created is the Deployment's creation time.
	Created time.Time
	// Skipped is set by the label ceph.rook.io/do-not-reconcile on the Deployment or a copy of it.
	Skipped bool
	// Leaving means that the Deployment is annotated for removal.
	Leaving bool
	// Scheduled and Ready describe the mon's pod.
	Scheduled, Ready bool
	// Crashed means that a container of that pod keeps exiting with an error.
	Crashed bool
	// Started is when the running mon container started, if known.
	Started time.Time
	// StoreGone means that the mon's store is missing, so that its pod refuses to create a new one, or that
	// it is corrupt. StoreCorrupt tells which. Node and PodCreated describe that pod.
	StoreGone, StoreCorrupt bool
	Node                    string
	PodCreated              time.Time
	// StoreForeign is the pod's message if it found another cluster's store, or "".
	StoreForeign string
	// OutdatedPVC means that the mon has never joined, and waits for a volume of an earlier template.
	OutdatedPVC bool
	// NodeGone means that the node the mon is pinned to no longer exists.
	NodeGone bool
	// NodeFit means that the node the mon is pinned to is ready and schedulable.
	NodeFit bool
	// Maintenance means that the mon's node is, or may be, in maintenance.
	Maintenance bool
	// OutSince is when the mon was annotated as out of quorum.
	OutSince time.Time
	// VacatedAt is when the mon was stopped to free its node for the replacement, from an
	// annotation.
	VacatedAt time.Time
	// Canary is the pod that finds a node for a mon that is not listed yet.
	Canary Canary
}

// Canary is the state of the pod that selects a node for a new mon.
type Canary struct {
	Exists bool
	// Place is set once the canary is scheduled.
	Place *endpoints.Place
	// Refused is the scheduler's reason when it has found no node.
	Refused string
	// Stale means that the canary or its PVC was made for an earlier spec.
	Stale bool
}

// State is the input to Next.
type State struct {
	Now  time.Time
	Spec Spec
	// Quorum reports whether the mons responded; otherwise Unreachable holds the reason.
	Quorum      bool
	Unreachable string
	// List holds the stored mon endpoints. Mons covers every mon that is listed, is in the monmap
	// or has Kubernetes objects.
	List endpoints.List
	Mons map[string]Mon
	// External lists the IDs of externally managed mons, which are never touched.
	External []string
	// Ran describes other evidence that the cluster has had mons, or is "".
	Ran string
	// Inherited means that the identity is an earlier CephCluster's, and that its mons have never answered this one.
	Inherited bool
	// Restarting and TemplateFailed are InFlight and CanaryFailed of rollout.Result.
	Restarting, TemplateFailed bool
	// Paused keeps further mons from moving.
	Paused bool
	// Tiebreaker is the mon that has this role in the monmap, or "".
	Tiebreaker string
	// UsableNodes counts the ready, schedulable nodes of each zone.
	UsableNodes map[string]int
	// Frozen means that the spec contradicts the mons' zones, so that none may be added or removed.
	Frozen bool
}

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
	Vacate           Kind = "Vacate"           // stop IDs so that the replacement can have the node
	Abandon          Kind = "Abandon"          // delete the canaries of IDs, and the other objects of unlisted ones
	MarkLeave        Kind = "MarkLeave"        // mark IDs as leaving; they run until removed from the monmap
	CancelRemoval    Kind = "CancelRemoval"    // remove the leaving annotation from IDs: they are needed again
	RemoveFromMonmap Kind = "RemoveFromMonmap" // take IDs out of the monmap, only if the rest keeps a quorum
	SetTiebreaker    Kind = "SetTiebreaker"    // make IDs the tiebreaker, so that the current one can be removed
	Delete           Kind = "Delete"           // delete what is left of IDs: Deployment, Service, PVC
	RebuildStore     Kind = "RebuildStore"     // store List, allowing IDs to recreate their lost stores, only if the quorum does not need them
	Retry            Kind = "Retry"            // delete the pod of IDs so that it picks up the new joined list
	Await            Kind = "Await"            // nothing can be done but wait; see Reason and Message
)

// Action is the next step.
type Action struct {
	Kind Kind
	IDs  []string
	// List holds the endpoints to store, for Record, RecordJoined, Reserve and RebuildStore.
	List *endpoints.List
	// Reason and Message describe the wait, for Await and other steps that wait.
	Reason, Message string
	// Blocked means that user action is required.
	Blocked bool
}

// String formats the step as one line.
func (a Action) String() string {
	s := string(a.Kind)
	if len(a.IDs) > 0 {
		s += " " + strings.Join(a.IDs, ",")
	}
	if a.Message != "" {
		s += " (" + a.Message + ")"
	}
	return s
}

// Next returns the next step. Steps that preserve quorum take priority over changes requested by
// the user.
func Next(s State) Action {
	if len(s.List.Mons) == 0 {
		return bootstrap(s)
	}
	if a, ok := initJoined(s); ok {
		return a
	}
	if ids := s.leftoverCanaries(); len(ids) > 0 {
		return Action{Kind: Abandon, IDs: ids}
	}
	if ids := s.idle(); len(ids) > 0 {
		if id, beside := s.unlistedRunning(ids); beside {
			return await("MonEndpointsStale", true,
				"mon %s is running but missing from ConfigMap %s, while listed mon %s is not running and the listed mons are unreachable; "+
					"starting it could create a second cluster: restore the endpoints of the running mons", id, endpoints.ConfigMap, ids[0])
		}
		return Action{Kind: Start, IDs: ids}
	}
	if !s.Quorum {
		if lost := s.lost(); lost != "" {
			if s.Inherited {
				return await(ReasonStoreMissing, true,
					"%s, and this CephCluster has adopted the identity of an earlier one (to keep that cluster's data, restore the stores "+
						"or see docs/operations/mons.md; to destroy it and start over, run `kubectl castellan destroy-cluster` and apply the CephCluster again)", lost)
			}
			return await(ReasonStoreMissing, true,
				"%s, so the mons have no quorum (restore the node's dataDirHostPath or the mon's volume; "+
					"otherwise run `kubectl castellan mons restore-quorum MON` with a mon that has its store, "+
					"or, if none has, `kubectl castellan mons rebuild` to rebuild it from the OSDs)", lost)
		}
		if a, ok := movedMajority(s); ok {
			return a
		}
		if foreign := s.foreign(); foreign != "" {
			return await(ReasonStoreForeign, true, "the mons have no quorum: %s", foreign)
		}
		return await("NoQuorum", false, "the mons %s have no quorum: %s; %s (run kubectl castellan why cluster if this lasts)",
			s.List.Pairs(), s.notRunning(), orUnknown(s.Unreachable))
	}
	steps := []func(State) (Action, bool){
		recordJoined, trackQuorum, restoreTiebreaker, resolveUnlisted, continueRemoval, rebuildStore, dropUnneeded, replace, abandon,
		awaitZone, awaitFullQuorum, awaitRestart, shrink, grow, unknown,
	}
	if s.Frozen {
		steps = []func(State) (Action, bool){recordJoined, trackQuorum, rebuildStore}
	}
	for _, step := range steps {
		if a, ok := step(s); ok {
			return a
		}
	}
	return Action{Kind: Nothing}
}

// bootstrap creates the initial mons together. All addresses are known before any starts, so they
// share one monmap and form quorum immediately.
//
// It refuses if there is evidence of earlier mons, because new mons would form a second, empty
// cluster with the same fsid.
func bootstrap(s State) Action {
	if sign := s.hadMons(); sign != "" {
		return await("MonEndpointsLost", true, "ConfigMap %s lists no mons, but %s; refusing to bootstrap new mons: restore the ConfigMap", endpoints.ConfigMap, sign)
	}
	ids := make([]string, s.Spec.Count)
	for i := range ids {
		ids[i] = endpoints.ID(i)
		if slices.Contains(s.External, ids[i]) {
			return await("InvalidSpec", true, "spec.mon.externalMonIDs: %s is the name of one of the operator's own mons; use a name such as ext-1", ids[i])
		}
	}
	// The canaries of a higher count would keep the mons off their nodes.
	if surplus := slices.DeleteFunc(s.prepared(), func(id string) bool { return slices.Contains(ids, id) }); len(surplus) > 0 {
		return Action{Kind: Abandon, IDs: surplus}
	}
	return addMons(s, ids)
}

// hadMons returns evidence that the cluster has had mons, or "".
func (s State) hadMons() string {
	for _, id := range s.ids() {
		if s.Mons[id].Deployed {
			return "mon " + id + " has a Deployment"
		}
	}
	if s.List.MaxID >= 0 {
		return "it has allocated IDs up to " + endpoints.ID(s.List.MaxID)
	}
	return s.Ran
}

// unlistedRunning returns an unlisted mon that is deployed while the listed mons are unreachable
// and one of ids has no Deployment. The endpoints are then stale, and mons started from them could
// form a separate quorum.
func (s State) unlistedRunning(ids []string) (string, bool) {
	if s.Quorum || !slices.ContainsFunc(ids, func(id string) bool { return !s.Mons[id].Deployed }) {
		return "", false
	}
	for _, id := range s.ids() {
		if m := s.Mons[id]; m.Deployed && !m.Listed && !m.Leaving && !slices.Contains(s.External, id) {
			return id, true
		}
	}
	return "", false
}

// addMons gives unlisted mons a node and an address, then lists them. Ceph is unaffected until the
// endpoints are stored.
func addMons(s State, ids []string) Action {
	var place, expose, stale []string
	for _, id := range ids {
		if s.Mons[id].Canary.Stale {
			stale = append(stale, id)
		}
	}
	if len(stale) > 0 {
		return Action{Kind: Abandon, IDs: stale}
	}
	for _, id := range ids {
		m := s.Mons[id]
		switch {
		case !m.Canary.Exists:
			place = append(place, id)
		case m.Canary.Place == nil && m.Canary.Refused != "":
			return Action{Kind: Await, IDs: []string{id}, Reason: "MonUnschedulable", Blocked: true,
				Message: fmt.Sprintf("cannot schedule mon %s: %s", id, m.Canary.Refused)}
		case m.Canary.Place == nil:
		case !s.Spec.HostNetwork && !m.Address.IsValid():
			expose = append(expose, id)
		}
	}
	switch {
	case len(place) > 0:
		return Action{Kind: Place, IDs: place}
	case len(expose) > 0:
		return Action{Kind: Expose, IDs: expose}
	}
	list := s.List
	for _, id := range ids {
		m := s.Mons[id]
		if m.Canary.Place == nil || !m.Address.IsValid() {
			return await("PlacingMon", false, "waiting for a node and an address for mon %s", id)
		}
		var err error
		list, err = list.With(endpoints.Mon{ID: id, Addr: netip.AddrPortFrom(m.Address, s.Spec.Port), Place: m.Canary.Place})
		if err != nil {
			return await("MonAddressTaken", true, "%v", err)
		}
	}
	return Action{Kind: Record, IDs: ids, List: &list}
}

// leftoverCanaries returns listed or abandoned mons whose canary still exists. Anti-affinity keeps
// mons off its node until the canary is deleted. Without quorum, that may be the node of a mon that was
// restarting.
func (s State) leftoverCanaries() []string {
	var ids []string
	for _, id := range s.ids() {
		m := s.Mons[id]
		abandoned := !m.InMap && !m.Deployed && ((s.Quorum && id != s.List.Placing) || (!s.Quorum && m.Canary.Place != nil))
		if m.Canary.Exists && (m.Listed || abandoned) {
			ids = append(ids, id)
		}
	}
	return ids
}

// idle returns listed mons that need starting. Mons that are leaving, have vacated their node
// or are superseded stay stopped.
func (s State) idle() []string {
	var ids []string
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		if m.Skipped || m.Leaving || slices.Contains(s.External, id) {
			continue
		}
		failedOver := s.overdue(id) && s.superseded(id)
		staysStopped := s.vacated(id) || s.justStopped(m) || failedOver
		if !m.Deployed || (m.Stopped && !staysStopped) {
			ids = append(ids, id)
		}
	}
	return ids
}

// justStopped reports whether a user has just stopped a mon that the quorum can spare. Maintenance
// tools scale a mon down before they create the copy that fences it.
func (s State) justStopped(m Mon) bool {
	return s.Quorum && m.VacatedAt.IsZero() && (m.OutSince.IsZero() || s.Now.Sub(m.OutSince) < s.Spec.CheckInterval)
}

// vacated reports whether mon id should stay stopped for its replacement.
func (s State) vacated(id string) bool {
	m := s.Mons[id]
	// A healthy mon that was stopped only to move is needed if another one fails.
	if m.movesInPlace() && !s.Quorum && s.Now.Sub(m.VacatedAt) >= time.Minute && !s.successorScheduled(id) {
		return false
	}
	return !m.VacatedAt.IsZero() && (s.Now.Sub(m.VacatedAt) < s.vacateTimeout() || s.superseded(id))
}

// superseded reports whether the replacement of mon id is listed, and is starting or in quorum.
func (s State) superseded(id string) bool {
	if !s.Quorum || !s.surplus(id) {
		return false
	}
	newest := s.newestBeside(id)
	m := s.Mons[newest]
	return newest != id && (m.InQuorum || m.OutSince.IsZero() || s.outFor(m) < s.vacateTimeout())
}

// vacateTimeout is how long a mon stays stopped until its replacement is listed. Its pod has to end
// first, however short the spec's timeout is.
func (s State) vacateTimeout() time.Duration {
	return max(cmp.Or(s.Spec.OutTimeout, 10*time.Minute), time.Minute)
}

// excused reports whether mon id may be out of quorum for any time. A failover that has begun is finished.
func (s State) excused(id string) bool { return s.Mons[id].Maintenance && !s.surplus(id) }

// trackQuorum maintains the out-since annotations. An excused mon has none, so that its timeout begins
// when the maintenance ends.
func trackQuorum(s State) (Action, bool) {
	var out, in []string
	for _, id := range s.List.IDs() {
		m := s.Mons[id]
		switch {
		case m.Skipped || m.Leaving || slices.Contains(s.External, id):
		case !m.InQuorum && s.excused(id):
			if !m.OutSince.IsZero() {
				in = append(in, id)
			}
		case !m.InQuorum && m.OutSince.IsZero() && s.Now.Sub(m.Created) >= s.Spec.CheckInterval:
			out = append(out, id)
		case m.InQuorum && !m.Stopped && (!m.OutSince.IsZero() || !m.VacatedAt.IsZero()):
			in = append(in, id)
		}
	}
	switch {
	case len(in) > 0:
		return Action{Kind: MarkIn, IDs: in}, true
	case len(out) > 0:
		return Action{Kind: MarkOut, IDs: out}, true
	}
	return Action{}, false
}

// resolveUnlisted handles non-external mons that are in the monmap but not listed. A deployed mon
// that is not leaving was unlisted manually and is added back, because clients may need it. A mon
// without a Deployment is left over from an interrupted removal.
func resolveUnlisted(s State) (Action, bool) {
	for _, id := range s.ids() {
		m := s.Mons[id]
		if m.Listed || !m.InMap || m.Leaving || m.Skipped || slices.Contains(s.External, id) {
			continue
		}
		if m.Deployed && m.MapAddr.IsValid() {
			list, err := s.List.With(endpoints.Mon{ID: id, Addr: m.MapAddr, Place: m.Place})
			if err != nil {
				return await("MonNotInEndpoints", true, "mon %s is missing in %s and cannot be put back: %v", id, endpoints.ConfigMap, err), true
			}
			return Action{Kind: Record, IDs: []string{id}, List: &list}, true
		}
		return removeFromMonmap(s, id), true
	}
	return Action{}, false
}

// removeFromMonmap removes a mon from the monmap if the others keep quorum.
func removeFromMonmap(s State, id string) Action {
	if why := s.removalBlocker(id); why != "" {
		return await("MonRemovalBlocked", true, "mon %s cannot be removed: %s", id, why)
	}
	if id == s.Tiebreaker {
		return Action{Kind: SetTiebreaker, IDs: []string{s.sibling(id)}}
	}
	return Action{Kind: RemoveFromMonmap, IDs: []string{id}}
}

// continueRemoval removes a leaving mon from the monmap, then from the endpoints, then deletes its
// objects. It can resume after a crash at any step.
func continueRemoval(s State) (Action, bool) {
	for _, id := range s.ids() {
		m := s.Mons[id]
		if slices.Contains(s.External, id) || m.Skipped {
			continue
		}
		switch {
		case m.Leaving && m.InMap && m.Listed && s.removalBlocker(id) != "":
			// The mon has become necessary for quorum since it was marked.
			return Action{Kind: CancelRemoval, IDs: []string{id}}, true
		case m.Leaving && m.InMap:
			return removeFromMonmap(s, id), true
		case m.Leaving && m.Listed:
			list, err := s.List.Without(id)
			if err != nil {
				return await("MonRemovalBlocked", true, "%v", err), true
			}
			return Action{Kind: Record, IDs: nil, List: &list}, true
		case m.Leaving && m.Deployed:
			return Action{Kind: Delete, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// unknown reports a deployed mon that is not in the monmap, listed or leaving. It is never
// deleted: older endpoints may have been restored, and its store may hold the only copy of some
// data.
func unknown(s State) (Action, bool) {
	for _, id := range s.ids() {
		if m := s.Mons[id]; m.Deployed && !m.Listed && !m.InMap && !m.Leaving && !m.Skipped && !slices.Contains(s.External, id) {
			return await("MonUnknown", true, "mon %s has a Deployment, but neither the monmap nor ConfigMap %s names it; delete its Deployment if it is not needed",
				id, endpoints.ConfigMap), true
		}
	}
	return Action{}, false
}

// overdue reports whether mon id has exceeded its out-of-quorum timeout. The timeout is zero if
// its node was deleted, and doubled if its pod was never scheduled, since a replacement is
// unlikely to schedule either.
func (s State) overdue(id string) bool {
	m := s.Mons[id]
	if m.InQuorum || m.Skipped || m.Leaving || m.OutSince.IsZero() || !s.failsOver(m) || slices.Contains(s.External, id) {
		return false
	}
	if m.Zone != "" && !s.surplus(id) {
		// When a zone returns, its second mon gets the full timeout to follow the first.
		if other := s.Mons[s.sibling(id)]; other.Started.After(m.OutSince) && !other.Started.After(s.Now) {
			m.OutSince = other.Started
		}
	}
	return s.outFor(m) >= s.timeout(m)
}

// failsOver reports whether a mon is replaced if it stays out of quorum.
func (s State) failsOver(m Mon) bool { return s.Spec.OutTimeout > 0 || m.MoveRequested }

// timeout returns how long a mon may be out of quorum. One that is not scheduled may be waiting
// for the end of a drain.
func (s State) timeout(m Mon) time.Duration {
	switch {
	case m.NodeGone:
		return 0
	case m.MoveRequested:
		return s.Spec.CheckInterval
	case m.MovedTo.IsValid() && m.NodeFit: // a drain or reboot is no evidence that the address is gone
		return min(s.Spec.OutTimeout, s.Spec.CheckInterval)
	case !m.Scheduled && !m.Stopped:
		return 2 * s.Spec.OutTimeout
	}
	return s.Spec.OutTimeout
}

// outFor returns how long a mon has been missing from a quorum. A quorum is no older than a
// majority of its processes, so the time that the cluster was powered off does not count.
func (s State) outFor(m Mon) time.Duration {
	var started []time.Time
	members := 0
	for _, other := range s.Mons {
		if !other.InMap || other.Created.After(m.OutSince) { // a successor's start says nothing about the quorum's age
			continue
		}
		members++
		if other.InQuorum {
			started = append(started, other.Started)
		}
	}
	slices.SortFunc(started, time.Time.Compare)
	if i := members / 2; i < len(started) && started[i].After(m.OutSince) && !started[i].After(s.Now.Add(time.Minute)) {
		return max(s.Now.Sub(started[i]), 0)
	}
	return s.Now.Sub(m.OutSince)
}

// failed returns the mon that has to be replaced, if there is one. With several,
// the one that has been out longest; with none, one that has to move.
func (s State) failed() (string, bool) {
	worst := ""
	ids := slices.DeleteFunc(s.List.IDs(), func(id string) bool { return !s.overdue(id) || s.failoverHold(id) != "" })
	// One zone's replacement ends before another's starts, and a full zone delays no other.
	for _, id := range prefer(ids, s.surplus, s.hasRoom) {
		if worst == "" || s.Mons[id].OutSince.Before(s.Mons[worst].OutSince) {
			worst = id
		}
	}
	worst = cmp.Or(worst, s.nextToMove())
	return worst, worst != ""
}

// Replaced returns the mon that the next new mon replaces, or "" when scaling up.
func (s State) Replaced() string {
	id, _ := s.failed()
	return id
}

// replace adds a new mon for a failed one, and removes the failed mon once the new one is in
// quorum.
//
// A stretch cluster depends on this order, although a split leaves neither side a majority of six
// mons. After a removal, Ceph 20.2.4 often keeps the connection report of the former highest rank. If
// that report lists its own rank, as those of the first mons do, every leader fails an assertion in
// its netsplit check. The report of a mon that has just joined does not.
func replace(s State) (Action, bool) {
	old, ok := s.failed()
	if !ok {
		return Action{}, false
	}
	if s.surplus(old) { // the replacement is listed
		return finishReplacement(s, old), true
	}
	if s.TemplateFailed {
		// A replacement would get the same template, and could join the monmap before it fails. Its canary
		// may be what keeps the old mon off its node.
		if a, ok := abandon(s); ok {
			return a, true
		}
		return await("MonOutOfQuorum", true, "mon %s is not replaced while the new pod template fails; "+
			"if the mon that is not back has failed for another reason, delete its Deployment", old), true
	}
	if s.Spec.Count == 1 && len(s.List.Mons) == 1 && !s.Mons[old].InQuorum {
		return await("MonDown", true, "mon %s is the only mon and cannot be replaced while it is down (run kubectl castellan why mon.%[1]s)", old), true
	}
	id, given := s.newID()
	if !given {
		return s.reserve(id), true
	}
	m := s.Mons[id]
	room := s.Mons[old]
	noRoom := m.Canary.Refused != "" && m.Canary.Place == nil && !m.Canary.Stale
	if noRoom && room.MoveRequested && s.mayGiveUp(old) {
		return Action{Kind: MarkLeave, IDs: []string{old}}, true
	}
	if noRoom && s.mayVacate(old) {
		ids := s.List.IDs()
		if newest := ids[len(ids)-1]; room.InQuorum && s.soaking(newest) {
			return await(ReasonSoaking, false, "mon %s must stay up for %v before mon %s is stopped", newest, s.Spec.Soak, old), true
		}
		return Action{Kind: Vacate, IDs: []string{old}, Message: "no other node can take its replacement"}, true
	}
	if holder := s.movedFrom(m.Address); holder != "" && s.removalBlocker(holder) == "" {
		return Action{Kind: MarkLeave, IDs: []string{holder}}, true // nodes have exchanged their addresses
	}
	a := addMons(s, []string{id})
	if a.Reason == "MonUnschedulable" && room.Stopped && s.Now.Sub(room.VacatedAt) < time.Minute {
		return await("PlacingMon", false, "mon %s waits for mon %s to leave its node", id, old), true
	}
	if a.Reason == "MonUnschedulable" && !room.OutSince.IsZero() {
		a.Message = fmt.Sprintf("mon %s has been out of quorum since %s, and %s", old, room.OutSince.UTC().Format(time.RFC3339), a.Message)
		if s.mayGiveUp(old) {
			a.Message += fmt.Sprintf("; mon %s keeps crashing: to give it up for a new mon on its node, run kubectl castellan mons move %[1]s", old)
		}
	}
	return a, true
}

// finishReplacement removes mon old once its replacement is in quorum. A replacement that never
// joins is removed instead, because old still has a store and may come back.
func finishReplacement(s State, old string) Action {
	ids := s.ownIDs()
	newest := old
	for _, id := range ids {
		if s.Mons[id].Zone == s.Mons[old].Zone {
			newest = id
		}
	}
	if old == newest && !s.List.HasJoined(newest) {
		old = cmp.Or(s.predecessor(newest), old)
	}
	if m := s.Mons[newest]; newest != old && (!s.List.HasJoined(newest) || old == s.Tiebreaker) && s.overdue(newest) {
		// Every attempt uses up an ID, so the gap counts them. Each gets twice as long, up to 8 times.
		last, _ := endpoints.Index(newest)
		previous, _ := endpoints.Index(ids[max(len(ids)-2, 0)])
		if limit := s.Spec.OutTimeout << min(max(last-previous-1, 0), 3); s.outFor(m) < limit && !m.NodeGone {
			return await("MonJoining", true, "mon %s replaces mon %s but has not joined the quorum; another mon is tried after %v", newest, old, limit)
		}
		old = newest
	}
	if oldest := s.inZone(s.Mons[old].Zone)[0]; old == s.Tiebreaker && s.overdue(oldest) {
		old = oldest // both arbiters have failed, and only this one can be removed
	}
	if id, joining := s.joining(old); joining && (old != newest || s.List.HasJoined(old)) {
		return await("MonJoining", false, "mon %s replaces mon %s and is joining the quorum", id, old)
	}
	if s.Mons[old].InQuorum && s.soaking(newest) {
		return await(ReasonSoaking, false, "mon %s must stay up for %v before mon %s is removed", newest, s.Spec.Soak, old)
	}
	if a := removeFromMonmap(s, old); a.Kind == Await {
		return a
	}
	return Action{Kind: MarkLeave, IDs: []string{old}}
}

// abandon deletes objects prepared for a mon that is no longer needed because the failed mon
// recovered or the count was lowered. Growth starts over while a mon is away, because the canary may
// have taken its node.
func abandon(s State) (Action, bool) {
	next, _ := s.newID()
	_, short := s.shortZone()
	_, away := s.joining("")
	growing := short && !away && !s.Restarting
	ids := slices.DeleteFunc(s.prepared(), func(id string) bool { return growing && id == next })
	return Action{Kind: Abandon, IDs: ids}, len(ids) > 0
}

// prepared returns the mons that have a canary or a Service and nothing else.
func (s State) prepared() []string {
	return slices.DeleteFunc(s.ids(), func(id string) bool {
		m := s.Mons[id]
		return m.Listed || m.InMap || m.Deployed || slices.Contains(s.External, id) || (!m.Canary.Exists && !m.Address.IsValid())
	})
}

// dropUnneeded removes a new mon that has not reached the monmap if its PVC is outdated, or if
// enough others are in quorum, as after the count was lowered again. Such a mon may never start.
func dropUnneeded(s State) (Action, bool) {
	enlarged := s.members()
	enlarged[""] = false
	for _, id := range slices.Backward(s.ownIDs()) {
		m := s.Mons[id]
		// A running mon may enter the monmap just before it is stopped.
		if m.InMap || m.Skipped || !m.Deployed || s.List.HasJoined(id) || (m.Scheduled && !HasMajorityWithout(enlarged, id)) {
			continue
		}
		staying := slices.DeleteFunc(s.Siblings(id), func(other string) bool {
			o := s.Mons[other]
			return !o.InQuorum || o.Stopped || o.mustMove()
		})
		if m.OutdatedPVC || len(staying) >= s.quota(m.Zone) {
			return Action{Kind: MarkLeave, IDs: []string{id}}, true
		}
	}
	return Action{}, false
}

// joining returns a listed mon, other than except, that is not in quorum and may still get there.
func (s State) joining(except string) (string, bool) {
	for _, id := range s.List.IDs() {
		if m := s.Mons[id]; id != except && !m.InQuorum && !m.Leaving && !m.Skipped && !s.overdue(id) {
			return id, true
		}
	}
	return "", false
}

// awaitFullQuorum defers planned changes until all mons are in quorum.
func awaitFullQuorum(s State) (Action, bool) {
	id, ok := s.joining("")
	if !ok {
		return Action{}, false
	}
	m := s.Mons[id]
	reason := "MonOutOfQuorum"
	msg := fmt.Sprintf("mon %s is not in quorum", id)
	switch {
	case m.StoreGone:
		reason = ReasonStoreMissing
		msg += ": " + s.lostStore(id)
		if !s.List.HasJoined(id) {
			msg += " and is being rebuilt from the quorum"
		}
	case m.StoreForeign != "":
		reason = ReasonStoreForeign
		msg = m.StoreForeign + "; it is not in quorum"
	case m.Stopped:
		msg += ": it is stopped"
	case !m.Scheduled:
		msg += ": its pod is not scheduled"
	}
	if !m.OutSince.IsZero() {
		msg += " since " + m.OutSince.UTC().Format(time.RFC3339)
	}
	if outlook := s.outlook(id); outlook != "" {
		msg += "; " + outlook
	}
	return Action{Kind: Await, IDs: []string{id}, Reason: reason, Message: msg}, true
}

// outlook says what happens if mon id stays out of quorum, or returns "".
func (s State) outlook(id string) string {
	m := s.Mons[id]
	replacedFirst := s.failsOver(m) && s.timeout(m) < s.Spec.CheckInterval
	switch {
	case s.excused(id):
		return "it is not replaced during the node maintenance"
	case m.OutSince.IsZero():
		return ""
	case m.Stopped && m.VacatedAt.IsZero() && !replacedFirst:
		return fmt.Sprintf("the operator starts it again after %v (to move it, run kubectl castellan mons move %s)", s.Spec.CheckInterval, id)
	case !s.failsOver(m):
		return "failover is disabled (timeout 0)"
	case s.TemplateFailed:
		return "it is not replaced while the new pod template fails"
	}
	return fmt.Sprintf("the operator tries to replace it after %v out of quorum", s.timeout(m))
}

// awaitRestart defers changes of membership while a mon restarts. Ceph reports a stopped mon as in
// quorum for a few seconds.
func awaitRestart(s State) (Action, bool) {
	_, short := s.shortZone()
	return await(ReasonRestarting, false, "a mon is restarting"), s.Restarting && (short || len(s.List.Mons) != s.Spec.Count)
}

// MembershipChange describes a change of the monmap that is under way, or returns "". No mon restarts
// meanwhile.
func (s State) MembershipChange() string {
	for _, id := range s.List.IDs() {
		if m := s.Mons[id]; m.Leaving {
			return "mon " + id + " is being removed"
		} else if !m.InMap && !m.Skipped {
			return "mon " + id + " has not joined the monmap"
		}
	}
	// A stale cache may not show that this step has already been taken.
	if a := Next(s); a.Kind == Vacate {
		return "mon " + a.IDs[0] + " is being replaced"
	}
	return ""
}

// shrink removes one surplus mon. It picks the newest, since clients are more likely to know the
// oldest.
func shrink(s State) (Action, bool) {
	if len(s.List.Mons) <= s.Spec.Count {
		return Action{}, false
	}
	for _, id := range slices.Backward(s.List.IDs()) {
		if m := s.Mons[id]; m.Skipped || slices.Contains(s.External, id) || !s.surplus(id) {
			continue
		}
		if a := removeFromMonmap(s, id); a.Kind == Await {
			return a, true
		}
		return Action{Kind: MarkLeave, IDs: []string{id}}, true
	}
	return Action{}, false
}

// grow adds one mon.
func grow(s State) (Action, bool) {
	if _, short := s.shortZone(); !short {
		return Action{}, false
	}
	id, given := s.newID()
	if !given {
		return s.reserve(id), true
	}
	return addMons(s, []string{id}), true
}

// quorumWithout reports whether quorum survives the removal of mon id.
func (s State) quorumWithout(id string) bool { return KeepsQuorum(s.members(), id) }

// members maps each mon in the monmap to whether it is in quorum.
func (s State) members() map[string]bool {
	members := map[string]bool{}
	for name, m := range s.Mons {
		if m.InMap {
			members[name] = m.InQuorum
		}
	}
	return members
}

// KeepsQuorum reports whether the other mons in quorum are a majority of the monmap after removing
// id. members maps each mon in the monmap to whether it is in quorum. The live check before
// removal uses it too.
func KeepsQuorum(members map[string]bool, id string) bool {
	if _, ok := members[id]; !ok {
		return true
	}
	in := 0
	for name, ok := range members {
		if ok && name != id {
			in++
		}
	}
	return 2*in > len(members)-1
}

// ids returns all mon IDs in creation order.
func (s State) ids() []string {
	l := endpoints.List{Mons: map[string]endpoints.Mon{}}
	for id := range s.Mons {
		l.Mons[id] = endpoints.Mon{ID: id}
	}
	return l.IDs()
}

// notRunning describes the mons that are down according to Kubernetes.
func (s State) notRunning() string {
	var parts []string
	for _, id := range s.List.IDs() {
		switch m := s.Mons[id]; {
		case !m.Deployed:
			parts = append(parts, "mon "+id+" has no Deployment")
		case m.Stopped:
			parts = append(parts, "mon "+id+" is stopped")
		case !m.Scheduled:
			parts = append(parts, "mon "+id+" is not scheduled")
		case !m.Ready:
			parts = append(parts, "mon "+id+" is not ready")
		}
	}
	if len(parts) == 0 {
		return "all mon pods are ready"
	}
	return strings.Join(parts, ", ")
}

func orUnknown(s string) string {
	if s == "" {
		return "no answer"
	}
	return s
}

func await(reason string, blocked bool, format string, args ...any) Action {
	return Action{Kind: Await, Reason: reason, Message: fmt.Sprintf(format, args...), Blocked: blocked}
}
