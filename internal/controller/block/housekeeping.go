package block

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

const (
	// statsOption lists the pools for whose RBD images the mgr exports I/O statistics.
	statsOption = "mgr/prometheus/rbd_stats_pools"
	// sweepInterval is the time between two searches for unused CRUSH rules. A rule is removed when
	// two in a row find it, which leaves an administrator time to assign a new rule to a pool.
	sweepInterval = 10 * time.Minute
	// adoptedRules records the CRUSH rules that a cluster had when it was adopted from another operator. They are never
	// removed, because whoever created them may not expect an operator to remove unused rules.
	adoptedRules = record.InCeph[[]string]("castellan/adopted-crush-rules")
)

// DefineHousekeeping returns the controller of what the pools of a cluster share: the mgr's list of
// pools with RBD statistics, and unused CRUSH rules.
func DefineHousekeeping(reader access.Reader) kit.Definition {
	return kit.Define(&housekeeping{Reader: reader}, kit.Options{
		Name:    "pool-housekeeping",
		Report:  kit.Report{None: true},
		When:    access.When(),
		Gate:    access.IfBootstrapped,
		Watches: []kit.Watch{{Object: &cephv1.CephBlockPool{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.SpecChanged()}},
	})
}

type housekeeping struct {
	access.Reader
	// sweeps holds the last sweep by namespace. Losing it only delays a removal.
	sweeps sync.Map
}

// sweep is the result of one search for unused CRUSH rules: its time, and the names of the rules that it found.
type sweep struct {
	at     time.Time
	unused sets.Set[string]
}

type housekeepingState struct {
	// Unreachable means that Ceph did not answer. The other fields are then empty.
	Unreachable bool
	BlockPools  []cephv1.CephBlockPool
	// StatsPools are the entries of statsOption. Pools is read only if the option is set.
	StatsPools sets.Set[string]
	Pools      pool.Map
	// UnusedRules are the rules that two sweeps in a row have found unused.
	UnusedRules []crush.Rule
	// AdoptedRules is the value of adoptedRules if that is yet to be saved.
	AdoptedRules []string
}

func (*housekeeping) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

func (h *housekeeping) Observe(ctx context.Context, cl *cephv1.CephCluster) (observed housekeepingState, err error) {
	cluster, err := h.Open(ctx, cl)
	if err != nil {
		return observed, err
	}

	options, err := config.Recent(ctx, cluster.Recent())
	if ceph.Unreachable(err) {
		return housekeepingState{Unreachable: true}, nil // reported by the status controller
	}
	if err != nil {
		return observed, err
	}

	if value, found := config.Find(options, "mgr", statsOption); found {
		observed.StatsPools = sets.New(strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		if observed.Pools, err = pool.Recent(ctx, cluster.Recent()); err != nil {
			return observed, err
		}
	}

	list, err := kube.List(ctx, h.Cache, &cephv1.CephBlockPoolList{}, client.InNamespace(cl.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return observed, err
	}
	observed.BlockPools = list.Items

	if cluster.Settings.DeleteUnusedCrushRules {
		observed.UnusedRules, observed.AdoptedRules, err = h.sweep(ctx, cluster)
	}
	return observed, err
}

// sweep returns the rules that are unused now and were so at the previous sweep, and remembers the result in h.sweeps.
// It returns nothing until sweepInterval has passed. The first sweep of an adopted cluster returns the names of
// all rules instead, which Plan saves as adoptedRules.
func (h *housekeeping) sweep(ctx context.Context, cluster access.Cluster) (unused []crush.Rule, adopted []string, err error) {
	stored, _ := h.sweeps.LoadOrStore(cluster.Object.Namespace, sweep{at: kit.Now(ctx)})
	last := stored.(sweep)
	next := sweep{kit.Now(ctx), sets.New[string]()}
	if next.at.Sub(last.at) < sweepInterval {
		return nil, nil, nil
	}

	state, err := pools.Observe(ctx, cluster.Ceph, cluster.Object)
	if err != nil {
		return nil, nil, err
	}
	if len(state.Pools) == 0 {
		return nil, nil, nil
	}

	records, err := record.ReadKeys(ctx, cluster.Recent())
	if err != nil {
		return nil, nil, err
	}
	clusterWasAdopted := cluster.BootstrappedFor == ""
	if clusterWasAdopted && !adoptedRules.In(records) {
		for _, rule := range state.Crush.Rules {
			adopted = append(adopted, rule.Name)
		}
		return nil, adopted, nil
	}

	neverRemoved, err := adoptedRules.Read(records)
	if err != nil {
		return nil, nil, err
	}
	for _, rule := range state.UnusedRules() {
		if slices.Contains(neverRemoved, rule.Name) {
			continue
		}
		next.unused.Insert(rule.Name)
		if last.unused.Has(rule.Name) {
			unused = append(unused, rule)
		}
	}

	h.sweeps.Store(cluster.Object.Namespace, next)
	return unused, nil, nil
}

func (*housekeeping) Plan(cl *cephv1.CephCluster, observed housekeepingState) kit.Plan {
	if observed.Unreachable {
		return kit.Plan{Next: 30 * time.Second}
	}

	plan := kit.Plan{Next: sweepInterval, Do: observed.planStatsOption(cl)}
	if len(observed.AdoptedRules) > 0 {
		plan.Do = append(plan.Do, adoptedRules.Save(observed.AdoptedRules))
	}

	// A rule that a spec names stays, even if no pool uses it yet.
	rulesInSpecs := sets.New[string]()
	for i := range observed.BlockPools {
		rulesInSpecs.Insert(observed.BlockPools[i].Spec.Parameters["crush_rule"])
	}
	for _, rule := range observed.UnusedRules {
		if !rulesInSpecs.Has(rule.Name) {
			plan.Do = append(plan.Do, pools.RemoveRule(rule)...)
		}
	}
	return plan
}

// planStatsOption makes statsOption follow spec.enableRBDStats of the CephBlockPools, unless the CephCluster's spec sets the option.
func (s housekeepingState) planStatsOption(cl *cephv1.CephCluster) []kit.Action {
	// An administrator may have added entries. They stay, unless they name a pool that does not exist.
	want := sets.New[string]()
	for entry := range s.StatsPools {
		_, poolExists := s.Pools.Pools[entry]
		isNamespaceOrWildcard := strings.ContainsAny(entry, "/*")
		if poolExists || isNamespaceOrWildcard {
			want.Insert(entry)
		}
	}

	for i := range s.BlockPools {
		obj := &s.BlockPools[i]
		if kube.Skipped(obj) {
			continue
		}
		if obj.Spec.EnableRBDStats {
			want.Insert(blocknames.Pool(obj))
		} else if obj.Spec.Name == "" {
			want.Delete(obj.Name)
		}
	}

	// A value in the CephCluster's spec wins over the pools' settings.
	_, inSpec := cl.Spec.CephConfig["mgr"][statsOption]
	_, inSecret := cl.Spec.CephConfigFromSecret["mgr"][statsOption]
	if inSpec || inSecret || want.Equal(s.StatsPools) {
		return nil
	}
	if want.Len() == 0 {
		return []kit.Action{config.Remove("mgr", statsOption)}
	}
	return []kit.Action{config.Set("mgr", statsOption, strings.Join(sets.List(want), ","), true)}
}

func (*housekeeping) Teardown(*cephv1.CephCluster, housekeepingState) kit.Plan { return kit.Plan{} }
