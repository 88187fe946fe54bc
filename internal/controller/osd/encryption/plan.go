package encryption

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/jobs"
	"github.com/castellan-storage/castellan/internal/cluster/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/cluster/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Reasons of status.components.encryption.
const (
	reasonUnavailable = osdkey.ReasonKMSUnavailable
	reasonNotFound    = "KeyNotFound"
	reasonChanged     = "KeyChanged"
	reasonRejected    = "KeyRejected"
	reasonCheck       = "KeyCheckBlocked"
	reasonRefused     = "KMSChangeRefused"
	reasonSecret      = "KeySecretDamaged"
	reasonRotation    = "KeyRotationBlocked"
	reasonExpiring    = "CredentialExpiring"
	reasonTesting     = "TestingKMSChange"
)

// names.ConditionEncryptionKeysOwned is False, and blocks nothing, while keys in the KMS may belong to another cluster.
// Otherwise it is absent.
const reasonRestored = "RestoredFromBackup"

// bySeverity orders the problems of a reconcile.
var bySeverity = []string{
	reasonRejected, reasonNotFound, reasonChanged, reasonUnavailable, reasonSecret, reasonRefused, reasonRotation, reasonCheck, reasonExpiring, reasonTesting,
}

var hints = map[string]string{
	reasonUnavailable: "running OSDs stay up, but none of these can start until the KMS and its credential work",
	reasonNotFound:    "do not restart these OSDs before the keys are restored",
	reasonChanged: "do not overwrite it: it is accepted if it opens the volumes of its running OSD; to accept it untested, " +
		"remove the annotation " + names.KeyFingerprintAnnotation + " from its Secret",
	reasonRejected: "do not restart these OSDs or their nodes; save the stored key and put in the one from a newer backup, " +
		"or replace the OSDs while they run; see docs/guides/osd-encryption.md",
	reasonRefused: "the previous settings stay in use; revert the change, or copy the keys and let the operator and the OSDs read them; " +
		"see docs/guides/osd-encryption.md",
	reasonExpiring: "renew it, or put a new one in its Secret; no encrypted OSD can start without it",
}

// retryAfter is how long a failed Job is kept.
const retryAfter = 5 * time.Minute

const rotationInterval = osdkey.RotationInterval

type problem struct{ reason, message string }

// planner takes at most one step per key.
type planner struct {
	Observed
	cluster *cephv1.CephCluster
	// schedule is nil if rotation is off. busy means that a rotation is under way.
	schedule cron.Schedule
	busy     bool
	// checks counts the running check Jobs.
	checks int
	// problems holds the PVCs that have each problem.
	problems map[problem][]string
}

// Teardown implements kit.Controller. It keeps credentials current and deletes discarded keys.
// Deleting the CephCluster does not by itself discard any.
func (c *Controller) Teardown(cl *cephv1.CephCluster, o Observed) kit.Plan { return c.Plan(cl, o) }

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, o Observed) kit.Plan {
	if o.Recreate != nil {
		return kit.Plan{Do: []kit.Action{o.Recreate}}
	}
	if len(o.Keys) == 0 && o.Probe == nil {
		return kit.Plan{Conditions: ownership(cl, nil)}
	}
	plan := kit.Plan{Next: probePeriod, Conditions: ownership(cl, o.Keys)}
	p := planner{Observed: o, cluster: cl, problems: map[problem][]string{}}
	// An invalid spec is not terminal: existing keys are still checked, and a missing Secret may appear.
	if invalid := cmp.Or(o.Invalid, p.parseSchedule()); invalid != "" {
		plan.Await(&kit.Wait{Reason: kit.ReasonInvalidSpec, Message: invalid, Blocked: true, For: probePeriod})
	}
	if o.Probe != nil && o.Probe.Reason == reasonUnavailable {
		plan.Await(&kit.Wait{Reason: reasonUnavailable, Message: o.Probe.Message, Blocked: true, For: probePeriod})
	}
	var steps kit.Each
	for i := range o.CronJobs {
		if o.CronJobs[i].DeletionTimestamp == nil {
			steps = append(steps, removeCronJob(&o.CronJobs[i]))
		}
		plan.Await(&kit.Wait{
			Reason:  kit.ReasonTerminating,
			Message: "Rook's CronJob " + o.CronJobs[i].Name + " is being deleted with its pods",
			For:     5 * time.Second,
		})
	}
	needed := sets.New[string]()
	for _, k := range o.Keys {
		needed.Insert(k.jobName(), k.testJobName(), k.checkJobName(o.Now))
	}
	for i, job := range o.Jobs {
		if !needed.Has(job.Name) {
			steps = append(steps, kit.Delete{Object: jobs.Ref(&o.Jobs[i])})
		}
	}
	p.checks = p.runningChecks()
	// The oldest key is first in line for a rotation.
	for _, k := range slices.SortedStableFunc(slices.Values(o.Keys), func(a, b *key) int { return a.since().Compare(b.since()) }) {
		if step := p.next(k); step != nil && (k.Secret == nil || !kube.Skipped(k.Secret)) {
			steps = append(steps, step)
		}
	}
	if len(steps) > 0 {
		plan.Do = []kit.Action{steps}
	}
	for _, pr := range slices.SortedFunc(maps.Keys(p.problems), func(a, b problem) int {
		return cmp.Or(slices.Index(bySeverity, a.reason)-slices.Index(bySeverity, b.reason), strings.Compare(a.message, b.message))
	}) {
		plan.Await(pr.wait(p.problems[pr]...))
	}
	return plan
}

