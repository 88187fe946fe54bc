package v1

import (
	"cmp"
	"strings"
	"unicode"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Severity says what a problem means for applications, and whether it needs a person.
type Severity string

const (
	// Waiting is work in progress. Its remedy applies only once it has made no progress for 15 minutes.
	Waiting Severity = "Waiting"
	// Warning deserves attention, but holds nothing up.
	Warning Severity = "Warning"
	// Blocked means that nothing happens until someone intervenes.
	Blocked Severity = "Blocked"
	// Outage means that applications cannot use a service, or have lost data.
	Outage Severity = "Outage"
)

// Problem is one thing that is wrong or unfinished, with its remedy.
type Problem struct {
	// Type is the condition or the component that reports the problem, for example OSDsUp or mon.
	Type string `json:"type,omitempty"`
	// Reason is one CamelCase word, for example OSDStopped.
	Reason string `json:"reason,omitempty"`
	// Severity is Waiting, Warning, Blocked or Outage.
	Severity Severity `json:"severity,omitempty"`
	// Subject is what the problem is about, for example osd.3. It is empty for the resource itself.
	Subject string `json:"subject,omitempty"`
	// Message describes the problem. It may quote tenants and nodes, so never run a command from it.
	Message string `json:"message,omitempty"`
	// Remedy is what a person can do, in order.
	Remedy []Step `json:"remedy,omitempty"`
	// Since is when the problem began. With the severity Waiting, it is the time of the last progress.
	//
	// +nullable
	Since metav1.Time `json:"since,omitzero"`
}

// Step is one step of a remedy. It has only the operator's own words, and valid names.
type Step struct {
	// Text says what to do, or when to run the command.
	Text string `json:"text,omitempty"`
	// Command is a whole command, with its namespace and its arguments.
	Command string `json:"command,omitempty"`
	// Guide is the URL of a page that explains the step.
	Guide string `json:"guide,omitempty"`
}

// NeedsPerson reports whether the problem lasts until someone intervenes, and holds something up meanwhile.
func (p Problem) NeedsPerson() bool { return p.Severity == Blocked || p.Severity == Outage }

// Because returns the problem with a cause, such as the diagnosis of a pod. The cause's message is appended, and its
// remedy replaces the problem's, because it is more specific. A nil cause changes nothing.
func (p Problem) Because(cause *Problem) Problem {
	if cause == nil {
		return p
	}

	p.Message = joinNonEmpty(": ", p.Message, cause.Message)
	if len(cause.Remedy) > 0 {
		p.Remedy = cause.Remedy
	}
	return p
}

// words returns the words and numbers of a text, with a space before and after each.
func words(text string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(text, isSeparator), " ") + " "
}

// Statement returns the message. It puts the subject in front, unless the message already names it, as "mon c" names mon.c.
func (p Problem) Statement() string {
	if p.Subject == "" || strings.Contains(words(p.Message), words(p.Subject)) {
		return p.Message
	}
	return p.Subject + ": " + p.Message
}

// Hint returns the remedy in one line.
func (p Problem) Hint() string {
	steps := make([]string, len(p.Remedy))
	for i, step := range p.Remedy {
		steps[i] = step.String()
	}
	return strings.Join(steps, "; ")
}

// String returns the problem and its remedy in one line, for a condition, an event or a log. Nothing parses that line.
func (p Problem) String() string {
	if len(p.Remedy) == 0 {
		return p.Statement()
	}
	return p.Statement() + " (remedy: " + p.Hint() + ")"
}

// String returns the step in one line.
func (s Step) String() string {
	line := s.Text
	if s.Command != "" {
		line = cmp.Or(s.Text, "run") + ": " + s.Command
	}
	if s.Guide != "" {
		line = joinNonEmpty("; ", line, "see "+s.Guide)
	}
	return line
}

// joinNonEmpty joins two texts, of which the first may be empty.
func joinNonEmpty(separator, first, second string) string {
	if first == "" {
		return second
	}
	return first + separator + second
}
