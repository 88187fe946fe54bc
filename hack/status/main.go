// Command status writes the tables of docs/status.md, the comparison in README.md and the log of test runs, from features.yaml
// and the recorded results of hack/qualify. Arguments are results files, which it records first. Run it from the repository root.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
)

// catalog is features.yaml.
type catalog struct {
	// Candidate is the date of the release candidate's commit.
	Candidate time.Time
	Sections  []section
}

type section struct {
	Title string
	Rows  []feature
}

// feature is a row of features.yaml, which explains the fields.
type feature struct {
	Name, Tests, Limits, Readme string
	Since                       time.Time
	Unproven, Missing           bool
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "status:", err)
		os.Exit(1)
	}
}

func run(files []string) error {
	all, err := record(files)
	if err != nil {
		return err
	}
	recorded := all.newest()
	text, err := os.ReadFile("hack/status/features.yaml")
	if err != nil {
		return err
	}
	var features catalog
	if err := yaml.UnmarshalStrict(text, &features); err != nil {
		return fmt.Errorf("features.yaml: %w", err)
	}

	var page, log strings.Builder
	log.WriteString("## Tests of each feature\n\n| Feature | Tests |\n|---|---|\n")

	var readme comparison
	for _, s := range features.Sections {
		fmt.Fprintf(&page, "## %s\n\n| Feature | State | Tested | Limits |\n|---|---|---|---|\n", s.Title)
		for _, f := range s.Rows {
			v, err := f.judge(recorded, features.Candidate)
			if err != nil {
				return fmt.Errorf("features.yaml: %s: %w", f.Name, err)
			}
			fmt.Fprintf(&page, "| %s | %s | %s | %s |\n", f.Name, v.state, v.tested, f.Limits)
			if v.evidence != "" {
				fmt.Fprintf(&log, "| %s | %s |\n", link.ReplaceAllString(f.Name, "$1"), v.evidence)
			}
			if f.Readme != "" {
				readme.add(f.Readme, v.state)
			}
		}
		page.WriteString("\n")
	}

	return errors.Join(
		fill("docs/status.md", strings.TrimSuffix(page.String(), "\n")),
		fill("README.md", readme.String()),
		fill("docs/development/test-log.md", log.String()+"\n"+summary(recorded)+"\n"+all.failures()))
}

// link matches a link in Markdown, and captures its text.
var link = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

// verdict is what the recorded results say about a feature.
type verdict struct {
	state string
	// tested tells users where the feature has passed in the lab, and when.
	tested string
	// evidence tells developers its tests by environment, and the commit.
	evidence string
}

// judge returns the verdict on a feature.
func (f feature) judge(recorded map[string]result, candidate time.Time) (verdict, error) {
	tests := map[string][]string{}
	var lab, failed int
	var passes []result
	var labs []string
	var skipped bool
	for name := range strings.FieldsSeq(f.Tests) {
		dir, function := path.Split(name)
		dir = cmp.Or(dir, "lab/e2e/")
		needsLab, err := find(dir, function)
		if err != nil {
			return verdict{}, err
		}
		where := environment(dir, needsLab)
		text := "`" + function + "`"
		if needsLab {
			lab++
			if !slices.Contains(labs, where) {
				labs = append(labs, where)
			}

			r, ok := recorded[strings.TrimPrefix(dir, "lab/")+function]
			switch {
			case r.outcome == "fail":
				failed++
				text += " (**failed**)"
			case !ok || r.outcome != "pass" || r.date.Before(f.Since):
				text += " (no result)"
			case strings.Contains(r.note, "skipped"):
				passes = append(passes, r)
				skipped = true
				text += " (parts skipped)"
			default:
				passes = append(passes, r)
			}
		}
		tests[where] = append(tests[where], text)
	}
	var parts []string
	for _, where := range slices.Sorted(maps.Keys(tests)) {
		parts = append(parts, where+": "+strings.Join(tests[where], ", "))
	}

	// A claim is only as recent as the oldest result that it rests on.
	var tested string
	if len(passes) > 0 {
		oldest := slices.MinFunc(passes, func(a, b result) int { return a.date.Compare(b.date) })
		commit, _ := oldest.version()
		day := oldest.date.Format("2 January 2006")
		parts = append(parts, fmt.Sprintf("Passed at `%s` (%s)", commit, day))

		// Beside a test that has failed or has no result, a date would read as a pass of the whole feature.
		if len(passes) == lab {
			tested = strings.Join(labs, ", ") + ", " + day
			if skipped {
				tested += " (parts skipped)"
			}
		}
	}

	var state string
	switch {
	case f.Missing:
		state = "Not implemented"
	case failed > 0:
		state = "**Lab test failed**"
	case len(tests) == 0:
		state = "Untested"
	case f.Unproven:
		state = "Unproven"
	case lab == 0 && tests[simulation] == nil:
		state = "Unit tests only"
	case lab == 0:
		state = "Simulation only"
	case len(passes) < lab:
		state = "No recorded result"
	case slices.ContainsFunc(passes, func(r result) bool { return r.date.Before(candidate) }):
		state = passedEarlier
	default:
		state = works
	}
	return verdict{state: state, tested: tested, evidence: strings.Join(parts, ". ")}, nil
}

const (
	works         = "Works"
	passedEarlier = "Passed earlier"
	simulation    = "Simulation"
)

func environment(dir string, needsLab bool) string {
	switch {
	case needsLab && dir == "lab/e2e/":
		return "Real Ceph"
	case needsLab && strings.HasPrefix(dir, "lab/guest/"):
		return "Storage guest"
	case needsLab:
		return "Lab without Ceph"
	case strings.HasPrefix(dir, "test/"), strings.HasPrefix(dir, "cmd/"), strings.HasPrefix(dir, "internal/controller/"):
		return simulation
	}
	return "Unit tests"
}

// find fails unless a directory has the test.
func find(dir, function string) (needsLab bool, err error) {
	files, _ := filepath.Glob(dir + "*_test.go")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return false, err
		}
		if strings.Contains(string(text), "\nfunc "+function+"(t *testing.T)") {
			return strings.Contains(string(text), "//go:build lab\n"), nil
		}
	}
	return false, fmt.Errorf("%s has no test %s", dir, function)
}

var generated = regexp.MustCompile(`(?s)(<!-- generated [^\n]*-->\n).*(<!-- end of generated text -->)`)

// fill replaces the text between a file's markers.
func fill(file, text string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	at := generated.FindSubmatchIndex(old)
	if at == nil {
		return fmt.Errorf("%s lacks the markers %s", file, generated)
	}
	return os.WriteFile(file, slices.Concat(old[:at[3]], []byte("\n"+text+"\n"), old[at[4]:]), 0o644)
}
