package display

import (
	"strings"
	"testing"
)

// A file gets a line of progress only when its key changes. A terminal of 6 columns gets every line, erased before the next
// and cut to fit.
func TestLogRedrawsOnlyOnATerminal(t *testing.T) {
	const erase = "\r\x1b[K"

	for terminal, want := range map[bool]string{
		false: "a 1s\nb is long\nend\n",
		true:  erase + "a 1s" + erase + "a 2s" + erase + "b is…" + erase + "end\n",
	} {
		var out strings.Builder
		log := NewLog(&Screen{Terminal: terminal, Width: 6, raw: &out})

		log.Progress("a 1s", "a")
		log.Progress("a 2s", "a")
		log.Progress("b is long", "b")
		log.Page().Text("end")

		if err := log.End(); err != nil || out.String() != want {
			t.Errorf("with terminal=%t, the log is %q (%v), want %q", terminal, &out, err, want)
		}
	}
}
