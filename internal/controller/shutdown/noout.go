package shutdown

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

const (
	noOut = "noout"
	// wholeCluster stands for the flag of the OSD map where others name an OSD.
	wholeCluster = "cluster"
	// pollIdle is how soon a record is read again if Ceph has not answered, and a flag is set again.
	pollIdle = 30 * time.Second
	// pollBusy is how often daemons are checked while they stop or start.
	pollBusy = time.Second
)

// changes is what a controller has changed in Ceph and must undo. It is written before the change, and is in
// Ceph so that it stays true when Kubernetes is restored or the CephCluster is recreated.
type changes struct {
	// NoOut is keyed by "osd.3" or wholeCluster. It omits the flags that were set already.
	NoOut map[string]hold `json:"noout,omitempty"`
	// Filesystems were taken down.
	Filesystems []string `json:"filesystems,omitempty"`
}

// hold is one noout flag.
type hold struct {
	// Node is the node in maintenance, if any.
	Node string `json:"node,omitempty"`
	// Released is when the flag began to wait only for OSDs to return.
	Released time.Time `json:"released,omitzero"`
}

func (c changes) empty() bool { return len(c.NoOut)+len(c.Filesystems) == 0 }

// cephState is one controller's record with the OSD map.
type cephState struct {
	Keys    record.Keys
	Changes changes
	OSDs    cephosd.Map
}

// readCeph leaves out the OSD map unless it is needed or there are changes.
func readCeph(ctx context.Context, cluster access.Cluster, key record.InCeph[changes], needed bool) (s cephState, err error) {
	if s.Keys, err = record.ReadKeys(ctx, cluster.Recent()); err != nil {
		return s, err
	}
	s.Changes, err = key.Read(s.Keys)
	if err == nil && (needed || !s.Changes.empty()) {
		s.OSDs, err = cephosd.Recent(ctx, cluster.Recent())
	}
	return s, err
}

// save returns the action that makes next the record, if it differs.
func (s cephState) save(key record.InCeph[changes], next changes) []kit.Action {
	if next.empty() {
		return key.RemoveAll(s.Keys)
	}
	return key.Update(s.Keys, next)
}

// flagPlan is the next step for the noout flags. Holds must be saved before Do runs.
type flagPlan struct {
	Holds map[string]hold
	Do    []kit.Action
	// Wait is set while a released flag waits for OSDs.
	Wait *kit.Wait
}

// planFlags sets the wanted flags that are missing. It clears the recorded ones that are no longer wanted once their
// OSDs are up, or after osdMaintenanceTimeout: Ceph would mark an OSD that has been down for long out at once.
func (s cephState) planFlags(cl *cephv1.CephCluster, want map[string]hold, now time.Time) flagPlan {
	p := flagPlan{Holds: map[string]hold{}}
	timeout := cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	flagged := map[string]bool{wholeCluster: slices.Contains(s.OSDs.FlagsSet, noOut)}
	down := map[string][]string{}
	for _, o := range s.OSDs.OSDs {
		name := ceph.OSDName(o.ID)
		flagged[name] = o.Is(noOut)
		if bool(o.In && !o.Up) {
			down[name] = []string{name}
		}
		if !flagged[name] {
			down[wholeCluster] = append(down[wholeCluster], down[name]...)
		}
	}
	var set, unset, awaited []string
	for _, who := range slices.Sorted(maps.Keys(want)) {
		isSet, exists := flagged[who]
		if _, ours := s.Changes.NoOut[who]; exists && (ours || !isSet) {
			p.Holds[who] = want[who]
		}
		if exists && !isSet {
			set = append(set, who)
		}
	}
	for _, who := range slices.Sorted(maps.Keys(s.Changes.NoOut)) {
		h := s.Changes.NoOut[who]
		if _, wanted := want[who]; wanted || !flagged[who] {
			continue
		}
		switch {
		case len(down[who]) == 0, !h.Released.IsZero() && now.Sub(h.Released).Abs() >= timeout:
			unset = append(unset, who)
		case h.Released.IsZero():
			h.Released = now.UTC().Truncate(time.Second)
			fallthrough
		default:
			awaited = append(awaited, down[who]...)
		}
		p.Holds[who] = h
	}
	p.Do = slices.Concat(commands(set, cephosd.SetFlag, cephosd.SetGroup), commands(unset, cephosd.UnsetFlag, cephosd.UnsetGroup))
	if len(awaited) > 0 {
		p.Wait = &kit.Wait{
			Reason: "WaitingForOSDs", For: 5 * time.Second,
			Message: fmt.Sprintf("noout stays set while Ceph has %s down, for at most %v", kit.Few(awaited), timeout),
			Hint:    "run kubectl castellan -n " + cl.Namespace + " why " + awaited[0] + " if this lasts",
		}
	}
	return p
}

// commands returns the change of the flag of who, which is wholeCluster alone or has only OSDs.
func commands(who []string, ofCluster func(string) ceph.Change, ofOSDs func(string, ...string) ceph.Change) []kit.Action {
	switch {
	case len(who) == 0:
		return nil
	case who[0] == wholeCluster:
		return []kit.Action{ofCluster(noOut)}
	}
	return []kit.Action{ofOSDs(noOut, who...)}
}

// absent is the plan of a controller with nothing to report.
func absent(condition string) kit.Plan {
	return kit.Plan{Conditions: []kit.Condition{{Type: condition}}}
}

// whileRunning is access.WhileRunning for a controller whose condition is normally absent. It also skips a
// CephCluster without an accepted version, such as a second one in the namespace, which would undo the first's work.
func whileRunning(condition string) func(kit.Object) *kit.Plan {
	return func(obj kit.Object) *kit.Plan {
		if cl, ok := obj.(*cephv1.CephCluster); !ok || !pods.Bootstrapped(cl) || access.WhileRunning(obj) != nil {
			return new(absent(condition))
		}
		return nil
	}
}
