package guide

import (
	"regexp"
	"strings"
	"testing"
)

// Tasks is the page "How do I ...?". Each item of its lists links to a recipe.
const Tasks = Page("how-do-i.md")

// Recipe is a section of a page that says how to do one task, including its subsections.
type Recipe struct {
	// Text is the Markdown below the heading.
	Text   string
	Blocks []Block
}

// Block is a fenced block of a recipe.
type Block struct {
	Language string
	// Text has no indentation. That of a console block is only its commands.
	Text string
	// Exempt is true if the block follows the line <!-- not run: REASON -->.
	Exempt bool
}

// ReadRecipe returns the recipe at a link relative to docs, such as "guides/block-storage.md#grow-a-volume".
func ReadRecipe(t testing.TB, link string) Recipe {
	t.Helper()
	page, anchor, _ := strings.Cut(link, "#")

	recipe := parseRecipe(Page(page).read(t), anchor)
	if recipe.Text == "" {
		t.Fatalf("docs/%s has no section with the anchor %q", page, anchor)
	}
	return recipe
}

var (
	headingLine = regexp.MustCompile(`^(#+) (.*)`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// anchorOf returns the anchor that GitHub and MkDocs give a heading.
func anchorOf(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func parseRecipe(page, anchor string) (recipe Recipe) {
	var inBlock bool
	var level int // of the recipe's heading, once it is found

	for line := range strings.Lines(page) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inBlock = !inBlock
		}
		heading := headingLine.FindStringSubmatch(line)
		isHeading := heading != nil && !inBlock
		if isHeading && len(heading[1]) <= level {
			break
		}

		if level > 0 {
			recipe.Text += line
		} else if isHeading && anchorOf(heading[2]) == anchor {
			level = len(heading[1])
		}
	}

	recipe.Blocks = parseBlocks(recipe.Text)
	return recipe
}

var fenced = regexp.MustCompile("(?ms)(<!-- not run: \\S[^\n]* -->\\s*?)?^( *)```(\\w*)\n(.*?)^ *```$")

func parseBlocks(text string) (blocks []Block) {
	for _, match := range fenced.FindAllStringSubmatch(text, -1) {
		block := Block{Language: match[3], Exempt: match[1] != ""}

		for line := range strings.Lines(continuation.ReplaceAllString(match[4], "")) {
			line = strings.TrimPrefix(line, match[2])
			if block.Language != "console" {
				block.Text += line
			} else if command, ok := strings.CutPrefix(line, "$ "); ok {
				block.Text += command
			}
		}
		blocks = append(blocks, block)
	}
	return blocks
}
