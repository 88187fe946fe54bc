package zones

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Each case changes a valid stretch cluster with the zones arbiter, west and east.
func TestValidate(t *testing.T) {
	const arbiter, west = 0, 1 // indexes of the zones

	for name, c := range map[string]struct {
		change func(*cephv1.MonSpec)
		// wantField is a part of the field that the error must name, or "" if the spec is valid.
		wantField string
	}{
		"unchanged":             {change: func(*cephv1.MonSpec) {}},
		"zones are datacenters": {change: func(m *cephv1.MonSpec) { m.StretchCluster.FailureDomainLabel = "topology.rook.io/datacenter" }},

		"only two zones":       {change: func(m *cephv1.MonSpec) { m.StretchCluster.Zones = m.StretchCluster.Zones[:2] }, wantField: ".zones"},
		"a name is used twice": {change: func(m *cephv1.MonSpec) { m.StretchCluster.Zones[arbiter].Name = "west" }, wantField: ".zones"},
		"no arbiter":           {change: func(m *cephv1.MonSpec) { m.StretchCluster.Zones[arbiter].Arbiter = false }, wantField: ".zones"},
		"two arbiters":         {change: func(m *cephv1.MonSpec) { m.StretchCluster.Zones[west].Arbiter = true }, wantField: ".zones"},
		"a zone has no name":   {change: func(m *cephv1.MonSpec) { m.StretchCluster.Zones[west].Name = "" }, wantField: ".zones"},
		"seven mons":           {change: func(m *cephv1.MonSpec) { m.Count = 7 }, wantField: "spec.mon.count"},

		"the label names no CRUSH type": {
			change:    func(m *cephv1.MonSpec) { m.StretchCluster.FailureDomainLabel = "example.com/site" },
			wantField: ".failureDomainLabel",
		},
		"the subFailureDomain is not below the zone": {
			change:    func(m *cephv1.MonSpec) { m.StretchCluster.SubFailureDomain = "zone" },
			wantField: ".subFailureDomain",
		},
	} {
		var spec cephv1.ClusterSpec
		spec.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
		c.change(&spec.Mon)

		err := Validate(&spec)
		if c.wantField == "" && err != nil {
			t.Errorf("%s: Validate = %v, want no error", name, err)
		}
		if c.wantField != "" && (err == nil || !strings.Contains(err.Error(), c.wantField)) {
			t.Errorf("%s: Validate = %v, want an error about %q", name, err, c.wantField)
		}
	}
}
