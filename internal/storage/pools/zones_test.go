package pools

import (
	"fmt"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// zonedCluster plans one pool in a cluster that has a host for each zone that was added.
type zonedCluster struct {
	t          *testing.T
	fake       *cephtest.Cluster
	hosts      int
	desired    Desired
	installing bool
	// nodes is nil if the test has none.
	nodes client.Reader
}

func newZonedCluster(t *testing.T, zones ...string) *zonedCluster {
	c := &zonedCluster{t: t, fake: cephtest.Healthy(t, 0, 0), desired: Desired{Name: "vms", Field: "spec"}}
	c.desired.Spec.Replicated.Size = 3
	c.addHosts(zones...)
	return c
}

// addHosts adds a host to each zone. "" stands for a host outside the zones.
func (c *zonedCluster) addHosts(zones ...string) {
	for _, zone := range zones {
		osd := cephtest.OSDSpec{Host: fmt.Sprint("n", c.hosts)}
		if zone != "" {
			osd.Location = map[string]string{"zone": zone}
		}
		c.fake.AddOSD(osd)
		c.hosts++
	}
	c.fake.Settle()
}

// settle returns the last plan, and the failure domain of the pool, which is "" if the pool does not exist.
func (c *zonedCluster) settle() (last kit.Plan, domain string) {
	c.t.Helper()
	for range 5 {
		state, err := Observe(c.t.Context(), c.fake, &cephv1.CephCluster{Namespace: "ns"}, c.desired)
		if err != nil {
			c.t.Fatal(err)
		}
		state.Installing = c.installing
		if c.nodes != nil {
			if err := state.AddNodes(c.t.Context(), c.nodes, &cephv1.CephCluster{}, "", c.desired); err != nil {
				c.t.Fatal(err)
			}
		}
		if have, exists := state.Pool(c.desired.Name); exists {
			_, domain = state.Placement(have)
		}

		last = state.Plan(c.desired)
		if err := carryOut(c.t.Context(), c.fake, kit.Each(last.Do)); err != nil {
			c.t.Fatal(err)
		}
	}
	return last, domain
}

func TestNewPoolSpreadsOverZonesIfItCan(t *testing.T) {
	for _, c := range []struct {
		zones       []string
		size        uint
		named, want string
	}{
		{zones: []string{"a", "a", "b", "c"}, size: 3, want: "zone"},
		{zones: []string{"a", "a", "b", "c"}, size: 3, named: "host", want: "host"},
		{zones: []string{"a", "a", "b", "c"}, size: 4, want: "host"},
		{zones: []string{"a", "a", "b"}, size: 2, want: "host"},
		{zones: []string{"a", "b", "c", ""}, size: 3, want: "host"},
	} {
		cluster := newZonedCluster(t, c.zones...)
		cluster.desired.Spec.Replicated.Size = c.size
		cluster.desired.Spec.FailureDomain = c.named
		if _, got := cluster.settle(); got != c.want {
			t.Errorf("%+v: the failure domain is %q", c, got)
		}
	}
}

func TestHybridPoolStaysWithHosts(t *testing.T) {
	cluster := newZonedCluster(t, "a", "b", "c")
	for _, host := range []string{"hdd1", "hdd2", "hdd3"} {
		cluster.fake.AddOSD(cephtest.OSDSpec{Host: host, Class: "hdd", Location: map[string]string{"zone": "a"}})
	}
	cluster.desired.Spec.Replicated.HybridStorage = &cephv1.HybridStorageSpec{PrimaryDeviceClass: "ssd", SecondaryDeviceClass: "hdd"}
	if _, got := cluster.settle(); got != "host" {
		t.Errorf("the failure domain is %q, want host, because the HDDs are in one zone", got)
	}
}

func TestOmittedFailureDomainMovesNoData(t *testing.T) {
	for want, c := range map[string]struct{ zones, added []string }{
		"host": {[]string{"a", "a", "b"}, []string{"c"}},
		"zone": {[]string{"a", "b", "c"}, []string{""}},
	} {
		cluster := newZonedCluster(t, c.zones...)
		cluster.desired.Spec.EnableCrushUpdates = new(true)
		cluster.settle()

		cluster.addHosts(c.added...)
		plan, got := cluster.settle()
		if pending := plan.Conditions[0]; got != want || pending.Status != "" {
			t.Errorf("%+v: the failure domain is %q, want %q and nothing pending: %+v", c, got, want, pending)
		}
	}
}

func TestFirstPoolsWaitForTheLastZone(t *testing.T) {
	cluster := newZonedCluster(t, "a", "a", "b")
	cluster.installing = true
	if plan, domain := cluster.settle(); plan.Wait == nil || domain != "" {
		t.Fatalf("with two zones, the failure domain is %q, want a wait: %s", domain, plan)
	}

	cluster.addHosts("c")
	if _, domain := cluster.settle(); domain != "zone" {
		t.Errorf("with three zones, the failure domain is %q, want zone", domain)
	}

	withoutZones := newZonedCluster(t, "", "", "")
	withoutZones.installing = true
	if _, domain := withoutZones.settle(); domain != "host" {
		t.Errorf("without zones, the failure domain is %q, want host", domain)
	}
}
