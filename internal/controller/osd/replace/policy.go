package replace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file requests the OSD removals and migrations that follow from the CephCluster spec, and
// withdraws them when their cause is gone. swapped.go does the same for replacements.
//
// It only writes annotations, as a user would. Controller validates each request and makes
// every safety check.

// reasonInherited is the reason of a condition whose setting is ignored because it was made before Castellan managed the cluster.
const reasonInherited = "ConfirmationInherited"

// autoRemoveAfter is how long an OSD must be down and out before it is removed automatically.
const autoRemoveAfter = time.Hour

// Policy makes and withdraws automatic requests.
type Policy struct {
	access.Reader
}

// PolicyOptions returns the controller's options for kit.Register.
func PolicyOptions() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd-policy", Gate: access.IfBootstrapped, When: access.When(), Report: kit.Report{None: true},
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: kube.Changed(), Map: view.ToClusters},
			{Object: &appsv1.Deployment{}, When: kube.SpecChanged(), Map: deviceset.OnlyMembers(toAll)},
			{Object: &appsv1.Deployment{}, When: readinessChanged(), Map: kube.OnlyApp(spec.App, toSwappingClusters)},
			{Object: &corev1.ConfigMap{}, When: swappedChanged(), Map: kube.OnlyApp(spec.App, toAll)},
			deviceset.Watch(toAll),
		},
	}
}

// PolicyOSD is what the policies know about an OSD that has a Deployment.
type PolicyOSD struct {
	// OSD is the entry in the OSD map. It provides ID, UUID, Up, In and UpFrom.
	cephosd.OSD
	Deployment *appsv1.Deployment
	// Intact is true if the OSD in the map is the one that the Deployment was made for.
	Intact    bool
	Encrypted bool
	// Failure provides Liveness, Why, Excuse, NodeReadySince and Since. Any Excuse prevents automatic removal. It is left empty
	// if the Deployment was made for another OSD than the one in the map.
	view.Failure
	// Safe is true if the OSD is dead, has been out for autoRemoveAfter, and is safe to destroy.
	Safe bool
	// Migrate is true if the OSD is unencrypted although the spec asks for encryption, and migration is confirmed. Blocker is why
	// it cannot be migrated, or "".
	Migrate bool
	Blocker string
	// Shrink is the value of names.RemoveAnnotation that a lowered count of its device set calls for, or "".
	Shrink string
	Swap   Swap
}

// PolicyState holds the inputs of one reconcile.
type PolicyState struct {
	Now time.Time
	// OSDs are sorted by id.
	OSDs []PolicyOSD
	// Clean is true if all PGs are active+clean. It is only read while migrations are pending.
	Clean bool
	// Hold is why no OSD is removed or migrated automatically now, or "".
	Hold string
}

// New implements kit.Controller.
func (*Policy) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

func migrationConfirmed(cl *cephv1.CephCluster) bool {
	return cl.Spec.Storage.Migration.Confirmation == cephv1.MigrationConfirmation
}

// anyPolicyOn reports whether the spec asks for automatic migrations or removals.
func anyPolicyOn(cl *cephv1.CephCluster) bool {
	return migrationConfirmed(cl) || cl.Spec.RemoveOSDsIfOutAndSafeToRemove
}

// autoRemovalEnabled reports whether failed OSDs are removed automatically. The setting purges OSDs here and did not in Rook, so
// an inherited value is ignored: the operator must have seen the field unset once.
func autoRemovalEnabled(cl *cephv1.CephCluster) bool {
	return cl.Spec.RemoveOSDsIfOutAndSafeToRemove && cl.Status.SeenUnset.RemoveOSDsIfOutAndSafeToRemove
}

