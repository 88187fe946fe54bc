package follow

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/plugin/commands"
)

const pluginPrefix = "kubectl castellan "

// Run runs a command of the plugin or of kubectl, as if it were pasted into a shell.
func (u *User) Run(ctx context.Context, command string) error {
	u.Logf("  $ %s", command)
	words, err := split(command, u.Now())
	switch {
	case err != nil:
	case strings.HasPrefix(command, pluginPrefix):
		_, err = u.plugin(ctx, words[2:]...)
	case words[0] == "kubectl":
		err = u.kubectl(ctx, words[1:])
	default:
		return fmt.Errorf("%q is for the shell of a node, and so needs a Hand", command)
	}

	if err != nil {
		return fmt.Errorf("%q has failed: %w", command, err)
	}
	return nil
}

// Parse returns an error if the plugin refuses a command before it looks at the cluster. The commands of other programs pass.
func Parse(command string) error {
	if !strings.HasPrefix(command, pluginPrefix) {
		return nil
	}

	words, err := split(command, time.Time{})
	if err == nil {
		err = parseArguments(words[2:])
	}
	if err != nil {
		return fmt.Errorf("the plugin refuses %q: %w", command, err)
	}
	return nil
}

func parseArguments(line []string) error {
	cmd, args, err := commands.Root("test", nil).Traverse(line)
	if err != nil || cmd.DisableFlagParsing {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmp.Or(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}

// word matches one word of a shell, which consists of harmless characters and of parts in single quotes.
var word = regexp.MustCompile(`(?:[\w@%+=:,./-]|'[^']*')+`)

// split returns the words of a command. Of a shell's syntax, it knows only single quotes and $(date +%s).
func split(command string, now time.Time) ([]string, error) {
	command = strings.ReplaceAll(command, "$(date +%s)", strconv.FormatInt(now.Unix(), 10))
	if rest := strings.TrimSpace(word.ReplaceAllString(command, "")); rest != "" {
		return nil, fmt.Errorf("it needs a shell for %q", rest)
	}

	words := word.FindAllString(command, -1)
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], "'", "")
	}
	return words, nil
}
