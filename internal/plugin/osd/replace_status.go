package osd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Replacements is the result of "osd replace status". Its JSON form is status.storage.replacements.
type Replacements struct {
	cluster *cephv1.CephCluster
	now     time.Time
}

// MarshalJSON implements json.Marshaler. It never returns null.
func (r Replacements) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]cephv1.OSDReplacement{}, plugin.ReplacementsOf(r.cluster)...))
}

// Render writes a paragraph for each operation. OSDs that wait for the same thing, such as those of one disk, share it.
func (r Replacements) Render(out io.Writer) error {
	page := display.NewPage(out)

	entries := slices.SortedFunc(slices.Values(plugin.ReplacementsOf(r.cluster)), func(a, b cephv1.OSDReplacement) int { return cmp.Compare(a.ID, b.ID) })
	if len(entries) == 0 {
		page.Text(fmt.Sprintf("No OSD of %s/%s is being replaced, removed or migrated.", r.cluster.Namespace, r.cluster.Name))
	}

	// Entries that are alike are listed in the paragraph of the first of them. With -o wide, each has its own.
	paragraphOf := func(i int) string {
		if page.Wide() || needsOwnParagraph(entries[i]) {
			return strconv.Itoa(i)
		}
		return fmt.Sprintf("%q", []any{entries[i].Node, phaseText(entries[i]), entries[i].WaitingFor, entries[i].Remedy})
	}
	for _, alike := range plugin.Group(entries, paragraphOf) {
		var ids []int
		for _, entry := range alike {
			ids = append(ids, entry.ID)
		}

		first := alike[0]
		page.Paragraph()
		writeEntry(page, r.cluster, first, ids, lasted(first, r.now))
		writeDetails(page.Indented(), first)
	}
	return page.Err()
}

// needsOwnParagraph reports whether an entry has figures or a command that apply to its OSD alone.
func needsOwnParagraph(entry cephv1.OSDReplacement) bool {
	return entry.Progress != "" || entry.Forecast != nil || entry.Phase == cephv1.OSDReplacementRefused
}

// writeEntry writes the phase of the OSDs with these IDs, followed by suffix, and below it what they wait for.
func writeEntry(page display.Page, c *cephv1.CephCluster, entry cephv1.OSDReplacement, ids []int, suffix string) {
	subject := osdNames(ids)
	if entry.Node != "" && entry.Reason != spec.AwaitingSwap {
		subject += " on " + entry.Node
	}
	heading := subject + ": " + phaseText(entry) + suffix
	body := page.Indented()

	if entry.Phase == cephv1.OSDReplacementRefused {
		page.Marked(display.Problem, heading)
		body.Text(entry.WaitingFor)
		plugin.WriteRemedy(body, entry.Remedy)

		// A migration is requested by the spec or an annotation, and has no command.
		if operation := spec.Operation(entry.Operation); operation != spec.Migrate {
			body.Text("To withdraw the request, run:")
			body.Command(fmt.Sprintf("kubectl castellan -n %s osd %s cancel %d", c.Namespace, operation.Verb(), entry.ID))
		}
		return
	}

	page.Marked(display.Strong, heading)
	if entry.WaitingFor != "" {
		body.Text(entry.WaitingFor)
	}
	plugin.WriteRemedy(body, entry.Remedy)
	if f := entry.Forecast; f != nil {
		body.Text(fmt.Sprintf("%s to move; the other OSDs are then %d%% full", kit.Bytes(float64(f.BytesToMove)), f.UsedPercentAfter))
	}
}

// writeDetails writes the progress of a drain and, for -o wide, all that is known about the disk.
func writeDetails(page display.Page, r cephv1.OSDReplacement) {
	if r.Progress != "" {
		page.Text(r.Progress)
	}

	if d := r.Disk; d != nil && page.Wide() {
		page.Fields(
			display.Field{Label: "Serial", Value: plugin.Dash(d.Serial)},
			display.Field{Label: "Model", Value: plugin.Dash(d.Model)},
			display.Field{Label: "Slot", Value: plugin.Dash(d.Slot)},
			display.Field{Label: "Path", Value: plugin.Dash(d.Path)},
		)
	}
}

// phaseText returns the phase, and the operation unless it is a replacement.
func phaseText(r cephv1.OSDReplacement) string {
	return strings.TrimPrefix(r.Operation+"/"+string(r.Phase), "/")
}

// lasted returns how long the phase has lasted, as in " for 3s", or "" if that is unknown.
func lasted(r cephv1.OSDReplacement, now time.Time) string {
	if r.Since.IsZero() {
		return ""
	}
	return " for " + plugin.Age(now, r.Since.Time)
}

// ReplaceStatus reads a cluster's replacements, removals and migrations.
func ReplaceStatus(ctx context.Context, p *plugin.Plugin, target plugin.Target) (Replacements, error) {
	c, err := p.Cluster(ctx, target)
	return Replacements{c, p.Now()}, err
}
