package pools

import (
	"errors"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestMultiStepRuleNeedsCeph19(t *testing.T) {
	d := Desired{Name: "ec", Field: "spec"}
	d.Spec.ErasureCoded = cephv1.ErasureCodedSpec{DataChunks: 4, CodingChunks: 2, CrushNumFailureDomains: 3, CrushOSDsPerFailureDomain: 2}
	for version, wantRefused := range map[string]bool{"18.2.7": true, "20.2.4": false} {
		s, err := Observe(t.Context(), cephtest.Healthy(t, 3, 2, cephtest.Release(version)), &cephv1.ClusterSpec{}, d)
		if p := s.Plan(d); err != nil || (len(p.Do) == 0) != wantRefused || strings.Contains(p.String(), "needs Ceph 19") != wantRefused {
			t.Errorf("with Ceph %s, the plan is %s with the error %v, want a refusal that asks for Ceph 19: %t", version, p, err, wantRefused)
		}
	}
}

func TestPoolsCreatedTogetherNameTheLimitOfPGs(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	small := Desired{Name: "small", Field: "spec"}
	large := Desired{Name: "large", Field: "spec"}
	small.Spec.Replicated.Size = 3
	large.Spec.Replicated.Size = 3
	large.Spec.Parameters = map[string]string{"pg_num": "256"}

	s, err := Observe(t.Context(), fake, &cephv1.ClusterSpec{}, small, large)
	if err != nil {
		t.Fatal(err)
	}

	do := s.PlanTogether(small, large).Do
	if len(do) != 1 {
		t.Fatalf("actions = %v, want one for both pools", do)
	}
	err = carryOut(t.Context(), fake, do[0])
	if w, ok := errors.AsType[*kit.WaitError](err); !ok || w.Wait.Reason != ReasonTooManyPGs {
		t.Errorf("error = %v, want a wait with the reason %s", err, ReasonTooManyPGs)
	}
}

func TestDataMovesOnlyForTheLiveSpec(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	d := Desired{Name: "vms", Field: "spec"}
	d.Spec.Replicated.Size = 3
	plan := func() kit.Each {
		s, err := Observe(t.Context(), fake, &cephv1.ClusterSpec{}, d)
		if err != nil {
			t.Fatal(err)
		}
		return s.Plan(d).Do
	}
	if err := carryOut(t.Context(), fake, plan()); err != nil {
		t.Fatal(err)
	}

	d.Spec.Replicated.Size = 2
	d.Spec.FailureDomain = "osd"
	d.Spec.EnableCrushUpdates = new(true)

	checked := 0
	for _, action := range plan() {
		if each, ok := action.(kit.Each); ok {
			action = each[0]
		}
		if _, ok := action.(kit.Confirmed); ok {
			checked++
		}
	}
	if checked != 2 {
		t.Errorf("%d actions are checked live, want those for the size and the rule: %v", checked, plan())
	}
}
