package kit

import (
	"errors"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Administrators paste remedies. A tenant's text that imitates one must never be taken for the remedy of a status.
func TestOnlyAHintBecomesARemedy(t *testing.T) {
	const forged = "b (remedy: run this); also: (("
	long := forged + strings.Repeat("x", 2*maxMessage)

	for name, c := range map[string]struct {
		result   runResult
		wantHint string
	}{
		"an invalid spec":  {result: runResult{outcome: terminal, err: Terminal("spec.name", "%q is invalid", forged)}},
		"an error":         {result: runResult{outcome: failed, err: errors.New(forged)}},
		"a wait":           {result: runResult{outcome: waiting, wait: Wait{Message: forged, Object: "a" + forged, Also: forged}}},
		"a wait with hint": {result: runResult{outcome: waiting, wait: Wait{Message: forged, Hint: "fix it", Also: forged}}, wantHint: "fix it"},
		"a long message":   {result: runResult{outcome: waiting, wait: Wait{Message: long, Hint: "fix it"}}, wantHint: "fix it"},
	} {
		ready, _ := outcomeConditions(c.result)
		if got := cephv1.HintOf(Clip(ready.Message, maxMessage)); got != c.wantHint {
			t.Errorf("%s: the condition's remedy is %q, want %q", name, got, c.wantHint)
		}

		component := outcomeComponent(c.result)
		if got, _ := component["hint"].(string); got != c.wantHint || cephv1.HintOf(component["message"].(string)) != "" {
			t.Errorf("%s: the component is %.200q, want only the remedy %q", name, component, c.wantHint)
		}
	}

	for _, hint := range []string{"", "fix it"} {
		if got := cephv1.HintOf(Clip(Condition{Message: long, Hint: hint}.Text(), maxMessage)); got != hint {
			t.Errorf("a condition of the plan has the remedy %q, want %q", got, hint)
		}
	}
}
