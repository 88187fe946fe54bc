package why

import (
	"cmp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Answer is the output of the command.
type Answer struct {
	Chain *Finding `json:"chain"`
	// State is the first that applies of Problem, Unknown, Warning and OK. RootCauses has the problems, or else the warnings.
	State      State     `json:"state"`
	RootCauses []Finding `json:"rootCauses"`
	// OtherWarnings has the causes of warnings, if RootCauses has problems.
	OtherWarnings []Finding `json:"otherWarnings,omitempty"`
	// Notes say what could matter, although nothing in this cluster shows a fault.
	Notes []string `json:"notes,omitempty"`
}

// answer finds the root causes in a chain, and derives the verdict from them.
func answer(f *Finding) Answer {
	a := Answer{Chain: f.withInheritedStates(), Notes: f.notes()}
	problems := f.rankedCauses(f.withoutSymptoms(f.rootProblems()))
	problems = slices.DeleteFunc(problems, func(cause Finding) bool { return cause.InProgress })

	// The search for root causes ignores the warnings below a problem. But a problem that was turned into a warning is a
	// fault of its own, so it is listed wherever it is in the chain.
	roots := f.rootProblemsAndWarnings()
	for _, d := range f.find(func(d *Finding) bool { return d.wasProblem }) {
		roots = append(roots, d.rootProblemsAndWarnings()...)
	}
	warnings := f.rankedCauses(slices.DeleteFunc(f.withoutSymptoms(roots), func(w Finding) bool { return slices.ContainsFunc(problems, w.sameCause) }))

	if len(problems) > 0 {
		a.State = Problem
		a.RootCauses = problems
		a.OtherWarnings = slices.DeleteFunc(warnings, func(cause Finding) bool { return cause.InProgress }) // a problem often holds the work up
		return a
	}

	// The empty slice makes the JSON output a list instead of null.
	a.RootCauses = append([]Finding{}, warnings...)

	// A script that waits for a new cluster must not take it for usable. What could not be checked may hide a problem, so
	// Unknown comes before Warning and OK.
	switch {
	case f.settingUp:
		a.State = Problem
	case !f.fullyChecked():
		a.State = Unknown
	case len(a.RootCauses) > 0:
		a.State = Warning
	default:
		a.State = OK
	}
	return a
}

// withoutSymptoms removes the root causes that an outage in the chain explains.
func (f *Finding) withoutSymptoms(roots []Finding) []Finding {
	symptoms := newFinding("")
	for _, outage := range f.find(func(d *Finding) bool { return d.outage }) {
		symptoms.needs(outage.symptoms...)
	}

	return slices.DeleteFunc(roots, func(root Finding) bool {
		return !root.outage && symptoms.contains(func(d *Finding) bool { return d.name() == root.Subject })
	})
}

// notes returns the notes of a chain, each once.
func (f *Finding) notes() []string {
	notes := f.find(func(d *Finding) bool { return d.isNote })
	return distinct(mapped(notes, (*Finding).statement), itself)
}

// statement returns the subject and its message.
func (f *Finding) statement() string { return strings.TrimSuffix(f.Subject+": "+f.Message, ": ") }

// statementWithReason adds the operator's code, by which the guides list its messages.
func (f *Finding) statementWithReason() string {
	if f.Reason == "" || f.Reason == f.Message {
		return f.statement()
	}
	return f.statement() + " (" + f.Reason + ")"
}

// faultOf identifies the fault of a root cause: by its causeKey, or else by its subject.
func faultOf(root Finding) string { return cmp.Or(root.causeKey, root.Subject) }

func (f *Finding) sameCause(other Finding) bool { return faultOf(*f) == faultOf(other) }

// rankedCauses merges the root causes of a chain that are the same fault, adds what each affects, and puts the most urgent
// first.
func (f *Finding) rankedCauses(roots []Finding) (causes []Finding) {
	byUrgency := map[urgency][]Finding{}
	for _, root := range distinct(roots, faultOf) {
		affected := slices.Concat(root.symptoms, f.affectedBy(root, roots, nil))
		root.Affects = describeEffects(affected, root.daemon)
		if others := f.otherSubjectsOf(root); len(others) > 0 {
			root.Affects = slices.Insert(root.Affects, 0, kit.Few(others)+": likewise")
		}
		for _, other := range affected {
			root.setTip(other.effect.tip)
		}

		rank := urgencyOf(&root, affected)
		root.InProgress = rank == needsOnlyTime
		if root.InProgress {
			root.State = Warning
			root.replaceRemedy(nil)
		}
		byUrgency[rank] = append(byUrgency[rank], root)
	}

	// A cause without a remedy often follows from one that has a remedy, and must not push that one off the screen.
	lacksRemedy := func(cause Finding) bool { return cause.Remedy == "" }
	hasRemedy := func(cause Finding) bool { return cause.Remedy != "" }
	for rank := range urgencies {
		causes = append(causes, slices.DeleteFunc(slices.Clone(byUrgency[rank]), lacksRemedy)...)
		causes = append(causes, slices.DeleteFunc(byUrgency[rank], hasRemedy)...)
	}
	return causes
}

// urgency orders the causes that have the same state.
type urgency int

const (
	stopsStorage urgency = iota
	deletesData
	breaksSomething
	onlyWarns
	needsOnlyTime
	// urgencies is the number of ranks.
	urgencies
)

func urgencyOf(cause *Finding, affected []*Finding) urgency {
	// A health check is a problem only if data is unavailable or damaged.
	stops := func(f *Finding) bool { return f.healthCheck && f.State == Problem }

	isAwaited := slices.ContainsFunc(affected, func(f *Finding) bool { return f.startsDaemons })
	isReported := slices.ContainsFunc(affected, func(f *Finding) bool { return f.needsPerson })
	isStarting := cause.transient && isAwaited && !isReported

	// The order matters: work in progress that blocks I/O is as urgent as any other cause of that.
	switch {
	case cause.outage, stops(cause), slices.ContainsFunc(affected, stops):
		return stopsStorage
	case cause.InProgress, isStarting:
		return needsOnlyTime
	case cause.deletionBlocked:
		return deletesData
	case cause.isProblem():
		return breaksSomething
	}
	return onlyWarns
}

// otherSubjectsOf returns the other subjects of a chain that have the causeKey of a root cause.
func (f *Finding) otherSubjectsOf(root Finding) []string {
	if root.causeKey == "" {
		return nil
	}
	others := f.find(func(d *Finding) bool {
		return d.causeKey == root.causeKey && d.name() != root.Subject && !d.effect.hidden
	})
	return distinct(mapped(others, (*Finding).name), itself)
}

// belongsToCause reports whether f, a finding of the chain, is the root cause root or was merged into it.
func (f *Finding) belongsToCause(root Finding) bool {
	if root.causeKey != "" {
		return f.causeKey == root.causeKey
	}
	return f.name() == root.Subject && f.Message == root.Message
}

// affectedBy returns the troubled findings on all ways from f down to a root cause. above holds those on the way to f.
// The other root causes are left out, because nothing has caused them.
func (f *Finding) affectedBy(root Finding, roots []Finding, above []*Finding) (affected []*Finding) {
	// A warning is not the cause of a problem.
	if f.State == Warning {
		above = slices.DeleteFunc(slices.Clone(above), (*Finding).isProblem)
	}

	// The search goes on below the cause, which can be there again: a cordoned node keeps its OSD down, which blocks its drain.
	if f.belongsToCause(root) {
		affected = slices.Clone(above)
	}

	if f.isTroubled() && !f.stateInherited && !slices.ContainsFunc(roots, f.belongsToCause) {
		above = append(slices.Clone(above), f)
	}
	for _, d := range f.DependsOn {
		affected = append(affected, d.affectedBy(root, roots, above)...)
	}
	return affected
}

// effect says how a finding appears among the effects of a deeper cause. The zero value stands for its subject and message.
type effect struct {
	// hidden means that other findings say the same.
	hidden bool
	// subject and message, if set, replace those of the finding.
	subject, message string
	// supersedesPrefix, if set, hides the effects whose subjects begin with it. With "mon.", a report about the quorum
	// replaces the line of each mon.
	supersedesPrefix string
	// tip, if set, is a remedy that becomes the Tip of the cause.
	tip advice.Remedy
}

// describeEffects returns a line for each way in which subjects are affected, such as "osd.4, osd.5: down". It leaves out
// the daemon that the cause itself is about, which may be "".
func describeEffects(affected []*Finding, daemon string) []string {
	// The health checks come first, because they say what happens to the data.
	checks := slices.DeleteFunc(slices.Clone(affected), func(f *Finding) bool { return !f.healthCheck })

	var effects []*Finding
	for _, f := range slices.Concat(checks, affected) {
		isCovered := slices.ContainsFunc(affected, func(other *Finding) bool {
			return other.effect.supersedesPrefix != "" && strings.HasPrefix(f.Subject, other.effect.supersedesPrefix)
		})
		if f.State == OK || f.effect.hidden || isCovered || f.Subject == daemon {
			continue
		}
		effects = append(effects, &Finding{Subject: cmp.Or(f.effect.subject, f.Subject), Message: cmp.Or(f.effect.message, f.Message)})
	}
	return linesByMessage(effects)
}

// linesByMessage returns one line for each message of the findings, which names the subjects that have it.
func linesByMessage(findings []*Finding) (lines []string) {
	for _, group := range plugin.Group(findings, func(i int) string { return findings[i].Message }) {
		subjects := distinct(mapped(group, func(f *Finding) string { return f.Subject }), itself)
		lines = append(lines, strings.TrimSuffix(kit.Few(subjects)+": "+group[0].Message, ": "))
	}
	return lines
}
