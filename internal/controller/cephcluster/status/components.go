package status

import (
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	mgrspec "github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// role is how a component affects the readiness of its cluster.
type role int

const (
	// essential components keep the cluster from being Ready until they report that they are ready.
	essential role = iota
	// required components keep the cluster from being Ready only once they have reported.
	required
	// optional components are those that a cluster can serve data without.
	optional
)

// component is an entry of status.components: the latest result that one of the other controllers has reported.
type component struct {
	// ComponentStatus supplies State, Reason, Object, Since, Updated and Text.
	cephv1.ComponentStatus
	name string
	role role
	// current means that the result is about the latest generation.
	current bool
	// routine marks work that no edit has caused and that leaves the cluster ready, such as the device scan after a restart.
	routine bool
}

// notReported is the reason of an essential component without an entry.
const notReported = "NotReported"

// roleOf returns the role of a component, and false if the cluster has no such component.
func roleOf(cl *cephv1.CephCluster, name string) (role, bool) {
	if cl.Spec.IsExternal() {
		return essential, name == names.ComponentLifecycle || name == names.ComponentCSI
	}
	switch name {
	case names.ComponentLifecycle, names.ComponentMon, names.ComponentMgr, names.ComponentProvisioning, names.ComponentOSD:
		return essential, true
	case names.ComponentCSI, names.ComponentConfig, names.ComponentNetwork:
		return required, true
	case names.ComponentStretch:
		return essential, cl.Spec.IsStretchCluster()
	}
	return optional, true
}

// components returns the results of the other controllers, in the order of names.Components.
func components(cl *cephv1.CephCluster) []component {
	var all []component
	for _, name := range names.Components() {
		role, applies := roleOf(cl, name)
		if !applies {
			continue
		}

		entry := component{name: name, role: role}
		result, reported := cl.Status.Components[entry.name]
		// Only an essential component is waited for before its first report.
		if !reported && entry.role != essential {
			continue
		}
		if !reported {
			result = cephv1.ComponentStatus{State: cephv1.ComponentWaiting, Reason: notReported, Message: "the component " + entry.name + " has not reported yet"}
		}

		entry.ComponentStatus = result
		entry.current = reported && result.ObservedGeneration >= cl.Generation
		// If the cluster has already been ready at this generation, no edit can have caused the preparation of disks.
		entry.routine = result.Reason == spec.ReasonPreparing && cl.Status.ObservedGeneration == cl.Generation
		all = append(all, entry)
	}
	return all
}

func (c component) ready() bool { return c.State == cephv1.ComponentReady }

// onlyDegrades reports whether the component's problem leaves the cluster ready, though degraded. A
// dead disk, a cordoned node or a broken dashboard must not make the cluster look as if it never came up.
func (c component) onlyDegrades() bool {
	switch c.name {
	case names.ComponentNetwork:
		return c.Reason == network.ReasonUnreachable || c.Reason == network.ReasonNoAttachment || c.Reason == "PodDenied"
	case names.ComponentProvisioning:
		return c.Reason == spec.ReasonDeviceMissing || c.Reason == spec.ReasonNodeUnavailable
	}
	return c.Reason == mgrspec.ReasonModuleFailed
}

// finding describes the component's result for the summary conditions.
func (c component) finding() finding {
	return finding{reason: c.Reason, message: c.Text(), brief: c.Problem() + " (see status.components." + c.name + ")"}
}

// problem returns the finding of a component that needs a person.
func (c component) problem(now time.Time) (finding, bool) {
	// After a start, the component may still report the stop.
	if c.ready() || c.Reason == downtime.ReasonStopped {
		return finding{}, false
	}

	found := c.finding()
	needsPerson := c.State == cephv1.ComponentBlocked || c.Reason == "RolloutPaused" || c.Reason == kit.ReasonInvalidSpec
	if needsPerson || c.onlyDegrades() {
		return found, true
	}

	// Any other wait becomes a problem only when it has made no progress for a long time.
	if kit.Stalled(c.Updated.Time, now) {
		found.reason = kit.ReasonStalled
		return found, true
	}
	return finding{}, false
}

// firstBlocking returns the first component that keeps the cluster from being ready. Even an optional component does
// so until it has seen the latest spec, and if it rejects that spec.
func firstBlocking(all []component) (component, bool) {
	for _, entry := range all {
		mustBeReady := entry.role != optional && !entry.routine && !entry.onlyDegrades()
		rejectsSpec := entry.Reason == kit.ReasonInvalidSpec
		neededButUnready := mustBeReady && !entry.ready()
		if !entry.current || rejectsSpec || neededButUnready {
			return entry, true
		}
	}
	return component{}, false
}

// blockers returns status.blockedBy: an entry for each unready component that is neither optional nor doing routine work.
// Its subject is the first object that the component waits for, such as osd.5. Subjects must be unique, so a component
// falls back to its own name if that subject is taken or if it names no object.
func blockers(cl *cephv1.CephCluster, all []component) []cephv1.BlockedBy {
	var out []cephv1.BlockedBy
	taken := map[string]bool{}
	for _, entry := range all {
		taken[entry.name] = true
	}

	for _, entry := range all {
		if entry.ready() || entry.role == optional || entry.routine {
			continue
		}

		subject, _, _ := strings.Cut(entry.Object, ", ")
		if subject == "" || taken[subject] {
			subject = entry.name
		}
		taken[subject] = true

		blocker := cephv1.BlockedBy{Subject: subject, Reason: entry.Reason, Message: entry.Text(), Since: entry.Since}
		if blocker.Since.IsZero() {
			blocker.Since = cl.CreationTimestamp
		}
		out = append(out, blocker)
	}
	return out
}
