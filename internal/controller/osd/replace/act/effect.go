package act

import (
	"encoding/json"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/confirm"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/prepare"
	"github.com/castellan-storage/castellan/internal/node/request"
	"github.com/castellan-storage/castellan/internal/node/swap"
)

// Effect converts a step into a plan with one effect and its events. A failure to build the effect
// is returned in the plan's Err.
func Effect(cl *cephv1.CephCluster, observed observe.Observed, a plan.Action) kit.Plan {
	s, d := observed.State, observed.Deployment
	precondition := confirm.Precondition{For: a.Kind, ID: s.ID, Namespace: d.Namespace, Name: d.Name, UID: d.UID}
	if s.Saved != nil {
		precondition.UUID, precondition.Encrypted, precondition.Set, precondition.Node = s.Saved.UUID, s.Saved.Record.Encrypted, s.Saved.Set, s.Saved.Node
	}
	for _, m := range s.Joined {
		precondition.Joined = append(precondition.Joined, m.ID)
	}
	e := effects{cl: cl, observed: observed, a: a, precondition: precondition}
	switch a.Kind {
	case plan.Refuse, plan.ClearRefusal, plan.Accept, plan.Adopt, plan.Fence, plan.ClearReadyForSwap, plan.RecordDrainStart, plan.MarkReadyForSwap, plan.RefuseCancel, plan.RecordNodeDisks, plan.ClaimDisk,
		plan.RecordPrepareFailure, plan.RecordIDLost, plan.Handover, plan.Complete, plan.DropSavedState, plan.Release, plan.StopDestroyedOSD, plan.Stop, plan.RecordMetadataDeviceFailure, plan.ClearMetadataDeviceFailure, plan.StopFailedOSD,
		plan.RecordCryptCloseFailure, plan.RecordZapFailure, plan.WarnOnce, plan.ClearNamedDisk, plan.RecordDiscoveredOSD, plan.RecordVerified:
		return e.patchDeployment()
	case plan.AddToSet:
		return e.addToSet()
	case plan.Out, plan.Down, plan.Destroy, plan.In, plan.Reweight, plan.Purge, plan.Reclaim, plan.ForceDestroy, plan.SetCrushWeight, plan.SetOverrideWeight:
		return e.command()
	}
	return e.jobs()
}

type effects struct {
	cl           *cephv1.CephCluster
	observed     observe.Observed
	a            plan.Action
	precondition confirm.Precondition
}

// withEvents returns a plan for action that emits an event on both the CephCluster and the
// Deployment, unless reason is "".
func (e effects) withEvents(action kit.Action, warning bool, reason, message string) kit.Plan {
	p := kit.Plan{Do: []kit.Action{action}}
	if reason == "" {
		return p
	}
	message = fmt.Sprintf("osd.%d: %s", e.observed.State.ID, message)
	p.Events = []kit.Event{
		{Warning: warning, Reason: reason, Message: message},
		{Object: e.observed.Deployment, Warning: warning, Reason: reason, Message: message},
	}
	return p
}

// warn adds non-blocking warning events on both objects.
func (e effects) warn(p kit.Plan, warnings []string) kit.Plan {
	for _, w := range warnings {
		message := fmt.Sprintf("osd.%d: %s", e.observed.State.ID, w)
		p.Events = append(p.Events, kit.Event{Warning: true, Reason: "OSDReplaceWarning", Message: message},
			kit.Event{Object: e.observed.Deployment, Warning: true, Reason: "OSDReplaceWarning", Message: message})
	}
	return p
}

func (e effects) patch() Patch {
	d := e.observed.Deployment
	return Patch{What: e.a.Message, ID: e.observed.State.ID, Namespace: d.Namespace, Name: d.Name, UID: d.UID, Version: d.ResourceVersion,
		Annotations: map[string]*string{}, Labels: map[string]*string{}}
}

