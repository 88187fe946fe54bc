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
func evictOSDs(node int) kittest.Act {
	return act("drain", func(ctx context.Context, f *fixture) error {
		var n corev1.Node
		var budget policyv1.PodDisruptionBudget
		var pods corev1.PodList
		var deployments appsv1.DeploymentList
		osds := client.MatchingLabels{"app": "rook-ceph-osd"}
		for _, err := range []error{
			f.client.Get(ctx, client.ObjectKey{Name: f.node(node)}, &n), f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-osd"}, &budget),
			f.client.List(ctx, &pods, osds), f.client.List(ctx, &deployments, osds),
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

		// Each covered OSD that is not ready uses up one of the allowed disruptions.
		allowed := budget.Spec.MaxUnavailable.IntValue()
		for _, d := range deployments.Items {
			if selector.Matches(labels.Set(d.Spec.Template.Labels)) && d.Status.ReadyReplicas == 0 {
				allowed--
			}
		}

		err = f.client.Update(ctx, &n)
		for _, pod := range pods.Items {
			covered := selector.Matches(labels.Set(pod.Labels))
			if err != nil || pod.Spec.NodeName != n.Name || covered && allowed < 1 {
				continue
			}
			err = f.client.Delete(ctx, &pod)
			if covered {
				allowed--
			}
			f.t.Logf("evicted osd.%s under the budget maxUnavailable=%s %v", pod.Labels["ceph-osd-id"], budget.Spec.MaxUnavailable, budget.Spec.Selector.MatchExpressions)
		}
		return err
	})
}

// A rollout has restarted an OSD. Its pod is ready, but it is still loading its PGs, so Ceph has it
// down and the rollout waits. A drain of another host must wait too.
func TestDrainWaitsForTheRollout(t *testing.T) {
	otherNode := 0
	f := playOnce(t, options{nodes: 3, disks: 2},
		threeNodeCluster(managePodBudgets),
		createPool(),
		act("OSDs are slow to boot", func(ctx context.Context, f *fixture) error {
			f.inv.pgsMustBeActive = false // checked once, at the end
			for _, flag := range []string{"noup", "noout"} {
				if _, err := f.ceph.Mon(ctx, ceph.Cmd("osd set", "key", flag)); err != nil {
					return err
				}
			}
			return nil
		}),
		act("edit the OSDs' pods", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {"example.com/x": "1"}}
			})
		}),
		act("the canary is booting", func(ctx context.Context, f *fixture) error {
			tree, err := cephosd.New(f.ceph).Tree(ctx)
			down := slices.DeleteFunc(slices.Clone(tree.Nodes), func(n cephosd.Node) bool { return n.Type != "osd" || n.Status == "up" })
			if err != nil || len(down) != 1 {
				return fmt.Errorf("down: %v: %w", down, err)
			}
			otherNode = 2
			if tree.Location(down[0].ID)["host"] == f.node(2) {
				otherNode = 3
			}
			t.Logf("the rollout waits for %s: %s", down[0].Name, f.ceph)
			return nil
		}),
		act("drain another host", func(ctx context.Context, f *fixture) error {
			return evictOSDs(otherNode).Do(ctx, &kittest.World{Data: f})
		}),
		act("kubectl drain retries", func(ctx context.Context, f *fixture) error {
			return evictOSDs(otherNode).Do(ctx, &kittest.World{Data: f})
		}),
	)
	f.inv.pgsMustBeActive = true
	if err := f.inv.checkPGsActive(); err != nil {
		t.Errorf("%v: %s", err, f.ceph)
	}
}

// A node has rebooted without being cordoned. Its OSDs are up again, and still lack the recent writes.
// A drain of another host must wait for the recovery.
func TestDrainWaitsForRecovery(t *testing.T) {
	f := playOnce(t, options{nodes: 3, disks: 2},
		threeNodeCluster(managePodBudgets),
		createPool(),
		act("a node crashes, and recovery will be slow", func(ctx context.Context, f *fixture) error {
			f.inv.pgsMustBeActive, f.inv.quorumMayBeLost = false, true
			f.sim.Kill(f.node(1))
			for _, flag := range []string{"noout", "norecover"} {
				if _, err := f.ceph.Mon(ctx, ceph.Cmd("osd set", "key", flag)); err != nil {
					return err
				}
			}
			return nil
		}),
		act("clients write, and the node returns", func(_ context.Context, f *fixture) error {
			f.ceph.PutData("data", 200, 2<<20)
			f.sim.Revive(f.node(1))
			return nil
		}),
		act("Ceph cannot spare another host", func(ctx context.Context, f *fixture) error {
			tree, err := cephosd.New(f.ceph).Tree(ctx)
			var ids []int
			for _, n := range tree.Nodes {
				if n.Type == "osd" && tree.Location(n.ID)["host"] == f.node(2) {
					ids = append(ids, n.ID)
				}
			}
			if err != nil {
				return err
			}
			answer, err := cephosd.New(f.ceph).OkToStop(ctx, 0, ids...)
			t.Logf("ok-to-stop %v: %v; %s", ids, answer.OK, f.ceph)
			if err == nil && answer.OK {
				err = fmt.Errorf("the scenario needs a refusal")
			}
			return err
		}),
		evictOSDs(2),
		evictOSDs(2),
	)
	if running := f.ceph.RunningOSDs(); len(running) < 6 {
		t.Errorf("only OSDs %v run, want all six: %s", running, f.ceph)
	}
}

