package crash

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file simulates what people do around the replacement of a disk: they leave for days, pull the wrong disk, and give
// the consent to run with one copy fewer. It also checks the rule below-nearfull, which depends on that consent.

// people holds what the user has done around replacements, and the state of the rule below-nearfull.
type people struct {
	// consents holds since when each OSD's request has had the consent to one copy fewer, by uuid.
	consents map[string]time.Time
	// wrongDisk is the disk that was pulled by mistake from the node wrongNode, or nil.
	wrongDisk *sim.Disk
	wrongNode string
	// poolsBefore holds the pools as they were before lowerMinSize, or nil.
	poolsBefore []cephosd.Pool
	// emptied holds the ids of the OSDs that the operator has marked out while they ran, or was allowed to stop.
	emptied map[int]bool
	// filledByOthers is true while a fault or the clients may be why an OSD is nearfull.
	filledByOthers bool
	// nearfullRounds counts for how long an OSD has been nearfull without an excuse.
	nearfullRounds int
}

// leave lets one to three days pass in which nobody does anything.
func (s *simulation) leave(pick int) error {
	days := 1 + pick%3
	s.logf("the user leaves for %d days", days)
	return s.wait(time.Duration(days) * 24 * time.Hour)
}

// pullWrongDisk swaps the working neighbour of a disk that is dead or may be pulled.
func (s *simulation) pullWrongDisk(pick int) error {
	cl, err := s.getCluster(s.ctx)
	// An automatic removal cannot tell a pulled disk from a dead one.
	if err != nil || s.shape.onPVCs() || s.people.wrongDisk != nil || s.movedDisk != nil || cl.Spec.RemoveOSDsIfOutAndSafeToRemove {
		return err
	}

	var neighbours []osd
	for _, meant := range s.osds() {
		due := s.deadDisks[meant.uuid] || meant.Annotations[names.ReadyForSwapAnnotation] != ""
		if !due || s.pulledDisks[meant.uuid] || meant.Annotations[names.RemoveAnnotation] != "" {
			continue
		}
		neighbours = append(neighbours, slices.DeleteFunc(s.osds(), func(o osd) bool {
			requested := len(spec.Requests(o.Annotations)) > 0 || spec.Replacing(o.Annotations)
			return spec.HostOf(o.Deployment) != spec.HostOf(meant.Deployment) || requested || !slices.Contains(s.ceph.RunningOSDs(), o.id)
		})...)
	}

	if len(neighbours) == 0 {
		return nil
	}

	o := among(pick, neighbours...)
	node, disk := s.sim.DiskOfOSD(o.uuid)
	s.fault("swap the disk of osd.%d by mistake", o.id)
	s.people.wrongNode = node
	s.people.wrongDisk = new(*disk)
	s.exchange(node, disk)
	return nil
}

// noticesWrongDisk holds the events before which the user looks at the disks, and puts a wrong one back.
var noticesWrongDisk = []string{"put back", "swap", "replace", "remove", "cancel", "remove failed OSDs", "dead disk", "move disk", "prune", "restore etcd", "expect progress"}

// putBack undoes pullWrongDisk, if a wrong disk is out.
func (s *simulation) putBack() {
	disk := s.people.wrongDisk
	if disk == nil {
		return
	}

	s.logf("put the wrong disk back")
	for _, other := range s.sim.Disks(s.people.wrongNode) {
		if other.Port == disk.Port {
			disk.Name = other.Name // a boot may have renamed the disks
			s.sim.Pull(s.people.wrongNode, other.Name)
			break
		}
	}

	s.sim.Put(s.people.wrongNode, disk)
	s.people.wrongDisk = nil
	s.inv.disks = s.sim.OSDsByDisk()
}

// awaitsConsent reports whether the user has requested the replacement of an OSD, and would give the consent that the status asks for.
func (s *simulation) awaitsConsent(o osd) bool {
	if o.Annotations[names.ReplaceAnnotation] != spec.Confirmation(o.id) || !s.shape.has(oneDisk) && !s.shape.has(wellFilled) {
		return false
	}
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	_, advised := argumentOf(diskProblem(cl, o.id), "--one-copy-fewer")
	return advised
}

