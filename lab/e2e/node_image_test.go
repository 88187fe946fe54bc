//go:build lab

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
)

// nodeImage has castellan-node and no C library. Its tag is latest, which Kubernetes pulls at every
// start by default, and the lab has no registry.
const (
	nodeImage       = "localhost/castellan-node:latest"
	nodeImageValues = "nodeImage: {repository: localhost/castellan-node, tag: latest}"
)

// loadNodeImage loads nodeImage into the running nodes.
func loadNodeImage(t *testing.T) {
	t.Helper()
	_, _, err := load.Image(t.Context(), nodeImage, "pause", image.Config{}, binaries(t)[1:2], build.Options{NoInstall: true})
	noError(t, err)
	t.Cleanup(func() { noError(t, build.Unload(context.WithoutCancel(t.Context()), nodeImage)) })
}

// checkNodeImage checks that only the operator and the toolbox need the operator's image.
func (c *cluster) checkNodeImage(t *testing.T) {
	images := c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "deployments,daemonsets,jobs", "-o",
		`jsonpath={range .items[*]}{.metadata.name}: {.spec.template.spec..image}{"\n"}{end}`)
	for line := range strings.Lines(images) {
		if strings.Contains(line, ceph.OperatorImage) && !strings.HasPrefix(line, "rook-ceph-operator:") && !strings.HasPrefix(line, "rook-ceph-tools:") {
			t.Errorf("needs the operator's image: %s", line)
		}
	}
	if !strings.Contains(images, nodeImage) {
		t.Errorf("no pod uses %s:\n%s", nodeImage, images)
	}
}
