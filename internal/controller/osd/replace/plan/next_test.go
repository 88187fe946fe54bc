package plan_test

import (
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file checks the next step in single situations. testdata/decisions.txt has many more.

// A failed preparation of a plain OSD leaves the id claimed, not destroyed. The message reports
// that, and another disk does not wait for the backoff.
func TestAnotherDiskAfterAFailedPreparation(t *testing.T) {
	sameDisk := &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"}
	anotherDisk := &wire.Match{OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}

	for _, c := range []struct {
		name       string
		change     func(*plan.State)
		wantKind   plan.Kind
		wantReason string
		wantText   string
	}{
		{name: "no other disk", change: func(*plan.State) {}, wantKind: plan.Wait, wantReason: "PrepareFailed", wantText: "has never run"},
		{
			name:       "the same disk",
			change:     func(s *plan.State) { s.Match = sameDisk },
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
			wantText:   "retried at 00:10:00 UTC",
		},
		{
			name:       "another disk",
			change:     func(s *plan.State) { s.Match = anotherDisk },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "/dev/sdy (serial NEWER)",
		},
		{
			name: "another disk, but the node has verified the OSD after all",
			change: func(s *plan.State) {
				s.Match = anotherDisk
				s.NewOSDFound = true
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "another disk, before the failure is saved",
			change: func(s *plan.State) {
				s.Match = anotherDisk
				s.Saved = savedState(attemptStarted)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "claimed by the failed attempt",
		},
		{
			name:       "another disk, and safe-to-destroy has no answer",
			change:     func(s *plan.State) { s.Match, s.Safety = anotherDisk, plan.Unknown },
			wantKind:   plan.Wait,
			wantReason: "NotSafeToDestroy",
			wantText:   "never run",
		},
		{
			name: "another disk, and PGs that wait for this OSD are not clean",
			change: func(s *plan.State) {
				s.Match = anotherDisk
				s.Safety = plan.Unsafe
				s.SafetyWhy = "it is down, and not all PGs are active+clean"
				s.NoData = true
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "never run with data",
		},
		{
			name:       "no other disk, and the replacement is abandoned",
			change:     func(s *plan.State) { s.Abandon = plan.ConfirmedAbandon },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "to abandon it",
		},
		{
			name: "the replacement is abandoned while the Job runs",
			change: func(s *plan.State) {
				s.Abandon = plan.ConfirmedAbandon
				s.PrepareJob = plan.Running
			},
			wantKind:   plan.Wait,
			wantReason: "Preparing",
		},
		{
			name:       "another disk, and the OSD has run",
			change:     func(s *plan.State) { s.Match, s.New = anotherDisk, false },
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
		},
		{
			name: "Job deleted before the failure was recorded",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = savedState(attemptStarted)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "its Job was deleted before it finished",
		},
		{
			name: "Job deleted, and a scan has found the OSD",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = savedState(attemptStarted)
				s.NewOSDFound = true
			},
			wantKind:   plan.StartVerifyJob,
			wantReason: "StartVerifyJob",
		},
		{
			name: "Job deleted, and the node has verified the OSD",
			change: func(s *plan.State) {
				s.PrepareJob = plan.NoJob
				s.Saved = savedState(attemptStarted)
				s.NewOSDFound = true
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name:       "Job deleted",
			change:     func(s *plan.State) { s.PrepareJob = plan.NoJob },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name:       "the next try is due",
			change:     func(s *plan.State) { s.PrepareJob = plan.Retry },
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
	} {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			New:            true,
			UUID:           newUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          savedState(attemptFailed),
			PrepareJob:     plan.Failed,
			Safety:         plan.Safe,
			RetryAt:        time.Unix(600, 0),
		}
		c.change(&s)

		action := plan.Next(s)
		saysDestroyed := strings.Contains(action.String(), "unchanged: destroyed")
		if action.Kind != c.wantKind || action.Reason != c.wantReason || !strings.Contains(action.String(), c.wantText) || saysDestroyed {
			t.Errorf("%s: Next = %+v, want %s with the reason %s and the text %q, and without \"unchanged: destroyed\"",
				c.name, action, c.wantKind, c.wantReason, c.wantText)
		}
	}
}

// An unverified OSD found by a scan is verified by rerunning the Job. If it is incomplete, its id
// is reclaimed and the disk prepared again.
func TestUnreportedOSDIsVerified(t *testing.T) {
	base := func(change func(*plan.State)) plan.State {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			New:            true,
			UUID:           newUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          savedState(attemptStarted),
			Safety:         plan.Safe,
			NewOSDFound:    true,
			RetryAt:        time.Unix(600, 0),
			Match:          &wire.Match{OSD: 5, Device: "/dev/sdx", Serial: "NEW"},
		}
		change(&s)
		return s
	}
	savedAsIncomplete := func(s *plan.State) {
		s.NewOSDFound = false
		s.Saved = savedState(attemptIncomplete)
	}

	for _, c := range []struct {
		name                 string
		change               func(*plan.State)
		wantKind             plan.Kind
		wantReason, wantText string
	}{
		{name: "its Job is gone", change: func(*plan.State) {}, wantKind: plan.StartVerifyJob, wantReason: "StartVerifyJob"},
		{
			name: "its Job has failed",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.PrepareProblem = "its Job has ended without a report of this attempt"
			},
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "it is retried at 00:10:00 UTC",
		},
		{
			name:       "the next try is due",
			change:     func(s *plan.State) { s.PrepareJob = plan.Retry },
			wantKind:   plan.DeletePrepareJob,
			wantReason: "DeletePrepareJob",
		},
		{
			name:       "its Job has succeeded",
			change:     func(s *plan.State) { s.PrepareJob = plan.Succeeded },
			wantKind:   plan.Wait,
			wantReason: "Verifying",
			wantText:   "waiting for its report",
		},
		{name: "its Job is running", change: func(s *plan.State) { s.PrepareJob = plan.Running }, wantKind: plan.Wait, wantReason: "Preparing"},
		{
			name:       "the node is gone",
			change:     func(s *plan.State) { s.NodeProblem = "node n1 does not exist" },
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "osd replace abandon 5",
		},
		{
			name: "the node is gone, and the replacement is abandoned",
			change: func(s *plan.State) {
				s.NodeProblem = "node n1 does not exist"
				s.Abandon = plan.ConfirmedAbandon
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "abandon it",
		},
		{
			name:       "a failure is saved",
			change:     func(s *plan.State) { s.Saved = savedState(attemptFailed) },
			wantKind:   plan.StartVerifyJob,
			wantReason: "StartVerifyJob",
		},
		{
			name:       "no attempt is known",
			change:     func(s *plan.State) { s.Saved = savedState() },
			wantKind:   plan.Wait,
			wantReason: "OSDIDTaken",
			wantText:   "delete deployment rook-ceph-osd-5",
		},
		{
			name: "verified",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Succeeded
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "verified before its Job has ended",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Running
				s.Verified = true
			},
			wantKind:   plan.Handover,
			wantReason: "Handover",
		},
		{
			name: "claimed and incomplete",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.NewOSDFound = false
				s.Incomplete = true
				s.PrepareProblem = "OSDIDClaimed: osd.5 is claimed"
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
			wantText:   "OSDIDClaimed",
		},
		{
			name: "claimed and incomplete, and an earlier failure is saved",
			change: func(s *plan.State) {
				s.PrepareJob = plan.Failed
				s.NewOSDFound = false
				s.Incomplete = true
				s.Saved = savedState(attemptFailed)
			},
			wantKind:   plan.RecordPrepareFailure,
			wantReason: "RecordPrepareFailure",
		},
		{
			name: "claimed and incomplete, and that is saved",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Failed
			},
			wantKind:   plan.Wait,
			wantReason: "PrepareFailed",
			wantText:   "claimed by the failed attempt",
		},
		{
			name: "claimed and incomplete, and the next try is due",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Retry
			},
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name:       "claimed and incomplete, and its Job is gone",
			change:     savedAsIncomplete,
			wantKind:   plan.Reclaim,
			wantReason: "Reclaim",
			wantText:   "the next attempt on /dev/sdx",
		},
		{
			name: "the id is reclaimed",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.PrepareJob = plan.Retry
				s.Destroyed = true
				s.UUID = zeroUUID
				s.New = false
			},
			wantKind:   plan.DeletePrepareJob,
			wantReason: "DeletePrepareJob",
		},
		{
			name: "the id is reclaimed, and the Job is deleted",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.Destroyed = true
				s.UUID = zeroUUID
				s.New = false
			},
			wantKind:   plan.ClaimDisk,
			wantReason: "ClaimDisk",
		},
		{
			name: "incomplete, and it has run",
			change: func(s *plan.State) {
				savedAsIncomplete(s)
				s.New = false
			},
			wantKind:   plan.Wait,
			wantReason: "NotVerified",
			wantText:   "ceph osd destroy 5",
		},
	} {
		s := base(c.change)
		action := plan.Next(s)
		if err := checkPreconditions(s, action); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if action.Kind != c.wantKind || action.Reason != c.wantReason || !strings.Contains(action.String(), c.wantText) {
			t.Errorf("%s: Next = %+v, want %s with the reason %s and the text %q", c.name, action, c.wantKind, c.wantReason, c.wantText)
		}
	}
}

