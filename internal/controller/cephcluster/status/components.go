package status

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	mgrspec "github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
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

// reports is what the other controllers have stored in the status.
type reports struct {
	components []component
	// degrading holds the problems of the conditions that degrade the cluster.
	degrading []cephv1.Problem
	// stop holds the progress of a stop or a start.
	stop []cephv1.Problem
}

func reportsOf(cl *cephv1.CephCluster) reports {
	stored := storedProblems(cl)
	reported := reports{components: components(cl, stored), stop: stored[names.ConditionStopped]}

	// The status of a condition decides, because a condition that is in order may still have problems: its work in progress.
	for _, conditionType := range names.Degrading() {
		condition := cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(conditionType))
		if condition != nil && names.IsProblem(conditionType, metav1.ConditionStatus(condition.Status)) {
			reported.degrading = append(reported.degrading, stored[conditionType]...)
		}
	}
	return reported
}

// storedProblems returns the problems in the status by type. Each unfinished component has at least one.
func storedProblems(cl *cephv1.CephCluster) map[string][]cephv1.Problem {
	// kube.Problems encodes the object, so it gets only the fields that it reads.
	status := cephv1.ClusterStatus{Problems: cl.Status.Problems, Components: cl.Status.Components, Conditions: cl.Status.Conditions}

	byType := map[string][]cephv1.Problem{}
	for _, problem := range kube.Problems(&cephv1.CephCluster{Status: status}) {
		byType[problem.Type] = append(byType[problem.Type], problem)
	}
	return byType
}

// component is an entry of status.components: the latest result that one of the other controllers has reported.
type component struct {
	// ComponentStatus supplies State, Reason, Object, Since and Updated.
	cephv1.ComponentStatus
	// problems has at least one entry unless the component is ready. The first is the main one.
	problems []cephv1.Problem
	name     string
	role     role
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
func components(cl *cephv1.CephCluster, stored map[string][]cephv1.Problem) []component {
	var all []component
	for _, name := range names.Components() {
		role, applies := roleOf(cl, name)
		if !applies {
			continue
		}

		entry := component{name: name, role: role, problems: stored[name]}
		result, reported := cl.Status.Components[entry.name]
		// Only an essential component is waited for before its first report.
		if !reported && entry.role != essential {
			continue
		}
		if !reported {
			result = cephv1.ComponentStatus{State: cephv1.ComponentWaiting, Reason: notReported}
			entry.problems = []cephv1.Problem{{Reason: notReported, Severity: cephv1.Waiting, Message: "the component " + name + " has not reported yet"}}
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
func (c component) onlyDegrades() bool { return slices.Contains(degradingReasons[c.name], c.Reason) }

// degradingReasons holds the reasons of onlyDegrades, by component.
var degradingReasons = map[string][]string{
	names.ComponentNetwork:      {network.ReasonUnreachable, network.ReasonNoAttachment, "PodDenied"},
	names.ComponentProvisioning: {spec.ReasonDeviceMissing, spec.ReasonNodeUnavailable},
	names.ComponentMgr:          {mgrspec.ReasonModuleFailed},
}

// degrades reports whether the component needs a person, or has made no progress for a long time. The reason is
// kit.ReasonStalled in the latter case.
func (c component) degrades(now time.Time) (reason string, degrades bool) {
	// After a start, the component may still report the stop.
	if c.ready() || c.Reason == downtime.ReasonStopped {
		return "", false
	}

	needsPerson := c.State == cephv1.ComponentBlocked || c.Reason == "RolloutPaused" || c.Reason == kit.ReasonInvalidSpec
	if needsPerson || c.onlyDegrades() {
		return c.Reason, true
	}
	return kit.ReasonStalled, kit.Stalled(c.Updated.Time, now)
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
// Its subject is that of the component's main problem, such as osd.5. Subjects must be unique, so a component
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

		subject := entry.Object
		if subject == "" || taken[subject] {
			subject = entry.name
		}
		taken[subject] = true

		blocker := cephv1.BlockedBy{Subject: subject, Reason: entry.Reason, Message: kit.Describe(entry.problems...), Since: entry.Since}
		if blocker.Since.IsZero() {
			blocker.Since = cl.CreationTimestamp
		}
		out = append(out, blocker)
	}
	return out
}
