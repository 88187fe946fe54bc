package replace

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// savedBy returns the saved state that a plan writes.
func savedBy(t *testing.T, result kit.Plan) *plan.SavedState {
	t.Helper()
	got, err := plan.ParseSavedState(result.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplacementStateAnnotation], 5)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// Every event goes to both the Deployment, for the user, and the CephCluster, for monitoring.
func TestEventsAreOnBothObjects(t *testing.T) {
	deployment := &appsv1.Deployment{Namespace: "ns", Name: spec.Name(5), UID: "uid", ResourceVersion: "1"}
	saved := plan.SavedState{
		UUID:    "u",
		Node:    "n1",
		Record:  wire.OSD{ID: 5, UUID: "u", Data: wire.Part{Path: "/dev/sdb", Serial: "S"}},
		Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx"},
	}
	observed := observe.Observed{
		Deployment: deployment,
		Jobs:       jobs.Found{Close: &batchv1.Job{}, Zap: &batchv1.Job{}},
		State: plan.State{
			ID:      5,
			Saved:   &saved,
			Initial: saved,
			Refusal: &cephv1.Problem{Reason: "R", Message: "m"},
			Match:   &wire.Match{OSD: 5, Device: "/dev/sdx", Warnings: []string{"it is smaller"}},
		},
	}

	events := 0
	for _, kind := range []plan.Kind{
		plan.Refuse,
		plan.ClearRefusal,
		plan.Accept,
		plan.RestoreInProgress,
		plan.ClearReadyForSwap,
		plan.RecordDrainStart,
		plan.Out,
		plan.Stop,
		plan.StopDestroyedOSD,
		plan.Down,
		plan.Destroy,
		plan.MarkReadyForSwap,
		plan.RecordNodeDisks,
		plan.ClaimDisk,
		plan.RecordPrepareFailure,
		plan.RecordIDLost,
		plan.Reclaim,
		plan.Handover,
		plan.Complete,
		plan.DropSavedState,
		plan.In,
		plan.Reweight,
		plan.Release,
		plan.Purge,
		plan.DeleteDeployment,
		plan.RecordInPlace,
		plan.StopWorkingOSD,
		plan.OfferSwap,
		plan.StopFailedOSD,
		plan.ForceDestroy,
		plan.SetCrushWeight,
		plan.SetOverrideWeight,
	} {
		result := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: kind, Message: "what is done"})
		if result.Err != nil {
			t.Errorf("%s: Effect fails with %v, want no error", kind, result.Err)
		}

		var onCluster, onDeployment []string
		for _, e := range result.Events {
			if e.Object != nil && e.Object != kit.Object(deployment) {
				t.Errorf("%s: an event on %T, want it on the CephCluster or the Deployment", kind, e.Object)
			}
			if !strings.HasPrefix(e.Message, "osd.5: ") {
				t.Errorf("%s does not name the OSD: %q", kind, e.Message)
			}
			if e.Object == nil {
				onCluster = append(onCluster, e.Reason+" "+e.Message)
			} else {
				onDeployment = append(onDeployment, e.Reason+" "+e.Message)
			}
			events++
		}
		if diff := cmp.Diff(onCluster, onDeployment); diff != "" {
			t.Errorf("%s (-on the CephCluster +on the Deployment):\n%s", kind, diff)
		}
	}

	if events < 40 {
		t.Errorf("the steps have %d events, want at least 40", events)
	}
}

// The time of the first refusal is recorded and not updated.
func TestRefusalTimestamp(t *testing.T) {
	deployment := &appsv1.Deployment{Namespace: "ns", Name: spec.Name(5)}
	for earlierRefusal, wantRecorded := range map[string]bool{"": true, "InsufficientCapacity: another": false} {
		observed := observe.Observed{
			Deployment: deployment,
			State:      plan.State{ID: 5, RefusedText: earlierRefusal, Refusal: &cephv1.Problem{Reason: "R"}},
		}

		result := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.Refuse})
		if _, got := result.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplaceRefusedSinceAnnotation]; got != wantRecorded {
			t.Errorf("after the refusal %q, the time is recorded: %t, want %t", earlierRefusal, got, wantRecorded)
		}
	}
}

