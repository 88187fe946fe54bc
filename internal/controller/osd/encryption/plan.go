package encryption

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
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
	reasonNoBackup    = "KeyNotBackedUp"
	reasonExpiring    = "CredentialExpiring"
	reasonTesting     = "TestingKMSChange"
)

// reasonRestored is the reason of names.ConditionEncryptionKeysOwned. That condition is False while keys in the KMS may belong to
// another cluster, and absent otherwise. It blocks nothing.
const reasonRestored = "RestoredFromBackup"

// bySeverity orders the problems of a reconcile.
var bySeverity = []string{
	reasonRejected, reasonNotFound, reasonChanged, reasonUnavailable, reasonSecret, reasonRefused, reasonRotation, reasonCheck, reasonExpiring,
	reasonNoBackup, reasonTesting,
}

// keyRecovery returns the remedy for running OSDs that could not start again. restore says how to get their keys back,
// and comes first because it keeps all data. The alternative needs additional OSDs, because the data must be moved off the
// affected OSDs while they still run.
func keyRecovery(restore advice.Text) advice.Remedy {
	return advice.Do("do not restart these OSDs or their nodes").Then("%s, or add as many OSDs and then replace these while they run", restore)
}

var lostKeyRemedy = keyRecovery("restore the keys from a backup that is older than their loss")

// remedies holds the remedy for each reason that has one.
var remedies = map[string]advice.Remedy{
	reasonUnavailable: advice.Do("running OSDs stay up, but none of these can start until the KMS and its credential work"),
	reasonNotFound:    lostKeyRemedy,
	reasonChanged: advice.Do("do not overwrite it: it is accepted if it opens the volumes of its running OSD").
		Then("to accept it untested, remove the annotation %s from its Secret", names.KeyFingerprintAnnotation),
	reasonRejected: keyRecovery("save the stored key and put in the one from a newer backup").Guide("guides/osd-encryption.md"),
	reasonRefused: advice.Do("the previous settings stay in use; revert the change, or copy the keys and let the operator and the OSDs read them").
		Guide("guides/osd-encryption.md"),
	reasonNoBackup: advice.Do("set spec.backup so that the condition BackupCurrent is true").
		Then("if another tool backs up the keys' Secrets every day, annotate the CephCluster with %s=true", names.OwnKeyBackupsAnnotation),
	reasonExpiring: advice.Do("renew it, or put a new one in its Secret; no encrypted OSD can start without it"),
}

// problem is what the status reports, once for all keys that have it.
type problem struct{ reason, message string }

// planner plans at most one step per key, and collects the problems of all keys.
type planner struct {
	// Observed adds the fields Now, Keys, Jobs and others. Its Cluster is the input for pod specs, while cluster is the resource.
	Observed
	cluster *cephv1.CephCluster
	// schedule is nil if rotation is off.
	schedule cron.Schedule
	// rotating is true if a rotation is under way, so that no other may start.
	rotating bool
	// checks counts the running check Jobs.
	checks int
	// problems holds the PVCs that have each problem.
	problems map[problem][]string
	// ownRemedies holds the remedies of those problems whose cause has been diagnosed.
	ownRemedies map[problem]advice.Remedy
}

// Teardown implements kit.Controller. It keeps credentials current and deletes discarded keys.
// Deleting the CephCluster does not by itself discard any.
func (c *Controller) Teardown(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	return c.Plan(cl, observed)
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	return kit.Join(planPVCKeys(cl, observed), observed.Hosts.plan())
}

func planPVCKeys(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if observed.Recreate != nil {
		return kit.Plan{Do: []kit.Action{observed.Recreate}}
	}
	if len(observed.Keys) == 0 && observed.Probe == nil {
		return kit.Plan{Conditions: ownershipConditions(cl, nil)}
	}

	plan := kit.Plan{Next: probePeriod, Conditions: ownershipConditions(cl, observed.Keys)}
	keyPlanner := planner{Observed: observed, cluster: cl, problems: map[problem][]string{}, ownRemedies: map[problem]advice.Remedy{}}

	// An invalid spec is not terminal: existing keys are still checked, and a missing Secret may appear.
	var invalidSchedule string
	keyPlanner.schedule, invalidSchedule = parseSchedule(cl, observed.Now)
	if invalid := cmp.Or(observed.Invalid, invalidSchedule); invalid != "" {
		plan.Await(&kit.Wait{Reason: kit.ReasonInvalidSpec, Message: invalid, Severity: cephv1.Blocked, For: probePeriod})
	}
	if observed.Probe != nil && observed.Probe.Reason == reasonUnavailable {
		plan.Await(&kit.Wait{Reason: reasonUnavailable, Message: observed.Probe.Message, Severity: cephv1.Blocked, For: probePeriod})
	}

	// The steps are independent, so that the failure of one key's step does not hold up the other keys.
	var steps kit.Each
	for i := range observed.CronJobs {
		if observed.CronJobs[i].DeletionTimestamp == nil {
			steps = append(steps, removeCronJob(&observed.CronJobs[i]))
		}
		plan.Await(&kit.Wait{
			Reason:  kit.ReasonTerminating,
			Message: "Rook's CronJob " + observed.CronJobs[i].Name + " is being deleted with its pods",
			For:     5 * time.Second,
		})
	}

	steps = append(steps, keyPlanner.deleteUnneededJobs()...)
	steps = append(steps, keyPlanner.keySteps()...)
	if len(steps) > 0 {
		plan.Do = []kit.Action{steps}
	}

	// This comes last, because keySteps collects the problems.
	for _, found := range slices.SortedFunc(maps.Keys(keyPlanner.problems), mostSevereFirst) {
		wait := found.wait(keyPlanner.problems[found]...)
		wait.Remedy = keyPlanner.ownRemedies[found].And(wait.Remedy)
		plan.Await(wait)
	}
	return plan
}

