package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file finds what changes when the user's existing values are given to Castellan's charts instead of Rook's.

// chartOfKind names the chart that installs the operator's Deployment, CephClusters and Drivers.
var chartOfKind = map[string]chart{"Deployment": operatorChart, "CephCluster": clusterChart, "Driver": driversChart}

// fromHelmTemplate reports whether obj seems to come from `helm template`, as under Argo CD. A chart that is rendered that
// way cannot look up the live objects, so it cannot keep their settings by itself.
func (in *Installation) fromHelmTemplate(obj client.Object) bool {
	if managedByHelm(obj) {
		return false
	}
	operator := in.operators[0].Object
	fromChart := operator.GetLabels()["helm.sh/chart"] != ""
	withoutRelease := hasTrackingID(obj) || operator.GetAnnotations()[releaseAnnotation] == ""
	return fromChart && withoutRelease
}

// chartOf returns the chart that has installed obj, if obj is of a kind in chartOfKind, or else "".
func (in *Installation) chartOf(obj client.Object) chart {
	c := chartOfKind[kit.KindOf(obj)]

	// From 1.19.5, Rook annotates the Drivers that it writes as if a release had them.
	if c == driversChart && in.rookWritesDrivers() {
		return ""
	}
	if obj.GetAnnotations()[releaseAnnotation] == "" && !in.fromHelmTemplate(obj) {
		return ""
	}
	return c
}

// rookWritesDrivers reports whether the Drivers come from Rook's operator, as they do until 1.19.
func (in *Installation) rookWritesDrivers() bool {
	return in.rookRelease().Before(20) && in.settings()["ROOK_CSI_DISABLE_DRIVER"] != "true"
}

// chartObjects returns the objects by which the installed charts are recognized.
func (in *Installation) chartObjects() []client.Object {
	all := append([]client.Object{in.operators[0].Object}, in.resources...)
	return slices.DeleteFunc(all, func(obj client.Object) bool { return in.chartOf(obj) == "" })
}

// checkCharts names the charts whose values were not given, and the values that a chart needs if it cannot see the cluster.
func (in *Installation) checkCharts(r *Report) {
	unread := sets.New[string]()
	for _, obj := range in.chartObjects() {
		if c := in.chartOf(obj); in.givenValues[c] == nil {
			unread.Insert(string(c))
		}
	}
	if len(unread) > 0 {
		r.Unread = append(r.Unread, Finding{Object: "the values of " + strings.Join(sets.List(unread), ", "), Message: "pass them with --values CHART=FILE"})
	}

	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		if !in.fromHelmTemplate(cl) || valueAt[string](in.givenValues[clusterChart], "rookDefaults") != "" {
			continue
		}

		r.Unsupported.warn(cl, "if you switch the chart %s, add {%s} to keep its defaults", clusterChart, in.keptDefaults(cl))
	}

	for _, d := range in.objectsOf[*csiv1.Driver]("") {
		policy := d.Spec.FsGroupPolicy
		isDefault := policy == "" || policy == storagev1.FileFSGroupPolicy
		if in.chartOf(d) != "" && in.fromHelmTemplate(d) && !isDefault && in.givenValues[driversChart] == nil {
			r.Unsupported.warn(d, "if you switch the chart %s, set fsGroupPolicy: %s for this driver, or the kubelet changes the group of files",
				driversChart, policy)
		}
	}
}

// keptDefaults returns the values of the cluster chart that keep the defaults and the Ceph version of a cluster, as the
// entries of a YAML map.
func (in *Installation) keptDefaults(cl *cephv1.CephCluster) string {
	values := "rookDefaults: " + in.rookDefaults()
	if image := cl.Spec.CephVersion.Image; image != "" { // an external cluster needs none
		values += ", " + imageValue(image)
	}
	return values
}

// rookDefaults returns the installation's release as a value of the cluster chart, such as "v1.20".
func (in *Installation) rookDefaults() string {
	if release := in.rookRelease(); release != 0 {
		return "v" + release.String()
	}
	return "<the version of Rook's chart>"
}

// imageValue returns the value of the cluster chart that pins the version of a Ceph image, as YAML.
func imageValue(image string) string {
	name, tag, _ := strings.Cut(path.Base(image), ":")
	if tag == "" || strings.Contains(name, "@") {
		return fmt.Sprintf("cephClusterSpec: {cephVersion: {image: %q}}", image)
	}
	return fmt.Sprintf("cephImage: {tag: %q}", tag)
}

// checkVersion blocks if text, the version of Rook's chart in a HelmRelease or Application, is a release that cannot be adopted.
// It ignores a version range, because checkRelease sees which release the cluster runs.
func (c chart) checkVersion(text string) findings {
	v, err := version.ParseGeneric(text)
	if err != nil || c == driversChart || v.Major() != 1 {
		return nil
	}
	if refusal := former.Release(v.Minor()).Refusal(); refusal != "" {
		return findings{c.blocker(refusal)}
	}
	return nil
}

