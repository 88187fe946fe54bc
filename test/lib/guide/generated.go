package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Failures says what the kubectl plugin can diagnose. A test generates its table of parameters.
const Failures Page = "reference/failures.md"

// Generated requires the text between the lines <!-- generated: NAME --> and <!-- end generated --> to be want. With
// update, it writes that text instead.
func (p Page) Generated(t testing.TB, name, want string, update bool) {
	t.Helper()
	begin, end := "<!-- generated: "+name+" -->\n", "\n<!-- end generated -->"
	before, rest, hasBegin := strings.Cut(p.read(t), begin)
	have, after, hasEnd := strings.Cut(rest, end)
	switch {
	case !hasBegin || !hasEnd:
		t.Fatalf("docs/%s has no generated section %q", p, name)
	case update:
		dir := "."
		for _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil; _, err = os.Stat(filepath.Join(dir, "go.mod")) {
			dir = filepath.Join(dir, "..")
		}
		if err := os.WriteFile(filepath.Join(dir, "docs", string(p)), []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case have != want:
		for line := range strings.Lines(want) {
			if !strings.Contains(have, line) {
				t.Errorf("docs/%s lacks: %s", p, line)
			}
		}
		t.Errorf("the section %q of docs/%s is out of date; if the change is intended, run this test with -update", name, p)
	}
}

// Row returns a line of a Markdown table. It keeps a command at the end of a cell literal, and makes links to guides relative to docs/reference.
func Row(cells ...string) string {
	for i, cell := range cells {
		if !strings.Contains(cell, "`") {
			cell = guideLink.ReplaceAllString(kubectlCommand.ReplaceAllString(cell, "`$1`$2"), "[$1](../$1)")
		}
		cells[i] = strings.ReplaceAll(cell, "|", `\|`)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

var (
	kubectlCommand = regexp.MustCompile(`(kubectl .*?)(, |; |$)`)
	guideLink      = regexp.MustCompile(`(?:https://\S+/)?docs/([\w/-]+\.md(?:#[\w-]+)?)`)
)
