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
	"github.com/castellan-storage/castellan/internal/advice"
)

// maxNamesPerKind limits how many blockers of one kind a message names, so that it has room for the other kinds.
const maxNamesPerKind = 5

// These say how to keep a blocker's data. They mention replicas, because mirroring and multisite repeat a deletion at the other site.
const (
	copyOut advice.Text = "copy out their data, which would be lost here and in any replica"
	// CopyOutOrRetain is the Blocker.Keep of what has a reclaim policy.
	CopyOutOrRetain = copyOut + ", or set the reclaim policy Retain"
)

// Blocker stands for the things of one kind that prevent a deletion.
type Blocker struct {
	// Kind goes before each name, as in "PVC shop/a". Without Names, it stands alone.
	Kind  string
	Names []string
	// Remedy gets them out of the way. If it is empty, the remedy that Blockers.Wait is given applies.
	Remedy advice.Remedy
	// Empty means that the remedy loses no data. Otherwise a step that keeps the data comes first.
	Empty bool
	// Keep is that step. The default is to copy the data out, which is wrong where the only other copy is a replica.
	Keep advice.Text
}

// String names the first few, as in "PVC shop/a, PVC shop/b".
func (b Blocker) String() string {
	listed := b.Names[:min(len(b.Names), maxNamesPerKind)]
	text := strings.TrimSpace(b.Kind + " " + strings.Join(listed, ", "+b.Kind+" "))
	if more := len(b.Names) - len(listed); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// Blockers collects what prevents a deletion.
type Blockers []Blocker

// Add adds a blocker, unless it has no names.
func (b *Blockers) Add(blocker Blocker) {
	if len(blocker.Names) > 0 {
		*b = append(*b, blocker)
	}
}

// String lists the blockers.
func (b Blockers) String() string {
	all := make([]string, len(b))
	for i, blocker := range b {
		all[i] = blocker.String()
	}
	return strings.Join(all, "; ")
}

// DeleteThem is the usual remedy for blockers.
var DeleteThem = advice.Do("delete them")

// remedy returns the steps for a blocker, beginning with the one that keeps its data.
func (b Blocker) remedy(usual advice.Remedy) advice.Remedy {
	remedy := b.Remedy
	if len(remedy) == 0 {
		remedy = usual
	}
	if b.Empty {
		return remedy
	}
	return advice.Do("first %s", cmp.Or(b.Keep, copyOut)).And(remedy)
}

// Wait returns the wait that blocks the deletion, or nil if there are no blockers. usual is the remedy of those that have
// none of their own.
//
// The blockers that share a remedy are one problem. A status keeps only a few problems, and many harmless kinds must not
// displace one that holds data.
func (b Blockers) Wait(usual advice.Remedy) *Wait {
	var plan Plan
	for _, blocker := range b {
		remedy := blocker.remedy(usual)
		alike := slices.DeleteFunc(slices.Clone(b), func(other Blocker) bool { return !slices.Equal(other.remedy(usual), remedy) })

		// Await drops the repetitions.
		plan.Await(&Wait{
			Reason: ReasonHasDependents, Severity: cephv1.Blocked, Message: "deletion waits for " + alike.String(), Remedy: remedy,
			For: 10 * time.Second, BlocksDeletion: true,
		})
	}
	return plan.Wait
}

// UndoDeletion returns the remedy for an unfinished deletion, preceded by the command that cancels the deletion. That command
// comes first because the remedy may destroy data. It names only the namespace, because a GitOps prune usually
// deletes several resources at once.
//
// UndoDeletion returns the remedy unchanged for a kind that the kubectl plugin cannot restore.
func UndoDeletion(obj Object, kind schema.GroupVersionKind, remedy advice.Remedy) advice.Remedy {
	restorable := []string{cephv1.SchemeGroupVersion.Group, csiv1.SchemeGroupVersion.Group, bucketv1alpha1.SchemeGroupVersion.Group}
	if !slices.Contains(restorable, kind.Group) || obj.GetNamespace() == "" {
		return remedy
	}
	return advice.Do("if the deletion was a mistake, undo it").Plugin(obj.GetNamespace(), "restore-deleted").Otherwise(remedy)
}

// KeptBy returns the blockers with another step that keeps their data.
func (b Blockers) KeptBy(keep advice.Text) Blockers {
	b = slices.Clone(b)
	for i := range b {
		b[i].Keep = keep
	}
	return b
}
