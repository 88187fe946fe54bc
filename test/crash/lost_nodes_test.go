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
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
)

// appNodePrefix starts the names of the nodes that mount volumes and run no daemons.
const appNodePrefix = "app-"

// outages generates histories in which the nodes of applications are lost, while the operator and Ceph have faults too.
// The first loss is alone, so its volumes must move.
var outages = rapid.Custom(func(t *rapid.T) history {
	h := history{shape: randomShape(t), Lag: oneOf(t, 0, 20), Order: uint64(uniform(t, 256))}
	add := func(kinds ...string) {
		h.Events = append(h.Events, event{oneOf(t, kinds...), uniform(t, 60), oneOf(t, 0, 1, 2, 4, 8, 16)})
	}
	operatorFaults := []string{"crash", "crash", "second operator", "API errors", "Ceph errors"}
	add("container statuses")
	add("start applications")
	add("cut off")
	for range 3 {
		add(operatorFaults...)
	}
	add("expect moves")
	for range 30 {
		add(append(operatorFaults, "cut off", "cut off", "dead kubelet", "reconnect", "reboot", "reboot", "fence", "dead mon", "power off", "boot")...)
	}
	return h
})

// applicationKinds are the events of outages. They do nothing without applications.
var applicationKinds = map[string]func(s *simulation, machine string) error{
	"cut off":      func(s *simulation, machine string) error { return s.setFault(machine, apptest.CutOff) },
	"dead kubelet": func(s *simulation, machine string) error { return s.setFault(machine, apptest.KubeletDead) },
	"reconnect":    func(s *simulation, machine string) error { return s.setFault(machine, apptest.None) },
	"reboot": func(s *simulation, machine string) error {
		s.logf("reboot %s", machine)
		s.apps.Reboot(machine)
		return nil
	},
	"fence": func(s *simulation, machine string) error {
		s.logf("request the fence of %s", machine)
		return s.annotate(s.ctx, names.FenceNodesAnnotation, machine)
	},
	"expect moves": (*simulation).expectMoves,
}

func (s *simulation) setFault(machine string, fault apptest.Fault) error {
	s.logf("the fault of %s is now %q", machine, fault)
	s.apps.SetFault(machine, fault)
	return nil
}

func (s *simulation) startApplications(int) error {
	s.apps = &apptest.World{Client: s.c, Ceph: s.ceph, ClusterID: s.ns, Now: s.operator.Now}
	for i := range 3 {
		name := fmt.Sprint(appNodePrefix, i)
		ip := func(network int) string { return fmt.Sprintf("10.%d.0.%d", network, i+1) }
		s.apps.Machines = append(s.apps.Machines, apptest.Machine{
			Name: name, NodeIP: ip(101), ClientIPs: []string{ip(102), ip(103)}, DriverIP: among(i, "", ip(102), ip(104)), Reserved: true,
		})
		s.apps.Volumes = append(s.apps.Volumes, apptest.Volume{Name: name + "-image", Pool: "p", First: name, ExclusiveLock: i == 1})
		if s.shape.Pool == "filesystem" {
			s.apps.Volumes = append(s.apps.Volumes, apptest.Volume{Name: name + "-files", Filesystem: "fs", First: name})
		}
	}
	err := s.change("fence lost nodes", func(c *cephv1.ClusterSpec) { c.NodeFencing.Timeout = &metav1.Duration{Duration: 30 * time.Second} })
	return errors.Join(err, s.idle(), s.wait(settle))
}

// moveApplications is a part of each round.
func (s *simulation) moveApplications() (changed bool, _ error) {
	if s.apps == nil {
		return false, nil
	}
	changed, err := s.apps.Step(s.ctx)
	if err != nil {
		return false, fmt.Errorf("F1: %w", err)
	}
	return changed, nil
}

// expectMoves leaves less time than an MDS takes to drop a dead client by itself.
func (s *simulation) expectMoves(string) error {
	s.apiErrors, s.cephErrors = min(s.apiErrors, s.round), min(s.cephErrors, s.round)
	for range 3 * time.Minute / (5 * time.Second) {
		if _, err := s.step(); err != nil {
			return err
		}
	}
	return s.volumesAreServed()
}

func (s *simulation) volumesAreServed() error {
	for _, v := range s.apps.Volumes {
		writers := s.apps.Writers(v.Name)
		if len(writers) != 1 || s.apps.Machine(writers[0]).Fault() != apptest.None {
			cl, _ := s.get(s.ctx)
			return fmt.Errorf("F2: volume %s has no healthy writer; writers %v, lost nodes %+v", v.Name, writers, cl.Status.LostNodes)
		}
	}
	return nil
}

// endApplications reboots their nodes, expects no fence to be left, and removes them.
func (s *simulation) endApplications() error {
	if s.apps == nil {
		return nil
	}
	for _, m := range s.apps.Machines {
		s.apps.Reboot(m.Name)
	}
	if err := errors.Join(s.converge(), s.wait(10*time.Minute), s.idle()); err != nil {
		return err
	}
	if err := s.volumesAreServed(); err != nil {
		return err
	}
	ranges, err := cephosd.New(s.ceph).BlockedRanges(s.ctx)
	if cl, _ := s.get(s.ctx); err == nil && len(ranges)+len(cl.Status.LostNodes) > 0 {
		return fmt.Errorf("F3: a fence is left after the reboots; blocklist %v, lost nodes %+v", ranges, cl.Status.LostNodes)
	}
	err = errors.Join(err, s.c.DeleteAllOf(s.ctx, &storagev1.VolumeAttachment{}))
	for _, m := range s.apps.Machines {
		err = errors.Join(err, s.apps.DeleteNode(s.ctx, m.Name))
	}
	for _, v := range s.apps.Volumes {
		err = errors.Join(err, client.IgnoreNotFound(s.c.Delete(s.ctx, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: v.Name}})))
	}
	s.ceph.SetMounts()
	s.apps = nil
	return err
}

func withoutAppNodes(nodes []string) []string {
	return slices.DeleteFunc(nodes, func(name string) bool { return strings.HasPrefix(name, appNodePrefix) })
}

// TestLostNodeWithAllControllers needs the config controller, without which the MDS keeps the dead client's session open.
func TestLostNodeWithAllControllers(t *testing.T) {
	t.Parallel()
	h := history{shape{3, "raw", "filesystem"}, 20, 1, []event{
		{"start applications", 0, 0}, {"cut off", 2, 0}, {"crash", 4, 0}, {"expect moves", 0, 0}, {"reconnect", 2, 4},
	}}
	if log, err := h.play(t); err != nil {
		t.Errorf("%v\n%s", err, log)
	}
}