// Observe implements kit.Controller. It queries Ceph only if a policy is on or has left annotations.
func (c *Policy) Observe(ctx context.Context, cl *cephv1.CephCluster) (PolicyState, error) {
	observed := PolicyState{Now: kit.Now(ctx)}
	inventory, err := deviceset.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return PolicyState{}, err
	}
	shrink := inventory.Requests(cl)
	deployments, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return observed, err
	}

	// Most clusters have no policy on, and their reconciles end here, after reads of the cache alone.
	concernsPolicy := func(deployment appsv1.Deployment) bool {
		annotations := deployment.Annotations
		shrinking := shrink[deployment.Name] != "" || spec.Shrinking(&deployment)
		autoRequested := annotations[names.RemoveAnnotation] == spec.AutoRemove || annotations[names.MigrateAnnotation] == spec.AutoMigrate
		annotated := annotations[names.OSDOutSinceAnnotation] != "" || autoRequested
		return shrinking || anyPolicyOn(cl) || annotated || concernsSwaps(cl, &deployment)
	}
	swapReported, err := c.anySwapReported(ctx, cl.Namespace)
	if err != nil {
		return PolicyState{}, err
	}
	if !swapReported && !slices.ContainsFunc(deployments.Items, concernsPolicy) {
		return observed, nil
	}

	snapshot, err := view.Read(ctx, c.Reader, cl)
	if err != nil {
		return PolicyState{}, err
	}
	if snapshot.Unreachable != "" {
		return PolicyState{}, fmt.Errorf("reading the OSD map: %s", snapshot.Unreachable)
	}

	ctx, cancel := context.WithTimeout(ctx, view.CephTimeout)
	defer cancel()
	observed.Hold, err = c.readHold(ctx, cl)
	if err != nil {
		return PolicyState{}, err
	}

	osdsUnfinished := cl.Status.Components[names.ComponentOSD].State != cephv1.ComponentReady
	for _, id := range slices.Sorted(maps.Keys(snapshot.Deployments)) {
		osd, err := readPolicyOSD(ctx, cl, snapshot, id)
		if err != nil {
			return PolicyState{}, err
		}

		// Whoever has swapped the disk wants a replacement, or has pulled the wrong disk. A purge would leave the new
		// disk unused, and end the condition that tells the user what to do.
		if osd.Swap.Found != nil && osd.availableToPolicy() {
			osd.Excuse = cmp.Or(osd.Excuse, &cephv1.Problem{Message: "its disk was swapped"})
		}

		// While the osd controller is not ready, the OSD may be down because of an untried pod template: a recreated Deployment gets
		// that template even if the update is blocked and has annotated no Deployment yet.
		if osdsUnfinished && osd.availableToPolicy() {
			osd.Excuse = cmp.Or(osd.Excuse, &cephv1.Problem{Message: "status.components.osd is not Ready"})
		}

		// An update has restarted this OSD and is not complete. Any OSD may be down only because of that update's template, so all
		// automatic removals and migrations wait.
		if osd.availableToPolicy() && rollout.Stopped(osd.Deployment) {
			observed.Hold = cmp.Or(observed.Hold, "the update of "+ceph.OSDName(id)+" and the others is not complete "+
				"(see status.components.osd; if no update is left, remove its annotation "+names.RolloutStoppedAnnotation+")")
		}

		osd.Shrink = shrink[osd.Deployment.Name]

		// A failed query only leaves Safe false. Returning the error would also delay the withdrawal of other requests.
		since, outRecorded := osd.OutSince(osd.Deployment, osd.UpFrom)
		outLongEnough := outRecorded && observed.Now.Sub(since) >= autoRemoveAfter
		if outLongEnough && osd.availableToPolicy() && osd.failedOnReadyNode() && osd.Liveness == plan.Dead {
			safety, err := cephosd.New(snapshot.Cluster.Ceph).Safety(ctx, id)
			osd.Safe = err == nil && safety.Safe
		}
		observed.OSDs = append(observed.OSDs, osd)
	}
	doubtSwaps(observed.OSDs, snapshot)

	if slices.ContainsFunc(observed.OSDs, func(osd PolicyOSD) bool { return osd.Migrate }) {
		stat, err := pg.New(snapshot.Cluster.Ceph).Stat(ctx)
		observed.Clean = err == nil && stat.AllClean()
	}
	return observed, nil
}

// readHold returns why the rollout of the OSDs suspends migrations and the removal of failed OSDs, or "".
func (c *Policy) readHold(ctx context.Context, cl *cephv1.CephCluster) (string, error) {
	// The failure record is read live, because the Deployment that showed the failure may have been deleted since.
	failure, err := kube.Lookup[corev1.ConfigMap](ctx, c.Live, client.ObjectKey{Namespace: cl.Namespace, Name: spec.FailedTemplateMap})
	if err != nil {
		return "", err
	}
	if failure != nil {
		return "the OSDs' new pod template has failed (see status.components.osd)", nil
	}

	if rollout.Paused(cl) {
		return "updates are paused by the annotation " + names.PauseRolloutAnnotation, nil
	}
	return "", nil
}

