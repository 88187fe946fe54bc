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

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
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

// change returns an action that runs op and saves the record, with the Secret's desired metadata.
func (p *planner) change(k *key, r osdkey.Record, what string, op operation) change {
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: p.cluster.Namespace, Name: osdkey.SecretName(k.PVC)}, Type: "kubernetes.io/rook"}
	if k.Secret != nil {
		s = k.Secret.DeepCopy()
	}
	s.Labels = labels.Merge(s.Labels, labels.Set{
		names.OwnedLabel: "true", osdkey.PVCLabel: names.LabelValue(k.PVC), names.KMSLabel: r.KMS.Provider(), names.KeyStateLabel: k.state(),
	})
	delete(s.Labels, names.OSDIDLabel)
	if k.OSD != nil {
		s.Labels[names.OSDIDLabel] = k.OSD.Labels[names.OSDIDLabel]
	}
	if k.Claim != nil && k.Claim.ResourceVersion != s.Annotations[names.DiscardPVCVersionAnnotation] {
		delete(s.Annotations, names.DiscardKeyAnnotation)
		delete(s.Annotations, names.DiscardPVCVersionAnnotation)
	}
	delete(s.Data, osdkey.ProposedField)
	if k.Proposed != nil {
		s.Data[osdkey.ProposedField] = k.Proposed
	}
	if s.UID != "" && s.Annotations[names.KeyOwnerAnnotation] == "" {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, names.KeyOwnerAnnotation, string(s.UID))
	}
	s.OwnerReferences = nil
	if !access.Stopping(p.cluster) && s.DeletionTimestamp == nil && !slices.Contains(s.Finalizers, names.DisasterProtectionFinalizer) {
		s.Finalizers = append(s.Finalizers, names.DisasterProtectionFinalizer)
	}
	return change{what: what, pvc: k.PVC, secret: s, record: r, op: op}
}

// nextStep reports a key's problems and returns its next step, or nil.
func (p *planner) nextStep(k *key) kit.Action {
	if k.Record == nil {
		return p.track(k)
	}
	p.reportProblems(k)
	testStep, testPassed := p.testProposedKMS(k)
	if step := p.updateRecord(k, testPassed); step != nil {
		return step
	}
	labelled := p.change(k, *k.Record, "labelling", nil)
	if step := eraseIfDiscarded(k, labelled); step != nil {
		return step
	}
	metadataCurrent := reflect.DeepEqual(labelled.secret.ObjectMeta, k.Secret.ObjectMeta)
	proposalSaved := bytes.Equal(k.Proposed, k.Secret.Data[osdkey.ProposedField])
	if !metadataCurrent || !proposalSaved {
		return labelled
	}
	if osdkey.Discarded(k.Secret) || access.Stopping(p.cluster) {
		return nil // no Job starts and no key changes any more
	}
	if testStep != nil {
		return testStep
	}
	return p.maintainKey(k)
}

// updateRecord returns the step that corrects where the record says the key is, or its fingerprint, or nil.
// testPassed is true unless new KMS settings still wait for their test Job.
func (p *planner) updateRecord(k *key, testPassed bool) kit.Action {
	r := *k.Record
	renamed := r.Current.ID == "" && r.Current.Name != k.PVC
	readableWithNewSettings := k.Moved != nil && k.Moved.Reason == ""
	switch {
	case k.hasRookPod() && renamed:
		r.Current.Name = k.PVC // after a rollback, Rook has read and rotated the key there
		return p.change(k, r, "returning to Rook's name for", storeCurrent)
	case k.readable() && k.unverified() && r.Next == nil:
		return p.change(k, r, "recording", storeCurrent)
	case readableWithNewSettings && testPassed:
		return p.change(k, k.movedTo(p.Desired), "updating the KMS settings of", move)
	case p.nothingToMove(k):
		return p.change(k, k.movedTo(p.Desired), "updating the KMS settings of", nil)
	}
	return nil
}

