package compat

import (
	"regexp"
	"strings"
)

// These mark the upgrade steps that the tests read in CHANGELOG.md. Each name is in backquotes.
const (
	// removedHeader begins the table whose first column has the names that are gone.
	removedHeader = "| Removed | Instead |"
	// restartsLabel begins the line that names the daemons which an upgrade restarts.
	restartsLabel = "**Restarts:**"
	// unreleased is the heading of the section that has no version yet.
	unreleased = "Unreleased"
)

// changelog has the sections of CHANGELOG.md, the newest first.
type changelog []section

type section struct{ version, text string }

func parseChangelog(text string) (sections changelog) {
	for _, part := range strings.Split("\n"+text, "\n## ")[1:] {
		version, body, _ := strings.Cut(part, "\n")
		sections = append(sections, section{version, body})
	}
	return sections
}

// removed returns the names that any release has removed.
func (c changelog) removed() (names []string) {
	for _, s := range c {
		_, rest, _ := strings.Cut(s.text, removedHeader+"\n")
		table, _, _ := strings.Cut(rest, "\n\n")
		for row := range strings.Lines(table) {
			firstCell, _, _ := strings.Cut(strings.TrimPrefix(row, "|"), "|")
			names = append(names, quoted(firstCell)...)
		}
	}
	return names
}

// restartedSince returns the daemons that the sections after a release name as restarted.
func (c changelog) restartedSince(release string) (daemons []string) {
	for _, s := range c {
		if s.version == release {
			break
		}
		_, rest, _ := strings.Cut(s.text, restartsLabel)
		line, _, _ := strings.Cut(rest, "\n")
		daemons = append(daemons, quoted(line)...)
	}
	return daemons
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// quoted returns the texts that are in backquotes.
func quoted(text string) (spans []string) {
	for _, match := range codeSpan.FindAllStringSubmatch(text, -1) {
		spans = append(spans, match[1])
	}
	return spans
}
