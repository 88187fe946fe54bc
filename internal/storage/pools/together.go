package pools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
)

// PlanTogether is Plan, but creates and tags new pools concurrently. The mons commit about one OSD
// map per second, so the eight pools of an object store would otherwise take half a minute.
func (s State) PlanTogether(desired ...Desired) kit.Plan {
	plan := s.Plan(desired...)
	if len(plan.Do) == 0 {
		return plan
	}

	// The conditions of the common plan are kept, but the actions are planned again for each pool. Only plain commands run
	// concurrently. The other actions need kit to run them, and follow in their order.
	plan.Do = nil
	var group together
	for _, desiredPool := range desired {
		leading, rest := splitLeadingChanges(s.Plan(desiredPool).Do)
		plan.Do = append(plan.Do, rest...)
		if len(leading) > 0 {
			group = append(group, leading)
		}
	}

	if len(group) > 0 {
		plan.Do = slices.Insert(plan.Do, 0, kit.Action(group))
	}
	return plan
}

// change is an action that needs only Ceph.
type change interface {
	kit.Action
	Do(ctx context.Context, c ceph.Commander) error
}

// splitLeadingChanges splits actions into the single Ceph commands at their start, and everything from the first other action on.
func splitLeadingChanges(actions []kit.Action) (leading []change, rest []kit.Action) {
	for i, action := range actions {
		switch action.(type) {
		case ceph.Change, Create:
			leading = append(leading, action.(change))
		default:
			return leading, actions[i:]
		}
	}
	return leading, nil
}

// together runs independent sequences of changes concurrently.
type together [][]change

// String implements kit.Action.
func (t together) String() string { return fmt.Sprintf("configuring %d pools", len(t)) }

// Steps lists the changes for a dry run.
func (t together) Steps() (steps kit.Each) {
	for _, c := range slices.Concat(t...) {
		steps = append(steps, c)
	}
	return steps
}

// Do runs the sequences concurrently, each until its first error. It returns the error of the first sequence that failed.
func (t together) Do(ctx context.Context, commander ceph.Commander) error {
	var wg sync.WaitGroup
	errs := make([]error, len(t))
	for i, sequence := range t {
		wg.Go(func() {
			for _, step := range sequence {
				if err := step.Do(ctx, commander); err != nil {
					errs[i] = fmt.Errorf("%s: %w", step, err)
					return
				}
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
