package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parse finds the commands in code blocks, and skips prose, comments, output, and blocks that are marked as not run with a reason.
func TestParse(t *testing.T) {
	page := strings.ReplaceAll(`# Title
kubectl in prose
'''sh
# a comment
a \
  b
'''
## Next
<!-- not run: it needs a cloud -->

'''sh
exempt
'''
1. A list
   '''sh
   cat <<END
     indented
   END
   '''
'''console
$ prompt
output
'''
'''text
kubectl in output
'''

    kubectl indented
<!-- not run: -->
'''
helm without a reason
'''
`, "'''", "```")
	want := []command{
		{heading: "Title", line: "a b"},
		{heading: "Next", line: "cat <<END"},
		{heading: "Next", line: "  indented"},
		{heading: "Next", line: "END"},
		{heading: "Next", line: "prompt"},
		{heading: "Next", line: "kubectl indented"},
		{heading: "Next", line: "helm without a reason"},
	}
	if got := parse(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestCommandsAreRun reads the source of the slow tests. It fails if a page has a command that none of them selects,
// or if one selects a command that is gone.
func TestCommandsAreRun(t *testing.T) {
	var calls strings.Builder
	for line := range strings.Lines(sources(t, "../../*/*_test.go") + sources(t, "../../../lab/*/*_test.go")) {
		if strings.Contains(line, "guide.") && !strings.HasPrefix(strings.TrimSpace(line), "//") {
			calls.WriteString(line)
		}
	}

	// Each page is a constant in guide.go.
	pages := regexp.MustCompile(`(\w+) +Page = "(.*)"`).FindAllStringSubmatch(sources(t, "guide.go"), -1)
	if len(pages) == 0 {
		t.Fatal("guide.go declares no pages")
	}

	for _, page := range pages {
		constant, path := page[1], page[2]
		all := parse(Page(path).read(t))

		// A test selects commands with guide.PAGE.Command(t, "text") or guide.PAGE.Section(t, "heading").
		run := map[string]bool{}
		call := regexp.MustCompile(`\bguide\.` + constant + `\.(Command|Section)\(t, ("(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `)[,)]`)
		for _, m := range call.FindAllStringSubmatch(calls.String(), -1) {
			source, method, argument := m[0], m[1], m[2]
			key, _ := strconv.Unquote(argument)
			found := containing(all, key)
			if method == "Section" {
				found = under(all, key)
			}
			if len(found) == 0 {
				t.Errorf("docs/%s has no command for %s", path, source)
			}
			for _, c := range found {
				run[c.line] = true
			}
		}

		for _, c := range all {
			if !run[c.line] {
				t.Errorf("docs/%s, %q: no test runs this command. Select it with guide.%s, or put <!-- not run: REASON --> before its block:\n%s",
					path, c.heading, constant, c.line)
			}
		}
	}
}

// sources returns the concatenated content of the files that match a pattern.
func sources(t *testing.T, pattern string) string {
	t.Helper()
	files, _ := filepath.Glob(pattern)
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
