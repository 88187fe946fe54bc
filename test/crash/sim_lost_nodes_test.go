package crash

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// This file simulates the loss of nodes that mount volumes, and checks how the operator fences them. A machine is the
// computer behind a Node, which lives on when that Node is deleted.

// appNodePrefix starts the names of the nodes that mount volumes and run no daemons.
const appNodePrefix = "app-"

// outages generates histories in which nodes with mounted volumes are lost, while the operator and Ceph have faults too.
// Most of those nodes also run Ceph. The first loss is alone, so its volumes must move.
var outages = rapid.Custom(func(t *rapid.T) history {
	h := history{shape: randomShape(t), Lag: oneOf(t, 0, 20), Order: uint64(uniform(t, 256))}
	add := func(kinds ...string) {
		h.Events = append(h.Events, event{oneOf(t, kinds...), uniform(t, 60), oneOf(t, 0, 1, 2, 4, 8, 16)})
	}
	operatorFaults := []string{"crash", "crash", "second operator", "API errors", "Ceph errors"}
	add("container statuses")
	add("start applications")
	add("odd volume")
	// A client that appears at an unknown address just as a node is lost may be that node's, and delays its fence.
	add("pause")
	add("cut off")
	for range 3 {
		add(operatorFaults...)
	}
	add("expect moves")

	nodeFaults := []string{
		"cut off", "cut off", "cut off", "dead kubelet", "reconnect", "reconnect", "reconnect", "reboot", "reboot", "fence", "dead mon",
		"odd volume", "delete node", "register", "inherit", "pause", "dead kubelet", "delete app node",
	}
	for range 30 {
		add(slices.Concat(operatorFaults, nodeFaults)...)
	}
	// A released volume has one writer without a timeout too.
	add("no fencing timeout")
	add("cut off", "dead kubelet")
	add("delete node", "delete app node")
	add("expect progress")
	return h
})

// applicationKinds are the events of outages. Each gets the machine that its Pick selects, and does nothing without applications.
var applicationKinds = map[string]func(s *simulation, machine string) error{
	"cut off":      (*simulation).cutOff,
	"dead kubelet": (*simulation).killKubelet,
	"reconnect":    (*simulation).reconnect,
	"reboot":       (*simulation).reboot,
	"fence": func(s *simulation, machine string) error {
		s.logf("request the fence of %s", machine)
		return s.annotate(s.ctx, names.FenceNodesAnnotation, machine)
	},
	"odd volume":      (*simulation).addOddVolume,
	"delete node":     (*simulation).deleteNode,
	"delete app node": func(s *simulation, _ string) error { return s.deleteNode(s.appNode()) },
	"register":        (*simulation).register,
	"inherit":         func(s *simulation, _ string) error { return s.replaceAppNode() },
	"pause":           func(s *simulation, _ string) error { return s.runRounds(2 * time.Minute) },
	"expect moves":    (*simulation).expectMoves,
	"no fencing timeout": func(s *simulation, _ string) error {
		return s.changeSpec("fence only what is released", func(c *cephv1.ClusterSpec) { c.NodeFencing.Timeout = nil })
	},
}

func isAppNode(name string) bool { return strings.HasPrefix(name, appNodePrefix) }

// appNode returns the machine without daemons. It is the last one, and those that it has replaced are gone for good.
func (s *simulation) appNode() string { return s.apps.Machines[len(s.apps.Machines)-1].Name }

// machines returns the machines that events can happen to, including those whose Node is deleted.
func (s *simulation) machines() []string {
	var machines []string
	for _, m := range s.apps.Machines {
		machines = append(machines, m.Name)
	}
	return append(withoutAppNodes(machines), s.appNode())
}

// cutOff stops a node's daemons and silences its mounts. Its Node stays Ready for Kubernetes' grace period.
func (s *simulation) cutOff(machine string) error {
	s.logf("cut off %s", machine)
	m := s.apps.Machine(machine)
	if m.Fault() == apptest.CutOff {
		return nil
	}

	s.apps.SetFault(machine, apptest.CutOff)
	if isAppNode(machine) {
		return nil
	}

	var mons corev1.PodList
	if err := s.client.List(s.ctx, &mons, client.MatchingLabels{"app": names.Mon.App()}); err != nil {
		return err
	}
	m.HasMon = slices.ContainsFunc(mons.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == machine && !kube.PodEnded(&p) })

	return s.withDelayedDetection(machine, func() error {
		s.powerOff(machine)
		return nil
	})
}

