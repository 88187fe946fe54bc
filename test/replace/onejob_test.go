package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// oneJobPerNode checks that no two unfinished Jobs write to the disks of one node.
func (b *fixture) oneJobPerNode(ctx context.Context) {
	var list batchv1.JobList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns)); err != nil {
		b.violation("listing Jobs: %v", err)
	}
	writer := map[string]string{}
	for _, j := range list.Items {
		host := j.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		writes := slices.Contains([]string{spec.PrepareApp, spec.MakeApp, spec.CloseApp, spec.ZapApp}, j.Labels["app"])
		if _, _, ended := kube.JobEnd(&j); ended || !writes || host == "" || j.Labels[names.PVCLabel] != "" {
			continue
		}
		if other := writer[host]; other != "" {
			b.violation("Jobs %s and %s write to the disks of node %s together", other, j.Name, host)
		}
		writer[host] = j.Name
	}
}

// swapBoth swaps the data disks of all tracked OSDs at once.
func (bs fixtures) swapBoth() kittest.Act {
	return bs.each("swap the data disks", func(_ context.Context, b *fixture, id int) error {
		node, old := b.pull(id)
		b.plug(node, old.Name, int(old.Name[2]-'b'))
		return nil
	})
}

// Each Job compares the other's database volume before and after, so they must not overlap. The
// fixture checks that after every effect.
func TestTwoSwapsOnOneMetadataDevice(t *testing.T) {
	bs := fixtures{}
	acts := []kittest.Act{bs.trackSet(isDB), bs.askAll(), bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"), bs.swapBoth(), bs.allDone()}
	t.Run("crashes", func(t *testing.T) { bs.crash(t, sealed, append([]kittest.Act{bs.guard(true)}, acts...)...) })
	for seed := range kittest.Random(t, 2) {
		t.Run(fmt.Sprint("stale caches ", seed), func(t *testing.T) {
			if _, err := bs.behind(t, sealed, uint64(seed+1), acts...); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The new disk is good, so no status may ask for it to be pulled: neither during a slow scan nor
// around a failed attempt.
func TestNewDiskIsNeverToBePulled(t *testing.T) {
	bs := fixtures{}
	noPull := func(ctx context.Context, b *fixture) {
		if status := b.phase(ctx, 3); strings.Contains(status, "pull ") || strings.Contains(status, "swap it") {
			b.violation("the slot holds a good disk, and the status is %q", status)
		}
	}
	holdScans := func(b *fixture, hold bool) {
		for i := range small.nodes {
			b.sim.Hold(b.node(i+1), hold)
		}
	}
	bs.play(t, small, bs.replace(3),
		swapAnd(bs, func(_ context.Context, b *fixture) error { holdScans(b, true); return nil }),
		bs.is(3, cephv1.OSDReplacementReadyForSwap, "being scanned"),
		bs.act("the scan ends, and the first attempt fails", func(_ context.Context, b *fixture) error {
			b.tamper = func(ctx context.Context) { noPull(ctx, b) }
			b.sim.Replacing(func(r *sim.Replacements) {
				r.FailMake = []sim.Failure{{Message: "the mons do not answer", Claimed: true}}
			})
			holdScans(b, false)
			return nil
		}), bs.deleteJob(spec.MakeName(3)), bs.done(3))
}
