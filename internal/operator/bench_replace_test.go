package operator

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// replace replaces the disk of osd.0, which ten pools may use. The pools are empty, so the drain takes no time.
func (r *benchRig) replace(world *sim.LargeWorld, osds int) {
	r.addPools(world, 10)
	r.awaitQuiet()

	osdMap, err := osd.New(world.Ceph).Dump(r.Context())
	r.must(err)
	node, disk := world.DiskOfOSD(osdMap.OSDs[0].UUID)
	deployment := &appsv1.Deployment{Namespace: benchNamespace, Name: "rook-ceph-osd-0"}

	const present, absent = true, false
	monBefore := r.monUsage()
	cpuBefore, _ := r.cpu()
	began := time.Now()
	r.must(r.c.Patch(r.Context(), deployment, merge(`{"metadata":{"annotations":{%q:%q}}}`, names.ReplaceAnnotation, spec.Confirmation(0))))
	r.awaitAnnotation(deployment, names.ReplaceInProgressAnnotation, present, 20*time.Millisecond)
	took := time.Since(began).Seconds()
	cpu, _ := r.cpu()
	fmt.Printf("  validated and accepted: %.2f s, operator %.2f CPU s\n", took, cpu-cpuBefore)
	r.ReportMetric(took, "accept-s")
	r.reportMon("validation", monBefore)

	r.awaitAnnotation(deployment, names.ReadyForSwapAnnotation, present, time.Second)
	fmt.Printf("  ready for the swap: %.0f s\n", time.Since(began).Seconds())

	world.SwapDisk(node, disk.Name)
	r.awaitAnnotation(deployment, names.ReplaceInProgressAnnotation, absent, time.Second)
	sim.Eventually(r, 10*time.Minute, "starting the new OSD", func() error {
		if running := len(world.Ceph.RunningOSDs()); running != osds {
			return fmt.Errorf("%d OSDs run, want %d", running, osds)
		}
		return nil
	})
}

// addPools creates pools with a rule each. They have few PGs, because the fake places them all for each change.
func (r *benchRig) addPools(world *sim.LargeWorld, n int) {
	domain := "host"
	if *benchRacks > 0 {
		domain = "rack"
	}
	for i := range n {
		name := fmt.Sprint("pool-", i)
		for _, change := range []ceph.Change{
			crush.CreateReplicatedRule(name, "default", domain, ""),
			pool.Create(pool.Spec{Name: name, Rule: name, PGNum: 8}),
			pool.EnableApplication(name, "rbd", false),
		} {
			r.must(change.Do(r.Context(), world.Ceph))
		}
	}
	world.Ceph.Settle()
}

// awaitAnnotation waits until the Deployment of an OSD that is being replaced has an annotation, or has lost it.
func (r *benchRig) awaitAnnotation(d *appsv1.Deployment, key string, present bool, interval time.Duration) {
	for deadline := time.Now().Add(10 * time.Minute); ; time.Sleep(interval) {
		var live appsv1.Deployment
		r.must(r.c.Get(r.Context(), client.ObjectKeyFromObject(d), &live))
		_, has := live.Annotations[key]
		refusal := live.Annotations[names.ReplaceRefusedAnnotation]
		switch {
		case has == present:
			return
		case refusal != "":
			r.Fatalf("the replacement was refused: %s", refusal)
		case time.Now().After(deadline):
			r.Fatalf("%s has the annotation %s: %t, want %t", d.Name, key, has, present)
		}
	}
}