func (pr problem) wait(pvcs ...string) *kit.Wait {
	slices.Sort(pvcs)
	return &kit.Wait{
		Reason:  pr.reason,
		Message: "the key of PVC " + kit.Few(pvcs) + ": " + pr.message,
		Hint:    hints[pr.reason],
		Blocked: pr.reason != reasonTesting,
		For:     probePeriod,
	}
}

func (p *planner) report(k *key, reason, message string) {
	p.problems[problem{reason, message}] = append(p.problems[problem{reason, message}], k.PVC)
}

// removeCronJob deletes a CronJob of Rook. It remains until its pods, which change keys, are gone.
func removeCronJob(c *batchv1.CronJob) kit.Action {
	ref := &batchv1.CronJob{ObjectMeta: metav1.ObjectMeta{Namespace: c.Namespace, Name: c.Name, UID: c.UID}}
	return kit.Delete{Object: ref, Propagation: metav1.DeletePropagationForeground}
}

// parseSchedule returns what is wrong with the schedule, or "". Keys rotate one at a time, but a
// stuck rotation does not hold up the others.
func (p *planner) parseSchedule() string {
	rotation := p.cluster.Spec.Security.KeyRotation
	if !rotation.Enabled {
		return ""
	}
	schedule, err := cron.ParseStandard("TZ=UTC " + rotation.EffectiveSchedule())
	if err != nil || schedule.Next(p.Now).IsZero() {
		return fmt.Sprintf("spec.security.keyRotation.schedule: %q is not a cron schedule that ever occurs, such as \"@weekly\" or \"0 3 * * 0\"", rotation.Schedule)
	}
	p.schedule = schedule
	p.busy = slices.ContainsFunc(p.Keys, func(k *key) bool {
		return k.Record != nil && k.Record.Next != nil && p.Now.Sub(k.since()) < spec.RotationDeadline
	})
	return ""
}

func (k *key) since() time.Time { return cmp.Or(k.Record, &osdkey.Record{}).Since }

func (k *key) inUse() bool { return k.Claim != nil || k.OSD != nil }

func (k *key) unverified() bool { return k.Secret.Annotations[names.KeyFingerprintAnnotation] == "" }

// shared reports whether the key is in a KMS and its Secret is not the original. The original cluster
// may then still depend on the key.
func (k *key) shared() bool {
	owner := k.Secret.Annotations[names.KeyOwnerAnnotation]
	return k.Record.KMS.Provider() != kms.Secrets && owner != "" && owner != string(k.Secret.UID)
}

const sharedMessage = "its Secret was restored or recreated, so another cluster may use the same key"

