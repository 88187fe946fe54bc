package why

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/advice"
)

// A finding is built with chained calls, each of which changes the finding and returns it:
//
//	newFinding("osd.3").is(Problem, "down").suggest(advice.Do("start node %s", node)).needs(nodeFinding)
//
// The first remedy that is suggested stays, so code suggests the most specific remedy first.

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
	// InProgress means that the operator, Kubernetes or Ceph is at work, and needs nobody's help so far. As a root cause, such a
	// finding is a warning without a remedy.
	InProgress bool `json:"inProgress,omitempty"`
	// Affects says what follows from a root cause. It is empty in the chain.
	Affects []string `json:"affects,omitempty"`
	// Steps are the remedy, and Remedy has them in one line.
	Steps  advice.Remedy `json:"steps,omitempty"`
	Remedy string        `json:"remedy,omitempty"`
	// TipSteps help to follow the remedy, and Tip has them in one line.
	TipSteps  advice.Remedy `json:"tipSteps,omitempty"`
	Tip       string        `json:"tip,omitempty"`
	DependsOn []*Finding    `json:"dependsOn,omitempty"`

	// title, if set, replaces Subject in a root cause. It says where the subject is.
	title string
	// causeKey, if set, identifies the fault independently of the subject. Root causes with the same key are merged into one,
	// such as several pools that all lack one more host.
	causeKey string
	// effect says how the finding appears among the effects of a deeper cause.
	effect effect
	// daemon is the daemon that the finding is about, such as osd.3, if that is not its subject. The effects do not repeat it.
	daemon string
	// symptoms are the health checks and workloads that fail because of an outage whose cause the operator knows. They are its
	// effects, and no root causes.
	symptoms []*Finding
	// outage means that the operator has established why applications cannot use the subject. That is a root cause, even if its
	// dependencies have problems too.
	outage bool
	// causeFromLog means that a log, which the operator does not read, has shown the cause and its remedy.
	causeFromLog bool
	// transient means that the subject is not in service, and that no failure of it is known. It is in progress if the operator is
	// starting daemons above it in the chain, and asks for no help.
	transient bool
	// startsDaemons and needsPerson say those two things of a report.
	startsDaemons, needsPerson bool
	// deletionBlocked means that the subject was deleted and cannot go yet. That is a root cause, even if its dependencies
	// have problems too.
	deletionBlocked bool
	// wasProblem means that problemAsWarning has turned the Problem of the subject into a Warning.
	wasProblem bool
	// stateInherited means that the subject is OK by itself, and that State was copied from a dependency.
	stateInherited bool
	// isNote means that the message could matter, but that nothing in this cluster shows a fault.
	isNote bool
	// absent means that the subject does not exist.
	absent bool
	// settingUp means that the subject is a cluster that has never been ready, and needs nobody's help to get there.
	settingUp bool
	// cordoned means that the subject is a node whose only problem is that it is cordoned.
	cordoned bool
	// healthCheck means that the subject is one of Ceph's health checks.
	healthCheck bool
	// skipped means that the subject is Unknown because it was left out on purpose, such as for brevity. Unlike a failed
	// read, that does not make the answer Unknown.
	skipped bool
	// providerOwned means that only the provider of an external cluster can change the subject. Its remedy is then
	// askProvider.
	providerOwned bool
}

// newFinding returns a finding that is OK and has no message yet.
func newFinding(subject string) *Finding { return &Finding{Subject: subject, State: OK} }

// newNote returns a finding that is printed as a note, below the answer. It never changes a verdict.
func newNote(subject, format string, args ...any) *Finding {
	f := newFinding(subject).is(OK, format, args...)
	f.isNote = true
	return f
}

// failedRead returns the finding about a subject that could not be read, or nil if err is nil.
func failedRead(subject string, err error) *Finding {
	if err == nil {
		return nil
	}
	return newFinding(subject).is(Unknown, "%v", err)
}

// is sets the state and the message.
func (f *Finding) is(state State, format string, args ...any) *Finding {
	f.State = state
	f.Message = fmt.Sprintf(format, args...)
	return f
}

// withReason records the operator's code for the message. It stands in for a message that is empty.
func (f *Finding) withReason(reason string) *Finding {
	f.Reason = reason
	f.Message = cmp.Or(f.Message, reason)
	return f
}

// suggest sets the remedy, unless the finding has one already.
func (f *Finding) suggest(remedy advice.Remedy) *Finding {
	if len(f.Steps) > 0 {
		return f
	}
	if f.providerOwned {
		return f.replaceRemedy(askProvider)
	}
	return f.replaceRemedy(remedy)
}

// replaceRemedy sets the remedy, even if the finding has one.
func (f *Finding) replaceRemedy(remedy advice.Remedy) *Finding {
	f.Steps = remedy
	f.Remedy = remedy.String()
	return f
}

// ifAbsent replaces the remedy if the subject does not exist.
func (f *Finding) ifAbsent(remedy advice.Remedy) *Finding {
	if f.absent {
		f.replaceRemedy(remedy)
	}
	return f
}

// setTip sets the tip, unless the finding has one already.
func (f *Finding) setTip(tip advice.Remedy) {
	if len(f.TipSteps) == 0 {
		f.TipSteps = tip
		f.Tip = tip.String()
	}
}

