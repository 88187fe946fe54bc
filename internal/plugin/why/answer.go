package why

import (
	"cmp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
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
	problems := f.rootProblems()
	warnings := f.rootProblemsAndWarnings()
	a := Answer{Chain: f.withInheritedStates(), Notes: f.notes()}

	if len(problems) > 0 {
		a.State = Problem
		a.RootCauses = f.rankedCauses(problems)

		// The search for root causes ignores the warnings below a problem. But a problem that was turned into a warning is a
		// fault of its own, so it is listed wherever it is in the chain.
		f.walk(func(d *Finding) {
			if d.wasProblem {
				warnings = append(warnings, d.rootProblemsAndWarnings()...)
			}
		})
		a.OtherWarnings = f.rankedCauses(slices.DeleteFunc(warnings, func(w Finding) bool { return slices.ContainsFunc(problems, w.sameCause) }))
		return a
	}

	// The empty slice makes the JSON output a list instead of null.
	a.RootCauses = append([]Finding{}, f.rankedCauses(warnings)...)

	// What could not be checked may hide a problem, so Unknown comes before Warning and OK.
	switch {
	case !f.fullyChecked():
		a.State = Unknown
	case len(a.RootCauses) > 0:
		a.State = Warning
	default:
		a.State = OK
	}
	return a
}

// notes returns the notes of a chain, each once.
func (f *Finding) notes() (notes []string) {
	f.walk(func(d *Finding) {
		if d.isNote && !slices.Contains(notes, d.statement()) {
			notes = append(notes, d.statement())
		}
	})
	return notes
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

// sameCause reports whether two root causes are one: they share their causeKey, or else their subject.
func (f *Finding) sameCause(other Finding) bool {
	return f.sameSubject(other) || (f.causeKey != "" && f.causeKey == other.causeKey)
}

// rankedCauses merges the root causes of a chain that are the same fault, adds what each affects, and puts the most urgent
// first.
func (f *Finding) rankedCauses(roots []Finding) (causes []Finding) {
	byUrgency := map[urgency][]Finding{}
	for i, root := range roots {
		if slices.ContainsFunc(roots[:i], root.sameCause) {
			continue
		}

		affected := f.affectedBy(root, roots, nil)
		root.Affects = describeEffects(affected)
		if others := f.otherSubjectsOf(root); len(others) > 0 {
			root.Affects = slices.Insert(root.Affects, 0, kit.Few(others)+": likewise")
		}
		for _, other := range affected {
			root.setTip(other.effect.tip)
		}

		rank := urgencyOf(&root, affected)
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
	// urgencies is the number of ranks.
	urgencies
)

func urgencyOf(cause *Finding, affected []*Finding) urgency {
	// A health check is a problem only if data is unavailable or damaged.
	stops := func(f *Finding) bool { return f.healthCheck && f.State == Problem }

	switch {
	case stops(cause), slices.ContainsFunc(affected, stops):
		return stopsStorage
	case cause.deletionBlocked:
		return deletesData
	case cause.isProblem():
		return breaksSomething
	}
	return onlyWarns
}

// otherSubjectsOf returns the other subjects of a chain that have the causeKey of a root cause.
func (f *Finding) otherSubjectsOf(root Finding) (subjects []string) {
	f.walk(func(d *Finding) {
		subject := cmp.Or(d.title, d.Subject)
		isOther := root.causeKey != "" && d.causeKey == root.causeKey && subject != root.Subject
		if isOther && !d.effect.hidden && !slices.Contains(subjects, subject) {
			subjects = append(subjects, subject)
		}
	})
	return subjects
}

// belongsToCause reports whether f, a finding of the chain, is the root cause root or was merged into it.
func (f *Finding) belongsToCause(root Finding) bool {
	if root.causeKey != "" {
		return f.causeKey == root.causeKey
	}
	return cmp.Or(f.title, f.Subject) == root.Subject && f.Message == root.Message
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

	isTroubled := (f.State == Problem || f.State == Warning) && !f.stateInherited
	if isTroubled && !slices.ContainsFunc(roots, f.belongsToCause) {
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

// describeEffects returns a line for each way in which subjects are affected, such as "osd.4, osd.5: down".
func describeEffects(affected []*Finding) (lines []string) {
	// The health checks come first, because they say what happens to the data.
	checks := slices.DeleteFunc(slices.Clone(affected), func(f *Finding) bool { return !f.healthCheck })

	var messages []string
	subjects := map[string][]string{}
	for _, f := range slices.Concat(checks, affected) {
		isCovered := slices.ContainsFunc(affected, func(other *Finding) bool {
			return other.effect.supersedesPrefix != "" && strings.HasPrefix(f.Subject, other.effect.supersedesPrefix)
		})
		subject := cmp.Or(f.effect.subject, f.Subject)
		message := cmp.Or(f.effect.message, f.Message)
		if f.effect.hidden || isCovered || slices.Contains(subjects[message], subject) {
			continue
		}

		if subjects[message] == nil {
			messages = append(messages, message)
		}
		subjects[message] = append(subjects[message], subject)
	}

	for _, message := range messages {
		lines = append(lines, kit.Few(subjects[message])+": "+message)
	}
	return lines
}
