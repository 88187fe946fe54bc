package ceph

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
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
	base, err := files.ReadFile("files/values-" + chart + ".yaml")
	if err != nil {
		return err
	}
	layers := []string{string(base)}
	dir := filepath.Join(l.Deploy, "charts", chart)
	// Tests and users edit a lab's objects by hand.
	args := []string{"upgrade", "--install", chart, dir, "--kubeconfig", l.Kubeconfig, "--namespace", Namespace, "--create-namespace", "--force-conflicts"}
	switch chart {
	case DriversChart:
		args = append(args, "--values", filepath.Join(dir, "values-rook.yaml"))
	case ClusterChart:
		cluster, err := l.clusterValues()
		if err != nil {
			return err
		}
		layers = append(layers, string(cluster))
	}
	helm := exec.CommandContext(ctx, filepath.Join(l.Deploy, "..", "hack", "helm"), append(args, "--values", "-")...)
	helm.Stdin = strings.NewReader(strings.Join(append(layers, values...), "\n---\n"))
	helm.Env = append(os.Environ(), "HELM_VERSION=") // values with several documents need Helm 4
	if out, err := helm.CombinedOutput(); err != nil {
		return fmt.Errorf("installing the chart %s: %w\n%s", chart, err, out)
	}
	l.logf("chart %s is installed", chart)
	return nil
}

// clusterValues converts the lab's CephCluster and ceph.conf to values of ClusterChart.
func (l *Lab) clusterValues() ([]byte, error) {
	cluster, err1 := l.clusterManifest()
	settings, err2 := l.settings()
	objects, err3 := decode(fmt.Appendf(nil, "%s\n---\n%s", cluster, settings))
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	values := map[string]any{}
	for _, o := range objects {
		if o.GetKind() == "CephCluster" {
			values["cephClusterSpec"] = o.Object["spec"]
		} else if o.GetName() == "rook-config-override" {
			values["configOverride"], _, _ = unstructured.NestedString(o.Object, "data", "config")
		}
	}
	return yaml.Marshal(values)
}