func managePodBudgets(cl *cephv1.CephCluster) {
	cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
}

func uncordon(node int) kittest.Act {
	return act("uncordon", func(ctx context.Context, f *fixture) error {
		return f.client.Patch(ctx, &corev1.Node{Name: f.node(node)}, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"unschedulable":false}}`)))
	})
}

// expectRunningOSDs checks how many OSDs run.
func expectRunningOSDs(want int) kittest.Act {
	return asCheck(act("count the OSDs", func(_ context.Context, f *fixture) error {
		if running := f.ceph.RunningOSDs(); len(running) != want {
			return fmt.Errorf("OSDs %v run, want %d: %s", running, want, f.ceph)
		}
		return nil
	}))
}

// An unattended upgrade of three nodes finishes, and a rollout that begins meanwhile waits for each drain,
// even one that skips the upgrade checks.
func TestDrainAllNodesDuringARollout(t *testing.T) {
	testlevel.Slow(t)
	acts := []kittest.Act{setup(threeNodeCluster(managePodBudgets)), createPool()}
	for node := 1; node <= 3; node++ {
		edit := act("edit the OSDs' pods", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
				cl.Spec.Annotations, cl.Spec.SkipUpgradeChecks = cephv1.AnnotationsSpec{"osd": {"example.com/x": fmt.Sprint(node)}}, true
			})
		})
		checkAgain := act("check again", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.SkipUpgradeChecks = false })
		})
		acts = append(acts,
			evictOSDs(node),
			evictOSDs(node),
			expectRunningOSDs(4),
			edit,
			expectRunningOSDs(4),
			checkAgain,
			uncordon(node),
			expectRunningOSDs(6),
		)
	}
	run(t, options{nodes: 3, disks: 2}, append(acts, expectReady(counts{osds: 6, mons: 3}))...)
}

// The plugin has got the disruption budget's permission to stop mon a, when the user lowers the count from five to three.
// Ceph still has a mon in quorum for seconds after it is told to stop, so no mon may be removed until that permission expires.
func TestMonRemovalWaitsForAnotherStop(t *testing.T) {
	withMons := func(n int) func(*cephv1.CephCluster) { return func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = n } }
	grant := act("the plugin is granted mon a, and the count is lowered", func(ctx context.Context, f *fixture) error {
		cl, err := f.getCluster(ctx)
		// The creation time of a new object tells the simulated time.
		clock := &corev1.ConfigMap{Namespace: f.ns, Name: "clock"}
		if err = errors.Join(err, f.client.Create(ctx, clock)); err != nil {
			return err
		}
		asker := budget.Budget{Cluster: cl, Cache: f.client, Live: f.client, Ceph: f.ceph, Now: clock.CreationTimestamp.Time}
		answer, err := asker.AskMons(ctx, budget.Request{Holder: "the plugin", Daemons: []string{"mon.a"}})
		if err != nil || answer.Refusal != nil {
			return fmt.Errorf("%v: %w", answer.Refusal, err)
		}
		ledger, _ := kube.ToCreate(f.client.Scheme(), answer.Claim[0])
		return errors.Join(f.client.Create(ctx, ledger), f.editCluster(ctx, withMons(3)))
	})
	idle := act("the plugin has vanished", func(context.Context, *fixture) error { return nil })
	playOnce(t, options{nodes: 5, disks: 1},
		threeNodeCluster(withMons(5)),
		grant,
		asCheck(act("no mon is removed", monsAre("a,b,c,d,e"))),
		idle,
		idle,
		expectReady(counts{osds: 3, mons: 3}),
	)
}
