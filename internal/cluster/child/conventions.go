package child

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
)

// ForceAnnotation lets the deletion of an object destroy its data when set to "true".
const ForceAnnotation = "rook.io/force-deletion"

// Forced reports whether obj has ForceAnnotation.
func Forced(obj kit.Object) bool {
	return strings.EqualFold(obj.GetAnnotations()[ForceAnnotation], "true")
}

// ConditionMirroring is False while the spec asks for mirroring, and absent otherwise.
const ConditionMirroring = "MirroringReady"

// Mirroring returns ConditionMirroring.
func Mirroring(wanted bool) kit.Condition {
	if !wanted {
		return kit.Condition{Type: ConditionMirroring}
	}
	return kit.Condition{Type: ConditionMirroring, Status: metav1.ConditionFalse, Reason: "Unsupported",
		Message: "spec.mirroring is not supported yet: mirroring in Ceph is left as it is, and its status is not updated"}
}
