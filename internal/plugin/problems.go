package plugin

import (
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// DescribeProblems returns the result of kube.ProblemsOf in one line, or "".
func DescribeProblems(obj client.Object, problemType string) string {
	return kit.Describe(kube.ProblemsOf(obj, problemType)...)
}

// ConditionProblems is like kube.ProblemsOf. For a condition that only informs, it returns a problem with the condition's message.
func ConditionProblems(obj client.Object, condition cephv1.Condition) []cephv1.Problem {
	if problems := kube.ProblemsOf(obj, string(condition.Type)); len(problems) > 0 {
		return problems
	}
	return []cephv1.Problem{{Type: string(condition.Type), Reason: string(condition.Reason), Message: condition.Message}}
}

// InProgress reports whether a problem is work that needs nobody's help so far. Its remedy is then not to be shown.
func InProgress(problem cephv1.Problem, now time.Time) bool {
	return problem.Severity == cephv1.Waiting && !kit.Stalled(problem.Since.Time, now)
}

// WriteRemedy writes a remedy after the label "Do:", if it has steps.
func WriteRemedy(page display.Page, steps []cephv1.Step) {
	if len(steps) > 0 {
		page.Labeled(display.Good, "Do: ", 0).Remedy(steps)
	}
}

// ReclaimAdvice returns a pointer to the guide on freeing space if Ceph reports a pool or OSD as full or nearly full.
// Otherwise it returns "".
func ReclaimAdvice(c *cephv1.CephCluster) string {
	if c.Status.CephStatus == nil {
		return ""
	}

	for _, code := range []string{"OSD_NEARFULL", "OSD_BACKFILLFULL", "OSD_FULL", "POOL_NEARFULL", "POOL_NEAR_FULL", "POOL_BACKFILLFULL", "POOL_FULL"} {
		if _, raised := c.Status.CephStatus.Details[code]; raised {
			return "deleted files keep their space in a block volume until it is trimmed; see " + names.DocsURL + "guides/reclaim-space.md"
		}
	}
	return ""
}

// ReplacementsOf returns the replacements, removals and migrations of a cluster, which may be nil.
func ReplacementsOf(c *cephv1.CephCluster) []cephv1.OSDReplacement {
	if c == nil || c.Status.CephStorage == nil {
		return nil
	}
	return c.Status.CephStorage.Replacements
}
