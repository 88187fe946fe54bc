package kit

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// The steps are reconciles ten minutes apart. Progressing gets the reason Stalled once the wait's message has been the
// same for 15 minutes, and loses it when the message changes.
func TestStalledWait(t *testing.T) {
	p := &run{Reconciler: &Reconciler{opt: Options{Report: DefaultReport()}}, obj: &corev1.Pod{}, now: time.Unix(1790000000, 0)}
	status := map[string]any{}
	for i, step := range []struct{ message, wantReason string }{
		{message: "1 of 3", wantReason: "Moving"},
		{message: "2 of 3", wantReason: "Moving"},
		{message: "2 of 3", wantReason: "Moving"},
		{message: "2 of 3", wantReason: ReasonStalled},
		{message: "2 of 3", wantReason: ReasonStalled},
		{message: "3 of 3", wantReason: "Moving"},
	} {
		p.now = p.now.Add(10 * time.Minute)
		if _, err := p.setOutcome(status, waitingFor(cephv1.Problem{Reason: "Moving", Message: step.message})); err != nil {
			t.Fatal(err)
		}
		if _, c := findCondition(status["conditions"].([]any), "Progressing"); c["reason"] != step.wantReason {
			t.Errorf("step %d: Progressing = %v, want the reason %s", i, c, step.wantReason)
		}
	}
}
