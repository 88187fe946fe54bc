package commands

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const testVersion = "v1.2.3"

// Every command is in a group of the help and has an example, and every example is a command line that the plugin accepts.
func TestEveryCommandHasAValidExample(t *testing.T) {
	// A call ends at a pipe, a redirection or the end of the line. It also ends at a $(...), which counts as one argument.
	calls := regexp.MustCompile(`kubectl castellan ([^|$\n>]*)(\$)?`)
	known := map[string]bool{}

	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		known[strings.TrimPrefix(cmd.CommandPath(), "kubectl castellan ")] = true
		found := calls.FindAllStringSubmatch(cmd.Example, -1)
		if len(found) == 0 {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		for _, call := range found {
			substituted := strings.Replace(call[2], "$", "value", 1)
			if err := parse(strings.Fields(call[1] + substituted)); err != nil {
				t.Errorf("the example %q of %s is refused: %v", call[0], cmd.CommandPath(), err)
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}

	for _, cmd := range Root(testVersion, Connect).Commands() {
		if cmd.GroupID == "" {
			t.Errorf("%s is in no group", cmd.Name())
		}
		check(cmd)
	}

	for name := range examples() {
		if !known[name] {
			t.Errorf("there is an example for %q, but no such command", name)
		}
	}
}

// parse checks a command line without running it.
func parse(line []string) error {
	cmd, args, err := Root(testVersion, Connect).Traverse(line)
	if err != nil || cmd.DisableFlagParsing {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestOnlyTheMainHelpListsTheGlobalFlags(t *testing.T) {
	for line, want := range map[string]bool{"--help": true, "osd --help": false, "osd replace --help": false} {
		var out strings.Builder
		cmd := Root(testVersion, Connect)
		cmd.SetOut(&out)
		cmd.SetArgs(strings.Fields(line))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}

		lists := strings.Contains(out.String(), "--kubeconfig")
		refers := strings.Contains(out.String(), `"kubectl castellan --help"`)
		if lists != want || refers == want {
			t.Errorf("%s lists the global flags: %t, and refers to them: %t; want %t and %t:\n%s", line, lists, refers, want, !want, &out)
		}
	}
}

func TestVersionIsPrintedWithoutACluster(t *testing.T) {
	var out strings.Builder
	cmd := Root(testVersion, Connect)
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"--kubeconfig", os.DevNull, "--server", "http://127.0.0.1:1", "version"})

	err := cmd.ExecuteContext(t.Context())

	if want := "plugin: " + testVersion + "\noperator: unknown\n"; err == nil || out.String() != want {
		t.Errorf("version printed %q and returned %v, want %q and an error", &out, err, want)
	}
}
