package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// evictOSDs is one pass of kubectl drain: it cordons a node, and evicts the OSD pods that the
// PodDisruptionBudget allows.
func evictOSDs(bs fixtures, node int) kittest.Act {
	return bs.act("drain", func(ctx context.Context, b *fixture) error {
		var n corev1.Node
		var budget policyv1.PodDisruptionBudget
		var pods corev1.PodList
		var deployments appsv1.DeploymentList
		osds := client.MatchingLabels{"app": "rook-ceph-osd"}
		for _, err := range []error{
			b.c.Get(ctx, client.ObjectKey{Name: b.node(node)}, &n), b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-osd"}, &budget),
			b.c.List(ctx, &pods, osds), b.c.List(ctx, &deployments, osds),
		} {
			if err != nil {
				return err
			}
		}
		n.Spec.Unschedulable = true
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err != nil {
			return err
		}
		allowed := budget.Spec.MaxUnavailable.IntValue()
		for _, d := range deployments.Items {
			if selector.Matches(labels.Set(d.Spec.Template.Labels)) && d.Status.ReadyReplicas == 0 {
				allowed--
			}
		}
		err = b.c.Update(ctx, &n)
		for _, pod := range pods.Items {
			covered := selector.Matches(labels.Set(pod.Labels))
			if err != nil || pod.Spec.NodeName != n.Name || covered && allowed < 1 {
				continue
			}
			if err = b.c.Delete(ctx, &pod); covered {
				allowed--
			}
			b.t.Logf("evicted osd.%s under the budget maxUnavailable=%s %v", pod.Labels["ceph-osd-id"], budget.Spec.MaxUnavailable, budget.Spec.Selector.MatchExpressions)
		}
		return err
	})
}

// A rollout has restarted an OSD. Its pod is ready, but it is still loading its PGs, so Ceph has it
// down and the rollout waits. A drain of another host must wait too.
func TestDrainWaitsForTheRollout(t *testing.T) {
	bs := fixtures{}
	other := 0
	b := playOnce(t, options{nodes: 3, disks: 2},
		threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = true }), pool(bs),
		bs.act("OSDs are slow to boot", func(ctx context.Context, b *fixture) error {
			b.inv.strict = false // reported below
			for _, flag := range []string{"noup", "noout"} {
				if _, err := b.ceph.Mon(ctx, ceph.Cmd("osd set", "key", flag)); err != nil {
					return err
				}
			}
			return nil
		}),
		bs.act("edit the OSDs' pods", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {"example.com/x": "1"}}
			})
		}),
		bs.act("the canary is booting", func(ctx context.Context, b *fixture) error {
			tree, err := cephosd.New(b.ceph).Tree(ctx)
			down := slices.DeleteFunc(slices.Clone(tree.Nodes), func(n cephosd.Node) bool { return n.Type != "osd" || n.Status == "up" })
			if err != nil || len(down) != 1 {
				return fmt.Errorf("down: %v: %w", down, err)
			}
			if other = 2; tree.Location(down[0].ID)["host"] == b.node(2) {
				other = 3
			}
			t.Logf("the rollout waits for %s: %s", down[0].Name, b.ceph)
			return nil
		}),
		bs.act("drain another host", func(ctx context.Context, b *fixture) error {
			return evictOSDs(bs, other).Do(ctx, &kittest.World{Data: b})
		}),
		bs.act("kubectl drain retries", func(ctx context.Context, b *fixture) error {
			return evictOSDs(bs, other).Do(ctx, &kittest.World{Data: b})
		}),
	)
	b.inv.strict = true
	if err := b.inv.placement(); err != nil {
		t.Errorf("%v: %s", err, b.ceph)
	}
}

