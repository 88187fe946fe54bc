package encryption

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// retryAfter is how long a failed Job is kept.
const retryAfter = 5 * time.Minute

// change returns an action that runs op, which may be nil, and then saves record in the key's Secret. The same write brings the
// Secret's labels, annotations and finalizer up to date. what describes the action, and is followed by "the key of PVC ...".
func (p *planner) change(key *key, record osdkey.Record, what string, op operation) change {
	secret := &corev1.Secret{Namespace: p.cluster.Namespace, Name: osdkey.SecretName(key.PVC), Type: "kubernetes.io/rook"}
	if key.Secret != nil {
		secret = key.Secret.DeepCopy()
	}

	secret.Labels = labels.Merge(secret.Labels, labels.Set{
		names.OwnedLabel: "true", osdkey.PVCLabel: names.LabelValue(key.PVC), names.KMSLabel: record.KMS.Provider(), names.KeyStateLabel: key.state(),
	})
	delete(secret.Labels, names.OSDIDLabel)
	if key.OSD != nil {
		secret.Labels[names.OSDIDLabel] = key.OSD.Labels[names.OSDIDLabel]
	}

	// A key is discarded just before its PVC is deleted. If the PVC has changed instead, it may hold data again, and the key
	// must stay.
	if key.Claim != nil && key.Claim.ResourceVersion != secret.Annotations[names.DiscardPVCVersionAnnotation] {
		delete(secret.Annotations, names.DiscardKeyAnnotation)
		delete(secret.Annotations, names.DiscardPVCVersionAnnotation)
	}

	// The test Job reads the proposed settings from a field of their own, so that OSD pods keep using the record.
	delete(secret.Data, osdkey.ProposedField)
	if key.Proposed != nil {
		secret.Data[osdkey.ProposedField] = key.Proposed
	}

	// A restored copy keeps the annotation but gets another UID, which is how mayBeShared recognizes it.
	if secret.UID != "" && secret.Annotations[names.KeyOwnerAnnotation] == "" {
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, names.KeyOwnerAnnotation, string(secret.UID))
	}

	// The key must outlive the CephCluster, as its volumes can. With an owner, the garbage collector would delete the Secret.
	secret.OwnerReferences = nil
	if !access.Stopping(p.cluster) && secret.DeletionTimestamp == nil {
		controllerutil.AddFinalizer(secret, names.DisasterProtectionFinalizer)
	}

	return change{what: what, pvc: key.PVC, secret: secret, record: record, op: op}
}

// nextStep reports a key's problems and returns its next step, or nil.
func (p *planner) nextStep(key *key) kit.Action {
	if key.Record == nil {
		return p.track(key)
	}

	// The record is corrected first, because every later step looks for the key where the record says it is.
	p.reportProblems(key)
	testStep, testPassed := p.testProposedKMS(key)
	if step := p.updateRecord(key, testPassed); step != nil {
		return step
	}

	// This change has no operation, so it only updates the Secret's metadata.
	relabel := p.change(key, *key.Record, "labelling", nil)
	if step := eraseIfDiscarded(key, relabel); step != nil {
		return step
	}

	// The Secret is saved before any Job starts. Other controllers read its state label to decide whether the OSD may restart,
	// and the test Job mounts the proposed settings.
	metadataCurrent := reflect.DeepEqual(relabel.secret.ObjectMeta, key.Secret.ObjectMeta)
	proposalSaved := bytes.Equal(key.Proposed, key.Secret.Data[osdkey.ProposedField])
	if !metadataCurrent || !proposalSaved {
		return relabel
	}

	if osdkey.Discarded(key.Secret) || access.Stopping(p.cluster) {
		return nil // no Job starts and no key changes any more
	}

	if testStep != nil {
		return testStep
	}
	return p.maintainKey(key)
}

// updateRecord returns the step that corrects where the record says the key is, or its fingerprint, or nil.
// testPassed is true unless new KMS settings still wait for their test Job.
func (p *planner) updateRecord(key *key, testPassed bool) kit.Action {
	record := *key.Record
	renamed := record.Current.ID == "" && record.Current.Name != key.PVC
	readableWithNewSettings := key.Moved != nil && key.Moved.Reason == ""

	switch {
	case key.hasRookPod() && renamed:
		record.Current.Name = key.PVC // after a rollback, Rook has read and rotated the key there
		return p.change(key, record, "returning to Rook's name for", storeCurrent)

	// A key from Rook, or a key whose fingerprint the user has removed, is accepted as it is stored. This comes before a move,
	// which needs the fingerprint to compare the copy with.
	case key.readable() && key.unverified() && record.Next == nil:
		return p.change(key, record, "recording", storeCurrent)

	// Pods use the settings in the record, so new ones replace them only once they are known to return the same key.
	case readableWithNewSettings && testPassed:
		return p.change(key, key.movedTo(p.Desired), "updating the KMS settings of", move)
	case p.nothingToMove(key):
		return p.change(key, key.movedTo(p.Desired), "updating the KMS settings of", nil)
	}
	return nil
}