// consentAgain gives the consent for one disk whose status asks for it.
func (s *simulation) consentAgain() error {
	for _, o := range s.osds() {
		if s.mayConsent(o) && s.awaitsConsent(o) {
			return s.consent(o)
		}
	}
	return nil
}

// mayConsent reports whether it is the time for a consent: the previous disk is done, and all PGs are clean unless the disk is lost.
func (s *simulation) mayConsent(o osd) bool {
	clean := len(s.pgStates()) == 1 && s.pgStates()["active+clean"] > 0
	return !slices.ContainsFunc(s.osds(), osd.mayLoseACopy) && (clean || s.lostDisk(o))
}

// consent adds the consent to run with one copy fewer to an OSD's request.
func (s *simulation) consent(o osd) error {
	s.logf("agree to one copy fewer for osd.%d", o.id)
	d := o.DeepCopy()
	d.Annotations[names.ReplaceAnnotation] = spec.OneCopyFewer.Added(spec.Confirmation(o.id))
	return s.client.Update(s.ctx, d)
}

// mayStayStopped reports whether a replacement may keep a working OSD stopped: its data has moved, it is destroyed, or the user's
// consent is recent. A consent is valid for one maintenance timeout until the stop, and for another one after it.
func (s *simulation) mayStayStopped(id int) bool {
	i := slices.IndexFunc(s.osds(), func(o osd) bool { return o.id == id })
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	if i < 0 || err != nil {
		return true
	}

	o := s.osds()[i]
	current, _ := m.Find(id)
	drained := !bool(current.In) && !o.inPlace()
	since, consented := s.people.consents[o.uuid]
	return drained || current.UUID != o.uuid || consented && s.operator.Now().Sub(since) < 2*cephv1.DefaultOSDMaintenanceTimeout
}

func (s *simulation) lostDisks() []osd {
	return slices.DeleteFunc(s.osds(), func(o osd) bool { return !s.lostDisk(o) })
}

// lowerMinSize follows the advice for two lost disks in pools of size 3.
func (s *simulation) lowerMinSize(follow.Advice) error {
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	if s.people.poolsBefore == nil {
		s.people.poolsBefore = m.Pools
	}

	s.logf("lower the min_size, as advised")
	s.excused(minSizeLowered)
	for _, p := range m.Pools {
		err = errors.Join(err, s.setMinSize(p.Name, 1))
	}
	return err
}

// restoreMinSize undoes lowerMinSize in the healthy cluster.
func (s *simulation) restoreMinSize() (err error) {
	if s.people.poolsBefore == nil {
		return nil
	}
	for _, p := range s.people.poolsBefore {
		err = errors.Join(err, s.setMinSize(p.Name, p.MinSize))
	}
	s.people.poolsBefore = nil

	// No watch reports a pool's min_size, so its warning about a single copy ends only with the pool's next resync.
	return errors.Join(err, s.wait(poolResync))
}

func (s *simulation) setMinSize(pool string, size int) error {
	return ceph.Discard(s.ceph.Mon(s.ctx, ceph.Cmd("osd pool set", "pool", pool, "var", "min_size", "val", fmt.Sprint(size))))
}

// checkPeople is a part of each round. It notes the consents, and checks the rule below-nearfull.
func (s *simulation) checkPeople() error {
	p := &s.people
	for _, o := range s.osds() {
		_, known := p.consents[o.uuid]
		if !o.mayLoseACopy() {
			delete(p.consents, o.uuid)
		} else if !known {
			p.consents[o.uuid] = s.operator.Now()
		}
		if o.mayLoseACopy() && o.inPlace() {
			p.emptied[o.id] = true
		}
		if s.deadDisks[o.uuid] || s.cancelled[o.uuid] {
			delete(p.emptied, o.id)
		}
	}

	if !s.shape.has(wellFilled) || !s.inv.inUse {
		return nil
	}
	return s.checkNearfull()
}

// nearfullLimit is for how many rounds an OSD may be nearfull by the operator's doing. The fake Ceph moves a tenth of a disk
// in one round, which is sooner than the operator can end a drain.
const nearfullLimit = 20

