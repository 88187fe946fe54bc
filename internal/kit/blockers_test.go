package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

// blockedKeeper has a Teardown with a blocker and with effects.
type blockedKeeper struct {
	scripted
	observeErr error
}

func (k blockedKeeper) Observe(context.Context, *Keep) (map[string]int, error) {
	return nil, k.observeErr
}

func (blockedKeeper) Teardown(*Keep, map[string]int) kit.Plan {
	var rooms kit.Blockers
	rooms.Add(kit.Blocker{Kind: "room", Names: []string{"1", "2", "3", "4", "5", "6", "7"}, Empty: true})
	return kit.Plan{Wait: rooms.Wait(advice.Do("delete them, or move out")), Create: []kit.Object{emptyConfigMap("teardown")}}
}

func emptyConfigMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "ns", Name: name}
}

// Each blocker has its own remedy, which keeps the data first unless the blocker has none.
func TestBlockersAdviseToKeepDataFirst(t *testing.T) {
	const copyOut = "first copy out their data, which would be lost here and in any replica; "
	const retain = "first copy out their data, which would be lost here and in any replica, or set the reclaim policy Retain; "
	one := []string{"shop/a"}
	pool := kit.Blocker{Kind: "CephBlockPool", Names: one, Empty: true}
	pvc := kit.Blocker{Kind: "PVC", Names: one, Keep: kit.CopyOutOrRetain}
	forced := kit.Blocker{Kind: "bucket", Names: one, Remedy: advice.Do("force it")}
	shared := kit.Blocker{Kind: "ObjectBucketClaim", Names: one, Keep: "detach the other site"}

	for name, c := range map[string]struct {
		blockers kit.Blockers
		want     []string
	}{
		"no data":           {blockers: kit.Blockers{pool}, want: []string{"delete them"}},
		"data":              {blockers: kit.Blockers{pvc}, want: []string{retain + "delete them"}},
		"an unknown kind":   {blockers: kit.Blockers{{Kind: "snapshot", Names: one}}, want: []string{copyOut + "delete them"}},
		"its own remedy":    {blockers: kit.Blockers{forced}, want: []string{copyOut + "force it"}},
		"data comes first":  {blockers: kit.Blockers{pvc, pool}, want: []string{retain + "delete them", "delete them"}},
		"data comes second": {blockers: kit.Blockers{pool, pvc}, want: []string{"delete them", retain + "delete them"}},
		"shared data":       {blockers: kit.Blockers{pool, shared}, want: []string{"delete them", "first detach the other site; delete them"}},
	} {
		var got []string
		for _, problem := range c.blockers.Wait(kit.DeleteThem).Problems() {
			got = append(got, problem.Hint())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the remedies are %q, want %q", name, got, c.want)
		}
	}
}

// DeletionIsBlocked names the dependents and the blockers of Teardown together. The effects of Teardown never run, and
// those of Plan run only with PlanWhileBlocked.
func TestBlockedDeletion(t *testing.T) {
	const rooms = "room 1, room 2, room 3, room 4, room 5 and 2 more (remedy: delete them, or move out)"
	const guestAndRooms = "ConfigMap ns/guest (remedy: delete them); also: deletion waits for " + rooms

	for name, c := range map[string]struct {
		hasDependent, planWhileBlocked bool
		observeErr                     error
		wantBlockers                   string
	}{
		"only Teardown has blockers": {wantBlockers: rooms},
		"a dependent and Teardown":   {hasDependent: true, wantBlockers: guestAndRooms},
		"with PlanWhileBlocked":      {hasDependent: true, planWhileBlocked: true, wantBlockers: guestAndRooms},
		"Observe fails": {hasDependent: true, observeErr: errors.New("timeout"),
			wantBlockers: "ConfigMap ns/guest (remedy: delete them); also: cannot check for other blockers: timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			opt := keepOptions()
			keep := newKeep("ns", "a", 1)
			guest := emptyConfigMap("guest")
			opt.PlanWhileBlocked = c.planWhileBlocked
			keep.Finalizers = []string{opt.Finalizer}
			if c.hasDependent {
				guest.Annotations = map[string]string{needsKeep: "a"}
			}
			bench := newBench(t, opt, keep, guest)

			// Plan's phase and error must neither replace the phase Deleting nor stop the polling.
			plan := func(map[string]int) kit.Plan {
				return kit.Plan{Create: []kit.Object{emptyConfigMap("upkeep")}, Phase: "Failure", Err: kit.Terminal("spec.x", "is invalid")}
			}
			bench.reconciler = kit.NewReconciler(blockedKeeper{scripted: plan, observeErr: c.observeErr}, bench.env(), opt)
			must(t, bench.client.Delete(t.Context(), keep))
			if res, err := bench.reconcile(); err != nil || res.RequeueAfter != 10*time.Second {
				t.Errorf("Reconcile = %+v, %v; want a requeue after 10s to poll the blockers", res, err)
			}
			got := bench.condition("DeletionIsBlocked")
			if got.Reason != kit.ReasonHasDependents || got.Message != "deletion waits for "+c.wantBlockers || bench.keep().Status.Phase != "Deleting" {
				t.Errorf("phase = %s and condition = %+v, want Deleting and the blockers %q", bench.keep().Status.Phase, got, c.wantBlockers)
			}
			created := func(name string) bool {
				return slices.ContainsFunc(bench.store.All(), func(o *unstructured.Unstructured) bool { return o.GetName() == name })
			}
			if created("teardown") || created("upkeep") != c.planWhileBlocked {
				t.Errorf("writes = %v, want none from Teardown, and from Plan: %t", bench.store.Writes(), c.planWhileBlocked)
			}
		})
	}
}