// Each wait has the right phase and reason, and its text says what it waits for.
func TestWaitsNameTheBlocker(t *testing.T) {
	drainingOSD := func(change func(*plan.State)) plan.State {
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			UUID:           oldUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			Replicas:       1,
			Saved:          savedState(drainStarted),
			UsageKnown:     true,
		}
		change(&s)
		return s
	}
	destroyedOSD := func(change func(*plan.State)) plan.State {
		return drainingOSD(func(s *plan.State) {
			s.Destroyed = true
			s.UUID = zeroUUID
			s.Replicas = 0
			s.ReadyForSwap = true
			change(s)
		})
	}

	for _, c := range []struct {
		state                plan.State
		wantPhase            cephv1.OSDReplacementPhase
		wantReason, wantText string
	}{
		{
			state: drainingOSD(func(s *plan.State) {
				s.Safety = plan.Unsafe
				s.SafetyWhy = "PGs are mapped to it"
				s.Up = true
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "Draining",
			wantText:   "its data is being moved",
		},
		{
			state: drainingOSD(func(s *plan.State) {
				s.Safety = plan.Unsafe
				s.DrainStalled = true
				s.Up = true
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "DrainStalled",
			wantText:   "no other OSD",
		},
		{
			state: drainingOSD(func(s *plan.State) {
				s.In = true
				s.QueueReason = "it waits for osd.3"
			}),
			wantPhase:  cephv1.OSDReplacementAccepted,
			wantReason: "Queued",
			wantText:   "osd.3",
		},
		{
			state: drainingOSD(func(s *plan.State) {
				s.CephAnswered = false
				s.Unreachable = "timed out"
			}),
			wantPhase:  cephv1.OSDReplacementDraining,
			wantReason: "CephUnreachable",
			wantText:   "timed out",
		},
		{
			state: drainingOSD(func(s *plan.State) {
				s.Replicas = 0
				s.Pods = []string{"p1"}
				s.StuckPod = &cephv1.Problem{Message: "node n1 does not answer"}
			}),
			wantPhase:  cephv1.OSDReplacementDestroying,
			wantReason: "PodsTerminating",
			wantText:   "node n1 does not answer",
		},
		{
			state:      destroyedOSD(func(*plan.State) {}),
			wantPhase:  cephv1.OSDReplacementReadyForSwap,
			wantReason: "AwaitingSwap",
			wantText:   "serial OLD, /dev/sdb on node n1",
		},
		{
			state: destroyedOSD(func(s *plan.State) {
				s.DiskQuestion = "two disks could be meant"
			}),
			wantPhase:  cephv1.OSDReplacementReadyForSwap,
			wantReason: "NewDiskAmbiguous",
			wantText:   "with the option --with",
		},
		{
			state: destroyedOSD(func(s *plan.State) {
				s.Saved = savedState(attemptFailed)
				s.PrepareJob = plan.Failed
			}),
			wantPhase:  cephv1.OSDReplacementProvisioning,
			wantReason: "PrepareFailed",
			wantText:   "mkfs failed",
		},
	} {
		action := plan.Next(c.state)
		if action.Kind != plan.Wait || action.Phase != c.wantPhase || action.Reason != c.wantReason || !strings.Contains(action.String(), c.wantText) {
			t.Errorf("Next = %+v, want a wait in the phase %s with the reason %s and the text %q", action, c.wantPhase, c.wantReason, c.wantText)
		}
	}
}

// A saved state survives its encoding. A malformed one, and that of another OSD, are errors, and an empty one is no state.
func TestSavedStateRoundTrip(t *testing.T) {
	saved := savedState(encrypted, withDB, drainStarted, attemptFailed)
	got, err := plan.ParseSavedState(saved.Encode(), 5)
	if err != nil || got.Encode() != saved.Encode() {
		t.Fatalf("ParseSavedState = %+v, %v; want %+v", got, err, saved)
	}

	for _, bad := range []string{"{", "{}", "null", saved.Encode()[:40], `{"uuid":"x","node":"n","record":{"id":5,"uuid":"y"}}`} {
		if got, err := plan.ParseSavedState(bad, 5); err == nil {
			t.Errorf("%q is read as %+v, want an error", bad, got)
		}
	}

	if _, err := plan.ParseSavedState(saved.Encode(), 6); err == nil {
		t.Error("the saved state of osd.5 is accepted for osd.6, want an error")
	}

	if got, err := plan.ParseSavedState("", 5); got != nil || err != nil {
		t.Errorf("ParseSavedState of an empty string = %+v, %v; want nil and no error", got, err)
	}
}

// An id reused by another OSD is never reclaimed. The stale Deployment is deleted once that OSD's
// node is known.
func TestReusedID(t *testing.T) {
	for _, change := range []func(*plan.SavedState){attemptStarted, attemptFailed, idLost, attemptIncomplete, withDB} {
		for _, job := range plan.JobStates() {
			for _, abandon := range []plan.Abandon{plan.NoAbandon, plan.ConfirmedAbandon} {
				for _, otherNode := range []string{"", "n9"} {
					for _, foundHere := range []bool{false, true} {
						s := plan.State{
							ID:               5,
							Saved:            savedState(change),
							InProgress:       true,
							DoNotReconcile:   true,
							ReadyForSwap:     true,
							CephAnswered:     true,
							Exists:           true,
							New:              true,
							UUID:             newUUID,
							NoData:           true,
							Safety:           plan.Safe,
							PrepareJob:       job,
							Abandon:          abandon,
							FoundOnOtherNode: otherNode,
							ForeignUUID:      true,
							NewOSDFound:      foundHere && otherNode == "",
						}

						switch action := plan.Next(s); {
						case action.Kind == plan.Reclaim || action.Kind == plan.Purge || action.Kind == plan.DeleteDeployment:
							t.Errorf("Next(%+v) = %s, want nothing to be reclaimed, purged or deleted", s, action.Kind)
						case otherNode != "" && job == plan.NoJob && action.Kind != plan.DeleteStaleDeployment:
							t.Errorf("with the other OSD's node known, Next = %+v, want DeleteStaleDeployment", action)
						case otherNode == "" && action.Kind == plan.DeleteStaleDeployment:
							t.Errorf("with the other OSD's node unknown, Next = %+v, want the Deployment to stay", action)
						}
					}
				}
			}
		}
	}

	s := plan.State{
		ID:             5,
		Saved:          savedState(attemptFailed),
		InProgress:     true,
		DoNotReconcile: true,
		CephAnswered:   true,
		Exists:         true,
		New:            true,
		UUID:           newUUID,
		Safety:         plan.Safe,
		PrepareJob:     plan.Retry,
		ForeignUUID:    true,
	}
	if action := plan.Next(s); action.Reason != "OSDIDTaken" || !action.NeedsPerson() || action.Hint() == "" {
		t.Errorf("with a foreign UUID, Next = %+v, want it blocked by OSDIDTaken, with a remedy", action)
	}

	s.ForeignUUID = false
	if action := plan.Next(s); action.Kind != plan.Reclaim {
		t.Errorf("with the UUID of an attempt, Next = %+v, want Reclaim", action)
	}
}

// Purging a new OSD before its Deployment is rebuilt leaves no orphaned Deployment.
func TestANewOSDThatIsPurged(t *testing.T) {
	for _, c := range []struct {
		replicas int32
		exists   bool
		want     plan.Kind
	}{
		{want: plan.DeleteDeployment},
		{replicas: 1, want: plan.DropSavedState},
		{exists: true, want: plan.DropSavedState},
	} {
		action := plan.Next(plan.State{ID: 5, Saved: savedState(handedOver), CephAnswered: true, Exists: c.exists, Destroyed: c.exists, Replicas: c.replicas})
		if action.Kind != c.want {
			t.Errorf("with %d replicas and Exists = %t, Next = %+v, want %s", c.replicas, c.exists, action, c.want)
		}
	}
}

// A cancel does not start a second pod while the first is terminating.
func TestACancelWaitsForThePod(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		Exists:         true,
		In:             true,
		Weight:         1,
		UUID:           oldUUID,
		InProgress:     true,
		DoNotReconcile: true,
		Saved:          savedState(drainStarted),
		Pods:           []string{"p1"},
		StuckPod:       &cephv1.Problem{Message: "node n1 does not answer"},
	}
	if action := plan.Next(s); action.Reason != "PodsTerminating" || action.Phase != cephv1.OSDReplacementCancelling || !action.NeedsPerson() {
		t.Errorf("with a pod, Next = %+v, want the phase Cancelling, blocked by PodsTerminating", action)
	}

	s.Pods, s.StuckPod = nil, nil
	if action := plan.Next(s); action.Kind != plan.Release {
		t.Errorf("without a pod, Next = %+v, want Release", action)
	}
}

// An OSD on a deleted node can be abandoned without wiping.
func TestAbandonOnDeletedNode(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		InProgress:     true,
		DoNotReconcile: true,
		ReadyForSwap:   true,
		Abandon:        plan.ConfirmedAbandon,
		Saved:          savedState(withDB),
		NodeProblem:    "node n1 does not exist",
	}
	if action := plan.Next(s); action.Kind != plan.Wait || !action.NeedsPerson() {
		t.Errorf("with the node missing only from the cache, Next = %+v, want a blocked wait", action)
	}

	s.NodeGone = true
	if action := plan.Next(s); action.Kind != plan.DeleteDeployment || !strings.Contains(action.Message, "not wiped") {
		t.Errorf("with the node gone, Next = %+v, want DeleteDeployment with the text \"not wiped\"", action)
	}

	s.ZapJob = plan.Running
	if action := plan.Next(s); action.Kind != plan.DeleteZapJob {
		t.Errorf("with a Job for that node, Next = %+v, want DeleteZapJob", action)
	}
}

// The id of a raw, unencrypted ("plain") OSD can only disappear through a manual purge, because ceph-volume and its rollback
// are not used for it.
func TestPurgedAfterTheClaim(t *testing.T) {
	s := plan.State{
		ID:             5,
		CephAnswered:   true,
		InProgress:     true,
		DoNotReconcile: true,
		ReadyForSwap:   true,
		Requested:      true,
		Saved:          savedState(rawAttempt),
		PrepareJob:     plan.Failed,
	}
	if action := plan.Next(s); action.Kind != plan.DeletePrepareJob {
		t.Errorf("for a plain OSD with a Job, Next = %+v, want DeletePrepareJob", action)
	}

	s.PrepareJob = plan.NoJob
	if action := plan.Next(s); action.Kind != plan.DeleteDeployment {
		t.Errorf("for a plain OSD without a Job, Next = %+v, want DeleteDeployment", action)
	}

	s.Saved = savedState(attemptFailed)
	if action := plan.Next(s); action.Kind != plan.RecordIDLost {
		t.Errorf("after a failure of ceph-volume, Next = %+v, want RecordIDLost", action)
	}
}
