package main

import (
	"encoding/xml"
	"strings"
	"testing"
)

func TestTableAndPlot(t *testing.T) {
	// The columns are OSDs, nodes, step, CPU seconds, peak RSS and live heap.
	results, err := parse("1000\t100\tcreate\t50\t250\t40\n" +
		"1000\t100\trestart\t5\t200\t45\n" +
		"500\t50\tcreate\t25\t125\t20\n")
	if err != nil {
		t.Fatal(err)
	}

	// There is one row for each size, with the highest memory use of its steps.
	const wantRows = "| 500 | 50 | 20 MiB | 125 MiB | 25.0 s | 0.0 s |\n" +
		"| 1000 | 100 | 45 MiB | 250 MiB | 50.0 s | 5.0 s |\n"
	if got := table(results); !strings.HasSuffix(got, wantRows) {
		t.Errorf("the table is\n%s\nwant it to end in\n%s", got, wantRows)
	}

	// Two of the curves rise from half of their maximum to the maximum, so they have the same points.
	svg := plot(results)
	const wantPoints = `points="165.0,110.0 330.0,0.0 "`
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || strings.Count(svg, wantPoints) != 2 {
		t.Errorf("want valid XML with two curves of %s, got the error %v for:\n%s", wantPoints, err, svg)
	}
}
