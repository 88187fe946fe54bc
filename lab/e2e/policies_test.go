//go:build lab

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const policyValues = `cephClusterSpec: {monitoring: {metricsDisabled: false}}
networkPolicy:
  enabled: true
  nodeCIDRs: [` + network.ControlIP + `/24]
  clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: peer}}}]`

// prober has the labels of the operator, which must get it nowhere.
const prober = `apiVersion: v1
kind: Namespace
metadata: {name: %[1]s}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: prober, namespace: %[1]s}
---
apiVersion: v1
kind: Pod
metadata: {name: prober, namespace: %[1]s, labels: {app: rook-ceph-operator}}
spec:
  serviceAccountName: prober
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: ` + build.ImageCeph + `, command: [sleep, infinity]}]
`

// TestNetworkPolicies installs the charts with policies enforced from the start, uses block, file and
// object storage, and checks who can connect to what.
// kube-router enforces the policies. It needs an empty lab.
func TestNetworkPolicies(t *testing.T) {
	c := start(t, "policies", 3)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	gatewayImage := loadStandIn(t, "nvmeof-gateway", "/gateway")
	c.lab.EnforcePolicies(t)
	c.installCharts(t, "", "", policyValues)
	for _, namespace := range []string{"tenant", "monitoring", "peer"} {
		c.lab.Apply(t, fmt.Sprintf(prober, namespace))
	}
	noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "ceph-blockpool"))
	c.newCephObject(t, "CephBlockPool", "nvmeof", "name: .nvmeof, replicated: {size: 2}, parameters: {pg_num: '1', pg_autoscale_mode: 'off'}")
	gatewaySpec := "group: g, instances: 1, image: '" + gatewayImage + "'"
	gateway := c.newCephObject(t, "CephNVMeOFGateway", "gw", gatewaySpec)

	block := c.createPVC(t, "pvc-rbd.yaml")
	noError(t, c.ceph.WaitReady(stepContext(t), "cephfilesystems.ceph.rook.io", "ceph-filesystem"))
	for _, pvc := range []ceph.PVC{block, c.createPVCIn(t, block.Namespace, "pvc-cephfs.yaml")} {
		c.runOnVolume(t, pvc, "node1", "dd", "if=/dev/urandom", "of=first", "count=1", "conv=fsync")
		c.runOnVolume(t, pvc, "node2", "test", "-s", "first")
	}
	c.lab.Apply(t, fmt.Sprintf(bucketWriter, "tenant"))
	c.waitForField(t, "tenant", "pod/bucket", ".status.containerStatuses[0].ready", "true")
	c.lab.MustKubectl(t, "-n", "tenant", "exec", "bucket", "--", "touch", "/tmp/stop")
	c.waitForField(t, "tenant", "pod/bucket", ".status.phase", "Succeeded")
	gateway.ready()
	testlab.Until(t, stepTimeout, "the cluster is Ready", c.ready)

	addresses := func(kind, selector, field string) []string {
		found := strings.Fields(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", kind, "-l", selector, "-o", "jsonpath={.items[*]"+field+"}"))
		if len(found) == 0 {
			t.Fatalf("no %s has %s", kind, selector)
		}
		return found
	}
	pods := func(app string) []string { return addresses("pods", "app=rook-ceph-"+app, ".status.podIP") }
	services := func(app string) []string { return addresses("services", "app=rook-ceph-"+app, ".spec.clusterIP") }
	const own = ceph.Namespace
	for _, target := range []struct {
		name      string
		addresses []string
		port      int
		admitted  string
	}{
		{"mons", append(pods("mon"), services("mon")...), 3300, own + " peer"},
		{"OSDs", pods("osd"), 6800, own + " peer"},
		{"MDSs", pods("mds"), 6800, own + " peer"},
		{"metrics", addresses("pods", "app=rook-ceph-mgr,mgr_role=active", ".status.podIP"), 9283, own + " peer monitoring"},
		{"S3", services("rgw"), 80, own + " peer monitoring tenant"},
		{"NVMe-oF management", append(pods("nvmeof"), services("nvmeof")...), 5500, own},
		{"NVMe-oF I/O", services("nvmeof"), 4420, own + " peer monitoring tenant"},
		{"NVMe-oF metrics", pods("nvmeof"), 10008, own + " peer monitoring tenant"},
	} {
		script := fmt.Sprintf(`for a in "$@"; do timeout 3 bash -c ": </dev/tcp/$a/%d" 2>/dev/null && echo open || echo closed; done`, target.port)
		for _, from := range []string{own, "peer", "monitoring", "tenant"} {
			pod, want := "prober", "closed\n"
			if from == own {
				pod = "deploy/rook-ceph-tools"
			}
			if strings.Contains(target.admitted, from) {
				want = "open\n"
			}
			what := fmt.Sprintf("%s from %s: %s", target.name, from, strings.TrimSpace(want))
			testlab.Until(t, stepTimeout/5, what, func(ctx context.Context) error {
				r, err := c.lab.PodExec(ctx, from, pod, "", append([]string{"sh", "-c", script, "sh"}, target.addresses...)...)
				if err == nil && r.Stdout != strings.Repeat(want, len(target.addresses)) {
					err = fmt.Errorf("%v are %q %s", target.addresses, r.Stdout, r.Stderr)
				}
				return err
			})
		}
	}

	address := gateway.kubectl("get", "-o", "jsonpath={.status.gateways[0].address}")
	c.toolboxScript(t, "timeout 30 bash -c 'cat </dev/tcp/"+address+"/5500'", "rook-ceph-nvmeof-gw-a")
	gateway.apply(gatewaySpec + ", externalServiceType: NodePort")
	gateway.ready()
}

// loadStandIn loads an image that runs testdata/<name>.py from path, and returns the image's name.
func loadStandIn(t *testing.T, name, path string) string {
	t.Helper()
	source, err := filepath.Abs(filepath.Join("testdata", name+".py"))
	noError(t, err)
	name = "localhost/" + name + ":lab"
	_, _, err = load.Image(t.Context(), name, "ceph", image.Config{Entrypoint: []string{"python3", path}},
		[]image.Add{{Source: source, Destination: path}}, build.Options{NoInstall: true})
	noError(t, err)
	return name
}
