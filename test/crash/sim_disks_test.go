package crash

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file has the disks that users really have, and a user who does with them exactly what the status says.

// Traits of a shape's disks.
const (
	// realDisks differ in size, change their kernel names at a boot, and come from the shelf when they are swapped.
	realDisks = "real disks"
	// noSerials and slotSerials are what hypervisors give their disks.
	noSerials   = "no serial numbers"
	slotSerials = "serial numbers of slots"
	// movingPaths means that each boot renumbers the PCI buses.
	movingPaths = "moving paths"
)

// sometimesRealDisks gives real disks to ten in eleven of the clusters with disks. It draws nothing, so each seed keeps its events.
func (h history) sometimesRealDisks(seed int) history {
	if h.onPVCs() || seed%11 == 0 {
		return h
	}
	h.OSDs += ", " + realDisks
	if identity := among(seed/3, "", noSerials, "", slotSerials); identity != "" {
		h.OSDs += ", " + identity
	} else if seed%5 == 0 {
		h.OSDs += ", " + movingPaths
	}
	return h
}

// newDisk is a spare disk. change makes it differ from a blank disk of the old size.
type newDisk struct {
	name   string
	change func(*sim.Disk)
}

// shelf holds the spare disks that the user inserts, one after another.
var shelf = []newDisk{
	{"a used disk", func(d *sim.Disk) { d.PartTable = "gpt" }},
	{"a slightly smaller disk", func(d *sim.Disk) { d.Size = d.Size / 100 * 96 }},
	{"an unreadable disk", func(d *sim.Disk) { d.ReadError = "input/output error" }},
	{"a much smaller disk with a filesystem", func(d *sim.Disk) { d.Size, d.FSType = d.Size/100*55, "ext4" }},
	{"a disk that cannot be written", func(d *sim.Disk) { d.WriteError = "input/output error" }},
	{"a larger disk", func(d *sim.Disk) { d.Size = d.Size / 4 * 5 }},
}

// diskSwaps is what the user has done with disks.
type diskSwaps struct {
	// count selects the next disk from the shelf.
	count int
	// ports holds the port of each OSD whose disk was swapped, by ID.
	ports map[int]int
	// followed holds the last advice that was followed for each OSD. A status takes time to change.
	followed map[int]string
	// damaged is the uuid of a dead OSD whose disk is sound.
	damaged string
}

// busOf returns how the disks of a node are attached.
func (s shape) busOf(node int) sim.Bus {
	switch {
	case s.has(noSerials):
		return sim.NoSerials
	case s.has(slotSerials):
		return sim.SlotSerials
	case s.has(realDisks):
		return among(node, sim.SATA, sim.SAS, sim.NVMe)
	}
	return sim.SATA
}

// plugFirst puts one of a new cluster's disks into a node. The nodes were bought at different times.
func (s shape) plugFirst(f *fixture, node int, name string) {
	d := f.sim.AddDisk(f.node(node), name)
	d.Attach(s.busOf(node), d.Port)
	if s.has(realDisks) {
		d.Size = d.Size / 100 * among[uint64](node, 100, 104, 97)
	}
}

// exchange puts a blank disk of the same size in the place of another one.
func (s *simulation) exchange(node string, old *sim.Disk) *sim.Disk {
	s.sim.Pull(node, old.Name)
	d := s.sim.AddDisk(node, old.Name)
	d.Size = old.Size
	d.Attach(old.Bus, old.Port)
	s.inv.disks = s.sim.OSDsByDisk()
	return d
}

// swapDisk exchanges an OSD's disk for the next one from the shelf.
func (s *simulation) swapDisk(o osd, node string, old *sim.Disk) {
	d := s.exchange(node, old)
	if !s.shape.has(realDisks) {
		s.logf("swap the disk of osd.%d", o.id)
		return
	}

	next := among(s.swaps.count, shelf...)
	next.change(d)
	s.logf("swap the disk of osd.%d for %s", o.id, next.name)

	if s.swaps.ports == nil {
		s.swaps.ports = map[int]int{}
		s.swaps.followed = map[int]string{}
	}
	s.swaps.count++
	s.swaps.ports[o.id] = old.Port
	delete(s.swaps.followed, o.id)
}