// deleteUnneededJobs returns the deletions of the Jobs that no key waits for.
func (p *planner) deleteUnneededJobs() []kit.Action {
	needed := sets.New[string]()
	for _, key := range p.Keys {
		needed.Insert(key.rotationJobName(), key.testJobName(), key.checkJobName(p.Now))
	}

	var steps []kit.Action
	for i, job := range p.Jobs {
		if !needed.Has(job.Name) {
			steps = append(steps, kit.Delete{Object: jobs.Ref(&p.Jobs[i])})
		}
	}
	return steps
}

// keySteps returns the next step of each key that has one, and reports the problems of all keys.
func (p *planner) keySteps() []kit.Action {
	p.checks = p.runningChecks()
	p.rotating = p.rotationUnderWay()

	// The oldest key is first in line for a rotation.
	oldestFirst := slices.SortedStableFunc(slices.Values(p.Keys), func(a, b *key) int { return a.since().Compare(b.since()) })

	var steps []kit.Action
	for _, key := range oldestFirst {
		// A key whose Secret has the skip label is planned for too, so that its problems are reported.
		step := p.nextStep(key)
		skipped := key.Secret != nil && kube.Skipped(key.Secret)
		if step != nil && !skipped {
			steps = append(steps, step)
		}
	}
	return steps
}

func mostSevereFirst(a, b problem) int {
	return cmp.Or(slices.Index(bySeverity, a.reason)-slices.Index(bySeverity, b.reason), strings.Compare(a.message, b.message))
}

func (pr problem) wait(pvcs ...string) *kit.Wait {
	slices.Sort(pvcs)
	wait := &kit.Wait{
		Reason:   pr.reason,
		Message:  "the key of PVC " + kit.Few(pvcs) + ": " + pr.message,
		Severity: cephv1.Blocked,
		Remedy:   remedies[pr.reason],
		For:      probePeriod,
	}
	if pr.reason == reasonTesting {
		wait.Severity = cephv1.Waiting
	}
	return wait
}

// report records that a key has a problem.
func (p *planner) report(key *key, reason, message string) {
	p.problems[problem{reason, message}] = append(p.problems[problem{reason, message}], key.PVC)
}

// removeCronJob deletes a CronJob of Rook. It remains until its pods, which change keys, are gone.
func removeCronJob(cronJob *batchv1.CronJob) kit.Action {
	ref := &batchv1.CronJob{Namespace: cronJob.Namespace, Name: cronJob.Name, UID: cronJob.UID}
	return kit.Delete{Object: ref, Propagation: metav1.DeletePropagationForeground}
}

// ownershipConditions returns names.ConditionEncryptionKeysOwned.
func ownershipConditions(cl *cephv1.CephCluster, keys []*key) []kit.Condition {
	var pvcs []string
	for _, key := range keys {
		if key.Record != nil && key.mayBeShared() {
			pvcs = append(pvcs, key.PVC)
		}
	}

	if len(pvcs) == 0 {
		return []kit.Condition{{Type: names.ConditionEncryptionKeysOwned}}
	}

	return []kit.Condition{kit.Reporting(names.ConditionEncryptionKeysOwned, cephv1.Problem{
		Reason: reasonRestored, Severity: cephv1.Warning,
		Message: "the keys of PVC " + kit.Few(pvcs) + " are not rotated, because this cluster may be a clone of one that uses them",
		Remedy: advice.Do("if that is gone for good, take the keys over").
			Kubectl(cl.Namespace, "annotate secrets -l %s %s-", osdkey.PVCLabel, names.KeyOwnerAnnotation),
	})}
}
