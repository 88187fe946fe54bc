package replace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	runner "github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file builds the change that each row of steps.go makes. A function that takes a builder and returns nothing edits the
// Deployment or the saved state, and its row wraps it in patch or save. A function that returns a kit.Action is a whole effect.

// Effect converts a step into a plan with one effect and its events. A failure to build the effect
// is returned in the plan's Err.
func Effect(cl *cephv1.CephCluster, observed observe.Observed, next plan.Action) kit.Plan {
	step, ok := steps()[next.Kind]
	if !ok {
		return kit.Plan{Err: fmt.Errorf("osd.%d: the step %s is not known", observed.State.ID, next.Kind)}
	}

	// The effect edits a copy of the saved state, so that the observed state stays as it was read.
	b := &builder{State: observed.State, cl: cl, observed: observed, action: next, event: step.event, message: next.String()}
	if b.Saved != nil {
		b.toSave = *b.Saved
		if b.toSave.Attempt != nil {
			b.toSave.Attempt = new(*b.toSave.Attempt)
		}
	}

	checks := b.guard()
	action := step.effect(b)
	if b.err != nil {
		return kit.Plan{Err: b.err}
	}

	// The guard is the inner wrapper, so that it runs after the second plan and directly before the change.
	if guard.Guarded(next.Kind) {
		action = kit.Confirmed{Check: checks, Then: action}
	}
	if step.staleProtection == byReplanning {
		action = kit.IfStillPlanned(action)
	}

	// A step that stops a running OSD claims the disruption budget first, so that no other daemon stops at the same time.
	result := kit.Plan{Do: []kit.Action{action}, Events: b.events(b.event, b.message)}
	if next.Kind == plan.Stop || next.Kind == plan.StopWorkingOSD {
		result.Apply = observed.BudgetClaim
	}

	for _, message := range b.warnings {
		result.Events = append(result.Events, b.events(warning("OSDReplaceWarning"), message)...)
	}
	return result
}

// effect builds the one change that a step makes.
type effect func(*builder) kit.Action

// builder builds the effect of one step.
type builder struct {
	// State is what was observed. Its fields, such as b.ID and b.Saved, are only read.
	plan.State
	cl       *cephv1.CephCluster
	observed observe.Observed
	// action is the planned step.
	action plan.Action

	// An effect may modify the following fields.

	// toSave starts as a copy of b.Saved. The effects that save returns write it to the Deployment.
	toSave plan.SavedState
	// patched is the copy of the Deployment that is being edited. It is set only inside patch.
	patched *appsv1.Deployment
	// event and message make the step's event. Each of the warnings becomes a further event.
	event    event
	message  string
	warnings []string
	// err is why the effect could not be built.
	err error
}

// guard returns the guard of the step. Call it before the effect, which edits b.toSave.
func (b *builder) guard() guard.Guard {
	deployment := b.observed.Deployment
	saved := b.toSave
	checks := guard.Guard{
		For: b.action.Kind, Operation: saved.Operation, ID: b.ID, UUID: saved.UUID, NewUUID: cmp.Or(saved.Replaced, b.UUID),
		Namespace: deployment.Namespace, Name: deployment.Name, UID: deployment.UID, Encrypted: saved.NeedsCloseJob(), Set: saved.Set, Node: saved.Node,
	}
	if job := b.observed.Jobs.Prepare; job != nil {
		checks.Job = job.UID
	}
	return checks
}

// events returns e twice: once on the CephCluster, and once on the OSD's Deployment.
func (b *builder) events(e event, message string) []kit.Event {
	if e.reason == "" {
		return nil
	}
	onCluster := kit.Event{Warning: e.warning, Reason: b.Operation.EventReason(e.reason), Message: fmt.Sprintf("osd.%d: %s", b.ID, message)}
	onDeployment := onCluster
	onDeployment.Object = b.observed.Deployment
	return []kit.Event{onCluster, onDeployment}
}

