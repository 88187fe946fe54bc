// Command dashboards writes the Grafana dashboards to the directory given as its argument.
package main

import (
	"encoding/json"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: dashboards DIRECTORY")
	}
	for _, b := range []board{cluster(), osds(), pools(), volumes(), operator()} {
		if err := b.write(os.Args[1]); err != nil {
			log.Fatalf("%s: %v", b.name, err)
		}
	}
}

type (
	panel    = cog.Builder[dashboard.Panel]
	variable = cog.Builder[dashboard.VariableModel]
)

// board is a dashboard. Its panels fill rows of 24 columns.
type board struct {
	name, title string
	variables   []variable
	panels      []panel
}

var source = common.DataSourceRef{Type: new("prometheus"), Uid: new("${datasource}")}

func (b board) write(dir string) error {
	tags := []string{"castellan"}
	builder := dashboard.NewDashboardBuilder(b.title) //nolint:staticcheck // older Grafana releases cannot load schema v2
	builder.Uid("castellan-"+b.name).Tags(tags).Time("now-6h", "now").Refresh("30s").Tooltip(dashboard.DashboardCursorSyncCrosshair).
		Link(dashboard.NewDashboardLinkBuilder("Ceph").Type(dashboard.DashboardLinkTypeDashboards).Tags(tags).IncludeVars(true).KeepTime(true)).
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Data source").Type("prometheus"))
	for _, v := range b.variables {
		builder.WithVariable(v)
	}
	for _, p := range b.panels {
		builder.WithPanel(p)
	}
	built, err := builder.Build()
	if err != nil {
		return err
	}
	for i, p := range built.Panels {
		p.Panel.Id = new(uint32(i + 1))
	}
	text, err := json.MarshalIndent(built, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, b.name+".json"), append(text, '\n'), 0o644)
}

var (
	cephSelector  = regexp.MustCompile(`\bceph_\w+\{`)
	imageSelector = regexp.MustCompile(`(\bceph_rbd_(?:read|write)_\w+\{)namespace=`)
)

// expand limits each selector ceph_*{...} to the chosen cluster, and fills in each empty range [].
func expand(expr string) string {
	expr = cephSelector.ReplaceAllString(expr, `${0}namespace="$$cluster",`)
	// In the series of images, "namespace" is the RADOS namespace.
	expr = imageSelector.ReplaceAllString(expr, `${1}cluster=`)
	return strings.NewReplacer(",}", "}", "[]", "[$__rate_interval]").Replace(expr)
}

// choice is a variable that offers the values of a label.
func choice(title, selector, label string) *dashboard.QueryVariableBuilder {
	return dashboard.NewQueryVariableBuilder(strings.ToLower(title)).Label(title).Datasource(source).
		Query(dashboard.StringOrMap{String: new("label_values(" + expand(selector) + ", " + label + ")")}).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).Sort(dashboard.VariableSortAlphabeticalAsc)
}

// filter is a choice of several values, initially all.
func filter(title, selector, label string) variable {
	return choice(title, selector, label).Multi(true).IncludeAll(true).AllValue(".*")
}

func query(expr string) *prometheus.DataqueryBuilder {
	return prometheus.NewDataqueryBuilder().Datasource(source).RefId("A").Expr(expand(expr))
}

// number shows a current value, in orange from the first limit and in red from the second.
func number(title, unit, expr string, limits ...float64) *stat.PanelBuilder {
	steps := []dashboard.Threshold{{Color: "green"}}
	for i, limit := range limits {
		steps = append(steps, dashboard.Threshold{Value: &limit, Color: []string{"orange", "red"}[i]})
	}
	return stat.NewPanelBuilder().Title(title).Datasource(source).Span(4).Height(4).Unit(unit).WithTarget(query(expr).Instant()).
		ReduceOptions(common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"})).Orientation(common.VizOrientationAuto).
		Thresholds(dashboard.NewThresholdsConfigBuilder().Mode(dashboard.ThresholdsModeAbsolute).Steps(steps))
}

// graph plots pairs of a legend and an expression.
func graph(title, unit string, pairs ...string) panel {
	p := timeseries.NewPanelBuilder().Title(title).Datasource(source).Span(12).Height(8).Unit(unit).Min(0).
		Legend(common.NewVizLegendOptionsBuilder().ShowLegend(true).DisplayMode(common.LegendDisplayModeList).Placement(common.LegendPlacementBottom)).
		Tooltip(common.NewVizTooltipOptionsBuilder().Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending))
	for i := 0; i < len(pairs); i += 2 {
		p.WithTarget(query(pairs[i+1]).LegendFormat(pairs[i]).RefId(string(rune('A' + i/2))).Range())
	}
	return p
}

// list is a table of the given labels of the current series.
func list(title, labels, expr string) panel {
	return table.NewPanelBuilder().Title(title).Datasource(source).Span(12).Height(8).NoValue("None").
		WithTarget(query("group by (" + labels + ") (" + expr + ")").Instant().Format(prometheus.PromQueryFormatTable)).
		WithTransformation(dashboard.DataTransformerConfig{Id: "organize", Options: map[string]any{"excludeByName": map[string]bool{"Time": true, "Value": true}}})
}
