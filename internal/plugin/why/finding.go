package why

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// State is the verdict on one subject.
type State string

// A Warning does not keep what depends on the subject from working. Unknown means that a read failed.
const (
	OK      State = "ok"
	Warning State = "warning"
	Problem State = "problem"
	Unknown State = "unknown"
)

// Finding is the state of a subject and of what it depends on.
type Finding struct {
	Subject string `json:"subject"`
	State   State  `json:"state"`
	Message string `json:"message,omitempty"`
	// Reason is the operator's code for Message, if the operator has reported it.
	Reason string `json:"reason,omitempty"`
	// Affects says what follows from a root cause. It is empty in the chain.
	Affects []string `json:"affects,omitempty"`
	Remedy  string   `json:"remedy,omitempty"`
	// Tip is a fact that helps to follow the remedy.
	Tip       string     `json:"tip,omitempty"`
	DependsOn []*Finding `json:"dependsOn,omitempty"`

	// title, if set, replaces Subject in a root cause. It says where the subject is.
	title string
	// fact, if set, identifies what is wrong, whichever subject reports it. The root causes with one fact become one.
	fact string
	// effect says how the finding appears among the effects of a deeper cause.
	effect effect
	// deletion means that the subject's deletion is blocked. That is a root cause, whatever else is wrong with its dependencies.
	deletion bool
	// lowered means that the subject has a problem, which is only a warning for what depends on it.
	lowered bool
	// inherits means that the subject is OK by itself, and has the state of a dependency.
	inherits bool
	// note means that the message could matter, but that nothing in this cluster shows a fault.
	note bool
	// absent means that the subject does not exist.
	absent bool
	// settingUp means that the subject is a cluster that has never been ready, and needs nobody's help to get there.
	settingUp bool
	// cordoned means that the subject is a node whose only problem is that it is cordoned.
	cordoned bool
	// healthCheck means that the subject is one of Ceph's health checks.
	healthCheck bool
	// cleared means that this health check is no longer raised.
	cleared bool
	// skipped means that the subject was left out for brevity, and not because a read failed.
	skipped bool
	// ofProvider means that only the provider of an external cluster can change the subject.
	ofProvider bool
}

func about(subject string) *Finding { return &Finding{Subject: subject, State: OK} }

// noting returns a note. It never changes a verdict.
func noting(subject, format string, args ...any) *Finding {
	f := about(subject).is(OK, format, args...)
	f.note = true
	return f
}

// adviceToAsk matches a hint that only points at this command.
var adviceToAsk = regexp.MustCompile(`^run kubectl castellan (-n \S+ )?why `)

// forUser is plugin.ForUser for a remedy.
func forUser(remedy advice.Text, namespace string) advice.Text {
	return advice.Text(plugin.ForUser(string(remedy), namespace))
}

// forUser is like advice.Format, also fills in the volume's names in braces, and makes the remedy usable as it is printed.
func (v volume) forUser(format advice.Text, args ...any) advice.Text {
	return forUser(advice.Text(v.Expand(string(advice.Format(format, args...)))), v.cluster)
}

// builtRemedy accepts a remedy that the operator, or one of the packages diagnose, health and release, has built.
// They follow the rule of package advice. Never pass it the value of a field.
func builtRemedy(remedy string) advice.Text { return advice.Text(remedy) }

// is sets the verdict.
func (f *Finding) is(state State, format string, args ...any) *Finding {
	f.State = state
	f.Message = fmt.Sprintf(format, args...)
	return f
}

// reports is like is, for a text of the operator of a namespace, which may include a remedy. Do not use it for
// events and logs: others write those, and must not be able to put a command into a remedy.
func (f *Finding) reports(state State, namespace, text string) *Finding {
	f.State = state
	message, hint := cephv1.SplitHint(text)
	f.Message = message
	return f.advises(namespace, hint)
}

// withReason records the operator's code for the message. It stands in for a message that is empty.
func (f *Finding) withReason(reason string) *Finding {
	f.Reason = reason
	f.Message = cmp.Or(f.Message, reason)
	return f
}

// advises is like do, for a hint of the operator of a namespace. It drops the advice to run the command that prints it.
func (f *Finding) advises(namespace, hint string) *Finding {
	if adviceToAsk.MatchString(hint) {
		return f
	}
	return f.do(forUser(builtRemedy(hint), namespace))
}

// do sets the remedy, unless there is one. The arguments are those of advice.Format.
func (f *Finding) do(format advice.Text, args ...any) *Finding {
	if f.Remedy != "" {
		return f
	}
	if f.ofProvider {
		return f.doInstead(askProvider)
	}
	return f.doInstead(format, args...)
}

