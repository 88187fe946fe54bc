package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// ValuesFiles holds the values of each chart, merged from files.
type ValuesFiles struct {
	values map[chart]object
	// versions are those of the charts that HelmReleases and Applications install.
	versions map[chart]string
	// unread lists what the files refer to but do not contain, and the values whose chart is unknown.
	unread findings
	// Skipped names the releases of other charts, and the objects that are no releases.
	Skipped []string
}

// ReadValues reads files named as FILE or CHART=FILE. A file holds plain values, those of an umbrella
// chart, Flux HelmReleases or Argo CD Applications. Later files of a chart take precedence, as in Helm.
func ReadValues(args []string) (ValuesFiles, error) {
	files := ValuesFiles{values: map[chart]object{}, versions: map[chart]string{}}
	for _, arg := range args {
		named, file, _ := strings.Cut(arg, "=")
		if !slices.Contains(charts, chart(named)) {
			named = ""
			file = arg
		}

		sources, others, err := readSources(file)
		if err != nil {
			return files, fmt.Errorf("reading values from %s: %w", file, err)
		}
		files.Skipped = append(files.Skipped, others...)

		found := false
		for _, s := range sources {
			if s.isOfOtherChart(len(sources) == 1, chart(named)) {
				files.Skipped = append(files.Skipped, s.name)
			} else if files.add(s, chart(named)) {
				found = true
			}
		}
		if !found {
			return files, fmt.Errorf("cannot tell which chart %s is for: pass the values or the release alone, as CHART=FILE, with one of %v", file, charts)
		}
	}
	return files, nil
}

// add merges the values of a source, and reports whether it could tell their chart. named is the CHART of CHART=FILE, or "".
func (v *ValuesFiles) add(source valuesSource, named chart) bool {
	if slices.Contains(charts, source.chart) {
		named = source.chart
		v.versions[named] = source.version
	}

	byChart := valuesIn(source.values, named)
	for c, values := range byChart {
		v.values[c] = merge(v.values[c], values)
	}

	unread := func(message string) { v.unread = append(v.unread, Finding{Object: source.name, Message: message}) }
	if len(source.indirect) > 0 {
		unread(strings.Join(source.indirect, ", ") + "; pass the resulting values with another --values")
	}
	if len(byChart) == 0 && len(source.values) > 0 {
		unread("its values, because their chart is not known; pass them alone, as CHART=FILE")
	}
	return len(byChart) > 0
}

// valuesIn returns the values of each chart in doc. The values of an umbrella chart have them below the charts' names.
// Any other doc belongs to the chart named or, if that is "", to the chart that its keys suggest.
func valuesIn(doc object, named chart) map[chart]object {
	if subcharts := subchartValues(doc); len(subcharts) > 0 {
		return subcharts
	}

	named = cmp.Or(named, likeliestChart(doc))
	if named != "" {
		return map[chart]object{named: doc}
	}
	return nil
}

// subchartValues returns the values that an umbrella chart has for each chart.
func subchartValues(doc object) map[chart]object {
	subcharts := map[chart]object{}
	for _, c := range charts {
		if values, ok := doc[string(c)].(object); ok {
			subcharts[c] = values
		}
	}
	return subcharts
}

// likeliestChart returns the chart that has the most top-level keys of values, or "" for a tie.
func likeliestChart(values object) (best chart) {
	most := 0
	for _, c := range charts {
		known := 0
		for key := range decode[object](c.Get("values.yaml")) {
			if _, ok := values[key]; ok {
				known++
			}
		}
		if known > most {
			best = c
			most = known
		} else if known == most {
			best = ""
		}
	}
	return best
}

// ValuesReport is the result of ValuesFiles.Check.
type ValuesReport struct {
	// Values lists what the charts would refuse, which is blocking, and then their warnings.
	Values findings `json:"values"`
	// Effects lists what the same values do differently than under the charts that are installed.
	Effects findings `json:"effects"`
	// Unread lists the values that the files only refer to.
	Unread findings `json:"unread"`
	// Cluster is the check of the installation. If it is missing, NoCluster says why.
	Cluster   *Report `json:"cluster,omitempty"`
	NoCluster string  `json:"noCluster,omitempty"`
}

// Check reports what the charts would say about the values in namespace, without a cluster.
func (v ValuesFiles) Check(ctx context.Context, namespace string) (ValuesReport, error) {
	return v.check(ctx, &Installation{}, func(chart) helmRelease { return helmRelease{namespace: namespace} })
}

