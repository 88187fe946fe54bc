package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func (bs fixtures) remove(ids ...int) kittest.Act { return bs.request(spec.Remove, "", ids...) }

// removed asserts that nothing is left of OSDs in Ceph and Kubernetes.
func (bs fixtures) removed(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v are removed", ids), func(ctx context.Context, b *fixture) error {
		state, err := b.digest(ctx)
		if err != nil {
			return err
		}

		tree, err := cephosd.New(b.ceph).Tree(ctx)
		for _, n := range tree.Nodes {
			if slices.Contains(ids, n.ID) || n.Type != "osd" && len(n.Children) == 0 {
				return fmt.Errorf("%s is left in CRUSH:\n%s", n.Name, state)
			}
		}

		for _, id := range ids {
			if _, err := auth.New(b.ceph).Get(ctx, ceph.OSDName(id)); !ceph.NotFound(err) {
				return errors.Join(err, fmt.Errorf("osd.%d still has a key, want none", id))
			}
			for _, name := range []string{
				ceph.OSDName(id) + " ",
				spec.Name(id) + " ",
				spec.CloseName(id),
				spec.ZapName(id),
				fmt.Sprintf("replacement %d ", id),
			} {
				if strings.Contains("\n"+strings.ReplaceAll(state, "job ", ""), "\n"+name) {
					return fmt.Errorf("%s is left:\n%s", name, state)
				}
			}
		}
		return err
	})
}

// outForAnHour moves the recorded time back.
func (bs fixtures) outForAnHour(id int) kittest.Act {
	return bs.act("an hour passes", func(ctx context.Context, b *fixture) error {
		return b.change(ctx, id, func(d *appsv1.Deployment) {
			_, epoch, _ := strings.Cut(d.Annotations[names.OSDOutSinceAnnotation], " ")
			d.Annotations[names.OSDOutSinceAnnotation] = b.sim.Clock().Add(-time.Hour).Format(time.RFC3339) + " " + epoch
		})
	})
}

func TestRemoval(t *testing.T) {
	bs := fixtures{}
	placed := func(zero bool) kittest.Act {
		return bs.expect("CRUSH weight", func(ctx context.Context, b *fixture) error {
			want := b.before[3]
			if zero {
				want.Weight = 0
			}
			_, places, err := b.places(ctx)
			if places[3] != fmt.Sprint(want) {
				return fmt.Errorf("the place of osd.3 is %s, want %v", places[3], want)
			}
			return err
		})
	}
	onlyData := bs.expect("only its data volume is left", func(_ context.Context, b *fixture) error {
		if got := fmt.Sprint(b.held()); strings.Contains(got, "db of osd.3") || !strings.Contains(got, "block of osd.3") {
			return fmt.Errorf("the disks hold %s, want the block volume of osd.3 without its database", got)
		}
		return nil
	})

	bs.stories(t, "raw", map[string]story{
		"raw": {
			cluster: small,
			acts: []kittest.Act{
				bs.guard(true, 3),
				bs.remove(3),
				bs.removed(3),
				bs.rescan(),
				bs.removed(3),
			},
		},
		"encrypted with a database": {
			cluster: sealed,
			acts: []kittest.Act{
				bs.guard(true, 3),
				bs.remove(3),
				bs.removed(3),
				onlyData,
			},
		},
		"cancelled": {
			cluster: small,
			acts: []kittest.Act{
				bs.holdData(),
				bs.remove(3),
				placed(true),
				bs.unannotate(names.RemoveAnnotation, 3),
				bs.asBefore(3),
				placed(false),
			},
		},
		"a node": {
			cluster: two,
			acts: []kittest.Act{
				bs.guard(true, 2, 3),
				bs.request(spec.Remove, spec.NodeConfirmation("n2"), 2, 3),
				bs.removed(2, 3),
			},
		},
	})
}

