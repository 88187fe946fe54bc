package migrate

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Err returns the exit code 2 if the migration is blocked.
func (r Report) Err() error {
	if !r.Ready {
		return plugin.CheckFailed
	}
	return nil
}

// Render writes the report for a person. Findings with the same message share an entry.
func (r Report) Render(out io.Writer) error {
	page := display.NewPage(out)
	if len(r.Operators) > 0 {
		page.Text("Replaces " + strings.Join(r.Operators, ", "))
		page.Paragraph()
	}

	r.writeFindings(page)
	r.writeNextSteps(page)
	return page.Err()
}

// String returns the text that Render writes, with each finding on one line.
func (r Report) String() string {
	var text strings.Builder
	screen := display.Open(&text)
	screen.Width = math.MaxInt32

	_ = r.Render(screen) // a Builder does not fail
	return text.String()
}

func (r Report) writeFindings(page display.Page) {
	var blocks, changes, unchanged, internal findings
	for _, f := range slices.Concat(r.Unsupported, r.Unfinished) {
		switch {
		case f.Blocking:
			blocks = append(blocks, f)
		case f.Internal:
			internal = append(internal, f)
		case f.Unchanged:
			unchanged = append(unchanged, f)
		default:
			changes = append(changes, f)
		}
	}

	writeSection(page, "Blockers", fold(blocks, allNames))
	if len(r.Operators) > 0 { // only a check of a cluster before the switch has operators
		writeSection(page, "Restarts", fold(r.Restarts, firstName))
	}
	writeSection(page, "Changes and warnings", slices.Concat(fold(slices.Concat(changes, unchanged), allNames), fold(internal, countOfRBAC)))
	writeSection(page, "Could not read", fold(r.Unread, allNames))
	if len(r.Left) > 0 {
		writeSection(page, "Steps left", fold(r.Left, allNames))
	}
}

func writeSection(page display.Page, title string, list findings) {
	if len(list) == 0 {
		page.Text(title + ": none")
		return
	}

	page.Marked(display.Strong, title+":")
	for _, f := range list {
		page.Indented().Item(strings.Join(strings.Fields(f.Object+": "+f.Message), " "))
	}
}

func (r Report) writeNextSteps(page display.Page) {
	page.Paragraph()

	// The order of the cases matters. A blocker comes first, and then the latest stage that the migration has reached.
	switch {
	case !r.Ready:
		page.Marked(display.Problem, "Not ready to migrate. Resolve the blockers and run this check again.")
	case r.Finished:
		page.Marked(display.Good, "The migration is finished. Only what is listed above remains.")
	case r.Switched:
		writeCommands(page, "Castellan has replaced Rook. These last steps restart the CSI pods, may upgrade them, and can be repeated", r.Finish)
	case len(r.Operators) > 0:
		writeCommands(page, "Ready to migrate. Back up the cluster's identity, set IMAGE to Castellan's image, and run in its unpacked release", r.Next)
		page.Paragraph()
		writeCommands(page, "When the cluster is Ready, finish with these steps, which restart the CSI pods and may upgrade them", r.Finish)
	default:
		page.Text("Nothing that was read blocks. Run this check against the cluster before you migrate.")
	}
}

func writeCommands(page display.Page, intro string, commands []string) {
	page.Text(intro + ":")
	for _, command := range commands {
		page.Command(command)
	}
}

// Render writes the report on the values and the cluster for a person.
func (r ValuesReport) Render(out io.Writer) error {
	whole := Report{Ready: r.Err() == nil, Unread: findings{{Object: "the cluster", Message: r.NoCluster}}}
	if r.Cluster != nil {
		whole = *r.Cluster
	}
	// The charts' warnings are mostly about keys that had no effect under Rook either, so they follow the changes.
	whole.Unsupported = slices.Concat(r.Effects, whole.Unsupported, r.Values)
	whole.Unread = slices.Concat(r.Unread, whole.Unread)
	return whole.Render(out)
}

// fold joins the findings that have the same message. name describes their objects.
func fold(list findings, name func(objects []string) string) (folded findings) {
	for _, same := range plugin.Group(list, func(i int) string { return list[i].Message }) {
		var objects []string
		for _, f := range same {
			objects = append(objects, f.Object)
		}
		folded = append(folded, Finding{Object: name(objects), Message: same[0].Message})
	}
	return folded
}

func allNames(objects []string) string { return strings.Join(objects, ", ") }

func countOfRBAC(objects []string) string {
	return fmt.Sprintf("%d of Rook's own roles, bindings and ServiceAccounts (-o json lists them)", len(objects))
}

// firstName names the first object and counts the others. That suits restarts, where one reason can apply to every OSD.
func firstName(objects []string) string {
	if len(objects) == 1 {
		return objects[0]
	}
	return fmt.Sprintf("%s and %d more", objects[0], len(objects)-1)
}
