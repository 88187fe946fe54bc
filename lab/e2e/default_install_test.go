//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestDefaultInstall installs the three charts with no other values than the image, a list of disks, monitoring and the
// lab's resources. Each node has a second blank disk.
// That disk must stay blank, the pools must have their PGs, an alert must fire, and block, file and S3 data must survive a drain of each
// node.
func TestDefaultInstall(t *testing.T) {
	c := startWith(t, "defaultinstall", testlab.Options{Nodes: 3, Disks: 2})
	c.ceph.OSDs = 3
	d := defaults{c, c.terminal(t)}
	d.installWithListedDisks(t)

	t.Run("only the listed disks are used", d.expectOnlyListedDisks)
	t.Run("every pool has its PGs", func(t *testing.T) { d.untilPGsPerOSD(t, defaultPGsPerOSD) })
	t.Run("an alert of the operator fires", d.provokeAlert)
	t.Run("data survives a drain of each node", d.drainEachNode)
}

func (d defaults) installWithListedDisks(t *testing.T) {
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	loadUpstreamLikeImage(t)
	d.writeValues(t)
	d.lab.Apply(t, serviceMonitorCRD)
	d.lab.MustKubectl(t, "wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com")

	var nodes []string
	for _, node := range d.lab.Status(t).Nodes {
		nodes = append(nodes, fmt.Sprintf("{name: %s, devices: [{name: %s}]}", node.Name, node.Disks[0].Name()))
	}
	values := strings.Replace(labClusterValues, "deviceFilter: ^loop", "nodes: ["+strings.Join(nodes, ", ")+"]", 1) + "monitoring: {enabled: true}\n"
	noError(t, os.WriteFile(d.shell.dir+"/cluster-values.yaml", []byte(values), 0o600))
	d.shell.run(t, guide.Install.Command(t, "kubectl create namespace"), guide.Install.Command(t, "kubectl label namespace"))

	begun := time.Now()
	d.shell.run(t,
		"helm install -n rook-ceph rook-ceph deploy/charts/rook-ceph --wait -f operator-values.yaml -f requests-rook-ceph.yaml",
		guide.Install.Command(t, "values-rook.yaml"),
		guide.Install.Command(t, "helm install -n rook-ceph rook-ceph-cluster", " -f ", " -f requests-rook-ceph-cluster.yaml -f "))
	pvc := d.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "ceph-block")
	d.shell.run(t, "kubectl -n "+pvc.Namespace+" wait pvc --all --for=jsonpath={.status.phase}=Bound --timeout=10m")
	measured(t, "default-install/until-bound-pvc", time.Since(begun))

	testlab.Until(t, stepTimeout, "the cluster is Ready", d.ready)
	d.awaitStorage(t)
}

func (d defaults) expectOnlyListedDisks(t *testing.T) {
	for _, node := range d.lab.Status(t).Nodes {
		listed, other := node.Disks[0], node.Disks[1]
		if listed.Content.Kind != disk.CephOSD || other.Content.Kind != disk.Blank {
			t.Errorf("%s: the listed disk is %s and the other is %s, want an OSD and a blank disk", node.Name, listed.Content, other.Content)
		}
	}
}

func (d defaults) provokeAlert(t *testing.T) {
	p := d.startPrometheus(t, alertValues, "rook-ceph-mgr", "rook-ceph-operator")
	p.await(t, `castellan_resources{kind="CephCluster",state="ready"} == 1 and on () ceph_health_status`)

	d.lab.Apply(t, strings.Replace(fmt.Sprintf(ordinaryPool, "invalid", ceph.Namespace), "spec: {", "spec: {failureDomain: shelf, ", 1))
	p.await(t, firing("CastellanResourceBlocked", `kind="CephBlockPool",name="invalid"`))
	d.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephblockpool", "invalid")
}

func (d defaults) drainEachNode(t *testing.T) {
	data := d.startWriting(t, "node1")
	for _, node := range []string{"node1", "node2", "node3"} {
		noError(t, d.drain(t, node, stepTimeout))
		d.shell.expect(t, "kubectl -n rook-ceph get pods -l 'app in (rook-ceph-osd,rook-ceph-mon)' --field-selector spec.nodeName="+node, 0, "No resources")
		data.expectService(t, "node1")

		d.lab.MustKubectl(t, "uncordon", node)
		d.untilSettled(t)
	}
	data.verify(t, "default-install/drains", "node2")
}

// untilSettled waits until every daemon is back, and the data has recovered.
func (d defaults) untilSettled(t *testing.T) {
	t.Helper()
	testlab.Until(t, stepTimeout, "Ceph has recovered, and the cluster is Ready", func(ctx context.Context) error {
		if err := d.healthyEnough(ctx); err != nil {
			return err
		}
		return d.ready(ctx)
	})
}
