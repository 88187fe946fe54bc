package pools

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// applyAndAutoscale reconciles pools until they match their specs, runs the autoscaler, and returns all pools.
func applyAndAutoscale(t *testing.T, fake *cephtest.Cluster, desired ...Desired) map[string]pool.Detail {
	t.Helper()
	for range 3 {
		state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, desired...)
		if err != nil {
			t.Fatal(err)
		}
		plan := state.Plan(desired...)
		if plan.Err != nil || plan.Wait != nil {
			t.Fatalf("plan = %s, want the pools to be accepted", plan)
		}
		if err := carryOut(t.Context(), fake, kit.Each(plan.Do)); err != nil {
			t.Fatal(err)
		}
	}
	fake.Autoscale()

	all, err := pool.New(fake).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return all.Pools
}

// replicatedWith returns a block pool with three replicas and the given parameters.
func replicatedWith(name string, parameters map[string]string) Desired {
	d := Desired{Name: name, Field: "spec", Application: "rbd"}
	d.Spec.Replicated.Size = 3
	d.Spec.Parameters = parameters
	return d
}

// poolsOfChart returns the pools that the default values of the cluster chart lead to.
func poolsOfChart(t *testing.T) []Desired {
	t.Helper()
	var values struct {
		CephBlockPools  []struct{ Spec cephv1.PoolSpec }
		CephFileSystems []struct {
			Spec struct{ DataPools []cephv1.PoolSpec }
		}
		CephObjectStores []struct {
			Spec struct{ DataPool cephv1.PoolSpec }
		}
	}
	text, err := os.ReadFile("../../../deploy/charts/rook-ceph-cluster/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}

	// The chart's templates give this pool its layout.
	values.CephObjectStores[0].Spec.DataPool.Replicated.Size = 3

	storeMetadata, storeData := cephv1.PoolNames("store")
	all := []Desired{
		{Name: "block", Field: "spec", Application: "rbd", Spec: values.CephBlockPools[0].Spec},
		{Name: "files", Field: "spec", Application: "cephfs", Spec: values.CephFileSystems[0].Spec.DataPools[0]},
		{Name: storeData, Field: "spec", Application: "rgw", Spec: values.CephObjectStores[0].Spec.DataPool},
		// Ceph sets these two parameters when it creates a filesystem.
		replicatedWith("files-metadata", map[string]string{"pg_num_min": "16", "pg_autoscale_bias": "4"}),
	}
	// The store's controller creates its metadata pools with 8 PGs.
	for _, name := range append(storeMetadata, rgw.RootPool) {
		all = append(all, replicatedWith(name, map[string]string{"pg_num": "8", "pg_num_min": "8"}))
	}
	return all
}

// The chart's default pools and five more must stay within Ceph's limit of PGs per OSD, after the autoscaler has run.
func TestChartLeavesRoomForMorePoolsOnFewOSDs(t *testing.T) {
	const limit = 250 // mon_max_pg_per_osd
	for _, osds := range []int{3, 4} {
		t.Run(fmt.Sprint(osds, " OSDs"), func(t *testing.T) {
			fake := cephtest.Healthy(t, osds, 1)
			applyAndAutoscale(t, fake, poolsOfChart(t)...)

			var all map[string]pool.Detail
			for i := range 5 {
				all = applyAndAutoscale(t, fake, replicatedWith(fmt.Sprint("more-", i), nil))
			}

			pgReplicas := 0
			for _, p := range all {
				pgReplicas += p.PGNum * p.Size
			}
			if perOSD := pgReplicas / osds; perOSD > limit {
				t.Errorf("with five more pools, each OSD has %d PGs, want at most %d", perOSD, limit)
			}
		})
	}
}

func TestMinimumPGsOfNewPool(t *testing.T) {
	for _, c := range []struct {
		name       string
		osds       int
		parameters map[string]string
		// want is the pool's pg_num_min, where "0" means that it is not set.
		want string
	}{
		{name: "three OSDs get half of Ceph's minimum", osds: 3, want: "16"},
		{name: "four OSDs get Ceph's default", osds: 4, want: "0"},
		{name: "the spec's minimum wins", osds: 3, parameters: map[string]string{"pg_num_min": "32"}, want: "32"},
		{name: "the spec's count is not opened to the autoscaler", osds: 3, parameters: map[string]string{"pg_num": "64"}, want: "0"},
		{name: "the spec's maximum is not contradicted", osds: 3, parameters: map[string]string{"pg_num_max": "8"}, want: "0"},
		{name: "a pool without the autoscaler needs no minimum", osds: 3, parameters: map[string]string{"pg_autoscale_mode": "off"}, want: "0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := applyAndAutoscale(t, cephtest.Healthy(t, c.osds, 1), replicatedWith("p", c.parameters))
			if got, _ := all["p"].Setting("pg_num_min"); got != c.want {
				t.Errorf("pg_num_min = %s, want %s", got, c.want)
			}
		})
	}
}

