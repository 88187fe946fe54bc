//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// outsideZones runs the operator, the CSI controllers and the clients, so that they can watch every loss.
const outsideZones = "node1"

type zoneLoss struct {
	defaults
	cloud *testlab.Cloud
}

// TestZoneLoss installs zones-pvcs.yaml, and compares the line "Single fault" of the status with a power cut of each zone. It needs a lab of its own.
func TestZoneLoss(t *testing.T) {
	c := startWith(t, "zoneloss", testlab.Options{Nodes: 5})
	c.ceph.OSDs = 3
	zones := map[string][]string{"a": {"node2", "node3"}, "b": {"node4"}, "c": {"node5"}}
	z := zoneLoss{defaults{c, c.terminal(t)}, c.lab.NewCloud(t, "fast", zones)}
	z.install(t)
	z.expectSpread(t)

	data := z.startWriting(t, outsideZones)
	for _, zone := range slices.Sorted(maps.Keys(zones)) {
		z.untilAnswer(t, "degraded")
		z.powerOff(t, zone)
		data.expectService(t, outsideZones)
		z.powerOn(t, zone)
	}

	z.crowdMons(t)
	z.untilAnswer(t, "I/O stops: if zone a fails, Ceph keeps 1 of 3 mons")
	z.powerOff(t, "a")
	z.shell.expect(t, "kubectl -n rook-ceph exec deploy/rook-ceph-tools -- timeout 30 rados -p ceph-blockpool put probe /etc/hostname", 124, "")
	z.powerOn(t, "a")

	data.expectService(t, outsideZones)
	data.verify(t, "zone-loss", outsideZones)
}

func (z zoneLoss) install(t *testing.T) {
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	z.writeValues(t)
	noError(t, os.WriteFile(z.shell.dir+"/lab.yaml", []byte(realCephValues()), 0o600))

	z.shell.run(t, "kubectl cordon -l topology.kubernetes.io/zone")
	noError(t, z.ceph.InstallChart(stepContext(t), ceph.OperatorChart))
	z.shell.run(t,
		"helm install -n rook-ceph ceph-csi-drivers deploy/charts/ceph-csi-drivers -f deploy/charts/ceph-csi-drivers/values-rook.yaml "+
			"--set operatorConfig.driverSpecDefaults.controllerPlugin.replicas=1",
		"kubectl -n rook-ceph wait driver --all --for=condition=Ready --timeout=5m",
		"kubectl taint node "+outsideZones+" outside:NoSchedule",
		"kubectl uncordon -l topology.kubernetes.io/zone",
		"helm install -n rook-ceph rook-ceph-cluster deploy/charts/rook-ceph-cluster "+
			"-f requests-rook-ceph-cluster.yaml -f deploy/examples/values/zones-pvcs.yaml -f lab.yaml --set toolbox.tolerations[0].key=outside,toolbox.tolerations[0].operator=Exists",
		`kubectl -n rook-ceph patch deploy/rook-ceph-tools -p '{"spec":{"template":{"spec":{"nodeName":"`+outsideZones+`"}}}}'`)
	z.untilRecovered(t)
	z.awaitStorage(t)
}

// untilRecovered also provides the volumes that the cluster asks for.
func (z zoneLoss) untilRecovered(t *testing.T) {
	t.Helper()
	testlab.Until(t, 2*stepTimeout, "the cluster is Ready and healthy", func(ctx context.Context) error {
		z.cloud.Sync(t)
		if err := z.ready(ctx); err != nil {
			return err
		}
		return z.healthyEnough(ctx)
	})
}

// expectSpread checks what the values leave to the defaults.
func (z zoneLoss) expectSpread(t *testing.T) {
	for app, want := range map[string]int{"rook-ceph-mon": 3, "rook-ceph-osd": 3, "rook-ceph-mds": 2, "rook-ceph-rgw": 2} {
		if zones := sets.New(z.zonesOf(t, "app="+app)...); zones.Len() != want {
			t.Errorf("the pods of %s are in the zones %v, want %d", app, sets.List(zones), want)
		}
	}

	var pools []struct {
		Name string `json:"pool_name"`
		Rule int    `json:"crush_rule"`
	}
	var rules []struct {
		ID    int `json:"rule_id"`
		Steps []struct{ Type string }
	}
	noError(t, errors.Join(z.cephJSON(t.Context(), &pools, "osd", "pool", "ls", "detail"), z.cephJSON(t.Context(), &rules, "osd", "crush", "rule", "dump")))
	domains := map[int]string{}
	for _, rule := range rules {
		domains[rule.ID] = rule.Steps[1].Type
	}
	for _, pool := range pools {
		if domains[pool.Rule] != "zone" {
			t.Errorf("pool %s is spread by %q, want zone", pool.Name, domains[pool.Rule])
		}
	}
}

func (z zoneLoss) zonesOf(t *testing.T, selector string) (zones []string) {
	for node := range strings.FieldsSeq(z.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", selector, "-o", "jsonpath={..spec.nodeName}")) {
		zones = append(zones, z.cloud.ZoneOf(node))
	}
	return zones
}

func (z zoneLoss) untilAnswer(t *testing.T, answer string) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the status answers "+answer, func(ctx context.Context) error {
		_, err := diagnosis{z.cluster}.try(ctx, "", "status", 0, "Single fault +"+answer)
		return err
	})
}

func (z zoneLoss) powerOff(t *testing.T, zone string) {
	t.Logf("zone %s loses power", zone)
	for _, node := range z.cloud.Zones[zone] {
		z.lab.Node(t, node, control.Stop)
	}
}

func (z zoneLoss) powerOn(t *testing.T, zone string) {
	begun := time.Now()
	for _, node := range z.cloud.Zones[zone] {
		z.lab.Node(t, node, control.Start)
	}
	z.cloud.Attach(t, zone)
	z.untilRecovered(t)
	measured(t, "zone-loss/"+zone+"/recovery", time.Since(begun))
}

// crowdMons moves the mon of zone c while only zone a has a free node. The volume of that mon is destroyed.
func (z zoneLoss) crowdMons(t *testing.T) {
	node := z.cloud.Zones["c"][0]
	mon := z.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-mon", "--field-selector", "spec.nodeName="+node,
		"-o", "jsonpath={.items[0].metadata.labels.mon}")
	z.shell.start(t, "kubectl castellan -n rook-ceph mons move "+mon)

	testlab.Until(t, 2*stepTimeout, "two mons are in zone a", func(ctx context.Context) error {
		z.cloud.Sync(t)
		in, _, err := z.quorum(ctx)
		zones := fmt.Sprint(slices.Sorted(slices.Values(z.zonesOf(t, "app=rook-ceph-mon"))))
		return errors.Join(err, unless(zones == "[a a b]" && len(in) == 3, "the mons are in %s, and the quorum is %v", zones, in))
	})
	z.untilRecovered(t)
}
