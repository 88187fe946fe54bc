package crash

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Stale caches, including at startup: each kind lags independently by up to 40 writes,
// depending on the seed. All invariants must hold, and the final state must match a run without
// lag. The simulation covers the time between creation and deletion.
func TestStaleCaches(t *testing.T) {
	testlevel.Slow(t)
	for _, c := range []struct {
		name    string
		options options
		acts    []kittest.Act
	}{
		{
			name:    "create",
			options: options{nodes: 3, disks: 1},
			acts:    []kittest.Act{threeNodeCluster(), expectReady(counts{osds: 3, mons: 3})},
		},
		{
			name:    "delete",
			options: options{nodes: 3, disks: 1, setupKey: "three nodes"},
			acts:    []kittest.Act{setup(threeNodeCluster()), confirmCleanup(), deleteCluster(), expectDeleted(0)},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := kittest.Scenario{
				World: func(t testing.TB) *kittest.World { return newWorld(t, c.options) }, Acts: c.acts, Settle: 65 * time.Second,
				Setups: &setups, Begin: c.options.setupKey,
			}
			want, err := kittest.Play(t, s, 0, kittest.Before)
			if err != nil {
				t.Fatal(err)
			}
			for _, seed := range kittest.Seeds(t, 1) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					t.Parallel()
					got, err := kittest.Play(t, withStaleCache(s, c.options, uint64(seed+1)), 0, kittest.Before)
					if err != nil {
						t.Fatal(err)
					}
					if d := cmp.Diff(want.Digest, got.Digest); d != "" {
						t.Errorf("the end differs from that without lag (-without +with):\n%s\n%s", d, got.Trace())
					}
				})
			}
		})
	}
}

// withStaleCache returns a scenario whose steps are observed through a lagging cache.
func withStaleCache(s kittest.Scenario, o options, seed uint64) kittest.Scenario {
	o.lag, o.seed = 40, seed
	late := kittest.Scenario{Settle: s.Settle, Rounds: 3000, Acts: s.Acts, World: func(t testing.TB) *kittest.World { return newWorld(t, o) }}
	if s.Begin == "" {
		return late
	}

	// Begin with a copy of the shared setup, which has run without lag, and play only the remaining steps.
	late.World = func(t testing.TB) *kittest.World {
		begun, now := kittest.Begin(t, s)
		w := begun.Data.(*fixture).attach(&kittest.World{}, o)
		w.Start = now
		return w
	}

	late.Acts = nil
	for _, a := range s.Acts {
		if !a.Setup {
			late.Acts = append(late.Acts, a)
		}
	}
	return late
}
