//go:build lab

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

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

// TestNVMeOFGateways covers CephNVMeOFGateway with real Ceph and a stand-in for the gateway.
func TestNVMeOFGateways(t *testing.T) {
	c := start(t, "e2envmeof", 3)
	c.up(t)
	const a, b, show = "rook-ceph-nvmeof-gw-a", "rook-ceph-nvmeof-gw-b", "ceph nvme-gw show .nvmeof g;"
	spec := "group: g, image: '" + loadStandIn(t, "nvmeof-gateway", "/gateway") + "', "
	gw := c.newCephObject(t, "CephNVMeOFGateway", "gw", spec+"instances: 2")
	gw.expect("Ready", "PoolNotFound")
	pool := c.newCephObject(t, "CephBlockPool", "nvmeof", "name: .nvmeof, replicated: {size: 2}, parameters: {pg_num: '1', pg_autoscale_mode: 'off'}")
	pool.ready()
	begun := time.Now()
	gw.ready()
	measured(t, "nvmeof/from-pool-to-ready", time.Since(begun))
	address := gw.kubectl("get", "-o", "jsonpath={.status.gateways[1].address}")
	answers := func(port int) {
		t.Helper()
		c.toolboxScript(t, fmt.Sprintf("for i in $(seq 30); do timeout 3 bash -c 'cat </dev/tcp/%s/%d' && break; sleep 1; done", address, port), b)
	}
	answers(5500)

	gw.apply(spec + `instances: 2, nvmeofConfig: {spdk: {x: "1\n[ceph]"}}`)
	gw.expect("Ready", "InvalidSpec", "spec.nvmeofConfig")
	answers(5500)

	spec += "ports: {gatewayPort: 5600}, externalServiceType: NodePort, "
	gw.apply(spec + "instances: 2")
	testlab.Until(t, stepTimeout, "both gateways have the new port", func(ctx context.Context) error {
		deployments, err := c.deployments(ctx)
		if err != nil {
			return err
		}
		ready, updated := 0, 0
		for _, name := range []string{a, b} {
			if d := deployments[name]; d.Status.ReadyReplicas == 1 {
				ready++
				if d.Status.ObservedGeneration == d.Generation && d.Status.UpdatedReplicas == 1 && strings.Contains(d.Spec.Template.String(), "ContainerPort:5600") {
					updated++
				}
			}
		}
		if ready == 0 {
			t.Fatal("both gateways are down")
		}
		if updated < 2 {
			return fmt.Errorf("%d are updated", updated)
		}
		return nil
	})
	gw.ready()
	answers(5600)

	gw.apply(spec + "instances: 1")
	gw.ready()
	c.toolboxScript(t, show, "DELETING")
	pool.kubectl("delete", "--wait=false")
	pool.expect("DeletionIsBlocked", "CephNVMeOFGateway")
	gw.delete()
	left := c.toolboxScript(t, show+"ceph auth ls | grep ^client", `"num gws": 0`) +
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "deploy,svc,cm,secret", "-o", "name")
	if strings.Contains(left, "nvmeof-gw") {
		t.Errorf("something is left:\n%s", left)
	}
}
