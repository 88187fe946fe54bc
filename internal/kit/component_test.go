package kit

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

	"github.com/castellan-storage/castellan/internal/advice"
)

// The steps are successive reconciles of one object. Step n runs at second n, so at(n) is the time of that step.
func TestComponentFollowsTheOutcome(t *testing.T) {
	type component = cephv1.ComponentStatus
	at := func(second int64) metav1.Time { return metav1.Unix(second, 0) }
	wait := func(w Wait) runResult { return runResult{outcome: waiting, wait: w} }
	const waits, blocked = cephv1.ComponentWaiting, cephv1.ComponentBlocked
	p := &run{Reconciler: &Reconciler{opt: Options{Report: ComponentReport("osd")}}, obj: &cephv1.CephCluster{}}
	status := map[string]any{}
	for second, step := range []struct {
		name         string
		outcome      runResult
		transitioned bool
		want         component
	}{
		{
			name:         "a wait",
			outcome:      wait(Wait{Reason: "A", Message: "one"}),
			transitioned: true,
			want:         component{State: waits, Reason: "A", Message: "one", Since: at(0), Updated: at(0)},
		},
		{
			name:         "the same wait",
			outcome:      wait(Wait{Reason: "A", Message: "one"}),
			transitioned: false,
			want:         component{State: waits, Reason: "A", Message: "one", Since: at(0), Updated: at(0)},
		},
		{
			name:         "progress",
			outcome:      wait(Wait{Reason: "A", Message: "two"}),
			transitioned: false,
			want:         component{State: waits, Reason: "A", Message: "two", Since: at(0), Updated: at(2)},
		},
		{
			name:         "a change is under way",
			outcome:      runResult{outcome: again},
			transitioned: false,
			want:         component{State: waits, Reason: "A", Message: "two", Since: at(0), Updated: at(2)},
		},
		{
			name: "blocked",
			outcome: wait(Wait{
				Reason: "B", Severity: cephv1.Blocked, Subject: "osd.1", Remedy: advice.Do("start it"), Others: []cephv1.Problem{{Message: "more"}},
			}),
			transitioned: true,
			want:         component{State: blocked, Reason: "B", Object: "osd.1", Hint: "start it", Also: "more", Since: at(4), Updated: at(4)},
		},
		{
			name:         "an error",
			outcome:      runResult{outcome: failed, err: errors.New("no")},
			transitioned: true,
			want:         component{State: waits, Reason: ReasonFailed, Message: "no", Since: at(5), Updated: at(5)},
		},
		{
			name:         "an invalid spec",
			outcome:      runResult{outcome: terminal, err: errors.New("bad")},
			transitioned: true,
			want:         component{State: blocked, Reason: ReasonInvalidSpec, Message: "bad", Since: at(6), Updated: at(6)},
		},
		{name: "done", outcome: runResult{outcome: done}, transitioned: true, want: component{State: cephv1.ComponentReady, Since: at(7)}},
		{name: "not applicable", outcome: runResult{outcome: done, plan: Plan{NotApplicable: true}}, transitioned: true, want: component{}},
	} {
		p.now = time.Unix(int64(second), 0)
		if got := p.setComponent(status, step.outcome); got != step.transitioned {
			t.Errorf("%s: transitioned = %v, want %v", step.name, got, step.transitioned)
		}

		var typed cephv1.ClusterStatus
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(status, &typed); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(step.want, typed.Components["osd"]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.name, diff)
		}
	}
}
