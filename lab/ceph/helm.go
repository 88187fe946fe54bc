package ceph

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
)

// The charts in deploy/charts, in installation order. Each release is named after its chart.
const (
	OperatorChart = "rook-ceph"
	DriversChart  = "ceph-csi-drivers"
	ClusterChart  = "rook-ceph-cluster"
)

// InstallChart installs or upgrades a chart with the lab's values, overlaid with further YAML
// values. It does not wait for pods.
func (l *Lab) InstallChart(ctx context.Context, chart string, values ...string) error {
	// Tests and users edit a lab's objects by hand.
	_, err := l.helm(ctx, chart, values, "upgrade", "--install", "--kubeconfig", l.Kubeconfig, "--create-namespace", "--force-conflicts")
	if err == nil {
		l.logf("chart %s is installed", chart)
	}
	return err
}

// RenderChart returns the output of `helm template` for the values of InstallChart.
func (l *Lab) RenderChart(ctx context.Context, chart string, values ...string) ([]byte, error) {
	return l.helm(ctx, chart, values, "template", "--include-crds")
}

// ChartValues returns the YAML documents that InstallChart passes before the caller's own.
func (l *Lab) ChartValues(chart string) ([]string, error) {
	base, err := files.ReadFile("files/values-" + chart + ".yaml")
	if err != nil {
		return nil, err
	}
	layers := []string{string(base)}

	switch chart {
	case OperatorChart:
		if build.OtherCSI() {
			layers = append(layers, CSIImageValues(build.ImageCSI))
		}
	case DriversChart:
		forRook, err := os.ReadFile(filepath.Join(l.Deploy, "charts", chart, "values-rook.yaml"))
		if err != nil {
			return nil, err
		}
		layers = slices.Insert(layers, 0, string(forRook))
		if build.OtherCSI() {
			layers = append(layers, "operatorConfig: "+onKernelNodes())
		}
	case ClusterChart:
		cluster, err := l.clusterValues()
		if err != nil {
			return nil, err
		}
		layers = append(layers, string(cluster))
	}
	return layers, nil
}

func (l *Lab) helm(ctx context.Context, chart string, values []string, args ...string) ([]byte, error) {
	layers, err := l.ChartValues(chart)
	if err != nil {
		return nil, err
	}
	return l.runHelm(ctx, filepath.Join(l.Deploy, "charts", chart), append(layers, values...), append(args, chart)...)
}

// PublicImage matches an image of a public registry. The group is its repository.
var PublicImage = regexp.MustCompile(`\b((?:docker\.io|gcr\.io|ghcr\.io|quay\.io|registry\.k8s\.io)/[a-z0-9/-]+):\w[\w.-]*`)

// DefaultImages returns the repositories of the public images that an operator's chart names by default, by image. The chart is
// a directory or a package, and may be Rook's.
func (l *Lab) DefaultImages(ctx context.Context, chart string) (map[string]string, error) {
	var values []string
	if filepath.Base(chart) == OperatorChart { // Castellan's chart has no default for its own image
		repository, tag, _ := strings.Cut(OperatorImage, ":")
		values = append(values, fmt.Sprintf("image: {repository: %s, tag: %s}", repository, tag))
	}

	manifests, err := l.runHelm(ctx, chart, values, "template", OperatorChart)
	images := map[string]string{}
	for _, match := range PublicImage.FindAllStringSubmatch(string(manifests), -1) {
		images[match[0]] = match[1]
	}
	return images, err
}

// runHelm passes a chart's path after args.
func (l *Lab) runHelm(ctx context.Context, chart string, values []string, args ...string) ([]byte, error) {
	args = append(args, chart, "--namespace", Namespace)
	var stderr strings.Builder
	helm := exec.CommandContext(ctx, filepath.Join(l.Deploy, "..", "hack", "helm"), append(args, "--values", "-")...)
	helm.Stdin, helm.Stderr = strings.NewReader(strings.Join(values, "\n---\n")), &stderr
	helm.Env = append(os.Environ(), "HELM_VERSION=") // values with several documents need Helm 4
	out, err := helm.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %s of the chart %s: %w\n%s", args[0], chart, err, stderr.String())
	}
	return out, nil
}

// clusterValues converts the lab's CephCluster and ceph.conf to values of ClusterChart.
func (l *Lab) clusterValues() ([]byte, error) {
	cluster, err1 := l.clusterManifest()
	conf, err2 := l.ConfigOverride()
	objects, err3 := decode(cluster)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	values := map[string]any{"configOverride": conf}
	for _, o := range objects {
		if o.GetKind() == "CephCluster" {
			values["cephClusterSpec"] = o.Object["spec"]
		}
	}
	return yaml.Marshal(values)
}

// ConfigOverride returns the lab's ceph.conf.
func (l *Lab) ConfigOverride() (string, error) {
	settings, err := l.settings()
	if err != nil {
		return "", err
	}
	objects, err := decode(settings)
	if err != nil {
		return "", err
	}
	conf, _, err := unstructured.NestedString(objects[len(objects)-1].Object, "data", "config")
	return conf, err
}