// patchDeployment builds the steps that change the Deployment's annotations, labels or replicas.
func (e effects) patchDeployment() kit.Plan {
	s, p := e.observed.State, e.patch()
	yes := ptr.To("true")
	saved := plan.SavedState{}
	if s.Saved != nil {
		saved = *s.Saved
	}
	keep := func(n plan.SavedState) { p.Annotations[spec.StateAnnotation] = ptr.To(n.Encode()) }
	fence := func() {
		p.Annotations[spec.InProgressAnnotation], p.Labels[kube.SkipLabel] = yes, yes
	}
	unmark := func() {
		for _, a := range []string{spec.InProgressAnnotation, spec.ReadyAnnotation, spec.StateAnnotation, spec.RefusedAnnotation, spec.RefusedSinceAnnotation} {
			p.Annotations[a] = nil
		}
		p.Labels[kube.SkipLabel] = nil
	}
	switch e.a.Kind {
	case plan.Refuse:
		p.What = "refusing the replacement"
		p.Annotations[spec.RefusedAnnotation] = ptr.To(s.Refusal.Text())
		if s.RefusedText == "" {
			p.Annotations[spec.RefusedSinceAnnotation] = ptr.To(e.observed.Now.UTC().Format(time.RFC3339))
		}
		return e.withEvents(p, true, "OSDReplaceRefused", s.Refusal.Message)
	case plan.ClearRefusal:
		p.Annotations[spec.RefusedAnnotation], p.Annotations[spec.RefusedSinceAnnotation] = nil, nil
	case plan.Accept:
		p.What = "accepting the replacement"
		fence()
		keep(s.Fresh)
		p.Annotations[spec.RefusedAnnotation], p.Annotations[spec.RefusedSinceAnnotation], p.Annotations[spec.ReplacedAnnotation] = nil, nil, nil
		plan := e.withEvents(p, false, "OSDReplaceAccepted", "the disk "+s.Fresh.Disk()+" is going to be replaced"+with(s.Fresh.Set, s.ID))
		return e.warn(plan, s.Warnings)
	case plan.Adopt:
		keep(s.Fresh)
	case plan.Fence:
		fence()
	case plan.ClearReadyForSwap:
		p.Annotations[spec.ReadyAnnotation] = nil
		return e.withEvents(p, true, "OSDReplaceNotReady", e.a.Message)
	case plan.RecordDrainStart:
		saved.Drain = &plan.Drain{Since: e.observed.Now, PGs: s.PGs, Bytes: s.Bytes}
		keep(saved)
	case plan.Stop:
		p.Replicas = ptr.To[int32](0)
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: p}, false, "OSDReplaceDrained", e.a.Message)
	case plan.StopDestroyedOSD:
		p.Replicas = ptr.To[int32](0)
	case plan.RecordMetadataDeviceFailure:
		now := e.observed.Now.UTC()
		saved.Dead = &now
		keep(saved)
		return e.withEvents(p, true, "OSDReplaceDeviceDead", e.a.Message)
	case plan.ClearMetadataDeviceFailure:
		saved.Dead = nil
		keep(saved)
	case plan.StopFailedOSD:
		p.Replicas = ptr.To[int32](0)
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: p}, true, "OSDReplaceDeviceDead", e.a.Message)
	case plan.MarkReadyForSwap:
		fence()
		p.Annotations[spec.ReadyAnnotation] = yes
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: p}, false, "OSDReplaceReadyForSwap", e.a.Message)
	case plan.RefuseCancel:
		saved.CancelRefused = true
		keep(saved)
		return e.withEvents(p, true, "OSDReplaceCancelRefused", fmt.Sprintf("%s; insert a new disk, or abandon the OSD with %s=%s", e.a.Message, spec.AbandonAnnotation, spec.AbandonConfirmation(s.ID)))
	case plan.RecordNodeDisks:
		saved.Disks = s.Disks
		keep(saved)
	case plan.ClaimDisk:
		n := 1
		if saved.Attempt != nil {
			n = saved.Attempt.Number + 1
		}
		disk := e.disk()
		saved.Attempt = &plan.Attempt{Number: n, Device: disk.Device, Serial: disk.Serial, Proof: disk.Proof, Set: s.Shares(), VG: e.observed.Joins,
			With: s.With, Faults: saved.Attempt.InheritedFaults(disk, s.With)}
		keep(saved)
		p.What = "claiming " + saved.Attempt.Device
		return e.warn(e.withEvents(p, false, "OSDReplaceProvisioning", e.a.Message), disk.Warnings)
	case plan.RecordPrepareFailure:
		attempt := plan.Attempt{Number: 1}
		if saved.Attempt != nil {
			attempt = *saved.Attempt
		}
		attempt.Failed, attempt.Reported = plan.Truncate(s.FailureText(), plan.MaxSavedText), s.Reported
		if s.Fault {
			attempt.Faults++
		}
		saved.Attempt = &attempt
		// A volume removed by ceph-volume's rollback was recreated with a new uuid.
		if r := e.observed.Replaced; r != nil {
			saved.Record.DB, saved.Record.WAL = remade(saved.Record.DB, r.DB), remade(saved.Record.WAL, r.WAL)
			if u := observe.Incomplete(r); u == s.UUID {
				attempt.Incomplete = u
			}
			if observe.Claims(r, s.UUID) {
				attempt.Claimed = s.UUID
			}
		}
		keep(saved)
		p.What = "recording a failed attempt"
		return e.withEvents(p, true, "OSDReplaceFailed", e.a.Message)
	case plan.RecordCryptCloseFailure:
		saved.CloseFailures = saved.CloseFailures.Next(string(e.observed.Jobs.Close.GetUID()))
		keep(saved)
		p.What = "recording that mappings could not be closed"
		return e.withEvents(p, true, "OSDReplaceFailed", e.a.Message)
	case plan.RecordZapFailure:
		saved.ZapFailures = saved.ZapFailures.Next(string(e.observed.Jobs.Zap.GetUID()))
		keep(saved)
		p.What = "recording that volumes could not be wiped"
		return e.withEvents(p, true, "OSDReplaceFailed", e.a.Message)
	case plan.WarnOnce:
		saved.Warning = e.a.Warning
		keep(saved)
		p.What = "recording the last warning"
		if e.a.Warning != plan.Truncate(s.Taken, plan.MaxSavedText) {
			return e.withEvents(p, true, "OSDReplaceNotClear", e.a.Message)
		}
		return e.withEvents(p, true, "OSDReplaceWarning", e.a.Message)
	case plan.ClearNamedDisk:
		attempt := *saved.Attempt
		attempt.With = ""
		saved.Attempt = &attempt
		keep(saved)
	case plan.RecordVerified:
		attempt := *saved.Attempt
		attempt.Verified = s.UUID
		saved.Attempt = &attempt
		keep(saved)
	case plan.RecordDiscoveredOSD:
		saved.Attempt = &plan.Attempt{Number: 1, Device: s.FoundOn.Device, Serial: s.FoundOn.Serial, Proof: s.FoundOn.Proof, Recognized: true}
		keep(saved)
	case plan.RecordIDLost:
		saved.SlotLost = true
		keep(saved)
		return e.withEvents(p, true, "OSDReplaceSlotLost", fmt.Sprintf("%s; its CRUSH weight was %g and its class %q", e.a.Message, saved.Before.CrushWeight, saved.Before.Class))
	case plan.Handover:
		unmark()
		saved.Replaced = s.UUID
		p.Annotations[spec.ReplacedAnnotation] = ptr.To(saved.Encode())
		for _, a := range []string{spec.ReplaceAnnotation, spec.MetadataAnnotation, spec.WithAnnotation, spec.AbandonAnnotation} {
			p.Annotations[a] = nil
		}
		// The osd controller rebuilds a Deployment whose recorded uuid differs from the OSD's, so
		// the old record must be present.
		if record, err := json.Marshal(saved.Record); err == nil {
			p.Annotations[spec.RecordAnnotation] = ptr.To(string(record))
		}
		rebuilt := e.withEvents(kit.Confirmed{Check: e.precondition, Then: p}, false, "OSDReplaceRebuilt", e.a.Message)
		if r := e.observed.Replaced; r != nil && r.Reason == request.SiblingChanged {
			rebuilt = e.warn(rebuilt, []string{s.Volumes})
		}
		return rebuilt
	case plan.Complete:
		p.Annotations[spec.ReplacedAnnotation] = nil
		return e.withEvents(p, false, "OSDReplaceCompleted", fmt.Sprintf("up and in on its new disk (uuid %s instead of %s)", saved.Replaced, saved.UUID))
	case plan.DropSavedState:
		p.Annotations[spec.ReplacedAnnotation] = nil
		return e.withEvents(p, true, "OSDReplaceEnded", e.a.Message)
	case plan.Release:
		unmark()
		p.Annotations[spec.ReplaceAnnotation], p.Annotations[spec.MetadataAnnotation] = nil, nil
		p.Replicas = ptr.To(saved.Before.Replicas)
		p.What = "cancelling the replacement"
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: p}, false, "OSDReplaceCancelled", "the replacement is cancelled and the OSD is restored to its previous state")
	}
	return e.withEvents(p, false, "", "")
}

