package migrate

import (
	"fmt"
	"io"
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

// Render writes String.
func (r Report) Render(out io.Writer) error {
	_, err := io.WriteString(out, r.String())
	return err
}

// String returns the report as text for a person.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Operators to replace:\n  %s\n", strings.Join(r.Operators, "\n  "))
	section := func(title string, list findings) {
		fmt.Fprintf(&b, "\n%s:\n", title)
		if len(list) == 0 {
			b.WriteString("  none\n")
		}
		for _, f := range list {
			if f.Blocking {
				f.Object = "BLOCKING " + f.Object
			}
			// Messages quote object fields, which must not be able to forge a line of commands.
			fmt.Fprintf(&b, "  %s: %s\n", f.Object, strings.Join(strings.Fields(f.Message), " "))
			for _, pod := range f.Pods {
				fmt.Fprintf(&b, "    %s\n", pod)
			}
		}
	}
	section("Not supported", r.Unsupported)
	section("Unfinished operations", r.Unfinished)
	section("Pods that would restart", r.Restarts)
	if !r.Ready {
		return b.String() + "\nNot ready to migrate. Resolve the BLOCKING findings and run this check again.\n"
	}
	b.WriteString("\nReady to migrate. Back up the cluster's identity, set IMAGE to Castellan's image, and run in its source tree:\n")
	return b.String() + "  " + strings.Join(r.Next, "\n  ") + "\n"
}
