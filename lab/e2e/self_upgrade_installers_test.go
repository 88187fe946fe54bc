//go:build lab

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
)

// This file has the ways in which TestSelfUpgrade and its variants install a build.

// castellanBuild is one build of Castellan.
type castellanBuild struct {
	// dir is a checkout with its programs in bin, and tag that of its image.
	dir, tag string
	// version is given to the charts in a Git repository, because Flux takes a chart again only if its version has changed.
	version string
}

func (b castellanBuild) chart(name string) string {
	return filepath.Join(b.dir, "deploy", "charts", name)
}

// installer installs or upgrades the three charts. It waits for no pod.
type installer interface {
	// operator begins with the chart rook-ceph, and storage completes the installation.
	operator(t *testing.T, b castellanBuild)
	storage(t *testing.T, b castellanBuild)
}

// values returns the layers of a chart's values. Those of the cluster keep the chart's pools, filesystem, store and classes.
func (u *selfUpgrade) values(t *testing.T, b castellanBuild, chart string) []string {
	t.Helper()
	lab := &ceph.Lab{
		Deploy: filepath.Join(b.dir, "deploy"), Config: slowOSDConfig,
		Patch: `{"spec":{"cephVersion":null,"storage":null,"mgr":{"count":1}}}`,
	}
	layers, err := lab.ChartValues(chart)
	noError(t, err)

	switch chart {
	case ceph.OperatorChart:
		return append(layers, "rolloutSoakSeconds: 5", "image: {tag: "+b.tag+"}")
	case ceph.DriversChart:
		return append(layers, "drivers: {cephfs: {enabled: true}}")
	}
	return []string{
		"cephClusterSpec: {dashboard: null, logCollector: null, resources: null}",
		"cephImage: {repository: localhost/ceph, tag: lab}",
		layers[len(layers)-1],
		"cephClusterSpec: " + u.clusterSpec(t),
	}
}

// valuesFlags writes the layers of values to files, and returns Helm's flags for them.
func (u *selfUpgrade) valuesFlags(t *testing.T, b castellanBuild, chart string) (flags string) {
	t.Helper()
	for i, layer := range u.values(t, b, chart) {
		name := fmt.Sprintf("%s-%d.yaml", chart, i)
		noError(t, os.WriteFile(filepath.Join(u.sh.dir, name), []byte(layer+"\n"), 0o600))
		flags += " -f " + name
	}
	return flags
}

// withHelm follows the install guide and the upgrade guide.
type withHelm struct{ *selfUpgrade }

func (h withHelm) operator(t *testing.T, b castellanBuild) {
	t.Helper()
	release := " -n rook-ceph rook-ceph " + b.chart(ceph.OperatorChart)
	if h.sh.run(t, "helm -n rook-ceph list -q --filter '^rook-ceph$'") == "" {
		h.sh.run(t, "helm install --create-namespace"+release+h.valuesFlags(t, b, ceph.OperatorChart))
		return
	}
	h.sh.run(t, "helm -n rook-ceph get values rook-ceph -o yaml > operator-values.yaml", "helm upgrade"+release+" -f operator-values.yaml --set image.tag="+b.tag)
}

func (h withHelm) storage(t *testing.T, b castellanBuild) {
	t.Helper()
	h.upgradeOrInstall(t, b, ceph.DriversChart)
	h.upgradeOrInstall(t, b, ceph.ClusterChart)
}

func (h withHelm) upgradeOrInstall(t *testing.T, b castellanBuild, chart string) {
	t.Helper()
	h.sh.run(t, "helm upgrade --install -n rook-ceph "+chart+" "+b.chart(chart)+h.valuesFlags(t, b, chart))
}

// fromTemplates applies the output of `helm template`. The CephCluster is that of the earlier build's README.
type fromTemplates struct{ *selfUpgrade }

func (f fromTemplates) render(t *testing.T, b castellanBuild, chart, flags string) manifests {
	t.Helper()
	f.sh.run(t, "helm template --include-crds -n rook-ceph "+chart+" "+b.chart(chart)+f.valuesFlags(t, b, chart)+flags+" >rendered.yaml")
	text, err := os.ReadFile(filepath.Join(f.sh.dir, "rendered.yaml"))
	noError(t, err)
	return parseManifests(t, text)
}

func (f fromTemplates) apply(t *testing.T, objects manifests) {
	t.Helper()
	list, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(f.sh.dir, "list.json"), list, 0o600))
	f.sh.run(t, "kubectl apply --server-side -f list.json")
}

