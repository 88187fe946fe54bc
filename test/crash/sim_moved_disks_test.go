package crash

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// spareBay is the device name that a disk gets when it is moved to another node.
const spareBay = "sdz"

// movedDisk is a disk that is in the spare bay of another node.
type movedDisk struct {
	// node and name are where it was, and to is the node that has it now.
	node, name string
	to         string
}

// isMovable reports whether an OSD runs, and nobody has asked for anything else to happen to its disk.
func (s *simulation) isMovable(o osd) bool {
	requested := o.Annotations[names.ReplaceAnnotation]+o.Annotations[names.RemoveAnnotation] != "" || spec.Replacing(o.Annotations)
	return !requested && !s.lostDisk(o) && slices.Contains(s.ceph.RunningOSDs(), o.id)
}

// moveDisk puts the disk of an OSD into another node and requests a rescan. The user moves one disk at most, only between
// nodes that take pods, and not without its metadata device.
func (s *simulation) moveDisk(pick int) error {
	o, to := among(pick, s.osds()...), among(pick/7, s.nodes()...)
	if s.movedDisk != nil || s.shape.onPVCs() || s.shape.has("shared metadata device") || o.Deployment == nil || !s.isMovable(o) {
		return nil
	}
	from, disk := s.sim.DiskOfOSD(o.uuid)
	renamed := disk.Port != sim.PortOf(disk.Name)
	if from == to || renamed || s.deadNodes[to] || s.unschedulable[to] || s.unschedulable[from] {
		return nil
	}

	s.movedDisk = &movedDisk{node: from, name: disk.Name, to: to}
	return s.carry(o, to, spareBay)
}

// carry moves the disk of an OSD to a node, into the bay with the device name name, and requests a rescan.
func (s *simulation) carry(o osd, node, name string) error {
	s.fault("move the disk of osd.%d to %s", o.id, node)
	from, disk := s.sim.DiskOfOSD(o.uuid)
	s.sim.Move(from, disk, node, name)
	s.inv.disks = s.sim.OSDsByDisk()
	s.snapshots = nil // after a restore of etcd, the user would have to request the rescan again

	s.edits++
	return s.annotate(s.ctx, names.RescanAnnotation, fmt.Sprint(s.edits))
}

// returnDisk puts the moved disk, or the disk that has replaced it, back as soon as its OSD runs. Otherwise a cluster of
// three hosts could not get healthy.
func (s *simulation) returnDisk() error {
	for _, o := range s.osds() {
		node, disk := s.sim.DiskOfOSD(o.uuid)
		if s.movedDisk == nil || disk == nil || node != s.movedDisk.to || disk.Name != spareBay || !s.isMovable(o) {
			continue
		}

		home := *s.movedDisk
		s.movedDisk = nil
		if err := errors.Join(s.wait(2*time.Minute), s.idle()); err != nil {
			return err
		}
		return errors.Join(s.checkCRUSHHosts(matchOrReport), s.carry(o, home.node, home.name), s.idle())
	}
	return nil
}

// The values of checkCRUSHHosts' parameter.
const (
	mustMatch     = false
	matchOrReport = true
)

// checkCRUSHHosts compares the CRUSH host of each running OSD with the node that has its disk. If mayBeReported is
// true, the status may say instead that they differ, or that the OSD waits for its restart.
func (s *simulation) checkCRUSHHosts(mayBeReported bool) error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	tree, treeErr := cephosd.New(s.ceph).Tree(s.ctx)
	reported := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCRUSHHostMismatch) != nil
	if treeErr != nil || s.excused(crushHostUnsafe.when(reported && mayBeReported)) {
		return nil
	}

	buckets := tree.Buckets("host")
	for _, o := range s.osds() {
		node, disk := s.sim.DiskOfOSD(o.uuid)
		name := fmt.Sprint("osd.", o.id)
		if disk == nil || buckets[name] == node || !slices.Contains(s.ceph.RunningOSDs(), o.id) {
			continue
		}

		// If no other OSD of the node is in, the node holds no two copies of anything, and no loss of redundancy is reported.
		hasNeighbor := slices.ContainsFunc(s.osds(), func(other osd) bool {
			in := slices.ContainsFunc(tree.Nodes, func(n cephosd.Node) bool { return n.ID == other.id && n.Reweight > 0 })
			return other.id != o.id && spec.HostOf(other.Deployment) == node && in
		})
		awaitsRestart := regexp.MustCompile(regexp.QuoteMeta(name) + `\b`).MatchString(reportOf(cl, names.ComponentOSD))
		if !s.excused(crushHostUnsafe.when(mayBeReported && awaitsRestart && !hasNeighbor)) {
			return fmt.Errorf("rule crush-host: %s runs on %s and is in CRUSH host %s\n%s", name, node, buckets[name], s.conditions())
		}
	}

	if reported {
		return errors.New("rule crush-host: the status reports a mismatch that has ended")
	}
	return nil
}

