package plugin

import (
	"io"

	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Printable returns a writer that replaces control characters. It is display.Open.
func Printable(w io.Writer) io.Writer { return display.Open(w) }

// clearLine erases the terminal's current line.
func clearLine(w io.Writer) error { return display.Open(w).ClearLine() }

// OneLine is cli.OneLine.
func OneLine(s string) string { return cli.OneLine(s) }