// A node has rebooted without being cordoned. Its OSDs are up again, and still lack the recent writes.
// A drain of another host must wait for the recovery.
func TestDrainWaitsForRecovery(t *testing.T) {
	bs := fixtures{}
	b := playOnce(t, options{nodes: 3, disks: 2},
		threeNodeCluster(bs, func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = true }), pool(bs),
		bs.act("a node crashes, and recovery will be slow", func(ctx context.Context, b *fixture) error {
			b.inv.strict, b.inv.lost = false, true
			b.sim.Kill(b.node(1))
			for _, flag := range []string{"noout", "norecover"} {
				if _, err := b.ceph.Mon(ctx, ceph.Cmd("osd set", "key", flag)); err != nil {
					return err
				}
			}
			return nil
		}),
		bs.act("clients write, and the node returns", func(_ context.Context, b *fixture) error {
			b.ceph.PutData("data", 200, 2<<20)
			b.sim.Revive(b.node(1))
			return nil
		}),
		bs.act("Ceph cannot spare another host", func(ctx context.Context, b *fixture) error {
			tree, err := cephosd.New(b.ceph).Tree(ctx)
			var ids []int
			for _, n := range tree.Nodes {
				if n.Type == "osd" && tree.Location(n.ID)["host"] == b.node(2) {
					ids = append(ids, n.ID)
				}
			}
			if err != nil {
				return err
			}
			answer, err := cephosd.New(b.ceph).OkToStop(ctx, 0, ids...)
			if t.Logf("ok-to-stop %v: %v; %s", ids, answer.OK, b.ceph); err == nil && answer.OK {
				err = fmt.Errorf("the scenario needs a refusal")
			}
			return err
		}),
		evictOSDs(bs, 2), evictOSDs(bs, 2),
	)
	if running := b.ceph.RunningOSDs(); len(running) < 6 {
		t.Errorf("only OSDs %v run: %s", running, b.ceph)
	}
}

func managePodBudgets(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = true }

func uncordon(bs fixtures, node int) kittest.Act {
	return bs.act("uncordon", func(ctx context.Context, b *fixture) error {
		return b.c.Patch(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: b.node(node)}}, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"unschedulable":false}}`)))
	})
}

func osdsRunning(bs fixtures, want int) kittest.Act {
	return asCheck(bs.act("count the OSDs", func(_ context.Context, b *fixture) error {
		if running := b.ceph.RunningOSDs(); len(running) != want {
			return fmt.Errorf("OSDs %v run, want %d: %s", running, want, b.ceph)
		}
		return nil
	}))
}

// An unattended upgrade of three nodes finishes, and a rollout that begins meanwhile waits for each drain,
// even one that skips the upgrade checks.
func TestDrainAllNodesDuringARollout(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	acts := []kittest.Act{setup(threeNodeCluster(bs, managePodBudgets)), pool(bs)}
	for node := 1; node <= 3; node++ {
		edit := bs.act("edit the OSDs' pods", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations, cl.Spec.SkipUpgradeChecks = cephv1.AnnotationsSpec{"osd": {"example.com/x": fmt.Sprint(node)}}, true
			})
		})
		checkAgain := bs.act("check again", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.SkipUpgradeChecks = false })
		})
		acts = append(acts, evictOSDs(bs, node), evictOSDs(bs, node), osdsRunning(bs, 4), edit, osdsRunning(bs, 4), checkAgain, uncordon(bs, node), osdsRunning(bs, 6))
	}
	run(t, bs, options{nodes: 3, disks: 2}, append(acts, expectReady(bs, 6, 3))...)
}

// Ceph still has mon a in quorum for seconds after it is told to stop.
func TestMonRemovalWaitsForAnotherStop(t *testing.T) {
	bs := fixtures{}
	count := func(n int) func(*cephv1.CephCluster) { return func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = n } }
	grant := bs.act("the plugin is granted mon a, and the count is lowered", func(ctx context.Context, b *fixture) error {
		cl, err := b.get(ctx)
		clock := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: "clock"}}
		if err = errors.Join(err, b.c.Create(ctx, clock)); err != nil {
			return err
		}
		asker := budget.Budget{Cluster: cl, Cache: b.c, Live: b.c, Ceph: b.ceph, Now: clock.CreationTimestamp.Time}
		answer, err := asker.AskMons(ctx, budget.Request{Holder: "the plugin", Daemons: []string{"mon.a"}})
		if err != nil || answer.Refusal != nil {
			return fmt.Errorf("%v: %w", answer.Refusal, err)
		}
		ledger, _ := kube.ToCreate(b.c.Scheme(), answer.Claim[0])
		return errors.Join(b.c.Create(ctx, ledger), b.edit(ctx, count(3)))
	})
	idle := bs.act("the plugin has vanished", func(context.Context, *fixture) error { return nil })
	playOnce(t, options{nodes: 5, disks: 1}, threeNodeCluster(bs, count(5)), grant, asCheck(bs.act("no mon is removed", monsAre("a,b,c,d,e"))),
		idle, idle, expectReady(bs, 3, 3))
}