// remade returns p with the uuid of its recreated volume.
func remade(p *prepare.Part, now *request.LV) *prepare.Part {
	if p == nil || now == nil || now.UUID == "" || p.VG != now.VG || p.LV != now.Name {
		return p
	}
	q := *p
	q.LVUUID = now.UUID
	return &q
}

// command builds the steps that change Ceph.
func (e effects) command() kit.Plan {
	s := e.observed.State
	c := Command{Step: e.a.Kind, ID: s.ID}
	confirmed := kit.Confirmed{Check: e.precondition}
	switch e.a.Kind {
	case plan.Out:
		confirmed.Then = c
		return e.withEvents(confirmed, false, "OSDReplaceDraining", fmt.Sprintf("marked out; %d PGs are to be moved to other OSDs", s.PGs))
	case plan.Destroy:
		confirmed.Then = c
		return e.withEvents(confirmed, false, "OSDReplaceDestroyed", "destroyed in Ceph; its id, weight and CRUSH location are kept")
	case plan.ForceDestroy:
		confirmed.Then = c
		return e.withEvents(confirmed, true, "OSDReplaceDestroyedUnsafely", "destroyed in Ceph although it was not safe, since its metadata device is dead and the loss of data was accepted; its id, weight and CRUSH location are kept")
	case plan.SetCrushWeight, plan.SetOverrideWeight:
		if c.Weight = s.DesiredWeight; e.a.Kind == plan.SetOverrideWeight {
			c.Weight = s.Saved.Before.Reweight
		}
		check := e.precondition
		check.UUID = s.Saved.Replaced
		return e.withEvents(kit.Confirmed{Check: check, Then: c}, false, "OSDReplaceWeight", e.a.Message)
	case plan.Reclaim:
		c.NoData = s.Safety != plan.Safe
		check := confirm.Precondition{For: plan.Reclaim, ID: s.ID, UUID: s.UUID, Namespace: e.precondition.Namespace, Name: e.precondition.Name, UID: e.precondition.UID}
		if j := e.observed.Jobs.Prepare; j != nil {
			check.Job = j.UID
		}
		confirmed.Check = check
		confirmed.Then = c
		return e.withEvents(confirmed, true, "OSDReplaceFailed", e.a.Message)
	case plan.Purge:
		c.NoData = s.Safety != plan.Safe
		confirmed.Then = c
		return e.withEvents(confirmed, true, "OSDReplaceAbandoned", "purged from Ceph, as "+spec.AbandonAnnotation+" confirms")
	case plan.Reweight:
		c.Weight = s.Saved.Before.Reweight
	}
	confirmed.Then = c
	return e.withEvents(confirmed, false, "", "")
}

