package plan

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// Render writes the result for people. Long lists are shortened, but every sort of step appears.
func (r Result) Render(out io.Writer) error {
	page := display.NewPage(out)
	for _, o := range r.Objects {
		page.Item(o.Name + ": " + o.Change)
	}

	conclusion := "The operator would do nothing."
	for _, s := range r.sections() {
		if len(s.lines) == 0 {
			continue
		}
		conclusion = "Nothing was changed. This includes work that is already pending; steps that depend on these may follow."

		// Lines that differ only in their numbers, such as the same command for many OSDs, are alike.
		list := page.Section(s.heading)
		for _, line := range shortened(s.lines, func(i int) string { return number.ReplaceAllString(s.lines[i], "") }) {
			list.Item(line)
		}
	}

	page.Paragraph()
	page.Text(conclusion)
	return page.Err()
}

type section struct {
	heading string
	lines   []string
}

// sections returns the parts of the result, with what stops the change first.
func (r Result) sections() []section {
	sections := []section{{"Refused by the operator", r.Refused}, {"Could not be planned", r.Failed}, {"Warnings", r.Warnings}}
	for _, u := range r.Upgrades {
		sections = append(sections, section{"Upgrade of " + u.Cluster, upgradeLines(u, r.Restarts)})
	}

	return append(sections,
		section{"Disks formatted", r.diskLines()},
		section{"Data moved", r.moveLines()},
		section{"Pods restarted (a batch is split or delayed if Ceph cannot spare it at the time)", restartLines(r.Restarts)},
		section{"Ceph commands and other actions", r.actionLines()},
		section{"Kubernetes objects", grouped(r.Writes)},
		section{"Waits (what follows them is not shown)", r.Waits},
		section{"Not foreseen", r.Unforeseen},
	)
}

func (r Result) diskLines() []string {
	var lines []string
	for _, d := range r.Disks {
		line := d.Node + " " + d.Device
		if d.Bytes > 0 {
			line += " (" + strings.TrimSuffix(plugin.Size(d.Bytes)+", serial "+d.Serial, ", serial ") + ")"
		}
		lines = append(lines, line+": "+d.Use)
	}
	return shortened(lines, func(i int) string { return r.Disks[i].Use })
}

func (r Result) moveLines() (lines []string) {
	for _, m := range r.DataMoves {
		pool := "pool " + m.Pool
		if m.Pool == "*" {
			pool = "all pools on the affected OSDs"
		} else if m.StoredBytes > 0 {
			pool += " (" + plugin.Size(uint64(m.StoredBytes)) + " stored)"
		}
		lines = append(lines, pool+": "+m.Cause)
	}
	return lines
}

func (r Result) actionLines() (lines []string) {
	for _, a := range r.Actions {
		line := a.Description
		if a.Command != "" {
			line = "ceph " + a.Command
		}
		lines = append(lines, strings.TrimSuffix(line+", if "+a.If, ", if "))
	}
	return lines
}

// upgradeLines describes a change of the Ceph image. restarts are those of the whole plan, and show whether one is held up.
func upgradeLines(upgrade remote.Upgrade, restarts []remote.Restart) []string {
	lines := []string{fmt.Sprintf("Version: %s to %s is allowed, judging by the tag", upgrade.From, upgrade.To)}
	noReturn := cmp.Or(upgrade.NoReturn, "none; set the old image again to revert")
	if upgrade.To == "" {
		lines[0] = "Version: not checked, because the tag does not tell it. This plan assumes " + upgrade.From + "; plan a tag such as v20.2.5 to see more"
		noReturn = "unknown; it depends on the version"
	}

	if upgrade.Health == "" { // an external cluster, whose mons and OSDs the operator does not upgrade
		return lines
	}

	budget := "the first mon, mgr and OSD could stop now"
	if slices.ContainsFunc(restarts, func(g remote.Restart) bool { return g.Owner == upgrade.Cluster && g.Obstacle != "" }) {
		budget = `see "held up now" below`
	}
	lines = append(lines, "Health: "+upgrade.Health, "Disruption budget: "+budget, "Point of no return: "+noReturn)
	for _, step := range upgrade.Afterwards {
		lines = append(lines, "Afterwards: "+step)
	}
	return lines
}

// restartLines describes the rolling restart of each group of daemons. For a new image the groups restart in a fixed order,
// so they are numbered. Groups with the same number restart side by side.
func restartLines(restarts []remote.Restart) (lines []string) {
	var stages []rollout.Stage
	for _, group := range restarts {
		name := string(group.Type)
		if len(group.Batches) == 0 {
			lines = append(lines, name+": all pods, by its update strategy")
			continue
		}

		if group.Type.Row().OwnerLabel != "" {
			name += " of " + group.Owner[strings.LastIndexByte(group.Owner, '/')+1:]
		}
		if group.NewImage {
			name = fmt.Sprintf("%d. %s", group.Turn()+1, name)
		}

		stages = append(stages, group.Stage)
		lines = append(lines, fmt.Sprintf("%s: %d in %d batch(es), %s: %s", name, group.Left, len(group.Batches), rollout.About(group.Time), firstBatches(group)))
		if group.Note != "" {
			lines = append(lines, "   "+group.Note)
		}
		if group.Obstacle != "" {
			lines = append(lines, "   held up now: "+group.Obstacle)
		}
	}

	if len(stages) > 0 {
		lines = append(lines, "In all "+rollout.About(rollout.TimeLeft(stages))+", going by earlier starts; image pulls, recovery and other waits come on top")
	}
	return lines
}

// batchColumns is the room for daemon names in a line.
const batchColumns = 60

// firstBatches lists the daemons of a restart as in "0 3 | 1 4 | 2...", with "|" between batches, as far as batchColumns allows.
func firstBatches(g remote.Restart) string {
	text := ""
	for _, batch := range g.Batches {
		for _, name := range batch {
			name = strings.TrimPrefix(name, g.Type.App()+"-")
			if text != "" && len(text)+len(name) > batchColumns {
				return text + "..."
			}
			text += name + " "
		}
		text += "| "
	}
	return strings.TrimSuffix(text, " | ")
}

// A section of more than maxLines keeps a few examples of each sort of line.
const maxLines, examples = 24, 3

var number = regexp.MustCompile(`[0-9]+`)

// shortened returns lines unchanged if there are at most maxLines. Otherwise it groups them by the key that sortOf returns for
// their index, and keeps only a few examples of each group, so that a rare line is never hidden among many others.
func shortened(lines []string, sortOf func(i int) string) (out []string) {
	if len(lines) <= maxLines {
		return lines
	}

	for _, list := range plugin.Group(lines, sortOf) {
		if more := len(list) - examples; more > 1 {
			list = append(list[:examples], fmt.Sprintf("and %d more like these (-o json lists all)", more))
		}
		out = append(out, list...)
	}
	return out
}

// grouped joins writes such as "create Service a" and "create Service b" into one line per verb and kind.
func grouped(writes []string) (lines []string) {
	verbAndKind := func(write string) string { return write[:strings.LastIndexByte(write, ' ')+1] }
	for _, alike := range plugin.Group(writes, func(i int) string { return verbAndKind(writes[i]) }) {
		prefix := verbAndKind(alike[0])
		var names []string
		for _, write := range alike {
			names = append(names, strings.TrimPrefix(write, prefix))
		}
		lines = append(lines, prefix+kit.Few(names))
	}
	return lines
}
