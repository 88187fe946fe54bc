// Package guide reads the commands of a documentation page, so that tests run what a reader would paste.
//
// The lab's module does not depend on the operator's, so the files in lab/guide are links to those in test/lib/guide.
package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Page is a file below docs.
type Page string

// TestCommandsAreRun requires a test to select each command of these pages. It recognizes calls of the form
// guide.Backup.Command(t, "literal", ...). A block that no test can run follows the line <!-- not run: REASON -->.
const (
	Migration   Page = "getting-started/migrate-from-rook.md"
	Adoption    Page = "reference/migration.md"
	Quickstart  Page = "getting-started/quickstart.md"
	Verify      Page = "operations/verify.md"
	Install     Page = "getting-started/install.md"
	Offline     Page = "getting-started/install-offline.md"
	Talos       Page = "platforms/talos.md"
	Replacement Page = "operations/osd-replacement.md"
	Upgrade     Page = "operations/upgrading.md"
	Backup      Page = "operations/backup.md"
	FromDisks   Page = "operations/restore-without-backup.md"
	Versions    Page = "reference/ceph-versions.md"
	Volumes     Page = "guides/volume-backups.md"
	SingleNode  Page = "getting-started/single-node.md"
	GitOps      Page = "guides/gitops.md"
	BlockMirror Page = "guides/disaster-recovery.md"
	FileMirror  Page = "guides/file-mirroring.md"
	Multisite   Page = "guides/object-multisite.md"
)

// Command returns the first command that contains a text, with old, new string pairs replaced.
func (p Page) Command(t testing.TB, text string, replace ...string) string {
	t.Helper()
	return p.pick(t, text, containing, replace)[0]
}

// Section returns the commands between a heading and the next one of any level, with old, new string pairs replaced.
func (p Page) Section(t testing.TB, heading string, replace ...string) []string {
	t.Helper()
	return p.pick(t, heading, under, replace)
}

func (p Page) pick(t testing.TB, key string, find func([]command, string) []command, replace []string) (lines []string) {
	t.Helper()
	for _, c := range find(parse(p.read(t)), key) {
		lines = append(lines, strings.NewReplacer(replace...).Replace(c.line))
	}
	if len(lines) == 0 {
		t.Fatalf("docs/%s has no command for %q", p, key)
	}
	return lines
}

func (p Page) read(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != "/"; dir = filepath.Dir(dir) {
		if text, err := os.ReadFile(filepath.Join(dir, "docs", string(p))); err == nil {
			return string(text)
		}
	}
	t.Fatalf("docs/%s is in no parent of the working directory", p)
	return ""
}

type command struct{ heading, line string }

func containing(all []command, text string) []command {
	for _, c := range all {
		if strings.Contains(c.line, text) {
			return []command{c}
		}
	}
	return nil
}

func under(all []command, heading string) (found []command) {
	for _, c := range all {
		if c.heading == heading {
			found = append(found, c)
		}
	}
	return found
}

var (
	continuation = regexp.MustCompile(`\\\n *`)
	exemption    = regexp.MustCompile(`^<!-- not run: \S.* -->$`)
	// bare matches a command in an indented block, or in one without a language.
	bare = regexp.MustCompile(`^(kubectl|helm|make|ceph|docker)[ -]`)
)

// parse returns the lines of shell blocks and the prompts of console blocks, without comments and exempted blocks.
func parse(page string) (all []command) {
	var heading, language, indent, previous string
	var inBlock, exempt bool
	for raw := range strings.SplitSeq(continuation.ReplaceAllString(page, ""), "\n") {
		line := strings.TrimSpace(raw)
		switch {
		case strings.HasPrefix(line, "```"):
			inBlock, exempt = !inBlock, !inBlock && exemption.MatchString(previous)
			indent, language, _ = strings.Cut(raw, "```")
		case !inBlock && strings.HasPrefix(raw, "#"):
			heading = strings.TrimLeft(line, "# ")
		case exempt || line == "" || strings.HasPrefix(line, "#"):
		case language == "sh" || language == "bash" || language == "shell":
			all = append(all, command{heading, strings.TrimPrefix(raw, indent)})
		case language == "console" && strings.HasPrefix(line, "$ "):
			all = append(all, command{heading, line[2:]})
		case language == "" && (inBlock || strings.HasPrefix(raw, "    ")) && bare.MatchString(line):
			all = append(all, command{heading, line})
		}
		if line != "" {
			previous = line
		}
	}
	return all
}