// withDelayedDetection causes a fault of a storage node, and then puts the Node's conditions back. As in Kubernetes, the Node
// stays Ready until apptest.World changes that after the grace period.
func (s *simulation) withDelayedDetection(machine string, fault func() error) error {
	if s.apps.Machine(machine).Deleted() {
		return nil
	}
	var node corev1.Node
	if err := s.client.Get(s.ctx, client.ObjectKey{Name: machine}, &node); err != nil {
		return err
	}
	conditions := node.Status.Conditions

	if err := errors.Join(fault(), s.client.Get(s.ctx, client.ObjectKey{Name: machine}, &node)); err != nil {
		return err
	}
	node.Status.Conditions = conditions
	return s.client.Status().Update(s.ctx, &node)
}

// killKubelet kills only the kubelet: the machine's mounts and daemons keep working. That is no fault for Ceph, so it excuses no outage.
func (s *simulation) killKubelet(machine string) error {
	if s.deadNodes[machine] {
		return nil
	}
	s.logf("the kubelet of %s dies", machine)
	s.apps.SetFault(machine, apptest.KubeletDead)
	if isAppNode(machine) {
		return nil
	}

	s.deadNodes[machine] = true
	return s.withDelayedDetection(machine, func() error { return s.sim.KillKubelet(s.ctx, machine) })
}

// register lets the application node, and also machine, register again if their Nodes were deleted.
func (s *simulation) register(machine string) error {
	s.logf("%s registers again if it was deleted", s.appNode())
	s.apps.Register(s.appNode())
	if s.apps.Machine(machine).Deleted() {
		return s.reconnect(machine)
	}
	return nil
}

// reconnect ends a machine's fault, and leaves it its old mounts.
func (s *simulation) reconnect(machine string) error {
	s.logf("reconnect %s", machine)
	s.apps.SetFault(machine, apptest.None)
	if s.deadNodes[machine] {
		s.boot(machine)
	}
	return nil
}

func (s *simulation) reboot(machine string) error {
	err := s.reconnect(machine)
	s.logf("reboot %s", machine)
	s.apps.Reboot(machine)
	return err
}

// addOddVolume attaches a volume that Ceph shows no client of. It is read-only, or its mount fails.
func (s *simulation) addOddVolume(machine string) error {
	if s.apps.Machine(machine).Deleted() {
		return nil
	}
	v := apptest.Volume{Name: fmt.Sprint("odd-", len(s.apps.Volumes)), Pool: "p", First: machine}
	v.ReadOnly = s.round%2 == 0
	v.Unmountable = !v.ReadOnly
	s.logf("attach %+v", v)
	s.apps.Volumes = append(s.apps.Volumes, v)
	return nil
}

// deleteNode deletes a Node, but only when the operator could fence it: Kubernetes moves the volumes of a deleted Node after
// six minutes in any case. So it first lets all other nodes return and ends the operator's faults, and it does nothing unless
// a quorum remains without the machine.
func (s *simulation) deleteNode(machine string) error {
	for _, node := range sorted(s.deadNodes) {
		if node == machine {
			continue
		}
		if err := s.reconnect(node); err != nil {
			return err
		}
	}

	s.endRequestErrors()
	if err := s.runRounds(time.Minute); err != nil || s.inv.quorumMayBeLost || s.apps.Machine(machine).Deleted() {
		return err
	}
	if !isAppNode(machine) && 2*(len(s.ceph.RunningMons())-1) <= len(s.ceph.Mons()) {
		return nil
	}

	mayHideClient, err := s.apps.MayHideClient(s.ctx, machine)
	if err != nil {
		return err
	}
	if s.excused(unseenClient.when(mayHideClient)) {
		s.apps.Suspect(machine)
	}

	s.logf("delete the Node %s", machine)
	if !isAppNode(machine) && !s.deadNodes[machine] { // a kubelet that works stops the pods that Kubernetes deletes
		s.powerOff(machine)
	}
	return errors.Join(s.apps.DeleteNode(s.ctx, machine), s.sim.ForgetNode(s.ctx, machine), s.runRounds(7*time.Minute))
}

