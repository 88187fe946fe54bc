package crash

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file has the clusters in which the data of an OSD has nowhere to go, and what the rules expect of them.

// sometimesCramped gives half of the clusters of three nodes one disk each, fills a fifth of the small clusters, and
// makes the swap the request in three sevenths of those with disks. It draws nothing, so each seed keeps its events.
func (h history) sometimesCramped(seed int) history {
	if h.Nodes == 3 && !h.has(mixedDomains) && seed/2%2 == 0 {
		h.OSDs += ", " + oneDisk
	}
	if h.Nodes <= 5 && seed/4%5 == 0 {
		h.OSDs += ", " + wellFilled
	}
	if !h.onPVCs() && seed%7 < 3 {
		h.OSDs += ", " + swapIsRequest
	}
	return h
}

func (s shape) osdsPerNode() int {
	if s.has(oneDisk) {
		return 1
	}
	return 2
}

// fill writes to the pool p until the OSDs are 70 % full. With so few PGs they fill unevenly, and none may pass 80 %.
func (s *simulation) fill() error {
	if !s.shape.has(wellFilled) {
		return nil
	}
	const sample = 1 << 30
	s.volumeBytes = sample
	s.write(0)
	usage, err := cephosd.New(s.ceph).DF(s.ctx)
	if err != nil {
		return err
	}

	fullest := 0.0
	for _, o := range usage.Nodes {
		fullest = max(fullest, o.Utilization)
	}
	s.volumeBytes = int64(sample * min(70/usage.Summary.AverageUtilization, 80/fullest))
	s.write(0)
	return nil
}

// grow is a write that adds 2 % to the pool p, three times at most. An OSD that was 80 % full stays below the nearfull
// ratio, but one that a backfill has filled becomes full.
func (s *simulation) grow(pick int) error {
	if s.growths < 3 && !s.ceph.WritesStop("p") {
		s.volumeBytes += s.volumeBytes / 50
		s.growths++
		s.people.filledByOthers = s.people.filledByOthers || s.people.nearfullRounds == 0
	}
	s.write(pick)
	return nil
}

// anyOSDFull reports whether a recovery after a fault, and writes, have filled an OSD. That is an error in Ceph's health, which holds an upgrade.
func (v survey) anyOSDFull() bool {
	if !v.shape.has(wellFilled) {
		return false
	}
	usage, _ := cephosd.New(v.ceph).DF(v.ctx)
	return slices.ContainsFunc(usage.Nodes, func(o cephosd.NodeUsage) bool { return o.Utilization >= 95 })
}

// confirmation returns the value that requests an operation. In a cramped cluster, the user knows that a working disk
// may have nowhere to drain to.
func (s *simulation) confirmation(o osd, op spec.Operation) string {
	cramped := s.shape.has(oneDisk) || s.shape.has(wellFilled)
	if cramped && op == spec.Replace && !s.lostDisk(o) {
		return spec.OneCopyFewer.Added(op.Confirmation(o.id))
	}
	return op.Confirmation(o.id)
}

// mayLoseACopy reports whether the OSD's request has the user's consent to run with one copy fewer.
func (o osd) mayLoseACopy() bool { return spec.ConsentOf(o.Annotations, o.id) == spec.OneCopyFewer }

// inPlace reports whether the operator has decided to replace the OSD without draining it first.
func (o osd) inPlace() bool {
	accepted, _ := spec.AcceptedOf(o.Annotations)
	return accepted.InPlace
}

// lostDisk reports whether the OSD will never run on its old disk again.
func (s *simulation) lostDisk(o osd) bool { return s.deadDisks[o.uuid] || s.pulledDisks[o.uuid] }

// givenUp reports whether the OSD's disk has been or may be pulled without a drain.
func (s *simulation) givenUp(o osd) bool {
	if o.inPlace() {
		return true
	}
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	current, _ := m.Find(o.id)
	return s.pulledDisks[o.uuid] && (err != nil || current.UUID == o.uuid)
}

