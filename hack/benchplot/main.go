// Command benchplot turns the results of make bench-sizes into a plot and a sizing table.
//
//	benchplot RESULTS.tsv PLOT.svg
//
// Each line of the results has: OSDs, nodes, step, CPU seconds, peak RSS in MiB, live heap in MiB. The table goes to
// standard output.
package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
)

type result struct {
	osds, nodes     int
	step            string
	cpu, peak, heap float64
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "benchplot:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: benchplot RESULTS.tsv PLOT.svg")
	}
	data, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	results, err := parse(string(data))
	if err != nil {
		return err
	}
	fmt.Print(table(results))
	return os.WriteFile(args[1], []byte(plot(results)), 0o644)
}

// parse returns the results in the order of their sizes.
func parse(text string) ([]result, error) {
	var results []result
	for line := range strings.Lines(text) {
		var r result
		if _, err := fmt.Sscan(line, &r.osds, &r.nodes, &r.step, &r.cpu, &r.peak, &r.heap); err != nil {
			return nil, fmt.Errorf("reading %q: %w", line, err)
		}
		results = append(results, r)
	}
	if len(results) == 0 {
		return nil, errors.New("there are no results")
	}
	slices.SortStableFunc(results, func(a, b result) int { return a.osds - b.osds })
	return results, nil
}

func table(results []result) string {
	var out strings.Builder
	out.WriteString("| OSDs | Nodes | Live heap | Peak RSS | CPU to create | CPU to restart |\n|---|---|---|---|---|---|\n")
	var peak, heap float64
	cpu := map[string]float64{}
	for i, r := range results {
		peak, heap, cpu[r.step] = max(peak, r.peak), max(heap, r.heap), r.cpu
		if i+1 == len(results) || results[i+1].osds != r.osds {
			fmt.Fprintf(&out, "| %d | %d | %.0f MiB | %.0f MiB | %.1f s | %.1f s |\n", r.osds, r.nodes, heap, peak, cpu["create"], cpu["restart"])
			peak, heap, cpu = 0, 0, map[string]float64{}
		}
	}
	return out.String()
}

// The size of a panel's axes, and the space around them.
const width, height, margin = 330, 220, 50

func plot(results []result) string {
	var steps []string
	for _, r := range results {
		if !slices.Contains(steps, r.step) {
			steps = append(steps, r.step)
		}
	}
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="11">`+"\n",
		2*(width+2*margin), height+2*margin+20)
	svg.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	panel(&svg, margin, "Operator CPU (seconds)", results, steps, func(r result) float64 { return r.cpu })
	panel(&svg, width+3*margin, "Peak RSS (MiB)", results, steps, func(r result) float64 { return r.peak })
	for i, step := range steps {
		fmt.Fprintf(&svg, `<text x="%d" y="%d" fill="%s">● %s</text>`+"\n", margin+80*i, height+2*margin+10, color(i), step)
	}
	return svg.String() + "</svg>\n"
}

func panel(svg *strings.Builder, left int, title string, results []result, steps []string, value func(result) float64) {
	var top float64
	for _, r := range results {
		top = max(top, value(r))
	}
	const ticks = 5
	dx, dy := roundUp(float64(results[len(results)-1].osds)/ticks), roundUp(top/ticks)
	fmt.Fprintf(svg, `<g transform="translate(%d %d)"><text y="-15" font-size="14">%s</text><text x="%d" y="%d" text-anchor="middle">OSDs</text>`+"\n",
		left, margin, title, width/2, height+32)
	for i := range ticks + 1 {
		y := height - i*height/ticks
		fmt.Fprintf(svg, `<path d="M0 %dh%d" stroke="#ddd"/><text x="-6" y="%d" text-anchor="end">%.6g</text>`, y, width, y+4, float64(i)*dy)
		fmt.Fprintf(svg, `<text x="%d" y="%d" text-anchor="middle">%.6g</text>`+"\n", i*width/ticks, height+16, float64(i)*dx)
	}
	for i, step := range steps {
		var points strings.Builder
		for _, r := range results {
			if r.step == step {
				x, y := float64(r.osds)/(ticks*dx)*width, height-value(r)/(ticks*dy)*height
				fmt.Fprintf(&points, "%.1f,%.1f ", x, y)
				fmt.Fprintf(svg, `<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`, x, y, color(i))
			}
		}
		fmt.Fprintf(svg, `<polyline points="%s" fill="none" stroke="%s"/>`+"\n", points.String(), color(i))
	}
	svg.WriteString("</g>\n")
}

// roundUp returns the next of 1, 2, 5, 10, 20 and so on, starting at 0.01.
func roundUp(v float64) float64 {
	for exponent := -2; ; exponent++ {
		for _, digit := range []float64{1, 2, 5} {
			if n := digit * math.Pow10(exponent); n >= v {
				return n
			}
		}
	}
}

// color returns one of Okabe and Ito's colors, which people with color blindness can tell apart.
func color(i int) string {
	colors := []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000"}
	return colors[i%len(colors)]
}