// renameDisks lets the kernel of a booting node find its disks in another order, and perhaps under other paths.
func (s *simulation) renameDisks(node string) {
	// A moved disk and its empty bay are known by their names.
	if s.shape.has(realDisks) && s.movedDisk == nil {
		s.sim.RenameDisks(node)
		s.inv.disks = s.sim.OSDsByDisk()
	}
	if s.shape.has(movingPaths) {
		s.sim.MovePaths(node)
	}
}

// chooseFailure decides what has killed an OSD: in one of three cases only its store is damaged.
func (s *simulation) chooseFailure(o osd, pick int) {
	_, disk := s.sim.DiskOfOSD(o.uuid)
	if !s.shape.has(realDisks) || disk == nil {
		return
	}

	switch pick / 7 % 3 {
	case 0:
		s.logf("  only its store is damaged")
		s.swaps.damaged = o.uuid
	case 1:
		s.logf("  it fails every read")
		s.sim.Replacing(func(*sim.Replacements) { disk.ReadError = "input/output error" })
	}
}

// followDiskAdvice does what the status says about each swapped disk.
func (s *simulation) followDiskAdvice() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return client.IgnoreNotFound(err)
	}

	for _, o := range s.osds() {
		node, disk := s.newDiskOf(o)
		if disk == nil || s.deadNodes[node] {
			continue
		}

		problem := diskProblem(cl, o.id)
		if (problem.Reason == "" || problem.Reason == spec.AwaitingSwap) && s.looksDead(disk) {
			problem = cephv1.Problem{Reason: spec.AwaitingSwap, Message: "it cannot be read"}
		}
		if problem.String() == s.swaps.followed[o.id] {
			continue
		}

		s.swaps.followed[o.id] = problem.String()
		err = errors.Join(err, s.handleNewDisk(problem, o, node, disk))
	}
	return err
}

// newDiskOf returns the disk from the shelf that has taken the place of an OSD's disk, or nil.
func (s *simulation) newDiskOf(o osd) (node string, disk *sim.Disk) {
	node = spec.HostOf(o.Deployment)
	disks := s.sim.Disks(node)
	i := slices.IndexFunc(disks, func(d *sim.Disk) bool { return d.Port == s.swaps.ports[o.id] })
	if i < 0 || !s.pulledDisks[o.uuid] {
		return node, nil
	}
	return node, disks[i]
}

// looksDead reports whether a new disk cannot be told from the dead one: it cannot be read, and has no serial number of its own.
func (s *simulation) looksDead(disk *sim.Disk) bool {
	return s.shape.hasAnonymousDisks() && disk.ReadError != ""
}

func (s shape) hasAnonymousDisks() bool { return s.has(noSerials) || s.has(slotSerials) }

// The reasons for which a new disk needs the user.
const (
	reasonAwaitingRequest  = "AwaitingRequest"
	reasonNewDiskAmbiguous = "NewDiskAmbiguous"
	reasonDiskTooSmall     = "DiskTooSmall"
	reasonDiskCheckFailed  = "DiskCheckFailed"
	reasonPrepareFailed    = "PrepareFailed"
)

var newDiskReasons = []string{reasonAwaitingRequest, reasonNewDiskAmbiguous, reasonDiskTooSmall, reasonDiskCheckFailed, reasonPrepareFailed}

// diskProblem returns what the status says about an OSD's disk, which may be nothing.
func diskProblem(cl *cephv1.CephCluster, id int) cephv1.Problem {
	for _, r := range plugin.ReplacementsOf(cl) {
		if r.ID == id {
			return cephv1.Problem{Reason: r.Reason, Message: r.WaitingFor, Remedy: r.Remedy}
		}
	}
	for _, problem := range kube.ProblemsOf(cl, names.ConditionDiskSwapped) {
		if problem.Subject == ceph.OSDName(id) {
			return problem
		}
	}
	return cephv1.Problem{}
}

// argumentOf returns the word after an option or a subcommand, in the first command of a problem's remedy that has it.
func argumentOf(problem cephv1.Problem, option string) (argument string, found bool) {
	for _, step := range problem.Remedy {
		words := append(strings.Fields(step.Command), "")
		if i := slices.Index(words, option); i >= 0 {
			return words[i+1], true
		}
	}
	return "", false
}