// ownership returns names.ConditionEncryptionKeysOwned.
func ownership(cl *cephv1.CephCluster, keys []*key) []kit.Condition {
	var pvcs []string
	for _, k := range keys {
		if k.Record != nil && k.shared() {
			pvcs = append(pvcs, k.PVC)
		}
	}
	if len(pvcs) == 0 {
		return []kit.Condition{{Type: names.ConditionEncryptionKeysOwned}}
	}
	return []kit.Condition{{Type: names.ConditionEncryptionKeysOwned, Status: metav1.ConditionFalse, Reason: reasonRestored, Message: fmt.Sprintf(
		"the keys of PVC %s are not rotated, because this cluster may be a clone of one that uses them; "+
			"if that is gone for good, run `kubectl -n %s annotate secrets -l %s %s-`", kit.Few(pvcs), cl.Namespace, osdkey.PVCLabel, names.KeyOwnerAnnotation)}}
}

// inherited reports whether Rook ran the key's OSD for this very CephCluster. A restored CephCluster has
// another UID. The Deployment is not adopted before its key is tracked.
func (k *key) inherited(cl *cephv1.CephCluster) bool {
	return k.rookPod() && slices.ContainsFunc(k.OSD.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == cl.UID })
}

// jobName returns the name of the Job that the key's rotation needs now, or "".
func (k *key) jobName() string {
	if k.Record == nil || k.OSD == nil || k.Record.NextFingerprint == "" || k.Record.NextInstalled {
		return ""
	}
	return spec.RotationJobName(k.OSD, k.Record.NextFingerprint)
}

// testJobName returns the name of the Job that tests Proposed, or "".
func (k *key) testJobName() string {
	if k.Proposed == nil {
		return ""
	}
	return spec.RotationJobName(k.OSD, "test-"+wire.Fingerprint(string(k.Proposed)))
}

// rookPod reports whether the OSD has Rook's pod template, which knows only the current key and its
// original place.
func (k *key) rookPod() bool { return k.OSD != nil && len(spec.Mappings(k.OSD)) == 0 }

const rookPodMessage = "the OSD still runs Rook's pod; remove the annotation " + names.AdoptedAnnotation + " from its Deployment to have it restarted"

// hasPod reports whether the OSD has a pod that tries both keys.
func (k *key) hasPod() bool {
	d := k.OSD
	return d != nil && !k.rookPod() && !kube.Skipped(d) && d.Status.ObservedGeneration >= d.Generation && d.Status.UpdatedReplicas > 0
}

func (k *key) running() bool { return k.hasPod() && k.OSD.Status.ReadyReplicas > 0 }

func (k *key) state() string {
	switch {
	case k.Record == nil || (k.Record.New && k.inUse()):
		return osdkey.Pending
	case !k.inUse():
		return osdkey.Orphaned
	case k.rejected():
		return reasonRejected
	case k.Stored.Reason != "":
		return k.Stored.Reason
	case k.Record.Next != nil:
		return osdkey.Rotating
	}
	return osdkey.Ready
}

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

// next reports a key's problems and returns its next step, or nil.
func (p *planner) next(k *key) kit.Action {
	if k.Record == nil {
		return p.track(k)
	}
	r := *k.Record
	readable := k.Stored.Reason == ""
	p.check(k)
	labelled := p.change(k, r, "labelling", nil)
	test, passed := p.test(k)
	switch discarded := osdkey.Discarded(k.Secret); {
	case k.rookPod() && r.Current.ID == "" && r.Current.Name != k.PVC:
		r.Current.Name = k.PVC // after a rollback, Rook has read and rotated the key there
		return p.change(k, r, "returning to Rook's name for", storeCurrent)
	case readable && k.unverified() && r.Next == nil:
		return p.change(k, r, "recording", storeCurrent)
	case k.Moved != nil && k.Moved.Reason == "" && passed:
		return p.change(k, k.movedTo(p.Desired), "updating the KMS settings of", move)
	case p.nothingToMove(k):
		return p.change(k, k.movedTo(p.Desired), "updating the KMS settings of", nil)
	case discarded && !k.inUse() && r.KMS.Provider() != kms.Secrets:
		message := fmt.Sprintf("left the keys of PVC %s in %s, the last one as %s; delete them there unless a clone of this cluster, or its original, uses them",
			k.PVC, r.KMS, cmp.Or(r.Current.ID, r.Current.Name))
		return kit.WithEvent{Event: kit.Event{Reason: "KeyRetained", Message: message}, Then: erase(labelled)}
	case discarded && !k.inUse() && k.Stored.Reason != reasonChanged:
		event := kit.Event{Reason: "KeyDeleted", Message: "deleted the key of PVC " + k.PVC + " from " + r.KMS.String()}
		return kit.WithEvent{Event: event, Then: erase(labelled)}
	case !reflect.DeepEqual(labelled.secret.ObjectMeta, k.Secret.ObjectMeta) || !bytes.Equal(k.Proposed, k.Secret.Data[osdkey.ProposedField]):
		return labelled
	case discarded || access.Stopping(p.cluster):
	case test != nil:
		return test
	case r.New && k.inUse() && k.Stored.Reason == reasonNotFound && p.followsSpec(k):
		return p.change(k, r, "generating", storeCurrent)
	case p.rookRotates(k):
	case k.Outdated:
		return p.change(k, r, "trying the successor of", advance)
	default:
		if step := p.checkVolumes(k); step != nil || !readable {
			return step
		}
		return p.rotate(k)
	}
	return nil
}

