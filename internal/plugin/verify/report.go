package verify

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// Result is the outcome of a check.
type Result string

// A check is Skipped if it does not apply, or was interrupted.
const (
	Passed  Result = "passed"
	Failed  Result = "failed"
	Skipped Result = "skipped"
)

// Check is one row of the report.
type Check struct {
	// Class is "" for the setup and the cleanup.
	Class   string  `json:"storageClass,omitempty"`
	Name    string  `json:"check"`
	Node    string  `json:"node,omitempty"`
	Result  Result  `json:"result"`
	Seconds float64 `json:"seconds"`
	// Message says why the check failed or was skipped. One that passed can have a remark.
	Message string `json:"message,omitempty"`
	// Causes are what "why" found behind a failure.
	Causes []why.Finding `json:"causes,omitempty"`
	// Notes say what else could explain a failure, such as a known defect of Ceph.
	Notes []string `json:"notes,omitempty"`
}

// Report is the output of the command.
type Report struct {
	Checks      []Check `json:"checks"`
	Interrupted bool    `json:"interrupted,omitempty"`
	Seconds     float64 `json:"seconds"`
}

func (r Report) count(result Result) int {
	n := 0
	for _, c := range r.Checks {
		if c.Result == result {
			n++
		}
	}
	return n
}

// checkedNothing reports whether every class was skipped.
func (r Report) checkedNothing() bool {
	return !slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Class != "" && c.Result != Skipped })
}

// Err returns the exit code 2 if a check has failed, the run was interrupted, or nothing could be checked.
func (r Report) Err() error {
	if r.count(Failed) > 0 || r.Interrupted || r.checkedNothing() {
		return plugin.CheckFailed
	}
	return nil
}

// Render writes a table, the causes of each failure, and a summary.
func (r Report) Render(out io.Writer) error {
	page := display.NewPage(out)

	var rows []display.Row
	for _, c := range r.Checks {
		rows = append(rows, c.row())
	}
	page.Table(display.Columns("STORAGECLASS", "CHECK", "NODE", "TIME", "RESULT"), rows)

	for _, c := range r.Checks {
		if c.Result == Failed {
			c.writeFailure(page)
		}
	}

	page.Paragraph()
	page.Text(fmt.Sprintf("%d passed, %d failed, %d skipped in %.0fs.", r.count(Passed), r.count(Failed), r.count(Skipped), r.Seconds))
	if r.Interrupted {
		page.Text("The run was interrupted.")
	} else if r.checkedNothing() {
		page.Text("No StorageClass could be checked.")
	}
	return page.Err()
}

func (c Check) row() display.Row {
	result := string(c.Result)
	severity := display.Plain

	// The message of a failure follows the table, with its causes.
	if c.Result == Failed {
		severity = display.Problem
	} else if c.Message != "" {
		result += ": " + c.Message
	}

	cells := []string{plugin.Dash(c.Class), c.Name, plugin.Dash(c.Node), fmt.Sprintf("%.1fs", c.Seconds), result}
	return display.Row{Cells: cells, Severity: severity}
}

func (c Check) writeFailure(page display.Page) {
	title := slices.DeleteFunc([]string{c.Class, c.Name, c.Node}, func(part string) bool { return part == "" })

	page.Paragraph()
	page.Marked(display.Problem, "Failed: "+strings.Join(title, ", "))
	page.Labeled(display.Plain, "Error: ", 0).Text(c.Message)

	why.WriteCauses(page, why.Problem, c.Causes)
	why.WriteNotes(page, c.Notes)
}
