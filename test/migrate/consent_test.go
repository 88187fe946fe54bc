package migrate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// spares is a Rook cluster with disks that Rook has left alone. disks holds each by its first name, as in "node1/sdc".
type spares struct {
	*fixture
	disks map[string]*sim.Disk
}

func withSpares(t *testing.T, disks ...string) spares {
	s := spares{newFixture(t), map[string]*sim.Disk{}}
	s.Core("sdb")
	for _, disk := range disks {
		s.insert(disk)
	}
	return s
}

func (s spares) insert(disk string) {
	node, name, _ := strings.Cut(disk, "/")
	s.disks[disk] = s.Sim.AddDisk(node, name)
}

func (s spares) rename(disk, name string) {
	s.disks[disk].Name = name
	s.disks[disk].Path = "/dev/" + name
}

func (s spares) annotate(key, value string) {
	s.patch(cluster(), `metadata: {annotations: {`+key+`: "`+value+`"}}`)
}

func (s spares) rescan() {
	s.annotate(names.RescanAnnotation, s.fixture.get(cluster()).ResourceVersion)
}

// message returns the message of the condition DisksAwaitConsent, or "".
func (s spares) message() string {
	if c := cephv1.FindCondition(s.get(cluster()).Status.Conditions, names.ConditionDisksAwaitConsent); c != nil {
		return c.Message
	}
	return ""
}

// agree consents to the use of the listed disks, with the command that the status offers.
func (s spares) agree() {
	s.T.Helper()
	pattern := regexp.MustCompile("agree: kubectl -n rook-ceph annotate --overwrite cephcluster rook-ceph (\\S+)=(\\S+) " + names.FieldManagerFlag)
	command := pattern.FindStringSubmatch(s.message())
	if command == nil {
		s.T.Fatalf("message = %q, want a command", s.message())
	}
	s.annotate(command[1], command[2])
}

// spareState has two sorted lists of disks, each separated by spaces.
type spareState struct {
	// taken are the disks that the operator has put to use, by their first names.
	taken string
	// listed are the disks that await consent in the status, by their current names.
	listed string
}

// expect runs the operator, and checks what has become of the spare disks.
func (s spares) expect(want spareState) {
	s.T.Helper()
	s.reconcile()
	var taken, listed []string
	for name, d := range s.disks {
		isOSD := d.OSD != nil && d.OSD.FSID == operator.FSID
		if isOSD || len(d.Volumes) > 0 {
			taken = append(taken, name)
		}
	}

	for _, m := range regexp.MustCompile(`/dev/(\w+) on (\w+)`).FindAllStringSubmatch(s.message(), -1) {
		listed = append(listed, m[2]+"/"+m[1])
	}
	slices.Sort(taken)
	slices.Sort(listed)
	s.equal("disks taken", want.taken, strings.Join(taken, " "))
	s.equal("disks listed", want.listed, strings.Join(listed, " "))
}