// rookRotates reports whether a CronJob of Rook may still change the key. One whose pod is on a dead
// node remains indefinitely, so it must not hold up other keys.
func (p *planner) rookRotates(k *key) bool {
	return k.OSD != nil && slices.ContainsFunc(p.CronJobs, func(c batchv1.CronJob) bool { return c.Name == spec.RotationApp+"-"+k.OSD.Labels[names.OSDIDLabel] })
}

// needsKey reports whether no volume can depend on an earlier key. An adopted volume may hold an OSD
// although none is recorded.
func (k *key) needsKey() bool {
	osd, ok := deviceset.RecordOf(k.Claim)
	return ok && k.Secret == nil && k.OSD == nil && osd.UUID == "" && (osd.Template != "" || k.Claim.Spec.VolumeName == "")
}

func (p *planner) followsSpec(k *key) bool { return p.Invalid == "" && k.Record.KMS.Equal(p.Desired) }

// nothingToMove reports whether the settings in the spec apply although they do not return the key:
// it is not generated yet, or only the credential differs and the previous one does no better.
func (p *planner) nothingToMove(k *key) bool {
	return k.Moved != nil && k.Stored.Reason != "" &&
		(k.Record.New || (k.Moved.Reason != reasonUnavailable && maps.Equal(k.Record.KMS.Details, p.Desired.Details)))
}

// track creates the record of a new key, or of one of Rook's.
func (p *planner) track(k *key) kit.Action {
	data := cmp.Or(k.Secret, &corev1.Secret{}).Data
	r := osdkey.Record{KMS: p.Desired, Current: kms.Ref{Name: k.PVC}, New: k.needsKey(), Since: p.Now.UTC()}
	if k.OSD != nil && !k.rookPod() {
		r.Rotated = r.Since // its record was lost, so a rotation may have just ended
	}
	held := string(data[osdkey.KeyField])
	provider := p.Desired.Provider()
	if provider == kms.KMIP && len(held) != encodedKeySize {
		r.Current.ID = held
		held = ""
	} else if provider != kms.Secrets && k.rookPod() && spec.FetchesKey(k.OSD) {
		held = "" // it dates from before the KMS, where Rook may have rotated the key since
	}
	switch {
	case data[osdkey.RecordField] != nil:
		p.report(k, reasonSecret, "the field "+osdkey.RecordField+" of its Secret is invalid; restore it from a backup")
		return nil
	case p.rookRotates(k):
		return nil
	case held != "":
		r.KMS = kms.Config{} // whatever the spec says, the key is here
	case p.Invalid != "":
		return nil
	case provider == kms.Secrets && k.Secret == nil && !r.New:
		// Backup tools do not restore a Secret that exists, so no empty one is created.
		p.report(k, reasonNotFound, "its Secret does not exist, and spec.security.kms is not set")
		return nil
	}
	if r.New && access.Stopping(p.cluster) {
		return nil
	}
	tracking := p.change(k, r, "tracking", nil)
	claimed := k.Secret != nil && k.Secret.Annotations[names.KeyOwnerAnnotation] != ""
	if !r.New && !claimed && !k.inherited(p.cluster) {
		metav1.SetMetaDataAnnotation(&tracking.secret.ObjectMeta, names.KeyOwnerAnnotation, osdkey.UnknownOwner)
	}
	return tracking
}

