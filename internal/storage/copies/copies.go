// Package copies judges whether data is protected by a copy at another site. One rule serves RBD images, CephFS
// directories and the logs of object zones: the other site must have a complete copy that is about as recent as its
// schedule promises. A daemon that runs, or a state such as "replaying" or "idle", does not show that.
//
// The controllers apply the rule and store the result in a condition. The plugin and the alerts only read that condition.
package copies

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// The results of Copy.Judge. They are reasons of the conditions MirroringHealthy and Synced.
const (
	ReasonCurrent     = "Replicating"
	ReasonInitialSync = "InitialSync"
	ReasonBehind      = "Behind"
	ReasonNeverCopied = "NeverCopied"
	ReasonNoSchedule  = "NoSchedule"
)

// Other reasons that several packages set or read.
const (
	// ReasonNotChecked means that the copies could not be judged.
	ReasonNotChecked = "NotChecked"
	// ReasonPeerUnreachable means that the other site does not answer.
	ReasonPeerUnreachable = "PeerUnreachable"
	// ReasonMasterUnreachable means that the zone that does not answer is the master, so users and buckets cannot change.
	ReasonMasterUnreachable = "MasterZoneUnreachable"
	// ReasonSyncUnknown means that the other zones answer, but the lag cannot be measured.
	ReasonSyncUnknown = "SyncUnknown"
	// ReasonPeerBehind means that a zone has everything from the other zones, and that one of them lacks its changes.
	ReasonPeerBehind = "PeerBehind"
)

const (
	// reportDelay covers the time in which Ceph notices a change, copies a small one and reports that.
	reportDelay = time.Minute
	// initialSyncPatience is how long a first copy may report the same progress before it raises an alarm. It is long,
	// because Ceph reports no progress within a directory or a large bucket.
	initialSyncPatience = 24 * time.Hour
)

// Copy is what is known of the copy of one image, directory or log.
type Copy struct {
	// Interval is that of the shortest snapshot schedule at the site that is written to, or 0 if there is none.
	Interval time.Duration
	// Continuous means that every write is copied, so that no schedule is needed.
	Continuous bool
	// AsOf is the time up to which the copy is complete. It is zero if the copy has never been complete.
	AsOf time.Time
	// Advancing means that data is being transferred now.
	Advancing bool
}

// Judge returns ReasonCurrent if the copy protects the data, and otherwise the reason why it does not.
func (c Copy) Judge(now time.Time) string {
	// The transfer of a snapshot may take a whole interval. Just before it ends, the newest complete copy is the previous
	// snapshot, which is then two intervals old.
	limit := 2*c.Interval + reportDelay

	switch {
	case c.Interval == 0 && !c.Continuous:
		return ReasonNoSchedule // even a recent copy would stay as it is
	case c.AsOf.IsZero() && c.Advancing:
		return ReasonInitialSync
	case c.AsOf.IsZero():
		return ReasonNeverCopied
	case now.Sub(c.AsOf).Abs() >= limit:
		return ReasonBehind // a time in the future comes from a wrong clock, and proves nothing
	}
	return ReasonCurrent
}

// Problem is why one image or directory is not protected.
type Problem struct {
	Reason string
	// Message describes the problem without the name. Condition appends the names of all problems that have the same
	// Reason, Message and Remedy.
	Message string
	// Name may come from a peer or a tenant, so it never appears in Remedy.
	Name   string
	Remedy advice.Remedy
}

// Condition returns MirroringHealthy for the problems of a resource. healthy is the message if there are none.
func Condition(problems []Problem, healthy string) kit.Condition {
	if len(problems) == 0 {
		return kit.Condition{Type: names.ConditionMirroringHealthy, Status: metav1.ConditionTrue, Reason: ReasonCurrent, Message: healthy}
	}

	// Problems that differ only in their Name form a group, which is reported once.
	var groups []Problem
	members := map[[3]string][]string{}
	for _, problem := range problems {
		if members[problem.group()] == nil {
			groups = append(groups, problem)
		}
		members[problem.group()] = append(members[problem.group()], problem.Name)
	}

	// A first copy needs nobody, so it comes last, and gives the reason only if nothing else is wrong.
	var blocked, waiting []cephv1.Problem
	for _, first := range groups {
		affected := slices.Sorted(slices.Values(members[first.group()]))
		problem := cephv1.Problem{Reason: first.Reason, Message: first.Message + ": " + kit.Few(affected), Remedy: first.Remedy}
		if first.Reason == ReasonInitialSync {
			problem.Severity = cephv1.Waiting
			waiting = append(waiting, problem)
		} else {
			blocked = append(blocked, problem)
		}
	}
	return kit.Reporting(names.ConditionMirroringHealthy, slices.Concat(blocked, waiting)...)
}

func (p Problem) group() [3]string { return [3]string{p.Reason, p.Message, p.Remedy.String()} }

// NotChecked returns MirroringHealthy for copies that were not judged.
func NotChecked(message string) kit.Condition {
	return kit.Condition{Type: names.ConditionMirroringHealthy, Status: metav1.ConditionUnknown, Reason: ReasonNotChecked, Message: message}
}

// CheckDisabled returns MirroringHealthy for a resource whose spec turns the check off.
func CheckDisabled() kit.Condition {
	return NotChecked("the age of the copies is not checked while spec.statusCheck.mirror.disabled is set")
}

// Unprotected returns the conditions of a resource that keep its data from counting as protected: those that are False or,
// if none is, those that are Unknown. Beside a False condition, an Unknown one is only its consequence, as when the
// copies cannot be checked because the peer is unreachable.
//
// The conditions of a resource with the do-not-reconcile label are not updated, so a False one that says this comes first.
func Unprotected(obj kit.Object, conditions []cephv1.Condition) []cephv1.Condition {
	byStatus := map[corev1.ConditionStatus][]cephv1.Condition{}
	for _, conditionType := range []cephv1.ConditionType{names.ConditionMirroringReady, names.ConditionMirroringHealthy, names.ConditionSynced} {
		if c := cephv1.FindCondition(conditions, conditionType); c != nil {
			byStatus[c.Status] = append(byStatus[c.Status], *c)
		}
	}

	problems := byStatus[corev1.ConditionFalse]
	if len(problems) == 0 {
		problems = byStatus[corev1.ConditionUnknown]
	}

	isCopied := len(byStatus) > 0
	if isCopied && kube.Skipped(obj) {
		problems = slices.Insert(problems, 0, cephv1.Condition{
			Type: names.ConditionMirroringHealthy, Status: corev1.ConditionFalse, Reason: ReasonNotChecked,
			Message: "its status is not updated while it has the label " + names.DoNotReconcileLabel,
		})
	}
	return problems
}

// Alarm returns the first condition of Unprotected that needs someone to act, or nil. A first copy that is making
// progress needs nobody, and neither does a check that the user has turned off.
func Alarm(obj kit.Object, conditions []cephv1.Condition, now time.Time) *cephv1.Condition {
	for _, condition := range Unprotected(obj, conditions) {
		// The message has the progress, and LastHeartbeatTime changes only with the message. So it is the time of the last progress.
		advancing := condition.Reason == ReasonInitialSync && now.Sub(condition.LastHeartbeatTime.Time) < initialSyncPatience
		if condition.Status == corev1.ConditionFalse && !advancing {
			return &condition
		}
	}
	return nil
}
