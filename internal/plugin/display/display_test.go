package display

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func render(t *testing.T, screen Screen, write func(Page)) string {
	t.Helper()
	var out strings.Builder
	screen.raw = &out

	page := NewPage(&screen)
	write(page)
	if err := page.Err(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestPage(t *testing.T) {
	const sentence = "the disk of osd.5 has failed and must be replaced soon"
	columns := []Column{{Name: "OSD"}, {Name: "SLOT", Wide: true}, {Name: "STATE"}}
	rows := []Row{{Cells: []string{"osd.5", "ata-2", sentence}, Severity: Problem}, {Cells: []string{"osd.12"}}}

	for name, c := range map[string]struct {
		screen Screen
		write  func(Page)
		want   string
	}{
		"text wraps next to its label, and a command does not wrap": {
			Screen{Width: 40},
			func(p Page) {
				step := p.Labeled(Plain, "Do:", 7)
				step.Text(sentence)
				step.Command("kubectl castellan -n rook-ceph osd replace 5 --watch")
			},
			"Do:    the disk of osd.5 has failed and\n       must be replaced soon\n         kubectl castellan -n rook-ceph osd replace 5 --watch\n",
		},
		"a command within a sentence is not broken": {
			Screen{Width: 50},
			func(p Page) { p.Text("go on with kubectl castellan osd replace 5 --same-disk; or swap the disk") },
			"go on with\nkubectl castellan osd replace 5 --same-disk; or\nswap the disk\n",
		},
		"sections are separated by one blank line": {
			Screen{Width: 40},
			func(p Page) {
				p.Section("First").Fields(Field{Label: "Mons", Value: "3"}, Field{Label: "Capacity", Value: "1 TiB"})
				p.Paragraph()
				p.Section("Second")
			},
			"First\n  Mons      3\n  Capacity  1 TiB\n\nSecond\n",
		},
		"the last column of a table wraps": {
			Screen{Width: 45},
			func(p Page) { p.Table(columns, rows) },
			"OSD     STATE\nosd.5   the disk of osd.5 has failed and must\n        be replaced soon\nosd.12\n",
		},
		"a last column that is too narrow continues below its row": {
			Screen{Width: 36},
			func(p Page) { p.Table(columns, rows) },
			"OSD     STATE\nosd.5\n  the disk of osd.5 has failed and\n  must be replaced soon\nosd.12\n",
		},
		"a wide table has every column, and does not wrap": {
			Screen{Width: 45, Wide: true},
			func(p Page) { p.Table(columns, rows) },
			"OSD     SLOT   STATE\nosd.5   ata-2  " + sentence + "\nosd.12\n",
		},
		"color takes up no columns": {
			Screen{Width: 40, Color: true},
			func(p Page) { p.Labeled(Warning, "warning", 9).Text("slow") },
			"\x1b[33mwarning\x1b[0m  slow\n",
		},
		"no text can forge a line or control the terminal": {
			Screen{Width: 40, Color: true},
			func(p Page) {
				p.Labeled(Plain, "a\nb", 4).Text("c\n\x1b[2J")
				p.Command("d\r\x07")
				p.Table(Columns("E"), []Row{{Cells: []string{"f\n\u202e"}}})
			},
			"a b c \ufffd[2J\n  \x1b[1md \ufffd\x1b[22m\nE\nf \ufffd\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, render(t, c.screen, c.write)); diff != "" {
				t.Errorf("the output differs (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAFileHasNoColorAndTheWidthOfCOLUMNS(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })

	for columns, want := range map[string]int{"": DefaultWidth, "0": DefaultWidth, "72": 72} {
		t.Setenv("COLUMNS", columns)
		if screen := Open(file); screen.Width != want || screen.Color {
			t.Errorf("with COLUMNS=%q, Width = %d and Color = %t, want %d and no color", columns, screen.Width, screen.Color, want)
		}
	}
}

func TestWriteLinesWrapsOnlyOnATerminal(t *testing.T) {
	const command = "  wipefs --all /dev/disk/by-id/ata-DISK_WITH_A_LONG_NAME\n"
	const message = "error: the disk of osd.5 has failed and must be replaced\x1b\n\n" + command + "- soon"

	for terminal, want := range map[bool]string{
		true:  "error: the disk of osd.5 has failed\n  and must be replaced\ufffd\n\n" + command + "- soon\n",
		false: "error: the disk of osd.5 has failed and must be replaced\ufffd\n\n" + command + "- soon\n",
	} {
		var out strings.Builder
		if err := WriteLines(&Screen{Width: 40, Terminal: terminal, raw: &out}, message); err != nil {
			t.Fatal(err)
		}
		if out.String() != want {
			t.Errorf("with Terminal %t, the output is %q, want %q", terminal, &out, want)
		}
	}
}
