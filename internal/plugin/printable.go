package plugin

import (
	"io"
	"strings"
	"unicode"

	"github.com/castellan-storage/castellan/internal/kube/cli"
)

// Printable returns a writer that replaces control characters other than newline and tab with U+FFFD.
// Nodes and disks supply much of what the plugin prints, and must not be able to send commands to the
// terminal. Each write must hold whole characters.
func Printable(w io.Writer) io.Writer { return printable{w} }

type printable struct{ raw io.Writer }

// Write implements io.Writer.
func (p printable) Write(text []byte) (int, error) {
	_, err := io.WriteString(p.raw, strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, string(text)))
	if err != nil {
		return 0, err
	}
	return len(text), nil
}

// clearLine erases the terminal's current line. It is the only output that bypasses Printable.
func clearLine(w io.Writer) error {
	if p, ok := w.(printable); ok {
		w = p.raw
	}
	_, err := io.WriteString(w, "\r\x1b[K")
	return err
}

// OneLine is cli.OneLine.
func OneLine(s string) string { return cli.OneLine(s) }
