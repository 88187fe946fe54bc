package zones

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

func TestValidate(t *testing.T) {
	for i, c := range []struct {
		field  string
		change func(*cephv1.MonSpec)
	}{
		{"", func(*cephv1.MonSpec) {}},
		{"", func(m *cephv1.MonSpec) { m.StretchCluster.FailureDomainLabel = "topology.rook.io/datacenter" }},
		{".zones", func(m *cephv1.MonSpec) { m.StretchCluster.Zones = m.StretchCluster.Zones[:2] }},
		{".zones", func(m *cephv1.MonSpec) { m.StretchCluster.Zones[0].Name = "west" }},
		{".zones", func(m *cephv1.MonSpec) { m.StretchCluster.Zones[0].Arbiter = false }},
		{".zones", func(m *cephv1.MonSpec) { m.StretchCluster.Zones[1].Arbiter = true }},
		{".zones", func(m *cephv1.MonSpec) { m.StretchCluster.Zones[1].Name = "" }},
		{"spec.mon.count", func(m *cephv1.MonSpec) { m.Count = 7 }},
		{".failureDomainLabel", func(m *cephv1.MonSpec) { m.StretchCluster.FailureDomainLabel = "example.com/site" }},
		{".subFailureDomain", func(m *cephv1.MonSpec) { m.StretchCluster.SubFailureDomain = "zone" }},
	} {
		var spec cephv1.ClusterSpec
		spec.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
		c.change(&spec.Mon)
		if err := Validate(&spec); (err == nil) != (c.field == "") || err != nil && !strings.Contains(err.Error(), c.field) {
			t.Errorf("case %d: %v, want an error about %q", i, err, c.field)
		}
	}
}