// patch returns the effect that lets edit change b.patched, and updates the Deployment to that.
func patch(edit func(*builder)) effect {
	return func(b *builder) kit.Action {
		what := b.action.Message
		if b.action.Kind == plan.Refuse {
			what = "refusing the request"
		}
		return Patch(b.observed.Deployment, b.ID, what, func(d *appsv1.Deployment) {
			b.patched = d
			edit(b)
		})
	}
}

// save returns the effect that applies edit, and then stores b.toSave on the Deployment.
func save(edit func(*builder)) effect {
	return patch(func(b *builder) {
		edit(b)
		b.saveIn(names.ReplacementStateAnnotation)
	})
}

func (b *builder) annotate(annotation, value string) {
	metav1.SetMetaDataAnnotation(&b.patched.ObjectMeta, annotation, value)
}

// saveIn stores b.toSave in an annotation, with the fields that a later release has added to the observed state.
func (b *builder) saveIn(annotation string) {
	stored := b.observed.Deployment.Annotations
	b.annotate(annotation, string(record.Encode([]byte(cmp.Or(stored[names.ReplacementStateAnnotation], stored[names.ReplacedAnnotation])), b.toSave)))
}

func (b *builder) removeAnnotations(annotations ...string) {
	for _, a := range annotations {
		delete(b.patched.Annotations, a)
	}
}

// unset returns the edit that removes an annotation.
func unset(annotation string) func(*builder) {
	return func(b *builder) { b.removeAnnotations(annotation) }
}

func scaleDown(b *builder) { b.patched.Spec.Replicas = new(int32(0)) }

// stop scales the OSD down, and saves since when it has been dead. That cannot be observed once its pod is gone.
func stop(b *builder) {
	scaleDown(b)
	b.toSave.Dead = b.observed.DeadSince
}

// stopWorkingOSD stops the OSD and restarts the time limit of the consent, so that the user has the whole time for the swap.
func stopWorkingOSD(b *builder) {
	stop(b)
	recordConsent(b)
}

// restart scales the OSD up again. It forgets that the OSD was dead, so that the OSD gets its full time to start, and drops the
// claim on any new disk.
func restart(b *builder) {
	b.patched.Spec.Replicas = new(b.toSave.Before.Replicas)
	b.toSave.Dead = nil
	b.toSave.Attempt = nil
}

// recordConsent starts the time limit of the consent to one copy fewer, or clears it if the request has no such consent.
func recordConsent(b *builder) {
	b.toSave.Consented = nil
	if b.HasOwnConsent() {
		b.toSave.Consented = new(b.observed.Now.UTC())
	}
}

// dropConsent removes the consent to one copy fewer from the request, and leaves the request itself. It clears the time limit in
// the same write, because the user may give the consent again at once.
func dropConsent(b *builder) {
	for _, annotation := range []string{names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation} {
		if request, consented := strings.CutSuffix(b.patched.Annotations[annotation], string(spec.OneCopyFewer)); consented {
			b.annotate(annotation, request)
		}
	}

	if b.Saved != nil {
		b.toSave.Consented = nil
		b.saveIn(names.ReplacementStateAnnotation)
	}
}

// endInPlace clears what only a replacement in place needs. The remaining steps are those of any other replacement.
func endInPlace(b *builder) {
	b.toSave.InPlace = false
	b.toSave.Dead = nil
	b.toSave.Consented = nil
	b.toSave.LastBoot = b.observed.UpFrom

	// A claimed disk is prepared only after the destroy. An OSD that works again or was purged by hand has no use for it.
	if !b.Destroyed {
		b.toSave.Attempt = nil
	}
}

// setInProgress sets the annotation and the label that keep other controllers away from the Deployment.
func setInProgress(b *builder) {
	b.annotate(names.ReplaceInProgressAnnotation, "true")
	metav1.SetMetaDataLabel(&b.patched.ObjectMeta, names.DoNotReconcileLabel, "true")
}

