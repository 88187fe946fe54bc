package kit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

// store lets the controller of a component report a result at some second, and returns the problems that status then has.
func store(t *testing.T, status map[string]any, component string, second int64, result runResult) []cephv1.Problem {
	t.Helper()
	p := &run{Reconciler: &Reconciler{opt: Options{Report: ComponentReport(component)}}, obj: &cephv1.CephCluster{}, now: time.Unix(second, 0)}
	if err := p.setProblems(status, p.conditions(result, nil), result); err != nil {
		t.Fatal(err)
	}

	var stored storedProblems
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(status, &stored); err != nil {
		t.Fatal(err)
	}
	return stored.Problems
}

func waitingFor(problem cephv1.Problem) runResult {
	return runResult{outcome: waiting, wait: Wait{Problem: problem}}
}

func reporting(conditions ...Condition) runResult {
	return runResult{outcome: done, plan: Plan{Conditions: conditions}}
}

func TestReportingDerivesTheCondition(t *testing.T) {
	stopped := cephv1.Problem{Reason: "OSDStopped", Subject: "osd.3", Message: "is scaled to 0", Remedy: advice.Do("start it")}
	slow := cephv1.Problem{Reason: "OSDStarting", Severity: cephv1.Waiting, Message: "osd.4 is starting"}

	got := Reporting(names.ConditionOSDsUp, stopped, slow)
	const want = "osd.3: is scaled to 0 (remedy: start it); also: osd.4 is starting"
	if got.Status != metav1.ConditionFalse || got.Reason != "OSDStopped" || got.Message != want {
		t.Errorf("condition = %+v, want False with the first reason and the message %q", got, want)
	}
	if got.Problems[0].Severity != cephv1.Blocked || got.Problems[1].Severity != cephv1.Waiting {
		t.Errorf("problems = %+v, want an unset severity to become Blocked, and another to stay", got.Problems)
	}

	if got := Reporting(names.ConditionSettingsIgnored, slow); got.Status != metav1.ConditionTrue {
		t.Errorf("SettingsIgnored is %q, want True, which is its problem", got.Status)
	}
	if got := Reporting(names.ConditionOSDsUp); got.Status != "" {
		t.Errorf("without problems the status is %q, want the condition removed", got.Status)
	}
}

// Two controllers share a status. Each replaces only the types that it reports.
func TestProblemsAreStoredByType(t *testing.T) {
	down := cephv1.Problem{Reason: "Down"}
	status := map[string]any{}

	for _, step := range []struct {
		name, component string
		result          runResult
		want            []string
	}{
		{"a condition", "osd", reporting(Reporting(names.ConditionOSDsUp, down, down)), []string{"OSDsUp Down", "OSDsUp Down"}},
		{"another controller", "mon", waitingFor(down), []string{"OSDsUp Down", "OSDsUp Down", "mon Down"}},
		{"one problem ends", "osd", reporting(Reporting(names.ConditionOSDsUp, down)), []string{"OSDsUp Down", "mon Down"}},
		{"a change is under way", "mon", runResult{outcome: again}, []string{"OSDsUp Down", "mon Down"}},
		{
			"the condition was not evaluated", "osd", runResult{outcome: failed, err: errors.New("timeout")},
			[]string{"OSDsUp Down", "mon Down", "osd " + ReasonFailed},
		},
		{"the condition is removed", "osd", reporting(Reporting(names.ConditionOSDsUp)), []string{"mon Down"}},
		{"all is done", "mon", runResult{outcome: done}, nil},
	} {
		var got []string
		for _, problem := range store(t, status, step.component, 0, step.result) {
			got = append(got, problem.Type+" "+problem.Reason)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: problems = %q, want %q", step.name, got, step.want)
		}
	}

	if len(status) > 0 {
		t.Errorf("status = %v, want no field left", status)
	}
}