// swapSuffices reports whether swapping the OSD's disk must replace it without a command. That needs replaceSwappedDisks, serial
// numbers, and a disk that is itself at fault. Even then the status may give the command instead:
//   - after the user has cancelled a request for the OSD
//   - during the maintenance of its node
//   - while another disk is due for a swap too
//   - if disks have the serial number of their slot, and an unfinished update may be what has broken the OSD
func (s *simulation) swapSuffices(o osd) bool {
	if !s.shape.has(swapIsRequest) || s.shape.has(noSerials) || o.uuid == s.swaps.damaged {
		return false
	}
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}

	problem := diskProblem(cl, o.id)
	_, hasCommand := argumentOf(problem, "replace")
	advised := problem.Reason == reasonAwaitingRequest && hasCommand
	otherIsDue := slices.ContainsFunc(s.osds(), func(other osd) bool {
		sameHost := spec.HostOf(other.Deployment) == spec.HostOf(o.Deployment)
		due := !slices.Contains(s.ceph.RunningOSDs(), other.id) || other.Annotations[names.ReplaceAnnotation] != ""
		return !s.pulledDisks[other.uuid] && (s.deadDisks[other.uuid] || sameHost && due)
	})
	mayBeTheUpdate := s.shape.has(slotSerials) && o.updateIsUnfinished()
	held := otherIsDue || mayBeTheUpdate || s.cancelled[o.uuid] || cl.Annotations[names.NodeMaintenanceAnnotation] == spec.HostOf(o.Deployment)
	return !s.excused(swapNeedsCommand.when(advised && held))
}

// canReplaceInPlace reports whether a replacement can end although the OSD's data may have nowhere to go.
func (v survey) canReplaceInPlace(o osd) bool {
	if o.Annotations[names.RemoveAnnotation] != "" {
		return false
	}
	if current, found := v.osdMap.Find(o.id); found && current.UUID != o.uuid {
		return true // it is destroyed already
	}

	states := v.pgStates()
	for state := range states {
		words := strings.Split(state, "+")
		if !slices.Contains(words, "active") || slices.Contains(words, "stale") || strings.Contains(state, "unfound") {
			return false
		}
	}

	if v.lostDisk(o) {
		return true
	}

	// A working disk is given up only while nothing else is away.
	undisturbed := len(v.deadNodes)+len(v.unschedulable) == 0 && len(v.inQuorum) == v.monCount
	return (o.mayLoseACopy() || v.awaitsConsent(o)) && undisturbed && len(states) == 1 && states["active+clean"] > 0
}

// deleteKeptPVCs deletes the old PVCs of OSDs that were replaced in place, as the guide says to once all PGs are clean.
func (s *simulation) deleteKeptPVCs() error {
	var pvcs corev1.PersistentVolumeClaimList
	err := s.client.List(s.ctx, &pvcs, client.HasLabels{names.DeviceSetLabel})
	for _, pvc := range pvcs.Items {
		if pvc.Labels[names.DeviceSetPVCIDLabel] == "" && s.replacedInPlace {
			s.logf("delete the kept PVC %s", pvc.Name)
			err = errors.Join(err, s.client.Delete(s.ctx, &pvc), s.idle())
		}
	}
	return err
}

// Every history ends with a swap of the lost disks, after which all PGs must be clean.
func TestSwappedDiskRestoresAllCopies(t *testing.T) {
	testlevel.Slow(t)
	deadDisk := []event{
		{Kind: "container statuses"},
		{Kind: "dead disk", Pick: 1, Rounds: 4},
		{Kind: "API errors", Pick: 3, Rounds: 2},
		{Kind: "expect progress"},
	}

	for name, h := range map[string]history{
		"with a command":    {shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"}, 20, 1, deadDisk},
		"without a command": {shape{Nodes: 3, OSDs: "shared metadata device, one disk, swap is the request", Pool: "size 3"}, 20, 1, deadDisk},
		"two well filled disks": {
			shape:  shape{Nodes: 3, OSDs: "encrypted, well filled, swap is the request", Pool: "size 3"},
			Order:  1,
			Events: deadDisk,
		},
		"a working disk during an upgrade": {
			shape: shape{Nodes: 3, OSDs: "encrypted, one disk", Pool: "size 3"},
			Lag:   20,
			Order: 2,
			Events: []event{
				{Kind: "upgrade", Rounds: 4},
				{Kind: "replace", Rounds: 8},
				{Kind: "crash", Rounds: 8},
				{Kind: "swap", Rounds: 4},
				{Kind: "replace", Pick: 1, Rounds: 8},
				{Kind: "expect progress"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if log, err := h.play(t); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
		})
	}
}
