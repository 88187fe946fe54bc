package crash

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// These tests check that drains and rollouts end although something else is slow or broken.

// drainLimit is generous: a drain that Ceph can spare takes a few rounds.
const drainLimit = 20 * time.Minute

// storyInZones creates a healthy cluster with one node in each zone, and these pools.
func storyInZones(t *testing.T, of shape, change func(*cephv1.ClusterSpec), pools ...cephv1.NamedBlockPoolSpec) story {
	o := options{nodes: of.Nodes, ownedOnly: true, labels: func(i int) []string { return []string{corev1.LabelTopologyZone, fmt.Sprint("z", i)} }}
	s := story{newSimulation(t, of, newWorld(t, o).Data.(*fixture), o, kittest.Epoch()), t}
	cl := of.cluster(s.fixture)
	change(&cl.Spec)
	s.must(s.client.Create(s.ctx, cl), s.idle())
	s.ceph.SetOption("global", "osd_pool_default_pg_num", "16")
	for i, p := range pools {
		s.must(s.client.Create(s.ctx, &cephv1.CephBlockPool{Namespace: s.ns, Name: fmt.Sprint("p", i), Spec: p}))
	}
	s.must(s.idle(), s.wait(settle), s.idle(), s.wait(settle), s.idle(), s.healthy())
	s.write(0)
	return s
}

// replicatedOver returns the spec of a replicated pool with a failure domain.
func replicatedOver(domain string, size uint) (p cephv1.NamedBlockPoolSpec) {
	p.FailureDomain, p.Replicated.Size = domain, size
	return p
}

// expectOkToStop expects Ceph's ok-to-stop to accept the OSDs of a node.
func (s story) expectOkToStop(node string) {
	s.t.Helper()
	var ids []int
	for _, o := range s.osdsOn(node) {
		ids = append(ids, o.id)
	}
	answer, err := cephosd.New(s.ceph).OkToStop(s.ctx, 0, ids...)
	s.must(err)
	s.expect(fmt.Sprint("ok-to-stop ", ids), answer.OK, true)
}

// expectDrainEnds drains a node, and expects its mons and OSDs to be gone within drainLimit. If they are not, it logs
// whether the drain ends within a day. The node stays cordoned.
func (s story) expectDrainEnds(node string) {
	s.t.Helper()
	began := s.operator.Now()
	until := func(limit, step time.Duration) bool {
		for len(s.daemonsOn(node)) > 0 && s.operator.Now().Sub(began) < limit {
			s.must(s.wait(step))
		}
		return len(s.daemonsOn(node)) == 0
	}

	s.must(s.drain(node))
	if until(2*time.Minute, cephtest.TickLength) || until(drainLimit, 4*time.Minute) {
		s.t.Logf("%s is drained after %v", node, s.operator.Now().Sub(began))
		return
	}

	s.t.Errorf("after %v, the drain of %s still waits for %v; PGs %v\n%s", drainLimit, node, s.daemonsOn(node), s.pgStates(), s.message(names.ComponentDisruption))
	ended := until(2*time.Hour, 10*time.Minute) || until(24*time.Hour, 6*time.Hour)
	s.t.Logf("after %v: ended %v, with %d of %d OSDs in; PGs %v", s.operator.Now().Sub(began).Round(time.Minute), ended, s.osdsIn(), len(s.osds()), s.pgStates())
}

// failDisk fails an OSD's disk for good. Unlike killDisk, it does not check that Ceph can survive that.
func (s story) failDisk(o osd) {
	s.fault("the disk of osd.%d fails", o.id)
	s.deadDisks[o.uuid] = true
	s.sim.Break(o.uuid, true)
	s.ceph.StopOSD(o.id)
	s.ceph.WipeOSD(o.id)
}

// A drain must evict all OSDs of a node, even if some pool has a failure domain that is smaller than a node.
func TestDrainTakesTheWholeNode(t *testing.T) {
	// The guide recommends portable OSDs. Each of them is a CRUSH host, which is the failure domain of Ceph's own pool .mgr.
	data, mgr := replicatedOver("zone", 3), replicatedOver("zone", 3)
	mgr.Name, mgr.EnableCrushUpdates = ".mgr", new(true)
	for name, pools := range map[string][]cephv1.NamedBlockPoolSpec{"control with .mgr over zones": {data, mgr}, "portable OSDs in three zones": {data}} {
		t.Run(name, func(t *testing.T) {
			s := storyInZones(t, shape{Nodes: 3, OSDs: "PVCs"}, func(c *cephv1.ClusterSpec) { c.Storage.StorageClassDeviceSets[0].Portable = true }, pools...)
			s.expect("OSDs on the node", len(s.osdsOn(s.node(1))), 2)
			s.expectOkToStop(s.node(1))
			s.expectDrainEnds(s.node(1))
		})
	}

	// drains.md promises that a pool of size 1 does not block a drain. pool-test.yaml has the domain osd.
	for name, domain := range map[string]string{"control with a scratch pool": "host", "scratch pool over OSDs": "osd"} {
		t.Run(name, func(t *testing.T) {
			s := storyInZones(t, shape{Nodes: 3, OSDs: "raw"}, func(*cephv1.ClusterSpec) {}, replicatedOver("host", 3), replicatedOver(domain, 1))
			s.expectDrainEnds(s.node(1))
		})
	}
}

