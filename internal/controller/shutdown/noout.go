package shutdown

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/noout"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

const (
	noOut = "noout"
	// wholeCluster is the key of the cluster-wide noout flag in maps whose other keys name OSDs.
	wholeCluster = "cluster"
	// pollIdle is how often Ceph is read while no daemon is stopping or starting, to retry a failed read or to restore a flag.
	pollIdle = 30 * time.Second
	// pollBusy is how often daemons are checked while they stop or start.
	pollBusy = time.Second
)

// cephChanges is what a controller has changed in Ceph and must undo. It is written before the change, and is in
// Ceph so that it stays true when Kubernetes is restored or the CephCluster is recreated.
type cephChanges struct {
	// NoOut is keyed by "osd.3" or wholeCluster. It omits the flags that someone else had set before, so that those are never unset.
	NoOut map[string]nooutHold `json:"noout,omitempty"`
	// Filesystems names the filesystems that a stop has taken down.
	Filesystems []string `json:"filesystems,omitempty"`
}

// nooutHold is one noout flag that a controller has set.
type nooutHold struct {
	// Node is the node in maintenance, if any.
	Node string `json:"node,omitempty"`
	// Released is when the controller ceased to need the flag, but left it set because its OSDs were still down. Otherwise it is zero.
	Released time.Time `json:"released,omitzero"`
}

func (c cephChanges) empty() bool { return len(c.NoOut)+len(c.Filesystems) == 0 }

// cephState is what one of the two controllers has read from Ceph.
type cephState struct {
	// Keys holds the records as they are stored, and Changes is this controller's record among them.
	Keys    record.Keys
	Changes cephChanges
	// OSDs is empty if readCephState had no need for it.
	OSDs cephosd.Map
}

// readCephState reads a controller's record. It also reads the OSD map if needsOSDs is set or the record has changes to undo.
func readCephState(ctx context.Context, cluster access.Cluster, key record.InCeph[cephChanges], needsOSDs bool) (state cephState, err error) {
	if state.Keys, err = record.ReadKeys(ctx, cluster.Recent()); err != nil {
		return state, err
	}
	if state.Changes, err = key.Read(state.Keys); err != nil {
		return state, err
	}
	if needsOSDs || !state.Changes.empty() {
		state.OSDs, err = cephosd.Recent(ctx, cluster.Recent())
	}
	return state, err
}

// save returns the action that makes next the record, if it differs.
func (s cephState) save(key record.InCeph[cephChanges], next cephChanges) []kit.Action {
	if next.empty() {
		return key.RemoveAll(s.Keys)
	}
	return key.Update(s.Keys, next)
}

// flagPlan is the next step for the noout flags. Holds is the new value of cephChanges.NoOut, which must be saved before Do runs.
type flagPlan struct {
	Holds map[string]nooutHold
	Do    []kit.Action
	// Wait is set while a released flag waits for OSDs.
	Wait *kit.Wait
}

// planFlags sets the desired flags, and unsets the recorded flags that are no longer desired. Such a flag stays set while its
// OSDs are down, for at most osdMaintenanceTimeout from when it ceased to be desired.
func (s cephState) planFlags(cl *cephv1.CephCluster, desired map[string]nooutHold, now time.Time) flagPlan {
	plan := flagPlan{Holds: map[string]nooutHold{}}
	timeout := cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	flagged, down := s.flagsAndDownOSDs()

	var flags []noout.Flag
	for _, who := range sets.List(sets.KeySet(desired).Union(sets.KeySet(s.Changes.NoOut))) {
		isSet, exists := flagged[who]
		if !exists {
			continue // the OSD is not in the OSD map
		}

		recorded, isRecorded := s.Changes.NoOut[who]
		_, isDesired := desired[who]
		timedOut := !recorded.Released.IsZero() && now.Sub(recorded.Released).Abs() >= timeout
		flags = append(flags, noout.Flag{Who: who, Set: isSet, Recorded: isRecorded, Desired: isDesired, Down: len(down[who]) > 0, TimedOut: timedOut})
	}
	next := noout.Plan(flags)

	// Build the new record. A flag that is neither desired nor about to be unset is waiting for its OSDs.
	var awaited []string
	for _, who := range next.Record {
		hold, isDesired := desired[who]
		if !isDesired {
			hold = s.Changes.NoOut[who]
		}
		if !isDesired && !slices.Contains(next.Unset, who) {
			awaited = append(awaited, down[who]...)
			hold.Released = cmp.Or(hold.Released, now.UTC().Truncate(time.Second))
		}
		plan.Holds[who] = hold
	}

	plan.Do = slices.Concat(flagCommands(next.Set, cephosd.SetFlag, cephosd.SetGroup), flagCommands(next.Unset, cephosd.UnsetFlag, cephosd.UnsetGroup))
	if len(awaited) > 0 {
		plan.Wait = &kit.Wait{
			Reason:  "WaitingForOSDs",
			For:     5 * time.Second,
			Message: fmt.Sprintf("noout stays set while Ceph has %s down, for at most %v", kit.Few(awaited), timeout),
		}
	}
	return plan
}

// flagsAndDownOSDs returns, for each OSD and for wholeCluster, whether it has the noout flag, and the down OSDs
// that this flag would keep in. An OSD with a flag of its own does not count for wholeCluster.
func (s cephState) flagsAndDownOSDs() (flagged map[string]bool, down map[string][]string) {
	flagged = map[string]bool{wholeCluster: slices.Contains(s.OSDs.FlagsSet, noOut)}
	down = map[string][]string{}
	for _, osd := range s.OSDs.OSDs {
		name := ceph.OSDName(osd.ID)
		flagged[name] = osd.Is(noOut)
		if bool(osd.In && !osd.Up) {
			down[name] = []string{name}
		}
		if !flagged[name] {
			down[wholeCluster] = append(down[wholeCluster], down[name]...)
		}
	}
	return flagged, down
}

// flagCommands returns the command that changes noout for who, which holds either wholeCluster alone or only OSDs.
// forCluster and forOSDs build the command for each of the two cases.
func flagCommands(who []string, forCluster func(string) ceph.Change, forOSDs func(string, ...string) ceph.Change) []kit.Action {
	switch {
	case len(who) == 0:
		return nil
	case who[0] == wholeCluster:
		return []kit.Action{forCluster(noOut)}
	}
	return []kit.Action{forOSDs(noOut, who...)}
}

// withoutCondition is the plan of a controller with nothing to report.
func withoutCondition(condition string) kit.Plan {
	return kit.Plan{Conditions: []kit.Condition{{Type: condition}}}
}

// whileRunning is access.WhileRunning for a controller whose condition is normally absent. It also skips a
// CephCluster without an accepted version, such as a second one in the namespace, which would undo the first's work.
func whileRunning(condition string) func(kit.Object) *kit.Plan {
	return func(obj kit.Object) *kit.Plan {
		if !pods.Bootstrapped(obj.(*cephv1.CephCluster)) || access.WhileRunning(obj) != nil {
			return new(withoutCondition(condition))
		}
		return nil
	}
}
