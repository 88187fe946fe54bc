package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// addConventions gives cmd and the commands below it the behavior that all of them share.
func addConventions(cmd *cobra.Command) {
	if cmd.Name() == "ls" {
		cmd.Aliases = []string{"list"}
	}

	// By default, a mistyped subcommand of a group prints the help and succeeds.
	if !cmd.Runnable() {
		cmd.Args = onlySubcommands
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}

	// cobra sets this default only on the root command, and only when it reports the error itself.
	cmd.SuggestionsMinimumDistance = 2

	for _, sub := range cmd.Commands() {
		addConventions(sub)
	}
}

// onlySubcommands refuses any argument, and suggests the subcommands that are spelled like it.
func onlySubcommands(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}

	unknown := fmt.Sprintf("unknown command %q for %q", args[0], cmd.CommandPath())

	// A synonym comes before the spelling, by which "delete" would lead to its opposite, "undelete".
	for _, sub := range cmd.Commands() {
		if slices.Contains(sub.SuggestFor, args[0]) {
			return fmt.Errorf("%s; did you mean %s?", unknown, sub.Name())
		}
	}
	if similar := cmd.SuggestionsFor(args[0]); len(similar) > 0 {
		return fmt.Errorf("%s; did you mean %s?", unknown, strings.Join(similar, " or "))
	}
	return fmt.Errorf("%s; --help lists the commands", unknown)
}

// osdOperands checks that the arguments are one or more OSDs. If they are not, and the first resembles a subcommand, as in
// "osd replace stauts", the error suggests that subcommand.
func osdOperands(cmd *cobra.Command, args []string) error {
	_, err := osdIDs(args)
	if err != nil && len(cmd.SuggestionsFor(args[0])) > 0 {
		return onlySubcommands(cmd, args)
	}
	return cmp.Or(err, cobra.MinimumNArgs(1)(cmd, args))
}
