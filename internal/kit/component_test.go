package kit

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestComponentFollowsTheOutcome(t *testing.T) {
	type result = cephv1.ComponentStatus
	at := func(second int64) metav1.Time { return metav1.Unix(second, 0) }
	wait := func(w Wait) runResult { return runResult{outcome: waiting, wait: w} }
	const waits, blocked = cephv1.ComponentWaiting, cephv1.ComponentBlocked
	p := &run{Reconciler: &Reconciler{opt: Options{Report: ComponentReport("osd")}}, obj: &cephv1.CephCluster{}}
	status := map[string]any{}
	for second, step := range []struct {
		name         string
		outcome      runResult
		transitioned bool
		want         result
	}{
		{"a wait", wait(Wait{Reason: "A", Message: "one"}), true, result{State: waits, Reason: "A", Message: "one", Since: at(0), Updated: at(0)}},
		{"the same wait", wait(Wait{Reason: "A", Message: "one"}), false, result{State: waits, Reason: "A", Message: "one", Since: at(0), Updated: at(0)}},
		{"progress", wait(Wait{Reason: "A", Message: "two"}), false, result{State: waits, Reason: "A", Message: "two", Since: at(0), Updated: at(2)}},
		{"a change is under way", runResult{outcome: again}, false, result{State: waits, Reason: "A", Message: "two", Since: at(0), Updated: at(2)}},
		{
			"blocked", wait(Wait{Reason: "B", Object: "osd.1", Hint: "start it", Also: "more", Blocked: true}), true,
			result{State: blocked, Reason: "B", Object: "osd.1", Hint: "start it", Also: "more", Since: at(4), Updated: at(4)},
		},
		{"an error", runResult{outcome: failed, err: errors.New("no")}, true, result{State: waits, Reason: ReasonFailed, Message: "no", Since: at(5), Updated: at(5)}},
		{
			"an invalid spec", runResult{outcome: terminal, err: errors.New("bad")}, true,
			result{State: blocked, Reason: ReasonInvalidSpec, Message: "bad", Since: at(6), Updated: at(6)},
		},
		{"done", runResult{outcome: done}, true, result{State: cephv1.ComponentReady, Since: at(7)}},
		{"not applicable", runResult{outcome: done, plan: Plan{NotApplicable: true}}, true, result{}},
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
