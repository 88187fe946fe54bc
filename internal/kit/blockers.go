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
	// maxNamesPerKind limits how many blockers of one kind a message names, so that it has room for the other kinds.
	maxNamesPerKind = 5

	// deleteThem is the usual hint for blockers.
	deleteThem = "delete them"
	// copyOutFirst goes before a hint to delete blockers, if that would destroy data.
	copyOutFirst = "copy out their data, which would be lost, and then "
)

// kindsWithData are the kinds of blockers whose deletion destroys data.
var kindsWithData = []string{"PVC", "deleted PVC", "subvolume", "ObjectBucketClaim", "bucket"}

// Blockers collects what prevents a deletion. It has one entry per kind, such as "PVC shop/a, PVC shop/b". An entry must
// begin with its kind, as those from Add do, to be recognized as one of kindsWithData.
type Blockers []string

// Add adds the named blockers of one kind, such as "PersistentVolume" or "bucket".
func (b *Blockers) Add(kind string, names ...string) {
	if len(names) == 0 {
		return
	}
	entry := kind + " " + strings.Join(names[:min(len(names), maxNamesPerKind)], ", "+kind+" ")
	if more := len(names) - maxNamesPerKind; more > 0 {
		entry += fmt.Sprintf(" and %d more", more)
	}
	*b = append(*b, entry)
}

// String lists the blockers.
func (b Blockers) String() string { return strings.Join(b, "; ") }

// holdData reports whether deleting one of the blockers destroys data.
func (b Blockers) holdData() bool {
	return slices.ContainsFunc(b, func(entry string) bool {
		return slices.ContainsFunc(kindsWithData, func(kind string) bool { return strings.HasPrefix(entry, kind+" ") })
	})
}

// Wait returns the wait that blocks the deletion, or nil if there are no blockers. If the hint begins with "delete"
// and a blocker holds data, the wait advises to copy the data out first. Any other hint must say itself how to keep data.
func (b Blockers) Wait(hint string) *Wait {
	if len(b) == 0 {
		return nil
	}

	wait := Wait{
		Reason: ReasonHasDependents, Message: blockersIntro + b.String(), Hint: hint,
		For: 10 * time.Second, Blocked: true, BlocksDeletion: true, HoldsData: b.holdData(),
	}
	return new(keepDataFirst(wait))
}

// keepDataFirst puts the advice to copy the data out before a hint to delete blockers that hold data.
func keepDataFirst(wait Wait) Wait {
	if wait.HoldsData && strings.HasPrefix(wait.Hint, "delete ") {
		wait.Hint = copyOutFirst + wait.Hint
	}
	return wait
}

// UndoDeletion returns the hint for an unfinished deletion, preceded by the command that cancels the deletion. That command
// comes first because following the hint may destroy data. It names only the namespace, because a GitOps prune usually
// deletes several resources at once.
//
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
	merged.HoldsData = merged.HoldsData || other.HoldsData

	// The first hint is left out if the other one repeats it, with or without the advice to copy the data out.
	if strings.HasPrefix(strings.TrimPrefix(other.Hint, copyOutFirst), strings.TrimPrefix(merged.Hint, copyOutFirst)) {
		merged.Hint = ""
	}
	merged.Hint = join("; ", merged.Hint, other.Hint)

	merged.Also = join("; ", merged.Also, other.Also)
	merged.For = sooner(merged.For, other.For)
	return keepDataFirst(merged)
}