// clearInProgress returns the Deployment to the osd controller, and removes the saved state.
func clearInProgress(b *builder) {
	clearRefusal(b)
	b.removeAnnotations(names.ReplaceInProgressAnnotation, names.ReadyForSwapAnnotation, names.ReplacementStateAnnotation)
	delete(b.patched.Labels, names.DoNotReconcileLabel)
}

// refuse stores the refusal on the Deployment.
func refuse(b *builder) {
	if b.Refusal.Reason == spec.AwaitingRoom {
		b.event = event{} // Overview reports the wait
	}

	// The time and the uuid are those of the first refusal. They keep a request that becomes valid much later, or for a
	// new OSD with the same id, from being accepted.
	b.annotate(names.ReplaceRefusedAnnotation, plan.RefusalText(b.Refusal))
	if b.RefusedText == "" {
		record, _ := reports.OnDeployment(b.observed.Deployment)
		b.annotate(names.ReplaceRefusedUUIDAnnotation, cmp.Or(b.Initial.UUID, record.UUID))
	}

	// A partial consent renews the request, and its own time counts from this refusal.
	if b.RefusedText == "" || b.Consent == plan.PartialConsent {
		b.annotate(names.ReplaceRefusedSinceAnnotation, b.observed.Now.UTC().Format(time.RFC3339))
	}
}

func clearRefusal(b *builder) {
	b.removeAnnotations(names.ReplaceRefusedAnnotation, names.ReplaceRefusedSinceAnnotation, names.ReplaceRefusedUUIDAnnotation)
}

// forgetRequest removes what is left of a refused request that the user has withdrawn.
func forgetRequest(b *builder) {
	clearRefusal(b)
	b.removeAnnotations(names.ReplaceWithAnnotation, names.ReplaceSeenDownAnnotation)
}

// accept stores the initial saved state, and takes the Deployment over from the osd controller.
func accept(b *builder) {
	setInProgress(b)
	clearRefusal(b)
	b.removeAnnotations(names.ReplacedAnnotation)
	b.annotate(names.ReplacementStateAnnotation, b.Initial.Encode())

	// Only an accepted replacement can be abandoned, so this confirmation was given for an earlier one.
	b.removeAnnotations(names.ReplaceAbandonAnnotation)

	// The event describes a swap, unless the request is for a rebuild on the same disk, a removal or a migration.
	b.message = "the disk " + b.Initial.DescribeDisk() + " is going to be replaced" + siblingsSuffix(b.Initial.Set, b.ID)
	if b.Initial.OnSameDisk(b.patched.Annotations) {
		b.message = "the OSD is going to be erased and rebuilt on its disk " + b.Initial.DescribeDisk()
	}
	if b.Operation != spec.Replace {
		b.message = b.action.Message + " for the disk " + b.Initial.DescribeDisk()
	}
	if forecast := b.Initial.Forecast; forecast != nil {
		b.message += fmt.Sprintf("; %d MiB will move, and the remaining OSDs will be about %d%% full", forecast.BytesToMove>>20, forecast.UsedPercentAfter)
	}
}

func drainStart(b *builder) {
	b.toSave.Drain = &plan.Drain{Since: b.observed.Now, PGs: b.PGs, Bytes: b.Bytes}

	// An OSD that was out at first has come back in. A cancellation has to restore that newer state.
	if b.In && !b.toSave.Before.In {
		b.toSave.Before.In = true
		b.toSave.Before.Reweight = b.Weight
	}
}

// recordNoRoom runs twice when a drain is taken back. While the OSD is still out, it saves the reason. Once the OSD is in again,
// it clears Since to show that.
func recordNoRoom(b *builder) {
	b.toSave.Drain = new(*b.toSave.Drain) // The observed state shares the pointer.
	if !b.In {
		b.toSave.Drain.NoRoom = b.NoRoom
		b.toSave.Drain.OSDsUp = b.OSDsUp
		return
	}

	b.toSave.Drain.Since = time.Time{}
	b.event = event{} // the end of the drain has been reported
}