// eraseIfDiscarded returns the step that deletes the Secret of a discarded key that nothing uses, or nil.
// A key in a KMS is left there.
func eraseIfDiscarded(key *key, relabel change) kit.Action {
	if !osdkey.Discarded(key.Secret) || key.inUse() || kit.HoldDestruction(key.Secret) != nil {
		return nil
	}

	record := key.Record
	if record.KMS.Provider() != kms.Secrets {
		message := fmt.Sprintf("left the keys of PVC %s in %s, the last one as %s; delete them there unless a clone of this cluster, or its original, uses them",
			key.PVC, record.KMS, cmp.Or(record.Current.ID, record.Current.Name))
		return kit.WithEvent{Event: kit.Event{Reason: "KeyRetained", Message: message}, Then: erase(relabel)}
	}

	// Without a KMS, deleting the Secret destroys the key.
	if key.Stored.Reason == reasonChanged {
		return nil // it is not the key that was discarded
	}

	event := kit.Event{Reason: "KeyDeleted", Message: "deleted the key of PVC " + key.PVC + " from " + record.KMS.String()}
	return kit.WithEvent{Event: event, Then: erase(relabel)}
}

// maintainKey returns the step that generates, checks or rotates a key whose Secret is up to date, or nil.
func (p *planner) maintainKey(key *key) kit.Action {
	record := *key.Record
	notGenerated := record.New && key.Stored.Reason == reasonNotFound

	switch {
	// Only a new record gets a key. A key that is lost is never generated again, because it would not open the volumes.
	case notGenerated && key.inUse() && p.followsSpec(key):
		return p.change(key, record, "generating", storeCurrent)
	case p.rookRotates(key):
		return nil // Rook's CronJob may still change the key
	case key.Outdated:
		return p.change(key, record, "trying the successor of", advance)
	}

	// The check comes before the test for a readable key, because it is how a stored key that differs from the record is
	// accepted.
	if step := p.checkVolumes(key); step != nil {
		return step
	}

	if !key.readable() {
		return nil // a rotation needs the current key
	}
	return p.rotate(key)
}

// rookRotates reports whether a CronJob of Rook may still change the key. One whose pod is on a dead
// node remains indefinitely, so it must not hold up other keys.
func (p *planner) rookRotates(key *key) bool {
	return key.OSD != nil && slices.ContainsFunc(p.CronJobs, func(cronJob batchv1.CronJob) bool {
		return cronJob.Name == spec.RotationApp+"-"+key.OSD.Labels[names.OSDIDLabel]
	})
}

// followsSpec reports whether the key is stored as spec.security.kms says.
func (p *planner) followsSpec(k *key) bool { return p.Invalid == "" && k.Record.KMS.Equal(p.Desired) }

// nothingToMove reports whether the spec's KMS settings are to be applied without proof that they return the key. That is safe
// if the recorded settings do not return it either, and one of these holds:
//   - The key has not been generated yet.
//   - Only the credential differs, and the KMS accepts the new one.
func (p *planner) nothingToMove(key *key) bool {
	if key.Moved == nil || key.readable() {
		return false
	}
	onlyCredentialDiffers := key.Moved.Reason != reasonUnavailable && maps.Equal(key.Record.KMS.Details, p.Desired.Details)
	return key.Record.New || onlyCredentialDiffers
}

// track returns the step that creates the record of a key that has none, or nil if that has to wait. The key may be new, may
// come from Rook or a backup, or may have lost its record.
func (p *planner) track(key *key) kit.Action {
	data := cmp.Or(key.Secret, &corev1.Secret{}).Data
	record := osdkey.Record{KMS: p.Desired, Current: kms.Ref{Name: key.PVC}, New: key.needsKey(), Since: p.Now.UTC()}
	if key.OSD != nil && !key.hasRookPod() {
		record.Rotated = record.Since // its record was lost, so a rotation may have just ended
	}

	// Without a record, the key's place must be inferred from the Secret's field osdkey.KeyField, which Rook writes too. Usually the
	// field holds the key. With KMIP it holds the key's ID instead. If Rook's pod fetches the key from a KMS, the field may be outdated.
	keyInSecret := string(data[osdkey.KeyField])
	provider := p.Desired.Provider()
	if provider == kms.KMIP && len(keyInSecret) != encodedKeySize {
		record.Current.ID = keyInSecret
		keyInSecret = ""
	} else if provider != kms.Secrets && key.hasRookPod() && spec.FetchesKey(key.OSD) {
		keyInSecret = "" // it dates from before the KMS, where Rook may have rotated the key since
	}

	switch {
	// A damaged record is not overwritten, because it may be all that names the current key and the KMS that has it.
	case data[osdkey.RecordField] != nil:
		p.report(key, reasonSecret, "the field "+osdkey.RecordField+" of its Secret is invalid; restore it from a backup")
		return nil

	case p.rookRotates(key):
		return nil // Rook's CronJob may still change the key

	// This comes before the test of the spec, because a key in the Secret needs no KMS settings.
	case keyInSecret != "":
		record.KMS = kms.Config{} // whatever the spec says, the key is here
	case p.Invalid != "":
		return nil // the key's place is unknown

	case provider == kms.Secrets && key.Secret == nil && !record.New:
		// Backup tools do not restore a Secret that exists, so no empty one is created.
		p.report(key, reasonNotFound, "its Secret does not exist, and spec.security.kms is not set")
		return nil
	}

	if record.New && access.Stopping(p.cluster) {
		return nil
	}

	// An existing key may have come with a backup of a cluster that still runs. It counts as this cluster's only if Rook ran
	// its OSD for this very CephCluster.
	tracking := p.change(key, record, "tracking", nil)
	hasOwner := key.Secret != nil && key.Secret.Annotations[names.KeyOwnerAnnotation] != ""
	if !record.New && !hasOwner && !key.inherited(p.cluster) {
		metav1.SetMetaDataAnnotation(&tracking.secret.ObjectMeta, names.KeyOwnerAnnotation, osdkey.UnknownOwner)
	}
	return tracking
}

