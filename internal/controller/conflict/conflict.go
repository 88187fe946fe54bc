// Package conflict reports that Castellan stands by because a former operator is running, or must run first. It is the
// only controller that runs then, and it writes nothing but its condition.
package conflict

import (
	"context"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reason is that of names.ConditionOperatorConflict.
const Reason = "FormerOperatorRunning"

// ReasonUnadoptable means that the cluster's release of Rook or Ceph cannot be adopted.
const ReasonUnadoptable = "Unadoptable"

// Define returns the controller for the objects of one kind. An empty message removes the condition.
func Define(kind kit.Object, message string) kit.Definition {
	return kit.Define(controller{kind, message}, kit.Options{
		Name: "conflict-" + strings.ToLower(kit.KindOf(kind)), Concurrency: 1, Report: kit.Report{None: true},
	})
}

type controller struct {
	kind    kit.Object
	message string
}

// New implements kit.Controller.
func (c controller) New() kit.Object { return c.kind.DeepCopyObject().(kit.Object) }

// Observe implements kit.Controller.
func (controller) Observe(context.Context, kit.Object) (struct{}, error) { return struct{}{}, nil }

// Plan implements kit.Controller.
func (c controller) Plan(kit.Object, struct{}) kit.Plan {
	if c.message == "" {
		return kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionOperatorConflict}}}
	}
	return kit.Plan{
		Conditions: []kit.Condition{{Type: names.ConditionOperatorConflict, Status: metav1.ConditionTrue, Reason: Reason, Message: c.message}},
		// The other operator may drop the condition, so it is restored periodically.
		Wait: &kit.Wait{Reason: Reason, Message: c.message, Blocked: true, For: 30 * time.Second},
	}
}

// Teardown implements kit.Controller.
func (c controller) Teardown(obj kit.Object, s struct{}) kit.Plan { return c.Plan(obj, s) }