// check reports what keeps an OSD from its key, now or soon.
func (p *planner) check(k *key) {
	discarded := osdkey.Discarded(k.Secret)
	if !k.inUse() && !discarded {
		return
	}
	if k.rejected() {
		p.report(k, reasonRejected, "it did not open the volumes at the latest check")
	} else if s := k.Stored; s.Reason != "" && (s.Reason != reasonNotFound || (!k.Record.New && !discarded)) {
		p.report(k, s.Reason, s.Message)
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

// rotate returns the next step of a rotation; the cases are in reverse order. One that has begun is
// finished even if rotation is turned off.
func (p *planner) rotate(k *key) kit.Action {
	switch r := *k.Record; {
	case k.shared():
		if k.inUse() && (p.schedule != nil || r.Next != nil) {
			p.report(k, reasonRotation, sharedMessage+"; if none does, remove the annotation "+names.KeyOwnerAnnotation+" from the Secret")
		}
	case r.NextInstalled:
		return kit.WithEvent{Event: kit.Event{Reason: "KeyRotated", Message: "rotated the key of PVC " + k.PVC}, Then: p.change(k, r, "replacing", promote)}
	case k.OSD == nil:
	case r.NextFingerprint != "":
		return p.install(k)
	case r.Next != nil:
		return p.change(k, r, "generating the successor of", storeNext)
	case p.schedule == nil || p.schedule.Next(r.Since).After(p.Now):
	case p.Now.Sub(r.Rotated) < rotationInterval:
	case k.rejected() || k.checkJobName(p.Now) != "": // the Job needs a key that works
	case k.Secret.DeletionTimestamp != nil: // it is about to be recreated from a copy
	case k.rookPod():
		p.report(k, reasonRotation, rookPodMessage)
	case !p.busy && k.running() && p.followsSpec(k):
		p.busy = true
		return p.change(k, r, "rotating", nameNext)
	}
	return nil
}

// install runs the rotation Job until it succeeds.
func (p *planner) install(k *key) kit.Action {
	r := *k.Record
	job := p.job(k.jobName())
	if job == nil && !k.running() {
		p.report(k, reasonRotation, "its rotation continues when the OSD runs")
		return nil
	} else if job == nil {
		return kit.Create{Object: spec.RotationJob(p.Cluster, k.OSD, r.NextFingerprint, p.jobSettings())}
	}
	if step, succeeded := p.await(k, job, reasonRotation); !succeeded {
		return step
	}
	r.NextInstalled = true
	return p.change(k, r, "recording the installed successor of", nil)
}

// test runs the Job for proposed settings, if there are any, until it succeeds.
func (p *planner) test(k *key) (step kit.Action, passed bool) {
	if k.Proposed == nil || access.Stopping(p.cluster) {
		return nil, k.Proposed == nil
	}
	p.report(k, reasonTesting, "the new spec.security.kms applies once a Job has read it on the OSD's node, as ServiceAccount "+spec.ServiceAccount)
	if job := p.job(k.testJobName()); job != nil {
		return p.await(k, job, reasonRefused)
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

// await reports a Job that is stuck or has failed, and deletes it when a retry is due.
func (p *planner) await(k *key, job *batchv1.Job, reason string) (step kit.Action, succeeded bool) {
	run := p.evaluate(job)
	switch {
	case run.Delete != nil:
		step = kit.Delete{Object: run.Delete}
	case run.State == jobs.Failed, run.State == jobs.Running && run.Problem != "":
		p.report(k, reason, "Job "+job.Name+" has not succeeded and will be retried: "+cmp.Or(run.Problem, "see its events"))
	}
	return step, run.State == jobs.Succeeded
}

func (p *planner) evaluate(job *batchv1.Job) jobs.Status {
	return jobs.Evaluate(job.Name, job, p.Pods, p.Now, jobs.Policy{Retry: retryAfter, OtherSettings: p.jobSettings().ChangedSince(p.Cluster, job)})
}
