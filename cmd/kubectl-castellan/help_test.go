package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandHasAValidExample(t *testing.T) {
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
	for _, cmd := range root().Commands() {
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
	cmd, args, err := root().Traverse(line)
	if err != nil || cmd.DisableFlagParsing {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