// readPolicyOSD returns what the policies need to know about OSD id.
func readPolicyOSD(ctx context.Context, cl *cephv1.CephCluster, snapshot *view.View, id int) (PolicyOSD, error) {
	osd := PolicyOSD{Deployment: snapshot.Deployments[id], Swap: Swap{Runs: snapshot.AnyRuns([]int{id})}}
	osd.OSD, _ = snapshot.OSDMap.Find(id)
	osd.ID = id

	// If the Deployment was made for another OSD than the one in the map, no policy applies.
	record, known := snapshot.AnyRecord(id, osd.Deployment, osd.UUID, false)
	workload := snapshot.OSDs[id].Workload
	if workload.Scanned() && workload.Record.UUID != osd.UUID {
		return osd, nil
	}

	osd.Encrypted = record.Encrypted
	onUnadoptedPVC := osd.Deployment.Labels[names.PVCLabel] != "" && !record.OnPVC()
	osd.Intact = known && !onUnadoptedPVC

	osd.Migrate = osd.Intact && migrationConfirmed(cl) && snapshot.NeedsEncryption(cl, record)
	if osd.Migrate {
		osd.Blocker = snapshot.MigrationBlocker(record)
	}

	// The disk that may have left the node is the metadata device if the swap or the request concerns that.
	osd.Swap = readSwap(cl, snapshot, osd)
	disk := record.Data
	_, metadataRequested := osd.Deployment.Annotations[names.ReplaceMetadataDeviceAnnotation]
	metadataSwapped := osd.Swap.Found != nil && osd.Swap.Found.Metadata
	if part := record.MetadataPart(); part != nil && (metadataRequested || metadataSwapped) {
		disk = *part
	}

	var err error
	osd.Failure, err = snapshot.Failure(ctx, cl, id, record.Node, disk)
	return osd, err
}

// failedOnReadyNode reports whether the OSD is down and out although its node could run it. The disks of a node
// that is merely away are sound, and purging would discard their keys.
func (o PolicyOSD) failedOnReadyNode() bool {
	return o.downAndOut() && o.Liveness != plan.MayWork && o.NodeReadySince != nil && o.Excuse == nil
}

// downAndOut reports whether the OSD that the Deployment was made for is down and out.
func (o PolicyOSD) downAndOut() bool { return o.Intact && !bool(o.Up) && !bool(o.In) }

// skippedByUser reports whether the user, and not a replacement, has set the do-not-reconcile label.
func (o PolicyOSD) skippedByUser() bool {
	return kube.Skipped(o.Deployment) && !spec.Replacing(o.Deployment.Annotations)
}

// availableToPolicy reports whether the OSD is neither part of an operation nor paused or stopped by the user.
func (o PolicyOSD) availableToPolicy() bool {
	return !view.Involved(o.Deployment) && !kube.Skipped(o.Deployment) && ptr.Deref(o.Deployment.Spec.Replicas, 1) > 0
}

// annotate returns the action that sets an annotation, or removes it if value is nil.
func (o PolicyOSD) annotate(what, annotation string, value *string) kit.Action {
	return Patch(o.Deployment, o.ID, what, func(d *appsv1.Deployment) {
		if value == nil {
			delete(d.Annotations, annotation)
		} else {
			metav1.SetMetaDataAnnotation(&d.ObjectMeta, annotation, *value)
		}
	})
}

// shouldWithdraw reports whether the OSD has the automatic request op with the given value, and that request is to be withdrawn.
func (o PolicyOSD) shouldWithdraw(op spec.Operation, value string, wanted bool) bool {
	return o.Deployment.Annotations[op.Annotation()] == value && o.requestLapses(wanted)
}

// requestLapses reports whether an automatic request is to be withdrawn. That is so if it is no longer wanted, or if the user
// has requested another operation, unless it is too late to cancel.
func (o PolicyOSD) requestLapses(wanted bool) bool {
	annotations := o.Deployment.Annotations

	cancellable := o.Intact || !spec.Replacing(annotations)
	superseded := len(spec.Requests(annotations)) > 1
	unneeded := !wanted || superseded
	return cancellable && unneeded
}

