package kit_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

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
	rooms.Add("room", "1", "2", "3", "4", "5", "6", "7")
	return kit.Plan{Wait: rooms.Wait("delete them, or move out"), Create: []kit.Object{emptyConfigMap("teardown")}}
}

func emptyConfigMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "ns", Name: name}
}

func TestBlockersAdviseToKeepDataFirst(t *testing.T) {
	const copyOut = "copy out their data, which would be lost here and in any replica, and then "
	const retain = "copy out their data, which would be lost here and in any replica, or set the reclaim policy Retain, and then "
	const detach = "delete them only after you detach, or the other site loses their data too"
	shared := kit.Blockers{"ObjectBucketClaim shop/bucket"}.WaitToLeave("detach")
	wait := func(kind, hint string) *kit.Wait {
		var blockers kit.Blockers
		blockers.Add(kind, "shop/bucket")
		return blockers.Wait(hint)
	}

	pool := wait("CephBlockPool", "delete them")
	pvc := wait("PVC", "delete them")

	for name, c := range map[string]struct {
		waits []*kit.Wait
		want  string
	}{
		"no data":           {waits: []*kit.Wait{pool}, want: "delete them"},
		"data":              {waits: []*kit.Wait{pvc}, want: retain + "delete them"},
		"a subvolume":       {waits: []*kit.Wait{wait("subvolume", "delete them")}, want: copyOut + "delete them"},
		"a longer hint":     {waits: []*kit.Wait{wait("bucket", "delete them, or force it")}, want: copyOut + "delete them, or force it"},
		"other words":       {waits: []*kit.Wait{wait("PVC", "delete the volumes")}, want: retain + "delete the volumes"},
		"another hint":      {waits: []*kit.Wait{wait("bucket", "link them")}, want: "link them"},
		"data comes first":  {waits: []*kit.Wait{pvc, pool}, want: retain + "delete them"},
		"data comes second": {waits: []*kit.Wait{pool, pvc}, want: retain + "delete them"},
		"different hints":   {waits: []*kit.Wait{pool, wait("PVC", "retain them")}, want: retain + "delete them; retain them"},
		"shared data":       {waits: []*kit.Wait{pool, shared}, want: detach},
	} {
		var plan kit.Plan
		for _, w := range c.waits {
			plan.Await(w)
		}
		if plan.Wait.Hint != c.want {
			t.Errorf("%s: Hint = %q, want %q", name, plan.Wait.Hint, c.want)
		}
	}
}

// DeletionIsBlocked names the dependents and the blockers of Teardown together. The effects of Teardown never run, and
// those of Plan run only with PlanWhileBlocked.
func TestBlockedDeletion(t *testing.T) {
	const rooms = "room 1, room 2, room 3, room 4, room 5 and 2 more (remedy: delete them, or move out)"

	for name, c := range map[string]struct {
		hasDependent, planWhileBlocked bool
		observeErr                     error
		wantBlockers                   string
	}{
		"only Teardown has blockers": {wantBlockers: rooms},
		"a dependent and Teardown":   {hasDependent: true, wantBlockers: "ConfigMap ns/guest; " + rooms},
		"with PlanWhileBlocked":      {hasDependent: true, planWhileBlocked: true, wantBlockers: "ConfigMap ns/guest; " + rooms},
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
