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
}

// Table writes a header and rows with aligned columns.
//
// No cell is ever cut off, so choose the columns that are not Wide to fit DefaultWidth. Only the last of them may hold
// a sentence: it wraps within its column, or continues below its row if that column is too narrow.
func (p Page) Table(columns []Column, rows []Row) {
	shown := p.visibleCells(columns, rows)
	if len(shown[0].Cells) == 0 {
		return
	}

	last := len(shown[0].Cells) - 1
	widths := make([]int, last)
	for _, row := range shown {
		for i, cell := range row.Cells[:last] {
			widths[i] = max(widths[i], width(cell)+len(gap))
		}
	}

	for _, row := range shown {
		p.row(row, widths)
	}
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
		}
	}
	return shown
}

// row writes one row. It has one cell more than there are widths.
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
