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

// This file is the table of all steps. Package plan chooses a step, and its row says what is changed and which event is emitted.
// The functions that the rows name are in effect.go.

// step defines one plan.Kind.
type step struct {
	staleProtection staleProtection
	effect          effect
	// event is emitted on the CephCluster and the Deployment.
	event event
}

// staleProtection selects what keeps a step from acting on stale reads. With either value, the step may also have
// a guard (package guard).
type staleProtection bool

const (
	// byVersion relies on the resourceVersion or UID of the object that the step changes.
	byVersion staleProtection = false
	// byReplanning plans again from live state just before the step, and runs the step only if the plan is the same.
	byReplanning staleProtection = true
)

// event describes the Kubernetes event of a step. The zero value emits none. The message is that of the planned action, unless
// the effect sets another. spec.Operation.EventReason adapts the reason to a removal or a migration.
type event struct {
	reason  string
	warning bool
}

func normal(reason string) event  { return event{reason: reason} }
func warning(reason string) event { return event{reason: reason, warning: true} }

func steps() map[plan.Kind]step {
	var noEvent event
	return map[plan.Kind]step{
		// Accept.
		plan.Refuse:            {byVersion, patch(refuse), warning("OSDReplaceRefused")},
		plan.ClearRefusal:      {byVersion, patch(forgetRequest), noEvent},
		plan.Accept:            {byVersion, patch(accept), normal("OSDReplaceAccepted")},
		plan.RestoreInProgress: {byVersion, patch(setInProgress), noEvent},
		plan.ClearReadyForSwap: {byVersion, patch(unset(names.ReadyForSwapAnnotation)), warning("OSDReplaceNotReady")},

		// Drain and stop.
		plan.RecordDrainStart: {byVersion, save(drainStart), noEvent},
		plan.RecordNoRoom:     {byReplanning, save(recordNoRoom), warning("OSDReplaceDrainEnded")},
		plan.ForgetDrain:      {byVersion, save(func(b *builder) { b.toSave.Drain = nil }), noEvent},
		plan.Out:              {byReplanning, markOut, normal("OSDReplaceDraining")},
		plan.ZeroCrushWeight:  {byReplanning, func(b *builder) kit.Action { return b.crushWeight(0) }, noEvent},
		plan.Stop:             {byReplanning, save(stop), normal("OSDReplaceDrained")},
		plan.Restart:          {byReplanning, save(restart), warning("OSDReplaceRestarted")},
		plan.Down:             {byReplanning, command(cephosd.Down), noEvent},
		plan.StartCloseJob:    {byReplanning, startJob(jobs.Close), noEvent},
		plan.DeleteCloseJob:   {byVersion, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Close) }, noEvent},

		// Cancel.
		plan.RestoreCrushWeight: {byReplanning, func(b *builder) kit.Action { return b.crushWeight(b.toSave.Before.CrushWeight) }, noEvent},
		plan.In:                 {byReplanning, command(cephosd.In), noEvent},
		plan.Reweight:           {byReplanning, restoreOverrideWeight, noEvent},
		plan.Release:            {byReplanning, patch(release), normal("OSDReplaceCancelled")},

		// Destroy.
		plan.Destroy:          {byReplanning, destroy, normal("OSDReplaceDestroyed")},
		plan.StopDestroyedOSD: {byVersion, patch(scaleDown), noEvent},

		// Replace in place.
		plan.RecordInPlace:  {byReplanning, save(func(b *builder) { b.toSave.InPlace = true }), normal("OSDReplaceInPlace")},
		plan.RecordConsent:  {byVersion, save(recordConsent), noEvent},
		plan.DropConsent:    {byReplanning, patch(dropConsent), warning("OSDReplaceConsentEnded")},
		plan.StopWorkingOSD: {byReplanning, save(stopWorkingOSD), normal("OSDReplaceStopped")},
		plan.StopFailedOSD:  {byReplanning, save(stop), normal("OSDReplaceStopped")},
		plan.OfferSwap:      {byReplanning, patch(readyForSwap), normal("OSDReplaceReadyForSwap")},
		plan.ForceDestroy:   {byReplanning, forceDestroy, normal("OSDReplaceDestroyed")},
		plan.EndInPlace:     {byReplanning, save(endInPlace), noEvent},
		plan.DiscardNewPVC:  {byReplanning, func(b *builder) kit.Action { return deviceset.Delete(b.observed.UnusedPVC) }, normal("OSDReplacePVCDeleted")},

		// Find a disk.
		plan.MarkReadyForSwap: {byReplanning, patch(readyForSwap), normal("OSDReplaceReadyForSwap")},
		plan.RecordNodeDisks:  {byVersion, save(func(b *builder) { b.toSave.Disks = b.Disks }), noEvent},
		plan.ClaimDisk:        {byVersion, save(claimDisk), normal("OSDReplaceProvisioning")},
		plan.DropClaim:        {byVersion, save(func(b *builder) { b.toSave.Attempt = nil }), noEvent},

		// Recreate.
		plan.StartPrepareJob:      {byReplanning, startJob(jobs.Prepare), noEvent},
		plan.StartRebuildJob:      {byReplanning, startJob(jobs.Prepare), noEvent},
		plan.RecordPrepareFailure: {byVersion, save(prepareFailure), warning("OSDReplaceFailed")},
		plan.RecordIDLost:         {byVersion, save(idLost), warning("OSDReplaceSlotLost")},
		plan.Reclaim:              {byReplanning, reclaim, warning("OSDReplaceFailed")},
		plan.StartVerifyJob:       {byReplanning, startJob(jobs.Prepare), noEvent},
		plan.RecordVerified:       {byVersion, save(func(b *builder) { b.toSave.Attempt.Verified = b.UUID }), noEvent},
		plan.DeletePrepareJob:     {byVersion, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Prepare) }, noEvent},

		// Exchange PVCs.
		plan.RecordDrained: {byReplanning, save(func(b *builder) { b.toSave.Drained = true }), noEvent},
		plan.CreatePVC:     {byReplanning, createPVC, normal("OSDReplaceProvisioning")},
		plan.DeletePVC:     {byReplanning, deleteOldPVC, normal("OSDReplacePVCDeleted")},
		plan.ReleasePVC:    {byReplanning, func(b *builder) kit.Action { return deviceset.Release(b.observed.OldPVC) }, warning("OSDReplacePVCKept")},

		// Start.
		plan.Handover:          {byReplanning, patch(handover), normal("OSDReplaceRebuilt")},
		plan.SetCrushWeight:    {byReplanning, func(b *builder) kit.Action { return b.crushWeight(b.DesiredWeight) }, normal("OSDReplaceWeight")},
		plan.RecordWeight:      {byVersion, patch(recordWeight), noEvent},
		plan.SetOverrideWeight: {byReplanning, restoreOverrideWeight, normal("OSDReplaceWeight")},
		plan.Complete:          {byVersion, patch(complete), normal("OSDReplaceCompleted")},
		plan.DropSavedState:    {byVersion, patch(unset(names.ReplacedAnnotation)), warning("OSDReplaceEnded")},

		// Purge and clean up.
		plan.PurgeDrained:          {byReplanning, purgeDrained, normal("OSDRemovePurged")},
		plan.Purge:                 {byReplanning, purgeDestroyed, warning("OSDReplaceAbandoned")},
		plan.StartZapJob:           {byReplanning, startJob(jobs.Zap), noEvent},
		plan.DeleteZapJob:          {byVersion, func(b *builder) kit.Action { return deleteJob(b.observed.Jobs.Zap) }, noEvent},
		plan.RecordZapped:          {byVersion, save(func(b *builder) { b.toSave.Zapped = true }), noEvent},
		plan.RemoveOption:          {byReplanning, func(b *builder) kit.Action { return change(config.Remove(b.StaleWho, b.StaleOption)) }, noEvent},
		plan.RemoveBucket:          {byReplanning, func(b *builder) kit.Action { return change(crush.RemoveBucket(b.EmptyBucket)) }, noEvent},
		plan.CompleteRemoval:       {byReplanning, deleteDeployment, normal("OSDRemoveCompleted")},
		plan.DeleteDeployment:      {byReplanning, deletePurged, warning("OSDReplaceEnded")},
		plan.DeleteStaleDeployment: {byReplanning, deleteDeployment, warning("OSDReplaceEnded")},
	}
}