// reportProblems reports what keeps an OSD from its key, now or soon.
func (p *planner) reportProblems(key *key) {
	discarded := osdkey.Discarded(key.Secret)
	if !key.inUse() && !discarded {
		return
	}

	mayBeAbsent := key.Record.New || discarded
	absentAsExpected := mayBeAbsent && key.Stored.Reason == reasonNotFound
	if key.rejected() {
		p.report(key, reasonRejected, "it did not open the volumes at the latest check")
	} else if !key.readable() && !absentAsExpected {
		p.report(key, key.Stored.Reason, key.Stored.Message)
	}

	if key.Moved != nil && key.Moved.Reason != "" && !p.nothingToMove(key) {
		p.report(key, reasonRefused, "spec.security.kms or its credential has changed, and cannot be used: "+key.Moved.Message)
	}

	if validity := key.Stored.Validity; validity.EndsSoon(p.Now) {
		p.report(key, reasonExpiring, fmt.Sprintf("the token or certificate for %s expires at %s", key.Record.KMS, validity.Until.UTC().Format(time.RFC3339)))
	}

	if key.Secret.DeletionTimestamp != nil && !discarded {
		p.report(key, reasonSecret, "its Secret has been deleted and only a finalizer keeps it; back it up and recreate it")
	}
}

// testProposedKMS returns the next step of the Job that tests key.Proposed, and whether the test has passed. It has passed if
// there is nothing to test.
func (p *planner) testProposedKMS(key *key) (step kit.Action, passed bool) {
	if key.Proposed == nil {
		return nil, true
	}
	if access.Stopping(p.cluster) {
		return nil, false
	}

	p.report(key, reasonTesting, "the new spec.security.kms applies once a Job has read it on the OSD's node, as ServiceAccount "+spec.ServiceAccount)
	if job := p.job(key.testJobName()); job != nil {
		return p.awaitJob(key, job, reasonRefused)
	}
	return kit.Create{Object: spec.KMSTestJob(p.Cluster, key.OSD, key.testJobName(), p.jobSettings())}, false
}

func (p *planner) jobSettings() podspec.User {
	return podspec.UserOf(&p.cluster.Spec, cephv1.KeyRotation, cephv1.ResourcesKeyPrepareOSD)
}

func (p *planner) job(name string) *batchv1.Job {
	if i := slices.IndexFunc(p.Jobs, func(j batchv1.Job) bool { return j.Name == name }); i >= 0 {
		return &p.Jobs[i]
	}
	return nil
}

// awaitJob reports a Job that is stuck or has failed, and deletes it when a retry is due.
func (p *planner) awaitJob(key *key, job *batchv1.Job, reason string) (step kit.Action, succeeded bool) {
	run := p.evaluateJob(job)
	stuck := run.State == jobs.Running && run.Problem != nil

	switch {
	case run.Delete != nil:
		step = kit.Delete{Object: run.Delete}
	case run.State == jobs.Failed || stuck:
		showEvents := advice.Do("look for the cause").Kubectl(job.Namespace, "events --for job/%s", job.Name)
		failure := cephv1.Problem{Message: "Job " + job.Name + " has not succeeded and will be retried", Remedy: showEvents}.Because(run.Problem)
		p.report(key, reason, failure.Message)
		p.ownRemedies[problem{reason, failure.Message}] = failure.Remedy
	}

	return step, run.State == jobs.Succeeded
}

func (p *planner) evaluateJob(job *batchv1.Job) jobs.Status {
	return jobs.Evaluate(job.Name, job, p.Pods, p.Now, jobs.Policy{Retry: retryAfter, OtherSettings: p.jobSettings().ChangedSince(p.Cluster, job)})
}