// ignoredByRook finds the values of the cluster chart that have no effect in Rook's chart, but do in this one.
func ignoredByRook(values object) findings {
	var keys []string
	add := func(set bool, key string) {
		if set {
			keys = append(keys, key)
		}
	}

	add(valueAt[bool](values, "monitoring", "metricsDisabled"), "monitoring.metricsDisabled")
	for _, list := range []string{"cephBlockPools", "cephECBlockPools", "cephFileSystems"} {
		for i, entry := range valueAt[[]any](values, list) {
			at := fmt.Sprintf("%s[%d].", list, i)
			class := valueAt[object](entry, "storageClass")
			expands, isSet := class["allowVolumeExpansion"].(bool)
			add(isSet && !expands, at+"storageClass.allowVolumeExpansion")
			if list != "cephECBlockPools" {
				continue
			}
			add(valueAt[string](class, "provisioner") != "", at+"storageClass.provisioner")
			add(len(valueAt[object](class, "parameters")) > 0, at+"storageClass.parameters")
			for _, key := range sets.List(sets.KeySet(valueAt[object](entry, "parameters"))) {
				add(!slices.Contains([]string{"clusterID", "imageFormat", "imageFeatures"}, key), at+"parameters."+key)
			}
		}
	}

	if len(keys) == 0 {
		return nil
	}
	return findings{clusterChart.warning("Rook ignores these values, and Castellan does not; remove them to change nothing: " + strings.Join(keys, ", "))}
}

// renderedDrivers is the template for what driverChanges needs from the drivers chart.
const renderedDrivers = `
drivers: {{ include "ceph-csi-drivers.list" . | nindent 2 }}
{{- if .Values.operatorConfig.create }}
defaults: {{ include "ceph-csi-drivers.spec" .Values.operatorConfig.driverSpecDefaults | nindent 2 }}
{{- end }}`

// driverChanges compares the effective settings of the existing Drivers with those that the drivers chart would give them.
func (in *Installation) driverChanges(e evaluation, namespace string) (found findings, err error) {
	var rendered struct {
		Drivers []struct {
			Type, Name string
			Spec       csiv1.DriverSpec
		}
		Defaults *csiv1.DriverSpec
	}
	if err := e.query(&rendered, renderedDrivers); err != nil {
		return nil, err
	}

	liveDefaults := cmp.Or(in.driverDefaults(), &csiv1.DriverSpec{})
	rendered.Defaults = cmp.Or(rendered.Defaults, liveDefaults)

	for _, d := range rendered.Drivers {
		live := in.objectNamed[*csiv1.Driver](namespace, d.Name)
		if live == nil {
			continue
		}

		before := effectiveSettings(live.Spec, liveDefaults)
		after := effectiveSettings(d.Spec, rendered.Defaults)

		// A change of fsGroupPolicy touches the users' files, so it blocks unless the values ask for it.
		chosen := d.Spec.FsGroupPolicy != "" || rendered.Defaults.FsGroupPolicy != ""
		if policy := before["fsGroupPolicy"]; !chosen && policy != after["fsGroupPolicy"] {
			found.block(live, "the kubelet would start to change the group and mode of files; set drivers.%s.fsGroupPolicy: %s in the chart %s",
				d.Type, policy, driversChart)
		}

		if changed := changedFields("", before, after); len(changed) > 0 {
			found.warn(live, "the chart %s changes %s", driversChart, strings.Join(changed, ", "))
		}
	}
	return found, nil
}

// effectiveSettings returns a Driver's spec, completed with the defaults, as nested maps.
func effectiveSettings(spec csiv1.DriverSpec, defaults *csiv1.DriverSpec) object {
	merged := layout.Merge(spec, defaults)
	merged.ImageSet = cmp.Or(merged.ImageSet, defaults.ImageSet)
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&merged) // it was decoded from JSON
	return fields
}

// changedFields describes each difference between two nested maps as "a.b from 1 to 2".
func changedFields(prefix string, before, after object) (changed []string) {
	for _, key := range sets.List(sets.KeySet(before).Union(sets.KeySet(after))) {
		oldMap, wasMap := before[key].(object)
		newMap, isMap := after[key].(object)
		if wasMap || isMap {
			changed = append(changed, changedFields(prefix+key+".", oldMap, newMap)...)
			continue
		}

		from := settingText(before[key])
		to := settingText(after[key])
		if from != to {
			changed = append(changed, fmt.Sprintf("%s%s from %s to %s", prefix, key, from, to))
		}
	}
	return changed
}

func settingText(value any) string {
	if value == nil || value == "" {
		return "unset"
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	return string(text)
}
