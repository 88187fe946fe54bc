package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// resultsFile has the columns of qualify/results.tsv, and the commit's date. It keeps every failure,
// and the newest pass of each test with each release of Rook.
const resultsFile = "docs/results.tsv"

type result struct {
	// test is a step of hack/suites.txt: PACKAGE/NAME, or PACKAGE/NAME:SUBTESTS for a part.
	commit, test, outcome, seconds, note string
	date                                 time.Time
}

func (r result) wholeTest() string {
	name, _, _ := strings.Cut(r.test, ":")
	return name
}

// version splits the commit column. otherImages is true if the test did not run with the lab's own images and
// stand-ins. The note then names the images.
func (r result) version() (commit string, otherImages bool) {
	commit, _, otherImages = strings.Cut(r.commit, "+images-")
	return commit, otherImages
}

var rookRelease = regexp.MustCompile(`^Rook \d+\.\d+`)

// rook returns the release that a run of make test-switch has used, such as "Rook 1.20", and "" for other runs.
func (r result) rook() string { return rookRelease.FindString(r.note) }

// results are sorted by whole test, then from oldest to newest: by the commit's date, and for one commit by line.
type results []result

// record adds results files to resultsFile, and returns its content. A test that was skipped or interrupted
// changes nothing, nor does one that ran with uncommitted changes. A new failure without a cause is an error.
func record(files []string) (results, error) {
	var all results
	for _, file := range append([]string{resultsFile}, files...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")[1:] {
			r, err := parse(line)
			if err != nil {
				return nil, fmt.Errorf("%s: %q: %w", file, line, err)
			}
			finished := r.outcome == "pass" || r.outcome == "fail"
			commit, _ := r.version()
			committed := !strings.Contains(commit, "+")
			if !finished || !committed {
				continue
			}

			newFailure := r.outcome == "fail" && file != resultsFile && !slices.Contains(all, r)
			if newFailure && !strings.Contains(r.note, "cause: ") {
				return nil, fmt.Errorf(`%s: %s has failed at %s: find out why, and end its line with "; cause: " and the reason`, file, r.test, r.commit)
			}
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b result) int {
		return cmp.Or(cmp.Compare(a.wholeTest(), b.wholeTest()), a.date.Compare(b.date))
	})

	var kept results
	text := []byte("commit\ttest\toutcome\tseconds\tnote\tcommitted\n")
	for i, r := range all {
		if slices.ContainsFunc(all[i+1:], r.replacedBy) {
			continue
		}
		kept = append(kept, r)
		text = fmt.Appendf(text, "%s\t%s\t%s\t%s\t%s\t%s\n", r.commit, r.test, r.outcome, r.seconds, r.note, r.date.Format(time.RFC3339))
	}
	return kept, os.WriteFile(resultsFile, text, 0o644)
}

// replacedBy reports whether later is the same line again, or a newer pass of a test that r passed with the same Rook.
func (r result) replacedBy(later result) bool {
	_, other := r.version()
	_, laterOther := later.version()
	sameTest := r.test == later.test && other == laterOther && r.rook() == later.rook()
	bothPassed := r.outcome == "pass" && later.outcome == "pass"
	return (sameTest && bothPassed) || r == later
}

// newest returns the newest result of each whole test. A part that has failed since fails its test
// until it runs again, but one that has passed says nothing about the rest.
func (all results) newest() map[string]result {
	newest := map[string]result{}
	for i, r := range all {
		repeated := slices.ContainsFunc(all[i+1:], func(later result) bool { return later.test == r.test })
		stillFails := r.outcome == "fail" && !repeated
		if r.test == r.wholeTest() || stillFails {
			newest[r.wholeTest()] = r
		}
	}
	return newest
}

func parse(line string) (r result, err error) {
	f := strings.Split(line, "\t")
	if len(f) == 5 {
		commit, _, _ := strings.Cut(f[0], "+") // a suffix stands for uncommitted changes or other images
		date, err := exec.CommandContext(context.Background(), "git", "log", "-1", "--format=%cI", "--end-of-options", commit, "--").Output()
		if err != nil {
			return r, fmt.Errorf("looking up the commit: %w", err)
		}
		f = append(f, strings.TrimSpace(string(date)))
	}
	if len(f) != 6 {
		return r, fmt.Errorf("%d columns are no result of make qualify", len(f))
	}
	r = result{commit: f[0], test: f[1], outcome: f[2], seconds: f[3], note: f[4]}
	r.date, err = time.Parse(time.RFC3339, f[5])
	r.date = r.date.UTC() // so that results compare with ==
	return r, err
}