// waitWithAffinity lets hours pass. Meanwhile, it gives each pod that has no node yet and requires a pod affinity
// a nodeSelector for the node of its peer, unless the pod tolerates a cordon.
func (s story) waitWithAffinity(hours int) {
	toleratesCordon := func(t corev1.Toleration) bool { return t.Key == "" || t.Key == corev1.TaintNodeUnschedulable }
	for range hours / 5 {
		s.operator.Advance(5 * time.Hour)
		for quiet := 0; quiet < 3; quiet++ {
			busy, err := s.step()
			var pods, peers corev1.PodList
			s.must(err, s.client.List(s.ctx, &pods))
			if busy {
				quiet = 0
			}
			for _, p := range pods.Items {
				a := p.Spec.Affinity
				if p.Spec.NodeName != "" || p.Spec.NodeSelector != nil || a == nil || a.PodAffinity == nil || slices.ContainsFunc(p.Spec.Tolerations, toleratesCordon) {
					continue
				}
				s.must(s.client.List(s.ctx, &peers, client.MatchingLabels(a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector.MatchLabels)))
				p.Spec.NodeSelector = map[string]string{corev1.LabelHostname: peers.Items[0].Spec.NodeName}
				s.must(s.client.Update(s.ctx, &p))
			}
		}
	}
}

// The operator regularly checks the keys of encrypted OSDs. On Friday a node is cordoned, or one of its OSDs gets the label
// do-not-reconcile, which could keep that check from running. On Monday a drain must still end. No key is ever rotated.
func TestUncheckedKeyBlocksNoDrain(t *testing.T) {
	for _, c := range []struct {
		name string
		// friday is what happens to node 1, and drained is the node that is drained on Monday.
		friday  string
		drained int
	}{
		{name: "control", drained: 1},
		{name: "the cordoned node", friday: "cordon", drained: 1},
		{name: "another node", friday: "cordon", drained: 2},
		{name: "do-not-reconcile", friday: "label", drained: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 3, OSDs: "encrypted PVCs", Pool: "size 3"})
			switch c.friday {
			case "cordon":
				s.must(s.drain(s.node(1)))
				delete(s.draining, s.node(1)) // nothing is evicted yet
			case "label":
				s.editDeployment(fmt.Sprint("osd-", s.osdsOn(s.node(1))[0].id), func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
			}
			s.waitWithAffinity(60)
			s.expectOkToStop(s.node(c.drained))
			t.Log(s.message(names.ComponentEncryption))
			s.expectDrainEnds(s.node(c.drained))
		})
	}
}

// As with Rook, the mons get no PodDisruptionBudget if managePodBudgets is false. So a second drain ends too, although it
// breaks the quorum.
func TestNoBudgetsUnlessManaged(t *testing.T) {
	s := storyInZones(t, shape{Nodes: 3, OSDs: "raw"}, func(c *cephv1.ClusterSpec) { c.DisruptionManagement.ManagePodBudgets = new(false) }, replicatedOver("host", 3))
	s.expectDrainEnds(s.node(1))

	// The user is shutting all nodes down, so every outage from now on counts as their fault.
	s.inv.quorumMayBeLost, s.lastFault = true, 1<<30
	s.expectDrainEnds(s.node(2))
}

// slowMgr answers each command after a delay, which it counts against the caller's deadline instead of sleeping.
type slowMgr struct {
	flakyCeph
	delay time.Duration
	// spent holds the delays so far, by the deadline against which they count.
	spent map[time.Time]time.Duration
}

func (m slowMgr) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	if deadline, ok := ctx.Deadline(); ok {
		if m.spent[deadline] += m.delay; m.spent[deadline] > time.Until(deadline) {
			return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
		}
	}
	return m.flakyCeph.Mgr(ctx, cmd)
}

