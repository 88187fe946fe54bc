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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
func savedBy(t *testing.T, p kit.Plan) *plan.SavedState {
	t.Helper()
	n, err := plan.ParseSavedState(p.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplacementStateAnnotation], 5)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Every event goes to both the Deployment, for the user, and the CephCluster, for monitoring.
func TestEventsAreOnBothObjects(t *testing.T) {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(5), UID: "uid", ResourceVersion: "1"}}
	saved := plan.SavedState{
		UUID:    "u",
		Node:    "n1",
		Record:  wire.OSD{ID: 5, UUID: "u", Data: wire.Part{Path: "/dev/sdb", Serial: "S"}},
		Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdx"},
	}
	observed := observe.Observed{
		Deployment: d,
		Jobs:       jobs.Found{Close: &batchv1.Job{}, Zap: &batchv1.Job{}},
		State: plan.State{
			ID:      5,
			Saved:   &saved,
			Initial: saved,
			Refusal: &plan.Refusal{Reason: "R", Message: "m"},
			Match:   &wire.Match{OSD: 5, Device: "/dev/sdx", Warnings: []string{"it is smaller"}},
		},
	}

	events := 0
	for _, k := range []plan.Kind{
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
		p := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: k, Message: "what is done"})
		if p.Err != nil {
			t.Errorf("%s: Effect fails with %v, want no error", k, p.Err)
		}

		on := map[bool][]string{}
		for _, e := range p.Events {
			if e.Object != nil && e.Object != kit.Object(d) {
				t.Errorf("%s: an event on %T, want it on the CephCluster or the Deployment", k, e.Object)
			}
			if !strings.HasPrefix(e.Message, "osd.5: ") {
				t.Errorf("%s does not name the OSD: %q", k, e.Message)
			}
			on[e.Object != nil] = append(on[e.Object != nil], e.Reason+" "+e.Message)
			events++
		}
		if diff := cmp.Diff(on[false], on[true]); diff != "" {
			t.Errorf("%s (-on the CephCluster +on the Deployment):\n%s", k, diff)
		}
	}

	if events < 40 {
		t.Errorf("the steps have %d events, want at least 40", events)
	}
}

// The time of the first refusal is recorded and not updated.
func TestRefusalTimestamp(t *testing.T) {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(5)}}
	for before, wantRecorded := range map[string]bool{"": true, "InsufficientCapacity: another": false} {
		observed := observe.Observed{
			Deployment: d,
			State:      plan.State{ID: 5, RefusedText: before, Refusal: &plan.Refusal{Reason: "R"}},
		}

		p := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.Refuse})
		if _, got := p.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplaceRefusedSinceAnnotation]; got != wantRecorded {
			t.Errorf("after the refusal %q, the time is recorded: %t, want %t", before, got, wantRecorded)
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

	p := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.StartVerifyJob})
	if p.Err != nil {
		t.Fatal(p.Err)
	}

	c := p.Do[0].(kit.Confirmed).Then.(kit.Confirmed)
	job := c.Then.(kit.Create).Object.(*batchv1.Job)
	request := job.Spec.Template.Spec.Containers[0].Env[0].Value
	if job.Name != spec.MakeName(5) || c.Check.(guard.Guard).For != plan.StartVerifyJob || !strings.Contains(request, "/dev/disk/by-id/x") {
		t.Errorf("Job %s has the guard %+v and the environment %v, want %s, guarded for StartVerifyJob, on the same disk",
			job.Name, c.Check, job.Spec.Template.Spec.Containers[0].Env, spec.MakeName(5))
	}
}

// Ceph's own check is skipped only for what it cannot judge, and never for an OSD with data.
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

		p := Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: c.kind})
		confirmed, ok := p.Do[0].(kit.Confirmed).Then.(kit.Confirmed)
		if !ok || confirmed.Check == nil || confirmed.Then.(Command).ProvenEmpty != c.wantSkipped {
			t.Errorf("%s, %v: the effect is %+v, want a guarded command with ProvenEmpty = %t", c.kind, c.safety, p.Do[0], c.wantSkipped)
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

		n := savedBy(t, Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.RecordPrepareFailure}))
		if n.Attempt.Incomplete != c.wantIncomplete || n.Attempt.Number != 4 {
			t.Errorf("%s: the saved attempt is %+v, want number 4 with Incomplete = %q", c.name, n.Attempt, c.wantIncomplete)
		}
	}
}

// The saved state records whether the failure came from a node report.
func TestFinalIsSaved(t *testing.T) {
	for _, reported := range []bool{false, true} {
		saved := &plan.SavedState{
			UUID:    "u5",
			Node:    "n1",
			Record:  wire.OSD{ID: 5, UUID: "u5"},
			Attempt: &plan.Attempt{Number: 3, Device: "/dev/sdx", Final: !reported},
		}

		observed := observe.Observed{
			Deployment: &appsv1.Deployment{},
			State:      plan.State{ID: 5, Saved: saved, FailureIsFinal: reported},
		}

		n := savedBy(t, Effect(&cephv1.CephCluster{}, observed, plan.Action{Kind: plan.RecordPrepareFailure}))
		if n.Attempt.Final != reported {
			t.Errorf("the saved attempt is %+v, want Final = %t", n.Attempt, reported)
		}
	}
}

func TestEveryStepHasARow(t *testing.T) {
	source, err := os.ReadFile(filepath.Join("plan", "next.go"))
	if err != nil {
		t.Fatal(err)
	}

	rows := steps()
	for _, m := range regexp.MustCompile(`Kind = "(\w+)"`).FindAllSubmatch(source, -1) {
		k := plan.Kind(m[1])
		if rows[k].effect == nil && k != plan.None && k != plan.Wait {
			t.Errorf("%s has no effect", k)
		}
		delete(rows, k)
	}

	if len(rows) > 0 {
		t.Errorf("%d rows have no step, want none", len(rows))
	}
}
