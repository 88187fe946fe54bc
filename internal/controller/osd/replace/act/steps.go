package act

import (
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/deviceset"
	need "github.com/castellan-storage/castellan/internal/controller/osd/replace/confirm"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// step defines one plan.Kind.
type step struct {
	// needs is checked against live state just before the effect. A step without any is guarded by
	// the resourceVersion or UID of the object that it changes.
	needs  need.Need
	effect effect
	// event is emitted on the CephCluster and the Deployment.
	event event
}

// event has the planned action's message unless the effect sets another. Its reason is adapted
// by spec.Operation.EventReason.
type event struct {
	reason  string
	warning bool
}

func normal(reason string) event  { return event{reason, false} }
func warning(reason string) event { return event{reason, true} }

// retired is what every step requires that discards an OSD which has held data.
const retired = need.Requested | need.Stopped | need.Intact | need.Out | need.Down | need.SetOut | need.SetStopped

// Needs returns the live preconditions of a step.
func Needs(k plan.Kind) need.Need { return steps()[k].needs }

func steps() map[plan.Kind]step {
	var none event
	return map[plan.Kind]step{
		// Accept.
		plan.Refuse:            {0, patch(refuse), warning("OSDReplaceRefused")},
		plan.ClearRefusal:      {0, patch(clearRefusal), none},
		plan.Accept:            {0, patch(accept), normal("OSDReplaceAccepted")},
		plan.Fence:             {0, patch(fence), none},
		plan.ClearReadyForSwap: {0, patch(unset(names.ReadyForSwapAnnotation)), warning("OSDReplaceNotReady")},

		// Drain and stop.
		plan.RecordDrainStart: {0, save(drainStart), none},
		plan.Out:              {need.Requested | need.Intact | need.Turn, markOut, normal("OSDReplaceDraining")},
		plan.ZeroCrushWeight:  {need.Requested | need.Intact | need.Out, func(b *builder) kit.Action { return b.crushWeight(0) }, none},
		plan.Stop:             {need.Requested | need.Intact | need.Out | need.Safe | need.SetOut | need.SetSafe, patch(scaleDown), normal("OSDReplaceDrained")},
		plan.Restart:          {need.Intact | need.NoSecondPod, patch(scaleUp), warning("OSDReplaceRestarted")},
		plan.Down:             {need.Requested | need.Intact | need.Stopped, command(cephosd.Down), none},
		plan.StartCloseJob:    {need.Requested | need.ScaledDown, startJob(jobs.Close), none},
		plan.DeleteCloseJob:   {0, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Close) }, none},

		// Cancel.
		plan.RestoreCrushWeight: {need.Withdrawn | need.Intact, func(b *builder) kit.Action { return b.crushWeight(b.saved.Before.CrushWeight) }, none},
		plan.In:                 {need.Withdrawn | need.Intact, command(cephosd.In), none},
		plan.Reweight:           {need.Withdrawn | need.Intact, restoreOverrideWeight, none},
		plan.Release:            {need.Withdrawn | need.Intact | need.NoSecondPod, patch(release), normal("OSDReplaceCancelled")},

		// Destroy.
		plan.Destroy:          {retired | need.CryptClosed | need.Safe, destroy, normal("OSDReplaceDestroyed")},
		plan.StopDestroyedOSD: {0, patch(scaleDown), none},

		// Give up a dead metadata device.
		plan.RecordMetadataDeviceFailure: {0, save(func(b *builder) { b.saved.Dead = new(b.observed.Now.UTC()) }), warning("OSDReplaceDeviceDead")},
		plan.ClearMetadataDeviceFailure:  {0, save(func(b *builder) { b.saved.Dead = nil }), none},
		plan.StopFailedOSD:               {need.Requested | need.SetJoined | need.LossAccepted, patch(scaleDown), warning("OSDReplaceDeviceDead")},
		plan.ForceDestroy:                {retired | need.SetFailed | need.LossAccepted | need.DeviceLost, forceDestroy, warning("OSDReplaceDestroyedUnsafely")},

		// Find a disk.
		plan.MarkReadyForSwap: {need.Stopped | need.Vacant | need.SetDestroyed | need.NoScan, patch(readyForSwap), normal("OSDReplaceReadyForSwap")},
		plan.RecordNodeDisks:  {0, save(func(b *builder) { b.saved.Disks = b.Disks }), none},
		plan.ClaimDisk:        {0, save(claimDisk), normal("OSDReplaceProvisioning")},

		// Recreate.
		plan.StartPrepareJob:      {need.Stopped | need.Vacant, startJob(jobs.Prepare), none},
		plan.StartRebuildJob:      {need.Stopped | need.Vacant | need.UUIDGone | need.NoScan, startJob(jobs.Prepare), none},
		plan.RecordPrepareFailure: {0, save(prepareFailure), warning("OSDReplaceFailed")},
		plan.RecordIDLost:         {0, save(idLost), warning("OSDReplaceSlotLost")},
		plan.Reclaim:              {need.OfAttempt | need.Stopped | need.NoPrepareJob | need.Intact | need.NeverRan | need.Down | need.Empty, reclaim, warning("OSDReplaceFailed")},
		plan.StartVerifyJob:       {need.Stopped | need.Recreated, startJob(jobs.Prepare), none},
		plan.RecordVerified:       {0, save(func(b *builder) { b.saved.Attempt.Verified = b.UUID }), none},
		plan.DeletePrepareJob:     {0, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Prepare) }, none},

		// Exchange PVCs.
		plan.RecordDrained: {retired | need.Safe, save(func(b *builder) { b.saved.Drained = true }), none},
		plan.CreatePVC:     {need.Stopped | need.Destroyed, createPVC, normal("OSDReplaceProvisioning")},
		plan.DeletePVC:     {need.Stopped | need.UUIDGone | need.Disposable, func(b *builder) kit.Action { return deviceset.Delete(b.observed.OldPVC) }, normal("OSDReplacePVCDeleted")},
		plan.ReleasePVC:    {need.Stopped | need.UUIDGone, func(b *builder) kit.Action { return deviceset.Release(b.observed.OldPVC) }, warning("OSDReplacePVCKept")},

		// Start.
		plan.Handover:          {need.Stopped | need.Recreated, patch(handover), normal("OSDReplaceRebuilt")},
		plan.SetCrushWeight:    {need.OfNewOSD | need.Intact, func(b *builder) kit.Action { return b.crushWeight(b.DesiredWeight) }, normal("OSDReplaceWeight")},
		plan.SetOverrideWeight: {need.OfNewOSD | need.Intact, restoreOverrideWeight, normal("OSDReplaceWeight")},
		plan.Complete:          {0, patch(complete), normal("OSDReplaceCompleted")},
		plan.DropSavedState:    {0, patch(unset(names.ReplacedAnnotation)), warning("OSDReplaceEnded")},

		// Purge and clean up.
		plan.PurgeDrained:          {retired | need.Safe, command(cephosd.Purge), normal("OSDRemovePurged")},
		plan.Purge:                 {need.Discarded | need.Stopped | need.Destroyed | need.Down | need.Empty, purgeDestroyed, warning("OSDReplaceAbandoned")},
		plan.StartZapJob:           {need.Discarded | need.Stopped | need.UUIDGone, startJob(jobs.Zap), none},
		plan.DeleteZapJob:          {0, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Zap) }, none},
		plan.RecordZapped:          {0, save(func(b *builder) { b.saved.Zapped = true }), none},
		plan.RemoveOption:          {need.Absent, func(b *builder) kit.Action { return change(config.Remove(b.StaleWho, b.StaleOption)) }, none},
		plan.RemoveBucket:          {need.AnyState | need.UUIDGone, func(b *builder) kit.Action { return change(crush.RemoveBucket(b.EmptyBucket)) }, none},
		plan.CompleteRemoval:       {need.Stopped | need.UUIDGone | need.NodeAbsent, deleteDeployment, normal("OSDRemoveCompleted")},
		plan.DeleteDeployment:      {need.AnyState | need.Stopped | need.Absent | need.NodeAbsent, deletePurged, warning("OSDReplaceEnded")},
		plan.DeleteStaleDeployment: {need.Stopped | need.Recreated, deleteDeployment, warning("OSDReplaceEnded")},
	}
}
