package crash

import (
	"context"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// effectsWith counts the operator's effects whose description contains text.
func (s story) effectsWith(text string) (n int) {
	for _, e := range s.operator.Effects() {
		if strings.Contains(e.What, text) {
			n++
		}
	}
	return n
}

func (s story) pdbNames() (list []string) {
	var budgets policyv1.PodDisruptionBudgetList
	s.must(s.client.List(s.ctx, &budgets))
	for _, b := range budgets.Items {
		list = append(list, b.Name)
	}
	return list
}

// An OSD whose encryption key has not been checked for years might not start again. That holds the drain of its own node
// until the key is checked, and no other drain.
func TestLockedOSDHoldsOnlyItsNode(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "encrypted PVCs", Pool: "size 3"})
	var key corev1.Secret
	s.must(s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: osdkey.SecretName(osdkey.Needed(s.osdsOn(s.node(1))[0].Labels))}, &key))
	key.Labels[names.DoNotReconcileLabel] = "true" // so it is not checked again
	key.Annotations[names.KeyCheckedAnnotation] = "2020-01-01T00:00:00Z"
	s.must(s.client.Update(s.ctx, &key), s.idle(), s.drain(s.node(1)), s.idle())
	s.expect("OSDs on the locked OSD's node", len(s.osdsOn(s.node(1))), 2)
	s.expectMessage(names.ComponentDisruption, "could not start again")
	s.must(s.uncordon(s.node(1)), s.idle())
	s.expectDrainEnds(s.node(2))

	delete(key.Labels, names.DoNotReconcileLabel)
	s.must(s.client.Update(s.ctx, &key), s.uncordon(s.node(2)))
	s.expectDrainEnds(s.node(1))
	s.must(s.editCluster(s.ctx, func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = new(false) }), s.idle())
	s.expect("PDBs without managePodBudgets", len(s.pdbNames()), 0)
}

// An OSD takes 20 minutes to start after an edit. It must stay in meanwhile, and that must not look like a node's maintenance.
func TestSlowStartGetsNoOut(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
	s.sim.ReportContainers()
	s.must(s.idle())
	s.sim.SlowStart("osd.0", 20*time.Minute)
	s.must(s.editCluster(s.ctx, func(cl *cephv1.CephCluster) {
		cl.Spec.Annotations = cephv1.AnnotationsSpec{"osd": {editAnnotation: "slow"}}
	}), s.idle())
	s.passMinutes(15)
	s.expectMessage(names.ComponentOSD, "still starting: osd.0")
	s.expect("OSDs that are in", s.osdsIn(), 6)
	s.expect("the condition NodeMaintenance", s.message(names.ConditionNodeMaintenance), "")
	s.passMinutes(8)
	s.must(s.wait(settle), s.idle(), s.healthy())
}

// hungMgrs answers no mgr command.
type hungMgrs struct{ flakyCeph }

func (hungMgrs) Mgr(_ context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
}

// The active mgr answers no command. The operator reports that, and fails over to the standby, but only within limits.
func TestHungMgrIsFailedOver(t *testing.T) {
	const failover = "failing over from mgr."
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
	hung := hungMgrs{flakyCeph{s: s.simulation}}
	hung.Cluster.Cluster = s.ceph
	s.connect = func() ceph.Commander { return hung }
	s.operator.Restart()
	s.passMinutes(4)
	s.expectMessage(names.ConditionMgrUnresponsive, "mgr.a is active but does not answer")
	s.expect("the cluster is degraded", strings.Contains(s.message(names.ConditionDegraded), "=True"), true)
	s.expect("failovers after 4 minutes", s.effectsWith(failover), 0)
	s.passMinutes(12)
	s.expectMessage(names.ConditionMgrUnresponsive, "mgr.b is active but does not answer the operator; a failover is due")
	s.expect("failovers after 16 minutes", s.effectsWith(failover), 1)

	s.editDeployment("mgr-b", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	s.operator.Advance(time.Hour)
	s.passMinutes(1)
	s.expect("failovers with do-not-reconcile", s.effectsWith(failover), 1)

	// A failover also needs a standby.
	s.editDeployment("mgr-b", func(d *appsv1.Deployment) { delete(d.Labels, names.DoNotReconcileLabel) })
	s.ceph.StopMgr("a")
	s.passMinutes(1)
	s.expectMessage(names.ConditionMgrUnresponsive, "there is no standby")
	s.ceph.BootMgr("a")
	s.passMinutes(1)
	s.expect("failovers with a standby", s.effectsWith(failover), 2)

	// Once both mgrs have hung, the next failover waits for a day.
	s.operator.Advance(time.Hour)
	s.passMinutes(7)
	s.expect("failovers once each mgr has been tried", s.effectsWith(failover), 2)
	s.operator.Advance(24 * time.Hour)
	s.passMinutes(1)
	s.expect("failovers a day later", s.effectsWith(failover), 3)
}

// The pod of an MDS is deleted once the MDS has been missing from Ceph's map for several minutes without a break.
func TestHungMDSIsRestarted(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "filesystem"})
	registered := func() bool {
		fsmap, err := fs.New(s.ceph).Dump(s.ctx)
		s.must(err)
		return fsmap.Daemons()["fs-a"].Up()
	}

	s.operator.Advance(5 * time.Minute)
	s.ceph.StopMDS("fs-a")
	s.passMinutes(3)
	s.ceph.BootMDS("fs-a", "fs") // that absence must not count towards the next
	s.passMinutes(1)
	s.ceph.StopMDS("fs-a")
	s.passMinutes(4)
	s.must(s.idle())
	s.expect("the MDS is back after 4 minutes", registered(), false)
	s.passMinutes(3)
	s.must(s.idle())
	s.expect("the MDS is back after 7 minutes", registered(), true)
	s.expect("restarts", s.effectsWith("deleting Pod "+s.ns+"/rook-ceph-mds"), 1)
}
