package volume

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
)

// Listing is the result of List.
type Listing struct {
	Volumes []Row `json:"volumes"`
	// Notes say what is missing and why, and how to free space if Ceph is low on it.
	Notes []string `json:"notes,omitempty"`
	query Query
	now   time.Time
	// readFailed means that one of the Notes is about a failed read.
	readFailed bool
	// giveUpAt is when the reads from Ceph end. It is zero until one of them has timed out.
	giveUpAt time.Time
}

// Render writes a table, and then the notes.
func (l Listing) Render(out io.Writer) error {
	page := display.NewPage(out)

	switch {
	case len(l.Volumes) > 0:
		l.writeTable(page)
	case l.query.Top:
		page.Text("No RBD volume has I/O.")
	default:
		page.Text("There are no such volumes.")
	}

	for _, note := range l.Notes {
		page.Labeled(display.Faint, "Note: ", 0).Text(note)
	}
	return page.Err()
}

// column is a column of the table, with the cell that a row has in it.
type column struct {
	name string
	// wide means that only -o wide shows the column.
	wide bool
	cell func(Row) string
}

func (l Listing) writeTable(page display.Page) {
	columns := l.columns()

	var header []display.Column
	for _, c := range columns {
		header = append(header, display.Column{Name: c.name, Wide: c.wide})
	}

	listsVolumes := !l.query.ByNamespace && !l.query.Top
	var rows []display.Row
	for _, volume := range l.Volumes {
		var row display.Row
		for _, c := range columns {
			row.Cells = append(row.Cells, c.cell(volume))
		}
		if listsVolumes && !page.Wide() {
			row.Notes = volume.identity()
		}
		rows = append(rows, row)
	}
	page.Table(header, rows)
}

// columns returns the columns for the query.
func (l Listing) columns() []column {
	namespace := column{name: "NAMESPACE", cell: func(r Row) string { return plugin.Dash(r.Namespace) }}
	sizes := []column{
		{name: "SIZE", wide: l.query.Top, cell: Row.sizeText},
		{name: "USED", wide: l.query.Top, cell: Row.usedText},
	}

	var load []column
	if l.query.Top {
		load = loadColumns()
	}

	switch {
	case l.query.ByNamespace:
		count := column{name: "VOLUMES", cell: func(r Row) string { return strconv.Itoa(r.Count) }}
		return slices.Concat([]column{namespace, count}, sizes, load)
	case l.query.Top:
		pvc := column{name: "PVC", cell: func(r Row) string { return cmp.Or(r.PVC, r.StoredAs) }}
		return slices.Concat([]column{namespace, pvc}, sizes, load)
	}

	columns := []column{namespace, {name: "PVC", cell: func(r Row) string { return plugin.Dash(r.PVC) }}, {name: "STATE", cell: l.stateText}}
	columns = append(columns, sizes...)
	if slices.ContainsFunc(l.Volumes, Row.hasTimes) {
		columns = append(columns,
			column{name: "CREATED", wide: true, cell: func(r Row) string { return attach.FormatTime(r.Created) }},
			column{name: "WRITTEN", wide: true, cell: func(r Row) string { return attach.FormatTime(r.Written) }},
		)
	}
	return append(columns, column{name: "STORED AS", wide: true, cell: func(r Row) string { return r.StoredAs }})
}

func loadColumns() []column {
	of := func(name string, format func(images.Load) string) column {
		return column{name: name, cell: func(r Row) string { return format(ptr.Deref(r.Load, images.Load{})) }}
	}

	return []column{
		of("READS/S", func(l images.Load) string { return fmt.Sprintf("%.0f", l.Reads) }),
		of("WRITES/S", func(l images.Load) string { return fmt.Sprintf("%.0f", l.Writes) }),
		of("READ/S", func(l images.Load) string { return kit.Bytes(l.ReadBytes) }),
		of("WRITTEN/S", func(l images.Load) string { return kit.Bytes(l.WriteBytes) }),
		of("READ LATENCY", func(l images.Load) string { return fmt.Sprintf("%.1f ms", l.ReadLatency*1000) }),
		of("WRITE LATENCY", func(l images.Load) string { return fmt.Sprintf("%.1f ms", l.WriteLatency*1000) }),
	}
}

func (l Listing) stateText(r Row) string {
	if r.ExpiresAt == nil {
		return r.State
	}
	if r.ExpiresAt.Before(l.now) {
		return r.State + ", overdue"
	}
	return r.State + ", expires in " + duration.ShortHumanDuration(r.ExpiresAt.Sub(l.now))
}

// partText formats a size of which only a part, which may be 0, is known.
func partText(known uint64) string {
	if known == 0 {
		return "?"
	}
	return kit.Bytes(float64(known)) + " + ?"
}

func (r Row) sizeText() string {
	if r.SizeUnknown {
		return partText(r.Size)
	}
	return plugin.Size(r.Size)
}

func (r Row) usedText() string {
	if r.Used == nil {
		return partText(r.UsedAtLeast)
	}
	return kit.Bytes(float64(*r.Used))
}

func (r Row) hasTimes() bool { return !r.Created.IsZero() || !r.Written.IsZero() }

// identity returns the notes below a row that identify a volume without a PVC in use: its name in Ceph, which the commands
// undelete and purge take, and its times.
func (r Row) identity() (notes []string) {
	hasPVC := r.PVC != "" && !r.isUnclaimed()
	if !hasPVC && r.StoredAs != "" {
		notes = append(notes, "stored as "+r.StoredAs)
	}
	if r.hasTimes() {
		notes = append(notes, "created "+attach.FormatTime(r.Created)+", written "+attach.FormatTime(r.Written))
	}
	return notes
}