// Two existing pools must keep their PGs: one that was created without the operator, and one whose spec loses the flag bulk.
func TestCountInTheSpecLowersTheDefaultMinimum(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	applyAndAutoscale(t, fake, replicatedWith("vms", nil))

	got := applyAndAutoscale(t, fake, replicatedWith("vms", map[string]string{"pg_num": "8", "pg_autoscale_mode": "off"}))["vms"]
	if got.PGNumTarget != 8 || got.Number("pg_num_min") != 8 {
		t.Errorf("the pool has %d PGs and a minimum of %d, want 8 for both", got.PGNumTarget, got.Number("pg_num_min"))
	}
}

func TestExistingPoolKeepsItsPGs(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	if err := pool.Create(pool.Spec{Name: "adopted"}).Do(t.Context(), fake); err != nil {
		t.Fatal(err)
	}
	fake.Autoscale()
	applyAndAutoscale(t, fake, replicatedWith("bulky", map[string]string{"bulk": "true"}))

	// Rook's chart sets bulk for the store's data, and ours does not.
	all := applyAndAutoscale(t, fake, replicatedWith("adopted", nil), replicatedWith("bulky", nil))

	if adopted := all["adopted"]; adopted.PGNum != 32 || adopted.Options["pg_num_min"] != nil {
		t.Errorf("the adopted pool has %d PGs and the options %v, want 32 and no minimum", adopted.PGNum, adopted.Options)
	}
	if bulky := all["bulky"]; bulky.PGNum != 128 || !bulky.HasFlag("bulk") {
		t.Errorf("without bulk in its spec, the pool has %d PGs and the flags %s, want 128 and bulk", bulky.PGNum, bulky.FlagsNames)
	}
}

func TestChartsPoolsGetTheirPGsOnEachRelease(t *testing.T) {
	for _, version := range []string{"18.2.7", "19.2.3", "20.2.4", "20.2.5", "21.2.0"} {
		for osds, want := range map[int]int{3: 16, 4: 32, 5: 32} {
			t.Run(fmt.Sprintf("%s on %d OSDs", version, osds), func(t *testing.T) {
				desired := poolsOfChart(t)
				all := applyAndAutoscale(t, cephtest.Healthy(t, osds, 1, cephtest.Release(version)), desired...)
				for _, data := range desired[:3] {
					if got := all[data.Name].PGNum; got != want {
						t.Errorf("pool %s has %d PGs, want %d", data.Name, got, want)
					}
				}
			})
		}
	}
}

// planOnly returns the plan for one pool.
func planOnly(t *testing.T, fake *cephtest.Cluster, desired Desired) kit.Plan {
	t.Helper()
	state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, desired)
	if err != nil {
		t.Fatal(err)
	}
	return state.Plan(desired)
}

func TestCountOfNewPoolIsItsMinimum(t *testing.T) {
	for _, c := range []struct {
		parameters       map[string]string
		defaultMin, want int
	}{
		{want: 32},
		{defaultMin: 16, want: 16},
		{parameters: map[string]string{"pg_num_min": "64"}, defaultMin: 16, want: 64},
		{parameters: map[string]string{"pg_num_max": "8"}, want: 8},
		{parameters: map[string]string{"pg_num": "4"}, want: 4},
		{parameters: map[string]string{"pg_autoscale_mode": "off"}, want: 0},
	} {
		desired := replicatedWith("p", c.parameters)
		desired.DefaultMinPGs = c.defaultMin
		do := planOnly(t, cephtest.Healthy(t, 4, 1), desired).Do
		if got, _ := do[len(do)-1].(Create).Command.Args["pg_num"].(int); got != c.want {
			t.Errorf("with %v and a default minimum of %d, pg_num = %d, want %d", c.parameters, c.defaultMin, got, c.want)
		}
	}
}

