package replace

import (
	"cmp"
	"encoding/json"
	"fmt"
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
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Effect converts a step into a plan with one effect and its events. A failure to build the effect
// is returned in the plan's Err.
func Effect(cl *cephv1.CephCluster, observed observe.Observed, next plan.Action) kit.Plan {
	step, ok := steps()[next.Kind]
	if !ok {
		return kit.Plan{Err: fmt.Errorf("osd.%d: the step %s is not known", observed.State.ID, next.Kind)}
	}

	// The effect edits a copy of the saved state, so that the observed state stays as it was read.
	b := &builder{State: observed.State, cl: cl, observed: observed, action: next, event: step.event, message: next.Message}
	if b.Saved != nil {
		b.saved = *b.Saved
		if b.saved.Attempt != nil {
			b.saved.Attempt = new(*b.saved.Attempt)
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
	if step.check == replan {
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
	plan.State
	cl       *cephv1.CephCluster
	observed observe.Observed
	action   plan.Action

	// An effect may modify the following fields.
	saved    plan.SavedState
	patched  *appsv1.Deployment
	event    event
	message  string
	warnings []string
	err      error
}

func (b *builder) guard() guard.Guard {
	deployment := b.observed.Deployment
	saved := b.saved
	checks := guard.Guard{
		For: b.action.Kind, Operation: saved.Operation, ID: b.ID, UUID: saved.UUID, NewUUID: cmp.Or(saved.Replaced, b.UUID),
		Namespace: deployment.Namespace, Name: deployment.Name, UID: deployment.UID, Encrypted: saved.NeedsCloseJob(), Set: saved.Set, Node: saved.Node,
	}
	if job := b.observed.Jobs.Prepare; job != nil {
		checks.Job = job.UID
	}
	return checks
}

func (b *builder) events(e event, message string) []kit.Event {
	if e.reason == "" {
		return nil
	}
	onCluster := kit.Event{Warning: e.warning, Reason: b.Operation.EventReason(e.reason), Message: fmt.Sprintf("osd.%d: %s", b.ID, message)}
	onDeployment := onCluster
	onDeployment.Object = b.observed.Deployment
	return []kit.Event{onCluster, onDeployment}
}

// patch returns the effect that updates the Deployment to b.patched.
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

// save returns the effect that stores b.saved.
func save(edit func(*builder)) effect {
	return patch(func(b *builder) {
		edit(b)
		b.set(names.ReplacementStateAnnotation, b.saved.Encode())
	})
}

func (b *builder) set(annotation, value string) {
	metav1.SetMetaDataAnnotation(&b.patched.ObjectMeta, annotation, value)
}

func (b *builder) unset(annotations ...string) {
	for _, a := range annotations {
		delete(b.patched.Annotations, a)
	}
}

func unset(annotation string) func(*builder) { return func(b *builder) { b.unset(annotation) } }

func scaleDown(b *builder) { b.patched.Spec.Replicas = new(int32(0)) }

// stop also saves what cannot be observed without the OSD's pod: whether it was dead.
func stop(b *builder) {
	scaleDown(b)
	b.saved.Dead = b.observed.DeadSince
}

// stopWorkingOSD restarts the time of the consent, so that the user has all of it for the swap.
func stopWorkingOSD(b *builder) {
	stop(b)
	recordConsent(b)
}

// restart also forgets a recorded failure, so that the OSD gets the time to start, and a disk that was claimed meanwhile.
func restart(b *builder) {
	b.patched.Spec.Replicas = new(b.saved.Before.Replicas)
	b.saved.Dead = nil
	b.saved.Attempt = nil
}

func recordConsent(b *builder) {
	b.saved.Consented = nil
	if b.HasOwnConsent() {
		b.saved.Consented = new(b.observed.Now.UTC())
	}
}

// dropConsent leaves the request itself in place. It forgets the time in the same write, because the user may give the
// consent again at once.
func dropConsent(b *builder) {
	for _, annotation := range []string{names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation} {
		if request, consented := strings.CutSuffix(b.patched.Annotations[annotation], string(spec.OneCopyFewer)); consented {
			b.set(annotation, request)
		}
	}

	if b.Saved != nil {
		b.saved.Consented = nil
		b.set(names.ReplacementStateAnnotation, b.saved.Encode())
	}
}

func endInPlace(b *builder) {
	b.saved.InPlace = false
	b.saved.Dead = nil
	b.saved.Consented = nil
	b.saved.LastBoot = b.observed.UpFrom

	// A claimed disk is prepared only after the destroy. An OSD that works again or was purged by hand has no use for it.
	if !b.Destroyed {
		b.saved.Attempt = nil
	}
}

// setInProgress sets the annotation and the label that keep other controllers away from the Deployment.
func setInProgress(b *builder) {
	b.set(names.ReplaceInProgressAnnotation, "true")
	metav1.SetMetaDataLabel(&b.patched.ObjectMeta, names.DoNotReconcileLabel, "true")
}

// clearInProgress returns the Deployment to the osd controller, and removes the saved state.
func clearInProgress(b *builder) {
	clearRefusal(b)
	b.unset(names.ReplaceInProgressAnnotation, names.ReadyForSwapAnnotation, names.ReplacementStateAnnotation)
	delete(b.patched.Labels, names.DoNotReconcileLabel)
}

func refuse(b *builder) {
	if b.Refusal.Reason == spec.AwaitingRoom {
		b.event = event{} // Overview reports the wait
	}

	// The time and the uuid are those of the first refusal. They keep a request that becomes valid much later, or for a
	// new OSD with the same id, from being accepted.
	b.set(names.ReplaceRefusedAnnotation, b.Refusal.Text())
	if b.RefusedText == "" {
		record, _ := reports.OnDeployment(b.observed.Deployment)
		b.set(names.ReplaceRefusedUUIDAnnotation, cmp.Or(b.Initial.UUID, record.UUID))
	}

	// A partial consent renews the request, and its own time counts from this refusal.
	if b.RefusedText == "" || b.Consent == plan.PartialConsent {
		b.set(names.ReplaceRefusedSinceAnnotation, b.observed.Now.UTC().Format(time.RFC3339))
	}
}

func clearRefusal(b *builder) {
	b.unset(names.ReplaceRefusedAnnotation, names.ReplaceRefusedSinceAnnotation, names.ReplaceRefusedUUIDAnnotation)
}

// forgetRequest removes what is left of a refused request that the user has withdrawn.
func forgetRequest(b *builder) {
	clearRefusal(b)
	b.unset(names.ReplaceWithAnnotation)
}

func accept(b *builder) {
	setInProgress(b)
	clearRefusal(b)
	b.unset(names.ReplacedAnnotation)
	b.set(names.ReplacementStateAnnotation, b.Initial.Encode())

	// Only an accepted replacement can be abandoned, so this confirmation was given for an earlier one.
	b.unset(names.ReplaceAbandonAnnotation)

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
	b.saved.Drain = &plan.Drain{Since: b.observed.Now, PGs: b.PGs, Bytes: b.Bytes}

	// An OSD that was out at first has come back in. A cancellation has to restore that newer state.
	if b.In && !b.saved.Before.In {
		b.saved.Before.In = true
		b.saved.Before.Reweight = b.Weight
	}
}

func recordNoRoom(b *builder) {
	b.saved.Drain = new(*b.saved.Drain)
	if !b.In {
		b.saved.Drain.NoRoom = b.NoRoom
		b.saved.Drain.OSDsUp = b.OSDsUp
		return
	}

	b.saved.Drain.Since = time.Time{}
	b.event = event{} // the end of the drain has been reported
}

func release(b *builder) {
	clearInProgress(b)
	b.patched.Spec.Replicas = new(b.saved.Before.Replicas)

	// A request that still stands has only lost its acceptance.
	if b.Requested {
		b.event = warning("OSDReplaceSuspended")
		b.message = "the disk may work, and is not given up without consent: the OSD returns to service, and its request is checked again"
		return
	}

	b.unset(b.Operation.Annotation(), names.OSDOutSinceAnnotation)
	if b.Operation == spec.Replace {
		b.unset(names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation) // The disk was named for this request only.
	}
	b.message = "the " + b.Operation.Noun() + " is cancelled and the OSD is restored to its previous state"
}

func readyForSwap(b *builder) {
	setInProgress(b)
	b.set(names.ReadyForSwapAnnotation, "true")
}

// claimDisk claims the matched disk, or the last attempt's if the node no longer reports one.
func claimDisk(b *builder) {
	last := ptr.Deref(b.saved.Attempt, plan.Attempt{})
	disk := ptr.Deref(b.Match, wire.Match{
		Device: last.Device, Serial: last.Serial, Size: last.Size, MetadataDevice: last.MetadataDevice, MetadataSerial: last.MetadataSerial,
	})

	b.saved.Attempt = &plan.Attempt{
		Number: last.Number + 1, Device: disk.Device, Serial: disk.Serial, Size: disk.Size, Set: b.Shares(),
		MetadataDevice: disk.MetadataDevice, MetadataSerial: disk.MetadataSerial,
	}
	b.warnings = disk.Warnings
}

func prepareFailure(b *builder) {
	attempt := cmp.Or(b.saved.Attempt, &plan.Attempt{Number: 1})
	attempt.Failed = plan.Truncate(b.FailureText(), plan.MaxSavedText)
	attempt.Final = b.FailureIsFinal
	b.saved.Attempt = attempt

	// What the report says is saved too, because the report can be overwritten.
	if report := b.observed.Replaced; report != nil {
		// A volume removed by ceph-volume's rollback was recreated with a new uuid.
		b.saved.Record.DB = withRecreatedLV(b.saved.Record.DB, report.DB)
		b.saved.Record.WAL = withRecreatedLV(b.saved.Record.WAL, report.WAL)
		if observe.IncompleteUUID(report) == b.UUID {
			attempt.Incomplete = b.UUID
		}
		if observe.ClaimedID(report, b.UUID) {
			attempt.Claimed = b.UUID
		}
	}
}

func idLost(b *builder) {
	b.saved.SlotLost = true
	b.message += fmt.Sprintf("; its CRUSH weight was %g and its class %q", b.saved.Before.CrushWeight, b.saved.Before.Class)
}

func handover(b *builder) {
	clearInProgress(b)

	// Every request was made for the old OSD, and must not apply to the new one.
	b.unset(names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.RemoveAnnotation,
		names.MigrateAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation)

	b.saved.Replaced = b.UUID
	b.set(names.ReplacedAnnotation, b.saved.Encode())

	// The osd controller rebuilds a Deployment whose recorded uuid differs from the OSD's, so the
	// old record must be present.
	if record, err := json.Marshal(b.saved.Record); err == nil {
		b.set(names.OSDRecordAnnotation, string(record))
	}

	if report := b.observed.Replaced; report != nil && report.Reason == wire.SiblingChanged {
		b.warnings = []string{b.VolumesText}
	}
}

func complete(b *builder) {
	b.unset(names.ReplacedAnnotation)

	disk := "new"
	attempt := b.saved.Attempt
	old := b.saved.Record.Data
	onOwnDisk := attempt != nil && attempt.Serial == old.Serial && attempt.Device == b.saved.OwnDisk() && attempt.Size == old.Size
	if onOwnDisk {
		disk = "own"
	}

	b.message = fmt.Sprintf("up and in on its %s disk (uuid %s instead of %s)", disk, b.saved.Replaced, b.saved.UUID)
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
	return b.described("restoring the override weight of osd.%d", cephosd.Reweight(b.ID, b.saved.Before.Reweight))
}

func (b *builder) crushWeight(weight float64) Command {
	return change(crush.Reweight(ceph.OSDName(b.ID), weight))
}

func change(c ceph.Change) Command { return Command{Change: c} }

// described is like change, with another description. format takes the OSD's id.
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
	return b.ofEmptyOSD("destroying the never started osd.%d", cephosd.Destroy(b.ID), cephosd.DestroyUnchecked(b.ID))
}

func purgeDrained(b *builder) kit.Action {
	return Command{Change: cephosd.Purge(b.ID), Retires: ceph.OSDName(b.ID)}
}

func purgeDestroyed(b *builder) kit.Action {
	if b.Operation != spec.Remove {
		b.message = "purged from Ceph, as " + names.ReplaceAbandonAnnotation + " confirms"
	}
	cmd := b.ofEmptyOSD("purging osd.%d", cephosd.Purge(b.ID), cephosd.PurgeUnchecked(b.ID))
	cmd.Retires = ceph.OSDName(b.ID)
	return cmd
}

// ofEmptyOSD returns the checked command if Ceph reports the OSD safe, and otherwise the unchecked one.
// The guard of the step must check that the OSD is empty.
func (b *builder) ofEmptyOSD(format string, checked, unchecked ceph.Change) Command {
	if b.Safety == plan.Safe {
		return b.described(format, checked)
	}
	cmd := b.described(format, unchecked)
	cmd.ProvenEmpty = true
	return cmd
}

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
		steps = append(steps, kit.Delete{Object: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}}})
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
	if set == nil || len(set.Members) < 2 {
		return ""
	}

	list := ""
	for _, member := range set.Members {
		if member.ID != id {
			list += fmt.Sprintf(", osd.%d", member.ID)
		}
	}
	return ", together with " + list[2:]
}
