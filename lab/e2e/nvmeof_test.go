//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// smallGateway takes the image. One reactor that waits for interrupts leaves the lab its two cores.
const smallGateway = `group: group-a, instances: 1, image: %s,
  nvmeofConfig: {spdk: {mem_size: "1024", tgt_cmd_extra_args: "--lcores 0@(0-1) --interrupt-mode"}}`

// TestNVMeOFDataPath sends checksummed I/O through a real gateway, at the address in its status, before and after its pod restarts.
func TestNVMeOFDataPath(t *testing.T) {
	const name, subsystem = "rook-ceph-nvmeof-gateway-a", "nqn.2016-06.io.spdk:test"
	requireImages(t, "NVMEOF_IMAGE")
	c := startOneNode(t, "nvmeof")
	c.up(t)
	noError(t, c.ceph.ApplyExamples(t.Context(), "pool-test.yaml"))
	c.newCephObject(t, "CephBlockPool", "nvmeof", "name: .nvmeof, replicated: {size: 1, requireSafeReplicaSize: false}").ready()
	gateway := c.newCephObject(t, "CephNVMeOFGateway", "gateway", fmt.Sprintf(smallGateway, c.loadOutsideImage(t, "NVMEOF_IMAGE")))
	gateway.ready()
	address := gateway.kubectl("get", "-o", "jsonpath={.status.gateways[0].address}")

	image := uniqueName("nvme")
	c.toolboxScript(t, "rbd create --size 64M replicapool/"+image)
	for _, command := range []string{
		"subsystem add --no-group-append",
		"namespace add --rbd-pool replicapool --rbd-image " + image,
		"listener add --host-name " + name + " --traddr 0.0.0.0 --trsvcid 4420",
		"host add --host-nqn *",
	} {
		cli := "-n " + ceph.Namespace + " exec deploy/" + name + " -c nvmeof-gateway -- python3 -m control.cli --server-address " + address
		c.lab.MustKubectl(t, strings.Fields(cli+" "+command+" --subsystem "+subsystem)...)
	}
	c.waitForField(t, ceph.Namespace, "cephnvmeofgateway/gateway", ".status.gateways[0].state", "AVAILABLE")

	initiator, err := os.ReadFile("testdata/nvme-initiator.py")
	noError(t, err)
	transfer := func(verb, seed string) {
		// The gateway refuses I/O until the mons have made its path active.
		var sum []byte
		testlab.Until(t, stepTimeout, "the initiator can "+verb, func(ctx context.Context) (err error) {
			sum, err = c.ceph.Tool(ctx, initiator, "python3", "-", address, subsystem, verb, seed)
			if err != nil && strings.Contains(err.Error(), "the data differs") {
				t.Fatal(err)
			}
			return err
		})
		c.toolboxScript(t, "rbd export --no-progress replicapool/"+image+" /tmp/"+image+"; head -c 8M /tmp/"+image+" | sha256sum; rm /tmp/"+image, strings.TrimSpace(string(sum)))
	}
	transfer("write", "first")
	transfer("read", "first")

	c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "app=rook-ceph-nvmeof")
	transfer("read", "first")
	transfer("write", "second")
	gateway.ready()
}
