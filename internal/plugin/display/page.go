package display

import (
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/fatih/color"
	"github.com/mitchellh/go-wordwrap"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/cli"
)

// Severity selects the color of a text. The text must say the same in words, because many screens have no color.
type Severity int

// The severities. Strong and Faint only add or take away emphasis.
const (
	Plain Severity = iota
	Good
	Warning
	Problem
	Strong
	Faint
)

var colors = map[Severity][]color.Attribute{
	Good:    {color.FgGreen},
	Warning: {color.FgYellow},
	Problem: {color.FgRed, color.Bold},
	Strong:  {color.Bold},
	Faint:   {color.Faint},
}

const (
	// indent sets off a section's content from its heading, and a command from the text around it.
	indent = "  "
	// gap separates two columns.
	gap = "  "
	// minTextWidth is the narrowest column in which wrapped text is still readable.
	minTextWidth = 30
)

// Page writes lines to a Screen. A line break within a text becomes a space, so that no text can forge a line of its own.
// After a write has failed, a Page writes nothing more, and Err returns the error.
type Page struct {
	*sheet
	// margin is the number of columns to the left of this page's text.
	margin int
}

// sheet is the state that a page shares with the indented pages that are derived from it.
type sheet struct {
	screen *Screen
	err    error
	// inParagraph is true if the last line was not blank.
	inParagraph bool
	// label is what Labeled has prepared for the beginning of the next line. labelWidth is its width in columns, which
	// excludes the escape sequences for color.
	label      string
	labelWidth int
}

// NewPage starts a page on a writer. See Open for its width and color.
func NewPage(out io.Writer) Page {
	return Page{sheet: &sheet{screen: Open(out)}}
}

// Err returns the first error of a write.
func (p Page) Err() error { return p.err }

// Wide reports whether the user has asked for all details with -o wide.
func (p Page) Wide() bool { return p.screen.Wide }

// Indented returns a page that continues this one, further to the right.
func (p Page) Indented() Page {
	p.margin += len(indent)
	return p
}

// Labeled returns a page that continues this one to the right of a label, which takes up at least the given number of
// columns. The label is written with the next line, so write at least one line to the result.
func (p Page) Labeled(severity Severity, label string, columns int) Page {
	label = clean(label)
	columns = max(columns, width(label))

	p.label += spaces(p.margin-p.labelWidth) + p.paint(severity, label)
	p.labelWidth = p.margin + width(label)

	p.margin += columns
	return p
}

// Paragraph writes a blank line, unless it would be the first line or follow another blank line.
func (p Page) Paragraph() {
	if p.inParagraph {
		p.write("\n")
		p.inParagraph = false
	}
}

// Section starts a paragraph with a heading, and returns the page for its content.
func (p Page) Section(heading string) Page {
	p.Paragraph()
	p.Marked(Strong, heading)
	return p.Indented()
}

// Text writes a text, and wraps it between words.
func (p Page) Text(text string) { p.Marked(Plain, text) }

// Marked is like Text, in the color of a severity.
func (p Page) Marked(severity Severity, text string) {
	for _, line := range wrap(clean(text), p.room()) {
		p.line(p.paint(severity, line))
	}
}

// Item writes one entry of a list. Its further lines are indented, so that the next entry stands out.
func (p Page) Item(text string) {
	text = clean(text)
	if width(text) <= p.room() {
		p.line(text)
		return
	}

	rest := p.Indented()
	lines := wrap(text, rest.room())
	p.line(lines[0])
	for _, line := range lines[1:] {
		rest.line(line)
	}
}

// Command writes a command on an indented line of its own. The line is never wrapped, so that it can be pasted.
func (p Page) Command(command string) {
	p.Indented().line(p.paint(Strong, clean(command)))
}

// WriteLines writes a message that may have several lines, such as an error. Only a terminal gets them wrapped, so that a
// script or a log has each on one line. An indented line is left as it is, because it is a command or a row of a table.
func WriteLines(out io.Writer, message string) error {
	page := NewPage(out)
	if !page.screen.Terminal {
		page.write(printable(message) + "\n")
		return page.Err()
	}

	for line := range strings.SplitSeq(message, "\n") {
		if strings.HasPrefix(line, " ") || width(line) <= page.room() {
			page.write(printable(line) + "\n")
		} else {
			page.Item(line)
		}
	}
	return page.Err()
}

// Field is a value with a label.
type Field struct {
	Label, Value string
	// Severity colors the value.
	Severity Severity
	// Remedy, if set, is written below the value.
	Remedy []cephv1.Step
}

// Fields writes each value next to its label. The values are aligned, and wrap within their column.
func (p Page) Fields(fields ...Field) {
	columns := 0
	for _, field := range fields {
		columns = max(columns, width(field.Label)+len(gap))
	}

	for _, field := range fields {
		body := p.Labeled(Plain, field.Label, columns)
		body.Marked(field.Severity, field.Value)
		body.Remedy(field.Remedy)
	}
}

// room returns the number of columns that are left for text.
func (p Page) room() int { return max(p.screen.Width-p.margin, minTextWidth) }

// line writes a line at the margin. The text must have passed through clean.
func (p Page) line(text string) {
	p.write(strings.TrimRight(p.label+spaces(p.margin-p.labelWidth)+text, " ") + "\n")

	p.label = ""
	p.labelWidth = 0
	p.inParagraph = true
}

func (s *sheet) write(text string) {
	if s.err == nil {
		_, s.err = io.WriteString(s.screen.raw, text)
	}
}

func (s *sheet) paint(severity Severity, text string) string {
	if !s.screen.Color || severity == Plain || text == "" {
		return text
	}

	// By default, the library decides from standard output, which need not be this screen.
	painter := color.New(colors[severity]...)
	painter.EnableColor()
	return painter.Sprint(text)
}

// clean makes a text safe to write, and keeps it on one line.
func clean(text string) string { return printable(cli.OneLine(text)) }

// quoted matches a text between backticks, which is how a message quotes a command.
var quoted = regexp.MustCompile("`[^`]+`")

const noBreakSpace = "\u00a0"

// wrap breaks a clean text into lines. A word that is longer than a line is not broken, because it may be a name to copy.
// Neither is a text between backticks, because a user who pastes the first line of a command may run something else than the whole.
func wrap(text string, columns int) []string {
	text = quoted.ReplaceAllStringFunc(text, func(command string) string { return strings.ReplaceAll(command, " ", noBreakSpace) })
	wrapped := wordwrap.WrapString(text, uint(max(columns, 1)))
	return strings.Split(strings.ReplaceAll(wrapped, noBreakSpace, " "), "\n")
}

func width(text string) int { return utf8.RuneCountInString(text) }

func spaces(count int) string { return strings.Repeat(" ", max(count, 0)) }
