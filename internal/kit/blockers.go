package kit

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
)

const (
	blockersIntro = "deletion waits for "
	// namedBlockers is the number of names per kind in a message, which must have room for every kind.
	namedBlockers = 5
)

// Blockers collects what prevents a deletion, with one entry per kind.
type Blockers []string

// Add adds the named blockers of one kind, such as "PersistentVolume" or "bucket".
func (b *Blockers) Add(kind string, names ...string) {
	if len(names) == 0 {
		return
	}
	entry := kind + " " + strings.Join(names[:min(len(names), namedBlockers)], ", "+kind+" ")
	if more := len(names) - namedBlockers; more > 0 {
		entry += fmt.Sprintf(" and %d more", more)
	}
	*b = append(*b, entry)
}

// String lists the blockers.
func (b Blockers) String() string { return strings.Join(b, "; ") }

// Wait returns the wait that blocks the deletion, or nil if there are no blockers.
func (b Blockers) Wait(hint string) *Wait {
	if len(b) == 0 {
		return nil
	}
	return &Wait{
		Reason: ReasonHasDependents, Message: blockersIntro + b.String(), Hint: hint,
		For: 10 * time.Second, Blocked: true, BlocksDeletion: true,
	}
}

// UndoDeletion puts the way back before the hint for a deletion that has not finished, because following that hint
// may destroy data. The command is the same for every resource of a namespace, since a prune usually deletes several.
// UndoDeletion returns the hint unchanged for a kind that the kubectl plugin cannot restore.
func UndoDeletion(obj Object, kind schema.GroupVersionKind, hint string) string {
	restorable := []string{cephv1.SchemeGroupVersion.Group, csiv1.SchemeGroupVersion.Group, bucketv1alpha1.SchemeGroupVersion.Group}
	if !slices.Contains(restorable, kind.Group) || obj.GetNamespace() == "" {
		return hint
	}

	undo := fmt.Sprintf("if the deletion was a mistake, undo it with kubectl castellan -n %s restore-deleted", obj.GetNamespace())
	if hint == "" {
		return undo
	}
	return undo + "; otherwise " + hint
}

// mergeBlockers combines two waits that block a deletion. The first gives the reason.
func mergeBlockers(merged, other Wait) Wait {
	join := func(separator string, parts ...string) string {
		return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
	}

	merged.Message = join("; ", merged.Message, strings.TrimPrefix(other.Message, blockersIntro))
	if strings.HasPrefix(other.Hint, merged.Hint) {
		merged.Hint = ""
	}
	merged.Hint = join("; ", merged.Hint, other.Hint)
	merged.Also = join("; ", merged.Also, other.Also)
	merged.For = sooner(merged.For, other.For)
	return merged
}
