package why

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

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
	Subject   string     `json:"subject"`
	State     State      `json:"state"`
	Message   string     `json:"message,omitempty"`
	Remedy    string     `json:"remedy,omitempty"`
	DependsOn []*Finding `json:"dependsOn,omitempty"`

	// absent means that the subject does not exist.
	absent bool
	// cordoned means that the subject is a node whose only problem is that it is cordoned.
	cordoned bool
	// healthCheck means that the subject is one of Ceph's health checks.
	healthCheck bool
	// skipped means that the subject was left out for brevity, and not because a read failed.
	skipped bool
}

func about(subject string) *Finding { return &Finding{Subject: subject, State: OK} }

// hint matches the advice with which conditions and package diagnose end a message.
var hint = regexp.MustCompile(`(?s)^(.*) \(((?:add|apply|attach|change|check|correct|create|delete|fix|for a|free|give|if|install|label|` +
	`raise|remove|restore|run|see|set|start|stop|uncordon) [^()]*)\)$`)

// is sets the verdict. Advice at the end of the message becomes the remedy.
func (f *Finding) is(state State, format string, args ...any) *Finding {
	f.State = state
	f.Message = fmt.Sprintf(format, args...)
	if m := hint.FindStringSubmatch(f.Message); m != nil {
		f.Message = m[1]
		f.Remedy = m[2]
	}
	return f
}

// do sets the remedy, unless the message came with one.
func (f *Finding) do(format string, args ...any) *Finding {
	f.Remedy = cmp.Or(f.Remedy, fmt.Sprintf(format, args...))
	return f
}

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
	c := *f
	if c.State == Problem {
		c.State = Warning
	}
	return &c
}

// roots returns the deepest problems. It passes through warnings, and includes them, only if asked to.
func (f *Finding) roots(warnings bool) (roots []Finding) {
	if f.State == Warning && !warnings {
		return nil
	}
	for _, d := range f.DependsOn {
		for _, r := range d.roots(warnings) {
			if !slices.ContainsFunc(roots, func(o Finding) bool { return o.Subject == r.Subject }) {
				roots = append(roots, r)
			}
		}
	}
	if len(roots) == 0 && (f.State == Problem || f.State == Warning) {
		return []Finding{{Subject: f.Subject, State: f.State, Message: f.Message, Remedy: f.Remedy, healthCheck: f.healthCheck}}
	}
	return roots
}

func (f *Finding) complete() bool {
	checked := f.State != Unknown || f.skipped
	return checked && !slices.ContainsFunc(f.DependsOn, func(d *Finding) bool { return !d.complete() })
}

// inherited returns a copy in which a subject that is OK by itself has the worst state of what it depends on.
func (f *Finding) inherited() *Finding {
	c := *f
	c.DependsOn = nil
	for _, d := range f.DependsOn {
		d = d.inherited()
		c.DependsOn = append(c.DependsOn, d)
		if f.State == OK && !d.skipped && worseFirst(d.State, c.State) < 0 {
			c.State = d.State
		}
	}
	return &c
}

// Answer is the output of the command.
type Answer struct {
	Chain *Finding `json:"chain"`
	// State is the first that applies of Problem, Unknown, Warning and OK. RootCauses has the problems, or else the warnings.
	State      State     `json:"state"`
	RootCauses []Finding `json:"rootCauses"`
}

func answer(f *Finding) Answer {
	a := Answer{Chain: f.inherited(), State: Problem, RootCauses: f.roots(false)}
	if len(a.RootCauses) > 0 {
		return a
	}
	a.RootCauses = append([]Finding{}, f.roots(true)...)
	switch {
	case !f.complete():
		a.State = Unknown
	case len(a.RootCauses) > 0:
		a.State = Warning
	default:
		a.State = OK
	}
	return a
}

// CauseAndRemedy returns a line with the subject and its message, and another with the remedy if there is one.
func (f *Finding) CauseAndRemedy() string {
	text := "Cause: " + plugin.OneLine(f.Subject+": "+f.Message) + "\n"
	if f.Remedy != "" {
		text += "Do:    " + plugin.OneLine(f.Remedy) + "\n"
	}
	return text
}

// Render writes the chain as an indented list, then the root causes with their remedies.
func (a Answer) Render(out io.Writer) error {
	var b strings.Builder
	shown := map[[2]string]bool{}
	var write func(f *Finding, indent string)
	write = func(f *Finding, indent string) {
		key := [2]string{f.Subject, f.Message}
		message := f.Message
		if shown[key] {
			message = "see above"
		}
		fmt.Fprintf(&b, "%-8s %s%s\n", f.State, indent, plugin.OneLine(strings.TrimSuffix(f.Subject+": "+message, ": ")))
		if !shown[key] {
			shown[key] = true
			for _, d := range f.DependsOn {
				write(d, indent+"  ")
			}
		}
	}
	write(a.Chain, "")
	b.WriteString(map[State]string{OK: "\nNo problem found.\n", Warning: "\nIt works, but there are warnings.\n"}[a.State])
	for _, r := range a.RootCauses {
		b.WriteString("\n" + r.CauseAndRemedy())
	}
	if !a.Chain.complete() {
		b.WriteString("\nThe lines marked unknown could not be checked, and may hide a cause.\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}