// eraseIfDiscarded returns the step that deletes the Secret of a discarded key that nothing uses, or nil.
// A key in a KMS is left there.
func eraseIfDiscarded(k *key, labelled change) kit.Action {
	if !osdkey.Discarded(k.Secret) || k.inUse() {
		return nil
	}
	r := k.Record
	if r.KMS.Provider() != kms.Secrets {
		message := fmt.Sprintf("left the keys of PVC %s in %s, the last one as %s; delete them there unless a clone of this cluster, or its original, uses them",
			k.PVC, r.KMS, cmp.Or(r.Current.ID, r.Current.Name))
		return kit.WithEvent{Event: kit.Event{Reason: "KeyRetained", Message: message}, Then: erase(labelled)}
	}
	if k.Stored.Reason == reasonChanged {
		return nil // it is not the key that was discarded
	}
	event := kit.Event{Reason: "KeyDeleted", Message: "deleted the key of PVC " + k.PVC + " from " + r.KMS.String()}
	return kit.WithEvent{Event: event, Then: erase(labelled)}
}

// maintainKey returns the step that generates, checks or rotates a key whose Secret is up to date, or nil.
func (p *planner) maintainKey(k *key) kit.Action {
	r := *k.Record
	notGenerated := r.New && k.Stored.Reason == reasonNotFound
	switch {
	case notGenerated && k.inUse() && p.followsSpec(k):
		return p.change(k, r, "generating", storeCurrent)
	case p.rookRotates(k):
		return nil // Rook's CronJob may still change the key
	case k.Outdated:
		return p.change(k, r, "trying the successor of", advance)
	}
	if step := p.checkVolumes(k); step != nil {
		return step
	}
	if !k.readable() {
		return nil // a rotation needs the current key
	}
	return p.rotate(k)
}

// rookRotates reports whether a CronJob of Rook may still change the key. One whose pod is on a dead
// node remains indefinitely, so it must not hold up other keys.
func (p *planner) rookRotates(k *key) bool {
	return k.OSD != nil && slices.ContainsFunc(p.CronJobs, func(c batchv1.CronJob) bool { return c.Name == spec.RotationApp+"-"+k.OSD.Labels[names.OSDIDLabel] })
}

// followsSpec reports whether the key is stored as spec.security.kms says.
func (p *planner) followsSpec(k *key) bool { return p.Invalid == "" && k.Record.KMS.Equal(p.Desired) }

// nothingToMove reports whether the settings in the spec apply although they do not return the key:
// it is not generated yet, or only the credential differs and the previous one does no better.
func (p *planner) nothingToMove(k *key) bool {
	if k.Moved == nil || k.readable() {
		return false
	}
	onlyCredentialDiffers := k.Moved.Reason != reasonUnavailable && maps.Equal(k.Record.KMS.Details, p.Desired.Details)
	return k.Record.New || onlyCredentialDiffers
}

// track creates the record of a new key, or of one of Rook's.
func (p *planner) track(k *key) kit.Action {
	data := cmp.Or(k.Secret, &corev1.Secret{}).Data
	r := osdkey.Record{KMS: p.Desired, Current: kms.Ref{Name: k.PVC}, New: k.needsKey(), Since: p.Now.UTC()}
	if k.OSD != nil && !k.hasRookPod() {
		r.Rotated = r.Since // its record was lost, so a rotation may have just ended
	}
	keyInSecret := string(data[osdkey.KeyField])
	provider := p.Desired.Provider()
	if provider == kms.KMIP && len(keyInSecret) != encodedKeySize {
		r.Current.ID = keyInSecret // with KMIP, the field holds the key's ID
		keyInSecret = ""
	} else if provider != kms.Secrets && k.hasRookPod() && spec.FetchesKey(k.OSD) {
		keyInSecret = "" // it dates from before the KMS, where Rook may have rotated the key since
	}
	switch {
	case data[osdkey.RecordField] != nil:
		p.report(k, reasonSecret, "the field "+osdkey.RecordField+" of its Secret is invalid; restore it from a backup")
		return nil
	case p.rookRotates(k):
		return nil // Rook's CronJob may still change the key
	case keyInSecret != "":
		r.KMS = kms.Config{} // whatever the spec says, the key is here
	case p.Invalid != "":
		return nil // the key's place is unknown
	case provider == kms.Secrets && k.Secret == nil && !r.New:
		// Backup tools do not restore a Secret that exists, so no empty one is created.
		p.report(k, reasonNotFound, "its Secret does not exist, and spec.security.kms is not set")
		return nil
	}
	if r.New && access.Stopping(p.cluster) {
		return nil
	}
	tracking := p.change(k, r, "tracking", nil)
	hasOwner := k.Secret != nil && k.Secret.Annotations[names.KeyOwnerAnnotation] != ""
	if !r.New && !hasOwner && !k.inherited(p.cluster) {
		metav1.SetMetaDataAnnotation(&tracking.secret.ObjectMeta, names.KeyOwnerAnnotation, osdkey.UnknownOwner)
	}
	return tracking
}

