// Command status writes the tables of docs/status.md from features.yaml and the recorded results of hack/qualify.
// Arguments are results files, which it records first. Run it from the repository root.
package main

import (
	"cmp"
	"fmt"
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
	Name, Tests, Limits string
	Since               time.Time
	Unproven, Missing   bool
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

	var page strings.Builder
	for _, s := range features.Sections {
		fmt.Fprintf(&page, "## %s\n\n| Feature | State | Limits |\n|---|---|---|\n", s.Title)
		for _, f := range s.Rows {
			v, err := f.judge(recorded, features.Candidate)
			if err != nil {
				return fmt.Errorf("features.yaml: %s: %w", f.Name, err)
			}
			fmt.Fprintf(&page, "| %s | %s | %s |\n", f.Name, v, f.Limits)
		}
		page.WriteString("\n")
	}

	return fill("docs/status.md", strings.TrimSuffix(page.String(), "\n"))
}

// verdict is what the recorded results say about a feature.
type verdict struct {
	state string
	// tested tells users when the feature has passed, and where if that is not the lab with real Ceph.
	tested []string
}

func (v verdict) String() string {
	if len(v.tested) == 0 {
		return v.state
	}
	return v.state + " (" + strings.Join(v.tested, ", ") + ")"
}

// judge returns the verdict on a feature.
func (f feature) judge(recorded map[string]result, candidate time.Time) (verdict, error) {
	tests := strings.Fields(f.Tests)
	var labTests int
	var passes []result
	var labs []string
	var failed, simulated bool
	for _, name := range tests {
		dir, function := path.Split(name)
		dir = cmp.Or(dir, "lab/e2e/")
		needsLab, err := find(dir, function)
		if err != nil {
			return verdict{}, err
		}
		if !needsLab {
			simulated = simulated || isSimulation(dir)
			continue
		}

		labTests++
		if where := otherLabOf(dir); where != "" && !slices.Contains(labs, where) {
			labs = append(labs, where)
		}
		switch r := recorded[strings.TrimPrefix(dir, "lab/")+function]; {
		case r.outcome == "fail":
			failed = true
		case r.outcome == "pass" && !r.date.Before(f.Since):
			passes = append(passes, r)
		}
	}

	// Beside a test that has failed or has no result, a date would read as a pass of the whole feature.
	var v verdict
	var oldest time.Time
	if labTests > 0 && len(passes) == labTests {
		// A claim is only as recent as the oldest result that it rests on.
		oldest = slices.MinFunc(passes, func(a, b result) int { return a.date.Compare(b.date) }).date
		v.tested = append(labs, oldest.Format("2 January 2006"))
		if slices.ContainsFunc(passes, func(r result) bool { return strings.Contains(r.note, "skipped") }) {
			v.tested = append(v.tested, "parts skipped")
		}
	}

	// The first case that applies wins.
	switch {
	case f.Missing:
		v.state = "Not implemented"
	case failed:
		v.state = "**Lab test failed**"
	case len(tests) == 0:
		v.state = "Untested"
	case f.Unproven:
		v.state = "Unproven"
	case labTests == 0 && simulated:
		v.state = "Simulation only"
	case labTests == 0:
		v.state = "Unit tests only"
	case len(passes) < labTests:
		v.state = "No recorded result"
	case oldest.Before(candidate):
		v.state = "Passed earlier"
	default:
		v.state = "Works"
	}
	return v, nil
}

// otherLabOf names what the lab tests of a directory run against. The usual lab, with real Ceph, needs no name.
func otherLabOf(dir string) string {
	switch {
	case dir == "lab/e2e/":
		return ""
	case strings.HasPrefix(dir, "lab/guest/"):
		return "storage guest"
	}
	return "lab without Ceph"
}

// isSimulation reports whether the tests of a directory run against simulated nodes or the fake Ceph.
func isSimulation(dir string) bool {
	return strings.HasPrefix(dir, "test/") || strings.HasPrefix(dir, "cmd/") || strings.HasPrefix(dir, "internal/controller/")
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