// moveToFirstNode moves a disk of the last node, and returns its OSD once nothing more happens.
func moveToFirstNode(t *testing.T, sh shape) (*simulation, osd) {
	t.Helper()
	s, err := history{shape: sh, Order: 1}.begin(t)
	if err != nil {
		t.Fatal(err)
	}

	all := s.osds()
	o := all[slices.IndexFunc(all, func(o osd) bool { return spec.HostOf(o.Deployment) == s.node(sh.Nodes) })]

	if err := errors.Join(s.carry(o, s.node(1), spareBay), s.wait(5*time.Minute), s.idle()); err != nil {
		t.Fatalf("%v\n%s", err, s.log.String())
	}
	if !slices.Contains(s.ceph.RunningOSDs(), o.id) {
		t.Fatalf("osd.%d does not run on its new node\n%s", o.id, s.conditions())
	}
	return s, o
}

// crushMismatch returns the message of the condition CRUSHHostMismatch, or "".
func (s *simulation) crushMismatch() string {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCRUSHHostMismatch); c != nil {
		return c.Message
	}
	return ""
}

func TestMovedDiskJoinsTheCRUSHHostOfItsNode(t *testing.T) {
	s, _ := moveToFirstNode(t, shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"})
	if err := s.checkCRUSHHosts(mustMatch); err != nil {
		t.Error(err)
	}
}

func TestMovedDiskJoinsTheZoneOfItsNode(t *testing.T) {
	testlevel.Slow(t)
	s, o := moveToFirstNode(t, shape{Nodes: 3, OSDs: "encrypted, zones", Pool: "size 3"})
	tree, err := cephosd.New(s.ceph).Tree(s.ctx)
	if got := tree.Location(o.id); err != nil || got["zone"] != "z1" || got["host"] != s.node(1) {
		t.Errorf("osd.%d is at %v, error %v; want it in zone z1 and host %s", o.id, got, err, s.node(1))
	}
}

// If a moved OSD left its CRUSH host, the remaining disk there would have to hold that host's copies. While they do not fit,
// the OSD stays in its old CRUSH host and the status says so.
func TestMovedDiskWaitsUntilItsOldHostHasRoom(t *testing.T) {
	s, o := moveToFirstNode(t, shape{Nodes: 3, OSDs: "raw, well filled", Pool: "size 3"})
	for _, want := range []string{"redundancy is lower than Ceph reports", "above the nearfull ratio", fmt.Sprintf("osd.%d stays", o.id)} {
		if !strings.Contains(s.crushMismatch(), want) {
			t.Errorf("the condition says %q, want it to contain %q", s.crushMismatch(), want)
		}
	}

	if s.checkCRUSHHosts(mustMatch) == nil {
		t.Fatal("the OSD has left its CRUSH host, whose other disk cannot hold the data")
	}

	// The advice is to add a disk to the node that has lost one.
	s.sim.AddDisk(s.node(3), "sdy")
	if err := errors.Join(s.annotate(s.ctx, names.RescanAnnotation, "added"), s.wait(15*time.Minute), s.idle(), s.checkCRUSHHosts(mustMatch)); err != nil {
		t.Errorf("%v\n%s", err, s.conditions())
	}
}

// Kubernetes starts the new pod only when the old one has stopped, which a failed node never confirms.
func TestDiskIsMovedFromAFailedNode(t *testing.T) {
	s, err := history{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3", Order: 1}.begin(t)
	if err != nil {
		t.Fatal(err)
	}
	failed := s.node(3)
	all := s.osds()
	o := all[slices.IndexFunc(all, func(o osd) bool { return spec.HostOf(o.Deployment) == failed })]

	s.powerOff(failed)
	outdatedReport := &corev1.ConfigMap{Namespace: s.ns, Name: spec.StatusMap(failed)}
	err = errors.Join(s.carry(o, s.node(1), spareBay), s.wait(10*time.Minute), s.client.Delete(s.ctx, outdatedReport), s.wait(5*time.Minute))
	if err != nil {
		t.Fatalf("%v\n%s", err, s.log.String())
	}

	user := s.user()
	status, err := user.Status(s.ctx)
	advised := regexp.MustCompile(`kubectl .* delete pod \S+ --force`).FindString(status.Text)
	if err != nil || advised == "" {
		t.Fatalf("status does not advise to delete the old pod: %v\n%s", err, status.Text)
	}

	if err := errors.Join(user.Run(s.ctx, advised), s.wait(5*time.Minute)); err != nil {
		t.Fatalf("%v\n%s", err, s.log.String())
	}
	if !slices.Contains(s.ceph.RunningOSDs(), o.id) {
		t.Errorf("osd.%d does not run on its new node\n%s", o.id, s.conditions())
	}
}
