package kit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Await adds a wait to the plan; nil adds nothing. Of several waits, one that blocks a deletion gives the reason, then the
// most severe, then the one that is due first, then the one added first. The others are listed in Wait.Others, and
// the shortest delay applies.
func (p *Plan) Await(w *Wait) {
	if w == nil {
		return
	}
	if p.Wait == nil {
		p.Wait = w
		return
	}

	kept := *p.Wait
	other := *w
	if outranks(other, kept) {
		kept, other = other, kept
	}
	kept.For = sooner(kept.For, other.For)
	kept.Refused = kept.Refused || other.refused()

	for _, problem := range other.Problems() {
		saysTheSame := func(listed cephv1.Problem) bool { return listed.Statement() == problem.Statement() }
		if !slices.ContainsFunc(kept.Problems(), saysTheSame) {
			kept.Others = append(slices.Clip(kept.Others), problem)
		}
	}
	p.Wait = &kept
}

// outranks reports whether a, and not b, is the main wait, whose reason is shown. b wins a tie.
func outranks(a, b Wait) bool {
	if a.BlocksDeletion != b.BlocksDeletion {
		return a.BlocksDeletion
	}
	if order := BySeverity(a.Problem, b.Problem); order != 0 {
		return order > 0
	}
	aIsDueFirst := sooner(a.For, b.For) != b.For
	return aIsDueFirst
}

// sooner returns the shorter delay. Zero means that there is none.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Join combines the plans of independent parts. Effects, conditions and events keep their order,
// waits combine as in Await, errors as in Each, and the shortest Next applies. Status, Phase and Heir
// come from the last part that sets them.
func Join(parts ...Plan) Plan {
	var p Plan
	var errs []error
	for _, part := range parts {
		p.Create = append(p.Create, part.Create...)
		p.Apply = append(p.Apply, part.Apply...)
		p.Delete = append(p.Delete, part.Delete...)
		p.Do = append(p.Do, part.Do...)
		p.IfUnchanged = append(p.IfUnchanged, part.IfUnchanged...)
		p.Conditions = append(p.Conditions, part.Conditions...)
		p.Events = append(p.Events, part.Events...)
		p.FinalEvents = append(p.FinalEvents, part.FinalEvents...)
		p.Status = cmp.Or(part.Status, p.Status)
		p.Phase = cmp.Or(part.Phase, p.Phase)
		p.Heir = cmp.Or(part.Heir, p.Heir)
		p.Next = sooner(p.Next, part.Next)
		p.Await(part.Wait)
		errs = append(errs, part.Err)
	}
	p.Err = joinErrors(errs)
	return p
}

// joinErrors combines errors so that none hides a more urgent one. The outcome is decided by a
// failure, then a lost write race, then an invalid spec, then a wait. The others add only their text.
func joinErrors(errs []error) error {
	var waits Plan // only its Wait is used, to combine waits with Await
	var failures, races, invalid []error
	for _, err := range errs {
		wait, isWait := errors.AsType[*WaitError](err)
		_, isTerminal := AsTerminal(err)
		switch {
		case err == nil:
			continue
		case isWait:
			waits.Await(&wait.Wait)
		case isTerminal:
			invalid = append(invalid, err)
		case lostRace(err):
			races = append(races, err)
		default:
			failures = append(failures, err)
		}
	}

	all := slices.Concat(failures, races, invalid)
	if waits.Wait != nil {
		all = append(all, Waiting(*waits.Wait))
	}
	if len(all) <= 1 {
		return cmp.Or(all...) // the only error, or nil
	}

	// Only the most urgent error is wrapped. classify would otherwise find a wait behind a failure, and report only the wait.
	var others []string
	for _, err := range all[1:] {
		others = append(others, err.Error())
	}
	return fmt.Errorf("%w; %s", all[0], FewOf(others, "; "))
}

// lostRace reports whether someone else has changed or created the object first.
func lostRace(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }

// fewNames is the number of items that Few spells out.
const fewNames = 8

// Few formats names for a message: "a, b, c", or the first few followed by "and 292 more".
func Few(names []string) string { return FewOf(names, ", ") }

// FewOf is Few with another separator.
func FewOf(items []string, separator string) string {
	if len(items) <= fewNames {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:fewNames], separator), len(items)-fewNames)
}
