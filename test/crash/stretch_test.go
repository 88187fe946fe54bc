package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephpool "github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// stretchNodes has two nodes in each of the zones west, east and arbiter, so the arbiter has a spare node.
// Mons a and d go to west, b and e to east.
func stretchNodes(setupKey string) options {
	return options{nodes: 6, disks: 1, setupKey: setupKey, labels: func(i int) []string {
		return []string{corev1.LabelTopologyZone, []string{"west", "east", "arbiter"}[(i-1)/2]}
	}}
}

func stretched(cl *cephv1.CephCluster) {
	shortTimeouts(cl)
	cl.Spec.Mon.Count = 5
	cl.Spec.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
}

// stretchCluster creates a stretch cluster with useAllNodes, and at the same time the pool "vms" of size 4.
func stretchCluster(edits ...func(*cephv1.CephCluster)) kittest.Act {
	return act("create", func(ctx context.Context, f *fixture) error {
		cl, p := f.cluster(0, stretched), &cephv1.CephBlockPool{Namespace: f.ns, Name: "vms"}
		cl.Spec.Storage.UseAllNodes, p.Spec.Replicated.Size = true, 4
		for _, edit := range edits {
			edit(cl)
		}
		return errors.Join(f.client.Create(ctx, cl), f.client.Create(ctx, p))
	})
}

// monmapIs checks the zone of each mon in the monmap, in the format of initialMonmap. A star marks the tiebreaker.
func monmapIs(want string) func(context.Context, *fixture) error {
	return func(ctx context.Context, f *fixture) error {
		m, err := cephmon.New(f.ceph).Dump(ctx)
		var got []string
		for _, mon := range m.Mons {
			entry := mon.Name + "=" + mon.CrushLocation["zone"]
			if mon.Name == m.TiebreakerMon {
				entry += "*"
			}
			got = append(got, entry)
		}
		slices.Sort(got)
		if err == nil && strings.Join(got, " ") != want {
			err = fmt.Errorf("the monmap has %v, want %s", got, want)
		}
		return err
	}
}

const initialMonmap = "a=west b=east c=arbiter* d=west e=east"

// reasonIs checks the reason of a condition; "" means that it is absent.
func reasonIs(condition string, want string) func(context.Context, *fixture) error {
	return func(ctx context.Context, f *fixture) error {
		cl, err := f.getCluster(ctx)
		if c := ptr.Deref(statustest.Find(cl, condition), cephv1.Condition{}); err == nil && string(c.Reason) != want {
			err = fmt.Errorf("%s has the reason %q, want %q: %s", condition, c.Reason, want, c.Message)
		}
		return err
	}
}

// expectAll runs checks on a cluster that need not be ready.
func expectAll(checks ...func(context.Context, *fixture) error) kittest.Act {
	return asCheck(act("verify", func(ctx context.Context, f *fixture) (err error) {
		for _, check := range checks {
			err = errors.Join(err, check(ctx, f))
		}
		return err
	}))
}

// A new stretch cluster has no OSDs in the arbiter zone, and all of its pools use one CRUSH rule, which is not the default.
func TestStretchCreate(t *testing.T) {
	run(t, stretchNodes(""),
		stretchCluster(),
		expectReady(counts{osds: 4, mons: 5}, monmapIs(initialMonmap), reasonIs("StretchDegraded", ""), func(ctx context.Context, f *fixture) error {
			m, err := cephpool.Recent(ctx, ceph.Recently(f.ceph))
			if p := m.Pools["vms"]; err == nil && (p.Size != 4 || p.CrushRule == 0 || len(m.RuleUsers) != 1) {
				err = fmt.Errorf("want size 4 and one stretch rule for all pools, got %+v", m.Pools)
			}
			return err
		}),
	)
}

func loseArbiter() kittest.Act {
	return act("lose the arbiter", func(_ context.Context, f *fixture) error { f.sim.Kill(f.node(5)); return nil })
}

// The arbiter's node dies. A mon on the spare node of that zone becomes the tiebreaker.
func TestStretchArbiterFailover(t *testing.T) {
	testlevel.Slow(t)
	run(t, stretchNodes("stretch"),
		setup(stretchCluster()),
		loseArbiter(),
		expectReady(counts{osds: 4, mons: 5}, monmapIs("a=west b=east d=west e=east f=arbiter*")),
	)
}

// The zone has no spare node, so the replacement takes that of the failed mon.
func TestStretchDataMonFailover(t *testing.T) {
	testlevel.Slow(t)
	run(t, stretchNodes("stretch"),
		setup(stretchCluster()),
		act("break a mon", func(_ context.Context, f *fixture) error { f.sim.Break("mon.b", true); return nil }),
		expectReady(counts{osds: 4, mons: 5}, monmapIs("a=west c=arbiter* d=west e=east f=east")),
	)
}

