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
		return plugin.CheckFailed
	}
	return nil
}

// Render writes the report for a person. Findings with the same message share a line.
func (r Report) Render(out io.Writer) error {
	_, err := io.WriteString(out, r.String())
	return err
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

// String returns the text that Render writes.
func (r Report) String() string {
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

	var b strings.Builder
	section := func(title string, list findings) {
		if len(list) == 0 {
			fmt.Fprintf(&b, "%s: none\n", title)
			return
		}
		fmt.Fprintf(&b, "%s:\n", title)
		for _, f := range list {
			// Findings quote object fields, which must not be able to forge a line of commands.
			fmt.Fprintf(&b, "  %s\n", strings.Join(strings.Fields(f.Object+": "+f.Message), " "))
		}
	}
	commands := func(intro string, list []string) {
		fmt.Fprintf(&b, "\n%s:\n  %s\n", intro, strings.Join(list, "\n  "))
	}

	replacesRook := len(r.Operators) > 0
	if replacesRook {
		fmt.Fprintf(&b, "Replaces %s\n\n", strings.Join(r.Operators, ", "))
	}
	section("Blockers", fold(blocks, allNames))
	if replacesRook {
		section("Restarts", fold(r.Restarts, firstName))
	}
	section("Changes and warnings", slices.Concat(fold(slices.Concat(changes, unchanged), allNames), fold(internal, count)))
	section("Could not read", fold(r.Unread, allNames))
	if len(r.Left) > 0 {
		section("Steps left", fold(r.Left, allNames))
	}

	switch {
	case !r.Ready:
		b.WriteString("\nNot ready to migrate. Resolve the blockers and run this check again.\n")
	case r.Finished:
		b.WriteString("\nThe migration is finished. Only what is listed above remains.\n")
	case r.Switched:
		commands("Castellan has replaced Rook. These last steps restart the CSI pods, may upgrade them, and can be repeated", r.Finish)
	case replacesRook:
		commands("Ready to migrate. Back up the cluster's identity, set IMAGE to Castellan's image, and run in its unpacked release", r.Next)
		commands("When the cluster is Ready, finish with these steps, which restart the CSI pods and may upgrade them", r.Finish)
	default:
		b.WriteString("\nNothing that was read blocks. Run this check against the cluster before you migrate.\n")
	}
	return b.String()
}

// fold joins the findings that have the same message. name describes their objects.
func fold(list findings, name func(objects []string) string) (folded findings) {
	var messages []string
	objects := map[string][]string{}
	for _, f := range list {
		if objects[f.Message] == nil {
			messages = append(messages, f.Message)
		}
		objects[f.Message] = append(objects[f.Message], f.Object)
	}

	for _, message := range messages {
		folded = append(folded, Finding{Object: name(objects[message]), Message: message})
	}
	return folded
}

func allNames(objects []string) string { return strings.Join(objects, ", ") }

func count(objects []string) string {
	return fmt.Sprintf("%d of Rook's own roles, bindings and ServiceAccounts (-o json lists them)", len(objects))
}

// firstName suits restarts, where one reason can apply to every OSD.
func firstName(objects []string) string {
	if len(objects) == 1 {
		return objects[0]
	}
	return fmt.Sprintf("%s and %d more", objects[0], len(objects)-1)
}