// A mgr that is slow, but answers every command, delays a node upgrade and does not end it.
func TestSlowMgrDoesNotEndDrains(t *testing.T) {
	for name, delay := range map[string]time.Duration{"control": 500 * time.Millisecond, "1.1s for each command": 1100 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
			slow := slowMgr{s: s.simulation, delay: delay, spent: map[time.Time]time.Duration{}}
			slow.Cluster.Cluster, slow.T = s.ceph, t
			s.connect = func() ceph.Commander { return slow }
			s.operator.Restart()
			s.expectDrainEnds(s.node(1))
			s.must(s.uncordon(s.node(1)), s.wait(15*time.Minute), s.idle())
			s.expectOkToStop(s.node(2))
			s.expectDrainEnds(s.node(2))
		})
	}
}

// A disk failed long ago, and Ceph has recovered. One read of the operator fails during the drain of another node.
func TestDrainSurvivesOneAPIError(t *testing.T) {
	for name, failures := range map[string]int{"control": 0, "one failed read": 1} {
		t.Run(name, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
			s.failDisk(s.osdsOn(s.node(3))[0])
			s.must(s.wait(2*time.Hour), s.idle(), s.annotate(s.ctx, names.NodeMaintenanceAnnotation, s.node(1)), s.idle())
			s.expectOkToStop(s.node(1))
			s.store.Fail(func(verb, kind string, key types.NamespacedName) error {
				readsPDB := s.operating && verb == "get" && kind == "PodDisruptionBudget" && key.Name == budget.OSDPDB
				if readsPDB && failures > 0 && s.lastEviction > 0 && readsLive() {
					failures--
					return apierrors.NewInternalError(errors.New("etcdserver: leader changed"))
				}
				return nil
			})
			s.expectDrainEnds(s.node(1))
			s.expect("failures that were not injected", failures, 0)
		})
	}
}

// An OSD has run the new version for an hour, as have others, when its disk or its node fails. Ceph recovers, and
// the upgrade must then reach all other OSDs.
func TestRolloutOutlivesAnUnrelatedFailure(t *testing.T) {
	for _, failure := range []string{"control", "disk", "node"} {
		t.Run(failure, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 5, OSDs: "raw", Pool: "size 3"})
			running := func(image string) []osd {
				return slices.DeleteFunc(s.osds(), func(o osd) bool {
					return o.Spec.Template.Spec.Containers[0].Image != image || o.Status.ReadyReplicas == 0
				})
			}
			s.must(s.happen("upgrade", 0))
			for rounds := 0; len(running(newImage)) < 4 && rounds < 500; rounds++ {
				_, err := s.step()
				s.must(err)
			}
			// The pause stands for the hours that a large cluster takes.
			s.must(s.annotate(s.ctx, names.PauseRolloutAnnotation, "true"), s.wait(time.Hour), s.idle())
			switch updated := running(newImage)[0]; failure {
			case "control": // an OSD that the upgrade has not reached yet
				s.failDisk(running(oldImage)[0])
			case "disk":
				s.failDisk(updated)
			case "node":
				s.powerOff(spec.HostOf(updated.Deployment))
			}
			s.must(
				s.idle(),
				s.annotate(s.ctx, names.PauseRolloutAnnotation, ""),
				s.wait(time.Hour),
				s.idle(),
				s.wait(23*time.Hour),
				s.idle(),
			)
			if old := running(oldImage); len(old) > 0 {
				t.Errorf("a day later, %d OSDs run the new version and %d the old; PGs %v\n%s", len(running(newImage)), len(old), s.pgStates(), s.message(names.ComponentOSD))
			}
		})
	}
}

// All nodes are drained in turn. Each drain evicts the operator too, which is away for two minutes. No data may become unavailable.
func TestNodeUpgradeEvictsTheOperator(t *testing.T) {
	for _, layout := range []string{"raw", "encrypted PVCs"} {
		t.Run(layout, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 3, OSDs: layout, Pool: "filesystem"})
			for _, node := range s.nodes() {
				s.must(s.drain(node))
				for range 2 * time.Minute / cephtest.TickLength {
					s.operator.Advance(cephtest.TickLength)
					_, evictErr := s.sim.Evict(s.ctx, node)
					_, err := s.fixture.step(s.ctx)
					s.must(evictErr, err, s.inv.flush(), s.checkAvailability(false))
				}
				s.operator.Restart()
				s.expectDrainEnds(node)
				s.write(0)
				s.must(s.uncordon(node))
			}
			s.must(s.converge())
		})
	}
}

// readsLive reports whether the current request is the disruption budget's read of the API server. Only the call stack
// tells it from a read of the cache, because both use one store here.
func readsLive() bool { return strings.Contains(string(debug.Stack()), "budget.Budget.Evictions") }
