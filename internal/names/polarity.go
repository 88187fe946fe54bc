package names

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// polarity says which status of a condition is a problem.
type polarity string

const (
	polarityProblem polarity = "problem"
	polarityInfo    polarity = "info"
)

// Role is how a condition of a CephCluster affects the cluster's Ready and Degraded conditions.
type Role string

const (
	// RoleRequired is a component that the cluster needs to be Ready.
	RoleRequired Role = "required"
	// RoleOptional is a component that the cluster can serve data without.
	RoleOptional Role = "optional"
	// RoleDegrades is a condition that makes the cluster Degraded while it is a problem.
	RoleDegrades Role = "degrades"
)

// condition holds the markers of a condition type.
type condition struct {
	name     string
	polarity polarity
	role     Role
}

// IsProblem reports whether a condition with this status needs attention or is unfinished. A type that
// is not declared here follows the Kubernetes convention that False is the problem.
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
	return status == metav1.ConditionFalse
}

// ClusterConditions returns the condition types with a role, in the order of their declaration.
func ClusterConditions(role Role) []string {
	var types []string
	for _, c := range conditions {
		if c.role == role {
			types = append(types, c.name)
		}
	}
	return types
}
