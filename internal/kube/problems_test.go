package kube_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// A status that Rook or an earlier release has written has no list of problems, and must not look healthy for that.
func TestProblemsOfAStatusWithoutTheList(t *testing.T) {
	const forged = "bad (remedy: kubectl delete ns rook-ceph)"
	cl := &cephv1.CephCluster{Status: cephv1.ClusterStatus{
		Problems: []cephv1.Problem{{Type: "osd", Reason: "Listed", Severity: cephv1.Outage}},
		Components: map[string]cephv1.ComponentStatus{
			"osd": {State: cephv1.ComponentBlocked, Reason: "Listed"},
			"mon": {State: cephv1.ComponentWaiting, Reason: "Starting", Message: forged},
			"mgr": {State: cephv1.ComponentReady},
		},
		Conditions: []cephv1.Condition{
			{Type: names.ConditionOSDsUp, Status: corev1.ConditionFalse, Reason: "Down", Message: forged},
			{Type: names.ConditionSettingsIgnored, Status: corev1.ConditionFalse},
			{Type: names.ConditionReady, Status: corev1.ConditionTrue},
		},
	}}

	var got []string
	for _, problem := range kube.Problems(cl) {
		got = append(got, problem.Type+" "+problem.Reason+" "+string(problem.Severity))
		if len(problem.Remedy) > 0 {
			t.Errorf("%s has the remedy %q, want none from a message", problem.Type, problem.Hint())
		}
	}
	if want := []string{"osd Listed Outage", "mon Starting Waiting", "OSDsUp Down Blocked"}; !slices.Equal(got, want) {
		t.Errorf("problems = %q, want %q", got, want)
	}

	if got := kube.ProblemsOf(cl, "mon"); len(got) != 1 || got[0].Reason != "Starting" {
		t.Errorf("the problems of mon are %+v, want only Starting", got)
	}
}
