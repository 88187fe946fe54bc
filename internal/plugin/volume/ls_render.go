package volume

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
)

// Listing is the result of List.
type Listing struct {
	Volumes []Row `json:"volumes"`
	// Notes say what is missing and why, and how to free space if Ceph is low on it.
	Notes []string `json:"notes,omitempty"`
	query Query
	now   time.Time
}

// Render writes a table.
func (l Listing) Render(out io.Writer) error {
	hasTimes := slices.ContainsFunc(l.Volumes, func(r Row) bool { return !r.Created.IsZero() || !r.Written.IsZero() })
	rows := [][]string{l.columns(
		[]string{"NAMESPACE", "VOLUMES", "PVC", "STATE", "SIZE", "USED", "CREATED", "WRITTEN", "STORED AS"},
		[]string{"READS/S", "WRITES/S", "READ/S", "WRITTEN/S", "READ LATENCY", "WRITE LATENCY"}, hasTimes,
	)}
	for _, r := range l.Volumes {
		used := "?"
		state := r.State
		if r.Used != nil {
			used = kit.Bytes(float64(*r.Used))
		}
		if r.ExpiresAt != nil {
			state += ", expires in " + duration.ShortHumanDuration(max(r.ExpiresAt.Sub(l.now), 0))
		}
		var load []string
		if o := r.Load; o != nil {
			load = []string{
				fmt.Sprintf("%.0f", o.Reads), fmt.Sprintf("%.0f", o.Writes), kit.Bytes(o.ReadBytes), kit.Bytes(o.WriteBytes),
				fmt.Sprintf("%.1f ms", o.ReadLatency*1000), fmt.Sprintf("%.1f ms", o.WriteLatency*1000),
			}
		}
		pvc := cmp.Or(r.PVC, "-")
		if l.query.Top {
			pvc = cmp.Or(r.PVC, r.StoredAs)
		}
		rows = append(rows, l.columns([]string{
			cmp.Or(r.Namespace, "-"), strconv.Itoa(r.Count), pvc, state, plugin.Size(r.Size), used,
			attach.FormatTime(r.Created), attach.FormatTime(r.Written), r.StoredAs,
		}, load, hasTimes))
	}
	if len(l.Volumes) == 0 {
		message := "There are no such volumes."
		if l.query.Top {
			message = "No RBD volume has I/O."
		}
		rows = [][]string{{message}}
	}
	err := plugin.Table(out, rows...)
	for _, note := range l.Notes {
		_, failed := fmt.Fprintln(out, "note:", plugin.OneLine(note))
		err = cmp.Or(err, failed)
	}
	return err
}

// columns chooses the cells that the query shows. all has those of the header in Render.
func (l Listing) columns(all, load []string, hasTimes bool) []string {
	namespace := all[0:1]
	count := all[1:2]
	pvc := all[2:3]
	state := all[3:4]
	sizes := all[4:6]
	times := all[6:8]
	storedAs := all[8:]
	if !hasTimes {
		times = nil
	}
	if !l.query.Top {
		load = nil
	}
	switch {
	case l.query.ByNamespace:
		return slices.Concat(namespace, count, sizes, load)
	case l.query.Top:
		return slices.Concat(namespace, pvc, sizes, load)
	}
	return slices.Concat(namespace, pvc, state, sizes, times, storedAs)
}