func TestPoolLeftAtOnePGGetsItsMinimum(t *testing.T) {
	for _, c := range []struct {
		name       string
		created    pool.Spec
		byHand     []ceph.Change
		parameters map[string]string
		want       int
	}{
		{name: "Ceph's minimum", want: 32},
		{name: "its own minimum", created: pool.Spec{PGNumMin: 16}, want: 16},
		{name: "its maximum", created: pool.Spec{PGNumMax: 8}, want: 8},
		{name: "a minimum of one", created: pool.Spec{PGNumMin: 1}, want: 1},
		{name: "more than one PG", created: pool.Spec{PGNum: 2}, want: 2},
		{name: "the spec asks for one", parameters: map[string]string{"pg_num": "1"}, want: 1},
		{name: "the autoscaler is off", created: pool.Spec{PGNum: 1, AutoscaleMode: "off"}, want: 1},
		{name: "the spec turns it off", parameters: map[string]string{"pg_autoscale_mode": "off"}, want: 1},
		{name: "nopgchange", byHand: []ceph.Change{pool.Set("p", "nopgchange", "true")}, want: 1},
		{name: "noautoscale", byHand: []ceph.Change{{Command: ceph.Cmd("osd set", "key", "noautoscale")}}, want: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake := cephtest.Healthy(t, 3, 1, cephtest.Release("20.2.5"))
			fake.SetOption("global", "mon_target_pg_per_osd", "0") // the autoscaler has no room
			c.created.Name = "p"
			for _, change := range append([]ceph.Change{pool.Create(c.created)}, c.byHand...) {
				if err := change.Do(t.Context(), fake); err != nil {
					t.Fatal(err)
				}
			}

			desired := replicatedWith("p", c.parameters)
			if got := applyAndAutoscale(t, fake, desired)["p"].PGNum; got != c.want {
				t.Errorf("the pool has %d PGs, want %d", got, c.want)
			}
			if do := planOnly(t, fake, desired).Do; len(do) > 0 {
				t.Errorf("actions = %v, want none in the steady state", do)
			}
		})
	}
}

// The mons count the pools of one CRUSH rule against their limit, which this pool's minimum would exceed.
func TestPoolWithoutRoomIsCreatedAndGetsItsPGsLater(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1, cephtest.Release("20.2.5"))
	if err := pool.Create(pool.Spec{Name: "large", PGNum: 240, AutoscaleMode: "off"}).Do(t.Context(), fake); err != nil {
		t.Fatal(err)
	}
	desired := replicatedWith("p", map[string]string{"crush_rule": "replicated_rule"})
	warning := func() string {
		for _, condition := range planOnly(t, fake, desired).Conditions {
			if condition.Type == names.ConditionAutoscalerBlocked && condition.Reason == ReasonTooManyPGs {
				return condition.Message
			}
		}
		return ""
	}

	if got := applyAndAutoscale(t, fake, desired)["p"].PGNum; got != 1 || !strings.Contains(warning(), "pool p has one PG") {
		t.Errorf("the pool has %d PGs and the warning %q, want one PG and a warning about it", got, warning())
	}

	fake.SetOption("global", "mon_max_pg_per_osd", "300")
	if got := applyAndAutoscale(t, fake, desired)["p"].PGNum; got != 16 || warning() != "" {
		t.Errorf("with room, the pool has %d PGs and the warning %q, want 16 and none", got, warning())
	}
}

func TestOverlappingRootsBlockOnlyOlderAutoscalers(t *testing.T) {
	fake := cephtest.Healthy(t, 3, 1)
	onSSDs := replicatedWith("ssd", nil)
	onSSDs.Spec.DeviceClass = "ssd"
	applyAndAutoscale(t, fake, onSSDs, replicatedWith("anywhere", nil))
	state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, onSSDs)
	if err != nil {
		t.Fatal(err)
	}

	for version, want := range map[release.Version]bool{release.V(20, 2, 4): true, release.V(20, 2, 5): false} {
		state.MgrVersion = version
		blocked := slices.ContainsFunc(state.Plan(onSSDs).Conditions, func(c kit.Condition) bool { return c.Reason == "OverlappingRoots" })
		if blocked != want {
			t.Errorf("on Ceph %s, the autoscaler is reported as blocked: %t, want %t", version, blocked, want)
		}
	}
}