// Every reason of an event is in the documentation.
func TestReasonsOfEventsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "docs", "reference", "osd-replacement.md"))
	if err != nil {
		t.Fatal(err)
	}

	found := 0
	for _, file := range []string{"steps.go", "effect.go"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, reason := range regexp.MustCompile(`"OSDReplace[A-Za-z]+"`).FindAllString(string(source), -1) {
			found++
			if !strings.Contains(string(doc), "`"+strings.Trim(reason, `"`)+"`") {
				t.Errorf("%s of %s is not in docs/reference/osd-replacement.md", reason, file)
			}
		}
	}

	if found < 20 {
		t.Errorf("the source has %d reasons, want at least 20", found)
	}
}

// Verification reruns the prepare Job on the same disk.
func TestVerifyJob(t *testing.T) {
	saved := &plan.SavedState{UUID: "u5", Node: "n1", Host: "n1", Record: wire.OSD{ID: 5, UUID: "u5", Mode: "raw"}}
	saved.Attempt = &plan.Attempt{Number: 1, Device: "/dev/disk/by-id/x"}
	observed := observe.Observed{
		Deployment: &appsv1.Deployment{},
		JobInputs:  jobs.Inputs{Cluster: podspec.Cluster{Namespace: "ns"}},
		State:      plan.State{ID: 5, Saved: saved},
	}

	result := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.StartVerifyJob})
	if result.Err != nil {
		t.Fatal(result.Err)
	}

	// The outer Confirmed plans again, and the inner one is the guard.
	guarded := result.Do[0].(kit.Confirmed).Then.(kit.Confirmed)
	job := guarded.Then.(kit.Create).Object.(*batchv1.Job)
	request := job.Spec.Template.Spec.Containers[0].Env[0].Value
	if job.Name != spec.MakeName(5) || guarded.Check.(guard.Guard).For != plan.StartVerifyJob || !strings.Contains(request, "/dev/disk/by-id/x") {
		t.Errorf("Job %s has the guard %+v and the environment %v, want %s, guarded for StartVerifyJob, on the same disk",
			job.Name, guarded.Check, job.Spec.Template.Spec.Containers[0].Env, spec.MakeName(5))
	}
}

// Reclaim and Purge concern an OSD without data, so they skip Ceph's own safety check if Ceph does not report the OSD safe.
// Destroy concerns an OSD that had data, and never skips it.
func TestWhenCephsCheckIsSkipped(t *testing.T) {
	for _, c := range []struct {
		kind        plan.Kind
		safety      plan.Answer
		wantSkipped bool
	}{
		{kind: plan.Reclaim, safety: plan.Safe},
		{kind: plan.Reclaim, safety: plan.Unsafe, wantSkipped: true},
		{kind: plan.Purge, safety: plan.Safe},
		{kind: plan.Purge, safety: plan.Unsafe, wantSkipped: true},
		{kind: plan.Destroy, safety: plan.Safe},
		{kind: plan.Destroy, safety: plan.Unsafe},
	} {
		observed := observe.Observed{
			Deployment: &appsv1.Deployment{},
			State:      plan.State{ID: 5, Safety: c.safety, NoData: true, Saved: &plan.SavedState{UUID: "u5"}},
		}

		result := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: c.kind})
		confirmed, ok := result.Do[0].(kit.Confirmed).Then.(kit.Confirmed)
		if !ok || confirmed.Check == nil || confirmed.Then.(Command).ProvenEmpty != c.wantSkipped {
			t.Errorf("%s, %v: the effect is %+v, want a guarded command with ProvenEmpty = %t", c.kind, c.safety, result.Do[0], c.wantSkipped)
		}
	}
}