// replaceAppNode passes the addresses of a deleted Node on to a new machine.
func (s *simulation) replaceAppNode() error {
	old := s.appNode()
	if !s.apps.Machine(old).Deleted() {
		return nil
	}
	heir := fmt.Sprint(appNodePrefix, len(s.apps.Machines))
	s.logf("%s inherits the addresses of %s", heir, old)
	s.apps.Inherit(old, heir)
	return nil
}

// startApplications mounts volumes on every storage node, and on one more.
func (s *simulation) startApplications(int) error {
	s.apps = &apptest.World{Client: s.client, Ceph: s.ceph, ClusterID: s.ns, Now: s.operator.Now, SharesClients: true}
	for i, name := range append(s.nodes(), appNodePrefix+"0") {
		ip := func(network int) string { return fmt.Sprintf("10.%d.0.%d", network, i+1) }
		m := apptest.Machine{Name: name, NodeIP: ip(101), Reserved: isAppNode(name), HasOSD: !isAppNode(name)}
		if !isAppNode(name) {
			var node corev1.Node
			if err := s.client.Get(s.ctx, client.ObjectKey{Name: name}, &node); err != nil {
				return err
			}
			m.NodeIP = node.Status.Addresses[0].Address
			m.Zone = node.Labels[corev1.LabelTopologyZone]
		}

		// The nodes take turns in how their mounts and their CSI driver appear to Ceph: at the node's address, or at others.
		m.ClientIPs = among(i, []string{m.NodeIP}, []string{ip(102), ip(103)})
		m.DriverIP = among(i, "", m.ClientIPs[0], "", ip(104))
		s.apps.Machines = append(s.apps.Machines, m)

		s.apps.Volumes = append(s.apps.Volumes, apptest.Volume{Name: name + "-image", Pool: "p", First: name, ExclusiveLock: i%3 == 1})
		if s.shape.Pool == "filesystem" {
			s.apps.Volumes = append(s.apps.Volumes, apptest.Volume{Name: name + "-files", Filesystem: "fs", First: name})
		}
	}
	err := s.changeSpec("fence lost nodes", func(c *cephv1.ClusterSpec) { c.NodeFencing.Timeout = &metav1.Duration{Duration: 30 * time.Second} })
	return errors.Join(err, s.idle(), s.wait(settle))
}

// moveApplications advances the applications and their mounts in each round, and checks the rule single-writer.
func (s *simulation) moveApplications() (changed bool, _ error) {
	if s.apps == nil {
		return false, nil
	}
	changed, err := s.apps.Step(s.ctx)
	if err != nil {
		return false, fmt.Errorf("rule single-writer: %w", err)
	}
	return changed, nil
}

// expectMoves expects the volumes of a lost node to move within three minutes. That is less than an MDS takes to drop a
// dead client by itself, so the operator has to do it.
func (s *simulation) expectMoves(string) error {
	s.endRequestErrors()
	// The MDS and the mgr may have to leave the lost node first.
	if err := errors.Join(s.sim.EvictFromDeadNodes(s.ctx), s.runRounds(3*time.Minute)); err != nil {
		return err
	}
	if s.excused(unseenClient.when(s.awaitsUnseenClient())) {
		s.logf("  the fence waits for a person, because of a read-only image at a second address")
		return nil
	}
	return s.volumesAreServed()
}

// awaitsUnseenClient reports whether a lost node waits for a person because only a read-only image is mounted from one
// of its addresses. An operator that restarts as the node is lost cannot tell that no writer shares that client.
func (s *simulation) awaitsUnseenClient() bool {
	cl, _ := s.getCluster(s.ctx)
	return slices.ContainsFunc(cl.Status.LostNodes, func(n cephv1.LostNode) bool {
		hasSecondAddress := len(s.apps.Machine(n.Name).ClientIPs) > 1
		return n.Reason == "AddressUnknown" && hasSecondAddress && s.apps.MountsReadOnly(n.Name)
	})
}

