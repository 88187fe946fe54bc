package why

import (
	"fmt"
	"io"
	"slices"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

const (
	// labelColumns is the width of "Cause: " and of the labels below it.
	labelColumns = 7
	// stateColumns is the width of a state in the chain.
	stateColumns = 9
	// maxEffects limits the effects of one cause, except with -o wide.
	maxEffects = 6
)

func (s State) severity() display.Severity {
	return map[State]display.Severity{OK: display.Good, Warning: display.Warning, Problem: display.Problem, Unknown: display.Warning}[s]
}

// Render writes the verdict and the causes with their remedies. The chain follows if there is no cause, or with -o wide.
func (a Answer) Render(out io.Writer) error {
	page := display.NewPage(out)
	a.WriteVerdict(page, a.Causes())

	if len(a.RootCauses) == 0 || page.Wide() {
		a.writeChain(page)
	} else {
		a.WriteUnchecked(page)
	}
	WriteNotes(page, a.Notes)

	if a.State == OK {
		page.Paragraph()
		page.Text("To try out the clients' network and mounts, run:")
		page.Command("kubectl castellan verify")
	}
	return page.Err()
}

// WriteVerdict writes a line that sums up the answer, and then at most limit causes, the worst first.
func (a Answer) WriteVerdict(page display.Page, limit int) {
	page.Marked(a.State.severity(), a.headline())

	first := a.RootCauses[:min(limit, len(a.RootCauses))]
	others := a.OtherWarnings[:min(limit-len(first), len(a.OtherWarnings))]

	if len(first) > 0 {
		page.Paragraph()
	}
	WriteCauses(page, a.State, first) // Unknown has the color of a warning

	if len(others) > 0 {
		page.Paragraph()
		page.Marked(display.Warning, "It also has "+counted(len(a.OtherWarnings), "warning")+":")
		WriteCauses(page, Warning, others)
	}
}

// Causes returns the number of causes, of problems and warnings together.
func (a Answer) Causes() int { return len(a.RootCauses) + len(a.OtherWarnings) }

// Advised returns the causes that have a remedy, in the order in which they are printed. So the first step of the first is
// the first "Do:".
func (a Answer) Advised() []Finding {
	return slices.DeleteFunc(slices.Concat(a.RootCauses, a.OtherWarnings), func(cause Finding) bool { return len(cause.Steps) == 0 })
}

func (a Answer) headline() string {
	subject := a.Chain.Subject
	count := len(slices.DeleteFunc(slices.Clone(a.RootCauses), func(cause Finding) bool { return cause.InProgress }))

	switch {
	case a.State == OK:
		return "No problem found in " + subject + "."
	case a.Chain.settingUp && !slices.ContainsFunc(a.RootCauses, func(cause Finding) bool { return cause.State == Problem }):
		return subject + " is not ready yet."
	case a.State == Unknown && count == 0:
		return subject + " could not be checked completely."
	case a.State == Unknown:
		return subject + " has " + counted(count, "warning") + ", and could not be checked completely."
	case count == 0:
		return subject + " has work in progress."
	case a.State == Warning:
		return subject + " has " + counted(count, "warning") + "."
	}
	return subject + " has " + counted(count, "problem") + "."
}

func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}

// WriteCauses writes each cause with what it affects, in the color of a state. The causes that share a remedy go
// together, above that remedy.
func WriteCauses(page display.Page, state State, causes []Finding) {
	// Several causes can have one effect or tip, which is written only below the first.
	written := map[string]bool{}

	for i, group := range plugin.Group(causes, func(i int) string { return causes[i].Steps.String() }) {
		if i > 0 {
			page.Paragraph()
		}

		for _, cause := range group {
			// Without a remedy, the user needs the operator's code to look the cause up.
			label := "Cause:"
			statement := cause.statement()
			if cause.InProgress {
				label = "Now:"
			} else if len(cause.Steps) == 0 {
				statement = cause.statementWithReason()
			}

			body := page.Labeled(state.severity(), label, labelColumns)
			body.Marked(display.Strong, statement)
			writeEffects(body, cause.Affects, written)
		}

		if steps := group[0].Steps; len(steps) > 0 {
			page.Labeled(display.Good, "Do:", labelColumns).Remedy(steps)
		}
		for _, cause := range group {
			if cause.Tip != "" && !written[cause.Tip] {
				page.Labeled(display.Plain, "Tip:", labelColumns).Remedy(cause.TipSteps)
				written[cause.Tip] = true
			}
		}
	}
}

// writeEffects writes the effects that are not written yet, and records them.
func writeEffects(page display.Page, effects []string, written map[string]bool) {
	effects = slices.DeleteFunc(slices.Clone(effects), func(effect string) bool { return written[effect] })
	if len(effects) == 0 {
		return
	}
	if more := len(effects) - maxEffects; more > 1 && !page.Wide() {
		effects = append(effects[:maxEffects], fmt.Sprintf("%d more, which -o wide lists", more))
	}

	// The bullets show where an effect begins, since a long one wraps.
	bullet := "- "
	if len(effects) == 1 {
		bullet = ""
	}

	list := page.Labeled(display.Plain, "Affects: ", 0)
	for _, effect := range effects {
		list.Labeled(display.Plain, bullet, 0).Text(effect)
		written[effect] = true
	}
}

// writeChain writes all that was checked, as an indented list.
func (a Answer) writeChain(page display.Page) {
	page.Paragraph()

	// Many subjects share a dependency, such as a node. Its message and its own dependencies are written only once.
	written := map[string]bool{}
	var write func(f *Finding, depth int)
	write = func(f *Finding, depth int) {
		if f.isNote {
			return
		}

		// A subject that is fine by itself is not marked with the state of its dependencies.
		label := string(f.State)
		if f.stateInherited {
			label = ""
		}
		line := page.Labeled(f.State.severity(), label, stateColumns+2*depth)

		if written[f.statement()] {
			line.Marked(display.Faint, f.Subject+": see above")
			return
		}
		written[f.statement()] = true

		line.Text(f.statementWithReason())
		for _, d := range f.DependsOn {
			write(d, depth+1)
		}
	}
	write(a.Chain, 0)
}

// WriteUnchecked writes what could not be checked, or was left out, if there is any.
func (a Answer) WriteUnchecked(page display.Page) {
	unchecked := a.Chain.find(func(f *Finding) bool { return f.State == Unknown && !f.stateInherited })
	if len(unchecked) == 0 {
		return
	}

	page.Paragraph()
	page.Text("What was not checked may hide a cause:")
	for _, line := range linesByMessage(unchecked) { // one failed read often leaves many subjects unknown
		page.Labeled(Unknown.severity(), string(Unknown), stateColumns).Text(line)
	}
}

// WriteNotes writes the notes of an answer, if there are any.
func WriteNotes(page display.Page, notes []string) {
	if len(notes) > 0 {
		page.Paragraph()
	}
	for _, note := range notes {
		page.Labeled(display.Faint, "Note:", labelColumns).Text(note)
	}
}
