package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// resultsFile has the columns of qualify/results.tsv, and the commit's date. It keeps the newest result of each test.
const resultsFile = "docs/results.tsv"

type result struct {
	commit, test, outcome, seconds, note string
	date                                 time.Time
}

// record adds results files to resultsFile, and returns its results by test. Of two results, that of the newer commit
// counts, and for one commit the later line. A test that was skipped or interrupted changes nothing,
// nor does one that ran with uncommitted changes.
func record(files []string) (map[string]result, error) {
	newest := map[string]result{}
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
			finished, committed := r.outcome == "pass" || r.outcome == "fail", !strings.Contains(r.commit, "+")
			if finished && committed && !r.date.Before(newest[r.test].date) {
				newest[r.test] = r
			}
		}
	}
	text := []byte("commit\ttest\toutcome\tseconds\tnote\tcommitted\n")
	for _, test := range slices.Sorted(maps.Keys(newest)) {
		r := newest[test]
		text = fmt.Appendf(text, "%s\t%s\t%s\t%s\t%s\t%s\n", r.commit, test, r.outcome, r.seconds, r.note, r.date.UTC().Format(time.RFC3339))
	}
	return newest, os.WriteFile(resultsFile, text, 0o644)
}

func parse(line string) (r result, err error) {
	f := strings.Split(line, "\t")
	if len(f) == 5 {
		commit, _, _ := strings.Cut(f[0], "+") // a suffix stands for uncommitted changes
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
	return r, err
}

// summary says how old the results are.
func summary(recorded map[string]result) string {
	counts := map[string]map[string]int{}
	for _, r := range recorded {
		key := r.date.UTC().Format("2006-01-02 15:04") + " | `" + r.commit + "`"
		if counts[key] == nil {
			counts[key] = map[string]int{}
		}
		counts[key][r.outcome]++
	}
	var text strings.Builder
	text.WriteString("## Age of the results\n\n| Committed (UTC) | Commit | Tests passed | Failed |\n|---|---|---|---|\n")
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&text, "| %s | %d | %d |\n", key, counts[key]["pass"], counts[key]["fail"])
	}
	return text.String()
}