// runRounds lets time pass without skipping any round of the operator.
func (s *simulation) runRounds(d time.Duration) error {
	for range d / cephtest.TickLength {
		if _, err := s.step(); err != nil {
			return err
		}
	}
	return nil
}

// volumesAreServed checks that each writable volume has exactly one writer, on a machine without a fault.
func (s *simulation) volumesAreServed() error {
	for _, v := range s.apps.Volumes {
		if v.ReadOnly || v.Unmountable {
			continue
		}
		writers := s.apps.Writers(v.Name)
		if len(writers) != 1 || s.apps.Machine(writers[0]).Fault() != apptest.None {
			cl, _ := s.getCluster(s.ctx)
			return fmt.Errorf("rule volumes-move: volume %s has no healthy writer; writers %v, lost nodes %+v", v.Name, writers, cl.Status.LostNodes)
		}
	}
	return nil
}

// endApplications reconnects all nodes, and expects a quorum and all OSDs although some are still fenced. It then reboots
// only those, expects no fence to be left, and removes the applications.
func (s *simulation) endApplications() error {
	if s.apps == nil {
		return nil
	}
	s.apps.Register(s.appNode())
	for _, name := range s.machines() {
		if err := s.reconnect(name); err != nil {
			return err
		}
	}

	s.endRequestErrors()
	if err := s.wait(20 * time.Minute); err != nil {
		return err
	}
	if running := s.ceph.RunningOSDs(); len(running) < len(s.osds()) || s.inv.quorumMayBeLost {
		return fmt.Errorf("rule fence-spares-ceph: every node is back, but only mons %v and OSDs %v run\n%s", s.ceph.RunningMons(), running, s.conditions())
	}

	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}
	for _, n := range cl.Status.LostNodes {
		if slices.Contains(s.machines(), n.Name) && strings.Contains(n.Hint, "reboot it") {
			err = errors.Join(err, s.reboot(n.Name))
		}
	}

	if err := errors.Join(err, s.converge(), s.wait(10*time.Minute), s.idle(), s.volumesAreServed()); err != nil {
		return err
	}
	ranges, err := cephosd.New(s.ceph).BlockedRanges(s.ctx)
	if cl, _ := s.getCluster(s.ctx); err == nil && len(ranges)+len(cl.Status.LostNodes) > 0 {
		return fmt.Errorf("rule fence-ends: a fence is left after the reboots; blocklist %v, lost nodes %+v", ranges, cl.Status.LostNodes)
	}

	err = errors.Join(err, s.client.DeleteAllOf(s.ctx, &storagev1.VolumeAttachment{}), s.apps.DeleteNode(s.ctx, s.appNode()))
	for _, v := range s.apps.Volumes {
		err = errors.Join(err, client.IgnoreNotFound(s.client.Delete(s.ctx, &corev1.PersistentVolume{Name: v.Name})))
	}
	s.ceph.SetMounts()
	s.apps = nil
	return err
}

func withoutAppNodes(nodes []string) []string {
	return slices.DeleteFunc(nodes, isAppNode)
}

// A node with a mounted filesystem is cut off, and the operator crashes. Its volumes must move. That needs the config controller too,
// without which the MDS keeps the dead client's session open.
func TestLostNodeWithAllControllers(t *testing.T) {
	t.Parallel()
	h := history{
		Nodes: 3, OSDs: "raw", Pool: "filesystem",
		Lag:   20,
		Order: 1,
		Events: []event{
			{Kind: "start applications"},
			{Kind: "cut off", Pick: 2},
			{Kind: "crash", Pick: 4},
			{Kind: "expect moves"},
			{Kind: "reconnect", Pick: 2, Rounds: 4},
		},
	}

	if log, err := h.play(t); err != nil {
		t.Errorf("%v\n%s", err, log)
	}
}
