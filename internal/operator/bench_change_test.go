package operator

import (
	"flag"
	"fmt"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var benchRacks = flag.Int("racks", 0, "number of racks in BenchmarkScale, which are then the failure domains of a rollout")

// This file has the steps of BenchmarkScale that stop or restart OSDs: down, batch and roll.

// measuredBatches is how many batches the step "batch" averages.
const measuredBatches = 5

// down keeps one OSD down. The step is as long as "idle", so that the difference is the cost of the failure.
func (r *benchRig) down(world *sim.LargeWorld) {
	const outage = 30 * time.Second
	id := r.osdWithData(world)
	world.BreakOSD(id, true)
	time.Sleep(outage)
	world.BreakOSD(id, false)
	time.Sleep(time.Minute - outage - quietPeriod)
}

// osdWithData returns an OSD whose failure degrades a PG. Every OSD of a real cluster does, but only a few of the fake's do.
func (r *benchRig) osdWithData(world *sim.LargeWorld) int {
	pgs, err := pg.New(world.Ceph).Dump(r.Context())
	r.must(err)
	return pgs[0].ActingPrimary
}

// startRollout changes every OSD's pod template, and allows a whole failure domain to restart at once.
func (r *benchRig) startRollout(world *sim.LargeWorld, osds int) {
	if *benchRacks > 0 {
		for _, change := range []ceph.Change{
			crush.CreateReplicatedRule("racks", "default", "rack", ""), pool.Set(".mgr", "crush_rule", "racks"),
			pool.Create(pool.Spec{Name: "data", Rule: "racks", PGNum: 64}), pool.EnableApplication("data", "rbd", false),
		} {
			r.must(change.Do(r.Context(), world.Ceph))
		}
	}
	r.setRolloutPaused(false)
	r.patch(`{"spec":{"resources":{"osd":{"requests":{"cpu":"123m"}}},"storage":{"osdMaxUpdatesInParallel":%d}}}`, osds)
}

func (r *benchRig) setRolloutPaused(paused bool) {
	r.patch(`{"metadata":{"annotations":{%q:"%t"}}}`, names.PauseRolloutAnnotation, paused)
}

// batch measures a few batches after the canary's failure domain, and leaves the rollout paused.
func (r *benchRig) batch(world *sim.LargeWorld, osds int) {
	// cpuAt waits until a batch begins, and returns the operator's CPU seconds so far.
	cpuAt := func(batch int) float64 {
		for deadline := time.Now().Add(10 * time.Minute); world.Batches() < batch; time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				r.Fatalf("batch %d has not begun", batch)
			}
		}
		used, _ := r.cpu()
		return used
	}

	firstMeasured := world.Batches() + 3
	r.startRollout(world, osds)
	cpuBefore := cpuAt(firstMeasured)
	monBefore := r.monUsage()
	cpuPerBatch := (cpuAt(firstMeasured+measuredBatches) - cpuBefore) / measuredBatches
	r.reportMon("batches", monBefore)
	r.setRolloutPaused(true)

	fmt.Printf("  one batch: operator %.2f CPU s, mean of %d\n", cpuPerBatch, measuredBatches)
	r.ReportMetric(cpuPerBatch, "one-batch-cpu-s")
}

// roll runs the rollout to its end.
func (r *benchRig) roll(world *sim.LargeWorld, osds int) {
	r.startRollout(world, osds)
	r.awaitReady(osds)
	fmt.Printf("  %d batches, including the canary\n", world.Batches())
}