func TestRemovalCases(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	refused := func(id int, text string) kittest.Act { return bs.is(id, cephv1.OSDReplacementRefused, text) }
	policy := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true })
	do := func(f func(*fixture)) kittest.Act {
		return bs.act("a change outside", func(_ context.Context, b *fixture) error {
			f(b)
			return nil
		})
	}

	purge := bs.act("purge manually", func(ctx context.Context, b *fixture) error { return cephosd.PurgeUnchecked(2).Do(ctx, b.ceph) })
	stuckClose := do(func(b *fixture) { b.sim.Replacing(func(r *sim.Replacements) { r.FailClose = 100 }) })
	forecastFirst := do(func(b *fixture) {
		b.tamper = func(ctx context.Context) {
			if m, _, _ := b.places(ctx); !bool(m.OSDs[3].In) {
				if list := b.cluster(ctx).Status.CephStorage.Replacements; len(list) != 1 || list[0].Forecast == nil || list[0].Forecast.BytesToMove == 0 {
					b.violation("data moves while the status has %+v, want one entry with a forecast", list)
				}
				b.tamper = nil
			}
		}
	})
	offline := do(func(b *fixture) { b.sim.Kill("n2") })
	cordon := bs.act("cordon n2", func(ctx context.Context, b *fixture) error {
		return b.c.Patch(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n2"}},
			client.RawPatch(types.MergePatchType, []byte(`{"spec":{"unschedulable":true}}`)))
	})

	const iops = "osd_mclock_max_capacity_iops_hdd"
	measured := func(who string) kittest.Act { return bs.send("config set", "who", who, "name", iops, "value", "123") }
	inSpec := bs.edit(func(cl *cephv1.CephCluster) {
		cl.Spec.CephConfig = map[string]map[string]string{"osd.5": {iops: "123"}}
	})
	optionsLeft := bs.expect("only osd.3 has lost its option", func(ctx context.Context, b *fixture) error {
		all, err := config.New(b.ceph).Dump(ctx)
		for who, want := range map[string]bool{"osd.2": true, "osd.3": false, "osd.5": true} {
			if slices.ContainsFunc(all, func(o config.Option) bool { return o.Section == who && o.Name == iops }) != want {
				return fmt.Errorf("the options are %+v, want %s for %s: %t", all, iops, who, want)
			}
		}
		return err
	})

	deselect := bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.Storage.Nodes = cl.Spec.Storage.Nodes[:3] })
	scanKept := func(want bool) kittest.Act {
		return bs.expect(fmt.Sprint("the report and Job of n4 exist: ", want), func(ctx context.Context, b *fixture) error {
			for name, obj := range map[string]client.Object{spec.StatusMap("n4"): &corev1.ConfigMap{}, spec.JobName("n4"): &batchv1.Job{}} {
				if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: name}, obj); (err == nil) != want {
					return errors.Join(fmt.Errorf("want %s to exist: %t", name, want), err)
				}
			}
			return nil
		})
	}
	undeploy := bs.act("delete the Deployments of n4", func(ctx context.Context, b *fixture) (err error) {
		for _, id := range []int{6, 7} {
			b.asked[id] = true
			err = errors.Join(err, b.c.Delete(ctx, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: spec.Name(id)}}))
		}
		return err
	})

	reuseID := do(func(b *fixture) {
		b.tamper = func(ctx context.Context) {
			if m, _, _ := b.places(ctx); len(m.OSDs) == 5 {
				b.plug("n1", "sdz", 9)
				if id, _, err := b.sim.Prepare(ctx, "n1", "sdz", m.FSID); id != 3 || err != nil {
					b.violation("the new OSD is osd.%d, want osd.3: %v", id, err)
				}
				b.tamper = nil
				b.asked[3] = false
			}
		}
	})

	for name, s := range map[string]story{
		"forecast first": {
			cluster: small,
			acts: []kittest.Act{
				forecastFirst,
				bs.remove(3),
				bs.removed(3),
			},
		},
		"options": {
			cluster: small,
			acts: []kittest.Act{
				measured("osd.2"),
				measured("osd.3"),
				measured("osd.5"),
				inSpec,
				bs.remove(3, 5),
				bs.removed(3, 5),
				optionsLeft,
			},
		},
		"another id": {
			cluster: small,
			acts: []kittest.Act{
				bs.request(spec.Remove, "yes-really-remove-osd-4", 3),
				bs.reports("OSDRemoval=False Refused: osd.3: the annotation castellan.ceph.io/remove-osd"),
				bs.osds(6, 6),
			},
		},
		"another node": {
			cluster: two,
			acts: []kittest.Act{
				bs.request(spec.Remove, spec.NodeConfirmation("n1"), 3),
				refused(3, "yes-really-remove-osd-3"),
			},
		},
		"a needed node": {
			cluster: small,
			acts: []kittest.Act{
				bs.request(spec.Remove, spec.NodeConfirmation("n2"), 2),
				bs.is(2, cephv1.OSDReplacementAccepted, "waits until the cluster can lose osd.2, osd.3"),
				bs.osds(6, 6),
			},
		},
		"one too many": {
			cluster: small,
			acts: []kittest.Act{
				bs.remove(2, 3),
				bs.removed(2),
				refused(3, "only 2 are left"),
				bs.osds(5, 5),
			},
		},
		"two requests": {
			cluster: small,
			acts: []kittest.Act{
				bs.request(spec.Migrate, "no", 3),
				bs.remove(3),
				refused(3, "both a removal and a migration"),
			},
		},
		"one of a shared disk": {
			cluster: shared,
			acts: []kittest.Act{
				bs.guard(true, 3),
				bs.remove(3),
				bs.rescan(),
				bs.removed(3),
				bs.osds(11, 11),
			},
		},
		"no disk record": {
			cluster: small,
			acts: []kittest.Act{
				bs.fail(3),
				do(func(b *fixture) { b.pull(3) }),
				bs.rescan(),
				bs.unannotate(names.OSDRecordAnnotation, 3),
				bs.remove(3),
				bs.removed(3),
			},
		},
		"saved state lost": {
			cluster: small,
			acts: []kittest.Act{
				bs.holdData(),
				bs.remove(3),
				bs.unannotate(names.ReplacementStateAnnotation, 3),
				bs.moveData(),
				bs.is(3, "", "restore its CRUSH weight"),
				bs.osds(6, 5),
			},
		},
		"cancelled when stopped": {
			cluster: encrypted,
			acts: []kittest.Act{
				stuckClose,
				bs.remove(3),
				bs.is(3, cephv1.OSDReplacementDestroying, ""),
				bs.unannotate(names.RemoveAnnotation, 3),
				bs.asBefore(3),
			},
		},
		"id reused at once": {
			cluster: small,
			acts: []kittest.Act{
				reuseID,
				bs.remove(3),
				bs.rescan(),
				bs.osds(6, 6),
				bs.reports("phase Ready"),
			},
		},
		"refused, then id reused": {
			cluster: options{nodes: 3, disks: 1},
			acts: []kittest.Act{
				bs.fail(2),
				bs.remove(2),
				purge,
				refused(2, "Ceph has no osd.2"),
				do(func(b *fixture) {
					b.plug("n3", "sdy", 8)
					b.plug("n3", "sdz", 9)
					b.sim.Break("osd.2", false)
					b.asked[2] = false
				}),
				bs.rescan(),
				refused(2, "earlier osd.2"),
				bs.osds(4, 4),
			},
		},
		"a deleted node": {
			cluster: sealed,
			acts: []kittest.Act{
				do(func(b *fixture) {
					b.sim.Kill("n4")
					b.sim.DeleteNode("n4")
				}),
				bs.request(spec.Remove, spec.NodeConfirmation("n4"), 6, 7),
				bs.minute(),
				bs.removed(6, 7),
				scanKept(false),
			},
		},
		"a removed node": {
			cluster: two,
			acts: []kittest.Act{
				bs.request(spec.Remove, spec.NodeConfirmation("n4"), 6, 7),
				bs.removed(6, 7),
				scanKept(true),
				deselect,
				scanKept(false),
			},
		},
		"a node that may return": {
			cluster: two,
			acts: []kittest.Act{
				do(func(b *fixture) { b.sim.DeleteNode("n4") }),
				undeploy,
				deselect,
				scanKept(true),
			},
		},
		"a deselected node stays": {
			cluster: two,
			acts: []kittest.Act{
				policy,
				deselect,
				bs.osds(8, 8),
				scanKept(true),
			},
		},
		"policy": {
			cluster: small,
			acts: []kittest.Act{
				bs.fail(3),
				policy,
				bs.osds(6, 5),
				bs.outForAnHour(3),
				bs.removed(3),
			},
		},
		"policy, not safe": {
			cluster: small,
			acts: []kittest.Act{
				bs.holdData(),
				bs.fail(3),
				policy,
				bs.outForAnHour(3),
				bs.osds(6, 5),
			},
		},
		"policy, node offline": {
			cluster: two,
			acts: []kittest.Act{
				offline,
				bs.fail(2),
				bs.fail(3),
				policy,
				bs.outForAnHour(3),
				do(func(b *fixture) { b.sim.Revive("n2") }),
				bs.minute(),
				bs.osds(8, 6),
			},
		},
		"policy, node cordoned": {
			cluster: small,
			acts: []kittest.Act{
				bs.fail(3),
				policy,
				cordon,
				bs.outForAnHour(3),
				bs.osds(6, 5),
			},
		},
		"policy off": {
			cluster: small,
			acts: []kittest.Act{
				bs.fail(3),
				bs.request(spec.Remove, spec.AutoRemove, 3),
				bs.osds(6, 5),
			},
		},
		"policy, the OSD returns": {
			cluster: encrypted,
			acts: []kittest.Act{
				stuckClose,
				bs.fail(3),
				policy,
				bs.outForAnHour(3),
				bs.is(3, cephv1.OSDReplacementDestroying, ""),
				do(func(b *fixture) { b.sim.Break("osd.3", false) }),
				bs.send("osd in", "ids", []string{"3"}),
				bs.minute(),
				bs.asBefore(3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { bs.play(t, s.cluster, s.acts...) })
	}
}
