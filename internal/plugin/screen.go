package plugin

import (
	"fmt"
	"io"
)

// Screen prints status lines. On a terminal each overwrites the previous one; otherwise only
// changes are printed.
type Screen struct {
	out      io.Writer
	terminal bool
	width    int
	key      string
	open     bool
}

// NewScreen returns a Screen for standard output.
func (p *Plugin) NewScreen() *Screen {
	return &Screen{out: p.Out, terminal: p.Terminal, width: p.Width}
}

// Show prints the current status. key changes only when the state does.
func (s *Screen) Show(line, key string) error {
	if !s.terminal {
		if key == s.key {
			return nil
		}
		s.key = key
		_, err := fmt.Fprintln(s.out, line)
		return err
	}
	text := line
	if r := []rune(text); s.width > 1 && len(r) >= s.width {
		text = string(r[:s.width-2]) + "…"
	}
	s.open = true
	if err := clearLine(s.out); err != nil {
		return err
	}
	_, err := fmt.Fprint(s.out, OneLine(text))
	return err
}

// End writes the last line.
func (s *Screen) End(line string) error {
	if s.open {
		if err := clearLine(s.out); err != nil {
			return err
		}
		s.open = false
	}
	if line == "" {
		return nil
	}
	_, err := fmt.Fprintln(s.out, line)
	return err
}
