package pools

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
)

// Each case changes a stretch cluster that has its CRUSH rule, or the spec of a new pool with four replicas.
func TestStretchPools(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*State, *cephv1.PoolSpec)
		// want is a part of the printed plan.
		want        string
		wantActions bool
	}{
		"a valid pool is created": {
			change:      func(*State, *cephv1.PoolSpec) {},
			want:        "do: creating pool vms",
			wantActions: true,
		},
		"the rule does not exist yet": {
			change: func(s *State, _ *cephv1.PoolSpec) { s.Crush.Rules = nil },
			want:   "needs OSDs in both zones",
		},
		"a zone is lost": {
			change: func(s *State, _ *cephv1.PoolSpec) { s.StretchMode.Degraded = 1 },
			want:   "only two replicas",
		},
		"two replicas are refused": {
			change: func(_ *State, p *cephv1.PoolSpec) { p.Replicated.Size = 2 },
			want:   "spec.replicated.size",
		},
		"erasure coding is refused": {
			change: func(_ *State, p *cephv1.PoolSpec) {
				p.Replicated.Size = 0
				p.ErasureCoded.DataChunks = 2
				p.ErasureCoded.CodingChunks = 2
			},
			want: "spec.erasureCoded",
		},
		"the min_size of an existing pool is left to Ceph": {
			change: func(s *State, p *cephv1.PoolSpec) {
				s.Pools = map[string]pool.Detail{"vms": {Name: "vms", Size: 4, MinSize: 1, FlagsNames: flagNoDelete}}
				s.Records = map[string]string{string(poolRecord.Of("vms")): "{}", string(protectionRecord.Of("vms")): `{"poolID":0}`}
				p.Parameters = map[string]string{"min_size": "2"}
			},
			want: "spec.parameters.min_size has no effect",
		},
	} {
		state := State{Stretch: true}
		state.Crush.Rules = []crush.Rule{{Name: zones.Rule}}
		desired := Desired{Name: "vms", Field: "spec"}
		desired.Spec.Replicated.Size = 4
		c.change(&state, &desired.Spec)

		plan := state.Plan(desired)
		if hasActions := len(plan.Do) > 0; !strings.Contains(plan.String(), c.want) || hasActions != c.wantActions {
			t.Errorf("%s: the plan is %s, want %q, and actions: %t", name, plan, c.want, c.wantActions)
		}
	}
}