// jobs builds the steps that create or delete a Job, or delete the Deployment.
func (e effects) jobs() kit.Plan {
	s, d := e.observed.State, e.observed.Deployment
	job, err := jobs.Build(e.a.Kind, e.cl, e.observed.New, s)
	if err != nil {
		return kit.Plan{Err: err}
	}
	switch e.a.Kind {
	case plan.StartCloseJob, plan.StartPrepareJob, plan.StartVerifyJob, plan.StartZapJob:
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: StartJob{Job: job}}, false, "", "")
	case plan.DeleteCloseJob:
		return e.withEvents(deleteJob(e.observed.Jobs.Close), false, "", "")
	case plan.DeletePrepareJob:
		return e.withEvents(deleteJob(e.observed.Jobs.Prepare), false, "", "")
	case plan.DeleteZapJob:
		return e.withEvents(deleteJob(e.observed.Jobs.Zap), false, "", "")
	case plan.DeleteDeployment, plan.DeleteStaleDeployment:
		reason := "OSDReplaceAbandoned"
		if e.a.Kind == plan.DeleteStaleDeployment || s.Abandon != plan.ConfirmedAbandon {
			reason = "OSDReplaceEnded"
		}
		e.precondition.NodeGone = s.NodeGone
		remove := RemoveDeployment{Namespace: d.Namespace, Name: d.Name, UID: d.UID, Version: d.ResourceVersion}
		return e.withEvents(kit.Confirmed{Check: e.precondition, Then: remove}, true, reason, e.a.Message)
	}
	return kit.Plan{Err: fmt.Errorf("osd.%d: the step %s is not known", s.ID, e.a.Kind)}
}

