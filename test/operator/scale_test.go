package operator_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func count(list []string, keep func(string) bool) int {
	return len(slices.DeleteFunc(slices.Clone(list), func(s string) bool { return !keep(s) }))
}

func (s settled) deployments(t *testing.T, apps ...string) []appsv1.Deployment {
	t.Helper()
	var list appsv1.DeploymentList
	if err := s.store.Client().List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(list.Items, func(d appsv1.Deployment) bool { return !slices.Contains(apps, d.Labels["app"]) })
}

func TestCreationWritesAndReadsEachDeploymentOnce(t *testing.T) {
	clusterReads := map[int]int{} // live reads of the CephCluster, by the number of nodes
	for _, nodes := range []int{3, 9} {
		s := newSettledOn(t, nodes)
		all := s.deployments(t, "rook-ceph-osd", "rook-ceph-crashcollector", "rook-ceph-exporter")
		if len(all) != 4*nodes { // two OSDs, a crash collector and an exporter
			t.Fatalf("%d nodes have %d Deployments, want %d", nodes, len(all), 4*nodes)
		}
		for _, d := range all {
			writes := count(s.store.Writes(), func(w string) bool { return w == "apply Deployment "+namespace+"/"+d.Name })
			reads := count(s.live.reads, func(r string) bool { return r == "*v1.Deployment "+d.Name })
			if writes != 1 || reads != 1 {
				t.Errorf("%s: %d writes and %d live reads, want one of each", d.Name, writes, reads)
			}
		}

		// The CephCluster is read once for each Job that is created. Those reads may grow with the nodes.
		jobs := count(s.store.Writes(), func(w string) bool { return strings.HasPrefix(w, "create Job ") })
		clusterReads[nodes] = count(s.live.reads, func(r string) bool { return strings.HasPrefix(r, "*v1.CephCluster ") }) - jobs
	}

	// Six more nodes must cost fewer than six more reads.
	if clusterReads[9] >= clusterReads[3]+6 {
		t.Errorf("the live reads of the CephCluster grow with the nodes: %v", clusterReads)
	}
}

// After the canary, a rollout takes one batch per rack, unless osdMaxUpdatesInParallel splits them.
// The cluster has 12 OSDs in three racks. Each case maps that limit to the sizes of the batches, sorted.
func TestRolloutRestartsWholeRacks(t *testing.T) {
	for limit, want := range map[int][]int{100: {1, 3, 4, 4}, 3: {1, 1, 1, 3, 3, 3}} {
		s := newSettledOn(t, 6)
		for _, change := range []ceph.Change{crush.CreateReplicatedRule("racks", "default", "rack", ""), pool.Set(".mgr", "crush_rule", "racks")} {
			if err := change.Do(t.Context(), s.cluster); err != nil {
				t.Fatal(err)
			}
		}

		// Record the rack of each OSD, by batch.
		batches := map[string]map[string]string{}
		step := s.world.Step
		s.world.Step = func(ctx context.Context) (bool, error) {
			for _, d := range s.deployments(t, "rook-ceph-osd") {
				if batch := d.Labels[names.RolloutStepLabel]; batch != "" {
					if batches[batch] == nil {
						batches[batch] = map[string]string{}
					}
					batches[batch][d.Name] = d.Labels["topology-location-rack"]
				}
			}
			return step(ctx)
		}

		edit := fmt.Appendf(nil, `{"spec":{"resources":{"osd":{"requests":{"cpu":"1"}}},"storage":{"osdMaxUpdatesInParallel":%d}}}`, limit)
		s.world.Env.Hook = nil
		s.world.Start = s.world.Env.Clock.Now()
		if _, err := kittest.Play(t, kittest.Scenario{
			World: func(testing.TB) *kittest.World { return s.world }, Settle: 65 * time.Second,
			Acts: []kittest.Act{{Name: "edit", Do: func(ctx context.Context, _ *kittest.World) error {
				return s.store.Client().Patch(ctx, s.get(t), client.RawPatch(types.MergePatchType, edit))
			}}},
		}, 0, kittest.Before); err != nil {
			t.Fatal(err)
		}

		var sizes []int
		for _, racks := range batches {
			sizes = append(sizes, len(racks))
			if len(slices.Compact(slices.Sorted(maps.Values(racks)))) > 1 {
				t.Errorf("a batch spans racks: %v", racks)
			}
		}
		slices.Sort(sizes)
		if !slices.Equal(sizes, want) {
			t.Errorf("with the limit %d, the batches are %v, want the sizes %v", limit, batches, want)
		}
	}
}