// nextChange returns the next change of the OSD's annotations other than a migration request, or nil. hold is why automatic
// removals are suspended, or "".
func (o PolicyOSD) nextChange(cl *cephv1.CephCluster, now time.Time, hold string) kit.Action {
	deployment := o.Deployment
	autoRemovable := autoRemovalEnabled(cl) && o.failedOnReadyNode()
	_, outRecorded := o.OutSince(deployment, o.UpFrom)
	shrinkUnrequested := o.Shrink != "" && o.Shrink != deployment.Annotations[names.RemoveAnnotation]
	otherOperation := view.Involved(deployment) && !spec.Shrinking(deployment)

	// The order matters. A withdrawal comes before any request, so that a request whose cause is gone never stands.
	switch {
	case o.skippedByUser():
		return nil
	case o.shouldWithdraw(spec.Remove, spec.AutoRemove, autoRemovable && o.Liveness == plan.Dead):
		return o.annotate("withdrawing its removal", names.RemoveAnnotation, nil)
	case o.shouldWithdraw(spec.Migrate, spec.AutoMigrate, o.Migrate):
		return o.annotate("withdrawing its migration", names.MigrateAnnotation, nil)
	case spec.Shrinking(deployment) && o.shouldWithdraw(spec.Remove, deployment.Annotations[names.RemoveAnnotation], o.Shrink != ""):
		return o.annotate("withdrawing its removal", names.RemoveAnnotation, nil)

	// The count of the OSD's device set has been lowered.
	case shrinkUnrequested && o.Intact && !otherOperation:
		return o.annotate("requesting its removal", names.RemoveAnnotation, &o.Shrink)

	// The remaining cases remove a failed OSD: they record since when it is out, and request the removal after autoRemoveAfter.
	// Anything that rules out the removal in between clears that time, so the wait starts again.
	case autoRemovable && deployment.Annotations[names.RemoveAnnotation] == spec.AutoRemove:
		return nil // the recorded time stays, because it shows that the OSD is dead
	case !autoRemovable || !o.availableToPolicy() || hold != "":
		if deployment.Annotations[names.OSDOutSinceAnnotation] != "" {
			return o.annotate("clearing the time since which it is out", names.OSDOutSinceAnnotation, nil)
		}
	case !outRecorded:
		outSince := fmt.Sprintf("%s %d", now.UTC().Format(time.RFC3339), o.UpFrom)
		return o.annotate("recording that it is down and out", names.OSDOutSinceAnnotation, &outSince)
	case o.Safe:
		return o.annotate("requesting its removal", names.RemoveAnnotation, new(spec.AutoRemove))
	}

	return nil
}

// Plan implements kit.Controller.
func (*Policy) Plan(cl *cephv1.CephCluster, observed PolicyState) kit.Plan {
	result := planMigration(cl, observed)
	result.Conditions = append(result.Conditions, removalCondition(cl, observed), swappedCondition(cl, observed))

	var changes kit.Each
	for _, osd := range observed.OSDs {
		action := osd.nextSwapChange(cl)
		if action == nil {
			action = osd.nextChange(cl, observed.Now, observed.Hold)
		}
		if action != nil {
			changes = append(changes, action)
		}
	}

	// If there are other changes, the request of a migration is dropped, and made in the next reconcile.
	if len(changes) > 0 {
		result.Do = []kit.Action{changes}
	}

	// No event marks the end of autoRemoveAfter, and Ceph is not watched, so the controller polls.
	swapped := slices.ContainsFunc(observed.OSDs, func(o PolicyOSD) bool { return o.Swap.Found != nil })
	if result.Next == 0 && (anyPolicyOn(cl) || swapped) {
		result.Next = time.Minute
	}
	return result
}

// removalCondition reports why OSDs that are down and out are not removed.
func removalCondition(cl *cephv1.CephCluster, observed PolicyState) kit.Condition {
	if !cl.Spec.RemoveOSDsIfOutAndSafeToRemove {
		return kit.Reporting(names.ConditionOSDAutoRemoval)
	}

	// heldBy keeps every OSD from being removed, and so is reported instead of an OSD's own excuse.
	setting := cephv1.Problem{Reason: "Enabled", Message: "OSDs that have been down and out for an hour are purged"}
	var heldBy *cephv1.Problem
	if !autoRemovalEnabled(cl) {
		setting = cephv1.Problem{
			Reason: reasonInherited,
			Message: "spec.removeOSDsIfOutAndSafeToRemove is ignored because it was set before Castellan managed the cluster, " +
				"and unlike in Rook it purges OSDs",
			Remedy: advice.Do("remove it, and set it again to allow that"),
		}
		heldBy = &setting
	} else if observed.Hold != "" {
		heldBy = &cephv1.Problem{Message: observed.Hold}
	}

	var kept []cephv1.Problem
	for _, osd := range observed.OSDs {
		cause := cmp.Or(heldBy, osd.Excuse)
		if !osd.downAndOut() || !osd.availableToPolicy() || cause == nil {
			continue
		}

		name := ceph.OSDName(osd.ID)
		problem := cephv1.Problem{Reason: "RemovalSuspended", Severity: cephv1.Warning, Subject: name, Message: name + " is not removed"}
		if cause == &setting {
			problem.Reason = reasonInherited
		}
		kept = append(kept, problem.Because(cause))
	}

	if len(kept) > 0 {
		return kit.Reporting(names.ConditionOSDAutoRemoval, kept...)
	}
	return kit.Condition{Type: names.ConditionOSDAutoRemoval, Status: metav1.ConditionTrue, Reason: setting.Reason, Message: setting.String()}
}

