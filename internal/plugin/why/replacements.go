package why

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/duration"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// replacements explains the replacements, removals and migrations of a cluster. adjust is applied to each finding, for
// example to make a warning of it.
func (q *inquiry) replacements(cl *cephv1.CephCluster, adjust func(*Finding) *Finding) []*Finding {
	return explainFew(plugin.ReplacementsOf(cl), func(r cephv1.OSDReplacement) *Finding { return adjust(q.replacement(cl.Namespace, r)) })
}

// hasReplacement reports whether a subject, such as osd.3, is being replaced, removed or migrated. A refused request does not
// count, because it does not say why the OSD is down.
func hasReplacement(cl *cephv1.CephCluster, subject string) bool {
	return slices.ContainsFunc(plugin.ReplacementsOf(cl), func(entry cephv1.OSDReplacement) bool {
		return ceph.OSDName(entry.ID) == subject && entry.Phase != cephv1.OSDReplacementRefused
	})
}

// phaseWords describes the phases in which an operation is not simply under way.
var phaseWords = map[cephv1.OSDReplacementPhase]string{
	cephv1.OSDReplacementAccepted:     "is waiting",
	cephv1.OSDReplacementReadyForSwap: "is waiting",
	cephv1.OSDReplacementCancelling:   "is being cancelled",
	cephv1.OSDReplacementAbandoning:   "is being abandoned",
	cephv1.OSDReplacementRefused:      "is refused",
}

// replacement explains an OSD that is being replaced, removed or migrated.
func (q *inquiry) replacement(namespace string, entry cephv1.OSDReplacement) *Finding {
	f := newFinding(fmt.Sprint("osd.", entry.ID))
	if entry.Node != "" {
		f.title = f.Subject + " on node " + entry.Node
	}

	operation := osdspec.Operation(entry.Operation)
	progress := cmp.Or(phaseWords[entry.Phase], "is under way")
	if !entry.Since.IsZero() {
		progress += " (for " + duration.HumanDuration(q.Now().Sub(entry.Since.Time)) + ")"
	}
	if entry.Progress != "" {
		progress += ", " + entry.Progress
	}

	f.is(Problem, "its %s %s: %s", operation.Noun(), progress, entry.WaitingFor).withReason(string(entry.Phase))

	f.suggest(entry.Remedy)
	f.daemon = f.Subject

	// A refusal usually has a way on. Only if the operator knows none is the request to be withdrawn.
	if entry.Phase == cephv1.OSDReplacementRefused {
		return f.suggest(advice.Do("withdraw the request").Plugin(namespace, "osd %s cancel %d", operation.Verb(), entry.ID))
	}

	// The operator stores a remedy only when a person should act. A drain, and so the queue behind it, may take days.
	awaitsDrain := entry.Phase == cephv1.OSDReplacementDraining || entry.Reason == "Queued"
	stalled := !awaitsDrain && kit.Stalled(entry.Since.Time, q.Now())
	needsHelp := q.hasReport(namespace, ofType(names.ConditionOSDReplacement, names.ConditionOSDRemoval), about(f.Subject), cephv1.Problem.NeedsPerson)
	f.InProgress = len(entry.Remedy) == 0 && !stalled && !needsHelp
	return f
}
