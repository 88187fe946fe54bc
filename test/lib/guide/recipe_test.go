package guide

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestParseRecipe(t *testing.T) {
	page := strings.ReplaceAll(`# Title
'''sh
before
'''
## Grow a PVC's volume
'''yaml
# a comment, not a heading
a: b
'''
### A part
1. A list
   '''console
   $ a \
     b
   output
   '''

<!-- not run: it needs a cloud -->
'''sh
exempt
'''
## Next
'''sh
after
'''
`, "'''", "```")
	want := []Block{
		{Language: "yaml", Text: "# a comment, not a heading\na: b\n"},
		{Language: "console", Text: "a b\n"},
		{Language: "sh", Text: "exempt\n", Exempt: true},
	}

	if got := parseRecipe(page, "grow-a-pvcs-volume").Blocks; !slices.Equal(got, want) {
		t.Errorf("the blocks are %+v, want %+v", got, want)
	}
}

// notTested is how a recipe tells its reader that no test runs it, or a part of it.
const notTested = "**Not tested"

// TestTasksLeadToRecipes reads the source of TestRecipes. Each task must lead to a recipe that the test runs, or to one that
// says that it is not tested. Each recipe that the test runs must be listed.
func TestTasksLeadToRecipes(t *testing.T) {
	run := submatches(`(?m)^\s*\{link: "(.*?)"`, sources(t, "../../../lab/e2e/recipes*_test.go"))
	listed := submatches(`(?m)^- .*?\]\((.*?)\)`, Tasks.read(t))
	if len(listed) == 0 {
		t.Fatalf("docs/%s lists no tasks", Tasks)
	}

	for _, link := range listed {
		t.Run(link, func(t *testing.T) {
			recipe := ReadRecipe(t, link)
			hasExemptBlock := slices.ContainsFunc(recipe.Blocks, func(b Block) bool { return b.Exempt })
			runsFully := slices.Contains(run, link) && !hasExemptBlock

			if !runsFully && !strings.Contains(recipe.Text, notTested) {
				t.Errorf("TestRecipes does not run all of this recipe, so it must say %q. See docs/development/e2e.md.", notTested+":**")
			}
		})
	}

	for _, link := range run {
		if !slices.Contains(listed, link) {
			t.Errorf("TestRecipes runs %s, but docs/%s does not list it", link, Tasks)
		}
	}
}

// submatches returns the first group of each match.
func submatches(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}