// The nodes of the lost zone stay ready, as in a split, and still nothing is replaced.
func TestStretchZoneLost(t *testing.T) {
	testlevel.Slow(t)
	cut := func(off bool) kittest.Act {
		return act(fmt.Sprint("east is cut off: ", off), func(_ context.Context, f *fixture) error {
			for _, daemon := range []string{"mon.b", "mon.e", "osd.2", "osd.3"} {
				f.sim.Break(daemon, off)
			}
			return nil
		})
	}

	run(t, stretchNodes("stretch"),
		setup(stretchCluster()),
		cut(true),
		expectAll(monmapIs(initialMonmap), reasonIs("mon", "MonZoneDown"), reasonIs("StretchDegraded", "ZoneLost")),
		cut(false),
		expectReady(counts{osds: 4, mons: 5}, monmapIs(initialMonmap), reasonIs("StretchDegraded", "")),
	)
}

// Ceph keeps the zone in which a daemon was created, whatever the label of its node says later.
func TestStretchNodeInAnotherZone(t *testing.T) {
	testlevel.Slow(t)
	label := func(zone string) kittest.Act {
		return act("label the first node "+zone, func(ctx context.Context, f *fixture) error {
			patch := fmt.Appendf(nil, `{"metadata": {"labels": {%q: %q}}}`, corev1.LabelTopologyZone, zone)
			return f.client.Patch(ctx, &corev1.Node{Name: f.node(1)}, client.RawPatch(types.MergePatchType, patch))
		})
	}
	run(t, stretchNodes("stretch"),
		setup(stretchCluster()),
		label("east"),
		expectAll(reasonIs("StretchDegraded", "ZoneMismatch")),
		label("west"),
		expectAll(reasonIs("StretchDegraded", "")),
	)
}

// A stretch cluster can grow from three mons to five. Going back to three is refused, and changes nothing.
func TestStretchMonCount(t *testing.T) {
	testlevel.Slow(t)
	run(t, stretchNodes(""),
		setup(stretchCluster(func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 3 })),
		setMonCount(5),
		expectReady(counts{osds: 4, mons: 5}, monmapIs(initialMonmap)),
		setMonCount(3),
		expectAll(monmapIs(initialMonmap), reasonIs("mon", "InvalidSpec")),
		setMonCount(5),
		expectReady(counts{osds: 4, mons: 5}, monmapIs(initialMonmap)),
	)
}

// Rook's stretch cluster is adopted without a restart of a mon or OSD, and can then be upgraded and lose its arbiter.
func TestStretchAdoption(t *testing.T) {
	testlevel.Slow(t)
	o := stretchNodes("")
	o.ownedOnly = true
	run(t, o,
		act("adopt", func(ctx context.Context, f *fixture) (err error) {
			(&rook.Builder{T: f.t, Client: f.client, Sim: f.sim, Ceph: f.ceph, Cluster: f.cluster(4, stretched), Manager: "rook", Arbiter: f.node(5)}).Core("sdb")
			f.savedPods, err = f.daemonPods(ctx)
			return err
		}),
		expectReady(counts{osds: 4, mons: 5}, reasonIs("StretchDegraded", ""), func(ctx context.Context, f *fixture) error {
			now, err := f.daemonPods(ctx)
			if err == nil && !onlyMgrsReplaced(f.savedPods, now) {
				err = fmt.Errorf("pods were restarted: %v, then %v", f.savedPods, now)
			}
			return err
		}),
		act("new Ceph", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = newImage })
		}),
		expectReady(counts{osds: 4, mons: 5}, runsCastellansTemplates),
		loseArbiter(),
		expectReady(counts{osds: 4, mons: 5}, monmapIs("a=west b=west c=east d=east f=arbiter*")),
	)
}

// An external mon is published, and counts neither as extra nor during a failover.
func TestExternalMonIDs(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(shortTimeouts, func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count, cl.Spec.Mon.ExternalMonIDs = 2, []string{"ext"} })),
		act("it joins", func(_ context.Context, f *fixture) error { f.sim.StartExternalMon("ext", "192.0.2.99"); return nil }),
		act("break a mon", func(_ context.Context, f *fixture) error { f.sim.Break("mon.b", true); return nil }),
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,c,ext"), func(ctx context.Context, f *fixture) error {
			var cm corev1.ConfigMap
			err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-endpoints"}, &cm)
			if err == nil && (cm.Data["externalMons"] != "ext" || !strings.HasSuffix(cm.Data["data"], ",ext=192.0.2.99:6789")) {
				err = fmt.Errorf("the endpoints are %v, want them to list ext as an external mon", cm.Data)
			}
			return err
		}),
	)
}