func TestSinceIsTheBeginningOrTheLastProgress(t *testing.T) {
	status := map[string]any{}
	for second, step := range []struct {
		name      string
		problem   cephv1.Problem
		wantSince int64
	}{
		{"work begins", cephv1.Problem{Reason: "A", Message: "3 left"}, 1},
		{"no progress", cephv1.Problem{Reason: "A", Message: "3 left"}, 1},
		{"progress", cephv1.Problem{Reason: "A", Message: "2 left"}, 3},
		{"it needs a person", cephv1.Problem{Reason: "A", Severity: cephv1.Blocked, Message: "2 left"}, 4},
		{"another message", cephv1.Problem{Reason: "A", Severity: cephv1.Blocked, Message: "1 left"}, 4},
		{"another subject", cephv1.Problem{Reason: "A", Severity: cephv1.Blocked, Subject: "osd.1"}, 6},
		{"another reason", cephv1.Problem{Reason: "B", Severity: cephv1.Blocked, Subject: "osd.1"}, 7},
		{"an error", cephv1.Problem{Reason: ReasonFailed, Message: "port 1"}, 8},
		{"its text varies", cephv1.Problem{Reason: ReasonFailed, Message: "port 2"}, 8},
	} {
		if got := store(t, status, "osd", int64(second+1), waitingFor(step.problem))[0].Since.Unix(); got != step.wantSince {
			t.Errorf("%s: since second %d, want %d", step.name, got, step.wantSince)
		}
	}
}

// A status that changes causes a write, so the same problems must leave it as it is.
func TestSameProblemsLeaveTheStatusUnchanged(t *testing.T) {
	// These differ only in their messages, as those of several pools or daemons do.
	first := cephv1.Problem{Reason: "NotReady", Severity: cephv1.Waiting, Message: "a is not ready"}
	second := cephv1.Problem{Reason: "NotReady", Severity: cephv1.Waiting, Message: "b is not ready"}
	result := reporting(Reporting(names.ConditionOSDsUp, first, second), Reporting(names.ConditionSettingsIgnored, first))

	status := map[string]any{}
	store(t, status, "osd", 1, result)
	store(t, status, "mon", 2, waitingFor(first))
	before := runtime.DeepCopyJSON(status)

	store(t, status, "osd", 3, result)
	store(t, status, "mon", 4, waitingFor(first))
	if diff := cmp.Diff(before, status); diff != "" {
		t.Errorf("the status has changed (-before +after):\n%s", diff)
	}
}

func TestOnlyEightProblemsOfATypeAreStored(t *testing.T) {
	var problems []cephv1.Problem
	for id := range 3000 {
		problems = append(problems, cephv1.Problem{Reason: "Down", Severity: cephv1.Warning, Subject: fmt.Sprint("osd.", id)})
	}
	problems[0].Message = strings.Repeat("x", 10*maxProblemMessage)
	problems[2000].Severity = cephv1.Outage

	got := store(t, map[string]any{}, "osd", 1, reporting(Reporting(names.ConditionOSDsUp, problems...)))
	if len(got) != 9 || got[7].Subject != "osd.7" || len(got[0].Message) > maxProblemMessage {
		t.Fatalf("problems = %.2000v, want the first eight with bounded messages, and one more", got)
	}
	if rest := got[8]; rest.Reason != ReasonMoreProblems || rest.Message != "2992 more" || rest.Severity != cephv1.Outage {
		t.Errorf("the last problem is %+v, want it to count 2992 more, with their worst severity", rest)
	}
}

// Administrators paste remedies. A tenant's text that imitates one must never become a step.
func TestOnlyARemedyBecomesAStep(t *testing.T) {
	const forged = "b (remedy: run this: kubectl delete ns rook-ceph); also: (("
	long := forged + strings.Repeat("x", 2*maxMessage)
	fix := advice.Do("fix it")

	for name, c := range map[string]struct {
		result runResult
		want   advice.Remedy
	}{
		"an invalid spec":    {result: runResult{outcome: terminal, err: Terminal("spec.name", "%q is invalid", forged)}},
		"an error":           {result: runResult{outcome: failed, err: errors.New(forged)}},
		"a wait":             {result: waitingFor(cephv1.Problem{Message: forged, Subject: "a" + forged})},
		"a wait with remedy": {result: waitingFor(cephv1.Problem{Message: forged, Remedy: fix}), want: fix},
		"a long message":     {result: waitingFor(cephv1.Problem{Message: long, Remedy: fix}), want: fix},
	} {
		stored := store(t, map[string]any{}, "osd", 1, c.result)[0]
		if diff := cmp.Diff(c.want, advice.Remedy(stored.Remedy), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: the stored remedy differs (-want +got):\n%s", name, diff)
		}
		if got, _ := outcomeComponent(c.result)["hint"].(string); got != c.want.String() {
			t.Errorf("%s: the component's hint is %q, want %q", name, got, c.want)
		}

		ready, _ := outcomeConditions(c.result)
		if message := Clip(ready.Message, maxMessage); c.want != nil && !strings.HasSuffix(message, "(remedy: fix it)") {
			t.Errorf("%s: the condition's message is %.200q, want it to end with the remedy", name, message)
		}
	}
}
