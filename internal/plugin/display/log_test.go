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

func TestColumnsThatDoNotFitMoveBelowTheirRows(t *testing.T) {
	var out strings.Builder
	page := NewPage(&Screen{Width: 40, raw: &out})

	page.Table(Columns("ID", "NODE", "DISK", "SERIAL"), []Row{
		{Cells: []string{"0", "storage-1.fra.example.internal", "/dev/sdb", "S1"}, Notes: []string{"a note"}},
		{Cells: []string{"1", "n2", "/dev/sdc", "-"}},
	})

	want := `ID  NODE
0   storage-1.fra.example.internal
  disk: /dev/sdb
  serial: S1
  a note
1   n2
  disk: /dev/sdc
`
	if out.String() != want {
		t.Errorf("the table is:\n%s\nwant:\n%s", &out, want)
	}
}