// needs adds findings to the dependencies of f. It ignores those that are nil.
func (f *Finding) needs(others ...*Finding) *Finding {
	f.DependsOn = append(f.DependsOn, withoutNil(others)...)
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

// nilIfOK returns nil if the subject and all its dependencies are OK, and otherwise f. Since needs ignores nil, that keeps a
// healthy dependency out of the chain.
func (f *Finding) nilIfOK() *Finding {
	if !f.contains(func(d *Finding) bool { return d.State != OK }) {
		return nil
	}
	return f
}

// problemAsWarning returns a copy in which a Problem is only a Warning. It is for a fault that does not stop the subject above it,
// such as one failed pod of several.
func (f *Finding) problemAsWarning() *Finding {
	copied := *f
	if copied.State == Problem {
		copied.State = Warning
		copied.wasProblem = true
	}
	return &copied
}

// anyProblemAsWarning is like problemAsWarning, but also makes a warning of a subject whose problem is in one of its dependencies.
func (f *Finding) anyProblemAsWarning() *Finding {
	copied := f.problemAsWarning()
	if copied.State != Warning && len(f.rootProblems()) > 0 {
		copied.State = Warning
		copied.stateInherited = true
	}
	return copied
}

// name returns how a root cause calls the subject.
func (f *Finding) name() string { return cmp.Or(f.title, f.Subject) }

func (f *Finding) isTroubled() bool { return f.State == Problem || f.State == Warning }

// isProblem reports whether the subject itself has a problem, even if that was turned into a warning.
func (f *Finding) isProblem() bool { return f.State == Problem || f.wasProblem }

// hasFault reports whether the dependencies lead to a problem that is more than work in progress.
func (f *Finding) hasFault() bool {
	return slices.ContainsFunc(newFinding("").needs(f.DependsOn...).rootProblems(), func(cause Finding) bool { return !cause.InProgress })
}

// dependsOnProblem reports whether the dependencies lead to a problem, whatever the state of the subject itself is.
func (f *Finding) dependsOnProblem() bool {
	return len(newFinding("").needs(f.DependsOn...).rootProblems()) > 0
}

// blockedByDependencies sets the state to Problem if a dependency has one. It is for a subject that only waits, such as a
// pending PVC, which would then wait forever.
func (f *Finding) blockedByDependencies() *Finding {
	if f.dependsOnProblem() {
		f.State = Problem
	}
	return f
}

// rootProblems returns the deepest problems of a chain. It does not look below a warning.
func (f *Finding) rootProblems() []Finding { return f.roots(false) }

// rootProblemsAndWarnings returns the deepest problems and warnings of a chain.
func (f *Finding) rootProblemsAndWarnings() []Finding { return f.roots(true) }

// roots returns the problems, and with includeWarnings the warnings, that no deeper finding explains. They are copies
// without dependencies.
func (f *Finding) roots(includeWarnings bool) (roots []Finding) {
	if f.State == Warning && !includeWarnings {
		return nil
	}
	for _, d := range f.DependsOn {
		// A warning is not the cause of a problem, and must not hide it.
		roots = append(roots, d.roots(includeWarnings && !f.isProblem())...)
	}
	roots = distinct(roots, func(r Finding) [2]string { return [2]string{r.Subject, r.causeKey} }) // one resource can report several faults

	self := *f
	self.Subject = f.name()
	self.DependsOn = nil

	// The subject is a root cause itself if no dependency explains its trouble. A blocked deletion and an outage always are.
	if f.isTroubled() && (len(roots) == 0 || f.deletionBlocked || f.outage) {
		return slices.Insert(roots, 0, self)
	}

	// A health check that concerns a subject, such as a nearly full disk, need not be what causes the subject's own warning.
	// So a warning with a remedy of its own stays a root cause if only health checks are below it.
	onlyChecks := !slices.ContainsFunc(roots, func(r Finding) bool { return !r.healthCheck })
	if f.State == Warning && f.Remedy != "" && !f.healthCheck && onlyChecks {
		return slices.Insert(roots, 0, self)
	}
	return roots
}

// contains reports whether a finding, or any that it depends on, matches.
func (f *Finding) contains(matches func(*Finding) bool) bool {
	return matches(f) || slices.ContainsFunc(f.DependsOn, func(d *Finding) bool { return d.contains(matches) })
}

// find returns a finding and all that it depends on, as far as they match. Each comes before its dependencies.
func (f *Finding) find(matches func(*Finding) bool) (found []*Finding) {
	if matches(f) {
		found = append(found, f)
	}
	for _, d := range f.DependsOn {
		found = append(found, d.find(matches)...)
	}
	return found
}

// fullyChecked reports whether every read for the finding and its dependencies has succeeded.
func (f *Finding) fullyChecked() bool {
	return !f.contains(func(d *Finding) bool { return d.State == Unknown && !d.skipped })
}

// withInheritedStates returns a copy in which a subject that is OK by itself has the worst state of what it depends on.
func (f *Finding) withInheritedStates() *Finding {
	copied := *f
	copied.DependsOn = nil

	for _, d := range f.DependsOn {
		d = d.withInheritedStates()
		copied.DependsOn = append(copied.DependsOn, d)
		if f.State == OK && !d.skipped && worseFirst(d.State, copied.State) < 0 {
			copied.State = d.State
			copied.stateInherited = true
		}
	}
	return &copied
}
