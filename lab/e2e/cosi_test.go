//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// cosiCRDs returns a file with the CRDs of the upstream COSI module.
func (c *cluster) cosiCRDs(t *testing.T) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", "sigs.k8s.io/container-object-storage-interface/client@v0.2.2")
	cmd.Dir = t.TempDir()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var module struct{ Dir string }
	noError(t, json.Unmarshal(out, &module))
	// Upstream adds this mandatory annotation with kustomize.
	crds := c.lab.MustKubectl(t, "annotate", "--local", "-o", "yaml", "-f", filepath.Join(module.Dir, "config", "crd"), "api-approved.kubernetes.io=unapproved")
	file := filepath.Join(cmd.Dir, "crds.yaml")
	noError(t, os.WriteFile(file, []byte(crds), 0o600))
	return file
}

// testCOSIDriver checks what needs real Kubernetes: the sidecar's RBAC, the examples against the real CRDs, and
// a restart with a stale socket. The driver and its sidecar are stand-ins.
func testCOSIDriver(t *testing.T, c *cluster) {
	const deployment = "deploy/ceph-cosi-driver"
	install := func(path string) {
		c.lab.MustKubectl(t, "apply", "-f", path)
		t.Cleanup(func() { _, _ = c.lab.Kubectl(context.Background(), nil, "delete", "-f", path) }) // for a reused lab
	}
	prints := func(want string, args ...string) {
		t.Helper()
		testlab.Until(t, stepTimeout, fmt.Sprintf("kubectl %v prints %q", args, want), func(context.Context) error {
			if got := c.lab.MustKubectl(t, append(args, "-n", ceph.Namespace)...); got != want {
				return fmt.Errorf("it prints %q", got)
			}
			return nil
		})
	}
	spec := fmt.Sprintf("image: %q, objectProvisionerImage: %[1]q, deploymentStrategy: ", loadStandIn(t, "cosi-driver", "/ceph-cosi-driver"))
	driver := c.newCephObject(t, "CephCOSIDriver", "ceph-cosi-driver", spec+"Always")
	driver.expect("Ready", "COSICRDsMissing")
	install(c.cosiCRDs(t))
	driver.expect("Ready", "ServiceAccountNotFound")
	install(filepath.Join(repository, "deploy", "cosi.yaml"))
	driver.expect("Available", "Running")
	prints("authorized\n", "logs", deployment, "-c", "objectstorage-provisioner-sidecar")
	for _, example := range []string{"cosi-classes.yaml", "cosi-bucket.yaml"} {
		c.lab.MustKubectl(t, "apply", "--dry-run=server", "--validate=strict", "-f", filepath.Join(repository, "deploy", "examples", example))
	}

	c.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", deployment, "-c", "objectstorage-provisioner-sidecar", "--", "python3", "-c",
		"import socket; s = socket.socket(socket.AF_UNIX); s.connect('/var/lib/cosi/cosi.sock'); s.send(b'crash')")
	prints("1 true", "get", "pods", "-l", "app=ceph-cosi-driver", "-o", "jsonpath={.items[0].status.containerStatuses[0]['restartCount','ready']}")

	driver.delete()
	prints("", "get", deployment, "--ignore-not-found")
}
