package plugin

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// ConfirmDelete is the word with which the user confirms the deletion of a volume's or a bucket's data.
const ConfirmDelete = "yes-really-delete"

// Confirm returns nil once the user has confirmed an action with word. what describes the action with all that it
// destroys, and is shown also if --confirm has the word, so that the log of a script says what went. given is the value of
// that flag. Without it, Confirm prompts for the word, or fails if there is no terminal.
func (p *Plugin) Confirm(what, word, given string) error {
	if given == word {
		p.Progress("%s", what)
		return nil
	}
	if given != "" {
		return fmt.Errorf("--confirm %s is incorrect: expected %s", given, word)
	}
	if !p.Interactive {
		return fmt.Errorf("%s: confirm it with --confirm %s", what, word)
	}

	prompt := cmp.Or(p.Err, p.Out)
	if err := display.WriteLines(prompt, what); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(prompt, "Type %s to confirm: ", word); err != nil {
		return err
	}

	text, err := bufio.NewReader(p.In).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("reading the confirmation: %w", err)
	}
	if strings.TrimSpace(text) != word {
		return errors.New("not confirmed: nothing was changed")
	}
	return nil
}

// ConfirmChecked is Confirm for an action that check must allow. check returns the description of the action. A prompt may stay
// open for long, so check runs again after it.
func (p *Plugin) ConfirmChecked(word, given string, check func() (what string, _ error)) error {
	what, err := check()
	if err != nil {
		return err
	}
	if err := p.Confirm(what, word, given); err != nil {
		return err
	}

	if prompted := given == ""; prompted {
		_, err = check()
	}
	return err
}
