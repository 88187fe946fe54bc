// Package display renders the plugin's results for a person. It wraps text at the width of the terminal, aligns tables,
// keeps a command on one line so that it can be pasted, and marks severities with color.
//
// A result's Render method starts with NewPage, and ends with Page.Err:
//
//	page := display.NewPage(out)
//	page.Marked(display.Warning, "osd.5 on node1 is ready for its new disk.")
//	page.Indented().Command("kubectl castellan osd replace status")
//	return page.Err()
package display

import (
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/term"
)

// DefaultWidth is the number of columns of output that does not go to a terminal.
const DefaultWidth = 100

// Screen is where the plugin's output goes.
//
// Nodes, disks and tenants supply much of what the plugin prints, and must not be able to send commands to the terminal.
// So a Screen replaces control characters, and only this package writes escape sequences to it.
type Screen struct {
	// Width is the number of columns at which text wraps.
	Width int
	// Terminal is true if a line can be redrawn.
	Terminal bool
	// Color is true if severities are marked with color.
	Color bool
	// Wide is true for -o wide. Tables then have all their columns, however long their lines become.
	Wide bool

	raw io.Writer
}

// Open returns the Screen for a writer. If the writer is a Screen already, Open returns that Screen.
//
// The width is that of the variable COLUMNS, else that of the terminal, else DefaultWidth. Only a terminal gets color,
// and not if NO_COLOR is set or TERM is "dumb".
func Open(out io.Writer) *Screen {
	if screen, ok := out.(*Screen); ok {
		return screen
	}

	screen := &Screen{Width: DefaultWidth, raw: out}
	file, ok := out.(*os.File)
	if !ok {
		return screen
	}

	screen.Terminal = term.IsTerminal(int(file.Fd()))
	screen.Color = screen.Terminal && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"

	if columns, _, err := term.GetSize(int(file.Fd())); err == nil && columns > 0 {
		screen.Width = columns
	}
	if columns, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && columns > 0 {
		screen.Width = columns
	}
	return screen
}

// Write implements io.Writer. It replaces control characters other than newline and tab with U+FFFD. Each write must
// hold whole characters.
func (s *Screen) Write(text []byte) (int, error) {
	if _, err := io.WriteString(s.raw, printable(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// printable replaces the control characters of a text, other than newline and tab, with U+FFFD.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