// doInstead replaces the remedy. Nothing else assigns one.
func (f *Finding) doInstead(format advice.Text, args ...any) *Finding {
	f.Remedy = string(advice.Format(format, args...))
	return f
}

// remedy returns the remedy, for use in another.
func (f *Finding) remedy() advice.Text { return advice.Text(f.Remedy) }

// needs adds dependencies, except nil.
func (f *Finding) needs(others ...*Finding) *Finding {
	f.DependsOn = append(f.DependsOn, slices.DeleteFunc(slices.Clone(others), func(o *Finding) bool { return o == nil })...)
	return f
}

// worseFirst orders states, the worst first.
func worseFirst(a, b State) int {
	order := []State{Problem, Unknown, Warning, OK}
	return slices.Index(order, a) - slices.Index(order, b)
}

// problemsFirst moves the dependencies that block before the others.
func (f *Finding) problemsFirst() *Finding {
	slices.SortStableFunc(f.DependsOn, func(a, b *Finding) int { return worseFirst(a.State, b.State) })
	return f
}

// unlessOK returns nil if there is nothing to report.
func (f *Finding) unlessOK() *Finding {
	if f.State == OK && !slices.ContainsFunc(f.DependsOn, func(d *Finding) bool { return d.unlessOK() != nil }) {
		return nil
	}
	return f
}

// tolerated returns a copy that is at most a warning, for a subject that has working peers.
func (f *Finding) tolerated() *Finding {
	copied := *f
	if copied.State == Problem {
		copied.State = Warning
		copied.lowered = true
	}
	return &copied
}

// asWarning is like tolerated, but also covers a subject that is OK by itself and depends on a problem.
func (f *Finding) asWarning() *Finding {
	copied := f.tolerated()
	if copied.State != Warning && len(f.roots(false)) > 0 {
		copied.State = Warning
		copied.inherits = true
	}
	return copied
}

// isProblem reports whether the subject itself has a problem, even if that is tolerated.
func (f *Finding) isProblem() bool { return f.State == Problem || f.lowered }

// dependsOnProblem reports whether the dependencies lead to a problem, whatever the state of the subject itself is.
func (f *Finding) dependsOnProblem() bool {
	return len(about("").needs(f.DependsOn...).roots(false)) > 0
}

// blockedByDependencies makes a wait that is harmless by itself a problem, if something that it needs has one.
func (f *Finding) blockedByDependencies() *Finding {
	if f.dependsOnProblem() {
		f.State = Problem
	}
	return f
}

// roots returns the deepest problems. It passes through warnings, and includes them, only if asked to.
func (f *Finding) roots(warnings bool) (roots []Finding) {
	if f.State == Warning && !warnings {
		return nil
	}
	for _, d := range f.DependsOn {
		// A warning is not the cause of a problem, and must not hide it.
		for _, r := range d.roots(warnings && !f.isProblem()) {
			if !slices.ContainsFunc(roots, r.sameSubject) {
				roots = append(roots, r)
			}
		}
	}

	self := *f
	self.Subject = cmp.Or(f.title, f.Subject)
	self.DependsOn = nil
	isTroubled := f.State == Problem || f.State == Warning
	if isTroubled && (len(roots) == 0 || f.deletion) {
		return slices.Insert(roots, 0, self)
	}

	// A health check that concerns a subject, such as a nearly full disk, need not be what causes the subject's own warning.
	onlyChecks := !slices.ContainsFunc(roots, func(r Finding) bool { return !r.healthCheck })
	if f.State == Warning && f.Remedy != "" && !f.healthCheck && onlyChecks {
		return slices.Insert(roots, 0, self)
	}
	return roots
}

// sameSubject reports whether two root causes are about the same thing. One resource can report several facts.
func (f *Finding) sameSubject(other Finding) bool {
	return f.Subject == other.Subject && f.fact == other.fact
}

// walk visits a finding and all that it depends on, each before its dependencies.
func (f *Finding) walk(visit func(*Finding)) {
	visit(f)
	for _, d := range f.DependsOn {
		d.walk(visit)
	}
}

func (f *Finding) complete() bool {
	checked := f.State != Unknown || f.skipped
	return checked && !slices.ContainsFunc(f.DependsOn, func(d *Finding) bool { return !d.complete() })
}

// inherited returns a copy in which a subject that is OK by itself has the worst state of what it depends on.
func (f *Finding) inherited() *Finding {
	copied := *f
	copied.DependsOn = nil

	for _, d := range f.DependsOn {
		d = d.inherited()
		copied.DependsOn = append(copied.DependsOn, d)
		if f.State == OK && !d.skipped && worseFirst(d.State, copied.State) < 0 {
			copied.State = d.State
			copied.inherits = true
		}
	}
	return &copied
}
