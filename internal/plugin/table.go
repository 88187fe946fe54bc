package plugin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Table writes rows with aligned columns.
func Table(out io.Writer, rows ...[]string) error { return IndentedTable(out, "", rows) }

// IndentedTable is Table with a prefix on each line.
func IndentedTable(out io.Writer, indent string, rows [][]string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		cells := slices.Clone(row)
		for i := range cells {
			cells[i] = OneLine(cells[i])
		}
		if _, err := fmt.Fprintln(w, indent+strings.TrimRight(strings.Join(cells, "\t"), "\t")); err != nil {
			return err
		}
	}
	return w.Flush()
}

// Section writes a heading and a table below it, if there are rows.
func Section(out io.Writer, heading string, header []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(out, "\n%s\n", heading)
	return cmp.Or(err, IndentedTable(out, "  ", slices.Insert(rows, 0, header)))
}

// Since returns the time since t, or "-" if t is not set.
func Since(now time.Time, t metav1.Time) string {
	if t.IsZero() {
		return "-"
	}
	return Age(now, t.Time)
}

// Age returns the time since t, rounded for people.
func Age(now, t time.Time) string { return duration.HumanDuration(now.Sub(t)) }

// Dash returns s, or "-" for an empty cell.
func Dash(s string) string { return cmp.Or(s, "-") }

// Size formats bytes in binary units.
func Size(b uint64) string {
	if b == 0 {
		return "-"
	}
	return kit.Bytes(float64(b))
}