// planMigration requests the next migration, lowest id first, and reports the overall progress. It also maintains
// status.seenUnset, for both the migration and the automatic removal.
func planMigration(cl *cephv1.CephCluster, observed PolicyState) kit.Plan {
	var ready []PolicyOSD
	var busy, blocked []string
	pending := 0
	encrypted := 0
	for _, osd := range observed.OSDs {
		name := ceph.OSDName(osd.ID)
		annotations := osd.Deployment.Annotations
		if osd.Migrate || annotations[names.MigrateAnnotation] == spec.AutoMigrate {
			pending++
		}
		if osd.Encrypted {
			encrypted++
		}

		switch {
		case view.Involved(osd.Deployment):
			busy = append(busy, name)
		case !osd.Migrate:
			continue // it needs no migration
		case osd.Blocker != "":
			blocked = append(blocked, name+": "+osd.Blocker)
		case !osd.availableToPolicy() || !bool(osd.Up) || !bool(osd.In):
			blocked = append(blocked, name+": it is down, out or labelled "+names.DoNotReconcileLabel)
		default:
			ready = append(ready, osd)
		}
	}

	var result kit.Plan
	condition := kit.Condition{
		Type:    names.ConditionOSDMigration,
		Status:  metav1.ConditionTrue,
		Reason:  "InProgress",
		Message: fmt.Sprintf("OSDs left to encrypt: %d; ", pending),
	}

	// A migration is requested only in the last case: when no OSD is in any operation, no update holds it, and all PGs are
	// clean.
	switch {
	case !migrationConfirmed(cl):
		condition = kit.Condition{Type: condition.Type}
	case !cl.Status.SeenUnset.Migration:
		inherited := cephv1.Problem{
			Reason: reasonInherited, Severity: cephv1.Warning,
			Message: condition.Message + "spec.storage.migration.confirmation is ignored because it was set before Castellan managed the cluster",
			Remedy:  advice.Do("remove it, and set it again to recreate them"),
		}
		condition.Reason = inherited.Reason
		condition.Message = inherited.String()
		if pending > 0 {
			condition = kit.Reporting(condition.Type, inherited)
		}
	case pending == 0 && encrypted < len(observed.OSDs):
		// "Complete" would pass for "all is encrypted", although the spec may just have missed these OSDs.
		condition = kit.Reporting(condition.Type, cephv1.Problem{
			Reason:  "NotSelected",
			Message: fmt.Sprintf("only %d of %d OSDs are known to be encrypted, and the spec selects no other", encrypted, len(observed.OSDs)),
			Remedy: advice.Do("set encrypted in their device sets, or encryptedDevice for OSDs on hosts").
				Then("if they are to stay unencrypted, remove spec.storage.migration.confirmation"),
		})
	case pending == 0:
		condition.Reason = "Complete"
		condition.Message = fmt.Sprintf("all %d OSDs are encrypted", encrypted)
	case len(busy) > 0:
		condition.Message += "waiting for " + kit.Few(busy) + " (see status.storage.replacements)"
	case len(ready) == 0:
		condition = kit.Reporting(condition.Type, cephv1.Problem{Reason: "NotMigratable", Message: condition.Message + kit.FewOf(blocked, "; ")})
	case observed.Hold != "":
		condition.Message += "waiting, because " + observed.Hold
	case !observed.Clean:
		condition.Message += "waiting for all PGs to be active+clean"
		result.Next = 10 * time.Second
	default:
		condition.Message += ceph.OSDName(ready[0].ID) + " is next"
		result.Do = []kit.Action{ready[0].annotate("requesting its migration", names.MigrateAnnotation, new(spec.AutoMigrate))}
	}
	result.Conditions = []kit.Condition{condition}

	next := cl.DeepCopy()
	if storage := next.Status.CephStorage; storage != nil {
		storage.OSD.MigrationStatus.Pending = pending
	}

	// A setting that has been seen unset was not inherited from Rook, so it counts when the user sets it later.
	if !migrationConfirmed(cl) {
		next.Status.SeenUnset.Migration = true
	}
	if !cl.Spec.RemoveOSDsIfOutAndSafeToRemove {
		next.Status.SeenUnset.RemoveOSDsIfOutAndSafeToRemove = true
	}

	if !reflect.DeepEqual(next.Status, cl.Status) {
		result.Status = next
	}
	return result
}

// Teardown implements kit.Controller.
func (*Policy) Teardown(*cephv1.CephCluster, PolicyState) kit.Plan { return kit.Plan{} }