func (f fromTemplates) operator(t *testing.T, b castellanBuild) {
	t.Helper()
	f.lab.Apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: rook-ceph}}")
	f.apply(t, f.render(t, b, ceph.OperatorChart, ""))
	f.lab.MustKubectl(t, "wait", "crd", "--all", "--for=condition=Established")
}

func (f fromTemplates) storage(t *testing.T, b castellanBuild) {
	t.Helper()
	f.apply(t, f.render(t, b, ceph.DriversChart, ""))

	// This is the changelog's upgrade step for those who render the chart.
	step := ""
	if b == f.current {
		step = " --set rookDefaults=v1.20"
	}
	objects := f.render(t, b, ceph.ClusterChart, step)
	for i, o := range objects {
		if o.GetKind() == "CephCluster" {
			objects[i] = f.clusterOfReadme(t, o.Object["spec"].(map[string]any)["healthCheck"])
		}
	}
	f.apply(t, objects)
}

// clusterOfReadme returns the README's CephCluster, with the lab's image, disks and health checks.
func (f fromTemplates) clusterOfReadme(t *testing.T, healthCheck any) *unstructured.Unstructured {
	t.Helper()
	readme, err := os.ReadFile(filepath.Join(f.previous.dir, "README.md"))
	noError(t, err)
	block := regexp.MustCompile("(?s)```yaml\n(.*?kind: CephCluster.*?)```").FindSubmatch(readme)
	noError(t, unless(block != nil, "the earlier README has no CephCluster"))
	cluster, err := yaml.YAMLToJSON(block[1])
	noError(t, err)

	checks, err := json.Marshal(healthCheck)
	noError(t, err)
	forLab := fmt.Sprintf(`{"cephVersion":{"image":%q},"crashCollector":{"disable":true},"healthCheck":%s}`, build.ImageCeph, checks)
	for _, spec := range []string{forLab, f.clusterSpec(t)} {
		cluster, err = jsonpatch.MergePatch(cluster, []byte(`{"spec":`+spec+`}`))
		noError(t, err)
	}
	return parseManifests(t, cluster)[0]
}

// withFlux commits the charts and the earlier build's example to the repository of the real Flux.
type withFlux struct {
	*selfUpgrade
	flux *flux
}

func (w *withFlux) operator(t *testing.T, b castellanBuild) {
	t.Helper()
	f := w.flux
	for _, chart := range []string{ceph.OperatorChart, ceph.DriversChart, ceph.ClusterChart} {
		f.git.run(t, "rm -rf charts/"+chart, "mkdir -p charts", "cp -rL "+b.chart(chart)+" charts/",
			"sed -i 's/^version: .*/version: "+b.version+"/' charts/"+chart+"/Chart.yaml")
	}
	w.commitReleases(t, b)
}

// storage waits until Flux has applied each chart. The releases do not become Ready while an operation is in progress.
func (w *withFlux) storage(t *testing.T, b castellanBuild) {
	t.Helper()
	w.commitReleases(t, b)
	versions := strings.TrimSpace(strings.Repeat(b.version+" ", 3))
	w.untilPrints(t, versions, "-n", ceph.Namespace, "get", "helmreleases", "-o", "jsonpath={.items[*].status.history[0].chartVersion}")
}

// commitReleases commits the example with the lab's values. At its first call, it installs Flux.
func (w *withFlux) commitReleases(t *testing.T, b castellanBuild) {
	t.Helper()
	f := w.flux
	example, err := os.ReadFile(filepath.Join(w.previous.dir, "deploy", "flux", "storage.yaml"))
	noError(t, err)

	// The lab's values take the place of the example's, which select disks. They are inline, so that each change starts an upgrade.
	var documents []string
	for _, o := range parseManifests(t, example) {
		if o.GetKind() == "HelmRelease" {
			var values any
			for _, layer := range w.values(t, b, o.GetName()) {
				var more map[string]any
				noError(t, yaml.Unmarshal([]byte(layer), &more))
				values = mergeValues(values, more)
			}
			o.Object["spec"].(map[string]any)["values"] = values
		}
		document, err := yaml.Marshal(o.Object)
		noError(t, err)
		documents = append(documents, string(document))
	}
	f.writeFile(t, "storage/storage.yaml", strings.Join(documents, "---\n"))

	if f.images != nil {
		f.commit(t)
		return
	}
	f.images = map[string]string{}
	for _, controller := range []string{"source", "kustomize", "helm"} {
		f.images[controller+"-controller"] = f.loadOutsideImage(t, "FLUX_"+strings.ToUpper(controller)+"_IMAGE")
	}
	f.writeFile(t, "apps/app.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: app}}\n")
	f.git.run(t, "git init -q -b main", "echo /deploy >.gitignore", "git add -A", gitCommit)
	f.installFlux(t)
	f.commit(t)
}
