//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// farNode runs the second cluster, and nothing of the first.
	farNode      = "node4"
	farRoundTrip = 300 * time.Millisecond
)

// TestDistantPeer uses a cluster on the far side of a slow link as an external cluster and as a mirroring peer.
// The operator must reach it at the first attempt.
// TUN devices add a round trip of 300 ms. It needs an empty lab.
func TestDistantPeer(t *testing.T) {
	c := start(t, "e2edistant", 4)
	if c.preexisting {
		t.Skip("the lab already has a cluster on all nodes")
	}
	d := &drill{cluster: c, secondary: &c.ceph}
	d.createDistantSites(t)
	far := &cluster{lab: c.lab, dyn: c.dyn, ceph: ceph.Lab{Kubeconfig: c.ceph.Kubeconfig, Site: d.primary.Site, Out: lineWriter{t}}}
	c.lab.Delay(t, farNode, farRoundTrip)
	d.checkRoundTrip(t)

	t.Run("external cluster", func(t *testing.T) {
		external := consumer{c}
		rbac, err := os.ReadFile(filepath.Join(c.ceph.Deploy, "common-second-cluster.yaml"))
		noError(t, err)
		external.apply(t, strings.ReplaceAll(string(rbac), "rook-ceph-secondary", consumerNamespace))
		external.apply(t, far.toolboxScript(t, "castellan external export --k8s-cluster-name near --namespace "+consumerNamespace+" --rbd-data-pool-name "+drPool))
		begun := time.Now()
		external.apply(t, `{"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster", "metadata": {"name": "far", "namespace": "`+consumerNamespace+`"},
			"spec": {"external": {"enable": true}}}`)
		c.untilReached(t, consumerNamespace, "cephcluster/far", `"phase":"Connected"`, `"health":"HEALTH_`)
		measured(t, "distant/import-to-connected", time.Since(begun))
	})

	t.Run("mirroring peer", func(t *testing.T) {
		token := c.lab.MustKubectl(t, "-n", ceph.SiteNamespace, "get", "secret", "pool-peer-token-"+drPool, "-o", "jsonpath={.data}")
		c.lab.Apply(t, "apiVersion: v1\nkind: Secret\nmetadata: {name: far, namespace: "+ceph.Namespace+"}\ndata: "+token)
		begun := time.Now()
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "cephblockpool", drPool, "--type=merge", "-p", `{"spec":{"mirroring":{"peers":{"secretNames":["far"]}}}}`)
		c.untilReached(t, ceph.Namespace, "cephblockpool/"+drPool, `"clusterID":"`+ceph.SiteNamespace+`"`)
		measured(t, "distant/token-to-peer-read", time.Since(begun))

		const image, checksum = drPool + "/volume", "rbd export --no-progress " + drPool + "/volume - | sha256sum"
		written := far.toolboxScript(t, "head -c 1M /dev/urandom | rbd import --no-progress - "+image+"; rbd mirror image enable "+image+" snapshot >&2; "+checksum)
		c.untilReached(t, ceph.Namespace, "cephblockpool/"+drPool, `"lastSyncedSnapshot"`, "1 images are mirrored")
		measured(t, "distant/token-to-first-copy", time.Since(begun))
		c.toolboxScript(t, checksum, written)
		d.waitForField(t, ceph.Namespace, "cephblockpool/"+drPool, `.status.conditions[?(@.type=="MirroringReady")].status`, "True")
		c.checkOpenFiles(t, "rbd-mirror")
	})
	d.checkRoundTrip(t)
}

// createDistantSites creates both clusters with a mirrored pool. Cordons keep the pods of each on its own nodes.
func (d *drill) createDistantSites(t *testing.T) {
	mirror := func(site *ceph.Lab) {
		namespace := site.ClusterNamespace()
		d.createPool(t, site)
		d.lab.MustKubectl(t, "-n", namespace, "patch", "cephblockpool", drPool, "--type=merge",
			"-p", `{"spec":{"mirroring":{"enabled":true,"mode":"image","snapshotSchedules":[{"interval":"1m"}]}}}`)
		d.lab.Apply(t, "{apiVersion: ceph.rook.io/v1, kind: CephRBDMirror, metadata: {name: mirror, namespace: "+namespace+"}, spec: {count: 1}}")
		noError(t, site.WaitReady(stepContext(t), "cephrbdmirrors.ceph.rook.io", "mirror"))
		d.awaitReason(t, site, "MirroringReady", "NoPeer")
	}
	d.lab.MustKubectl(t, "cordon", farNode)
	d.ceph.OSDs = 3
	d.ceph.Patch = `{"spec": {"placement": {"all": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
		{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": ["` + farNode + `"]}]}]}}}}}}`
	d.up(t)
	mirror(d.secondary)

	d.lab.MustKubectl(t, "cordon", "node1", "node2", "node3")
	d.lab.MustKubectl(t, "uncordon", farNode)
	var err error
	d.primary, err = d.ceph.AddSite(stepContext(t), func() (node, device string) { return farNode, d.lab.AddDisk(t, farNode, "10Gi").Name() })
	noError(t, err)
	mirror(d.primary)
	d.lab.MustKubectl(t, "uncordon", "node1", "node2", "node3")
}

// checkRoundTrip measures the distance from the operator's pod to the second cluster's mon and OSD.
func (d *drill) checkRoundTrip(t *testing.T) {
	t.Helper()
	operator, err := d.operatorProcess(t.Context())
	noError(t, err)
	get := func(kind, app, field string) netip.Addr {
		return netip.MustParseAddr(d.lab.MustKubectl(t, "-n", ceph.SiteNamespace, "get", kind, "-l", "app="+app, "-o", "jsonpath={.items[0]"+field+"}"))
	}
	for daemon, to := range map[string]netip.AddrPort{
		"mon": netip.AddrPortFrom(get("service", "rook-ceph-mon", ".spec.clusterIP"), 3300),
		"osd": netip.AddrPortFrom(get("pod", "rook-ceph-osd", ".status.podIP"), 6800),
	} {
		shortest := time.Hour
		for range 3 {
			took, err := network.RoundTrip(operator.pid, to)
			noError(t, err)
			shortest = min(shortest, took)
		}
		measured(t, "distant/round-trip-to-"+daemon, shortest.Round(time.Millisecond).String())
		if shortest < farRoundTrip || shortest > farRoundTrip*5/4 {
			t.Fatalf("a round trip to the %s takes %v, want %v", daemon, shortest, farRoundTrip)
		}
	}
}

// untilReached waits until an object's status has all words. It must not call anything unreachable meanwhile.
func (c *cluster) untilReached(t *testing.T, namespace, object string, words ...string) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprint(object, " has ", words), func(context.Context) error {
		status := c.lab.MustKubectl(t, "-n", namespace, "get", object, "-o", "jsonpath={.status}")
		if strings.Contains(status, "Unreachable") {
			t.Fatalf("%s did not reach the distant cluster: %s", object, status)
		}
		for _, word := range words {
			if !strings.Contains(status, word) {
				time.Sleep(time.Second)
				return errors.New(status)
			}
		}
		return nil
	})
}
