package plan_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file says what must hold before each step. The exhaustive tests and the simulations check every action against it.

// checkPreconditions returns an error if an action could endanger data in the given state. It lists what each step requires, and
// on purpose shares no logic with plan.Next.
func checkPreconditions(s plan.State, action plan.Action) error {
	if action.Kind == plan.None {
		return nil
	}

	intact := s.Exists && !s.Destroyed && s.Saved != nil && s.UUID == s.Saved.UUID
	need := func(ok bool, what string) error {
		if !ok {
			return fmt.Errorf("the action is %s, but its precondition %q does not hold", action.Kind, what)
		}
		return nil
	}
	firstError := func(errs ...error) error {
		for _, err := range errs {
			if err != nil {
				return err
			}
		}
		return nil
	}

	hasNoEffect := map[plan.Kind]bool{plan.None: true, plan.Wait: true}
	if hasNoEffect[action.Kind] {
		if action.Kind == plan.Wait && (action.Message == "" || action.Reason == "" || action.Phase == "") {
			return fmt.Errorf("a wait without an explanation: %+v", action)
		}
		return nil
	}
	if err := need(s.CephAnswered || action.Kind == plan.ClearRefusal, "Ceph answers"); err != nil {
		return err // Nothing may change while the state of Ceph is unknown.
	}
	if action.Kind != plan.Refuse && action.Kind != plan.ClearRefusal && action.Kind != plan.Accept && action.Kind != plan.ClearReadyForSwap {
		if err := need(s.Saved != nil && s.SavedProblem == "", "the saved state is readable"); err != nil {
			return err
		}
	}
	if strings.HasPrefix(string(action.Kind), "Start") && s.DiskWriter != "" {
		return fmt.Errorf("%s beside %s", action.Kind, s.DiskWriter)
	}

	switch action.Kind {
	case plan.ClearReadyForSwap:
		return need(s.Exists && !s.Destroyed, "not destroyed")
	case plan.Accept:
		return firstError(
			need(s.Requested, "requested"),
			need(s.Refusal == nil && s.Unchecked == "", "the request has passed validation"),
			need(!s.DoNotReconcile, "the user has not set do-not-reconcile"),
			need(s.InitialProblem == "", "the disk is recorded"),
		)
	case plan.Out:
		return firstError(
			need(intact, "the OSD has the saved uuid"),
			need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"),
			need(s.QueueReason == "", "no other operation is ahead"),
			need(s.Saved.Drain != nil, "the start of the drain is saved"),
			need(s.Saved.Before.In, "a cancel marks it in"),
			need(setIsComplete(s), "all OSDs of the set are accepted and requested"),
		)
	case plan.Stop:
		return firstError(
			need(intact && !s.In, "out"),
			need(s.Requested, "requested"),
			need(s.Safety == plan.Safe, "safe to destroy"),
			need(s.Replicas > 0, "running"),
			need(setIsComplete(s), "all OSDs of the set are accepted and requested"),
			need(allRemainingSiblings(s, func(m plan.Sibling) bool { return !m.In && m.Safe == plan.Safe }), "the whole set is out and safe"),
		)
	case plan.StopWorkingOSD:
		return firstError(
			need(intact && s.Saved.InPlace && s.Requested && setIsComplete(s), "requested"),
			need(s.Consent == spec.OneCopyFewer, "the consent to one copy fewer is given"),
			need(s.StopRefused == nil && s.Refusal == nil, "the budget allows it, and the consent stands"),
			need(s.DataElsewhere == plan.Safe, "all data is elsewhere"),
		)
	case plan.StopFailedOSD:
		return firstError(
			need(intact && s.Saved.InPlace && s.Requested && setIsComplete(s), "requested"),
			need(noneRuns(s), "down"),
			need(s.Liveness == plan.Dead, "dead"),
			need(s.Match != nil, "the new disk is there"),
		)
	case plan.OfferSwap:
		return firstError(
			need(intact && s.Saved.InPlace && s.Requested && setIsComplete(s), "requested"),
			need(noneRuns(s), "down"),
			need(s.DataElsewhere == plan.Safe || s.Consent == spec.AcceptLoss, "all data is elsewhere, or its loss is accepted"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer && s.Replicas == 0, "dead, or stopped with consent"),
		)
	case plan.ForceDestroy:
		lossAccepted := s.Consent == spec.AcceptLoss && s.CloseJob == plan.Succeeded
		return firstError(
			need(intact && s.Saved.InPlace && noneRuns(s), "in place and down"),
			need(s.Requested && s.InProgress && s.DoNotReconcile && setIsComplete(s), "requested, annotated and labeled"),
			need(s.Liveness == plan.Dead || s.Consent == spec.OneCopyFewer, "dead, or confirmed"),
			need(s.Match != nil && !s.ScanPending, "the new disk is there"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(allRemainingSiblings(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
			need(s.Claimed() && s.CloseJob == plan.Succeeded, "the new disk is checked, and mappings proven closed"),
			need(s.DataElsewhere == plan.Safe || lossAccepted, "all data is elsewhere, or given up with a lost device"),
		)
	case plan.SetOverrideWeight:
		return firstError(
			need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"),
			need(s.Saved.Before.Reweight < 1 && s.Weight == 1, "the weight has to change"),
		)
	case plan.SetCrushWeight:
		return firstError(
			need(s.Saved.Replaced != "" && s.Exists && s.Up && s.In, "the new OSD"),
			need(s.DesiredWeight > 0, "the weight has to change"),
		)
	case plan.Down:
		return firstError(
			need(intact && (!s.In || s.Saved.InPlace) && s.Requested, "out or in place, and requested"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "stopped"),
		)
	case plan.Destroy:
		return firstError(
			need(intact, "the OSD has the saved uuid"),
			need(s.Requested && s.InProgress && s.DoNotReconcile, "requested, annotated and labeled"),
			need(!s.Up && !s.In, "down and out"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Safety == plan.Safe, "safe to destroy"),
			need(!s.Saved.Record.Encrypted || s.CloseJob == plan.Succeeded, "mappings proven closed"),
			need(!s.ReadyForSwap, "not ready for swap"),
			need(setIsComplete(s), "all OSDs of the set are accepted and requested"),
			need(allRemainingSiblings(s, func(m plan.Sibling) bool { return m.Stopped }), "the whole set is stopped"),
		)
	case plan.StartCloseJob:
		return firstError(
			need(intact && s.Requested && (s.Saved.Record.Encrypted || s.Saved.InPlace && s.Claimed() && noneRuns(s)),
				"an encrypted OSD, or one whose new disk is claimed"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
			need(s.CloseJob == plan.NoJob, "no other Job"),
		)
	case plan.MarkReadyForSwap:
		return firstError(
			need(!s.Exists || s.Destroyed, "destroyed"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.CloseJob == plan.NoJob, "the closing Job is gone"),
			need(allRemainingSiblings(s, func(plan.Sibling) bool { return false }), "no OSD is left on it"),
			need(!s.NodeBusy, "the node is idle"),
		)
	case plan.ClaimDisk, plan.StartPrepareJob:
		if action.Kind == plan.ClaimDisk && intact && s.Saved.InPlace {
			return firstError(
				need(s.Match != nil && s.DiskQuestion == "", "a disk is matched"),
				need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			)
		}
		attempt := s.Saved.Attempt
		unmatchedMember := s.Match == nil && s.Saved.Set != nil && attempt != nil
		siblingPrepared := slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Prepared })
		if unmatchedMember && (s.Saved.Set.Kind == plan.OnMetadata || siblingPrepared) {
			// The previously claimed disk, which may already hold siblings.
			s.Match = &wire.Match{Device: attempt.Device, Serial: attempt.Serial}
			s.DiskQuestion = ""
		}

		matchIsClaimed := s.Saved.Attempt != nil && s.Match != nil && s.Saved.Attempt.Device == s.Match.Device && s.Saved.Attempt.Serial == s.Match.Serial
		return firstError(
			need(!s.Exists || s.Destroyed, "the id is destroyed or absent"),
			need(s.Match != nil, "a disk is matched"),
			need(s.DiskQuestion == "", "no question about the disk is open"),
			need(s.PrepareJob == plan.NoJob, "no other Job"),
			need(s.ReadyForSwap && s.InProgress && s.DoNotReconcile, "ready for swap, annotated and labeled"),
			need(s.Abandon != plan.ConfirmedAbandon, "not abandoned"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Exists || s.Saved.Attempt != nil, "only an attempt can have removed the id"),
			need(action.Kind == plan.ClaimDisk || matchIsClaimed, "the claimed disk"),
		)
	case plan.Handover:
		siblingPending := slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return m.Joined && !m.Prepared })
		return firstError(
			need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID && s.UUID != zeroUUID, "a new uuid in Ceph's map"),
			need(s.NewOSDFound, "found on a disk"),
			need(s.Verified, "verified by the node"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "the old pod is gone"),
			need(s.Saved.Set == nil || s.Saved.Set.Kind == plan.OnMetadata || !siblingPending, "all OSDs of the disk are prepared"),
		)
	case plan.RecordPrepareFailure:
		return firstError(
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.PrepareJob != plan.Stale, "the Job has ended"),
			need(s.Saved.Attempt == nil || s.Saved.Attempt.Failed == "" || s.Incomplete, "the failure is not saved yet"),
		)
	case plan.Complete:
		return firstError(
			need(s.Saved.Replaced != "", "handed over"),
			need(s.Up && s.In, "up and in"),
			need(s.PrepareJob == plan.NoJob || s.PrepareJob == plan.Terminating, "no Job is left"),
		)
	case plan.In, plan.Reweight:
		if s.Requested && !withoutConsent(s) {
			return need(intact && s.Saved.InPlace && s.Saved.Before.In && s.Replicas > 0, "a working OSD whose drain is given up")
		}
		return firstError(
			need(intact, "the OSD has the saved uuid"),
			need(s.Saved.Before.In, "in before"),
			need(s.CloseJob == plan.NoJob, "no Job closes mappings"),
		)
	case plan.Release:
		return firstError(
			need(intact && (!s.Requested || withoutConsent(s)), "cancelled, or lacking consent"),
			need(s.CloseJob == plan.NoJob, "no Job closes mappings"),
			need(!s.ReadyForSwap, "not ready for swap"),
			need(s.In || !s.Saved.Before.In, "in as before"),
			need(s.Replicas > 0 || len(s.Pods) == 0 || s.Saved.Before.Replicas == 0, "only one pod of it"),
		)
	case plan.Reclaim:
		attempt := s.Saved.Attempt
		failureSaved := attempt != nil && attempt.Failed != ""
		anotherDisk := failureSaved && s.PrepareJob == plan.Failed && s.DiskQuestion == "" && s.Match != nil && s.Match.Serial != attempt.Serial
		retryDue := s.PrepareJob == plan.Retry || failureSaved && s.PrepareJob == plan.NoJob
		return firstError(
			need(s.Exists && s.New && !s.Up && s.UUID != s.Saved.UUID, "never started"),
			need(s.Safety == plan.Safe || s.NoData, "safe, or without data"),
			need(s.Saved.Attempt != nil, "this replacement has made an attempt"),
			need(!s.NewOSDFound || !s.Verified && s.Abandon == plan.ConfirmedAbandon, "on no disk"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating && s.Replicas == 0 && len(s.Pods) == 0, "no Job or pod is running"),
			need(retryDue || anotherDisk || s.Abandon == plan.ConfirmedAbandon, "a retry is due, another disk is matched, or the OSD is abandoned"),
		)
	case plan.Purge:
		return firstError(
			need(s.Exists && s.Destroyed, "destroyed"),
			need(s.Abandon == plan.ConfirmedAbandon, "confirmed"),
			need(s.Safety == plan.Safe || s.NoData, "safe, or without data"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
		)
	case plan.StartVerifyJob:
		return firstError(
			need(s.Exists && !s.Destroyed && s.UUID != s.Saved.UUID, "a new uuid in Ceph's map"),
			need(s.NewOSDFound && !s.Verified, "found, and not verified"),
			need(s.PrepareJob == plan.NoJob, "no other Job"),
			need(s.PrepareJob != plan.Running && s.PrepareJob != plan.Terminating, "the Job has ended"),
			need(s.Replicas == 0 && len(s.Pods) == 0, "no pod"),
			need(s.Saved.Attempt != nil, "the disk is claimed"),
		)
	case plan.RecordVerified:
		return need(s.NewOSDFound && s.Verified && s.Saved.Attempt.Verified != s.UUID, "verified, and that is not saved yet")
	case plan.StartZapJob:
		return firstError(
			need(!s.Exists, "purged"),
			need(s.Abandon == plan.ConfirmedAbandon, "confirmed"),
			need(s.Saved.Record.DB != nil || s.Saved.Record.WAL != nil || s.Saved.Set != nil, "the OSD has left volumes"),
		)
	case plan.DeleteDeployment:
		return firstError(
			need(!s.Exists, "not in Ceph"),
			need(len(s.Pods) == 0 && s.Replicas == 0, "no pod"),
			need(s.Abandon == plan.ConfirmedAbandon || s.Saved.Attempt == nil || s.Saved.IsRawUnencrypted(), "abandoned, or not removed by an attempt"),
		)
	case plan.StopDestroyedOSD:
		return need(!intact, "not the running OSD")
	case plan.RestoreInProgress:
		return need(s.Requested || !intact, "requested")
	}
	return nil
}

// withoutConsent reports whether a device that may work cannot be drained, and the user has not agreed to give it up.
func withoutConsent(s plan.State) bool {
	mayWork := !noneRuns(s) || s.PodReady || s.Liveness == plan.MayWork
	return mayWork && (s.Saved.InPlace || s.NoRoom != "") && s.Consent != spec.OneCopyFewer
}

// noneRuns reports whether no OSD of the set runs.
func noneRuns(s plan.State) bool {
	return !s.Up && allRemainingSiblings(s, func(m plan.Sibling) bool { return !m.Running })
}

// allRemainingSiblings reports whether f is true for all siblings that are not destroyed.
func allRemainingSiblings(s plan.State, f func(plan.Sibling) bool) bool {
	return !slices.ContainsFunc(s.Siblings, func(m plan.Sibling) bool { return !m.OldOSDGone && !f(m) })
}

// setIsComplete reports whether every OSD on the device has an accepted request.
func setIsComplete(s plan.State) bool {
	return len(s.NonMembers) == 0 && allRemainingSiblings(s, func(m plan.Sibling) bool { return m.Joined && m.Requested })
}
