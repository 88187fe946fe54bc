package display

import "strings"

// Column describes one column of a table.
type Column struct {
	Name string
	// Wide means that only -o wide shows the column.
	Wide bool
}

// Columns returns columns that are always shown.
func Columns(names ...string) []Column {
	columns := make([]Column, len(names))
	for i, name := range names {
		columns[i].Name = name
	}
	return columns
}

// Row is one row of a table. It may have fewer cells than the table has columns.
type Row struct {
	Cells []string
	// Severity colors the first cell.
	Severity Severity
	// Notes are written below the row, for what only a few rows have.
	Notes []string
}

// Table writes a header and rows with aligned columns.
//
// No cell is ever cut off, so choose the columns that are not Wide to fit DefaultWidth. Only the last of them may hold
// a sentence: it wraps within its column, or continues below its row if that column is too narrow. If the
// user's names are so long that the table is too wide all the same, its last columns move below their rows.
func (p Page) Table(columns []Column, rows []Row) {
	shown := p.visibleCells(columns, rows)
	if len(shown[0].Cells) == 0 {
		return
	}

	// While the table is too wide, move its last column below the rows.
	for !p.Wide() && len(shown[0].Cells) > 1 && leastWidth(shown) > p.screen.Width-p.margin {
		shown = lastColumnAsNotes(shown)
	}

	// The last column needs no width, because nothing is aligned after it.
	last := len(shown[0].Cells) - 1
	widths := make([]int, last)
	for _, row := range shown {
		for i, cell := range row.Cells[:last] {
			widths[i] = max(widths[i], width(cell)+len(gap))
		}
	}

	for _, row := range shown {
		p.row(row, widths)
		for _, note := range row.Notes {
			p.Indented().Marked(Faint, note)
		}
	}
}

// TableSection writes a section with a table, unless there are no rows.
func (p Page) TableSection(heading string, columns []Column, rows []Row) {
	if len(rows) > 0 {
		p.Section(heading).Table(columns, rows)
	}
}

// leastWidth returns the width that a table needs if the sentences in its last column wrap. The first row is the header.
func leastWidth(rows []Row) int {
	last := len(rows[0].Cells) - 1

	total := last * len(gap)
	for i := range rows[0].Cells {
		widest := 0
		for j, row := range rows {
			wraps := i == last && j > 0 && strings.Contains(row.Cells[i], " ")
			if !wraps {
				widest = max(widest, width(row.Cells[i]))
			}
		}
		total += widest
	}
	return total
}

// lastColumnAsNotes returns the table with one column fewer. The first row is the header.
func lastColumnAsNotes(rows []Row) []Row {
	last := len(rows[0].Cells) - 1
	label := strings.ToLower(rows[0].Cells[last]) + ": "

	var narrower []Row
	for i, row := range rows {
		if cell := row.Cells[last]; i > 0 && cell != "" && cell != "-" {
			row.Notes = append([]string{label + cell}, row.Notes...)
		}
		row.Cells = row.Cells[:last]
		narrower = append(narrower, row)
	}
	return narrower
}

// visibleCells returns the header and the rows, each with one clean cell for every column that is shown.
func (p Page) visibleCells(columns []Column, rows []Row) []Row {
	shown := make([]Row, 1+len(rows))
	for i, column := range columns {
		if column.Wide && !p.Wide() {
			continue
		}

		shown[0].Cells = append(shown[0].Cells, column.Name)
		for j, row := range rows {
			cell := ""
			if i < len(row.Cells) {
				cell = clean(row.Cells[i])
			}
			shown[1+j].Cells = append(shown[1+j].Cells, cell)
			shown[1+j].Severity = row.Severity
			shown[1+j].Notes = row.Notes
		}
	}
	return shown
}

// row writes one row. widths has the width of each column but the last. Those cells become labels, so that the last cell can
// wrap to the right of them.
func (p Page) row(row Row, widths []int) {
	severity := row.Severity
	rest := p
	for i, columns := range widths {
		rest = rest.Labeled(severity, row.Cells[i], columns)
		severity = Plain
	}

	text := row.Cells[len(widths)]
	room := p.screen.Width - rest.margin
	isOneWord := !strings.Contains(text, " ")

	// The last cell goes on one line if it fits or cannot wrap. Otherwise it wraps within its column or, if that is too
	// narrow, below the row.
	switch {
	case p.Wide(), isOneWord, width(text) <= room:
		rest.line(p.paint(severity, text))
	case room >= minTextWidth:
		rest.Marked(severity, text)
	default:
		rest.line("")
		p.Indented().Marked(severity, text)
	}
}