// reportProblems reports what keeps an OSD from its key, now or soon.
func (p *planner) reportProblems(k *key) {
	discarded := osdkey.Discarded(k.Secret)
	if !k.inUse() && !discarded {
		return
	}
	mayBeAbsent := k.Record.New || discarded
	absentAsExpected := mayBeAbsent && k.Stored.Reason == reasonNotFound
	if k.rejected() {
		p.report(k, reasonRejected, "it did not open the volumes at the latest check")
	} else if !k.readable() && !absentAsExpected {
		p.report(k, k.Stored.Reason, k.Stored.Message)
	}
	if k.Moved != nil && k.Moved.Reason != "" && !p.nothingToMove(k) {
		p.report(k, reasonRefused, "spec.security.kms or its credential has changed, and cannot be used: "+k.Moved.Message)
	}
	if v := k.Stored.Validity; v.EndsSoon(p.Now) {
		p.report(k, reasonExpiring, fmt.Sprintf("the token or certificate for %s expires at %s", k.Record.KMS, v.Until.UTC().Format(time.RFC3339)))
	}
	if k.Secret.DeletionTimestamp != nil && !discarded {
		p.report(k, reasonSecret, "its Secret has been deleted and only a finalizer keeps it; back it up and recreate it")
	}
}

// testProposedKMS runs the Job for proposed settings, if there are any, until it succeeds.
func (p *planner) testProposedKMS(k *key) (step kit.Action, passed bool) {
	if k.Proposed == nil {
		return nil, true
	}
	if access.Stopping(p.cluster) {
		return nil, false
	}
	p.report(k, reasonTesting, "the new spec.security.kms applies once a Job has read it on the OSD's node, as ServiceAccount "+spec.ServiceAccount)
	if job := p.job(k.testJobName()); job != nil {
		return p.awaitJob(k, job, reasonRefused)
	}
	return kit.Create{Object: spec.KMSTestJob(p.Cluster, k.OSD, k.testJobName(), p.jobSettings())}, false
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
func (p *planner) awaitJob(k *key, job *batchv1.Job, reason string) (step kit.Action, succeeded bool) {
	run := p.evaluateJob(job)
	stuck := run.State == jobs.Running && run.Problem != ""
	switch {
	case run.Delete != nil:
		step = kit.Delete{Object: run.Delete}
	case run.State == jobs.Failed || stuck:
		ask := "for the cause, run kubectl -n " + job.Namespace + " events --for job/" + job.Name
		p.report(k, reason, "Job "+job.Name+" has not succeeded and will be retried: "+cmp.Or(run.Problem, ask))
	}
	return step, run.State == jobs.Succeeded
}

func (p *planner) evaluateJob(job *batchv1.Job) jobs.Status {
	return jobs.Evaluate(job.Name, job, p.Pods, p.Now, jobs.Policy{Retry: retryAfter, OtherSettings: p.jobSettings().ChangedSince(p.Cluster, job)})
}
