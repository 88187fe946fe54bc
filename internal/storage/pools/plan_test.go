package pools

import (
	"errors"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Two chunks per failure domain need a multi-step (MSR) rule, which Ceph 18 does not have.
func TestMultiStepRuleNeedsCeph19(t *testing.T) {
	desired := Desired{Name: "ec", Field: "spec"}
	desired.Spec.ErasureCoded = cephv1.ErasureCodedSpec{DataChunks: 4, CodingChunks: 2, CrushNumFailureDomains: 3, CrushOSDsPerFailureDomain: 2}

	for version, wantRefused := range map[string]bool{"18.2.7": true, "20.2.4": false} {
		state, err := Observe(t.Context(), cephtest.Healthy(t, 3, 2, cephtest.Release(version)), &cephv1.CephCluster{Namespace: "ns"}, desired)
		if err != nil {
			t.Fatalf("with Ceph %s: %v", version, err)
		}

		plan := state.Plan(desired)
		doesNothing := len(plan.Do) == 0
		asksForCeph19 := strings.Contains(plan.String(), "needs Ceph 19")
		if doesNothing != wantRefused || asksForCeph19 != wantRefused {
			t.Errorf("with Ceph %s, the plan is %s, want a refusal that asks for Ceph 19: %t", version, plan, wantRefused)
		}
	}
}

// The large pool exceeds mon_max_pg_per_osd on three OSDs. That must be reported as such, even if the pools are created concurrently.
func TestPoolsCreatedTogetherNameTheLimitOfPGs(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	small := Desired{Name: "small", Field: "spec"}
	large := Desired{Name: "large", Field: "spec"}
	small.Spec.Replicated.Size = 3
	large.Spec.Replicated.Size = 3
	large.Spec.Parameters = map[string]string{"pg_num": "256"}

	state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, small, large)
	if err != nil {
		t.Fatal(err)
	}

	do := state.PlanTogether(small, large).Do
	if len(do) != 1 {
		t.Fatalf("actions = %v, want one for both pools", do)
	}
	err = carryOut(t.Context(), fake, do[0])
	if w, ok := errors.AsType[*kit.WaitError](err); !ok || w.Wait.Reason != ReasonTooManyPGs {
		t.Errorf("error = %v, want a wait with the reason %s", err, ReasonTooManyPGs)
	}
}

// A new size and a new CRUSH rule both move data. Each action must be a kit.Confirmed, which checks the live spec again first.
func TestDataMovesOnlyForTheLiveSpec(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	desired := Desired{Name: "vms", Field: "spec"}
	desired.Spec.Replicated.Size = 3
	plan := func() kit.Each {
		state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, desired)
		if err != nil {
			t.Fatal(err)
		}
		return state.Plan(desired).Do
	}
	if err := carryOut(t.Context(), fake, plan()); err != nil {
		t.Fatal(err)
	}

	desired.Spec.Replicated.Size = 2
	desired.Spec.FailureDomain = "osd"
	desired.Spec.EnableCrushUpdates = new(true)

	confirmed := 0
	for _, action := range plan() {
		if each, ok := action.(kit.Each); ok {
			action = each[0] // the size is the first of the settings
		}
		if _, ok := action.(kit.Confirmed); ok {
			confirmed++
		}
	}
	if confirmed != 2 {
		t.Errorf("%d actions are checked live, want those for the size and the rule: %v", confirmed, plan())
	}
}
