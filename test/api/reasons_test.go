package api_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readAll returns the content of the files below dir whose names end in suffix, keyed by their paths in the repository.
// It leaves out tests and test helpers.
func readAll(t *testing.T, dir, suffix string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, suffix) || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "internal/testing/") {
			return err
		}
		text, err := os.ReadFile(path)
		files[strings.TrimPrefix(path, "../../")] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// listedReasons returns the CamelCase words in backticks in the tables of a page. It reads only the columns whose
// heading says reason, condition, blocker or symptom.
func listedReasons(page string) (reasons []string) {
	reasonHeading := regexp.MustCompile(`(?i)\b(reason|condition|blocker|symptom)\b`)
	word := regexp.MustCompile("`([A-Z]+[a-z][A-Za-z0-9]*)`")
	for _, table := range regexp.MustCompile(`(?m)(^\|.*\n)+`).FindAllString(page, -1) {
		rows := strings.Split(strings.TrimSpace(table), "\n")
		for column, heading := range strings.Split(rows[0], "|") {
			for _, row := range rows[1:] {
				cells := strings.Split(row, "|")
				if !reasonHeading.MatchString(heading) || column >= len(cells) {
					continue
				}
				for _, match := range word.FindAllStringSubmatch(cells[column], -1) {
					reasons = append(reasons, match[1])
				}
			}
		}
	}
	return reasons
}

// Each reason that a page of the docs lists must occur as a string literal in the product code.
func TestListedReasonsExist(t *testing.T) {
	known := map[string]bool{"True": true, "False": true, "Unknown": true}
	for _, dir := range []string{"api", "internal"} {
		for _, source := range readAll(t, dir, ".go") {
			for _, match := range regexp.MustCompile(`"([A-Z]\w+)"`).FindAllStringSubmatch(source, -1) {
				known[match[1]] = true
			}
		}
	}

	for path, page := range readAll(t, "docs", ".md") {
		for _, reason := range listedReasons(page) {
			if !known[reason] {
				t.Errorf("%s lists the reason %s, which the product does not have", path, reason)
			}
		}
	}
}

// Most guides list only the common reasons. The pages in this test present their lists as complete, so they must have each
// reason of their package.
func TestCompleteListsOfReasons(t *testing.T) {
	pages := readAll(t, "docs", ".md")
	for _, c := range []struct {
		page, dir string
		// reasonPattern captures the reasons in the source files below dir.
		reasonPattern string
	}{
		{
			page:          "docs/reference/disruption-budget.md",
			dir:           "internal/budget",
			reasonPattern: `Reason\w* += "(\w+)"|Reason: +"(\w+)"`,
		},
		{
			page:          "docs/operations/lost-node.md",
			dir:           "internal/controller/fencing",
			reasonPattern: `explanation\{\s*(?:Reason: +)?"(\w+)"|reason\w+ += "([A-Z]\w+)"`,
		},
	} {
		listed := listedReasons(pages[c.page])
		found := 0
		for path, source := range readAll(t, c.dir, ".go") {
			for _, match := range regexp.MustCompile(c.reasonPattern).FindAllStringSubmatch(source, -1) {
				found++
				if reason := strings.Join(match[1:], ""); !slices.Contains(listed, reason) {
					t.Errorf("%s lacks the reason %s of %s", c.page, reason, path)
				}
			}
		}
		if found == 0 {
			t.Errorf("found no reasons in %s", c.dir)
		}
	}
}