// CheckWith also checks the installation, and what upgrading its Helm releases would delete or change.
func (v ValuesFiles) CheckWith(ctx context.Context, c client.Client, in *Installation) (ValuesReport, error) {
	r, err := v.check(ctx, in, func(name chart) helmRelease { return in.releaseOf(name, v.values[name], c) })
	if err != nil {
		return r, err
	}

	deleted, unread, err := in.deletedObjects(ctx, c, v.values)
	if err != nil {
		return r, fmt.Errorf("looking for the objects that the charts would delete: %w", err)
	}
	r.Effects = append(r.Effects, deleted...)
	r.Unread = append(r.Unread, unread...)

	withValues := *in
	withValues.givenValues = v.values
	cluster := withValues.Check()

	// A blocker in the values blocks the whole migration, so no commands are offered.
	if r.Err() != nil {
		cluster.Ready = false
		cluster.Next = []string{}
		cluster.Finish = []string{}
	}
	r.Cluster = &cluster
	return r, nil
}

// check evaluates each chart that has values. Without a cluster, in is empty.
func (v ValuesFiles) check(ctx context.Context, in *Installation, releaseOf func(chart) helmRelease) (ValuesReport, error) {
	report := ValuesReport{Values: findings{}, Effects: findings{}, Unread: append(findings{}, v.unread...)}
	for _, c := range charts {
		if v.values[c] == nil {
			continue
		}
		release := releaseOf(c)

		// The printed commands add the output of "migrate values". Without it, the chart would complain that those values are missing.
		values := v.values[c]
		if c == operatorChart && len(in.operators) > 0 && !in.switched() {
			values = merge(values, in.Values())
		}
		evaluated, err := c.check(ctx, release, values)
		if err != nil {
			return report, err
		}

		for _, message := range evaluated.refusals {
			report.Values = append(report.Values, c.blocker(message))
		}
		for _, message := range evaluated.warnings {
			report.Values = append(report.Values, c.warning(message))
		}
		report.Effects = append(report.Effects, c.checkVersion(v.versions[c])...)

		switch c {
		case clusterChart:
			report.Effects = append(report.Effects, ignoredByRook(evaluated.values)...)
		case driversChart:
			changes, err := in.driverChanges(evaluated, release.namespace)
			if err != nil {
				report.Unread = append(report.Unread, c.warning("the Drivers' new settings: "+err.Error()))
			}
			report.Effects = append(report.Effects, changes...)
		}
	}
	return report, nil
}

// blocker returns a finding about the chart that prevents the migration.
func (c chart) blocker(message string) Finding {
	return Finding{Object: "chart " + string(c), Message: message, Blocking: true}
}

// warning returns a finding about the chart that does not prevent the migration.
func (c chart) warning(message string) Finding {
	return Finding{Object: "chart " + string(c), Message: message}
}

// releaseOf finds the Helm release of a chart that the values are for. If there is none, as under Argo CD, or if several
// could be meant, it returns a release without a client, for which the chart sees no cluster.
func (in *Installation) releaseOf(name chart, values object, c client.Client) helmRelease {
	// found has all releases of the chart, and named those with the object that the value clusterName names.
	var found, named []helmRelease
	for _, obj := range append([]client.Object{in.operators[0].Object}, in.resources...) {
		annotations := obj.GetAnnotations()
		release := helmRelease{name: annotations[releaseAnnotation], namespace: annotations[releaseNamespaceAnnotation], client: c}
		if chartOfKind[kit.KindOf(obj)] != name || !managedByHelm(obj) || release.namespace == "" {
			continue
		}
		if name != operatorChart && in.inOperatorRelease(obj) {
			continue // it comes from an umbrella chart
		}

		if !slices.Contains(found, release) {
			found = append(found, release)
		}
		if values["clusterName"] == obj.GetName() {
			named = append(named, release)
		}
	}

	umbrella := name == operatorChart && slices.ContainsFunc(in.resources, in.inOperatorRelease)
	for _, candidates := range [][]helmRelease{named, found} {
		if len(candidates) == 1 && !umbrella {
			return candidates[0]
		}
	}
	return helmRelease{namespace: in.namespace}
}

// Err returns the exit code 2 if a chart would refuse its values, or the migration is blocked.
func (r ValuesReport) Err() error {
	if slices.ContainsFunc(slices.Concat(r.Values, r.Effects), func(f Finding) bool { return f.Blocking }) {
		return plugin.CheckFailed
	}
	if r.Cluster != nil {
		return r.Cluster.Err()
	}
	return nil
}
