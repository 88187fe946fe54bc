package encryption

import (
	"fmt"
	"slices"
	"time"

	"github.com/robfig/cron/v3"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

const rotationInterval = osdkey.RotationInterval

const sharedMessage = "its Secret was restored or recreated, so another cluster may use the same key"

const rookPodMessage = "the OSD still runs Rook's pod; remove the annotation " + names.AdoptedAnnotation + " from its Deployment to have it restarted"

// parseSchedule returns the rotation schedule. It is nil if rotation is off, or if invalid says what is wrong.
func parseSchedule(cl *cephv1.CephCluster, now time.Time) (schedule cron.Schedule, invalid string) {
	rotation := cl.Spec.Security.KeyRotation
	if !rotation.Enabled {
		return nil, ""
	}

	schedule, err := cron.ParseStandard("TZ=UTC " + rotation.EffectiveSchedule())
	if err != nil || schedule.Next(now).IsZero() {
		return nil, fmt.Sprintf("spec.security.keyRotation.schedule: %q is not a cron schedule that ever occurs, such as \"@weekly\" or \"0 3 * * 0\"",
			rotation.Schedule)
	}
	return schedule, ""
}

// rotationUnderWay reports whether a key is being rotated. Keys rotate one at a time, but a stuck rotation
// does not hold up the others.
func (p *planner) rotationUnderWay() bool {
	return slices.ContainsFunc(p.Keys, func(k *key) bool {
		return k.Record != nil && k.Record.Next != nil && p.Now.Sub(k.since()) < spec.RotationDeadline
	})
}

// rotate returns the next step of a rotation, or nil. A rotation has four steps: it names the next key, generates it, installs
// it on the volumes, and promotes it to the current key. A rotation that has begun is finished even if rotation is turned off.
func (p *planner) rotate(key *key) kit.Action {
	record := *key.Record

	// A key that another cluster may use is not rotated, not even to finish a rotation, until the user takes ownership of it.
	if key.mayBeShared() {
		wanted := p.schedule != nil || record.Next != nil
		if key.inUse() && wanted {
			p.report(key, reasonRotation, sharedMessage+"; if none does, remove the annotation "+names.KeyOwnerAnnotation+" from the Secret")
		}
		return nil
	}

	// Each step leaves its result in the record, so the cases test for the steps in reverse order.
	switch {
	case record.NextInstalled:
		event := kit.Event{Reason: "KeyRotated", Message: "rotated the key of PVC " + key.PVC}
		return kit.WithEvent{Event: event, Then: p.change(key, record, "replacing", promote)}
	case key.OSD == nil:
		return nil // the earlier steps lead to a Job, which is built from the OSD's Deployment
	case record.NextFingerprint != "":
		return p.installNextKey(key)
	case record.Next != nil:
		return p.change(key, record, "generating the successor of", storeNext)
	}
	return p.beginRotation(key)
}

// beginRotation returns the first step of a rotation if one is due and may start, or nil.
func (p *planner) beginRotation(key *key) kit.Action {
	record := *key.Record

	// The schedule comes first, so that Rook's pod is reported as an obstacle only to a rotation that is due.
	switch {
	case p.schedule == nil || p.schedule.Next(record.Since).After(p.Now):
		return nil // it is not due
	case p.Now.Sub(record.Rotated) < rotationInterval:
		return nil // the last one is too recent
	case key.rejected() || key.checkJobName(p.Now) != "":
		return nil // the Job needs a key that works
	case key.Secret.DeletionTimestamp != nil:
		return nil // the Secret is about to be recreated from a copy
	case key.hasRookPod():
		p.report(key, reasonRotation, rookPodMessage)
		return nil
	case p.revokesBackedUpKey(record):
		p.report(key, reasonNoBackup, "its rotation waits, because it would revoke a key that may be the only one in any backup")
		return nil
	case p.rotating || !key.running() || !p.followsSpec(key):
		return nil // it waits for its turn, its OSD or the new KMS settings
	}

	// The keys that are planned after this one in the same reconcile must wait for their turn too.
	p.rotating = true
	return p.change(key, record, "rotating", nameNext)
}

// revokesBackedUpKey reports whether the next rotation may leave no backup that opens the volumes. A rotation revokes the key
// that the previous rotation replaced, so a backup from after the previous rotation is needed. A KMS keeps all keys, and any
// backup leads to them.
func (p *planner) revokesBackedUpKey(record osdkey.Record) bool {
	if record.KMS.Provider() != kms.Secrets || record.Rotated.IsZero() || p.cluster.Annotations[names.OwnKeyBackupsAnnotation] == "true" {
		return false
	}

	// The condition may be left from before a downtime of the operator. Its message names the latest backup, and
	// LastHeartbeatTime changes with the message.
	backup := cephv1.FindCondition(p.cluster.Status.Conditions, names.ConditionBackupCurrent)
	return backup == nil || backup.Status != corev1.ConditionTrue || !backup.LastHeartbeatTime.After(record.Rotated)
}

// installNextKey runs the rotation Job until it succeeds.
func (p *planner) installNextKey(key *key) kit.Action {
	record := *key.Record

	// The Job runs on the OSD's node and finds the volumes under their open mappings, which exist only while the OSD runs.
	job := p.job(key.rotationJobName())
	if job == nil && !key.running() {
		p.report(key, reasonRotation, "its rotation continues when the OSD runs")
		return nil
	}
	if job == nil {
		return kit.Create{Object: spec.RotationJob(p.Cluster, key.OSD, record.NextFingerprint, p.jobSettings())}
	}

	step, succeeded := p.awaitJob(key, job, reasonRotation)
	if !succeeded {
		return step
	}

	// The success is saved before the key is promoted. The Job is no longer needed then, and is deleted.
	record.NextInstalled = true
	return p.change(key, record, "recording the installed successor of", nil)
}
