package display

import (
	"strings"
	"testing"
)

func TestItemKeepsAQuotedCommandWhole(t *testing.T) {
	var out strings.Builder

	NewPage(&Screen{Width: 40, raw: &out}).Item("the daemon is stopped; end that with `kubectl castellan maintenance stop osd.3` first")

	want := "the daemon is stopped; end that with\n  `kubectl castellan maintenance stop osd.3`\n  first\n"
	if out.String() != want {
		t.Errorf("the item is %q, want %q", &out, want)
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
