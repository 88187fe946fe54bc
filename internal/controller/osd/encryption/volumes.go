package encryption

import (
	"context"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file runs Jobs that check whether a stored key opens its volumes. Fingerprints cannot show that: a Secret from an old
// backup has a key and a fingerprint that match, although the volumes may have been given another key since.

const (
	// checkPeriod is below rotationInterval, so a Secret that is too old to work is checked as soon as
	// it is restored.
	checkPeriod = 24 * time.Hour
	// maxChecks limits the check Jobs that run at once.
	maxChecks = 4
)

// rejected reports whether the latest check found a key that does not open the volumes. It stays true
// after another key is stored, until that key is checked too.
func (k *key) rejected() bool {
	return k.Stored.Current != "" && k.Secret.Annotations[names.KeyRejectedAnnotation] != ""
}

// doubted reports whether the stored key is not the recorded one, or has been rejected.
func (k *key) doubted() bool { return !k.readable() || k.rejected() }

// recordedKeyRejected reports whether the latest check rejected the very key that is recorded and stored.
func (k *key) recordedKeyRejected() bool {
	return k.rejected() && k.Stored.Reason == "" && k.Secret.Annotations[names.KeyRejectedAnnotation] == k.Stored.Current
}

// advance points an outdated record at the next key in the KMS, which counts as rejected until it is checked.
//
// It advances by one key at a time, and never jumps to the newest. That one may belong to a clone of the cluster, and there is
// no way back, because pods never try a key that is older than the current one.
func advance(ctx context.Context, tx *transaction) error {
	tx.record = osdkey.Record{KMS: tx.record.KMS, Current: osdkey.After(tx.record.Current), Since: tx.record.Since, Rotated: tx.now.UTC()}
	return storeCurrent(ctx, tx)
}

// checkJobName returns the name of the Job that checks the stored key, or "" if no check is due. The name depends on the key
// and on the time of the last check, so the result of an old Job is never taken for that of a new check.
func (k *key) checkJobName(now time.Time) string {
	if k.Stored.Current == "" || k.OSD == nil || k.hasRookPod() {
		return ""
	}

	// A missing annotation yields the zero time, so a key that was never checked is due.
	checked := k.Secret.Annotations[names.KeyCheckedAnnotation]
	checkedAt, _ := time.Parse(time.RFC3339, checked)

	// A key that is in doubt is checked at once. Only the very key that was just rejected waits, or its Jobs would run without
	// a pause.
	due := now.Sub(checkedAt) >= checkPeriod || k.doubted()
	if k.Secret.Annotations[names.KeyRejectedAnnotation] == k.Stored.Current {
		due = now.Sub(checkedAt) >= retryAfter
	}
	if !due {
		return ""
	}

	return spec.RotationJobName(k.OSD, "check-"+wire.Fingerprint(k.Stored.Current+checked))
}

// checkVolumes runs the check Job if one is due, and records its result. A Job that fails for any
// other reason than a wrong key blocks nothing.
func (p *planner) checkVolumes(key *key) kit.Action {
	name := key.checkJobName(p.Now)
	job := p.job(name)
	if job == nil {
		if name == "" || !key.checkable() || kube.Skipped(key.Secret) || p.checks >= maxChecks {
			return nil
		}

		p.checks++
		return kit.Create{Object: spec.KeyCheckJob(p.Cluster, key.OSD, name, key.Stored.Current, p.jobSettings())}
	}

	// Prepare the change that records a passed check. It is used only if the Job turns out to have ended.
	endedAt := p.evaluateJob(job).EndedAt
	result := p.change(key, *key.Record, "recording the check of", nil)
	setChecked(&result.secret.ObjectMeta, endedAt)

	// The label changes in the same write as the result, because it is what keeps the OSD from being restarted.
	if foundWrongKey(job) {
		result.secret.Annotations[names.KeyRejectedAnnotation] = key.Stored.Current
		result.secret.Labels[names.KeyStateLabel] = reasonRejected
		return result
	}

	step, succeeded := p.awaitJob(key, job, reasonCheck)
	if !succeeded {
		return step
	}

	// In the usual case, the key that has passed is the recorded one.
	if key.Stored.Reason == "" {
		return result
	}

	// The stored key opens the volumes although the record says otherwise, so it is the record that is wrong.
	result.what = "accepting"
	result.op = accept(key.Stored.Current, endedAt)
	result.record.Rotated = p.Now.UTC() // a rotation that the record has missed may have just ended
	message := "accepted the stored key of PVC " + key.PVC + ", because it opens the volumes"
	return kit.WithEvent{Event: kit.Event{Reason: "KeyAccepted", Message: message}, Then: result}
}

// checkable reports whether a check Job can run beside the key's OSD.
func (k *key) checkable() bool {
	if kube.Skipped(k.OSD) {
		return kube.RolledOut(k.OSD) // the check changes nothing
	}

	// A key in doubt is checked even if the OSD is not ready. The OSD may need a restart to become ready, and it is not
	// restarted until its key has passed the check.
	if k.running() {
		return true
	}
	return k.podTriesBothKeys() && k.doubted()
}

// runningChecks counts the check Jobs that have not ended.
func (p *planner) runningChecks() (count int) {
	for _, key := range p.Keys {
		if kube.JobUnfinished(p.job(key.checkJobName(p.Now))) {
			count++
		}
	}
	return count
}

// foundWrongKey reports whether a check Job has tested the key and found it wrong. The Job's pod failure policy matches only
// the exit code for that.
func foundWrongKey(job *batchv1.Job) bool {
	_, _, ended := kube.JobEnd(job)
	return ended && slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Reason == batchv1.JobReasonPodFailurePolicy
	})
}

// setChecked records when the current key opened the volumes.
func setChecked(secret *metav1.ObjectMeta, at time.Time) {
	metav1.SetMetaDataAnnotation(secret, names.KeyCheckedAnnotation, at.UTC().Format(time.RFC3339))
	delete(secret.Annotations, names.KeyRejectedAnnotation)
}

// accept makes the record follow a stored key that opens the volumes. It changes nothing in the store.
func accept(fingerprint string, checked time.Time) operation {
	return func(ctx context.Context, tx *transaction) error {
		record := &tx.record
		_, _, err := getKey(ctx, tx.store, record.Current, fingerprint)
		tx.setCurrent(fingerprint)
		setChecked(&tx.secret.ObjectMeta, checked)

		record.Next = nil
		record.NextFingerprint = ""
		record.NextInstalled = false
		delete(tx.secret.Data, osdkey.NextField)
		return err
	}
}
