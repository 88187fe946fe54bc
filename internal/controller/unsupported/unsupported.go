// Package unsupported reports, in the status of each object, that its kind has no controller yet.
// It adds no finalizer and changes nothing else.
package unsupported

import (
	"context"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Reason is both the phase and the reason of the Ready condition.
const Reason = "Unsupported"

// Definitions returns a controller for each child kind that none of implemented reconciles.
func Definitions(implemented []kit.Definition) []kit.Definition {
	var all []kit.Definition
	for _, obj := range child.Kinds() {
		kind := kit.KindOf(obj)
		if slices.ContainsFunc(implemented, func(d kit.Definition) bool { return kit.KindOf(d.Primary) == kind }) {
			continue
		}
		all = append(all, kit.Define(controller{obj}, kit.Options{
			Name: strings.ToLower(kind), Concurrency: 1, Phases: &kit.Phases{Failed: Reason, Deleting: Reason},
		}))
	}
	return all
}

type controller struct{ kind kit.Object }

// New implements kit.Controller.
func (c controller) New() kit.Object { return c.kind.DeepCopyObject().(kit.Object) }

// Observe implements kit.Controller.
func (controller) Observe(context.Context, kit.Object) (struct{}, error) { return struct{}{}, nil }

// Plan implements kit.Controller.
func (c controller) Plan(kit.Object, struct{}) kit.Plan {
	return c.report("nothing is created or updated for this object, and what already exists is left as it is")
}

// Teardown implements kit.Controller. Only a previous operator's finalizer leads here.
func (c controller) Teardown(kit.Object, struct{}) kit.Plan {
	return c.report("remove metadata.finalizers to delete this object, which leaves its data in Ceph")
}

func (c controller) report(consequence string) kit.Plan {
	return kit.Plan{Err: &kit.TerminalError{Reason: Reason, Message: "this version of Castellan does not support " + kit.KindOf(c.kind) + ": " + consequence}}
}
