package replace

import (
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
)

// step defines one plan.Kind.
type step struct {
	check  check
	effect effect
	// event is emitted on the CephCluster and the Deployment.
	event event
}

// check selects what keeps a step from acting on stale reads. With either value, the step may also have
// a guard (package guard).
type check bool

const (
	// version relies on the resourceVersion or UID of the object that the step changes.
	version check = false
	// replan is kit.IfStillPlanned.
	replan check = true
)

// event has the planned action's message unless the effect sets another. Its reason is adapted
// by spec.Operation.EventReason.
type event struct {
	reason  string
	warning bool
}

func normal(reason string) event  { return event{reason, false} }
func warning(reason string) event { return event{reason, true} }

func steps() map[plan.Kind]step {
	var none event
	return map[plan.Kind]step{
		// Accept.
		plan.Refuse:            {version, patch(refuse), warning("OSDReplaceRefused")},
		plan.ClearRefusal:      {version, patch(forgetRequest), none},
		plan.Accept:            {version, patch(accept), normal("OSDReplaceAccepted")},
		plan.RestoreInProgress: {version, patch(setInProgress), none},
		plan.ClearReadyForSwap: {version, patch(unset(names.ReadyForSwapAnnotation)), warning("OSDReplaceNotReady")},

		// Drain and stop.
		plan.RecordDrainStart: {version, save(drainStart), none},
		plan.RecordNoRoom:     {replan, save(recordNoRoom), warning("OSDReplaceDrainEnded")},
		plan.ForgetDrain:      {version, save(func(b *builder) { b.saved.Drain = nil }), none},
		plan.Out:              {replan, markOut, normal("OSDReplaceDraining")},
		plan.ZeroCrushWeight:  {replan, func(b *builder) kit.Action { return b.crushWeight(0) }, none},
		plan.Stop:             {replan, save(stop), normal("OSDReplaceDrained")},
		plan.Restart:          {replan, save(restart), warning("OSDReplaceRestarted")},
		plan.Down:             {replan, command(cephosd.Down), none},
		plan.StartCloseJob:    {replan, startJob(jobs.Close), none},
		plan.DeleteCloseJob:   {version, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Close) }, none},

		// Cancel.
		plan.RestoreCrushWeight: {replan, func(b *builder) kit.Action { return b.crushWeight(b.saved.Before.CrushWeight) }, none},
		plan.In:                 {replan, command(cephosd.In), none},
		plan.Reweight:           {replan, restoreOverrideWeight, none},
		plan.Release:            {replan, patch(release), normal("OSDReplaceCancelled")},

		// Destroy.
		plan.Destroy:          {replan, destroy, normal("OSDReplaceDestroyed")},
		plan.StopDestroyedOSD: {version, patch(scaleDown), none},

		// Replace in place.
		plan.RecordInPlace:  {replan, save(func(b *builder) { b.saved.InPlace = true }), normal("OSDReplaceInPlace")},
		plan.RecordConsent:  {version, save(recordConsent), none},
		plan.DropConsent:    {replan, patch(dropConsent), warning("OSDReplaceConsentEnded")},
		plan.StopWorkingOSD: {replan, save(stopWorkingOSD), normal("OSDReplaceStopped")},
		plan.StopFailedOSD:  {replan, save(stop), normal("OSDReplaceStopped")},
		plan.OfferSwap:      {replan, patch(readyForSwap), normal("OSDReplaceReadyForSwap")},
		plan.ForceDestroy:   {replan, forceDestroy, normal("OSDReplaceDestroyed")},
		plan.EndInPlace:     {replan, save(endInPlace), none},
		plan.DiscardNewPVC:  {replan, func(b *builder) kit.Action { return deviceset.Delete(b.observed.UnusedPVC) }, normal("OSDReplacePVCDeleted")},

		// Find a disk.
		plan.MarkReadyForSwap: {replan, patch(readyForSwap), normal("OSDReplaceReadyForSwap")},
		plan.RecordNodeDisks:  {version, save(func(b *builder) { b.saved.Disks = b.Disks }), none},
		plan.ClaimDisk:        {version, save(claimDisk), normal("OSDReplaceProvisioning")},
		plan.DropClaim:        {version, save(func(b *builder) { b.saved.Attempt = nil }), none},

		// Recreate.
		plan.StartPrepareJob:      {replan, startJob(jobs.Prepare), none},
		plan.StartRebuildJob:      {replan, startJob(jobs.Prepare), none},
		plan.RecordPrepareFailure: {version, save(prepareFailure), warning("OSDReplaceFailed")},
		plan.RecordIDLost:         {version, save(idLost), warning("OSDReplaceSlotLost")},
		plan.Reclaim:              {replan, reclaim, warning("OSDReplaceFailed")},
		plan.StartVerifyJob:       {replan, startJob(jobs.Prepare), none},
		plan.RecordVerified:       {version, save(func(b *builder) { b.saved.Attempt.Verified = b.UUID }), none},
		plan.DeletePrepareJob:     {version, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Prepare) }, none},

		// Exchange PVCs.
		plan.RecordDrained: {replan, save(func(b *builder) { b.saved.Drained = true }), none},
		plan.CreatePVC:     {replan, createPVC, normal("OSDReplaceProvisioning")},
		plan.DeletePVC:     {replan, deleteOldPVC, normal("OSDReplacePVCDeleted")},
		plan.ReleasePVC:    {replan, func(b *builder) kit.Action { return deviceset.Release(b.observed.OldPVC) }, warning("OSDReplacePVCKept")},

		// Start.
		plan.Handover:          {replan, patch(handover), normal("OSDReplaceRebuilt")},
		plan.SetCrushWeight:    {replan, func(b *builder) kit.Action { return b.crushWeight(b.DesiredWeight) }, normal("OSDReplaceWeight")},
		plan.SetOverrideWeight: {replan, restoreOverrideWeight, normal("OSDReplaceWeight")},
		plan.Complete:          {version, patch(complete), normal("OSDReplaceCompleted")},
		plan.DropSavedState:    {version, patch(unset(names.ReplacedAnnotation)), warning("OSDReplaceEnded")},

		// Purge and clean up.
		plan.PurgeDrained:          {replan, purgeDrained, normal("OSDRemovePurged")},
		plan.Purge:                 {replan, purgeDestroyed, warning("OSDReplaceAbandoned")},
		plan.StartZapJob:           {replan, startJob(jobs.Zap), none},
		plan.DeleteZapJob:          {version, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Zap) }, none},
		plan.RecordZapped:          {version, save(func(b *builder) { b.saved.Zapped = true }), none},
		plan.RemoveOption:          {replan, func(b *builder) kit.Action { return change(config.Remove(b.StaleWho, b.StaleOption)) }, none},
		plan.RemoveBucket:          {replan, func(b *builder) kit.Action { return change(crush.RemoveBucket(b.EmptyBucket)) }, none},
		plan.CompleteRemoval:       {replan, deleteDeployment, normal("OSDRemoveCompleted")},
		plan.DeleteDeployment:      {replan, deletePurged, warning("OSDReplaceEnded")},
		plan.DeleteStaleDeployment: {replan, deleteDeployment, warning("OSDReplaceEnded")},
	}
}