// The saved state records whether the OSD is incomplete.
func TestFailureIsSaved(t *testing.T) {
	for _, c := range []struct {
		name           string
		replaced       *wire.Replaced
		wantIncomplete string
	}{
		{name: "no report"},
		{
			name:           "the OSD is incomplete",
			replaced:       &wire.Replaced{Result: wire.Failed, Reason: wire.NotVerified, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantIncomplete: "v5",
		},
		{
			name:           "claimed, and incomplete",
			replaced:       &wire.Replaced{Result: wire.Refused, Reason: wire.OSDIDClaimed, Slot: wire.SlotNew, SlotUUID: "v5"},
			wantIncomplete: "v5",
		},
		{
			name:     "another OSD is incomplete",
			replaced: &wire.Replaced{Result: wire.Failed, Reason: wire.NotVerified, Slot: wire.SlotNew, SlotUUID: "w5"},
		},
		{
			name:     "only a sibling has changed",
			replaced: &wire.Replaced{Result: wire.Failed, Reason: wire.SiblingChanged, Slot: wire.SlotNew, SlotUUID: "v5"},
		},
	} {
		saved := &plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{ID: 5, UUID: "u5"}, Attempt: &plan.Attempt{Number: 4, Device: "/dev/sdx"}}
		observed := observe.Observed{Deployment: &appsv1.Deployment{}, State: plan.State{ID: 5, UUID: "v5", Saved: saved}, Replaced: c.replaced}

		got := savedBy(t, Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.RecordPrepareFailure}))
		if got.Attempt.Incomplete != c.wantIncomplete || got.Attempt.Number != 4 {
			t.Errorf("%s: the saved attempt is %+v, want number 4 with Incomplete = %q", c.name, got.Attempt, c.wantIncomplete)
		}
	}
}

// The saved attempt takes over whether the failure is final, whatever it said before.
func TestFinalIsSaved(t *testing.T) {
	for _, final := range []bool{false, true} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 3, Device: "/dev/sdx", Final: !final},
		}

		observed := observe.Observed{
			Deployment: &appsv1.Deployment{},
			State:      plan.State{ID: 5, Saved: saved, FailureIsFinal: final},
		}

		got := savedBy(t, Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.RecordPrepareFailure}))
		if got.Attempt.Final != final {
			t.Errorf("the saved attempt is %+v, want Final = %t", got.Attempt, final)
		}
	}
}

// Every plan.Kind but None and Wait has a row in steps, and steps has no other rows.
func TestEveryStepHasARow(t *testing.T) {
	source, err := os.ReadFile(filepath.Join("plan", "next.go"))
	if err != nil {
		t.Fatal(err)
	}

	rows := steps()
	for _, match := range regexp.MustCompile(`Kind = "(\w+)"`).FindAllSubmatch(source, -1) {
		kind := plan.Kind(match[1])
		if rows[kind].effect == nil && kind != plan.None && kind != plan.Wait {
			t.Errorf("%s has no effect", kind)
		}
		delete(rows, kind)
	}

	if len(rows) > 0 {
		t.Errorf("%d rows have no step, want none", len(rows))
	}
}

// A later release has added a field to the state of a replacement, and is rolled back.
func TestSavingKeepsTheFieldsOfALaterRelease(t *testing.T) {
	deployment := &appsv1.Deployment{Annotations: map[string]string{names.ReplacementStateAnnotation: `{"uuid":"u","later":1}`}}
	b := &builder{observed: observe.Observed{Deployment: deployment}, patched: deployment.DeepCopy(), toSave: plan.SavedState{UUID: "u", Replaced: "v"}}

	b.saveIn(names.ReplacedAnnotation)
	if got := b.patched.Annotations[names.ReplacedAnnotation]; !strings.Contains(got, `"later":1`) || !strings.Contains(got, `"replaced":"v"`) {
		t.Errorf("the saved state is %s, want the new uuid and the unknown field", got)
	}
}
