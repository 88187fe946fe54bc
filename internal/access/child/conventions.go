package child

import (
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Forced reports whether obj has names.ForceDeletionAnnotation.
func Forced(obj kit.Object) bool {
	return strings.EqualFold(obj.GetAnnotations()[names.ForceDeletionAnnotation], "true")
}