// release returns the OSD to service, with the replicas that it had before. It is the last step of a cancellation.
func release(b *builder) {
	clearInProgress(b)
	b.patched.Spec.Replicas = new(b.toSave.Before.Replicas)

	// The user has not cancelled: the device may work, cannot be drained, and lacks consent. The request stays, and is validated again.
	if b.Requested {
		b.event = warning("OSDReplaceSuspended")
		b.message = "the disk may work, and is not given up without consent: the OSD returns to service, and its request is checked again"

		// The request starts over as a refused one. Otherwise it would pass for a new request for an OSD that is already down.
		b.annotate(names.ReplaceRefusedAnnotation, spec.InsufficientCapacity+": "+b.message)
		b.annotate(names.ReplaceRefusedUUIDAnnotation, b.toSave.UUID)
		b.annotate(names.ReplaceRefusedSinceAnnotation, b.observed.Now.UTC().Format(time.RFC3339))
		return
	}

	b.removeAnnotations(b.Operation.Annotation(), names.OSDOutSinceAnnotation, names.ReplaceSeenDownAnnotation)
	if b.Operation == spec.Replace {
		b.removeAnnotations(names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation) // The disk was named for this request only.
	}
	b.message = "the " + b.Operation.Noun() + " is cancelled and the OSD is restored to its previous state"
}

func readyForSwap(b *builder) {
	setInProgress(b)
	b.annotate(names.ReadyForSwapAnnotation, "true")
}

// claimDisk claims the matched disk, or the last attempt's if the node no longer reports one.
func claimDisk(b *builder) {
	last := ptr.Deref(b.toSave.Attempt, plan.Attempt{})
	disk := ptr.Deref(b.Match, wire.Match{
		Device: last.Device, Serial: last.Serial, Size: last.Size, MetadataDevice: last.MetadataDevice, MetadataSerial: last.MetadataSerial,
	})

	b.toSave.Attempt = &plan.Attempt{
		Number: last.Number + 1, Device: disk.Device, Serial: disk.Serial, Size: disk.Size, Set: b.Shares(),
		MetadataDevice: disk.MetadataDevice, MetadataSerial: disk.MetadataSerial,
	}
	b.warnings = disk.Warnings
}

// prepareFailure saves why the last attempt has failed, and what it has left behind.
func prepareFailure(b *builder) {
	attempt := cmp.Or(b.toSave.Attempt, &plan.Attempt{Number: 1})
	attempt.Failed = plan.Truncate(b.FailureText(), plan.MaxSavedText)
	attempt.Final = b.FailureIsFinal
	b.toSave.Attempt = attempt

	// What the report says is saved too, because the report can be overwritten.
	if report := b.observed.Replaced; report != nil {
		// A volume removed by ceph-volume's rollback was recreated with a new uuid.
		b.toSave.Record.DB = withRecreatedLV(b.toSave.Record.DB, report.DB)
		b.toSave.Record.WAL = withRecreatedLV(b.toSave.Record.WAL, report.WAL)
		if observe.LeftIncomplete(report, b.UUID) {
			attempt.Incomplete = b.UUID
		}
		if observe.ClaimedID(report, b.UUID) {
			attempt.Claimed = b.UUID
		}
	}
}

func idLost(b *builder) {
	b.toSave.SlotLost = true
	b.message += fmt.Sprintf("; its CRUSH weight was %g and its class %q", b.toSave.Before.CrushWeight, b.toSave.Before.Class)
}

