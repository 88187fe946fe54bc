package names

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// polarity says which status of a condition is a problem. A condition with the marker "healthy" has a problem when
// it is False. That is the default in IsProblem, so it needs no constant.
type polarity string

const (
	// polarityProblem means that True is the problem.
	polarityProblem polarity = "problem"
	// polarityInfo means that no status is a problem.
	polarityInfo polarity = "info"
)

// condition holds the markers of a condition type. The table conditions in zz_generated.go has one for each
// constant in conditions.go.
type condition struct {
	name     string
	polarity polarity
	// degrades means that a CephCluster is Degraded while the condition is a problem.
	degrades bool
}

// IsProblem reports whether a condition with this status needs attention or is unfinished. A type that
// is not declared here follows the Kubernetes convention that False is the problem, unless it is retired.
func IsProblem(conditionType string, status metav1.ConditionStatus) bool {
	for _, c := range conditions {
		if c.name != conditionType {
			continue
		}
		switch c.polarity {
		case polarityProblem:
			return status == metav1.ConditionTrue
		case polarityInfo:
			return false
		}
	}
	return status == metav1.ConditionFalse && !IsRetired(conditionType)
}

// Degrading returns the types of the conditions that make a CephCluster Degraded while they are a problem, sorted.
func Degrading() []string {
	var types []string
	for _, c := range conditions {
		if c.degrades {
			types = append(types, c.name)
		}
	}
	slices.Sort(types)
	return types
}