// A disk that the spec selects but Rook has not used may have been left alone on purpose, so it needs the user's consent. A disk
// that is inserted or selected after the adoption needs none.
func TestAdoptionTakesNoDisk(t *testing.T) {
	t.Run("until the user agrees", func(t *testing.T) {
		s := withSpares(t, "node1/sdc", "node2/sdc")
		s.disks["node2/sdc"].Serial = ""
		s.adopt()
		// "true" is not the value that the status asks for.
		s.annotate(names.UseDisksAnnotation, "true")
		s.expect(spareState{listed: "node1/sdc node2/sdc"})

		// The spares get other names, and a new disk gets the old name of one. Only the new disk is taken.
		s.rename("node1/sdc", "sdx")
		s.rename("node2/sdc", "sdx")
		s.insert("node1/sdd")
		s.rename("node1/sdd", "sdc")
		s.check(s.Client.Delete(t.Context(), configMap("rook-ceph-osd-node1-status")))
		s.rescan()
		s.expect(spareState{taken: "node1/sdd", listed: "node1/sdx node2/sdx"})

		// Losing the operator's record is no consent.
		s.check(s.Client.Delete(t.Context(), configMap(scan.AdoptionRecord.Name())))
		s.rescan()
		s.expect(spareState{taken: "node1/sdd", listed: "node1/sdx node2/sdx"})

		s.agree()
		s.expect(spareState{taken: "node1/sdc node1/sdd node2/sdc"})
		s.expectReady()
	})

	t.Run("on nodes that were away", func(t *testing.T) {
		s := withSpares(t, "node1/sdc", "node2/sdc", "node3/sdc")
		node := func(name string) *corev1.Node { return &corev1.Node{Name: name} }
		s.patch(node("node2"), `spec: {unschedulable: true}`)
		s.patch(node("node3"), `spec: {taints: [{key: repair, effect: NoSchedule}]}`)
		s.expect(spareState{listed: "node1/sdc"})
		s.agree()
		s.expect(spareState{taken: "node1/sdc"})

		// The consent did not cover the disks of the nodes that were away.
		s.patch(node("node2"), `spec: {unschedulable: false}`)
		s.patch(node("node3"), `spec: {taints: null}`)
		s.expect(spareState{taken: "node1/sdc", listed: "node2/sdc node3/sdc"})
	})

	t.Run("on a renamed node", func(t *testing.T) {
		s := withSpares(t)
		join := func(name, machine string) *corev1.Node {
			s.Sim.AddNode(name)
			s.insert(name + "/sdc")
			node := s.get(&corev1.Node{Name: name})
			node.Status.NodeInfo.MachineID = machine
			s.check(s.Client.Status().Update(t.Context(), node))
			return node
		}

		old := join("old", "first")
		s.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2}, {name: node3}, {name: old}]}}`)
		s.expect(spareState{listed: "old/sdc"})

		// The same machine joins under another name, and a new machine joins too.
		s.check(s.Client.Delete(t.Context(), old))
		join("renamed", "first")
		join("added", "second")
		s.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2}, {name: node3}, {name: renamed}, {name: added}]}}`)
		s.expect(spareState{taken: "added/sdc", listed: "renamed/sdc"})
		s.agree()
		s.expect(spareState{taken: "added/sdc renamed/sdc"})
	})

	t.Run("unless an edit selects it", func(t *testing.T) {
		s := withSpares(t, "node1/sdc", "node1/sdd", "node2/sdx", "node3/sdc")
		s.patch(cluster(), `spec: {storage: {deviceFilter: "^sd[bc]", nodes: [{name: node1}, {name: node2}]}}`)
		s.expect(spareState{listed: "node1/sdc"})

		s.rename("node1/sdc", "sde")
		s.rename("node2/sdx", "sdc")
		s.patch(cluster(), `spec: {storage: {deviceFilter: "^sd[b-e]", nodes: [{name: node1}, {name: node2}, {name: node3}]}}`)
		s.expect(spareState{taken: "node1/sdd node3/sdc", listed: "node1/sde node2/sdc"})
	})

	t.Run("that could not be used at first", func(t *testing.T) {
		s := withSpares(t, "node1/sdc", "node2/sdc")
		s.disks["node1/sdc"].ReadError = "input/output error"
		s.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2, config: {osdsPerDevice: many}}, {name: node3}]}}`)
		s.expect(spareState{})

		s.disks["node1/sdc"].ReadError = ""
		s.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2}, {name: node3}]}}`)
		s.rescan()
		s.expect(spareState{listed: "node1/sdc node2/sdc"})
	})

	t.Run("of another cluster", func(t *testing.T) {
		s := withSpares(t, "node1/sdc")
		s.disks["node1/sdc"].OSD = &device.OSD{UUID: "first", FSID: "gone", Role: device.RoleBlock}
		s.patch(cluster(), `spec: {cleanupPolicy: {wipeDevicesFromOtherClusters: true}}`)
		s.expect(spareState{listed: "node1/sdc"})

		s.insert("node1/sdd")
		s.disks["node1/sdd"].OSD = &device.OSD{UUID: "second", FSID: "gone", Role: device.RoleBlock}
		s.rescan()
		s.expect(spareState{taken: "node1/sdd", listed: "node1/sdc"})
		s.expectReady()
		s.equal("wiped", false, s.disks["node1/sdc"].OSD == nil)
		s.equal("the status warns", true, strings.Contains(s.message(), "WIPING"))
		s.agree()
		s.expect(spareState{taken: "node1/sdc node1/sdd"})
	})

	t.Run("as a metadata device", func(t *testing.T) {
		s := withSpares(t, "node1/nvme0n1")
		s.patch(cluster(), `spec: {storage: {deviceFilter: ^sd, config: {metadataDevice: nvme0n1}}}`)
		s.expect(spareState{})
		s.insert("node1/sdc")
		s.rescan()
		s.expect(spareState{listed: "node1/nvme0n1 node1/sdc"})
		s.agree()
		s.expect(spareState{taken: "node1/nvme0n1 node1/sdc"})
	})
}