// handover returns the Deployment to the osd controller, which rebuilds it for the new OSD. The saved state moves to
// names.ReplacedAnnotation, where it stays until the new OSD is up and in.
func handover(b *builder) {
	clearInProgress(b)

	// Every request was made for the old OSD, and must not apply to the new one.
	b.removeAnnotations(names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.RemoveAnnotation,
		names.MigrateAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation, names.ReplaceSeenDownAnnotation)

	b.toSave.Replaced = b.UUID
	b.saveIn(names.ReplacedAnnotation)

	// The osd controller rebuilds a Deployment whose recorded uuid differs from the OSD's, so the
	// old record must be present.
	b.annotate(names.OSDRecordAnnotation, wire.Encode(b.toSave.Record))

	if report := b.observed.Replaced; report != nil && report.Reason == wire.SiblingChanged {
		b.warnings = []string{b.VolumesText}
	}
}

// recordWeight begins the trial of the new OSD's present CRUSH weight.
func recordWeight(b *builder) {
	last := ptr.Deref(b.toSave.Trial, plan.WeightTrial{})
	b.toSave.Trial = &plan.WeightTrial{Weight: b.UntriedWeight, Since: b.observed.Now.UTC(), Lowered: b.UntriedWeight < last.Weight}
	b.saveIn(names.ReplacedAnnotation)
}

// complete removes the last trace of the replacement. Its event says whether the OSD is on a new disk or on its own.
func complete(b *builder) {
	b.removeAnnotations(names.ReplacedAnnotation)

	disk := "new"
	attempt := b.toSave.Attempt
	old := b.toSave.Record.Data
	onOwnDisk := attempt != nil && attempt.Serial == old.Serial && attempt.Device == b.toSave.OwnDisk() && attempt.Size == old.Size
	if onOwnDisk {
		disk = "own"
	}

	b.message = fmt.Sprintf("up and in on its %s disk (uuid %s instead of %s)", disk, b.toSave.Replaced, b.toSave.UUID)
}

// command returns the effect that sends a command for the OSD.
func command(of func(id int) ceph.Change) effect {
	return func(b *builder) kit.Action { return change(of(b.ID)) }
}

func markOut(b *builder) kit.Action {
	b.message = fmt.Sprintf("marked out; %d PGs are to be moved to other OSDs", b.PGs)
	return change(cephosd.Out(b.ID))
}

func restoreOverrideWeight(b *builder) kit.Action {
	return b.described("restoring the override weight of osd.%d", cephosd.Reweight(b.ID, b.toSave.Before.Reweight))
}

func (b *builder) crushWeight(weight float64) Command {
	return change(crush.Reweight(ceph.OSDName(b.ID), weight))
}

func change(c ceph.Change) Command { return Command{Change: c} }

// described returns the command for c, with another description. format takes the OSD's id.
func (b *builder) described(format string, c ceph.Change) Command {
	c.What = fmt.Sprintf(format, b.ID)
	return change(c)
}

// destroy omits the force flag, so that the mgr repeats its own safety check.
func destroy(b *builder) kit.Action {
	b.message = "destroyed in Ceph; its id, weight and CRUSH location are kept"
	cmd := change(cephosd.Destroy(b.ID))
	if b.Operation == spec.Replace { // a migration keeps the disk
		cmd.Retires = ceph.OSDName(b.ID)
	}
	return cmd
}

func forceDestroy(b *builder) kit.Action {
	b.message = "destroyed in Ceph, which has all data without it; its id, weight and CRUSH location are kept"
	if b.LosesData() {
		b.event = warning("OSDReplaceDestroyedUnsafely")
		b.message = "destroyed in Ceph, since it is dead and the loss of data was accepted: " + b.DataWhy
	}

	cmd := b.described("destroying osd.%d although Ceph does not report it safe", cephosd.DestroyUnchecked(b.ID))
	cmd.Retires = ceph.OSDName(b.ID)
	return cmd
}

func reclaim(b *builder) kit.Action {
	return b.commandForEmptyOSD("destroying the never started osd.%d", cephosd.Destroy(b.ID), cephosd.DestroyUnchecked(b.ID))
}

