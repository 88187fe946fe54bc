package kube

import (
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Problems returns the problems in the status of any kind.
//
// A component or a condition that is not in order always yields one, even if status.problems lacks it. That is so in a status
// that Rook has written, and under a CRD without the field. Neither may look healthy.
func Problems(obj client.Object) []cephv1.Problem {
	var view struct {
		Status struct {
			Problems   []cephv1.Problem
			Components map[string]cephv1.ComponentStatus
			Conditions []metav1.Condition
		}
	}
	data, err := json.Marshal(obj)
	if err == nil {
		err = json.Unmarshal(data, &view)
	}
	if err != nil {
		return []cephv1.Problem{{Type: names.ConditionReady, Severity: cephv1.Blocked, Message: "its status cannot be read: " + err.Error()}}
	}

	problems := view.Status.Problems
	addIfUnlisted := func(problem cephv1.Problem) {
		if !slices.ContainsFunc(problems, func(listed cephv1.Problem) bool { return listed.Type == problem.Type }) {
			problems = append(problems, problem)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(view.Status.Components)) {
		if c := view.Status.Components[name]; c.Unfinished() {
			addIfUnlisted(cephv1.Problem{Type: name, Reason: c.Reason, Severity: cephv1.Severity(c.State), Subject: c.Object, Message: c.Message, Since: c.Updated})
		}
	}
	for _, c := range view.Status.Conditions {
		problem := cephv1.Problem{Type: c.Type, Reason: c.Reason, Severity: cephv1.Blocked, Message: c.Message, Since: c.LastTransitionTime}
		if c.Type == names.ConditionReady && meta.IsStatusConditionTrue(view.Status.Conditions, names.ConditionProgressing) {
			problem.Severity = cephv1.Waiting
		}
		if names.IsProblem(c.Type, c.Status) {
			addIfUnlisted(problem)
		}
	}
	return problems
}

// ProblemsOf returns the problems of one condition or component, the main one first.
func ProblemsOf(obj client.Object, problemType string) []cephv1.Problem {
	return slices.DeleteFunc(Problems(obj), func(problem cephv1.Problem) bool { return problem.Type != problemType })
}