func deleteJob(j *batchv1.Job) DeleteJob {
	return DeleteJob{Namespace: j.Namespace, Name: j.Name, UID: j.UID}
}

// with returns a message suffix that lists the OSD's siblings.
func with(set *plan.Set, id int) string {
	if set == nil || len(set.Members) < 2 {
		return ""
	}
	names := ""
	for _, m := range set.Members {
		if m.ID != id {
			names += fmt.Sprintf(", osd.%d", m.ID)
		}
	}
	return ", together with " + names[2:]
}

// addToSet writes a sibling's label, annotation and saved state in one update.
func (e effects) addToSet() kit.Plan {
	m := e.observed.NewMembers[e.a.Sibling]
	if m == nil {
		return kit.Plan{Err: fmt.Errorf("osd.%d: no update was prepared to add osd.%d to its set", e.observed.State.ID, e.a.Sibling)}
	}
	d, yes := m.Deployment, ptr.To("true")
	p := Patch{What: "adding it to the set of osd." + fmt.Sprint(e.observed.State.ID), ID: e.a.Sibling, Namespace: d.Namespace, Name: d.Name, UID: d.UID, Version: d.ResourceVersion,
		Annotations: map[string]*string{
			spec.InProgressAnnotation: yes, spec.StateAnnotation: ptr.To(m.Saved.Encode()), spec.RefusedAnnotation: nil, spec.RefusedSinceAnnotation: nil,
			spec.ReplacedAnnotation: nil,
		},
		Labels: map[string]*string{kube.SkipLabel: yes}}
	message := fmt.Sprintf("osd.%d: its metadata device %s is going to be replaced%s, as requested on osd.%d", e.a.Sibling, m.Saved.Disk(), with(m.Saved.Set, e.a.Sibling), e.observed.State.ID)
	return kit.Plan{Do: []kit.Action{kit.Confirmed{Check: e.precondition, Then: p}}, Events: []kit.Event{
		{Reason: "OSDReplaceAccepted", Message: message}, {Object: d, Reason: "OSDReplaceAccepted", Message: message},
	}}
}

// disk returns the disk to claim: the match, or the last attempt's disk if the node no longer
// reports one.
func (e effects) disk() swap.Match {
	if m := e.observed.State.Match; m != nil {
		return *m
	}
	a := e.observed.State.Saved.Attempt
	return swap.Match{Device: a.Device, Serial: a.Serial, Proof: a.Proof}
}