// handleNewDisk does what a problem asks for. The user looks at the new disk of the OSD, and wipes it, exchanges it, or names it.
func (s *simulation) handleNewDisk(problem cephv1.Problem, o osd, node string, disk *sim.Disk) error {
	unused := disk.OSD == nil && len(disk.Volumes) == 0
	if link, advised := argumentOf(problem, "--all"); advised { // of wipefs
		s.logf("wipe %s, as advised", link)
		if !disk.Matches(link) || !unused {
			return fmt.Errorf("rule harmless-advice: osd.%d: the disk to wipe is not its unused new disk: %s", o.id, problem)
		}
		return s.sim.Wipe(node, link)
	}

	questioned := problem.Reason == reasonNewDiskAmbiguous || problem.Reason == reasonAwaitingRequest
	failed := problem.Reason == reasonPrepareFailed || problem.Reason == reasonDiskCheckFailed
	switch {
	case !unused:
		return nil
	case (questioned || failed) && disk.PartTable+disk.FSType != "":
		s.logf("find the new disk of osd.%d and wipe it, as advised", o.id)
		return s.sim.Wipe(node, disk.Path)
	case problem.Reason == reasonDiskTooSmall, problem.Reason == spec.AwaitingSwap && s.looksDead(disk):
		return s.insertBetterDisk(problem, o, node, disk)
	case questioned && disk.ReadError != "", failed && disk.ReadError+disk.WriteError != "":
		return s.insertBetterDisk(problem, o, node, disk)

	// The new disk may have another path than the old one had, so the status asks whether it is meant.
	case problem.Reason == reasonNewDiskAmbiguous, questioned && s.shape.has(movingPaths):
		s.logf("name %s for osd.%d, as advised", disk.Links[0], o.id)
		o.Deployment = o.DeepCopy()
		o.Annotations[names.ReplaceWithAnnotation] = disk.Links[0]
		if spec.Replacing(o.Annotations) {
			return s.client.Update(s.ctx, o.Deployment)
		}
		return s.request(o, spec.Replace)
	}
	return nil
}

// insertBetterDisk exchanges the new disk of an OSD for a sound one of the largest size.
func (s *simulation) insertBetterDisk(problem cephv1.Problem, o osd, node string, disk *sim.Disk) error {
	s.logf("insert a better disk for osd.%d, as advised", o.id)
	var largest uint64
	for _, other := range s.nodes() {
		for _, d := range s.sim.Disks(other) {
			largest = max(largest, d.Size)
		}
	}
	s.exchange(node, disk).Size = largest

	// A disk with a serial number of its own must start the next attempt by itself.
	name, advised := argumentOf(problem, "job")
	if !advised || !s.shape.hasAnonymousDisks() {
		return nil
	}
	job := &batchv1.Job{Namespace: s.ns, Name: name}
	return client.IgnoreNotFound(s.client.Delete(s.ctx, job, client.PropagationPolicy(metav1.DeletePropagationBackground)))
}

// Whatever disk comes from the shelf, following the status restores all copies.
func TestRealDisksAreReplaced(t *testing.T) {
	testlevel.Slow(t)
	// These are picks for the event "dead disk". See chooseFailure.
	const damaged, unreadable = 1, 8
	for _, osds := range []string{
		"raw, one disk, well filled, swap is the request",
		"encrypted, one disk, well filled, " + noSerials,
		"shared metadata device, swap is the request, " + slotSerials,
		"raw, one disk, swap is the request, " + movingPaths,
	} {
		for first, disk := range shelf {
			t.Run(osds+"/"+disk.name, func(t *testing.T) {
				// Order also selects the first disk from the shelf.
				h := history{
					Nodes: 3, OSDs: osds + ", " + realDisks, Pool: "size 3",
					Order: uint64(first),
					Events: []event{
						{Kind: "dead disk", Pick: unreadable, Rounds: 2},
						{Kind: "power off", Rounds: 2},
						{Kind: "boot", Rounds: 2},
						{Kind: "expect progress"},
					},
				}
				if first == 0 {
					h.Events = append(h.Events, event{Kind: "replace", Rounds: 8}, event{Kind: "dead disk", Pick: damaged, Rounds: 2})
				}
				if log, err := h.play(t); err != nil {
					t.Errorf("%v\n%s", err, log)
				}
			})
		}
	}
}
