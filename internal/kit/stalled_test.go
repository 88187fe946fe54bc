package kit

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestStalledWait(t *testing.T) {
	p := &run{Reconciler: &Reconciler{opt: Options{Report: DefaultReport()}}, obj: &corev1.Pod{}, now: time.Unix(1790000000, 0)}
	status := map[string]any{}
	for i, step := range []struct{ message, reason string }{
		{"1 of 3", "R"}, {"2 of 3", "R"}, {"2 of 3", "R"}, {"2 of 3", ReasonStalled}, {"2 of 3", ReasonStalled}, {"3 of 3", "R"},
	} {
		p.now = p.now.Add(10 * time.Minute)
		p.setConditions(status, runResult{outcome: waiting, wait: Wait{Reason: "R", Message: step.message}})
		if _, c := findCondition(status["conditions"].([]any), "Progressing"); c["reason"] != step.reason {
			t.Errorf("step %d: %v", i, c)
		}
	}
}
