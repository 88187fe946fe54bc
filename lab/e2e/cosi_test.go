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

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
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
		c.untilPrints(t, want, append(args, "-n", ceph.Namespace)...)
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

// TestCOSI follows the COSI guide with the real controller, sidecar and driver.
func TestCOSI(t *testing.T) {
	requireImages(t, "COSI_MANIFEST", "COSI_CONTROLLER_IMAGE", "COSI_SIDECAR_IMAGE", "COSI_DRIVER_IMAGE")
	c := startOneNode(t, "cosi")
	c.up(t)
	c.smallStore(t)
	c.applyOutsideManifest(t, "COSI_MANIFEST", map[string]string{"objectstorage-controller": c.loadOutsideImage(t, "COSI_CONTROLLER_IMAGE")})

	images := fmt.Sprintf("spec:\n  image: %s\n  objectProvisionerImage: %s\n", c.loadOutsideImage(t, "COSI_DRIVER_IMAGE"), c.loadOutsideImage(t, "COSI_SIDECAR_IMAGE"))
	c.lab.MustKubectl(t, "apply", "-f", inRepository(t, "deploy/cosi.yaml"))
	c.lab.Apply(t, readExample(t, "cosi.yaml", "spec:\n", images))
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Available", "--timeout=3m", "cephcosidriver/ceph-cosi-driver")

	for _, policy := range []string{"Retain", "Delete"} {
		t.Run(policy, func(t *testing.T) { testCOSIBucket(t, c, policy) })
	}
}

func testCOSIBucket(t *testing.T, c *cluster, policy string) {
	name := uniqueName("photos")
	c.lab.Apply(t, readExample(t, "cosi-classes.yaml", "deletionPolicy: Retain", "deletionPolicy: "+policy))
	c.lab.Apply(t, readExample(t, "cosi-bucket.yaml", "photos", name))
	c.untilPrints(t, "true", "-n", "default", "get", "bucketaccess/"+name, "-o", "jsonpath={.status.accessGranted}")

	secret, err := c.lab.Kube().CoreV1().Secrets("default").Get(t.Context(), name+"-credentials", metav1.GetOptions{})
	noError(t, err)
	var info struct {
		Spec struct {
			BucketName string
			SecretS3   struct{ Endpoint, AccessKeyID, AccessSecretKey string }
		}
	}
	noError(t, json.Unmarshal(secret.Data["BucketInfo"], &info))
	bucket, login := info.Spec.BucketName, info.Spec.SecretS3

	s3 := fmt.Sprintf(`cd /tmp; s3() { curl -sS --max-time 60 --aws-sigv4 aws:amz:default:s3 -u %s:%s %s/%s/data "$@"; }; `,
		login.AccessKeyID, login.AccessSecretKey, login.Endpoint, bucket)
	c.toolboxScript(t, s3+"head -c 5M /dev/urandom >data; s3 -f -T data; s3 -f | cmp - data")

	// The driver deletes only an empty bucket.
	if policy == "Delete" {
		c.toolboxScript(t, s3+"s3 -f -X DELETE")
	}

	c.lab.MustKubectl(t, "-n", "default", "delete", "bucketaccess/"+name, "--timeout=2m")
	c.awaitOutput(t, s3+"s3", "InvalidAccessKeyId")
	c.lab.MustKubectl(t, "-n", "default", "delete", "bucketclaim/"+name, "--timeout=2m")
	c.untilPrints(t, "", "get", "buckets.objectstorage.k8s.io/"+bucket, "--ignore-not-found", "-o", "name")

	stats := "radosgw-admin --rgw-realm=my-store --rgw-zonegroup=my-store --rgw-zone=my-store bucket stats --bucket " + bucket + " 2>&1 || true"
	c.awaitOutput(t, stats, map[string]string{"Retain": `"num_objects": 1`, "Delete": `\(2002\)|No such|not.*exist`}[policy])
}
