package display

import (
	"strings"
	"testing"
)

func TestLogRedrawsOnlyOnATerminal(t *testing.T) {
	for terminal, want := range map[bool]string{
		false: "a 1s\nb is long\nend\n",
		true:  "\r\x1b[Ka 1s\r\x1b[Ka 2s\r\x1b[Kb is…\r\x1b[Kend\n",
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