func purgeDrained(b *builder) kit.Action {
	return Command{Change: cephosd.Purge(b.ID), Retires: ceph.OSDName(b.ID)}
}

func purgeDestroyed(b *builder) kit.Action {
	if b.Operation != spec.Remove {
		b.message = "purged from Ceph, as " + names.ReplaceAbandonAnnotation + " confirms"
	}
	cmd := b.commandForEmptyOSD("purging osd.%d", cephosd.Purge(b.ID), cephosd.PurgeUnchecked(b.ID))
	cmd.Retires = ceph.OSDName(b.ID)
	return cmd
}

// commandForEmptyOSD returns the command that destroys or purges an OSD without data. It uses checked, for which Ceph repeats its safety
// check, if Ceph reports the OSD safe, and otherwise unchecked. The guard of the step must check that the OSD is empty.
func (b *builder) commandForEmptyOSD(format string, checked, unchecked ceph.Change) Command {
	if b.Safety == plan.Safe {
		return b.described(format, checked)
	}
	cmd := b.described(format, unchecked)
	cmd.ProvenEmpty = true
	return cmd
}

// startJob returns the effect that creates the Job which build returns.
func startJob(build func(*cephv1.CephCluster, jobs.Inputs, plan.State) (*batchv1.Job, error)) effect {
	return func(b *builder) kit.Action {
		var start kit.Create
		start.Object, b.err = build(b.cl, b.observed.JobInputs, b.State)
		return start
	}
}

func createPVC(b *builder) kit.Action {
	b.message = "the new OSD gets PVC " + b.observed.NewPVC.Name
	return kit.Create{Object: b.observed.NewPVC}
}

// deleteOldPVC first deletes the pods that have ended, such as an evicted one. Kubernetes keeps a PVC for as long as any
// such pod refers to it, and nothing else would delete them while their Deployment exists.
func deleteOldPVC(b *builder) kit.Action {
	deletion := deviceset.Delete(b.observed.OldPVC)
	if len(b.observed.EndedPods) == 0 {
		return deletion
	}

	var steps []kit.Action
	for _, pod := range b.observed.EndedPods {
		steps = append(steps, kit.Delete{Object: &corev1.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}})
	}
	return kit.Sequence{What: deletion.String(), Steps: append(steps, deletion)}
}

// deleteJob deletes a Job. An unfinished Job is deleted only if its resourceVersion is unchanged, because
// it may have started to write since it was observed.
func deleteJob(job *batchv1.Job) kit.Action {
	ref := runner.Ref(job)
	_, _, ended := kube.JobEnd(job)
	if !ended {
		ref.ResourceVersion = job.ResourceVersion
	}
	return kit.Delete{Object: ref}
}

func deleteDeployment(b *builder) kit.Action {
	return kit.Delete{Object: b.observed.Deployment, IgnoreSkipLabel: true} // this controller set the label
}

func deletePurged(b *builder) kit.Action {
	if b.Abandon == plan.ConfirmedAbandon {
		b.event = warning("OSDReplaceAbandoned")
	}
	return deleteDeployment(b)
}

// withRecreatedLV returns part with the uuid of its recreated volume.
func withRecreatedLV(part *wire.Part, recreated *wire.LV) *wire.Part {
	if part == nil || recreated == nil || recreated.UUID == "" || part.VG != recreated.VG || part.LV != recreated.Name {
		return part
	}

	updated := *part
	updated.LVUUID = recreated.UUID
	return &updated
}

// siblingsSuffix returns a message suffix that lists the OSD's siblings.
func siblingsSuffix(set *plan.Set, id int) string {
	siblings := slices.DeleteFunc(set.IDsOr(id), func(member int) bool { return member == id })
	if len(siblings) == 0 {
		return ""
	}
	return ", together with " + strings.Join(spec.OSDNames(siblings), ", ")
}
