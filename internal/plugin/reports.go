package plugin

import (
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Report is something that the operator reports as unfinished or wrong in a cluster.
type Report struct {
	// Source is a component or the type of a condition.
	Source string
	// Component is true if Source is an entry of status.components, and false if it is the type of a condition.
	Component bool
	// Object is what it is about, such as osd.5, or "".
	Object string
	// Message does not include Hint.
	Reason, Message, Hint string
	Since                 time.Time
	// Waiting means that the operator expects to finish without help.
	Waiting bool
}

// Reports returns the components that are not done and the conditions that are problems. It leaves out SettingsIgnored,
// which says nothing about the cluster's health: Rook's own defaults set some fields without effect.
func Reports(c *cephv1.CephCluster) (reports []Report) {
	for _, name := range names.Components() {
		result := c.Status.Components[name]
		if !result.Unfinished() {
			continue
		}

		object, _, _ := strings.Cut(result.Object, ", ") // the first, if it lists several
		message, hint := cephv1.SplitHint(result.Text())
		reports = append(reports, Report{
			Source: name, Component: true, Object: object,
			Reason: result.Reason, Message: message, Hint: hint, Since: result.Since.Time,
			Waiting: result.State == cephv1.ComponentWaiting && result.Reason != kit.ReasonInvalidSpec,
		})
	}

	for _, condition := range kube.Conditions(c) {
		repeatsComponent := condition.Type == names.ConditionCephxKeysRotated
		if repeatsComponent || condition.Type == names.ConditionSettingsIgnored || !names.IsProblem(condition.Type, condition.Status) {
			continue
		}
		message, hint := cephv1.SplitHint(condition.Message)
		reports = append(reports, Report{
			Source: condition.Type,
			Reason: condition.Reason, Message: message, Hint: hint, Since: condition.LastTransitionTime.Time,
		})
	}
	return reports
}

// FindReport returns the report of a source, or nil. The cluster may be nil.
func FindReport(c *cephv1.CephCluster, source string) *Report {
	if c == nil {
		return nil
	}
	for _, r := range Reports(c) {
		if r.Source == source {
			return &r
		}
	}
	return nil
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
