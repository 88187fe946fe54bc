package pools

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// label gives the cluster a node for each host, with these values of a label.
func (c *zonedCluster) label(key string, values ...string) {
	var nodes []kit.Object
	for i, value := range values {
		name := fmt.Sprint("n", i)
		nodes = append(nodes, &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name, key: value}})
	}

	store, err := kittest.NewStore(scheme.Scheme, nodes...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes = store.Client()
}

// mainProblem returns the wait or, for a pool that can serve I/O, the problem of the condition RedundancyReduced.
func mainProblem(plan kit.Plan) cephv1.Problem {
	if plan.Wait != nil {
		return plan.Wait.Problem
	}
	return plan.Conditions[1].Problems[0]
}

// The nodes get their labels after their OSDs. The user follows the first step, until nothing is reported.
func TestHostsOutsideTheFailureDomainsAreMoved(t *testing.T) {
	for _, c := range []struct {
		domain, label string
		poolExists    bool
	}{
		{domain: "zone", label: corev1.LabelTopologyZone, poolExists: true},
		{domain: "zone", label: corev1.LabelTopologyZone},
		{domain: "rack", label: "topology.rook.io/rack"},
	} {
		cluster := newZonedCluster(t, "", "", "")
		if c.poolExists {
			cluster.settle()
		}
		cluster.label(c.label, "a", "b", "c")
		cluster.desired.Spec.FailureDomain = c.domain
		cluster.desired.Spec.EnableCrushUpdates = new(true)

		for i, want := range []string{"a", "b", "c"} {
			plan, _ := cluster.settle()
			problem := mainProblem(plan)

			host := fmt.Sprint("n", i)
			command := fmt.Sprintf("kubectl castellan -n ns ceph osd crush move %s root=default %s=%s", host, c.domain, want)
			if !strings.Contains(problem.Message, "in no "+c.domain+" of the map: "+host) || problem.Remedy[0].Command != command {
				t.Fatalf("%+v: the problem is %q, want it to name %s, with the command %q", c, problem, host, command)
			}
			move := ceph.Cmd("osd crush move", "name", host, "args", strings.Fields(command)[9:])
			if _, err := cluster.fake.Mon(t.Context(), move); err != nil {
				t.Fatal(err)
			}
		}

		if plan, domain := cluster.settle(); domain != c.domain || plan.Wait != nil || plan.Conditions[1].Status != "" {
			t.Errorf("%+v: the failure domain is %q, and the plan %s; want the pool moved, and no problem", c, domain, plan)
		}
	}
}

func TestNoMoveIsAdvisedThatWouldNotHelp(t *testing.T) {
	for want, zones := range map[string][]string{"they have 0": {"", "", ""}, "they have 2": {"a", "a", "b"}} {
		cluster := newZonedCluster(t, "", "", "")
		cluster.label(corev1.LabelTopologyZone, zones...)
		cluster.desired.Spec.FailureDomain = "zone"

		plan, _ := cluster.settle()
		remedy := plan.Wait.Hint()
		if !strings.HasPrefix(plan.Wait.Message, "spec.failureDomain: ") || !strings.Contains(remedy, corev1.LabelTopologyZone+"; "+want) || strings.Contains(remedy, "move") {
			t.Errorf("zones %q: wait = %s, want it to blame failureDomain, and to ask for labels", zones, plan.Wait)
		}
	}
}

// The OSDs of a new cluster appear one by one.
func TestMissingOSDsOfANewClusterAreNoProblem(t *testing.T) {
	cluster := newZonedCluster(t, "")
	cluster.installing = true
	if plan, _ := cluster.settle(); plan.Wait.Severity != cephv1.Waiting {
		t.Errorf("with one host, the wait is %+v, want work in progress", plan.Wait)
	}

	cluster.addHosts("")
	if plan, _ := cluster.settle(); plan.Wait != nil || plan.Conditions[1].Status != "" {
		t.Errorf("with two hosts, the plan is %s, want no wait and no warning", plan)
	}

	cluster.installing = false
	if plan, _ := cluster.settle(); plan.Conditions[1].Status == "" {
		t.Errorf("after the installation, the plan is %s, want a warning", plan)
	}
}

func TestUnknownNameGetsTheKnownOnes(t *testing.T) {
	for want, spec := range map[string]cephv1.PoolSpec{
		"name a root that exists: default": {CrushRoot: "standard"},
		"name a class that exists: ssd":    {DeviceClass: "nvme"},
	} {
		cluster := newZonedCluster(t, "", "", "")
		cluster.desired.Spec.CrushRoot = spec.CrushRoot
		cluster.desired.Spec.DeviceClass = spec.DeviceClass
		if plan, _ := cluster.settle(); !strings.HasSuffix(plan.Wait.Hint(), want) {
			t.Errorf("wait = %s, want its remedy to end with %q", plan.Wait, want)
		}
	}
}
