package plugin

import (
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// The values of Report.Source for the components that the plugin treats specially.
const (
	SourceMon         = names.ConditionMonReady
	SourceMgr         = names.ConditionMgrReady
	SourceOSD         = names.ConditionOSDReady
	SourceCSI         = names.ConditionCSIReady
	SourceBudget      = names.ConditionDisruptionBudgetIdle
	SourceNodeDaemons = names.ConditionNodeDaemonsRunning
)

// Report is something that the operator reports as unfinished or wrong in a cluster.
type Report struct {
	// Source is a component or the type of a condition. Title names it for people.
	Source, Title string
	// Component is false for a condition that sums up the others or describes a special situation.
	Component bool
	// Object is what it is about, such as osd.5, or "".
	Object string
	// Hint is "" if the message includes it.
	Reason, Message, Hint string
	Since                 time.Time
	// Waiting means that the operator expects to finish without help.
	Waiting bool
}

// Reports returns the components that are not done and the conditions that are problems.
func Reports(c *cephv1.CephCluster) (reports []Report) {
	optional := names.ClusterConditions(names.RoleOptional)
	for _, condition := range kube.Conditions(c) {
		if !names.IsProblem(condition.Type, condition.Status) {
			continue
		}
		r := Report{
			Source: condition.Type, Title: "condition " + condition.Type,
			Reason: condition.Reason, Message: condition.Message, Since: condition.LastTransitionTime.Time,
		}
		required := r.Source != names.ConditionReady && strings.HasSuffix(r.Source, names.ConditionReady)
		r.Component = required || slices.Contains(optional, r.Source)
		r.Waiting = r.Component && c.Status.DegradedBy[r.Source] == "" && r.Reason != kit.ReasonInvalidSpec
		for _, b := range c.Status.BlockedBy {
			if r.Component && b.Reason == r.Reason && b.Message == r.Message {
				r.Object = b.Subject
			}
		}
		reports = append(reports, r)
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
