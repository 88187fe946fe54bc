package child

import (
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
)

// ForceAnnotation lets the deletion of an object destroy its data when set to "true".
const ForceAnnotation = "rook.io/force-deletion"

// Forced reports whether obj has ForceAnnotation.
func Forced(obj kit.Object) bool {
	return strings.EqualFold(obj.GetAnnotations()[ForceAnnotation], "true")
}

// ConditionMirroring reports whether mirroring is configured as the spec asks. It is absent without mirroring.
const ConditionMirroring = "MirroringReady"
