package kit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

// maxProblemMessage bounds the message of a problem. It leaves room in a condition for the remedy.
const maxProblemMessage = 3072

// Reporting returns the condition that reports some problems, or the removal of that condition if there are none.
//
// The first problem gives the reason. A problem without a severity is Blocked, so that an omission hides nothing.
func Reporting(conditionType string, problems ...cephv1.Problem) Condition {
	if len(problems) == 0 {
		return Condition{Type: conditionType}
	}

	problems = slices.Clone(problems)
	for i := range problems {
		problems[i].Severity = cmp.Or(problems[i].Severity, cephv1.Blocked)
	}

	status := metav1.ConditionTrue
	if names.IsProblem(conditionType, metav1.ConditionFalse) {
		status = metav1.ConditionFalse
	}
	return Condition{Type: conditionType, Status: status, Reason: problems[0].Reason, Message: Describe(problems...), Problems: problems}
}

// Describe returns the first few problems with their remedies in one line, for a condition, an event or a log.
func Describe(problems ...cephv1.Problem) string {
	var lines []string
	for _, problem := range bounded(problems) {
		lines = append(lines, problem.String())
	}
	return strings.Join(lines, "; also: ")
}

// bounded returns a copy of the problems that fits into a status. It has the first few, and one that counts the rest.
func bounded(problems []cephv1.Problem) []cephv1.Problem {
	kept := slices.Clone(problems[:min(len(problems), fewNames)])
	for i := range kept {
		kept[i].Message = Clip(kept[i].Message, maxProblemMessage)
	}

	if rest := problems[len(kept):]; len(rest) > 0 {
		worst := slices.MaxFunc(rest, BySeverity)
		kept = append(kept, cephv1.Problem{Reason: ReasonMoreProblems, Severity: worst.Severity, Message: fmt.Sprintf("%d more", len(rest))})
	}
	return kept
}

// BySeverity orders problems, the most harmless first.
func BySeverity(a, b cephv1.Problem) int {
	return severityRank[a.Severity] - severityRank[b.Severity]
}

// severityRank leaves out Waiting, which ranks like an unset severity.
var severityRank = map[cephv1.Severity]int{cephv1.Warning: 1, cephv1.Blocked: 2, cephv1.Outage: 3}

// IsError reports whether a problem is a failed reconcile, which kit retries.
func IsError(problem cephv1.Problem) bool {
	return problem.Reason == ReasonFailed || problem.Reason == ReasonPanic
}

// problems returns what keeps a reconcile from being done, the main problem first.
func (r runResult) problems() []cephv1.Problem {
	switch r.outcome {
	case waiting:
		return r.wait.Problems()
	case terminal:
		problem := cephv1.Problem{Reason: ReasonInvalidSpec, Severity: cephv1.Blocked, Message: r.err.Error()}
		if invalid, ok := AsTerminal(r.err); ok {
			problem.Reason = cmp.Or(invalid.Reason, problem.Reason)
			problem.Remedy = invalid.Remedy
		}
		return []cephv1.Problem{problem}
	case failed:
		return []cephv1.Problem{{Reason: ReasonFailed, Severity: cephv1.Waiting, Message: r.err.Error()}}
	case panicked:
		reportIt := advice.Do("this is a bug; report it with the output of this").Command("kubectl castellan support-bundle")
		return []cephv1.Problem{{Reason: ReasonPanic, Severity: cephv1.Waiting, Message: r.err.Error(), Remedy: reportIt}}
	}
	return nil
}

// storedProblems is the part of a status that setProblems changes.
type storedProblems struct {
	Problems []cephv1.Problem `json:"problems,omitempty"`
}

// setProblems replaces the problems of each condition and component that this reconcile reports. The other types belong to
// other controllers, or could not be evaluated.
func (p *run) setProblems(status map[string]any, conditions []Condition, result runResult) error {
	reported := map[string][]cephv1.Problem{}
	for _, condition := range conditions {
		reported[condition.Type] = condition.Problems
	}
	if component := p.opt.Report.Component; component != "" && result.outcome != again {
		reported[component] = result.problems()
	}

	var old, next storedProblems
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(status, &old); err != nil {
		return fmt.Errorf("reading status.problems: %w", err)
	}
	next.Problems = slices.DeleteFunc(slices.Clone(old.Problems), func(problem cephv1.Problem) bool {
		_, replaced := reported[problem.Type]
		return replaced
	})

	for problemType, problems := range reported {
		for _, problem := range bounded(problems) {
			problem.Type = problemType
			problem.Since = metav1.NewTime(p.now)
			if i := slices.IndexFunc(old.Problems, func(earlier cephv1.Problem) bool { return continues(problem, earlier) }); i >= 0 {
				problem.Since = old.Problems[i].Since
			}
			next.Problems = append(next.Problems, problem)
		}
	}
	slices.SortStableFunc(next.Problems, func(a, b cephv1.Problem) int { return strings.Compare(a.Type, b.Type) })

	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&next)
	if err != nil {
		return fmt.Errorf("converting status.problems: %w", err)
	}
	delete(status, "problems")
	maps.Copy(status, fields)
	return nil
}

// continues reports whether a problem is the same as an earlier one, and so keeps its time. For work in progress, a new
// message is progress. That of an error is not, because it may differ only in a port or the ID of a request.
func continues(problem, earlier cephv1.Problem) bool {
	identity := func(p cephv1.Problem) [4]string { return [4]string{p.Type, p.Reason, p.Subject, string(p.Severity)} }
	hasProgressed := problem.Severity == cephv1.Waiting && !IsError(problem) && problem.Message != earlier.Message
	return identity(problem) == identity(earlier) && !hasProgressed
}
