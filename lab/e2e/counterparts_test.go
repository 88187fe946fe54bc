//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// This file has what the tests with other projects' programs share. docs/development/counterparts.md describes their inputs.

// startOneNode creates the smallest cluster: one node with one mon, one mgr and one copy of the data.
func startOneNode(t *testing.T, name string) *cluster {
	t.Helper()
	c := start(t, name, 1)
	c.ceph.Config = []string{"osd_pool_default_size = 1", "mon_warn_on_pool_no_redundancy = false"}
	c.ceph.Patch = `{"spec":{"mon":{"count":1},"mgr":{"count":1}}}`
	return c
}

// oneCopy are the replacements that make an example's pools and gateways fit one node.
var oneCopy = []string{"size: 3", "{size: 1, requireSafeReplicaSize: false}", "instances: 2", "instances: 1"}

// smallStore creates the example's object store my-store and its StorageClass, with one copy of the data.
func (c *cluster) smallStore(t *testing.T) {
	t.Helper()
	c.lab.Apply(t, readExample(t, "object-store-minimal.yaml", oneCopy...))
	c.lab.Apply(t, readExample(t, "storageclass-bucket.yaml"))
	noError(t, c.ceph.WaitReady(stepContext(t), "cephobjectstores.ceph.rook.io", "my-store"))
}

// claimBucket applies the example's bucket claim, and returns its ConfigMap and Secret as exported shell variables.
func (c *cluster) claimBucket(t *testing.T) (variables string) {
	t.Helper()
	c.lab.Apply(t, readExample(t, "object-bucket-claim.yaml"))
	c.waitForField(t, "default", "obc/app-bucket", ".status.phase", "Bound")
	for _, kind := range []string{"secret", "configmap"} {
		variables += c.lab.MustKubectl(t, "-n", "default", "get", kind, "app-bucket", "-o", "go-template="+shellVariables)
	}
	return "set -a; " + variables + "set +a\n"
}

// loadOutsideImage gives all running nodes the image that a variable names, and returns its name there.
func (c *cluster) loadOutsideImage(t *testing.T, variable string) string {
	t.Helper()
	installPackages(t, "skopeo")
	name := "localhost/" + strings.ToLower(strings.ReplaceAll(variable, "_", "-")) + ":other"
	dir := t.TempDir()
	noError(t, image.Fetch(t.Context(), os.Getenv(variable), dir, name))
	layout, err := image.OpenLayout(dir)
	noError(t, err)
	digest, err := layout.Digest(name)
	noError(t, err)

	paths, err := build.Lookup("containerd")
	noError(t, err)
	nodes, err := load.RunningNodes(t.Context())
	noError(t, err)
	noError(t, load.Into(t.Context(), paths.Containerd, layout, slices.DeleteFunc(nodes, func(n load.Node) bool { return n.Lab != c.lab.Name })))

	t.Logf("RAN WITH %s %.19s", path.Base(os.Getenv(variable)), digest)
	return name
}

// applyOutsideManifest applies the file that a variable names. images replace its public images, by the last element of their repository.
func (c *cluster) applyOutsideManifest(t *testing.T, variable string, images map[string]string, flags ...string) {
	t.Helper()
	manifest, err := os.ReadFile(os.Getenv(variable))
	noError(t, err)
	local := ceph.PublicImage.ReplaceAllStringFunc(string(manifest), func(public string) string {
		repository, _, _ := strings.Cut(public, ":")
		if name, ok := images[path.Base(repository)]; ok {
			return name
		}
		return public
	})

	r, err := c.lab.Kubectl(t.Context(), strings.NewReader(local), append(flags, "apply", "--server-side", "-f", "-")...)
	noError(t, unless(err == nil && r.Code == 0, "applying %s: %v %s", variable, err, r.Stderr))
}

// untilPrints waits until the output of kubectl is a certain text.
func (c *cluster) untilPrints(t *testing.T, want string, args ...string) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("kubectl %v prints %q", args, want), func(ctx context.Context) error {
		r, err := c.lab.Kubectl(ctx, nil, args...)
		return unless(err == nil && r.Code == 0 && r.Stdout == want, "it prints %q %s %v", r.Stdout, r.Stderr, err)
	})
}
