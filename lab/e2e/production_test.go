//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// serviceMonitorCRD stands in for the Prometheus operator, which the example requires.
const serviceMonitorCRD = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  names: {kind: ServiceMonitor, plural: servicemonitors}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

// installProductionExample runs cluster-production.yaml up to a working volume,
// changing only the image, the devices and the CPU requests. It needs three nodes with blank disks.
func (c *cluster) installProductionExample(t *testing.T) {
	c.ceph.Out = lineWriter{t}
	c.lab.MustKubectl(t, "label", "nodes", "--all", "role=storage")
	c.lab.Apply(t, serviceMonitorCRD)

	// Metadata devices are left out: they need LVM, which lab nodes lack.
	type object = map[string]any
	var nodes []object
	for _, n := range c.lab.Status(t).Nodes {
		nodes = append(nodes, object{"name": n.Name, "deviceFilter": "^loop"})
	}
	small := object{"requests": object{"cpu": "100m"}}
	patch, err := json.Marshal(object{"spec": object{
		"cephVersion": object{"image": build.ImageCeph},
		"storage":     object{"nodes": nodes},
		"resources":   object{"mon": small, "mgr": small, "osd": small, "osd-nvme": small},
	}})
	noError(t, err)
	c.ceph.Cluster, c.ceph.Patch = []byte(readExample(t, "cluster-production.yaml")), string(patch)
	c.ceph.Dashboard = true
	c.up(t)

	c.untilLogin(t, "production", "https://"+dashboardService+":8443")
	testlab.Until(t, stepTimeout, "the mgr serves metrics", func(ctx context.Context) error {
		out, err := c.curl(ctx, nil, "http://rook-ceph-mgr:9283/metrics")
		if err == nil && !strings.Contains(string(out), "ceph_health_status") {
			err = fmt.Errorf("%d bytes without ceph_health_status", len(out))
		}
		return err
	})
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "servicemonitor/rook-ceph-mgr", "pdb/rook-ceph-mon-pdb", "deployment/rook-ceph-crashcollector-node1")
	mons := strings.Fields(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephconnection", "rook-ceph", "-o", "jsonpath={.spec.monitors[*]}"))
	if len(mons) != 3 || slices.ContainsFunc(mons, func(m string) bool { return !strings.HasSuffix(m, ":3300") }) {
		t.Errorf("CSI uses the mons %v, want three msgr2 endpoints", mons)
	}

	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.BlockStorage(stepContext(t)))
	noError(t, c.ceph.Verify(stepContext(t), binDir()))
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	c.searchSecrets(t)
}