// checkNearfull checks the rule below-nearfull: without an excuse, no OSD stays nearfull for more than nearfullLimit rounds.
func (s *simulation) checkNearfull() error {
	m, mapErr := cephosd.New(s.ceph).Dump(s.ctx)
	usage, err := cephosd.New(s.ceph).DF(s.ctx)
	if mapErr != nil || err != nil {
		return nil // Ceph moves no data without a quorum
	}

	p := &s.people
	faultMovesData := slices.ContainsFunc(m.OSDs, func(o cephosd.OSD) bool { return !bool(o.In) && !p.emptied[o.ID] })
	for _, o := range m.OSDs {
		requested := func(d osd) bool { return d.id == o.ID && len(spec.Requests(d.Annotations)) > 0 }
		if p.emptied[o.ID] && bool(o.Up && o.In) && !slices.ContainsFunc(s.osds(), requested) {
			delete(p.emptied, o.ID)
		}
	}

	i := slices.IndexFunc(usage.Nodes, func(o cephosd.NodeUsage) bool { return o.Utilization > 100*m.NearfullRatio })
	p.filledByOthers = faultMovesData || p.filledByOthers && i >= 0
	if i < 0 || s.excused(filledByOthers.when(p.filledByOthers)) || s.round-s.lastFault <= graceRounds || s.round <= max(s.apiErrorsUntil, s.cephErrorsUntil) {
		p.nearfullRounds = 0
		return nil
	}

	p.nearfullRounds++
	if p.nearfullRounds > nearfullLimit {
		return fmt.Errorf("rule below-nearfull: the operator has filled an OSD; osd.%d is %.0f %% full; %s\n%s", usage.Nodes[i].ID, usage.Nodes[i].Utilization, s.ceph, s.conditions())
	}
	return nil
}

// A replacement keeps all rules although the user leaves, pulls the wrong disk, or loses a second disk.
func TestPeopleAroundAReplacement(t *testing.T) {
	testlevel.Slow(t)
	progress := event{Kind: "expect progress"}
	for name, h := range map[string]history{
		"the user leaves after the consent": {
			shape: shape{Nodes: 3, OSDs: "raw, well filled", Pool: "size 3"},
			Order: 1,
			Events: []event{
				{Kind: "replace", Rounds: 8},
				{Kind: "leave", Pick: 1, Rounds: 8},
				progress,
			},
		},
		"a drain would overfill": {shape{Nodes: 4, OSDs: "raw, well filled", Pool: "size 3"}, 0, 1, []event{
			{Kind: "replace", Pick: 1, Rounds: 40},
			{Kind: "leave", Rounds: 8},
			progress,
		}},
		"the wrong disk": {
			shape: shape{Nodes: 3, OSDs: "encrypted, well filled, swap is the request", Pool: "size 3"},
			Order: 1,
			Events: []event{
				{Kind: "dead disk", Rounds: 4},
				{Kind: "wrong disk", Rounds: 30},
				{Kind: "leave"},
				{Kind: "put back", Rounds: 8},
				progress,
			},
		},
		"the wrong disk after the consent": {
			shape: shape{Nodes: 3, OSDs: "raw, well filled, swap is the request", Pool: "size 3"},
			Lag:   20,
			Order: 1,
			Events: []event{
				{Kind: "replace", Rounds: 20},
				{Kind: "wrong disk", Rounds: 30},
				{Kind: "leave"},
				{Kind: "put back", Rounds: 8},
				progress,
			},
		},
		"a second disk dies after the stop": {
			shape: shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"},
			Order: 1,
			Events: []event{
				{Kind: "replace", Rounds: 20},
				{Kind: "dead disk", Pick: 1, Rounds: 8},
				progress,
			},
		},
		"a second disk dies after the first": {
			shape: shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"},
			Order: 1,
			Events: []event{
				{Kind: "dead disk", Rounds: 4},
				{Kind: "replace", Rounds: 8},
				{Kind: "dead disk", Pick: 1, Rounds: 8},
				progress,
			},
		},
		"Ceph runs out of room before the destroy": {
			shape: shape{Nodes: 3, OSDs: "encrypted, Ceph 19, well filled, swap is the request", Pool: "size 2"},
			Order: 78,
			Events: []event{
				{Kind: "dead disk", Pick: 37, Rounds: 4},
				{Kind: "drain", Pick: 35, Rounds: 8},
				progress,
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
