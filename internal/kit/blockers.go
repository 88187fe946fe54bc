package kit

import (
	"cmp"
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

	// copyOutFirst and retainFirst go before a hint to delete blockers, if that would destroy data. They mention replicas,
	// because mirroring and multisite repeat a deletion at the other site.
	copyOutFirst = "copy out their data, which would be lost here and in any replica, and then "
	retainFirst  = "copy out their data, which would be lost here and in any replica, or set the reclaim policy Retain, and then "
)

// keepingAdvice says how to keep the data of each kind of blocker whose deletion destroys data.
var keepingAdvice = map[string]string{
	"PVC":               retainFirst,
	"ObjectBucketClaim": retainFirst,
	"deleted PVC":       copyOutFirst,
	"subvolume":         copyOutFirst,
	"bucket":            copyOutFirst,
}

// Blockers collects what prevents a deletion. It has one entry per kind, such as "PVC shop/a, PVC shop/b". An entry must
// begin with its kind, as those from Add do, to be recognized in keepingAdvice.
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

// howToKeepData returns the advice for the first blocker that holds data. It is empty if none does.
func (b Blockers) howToKeepData() string {
	for _, entry := range b {
		for kind, advice := range keepingAdvice {
			if strings.HasPrefix(entry, kind+" ") {
				return advice
			}
		}
	}
	return ""
}

// Wait returns the wait that blocks the deletion, or nil if there are no blockers. If the hint begins with "delete"
// and a blocker holds data, the wait first says how to keep the data. Any other hint must say that itself.
func (b Blockers) Wait(hint string) *Wait { return b.wait(hint, b.howToKeepData()) }

// WaitToLeave is Wait for blockers whose data another site is known to share. Copying the data out is no remedy then,
// because the deletion would reach the copy that the user wants to keep. detach is the step after which it does not, such
// as "remove the peer".
func (b Blockers) WaitToLeave(detach string) *Wait {
	return b.wait(deleteThem+" only after you "+detach+", or the other site loses their data too", "")
}

func (b Blockers) wait(hint, keepData string) *Wait {
	if len(b) == 0 {
		return nil
	}

	wait := Wait{
		Reason: ReasonHasDependents, Message: blockersIntro + b.String(), Hint: hint,
		For: 10 * time.Second, Blocked: true, BlocksDeletion: true, KeepData: keepData,
	}
	return new(keepDataFirst(wait))
}

// keepDataFirst puts the advice on keeping the data before a hint to delete the blockers.
func keepDataFirst(wait Wait) Wait {
	if strings.HasPrefix(wait.Hint, "delete ") {
		wait.Hint = wait.KeepData + wait.Hint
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

	// The first hint is left out if the other one repeats it, with or without the advice on keeping the data.
	if strings.HasPrefix(strings.TrimPrefix(other.Hint, other.KeepData), strings.TrimPrefix(merged.Hint, merged.KeepData)) {
		merged.Hint = ""
	}
	merged.Hint = join("; ", merged.Hint, other.Hint)

	merged.KeepData = cmp.Or(other.KeepData, merged.KeepData)
	merged.Also = join("; ", merged.Also, other.Also)
	merged.For = sooner(merged.For, other.For)
	return keepDataFirst(merged)
}
