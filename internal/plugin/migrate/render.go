package migrate

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Err returns the exit code 2 if the migration is blocked.
func (r Report) Err() error {
	if !r.Ready {
		return plugin.ExitCode(2)
	}
	return nil
}

// sectionLines is how many findings Render prints in each section, so that all four fit on a screen.
const sectionLines = 8

// Render writes a summary of the report for a person.
func (r Report) Render(out io.Writer) error {
	_, err := io.WriteString(out, r.text(summarize))
	return err
}

// String returns the report with every finding on a line of its own.
func (r Report) String() string {
	return r.text(func(list findings) findings { return list })
}

// Render writes a summary of the values and the cluster for a person.
func (r ValuesReport) Render(out io.Writer) error {
	whole := Report{Ready: r.Err() == nil, Unread: findings{{Object: "the cluster", Message: r.NoCluster}}}
	if r.Cluster != nil {
		whole = *r.Cluster
	}
	// The charts' warnings are mostly about keys that had no effect under Rook either, so they come last.
	whole.Unsupported = slices.Concat(r.Effects, whole.Unsupported, r.Values)
	whole.Unread = slices.Concat(r.Unread, whole.Unread)
	return whole.Render(out)
}

func (r Report) text(shorten func(findings) findings) string {
	var blocks, changes findings
	for _, f := range slices.Concat(r.Unsupported, r.Unfinished) {
		if f.Blocking {
			blocks = append(blocks, f)
		} else {
			changes = append(changes, f)
		}
	}
	var b strings.Builder
	section := func(title string, list findings) {
		if len(list) == 0 {
			fmt.Fprintf(&b, "%s: none\n", title)
			return
		}
		fmt.Fprintf(&b, "%s:\n", title)
		for _, f := range shorten(list) {
			// Findings quote object fields, which must not be able to forge a line of commands.
			fmt.Fprintf(&b, "  %s\n", strings.Join(strings.Fields(f.Object+": "+f.Message), " "))
		}
	}
	sawCluster := len(r.Operators) > 0
	if sawCluster {
		fmt.Fprintf(&b, "Replaces %s\n\n", strings.Join(r.Operators, ", "))
	}
	section("Blockers", blocks)
	if sawCluster {
		section("Restarts", r.Restarts)
	}
	section("Changes and warnings", changes)
	section("Could not read", r.Unread)
	switch {
	case !r.Ready:
		b.WriteString("\nNot ready to migrate. Resolve the blockers and run this check again.\n")
	case !sawCluster:
		b.WriteString("\nNothing that was read blocks. Run this check against the cluster before you migrate.\n")
	default:
		b.WriteString("\nReady to migrate. Back up the cluster's identity, set IMAGE to Castellan's image, and run in its unpacked release:\n")
		b.WriteString("  " + strings.Join(r.Next, "\n  ") + "\n")
	}
	return b.String()
}

// summarize folds the findings that have the same message, and keeps the first sectionLines.
func summarize(list findings) (short findings) {
	var messages []string
	objects := map[string][]string{}
	for _, f := range list {
		if objects[f.Message] == nil {
			messages = append(messages, f.Message)
		}
		objects[f.Message] = append(objects[f.Message], f.Object)
	}
	for i, message := range messages {
		if i == sectionLines {
			return append(short, Finding{Object: fmt.Sprintf("and %d more", len(messages)-i), Message: "read them with -o json"})
		}
		name := objects[message][0]
		if others := len(objects[message]) - 1; others > 0 {
			name += fmt.Sprintf(" and %d more", others)
		}
		short = append(short, Finding{Object: name, Message: message})
	}
	return short
}
