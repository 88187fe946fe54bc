package display

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// render returns what write puts on a page of the screen.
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
			screen: Screen{Width: 40},
			write: func(p Page) {
				step := p.Labeled(Plain, "Do:", 7)
				step.Text(sentence)
				step.Command("kubectl castellan -n rook-ceph osd replace 5 --watch")
			},
			want: "Do:    the disk of osd.5 has failed and\n       must be replaced soon\n         kubectl castellan -n rook-ceph osd replace 5 --watch\n",
		},
		"a command within a sentence is not broken": {
			screen: Screen{Width: 50},
			write:  func(p Page) { p.Text("go on with `kubectl castellan osd replace 5 --same-disk`; or swap the disk") },
			want:   "go on with\n`kubectl castellan osd replace 5 --same-disk`; or\nswap the disk\n",
		},
		"sections are separated by one blank line": {
			screen: Screen{Width: 40},
			write: func(p Page) {
				p.Section("First").Fields(Field{Label: "Mons", Value: "3"}, Field{Label: "Capacity", Value: "1 TiB"})
				p.Paragraph()
				p.Section("Second")
			},
			want: "First\n  Mons      3\n  Capacity  1 TiB\n\nSecond\n",
		},
		"the last column of a table wraps": {
			screen: Screen{Width: 45},
			write:  func(p Page) { p.Table(columns, rows) },
			want:   "OSD     STATE\nosd.5   the disk of osd.5 has failed and must\n        be replaced soon\nosd.12\n",
		},
		"a last column that is too narrow continues below its row": {
			screen: Screen{Width: 36},
			write:  func(p Page) { p.Table(columns, rows) },
			want:   "OSD     STATE\nosd.5\n  the disk of osd.5 has failed and\n  must be replaced soon\nosd.12\n",
		},
		"a wide table has every column, and does not wrap": {
			screen: Screen{Width: 45, Wide: true},
			write:  func(p Page) { p.Table(columns, rows) },
			want:   "OSD     SLOT   STATE\nosd.5   ata-2  " + sentence + "\nosd.12\n",
		},
		"color takes up no columns": {
			screen: Screen{Width: 40, Color: true},
			write:  func(p Page) { p.Labeled(Warning, "warning", 9).Text("slow") },
			want:   "\x1b[33mwarning\x1b[0m  slow\n",
		},
		"no text can forge a line or control the terminal": {
			screen: Screen{Width: 40, Color: true},
			write: func(p Page) {
				p.Labeled(Plain, "a\nb", 4).Text("c\n\x1b[2J")
				p.Command("d\r\x07")
				p.Table(Columns("E"), []Row{{Cells: []string{"f\n\u202e"}}})
			},
			want: "a b c \ufffd[2J\n  \x1b[1md \ufffd\x1b[22m\nE\nf \ufffd\n",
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

// The message has a long line with a control character, and an indented command that is too long as well. Only a terminal
// gets the first wrapped, and the command stays whole.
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
