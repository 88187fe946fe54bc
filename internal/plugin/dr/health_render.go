package dr

import (
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Render writes the verdict and the problems, and then a table for each kind of mirroring.
func (r *Report) Render(out io.Writer) error {
	page := display.NewPage(out)
	page.Text("CephCluster " + r.Cluster)
	if !r.Healthy {
		page.Marked(display.Problem, r.Verdict)
	}

	r.writeProblems(page)
	r.writePools(page)
	r.writeDirectories(page)
	r.writeZones(page)
	r.writeMappings(page)

	if len(r.Receiving) > 0 {
		section := page.Section("Not checked")
		for _, name := range r.Receiving {
			section.Text("filesystem/" + name + " sends nothing; only the site that sends to it knows the age of its copies")
		}
	}
	return page.Err()
}

func (r *Report) writeProblems(page display.Page) {
	if len(r.Problems) == 0 {
		return
	}

	section := page.Section("Problems")
	for _, problem := range r.Problems {
		section.Marked(display.Strong, problem.Name+"  "+problem.Reason)
		section.Indented().Text(problem.Message)
		plugin.WriteRemedy(section.Indented(), problem.Steps)
	}
}

func (r *Report) writePools(page display.Page) {
	columns := []display.Column{
		{Name: "NAME"}, {Name: "PEER", Wide: true}, {Name: "LINK"}, {Name: "HEALTH"}, {Name: "LAST SYNCED"}, {Name: "LAG"}, {Name: "UNSYNCED"},
	}

	var rows []display.Row
	for _, m := range r.Mirrored {
		synced := "-"
		lag := "-"
		if at, err := time.Parse(time.RFC3339, m.Status.LastSyncedSnapshot); err == nil {
			synced = plugin.Age(r.now, at) + " ago"
			lag = (time.Duration(m.Status.LagSeconds) * time.Second).String()
		}

		peers := plugin.Dash(strings.Join(m.Peers, ","))
		rows = append(rows, display.Row{Cells: []string{m.Name, peers, m.Link, plugin.Dash(m.Health), synced, lag, strconv.Itoa(m.Status.UnsyncedImages)}})
	}
	page.TableSection("Mirroring", columns, rows)
}

func (r *Report) writeDirectories(page display.Page) {
	// The path is last, because the path of a volume is too long for a row and has to move below it.
	columns := display.Columns("FILESYSTEM", "STATE", "LAST SYNCED", "LAG", "PATH")

	var rows []display.Row
	for _, d := range r.Directories {
		lag := "-"
		if d.LagSeconds != nil {
			lag = (time.Duration(*d.LagSeconds) * time.Second).String()
		}
		rows = append(rows, display.Row{Cells: []string{d.Filesystem, d.State, plugin.Dash(d.LastSyncedSnapshot), lag, d.Path}})
	}
	page.TableSection("Directories", columns, rows)
}

func (r *Report) writeZones(page display.Page) {
	var rows []display.Row
	for _, zone := range r.Zones {
		rows = append(rows, display.Row{Cells: []string{zone.Name, zone.Sync}})
	}
	page.TableSection("Zones", display.Columns("NAME", "SYNC"), rows)
}

func (r *Report) writeMappings(page display.Page) {
	var rows []display.Row
	for _, m := range r.Mappings {
		rows = append(rows, display.Row{Cells: []string{m.Object, plugin.Dash(m.Phase), m.Local, m.Remote, strings.Join(m.Pools, " ")}})
	}
	page.TableSection("Mappings", display.Columns("OBJECT", "PHASE", "LOCAL", "REMOTE", "POOLS"), rows)
}
