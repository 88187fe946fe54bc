package crash

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
)

// storyWithMounts creates a cluster whose storage nodes also mount volumes, as most do. With fencing, it has the
// timeout of the production example.
func storyWithMounts(t *testing.T, of shape, fencing bool) story {
	s := storyOf(t, of)
	s.sim.ReportContainers()
	s.apps = &apptest.World{Client: s.client, Ceph: s.ceph, ClusterID: s.ns, Now: s.operator.Now}
	for i, name := range s.nodes() {
		ip := fmt.Sprint("192.0.2.", i+1)
		s.apps.Machines = append(s.apps.Machines, apptest.Machine{Name: name, NodeIP: ip, ClientIPs: []string{ip}})
		s.apps.Volumes = append(s.apps.Volumes, apptest.Volume{Name: fmt.Sprint("db-", i+1), Pool: "p", First: name, ExclusiveLock: true})
	}
	if fencing {
		s.must(s.changeSpec("fence lost nodes", func(c *cephv1.ClusterSpec) { c.NodeFencing.Timeout = &metav1.Duration{Duration: 2 * time.Minute} }))
	}
	s.must(s.idle(), s.wait(settle), s.idle(), s.healthy(), s.volumesAreServed())
	return s
}

func (s story) loseNode(name string)      { s.must(s.cutOff(name)) }
func (s story) reconnectNode(name string) { s.must(s.reconnect(name)) }

// runFor lets minutes pass, one at a time.
func (s story) runFor(minutes int) {
	for range minutes {
		s.must(s.wait(time.Minute))
	}
}

// describeLoss describes the running daemons, the PGs and status.lostNodes.
func (s story) describeLoss() string {
	cl, err := s.getCluster(s.ctx)
	s.must(err)
	text := fmt.Sprintf("mons %v and OSDs %v run; PGs %v", s.ceph.RunningMons(), s.ceph.RunningOSDs(), s.pgStates())
	for _, n := range cl.Status.LostNodes {
		text += fmt.Sprintf("\n%s %s %s: %s (%s)", n.Name, n.State, n.Reason, n.Message, n.Hint)
	}
	return text
}

// Switches restart, and each takes some nodes off the network for five minutes. No machine reboots. A fence is about a
// node's mounts: its mon and OSDs must come back with the network, as they do without fencing.
func TestCephReturnsAfterANetworkOutage(t *testing.T) {
	for name, c := range map[string]struct {
		shape
		// outages happen one after another. Each lists the nodes that it cuts off.
		outages [][]int
	}{
		"one node of three":      {shape: shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}, outages: [][]int{{1}}},
		"a zone":                 {shape: shape{Nodes: 6, OSDs: "raw, zones", Pool: "size 3"}, outages: [][]int{{1, 4}}},
		"five nodes, one by one": {shape: shape{Nodes: 5, OSDs: "raw", Pool: "size 3"}, outages: [][]int{{5}, {4}, {3}, {2}, {1}}},
	} {
		for variant, fencing := range map[string]bool{"control": false, "fencing": true} {
			t.Run(name+"/"+variant, func(t *testing.T) {
				s := storyWithMounts(t, c.shape, fencing)
				for _, nodes := range c.outages {
					for _, i := range nodes {
						s.loseNode(s.node(i))
					}
					s.runFor(5)
					for _, i := range nodes {
						s.reconnectNode(s.node(i))
					}
					s.runFor(10)
				}
				s.must(s.wait(time.Hour), s.wait(23*time.Hour))
				if len(s.ceph.RunningOSDs()) < 2*c.Nodes || len(s.ceph.RunningMons()) < 3 {
					t.Errorf("want all OSDs and mons to run, since every node has been Ready for a day: %s", s.describeLoss())
				}
			})
		}
	}
}

// Two of three nodes fail, ten minutes apart. The first boots again, which is enough for a quorum.
func TestRebootedNodeRestoresTheQuorum(t *testing.T) {
	for variant, fencing := range map[string]bool{"control": false, "fencing": true} {
		t.Run(variant, func(t *testing.T) {
			s := storyWithMounts(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}, fencing)
			s.loseNode(s.node(1))
			s.runFor(10)
			s.loseNode(s.node(2))
			s.runFor(2)
			s.reconnectNode(s.node(1))
			s.apps.Reboot(s.node(1))
			s.must(s.wait(time.Hour), s.annotate(s.ctx, names.UnfenceNodesAnnotation, s.node(1)), s.wait(23*time.Hour))
			if _, err := cephmon.New(s.ceph).QuorumStatus(s.ctx); err != nil {
				t.Errorf("no quorum a day after the reboot, even with node unfence: %s", s.describeLoss())
			}
		})
	}
}

// An adopted daemon keeps the former operator's pod template, which does not tolerate the taint of a fenced node.
// It must still run again once its node is reconnected, while the fence lasts.
func TestAdoptedDaemonsReturnToAFencedNode(t *testing.T) {
	const fencing = true
	s := storyWithMounts(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}, fencing)

	// Make the daemons of the first node look adopted: they have no tolerations, and the operator leaves their templates alone.
	var daemons appsv1.DeploymentList
	s.must(s.client.List(s.ctx, &daemons))
	for _, d := range daemons.Items {
		if slices.Contains(s.daemonsOn(s.node(1)), d.Spec.Template.Labels["ceph_daemon_type"]+"."+d.Spec.Template.Labels["ceph_daemon_id"]) {
			d.Spec.Template.Spec.Tolerations = nil
			d.Labels[names.DoNotReconcileLabel] = "true"
			s.must(s.client.Update(s.ctx, &d))
		}
	}

	s.fault("restart the daemons of a node")
	s.runFor(2)

	s.loseNode(s.node(1))
	s.runFor(5)
	s.reconnectNode(s.node(1))
	s.runFor(3)
	fenced := strings.Contains(s.describeLoss(), "Fenced AwaitingReboot")
	if !fenced || len(s.ceph.RunningOSDs()) < 6 || len(s.ceph.RunningMons()) < 3 {
		t.Errorf("want three mons and six OSDs beside a fence: %s", s.describeLoss())
	}
}

// reportOf returns the problems of a component with their remedies, in one line.
func reportOf(cl *cephv1.CephCluster, component string) string {
	return kit.Describe(kube.ProblemsOf(cl, component)...)
}
