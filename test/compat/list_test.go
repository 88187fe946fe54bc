// Package compat keeps what users rely on from changing in silence.
//
// testdata/released.tsv lists every name that the users' docs promise, and a hash of each daemon's pod templates. A name that
// is gone, and a daemon whose hash differs, must be in the upgrade steps of CHANGELOG.md. See docs/development/testing.md.
package compat

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/names"
)

var update = flag.Bool("update", false, "add new names to the list; once the changelog has a new version, also pin its pod templates")

const listFile = "testdata/released.tsv"

// entry is one thing that users rely on. name is what the changelog calls it, such as "osd replace --same-disk".
type entry struct{ kind, name string }

// inventory has the entries of a build. The value of a daemon is the hash of its pod templates, and that of a name is "".
type inventory map[entry]string

func (all inventory) add(kind, format string, args ...any) {
	all[entry{kind, fmt.Sprintf(format, args...)}] = ""
}

// list is the content of listFile.
type list struct {
	// release is the version whose pod templates the list has.
	release string
	entries inventory
}

func TestWhatUsersRelyOnChangesOnlyWithAnUpgradeStep(t *testing.T) {
	released := parseList(read(t, listFile))
	changes := parseChangelog(read(t, "../../CHANGELOG.md"))

	current := inventory{}
	addDocumentedNames(t, current)
	addPlugin(t, current)
	alwaysRestarted := addPods(t, current)

	for _, finding := range compare(released, current, alwaysRestarted, changes) {
		t.Error(finding)
	}

	// A condition that is gone would otherwise stay in every status that has it.
	for e := range released.entries {
		if e.kind == "condition" && !names.IsReported(e.name) && !names.IsRetired(e.name) {
			t.Errorf("the condition %s is gone, so add it to names.IsRetired", e.name)
		}
	}
	if t.Failed() {
		return
	}

	next := released.updated(current, changes).String()
	if *update {
		if err := os.WriteFile(listFile, []byte(next), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if next != released.String() {
		t.Errorf("there are new names or a new version, so run: go test ./test/compat -update")
	}
}

// compare describes what has changed since a release without an upgrade step. alwaysRestarted are the daemons whose pods follow
// the operator's image.
func compare(released list, current inventory, alwaysRestarted []string, changes changelog) (findings []string) {
	var gone []string
	restarted := slices.Clone(alwaysRestarted)
	for e, hash := range released.entries {
		if now, exists := current[e]; !exists {
			gone = append(gone, e.name)
		} else if now != hash {
			restarted = append(restarted, e.name)
		}
	}

	// The step for a command or a value that is gone also covers its flags and fields.
	explained := slices.DeleteFunc(changes.removed(), func(name string) bool { return !slices.Contains(gone, name) })
	for _, name := range gone {
		if !slices.ContainsFunc(explained, func(parent string) bool { return isWithin(name, parent) }) {
			findings = append(findings, fmt.Sprintf("`%s` is gone: restore it, or add it to the table %q of CHANGELOG.md", name, removedHeader))
		}
	}

	announced := changes.restartedSince(released.release)
	for _, name := range restarted {
		if !slices.Contains(announced, name) {
			findings = append(findings, fmt.Sprintf("an upgrade restarts `%s`: keep its pod template, or add it to the line %q of CHANGELOG.md", name, restartsLabel))
		}
	}
	for _, name := range announced {
		if !slices.Contains(restarted, name) {
			findings = append(findings, fmt.Sprintf("CHANGELOG.md says that `%s` restarts, but its pod template is that of %s", name, released.release))
		}
	}

	slices.Sort(findings)
	return slices.Compact(findings)
}

// isWithin reports whether name is parent, or one of its flags or fields.
func isWithin(name, parent string) bool {
	rest, found := strings.CutPrefix(name, parent)
	return found && (rest == "" || strings.ContainsAny(rest[:1], " .[{"))
}

// updated returns the list with the new entries of current. It drops no entry, and replaces the hashes only once the changelog
// begins with a later version. So no update hides a change from compare.
func (l list) updated(current inventory, changes changelog) list {
	next := list{release: l.release, entries: maps.Clone(current)}
	maps.Copy(next.entries, l.entries)

	if latest := changes[0].version; latest != unreleased && latest != l.release {
		next.release = latest
		maps.Copy(next.entries, current)
	}
	return next
}

// String returns the content of listFile.
func (l list) String() string {
	var lines []string
	for e, hash := range l.entries {
		lines = append(lines, strings.TrimSpace(e.kind+"\t"+e.name+"\t"+hash)+"\n")
	}
	slices.Sort(lines)
	return "release\t" + l.release + "\n" + strings.Join(lines, "")
}

func parseList(text string) list {
	parsed := list{entries: inventory{}}
	for line := range strings.Lines(text) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		name, hash, _ := strings.Cut(rest, "\t")
		if kind == "release" {
			parsed.release = name
		} else {
			parsed.entries[entry{kind, name}] = hash
		}
	}
	return parsed
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestChangesNeedTheirStepEvenAfterAnUpdate(t *testing.T) {
	const (
		entries  = "command\tmons abort\nflag\tmons abort --force\nflag\trestore --abort\npods\trook-ceph-nfs\told\n"
		oldSteps = "## 0.1.0\n" + restartsLabel + " `rook-ceph-nfs`\n"
		table    = removedHeader + "\n|---|---|\n"
	)
	without := func(text string) string { return strings.ReplaceAll(entries, text, "renamed") }
	newPods := strings.Replace(entries, "old", "new", 1)

	for name, c := range map[string]struct{ current, steps, want string }{
		"nothing has changed":                {current: entries},
		"a flag is gone":                     {current: without("--abort"), want: "`restore --abort` is gone"},
		"it has its step":                    {current: without("--abort"), steps: table + "| `restore --abort` | `restore cancel` |"},
		"it is only mentioned":               {current: without("--abort"), steps: table + "| `other` | `restore --abort` |", want: "is gone"},
		"a command that stays is no step":    {current: without("--force"), steps: table + "| `mons abort` | |", want: "is gone"},
		"a command takes its flags along":    {current: without("mons abort"), steps: table + "| `mons abort` | `mons cancel` |"},
		"only an earlier release says so":    {current: newPods, want: "restarts `rook-ceph-nfs`"},
		"a restart has its step":             {current: newPods, steps: restartsLabel + " `rook-ceph-nfs`"},
		"a restart is announced for nothing": {current: entries, steps: restartsLabel + " `rook-ceph-nfs`", want: "says that `rook-ceph-nfs` restarts"},
	} {
		released := parseList("release\t0.1.0\n" + entries)
		current := parseList(c.current).entries
		changes := parseChangelog("## Unreleased\n" + c.steps + "\n" + oldSteps)

		for _, l := range []list{released, parseList(released.updated(current, changes).String())} {
			got := strings.Join(compare(l, current, nil, changes), "\n")
			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("%s: the findings are %q, want %q", name, got, c.want)
			}
		}
	}
}

func TestANewVersionPinsItsPodTemplates(t *testing.T) {
	current := parseList("pods\trook-ceph-nfs\tnew\n").entries
	changes := parseChangelog("## 0.2.0\n" + restartsLabel + " `rook-ceph-nfs`\n## 0.1.0\n")

	got := parseList("release\t0.1.0\nflag\tgone\npods\trook-ceph-nfs\told\n").updated(current, changes).String()
	if want := "release\t0.2.0\nflag\tgone\npods\trook-ceph-nfs\tnew\n"; got != want {
		t.Errorf("the list is %q, want %q", got, want)
	}
}
