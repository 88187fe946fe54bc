package pools

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
)

func TestStretchPools(t *testing.T) {
	for want, change := range map[string]func(*State, *cephv1.PoolSpec){
		"do: creating pool vms":    func(*State, *cephv1.PoolSpec) {},
		"needs OSDs in both zones": func(s *State, _ *cephv1.PoolSpec) { s.Crush.Rules = nil },
		"only two replicas":        func(s *State, _ *cephv1.PoolSpec) { s.StretchMode.Degraded = 1 },
		"spec.replicated.size":     func(_ *State, p *cephv1.PoolSpec) { p.Replicated.Size = 2 },
		"spec.erasureCoded": func(_ *State, p *cephv1.PoolSpec) {
			p.Replicated.Size = 0
			p.ErasureCoded.DataChunks = 2
			p.ErasureCoded.CodingChunks = 2
		},
		"spec.parameters.min_size has no effect": func(s *State, p *cephv1.PoolSpec) {
			s.Pools = map[string]pool.Detail{"vms": {Name: "vms", Size: 4, MinSize: 1}}
			s.Records = map[string]string{string(poolRecord.Of("vms")): "{}"}
			p.Parameters = map[string]string{"min_size": "2"}
		},
	} {
		s := State{Stretch: true}
		d := Desired{Name: "vms", Field: "spec"}
		s.Crush.Rules = []crush.Rule{{Name: zones.Rule}}
		d.Spec.Replicated.Size = 4
		change(&s, &d.Spec)

		if p := s.Plan(d); !strings.Contains(p.String(), want) || strings.HasPrefix(want, "do:") != (len(p.Do) > 0) {
			t.Errorf("the plan is %s, want %q, and actions only to create the pool", p, want)
		}
	}
}
