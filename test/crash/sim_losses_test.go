package crash

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	cephpool "github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file simulates deletions that bypass the operator's resources, and checks these rules:
//
//	pool-protected   Ceph refuses to delete a managed pool by hand
//	loss-reported    a pool that was deleted anyway is reported, and stays absent until the user accepts the loss
//	mon-stores-stay  a deleted PVC takes a mon's store only if a majority keeps its stores, and is reported while it is held
//	no-stale-proof   no OSD is destroyed or purged while a PG is stale

// losses is what a user has deleted by hand.
type losses struct {
	// lostPoolID is the ID that gitPool had, or 0 unless it is lost.
	lostPoolID int
	// deletedMonPVCs holds the deleted PVCs that still exist, by mon ID.
	deletedMonPVCs map[string]*corev1.PersistentVolumeClaim
}

// deletePoolByHand tries to delete gitPool in Ceph. With an odd pick, the user then lifts the flag nodelete, and tries again.
func (s *simulation) deletePoolByHand(pick int) error {
	if s.git.lostPoolID != 0 {
		return nil
	}
	id, deletion := s.ceph.PoolID(gitPool), cephpool.Delete(gitPool).Command

	_, err := s.ceph.Mon(s.ctx, deletion)
	if ceph.Unreachable(err) {
		return nil
	}
	if !errors.Is(err, syscall.EPERM) {
		return errors.Join(errors.New("rule pool-protected: Ceph does not refuse to delete a managed pool"), err)
	}
	s.logf("Ceph refuses to delete pool %s", gitPool)
	if pick%2 == 0 {
		return nil
	}

	s.logf("  lift its flag nodelete, and delete it")
	s.git.changes++
	s.git.lostPoolID = id
	s.poolHolder().written = false
	_, flagErr := s.ceph.Mon(s.ctx, cephpool.Set(gitPool, "nodelete", "false").Command)
	_, err = s.ceph.Mon(s.ctx, deletion)
	return errors.Join(flagErr, err)
}

func (s *simulation) poolHolder() *holder {
	return s.git.holders[slices.IndexFunc(s.git.holders, func(h *holder) bool { return h.name == gitPool })]
}

func (s *simulation) checkLostPool() error {
	if s.git.lostPoolID != 0 && slices.Contains(s.ceph.Pools(), gitPool) {
		return errors.New("rule loss-reported: an empty pool has replaced the lost one")
	}
	return nil
}

// acceptLostPool expects the report of a lost pool, and accepts the loss.
func (s *simulation) acceptLostPool() error {
	if s.git.lostPoolID == 0 {
		return nil
	}
	if err := errors.Join(s.wait(poolResync), s.idle()); err != nil {
		return err
	}

	var pool cephv1.CephBlockPool
	s.readIfExists(gitPool, &pool)
	ready := cephv1.FindCondition(pool.Status.Conditions, cephv1.ConditionReady)
	if ready == nil || ready.Status != corev1.ConditionFalse || ready.Reason != loss.Reason {
		return fmt.Errorf("rule loss-reported: a lost pool is not reported; its condition Ready is %+v", ready)
	}

	s.logf("accept the loss of pool %s", gitPool)
	pool.Annotations = with(pool.Annotations, names.AcceptLossAnnotation, "pool-"+strconv.Itoa(s.git.lostPoolID))
	s.git.lostPoolID = 0
	return s.client.Update(s.ctx, &pool)
}

// deleteMonPVCs runs kubectl delete pvc -l app=rook-ceph-mon.
func (s *simulation) deleteMonPVCs(int) error {
	var pvcs corev1.PersistentVolumeClaimList
	err := s.client.List(s.ctx, &pvcs, client.MatchingLabels{"app": names.Mon.App()})

	s.git.changes++
	for _, pvc := range pvcs.Items {
		s.logf("delete PVC %s", pvc.Name)
		s.git.deletedMonPVCs[pvc.Labels["mon"]] = &pvc
		err = errors.Join(err, s.client.Delete(s.ctx, &pvc))
	}
	return errors.Join(err, s.checkMonStores())
}

// checkMonStores takes the store of each mon whose deleted PVC is gone, and checks that the cluster can do without that store.
func (s *simulation) checkMonStores() error {
	members := s.ceph.Mons()
	intact := slices.DeleteFunc(slices.Clone(members), func(id string) bool { return s.git.deletedMonPVCs[id] != nil || s.sim.HasLostStore(id) })

	for _, id := range slices.Sorted(maps.Keys(s.git.deletedMonPVCs)) {
		var live corev1.PersistentVolumeClaim
		s.readIfExists(s.git.deletedMonPVCs[id].Name, &live)
		if live.UID == s.git.deletedMonPVCs[id].UID {
			continue
		}

		delete(s.git.deletedMonPVCs, id)
		if !slices.Contains(members, id) {
			continue
		}
		if 2*len(intact) <= len(members) {
			return fmt.Errorf("rule mon-stores-stay: a deleted PVC has taken a store that is needed; mon %s is lost, and only %v of %v are intact", id, intact, members)
		}
		s.git.changes++
		s.fault("  mon %s loses its store", id)
		if err := s.sim.LoseStore(id); err != nil {
			return err
		}
	}
	return nil
}

// recreateMonPVCs expects the report of the deleted PVCs that mons still use, and recreates those as the guide says.
func (s *simulation) recreateMonPVCs() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	for _, id := range s.ceph.Mons() {
		deleted := s.git.deletedMonPVCs[id]
		if deleted == nil {
			continue
		}
		if report := statustest.Find(cl, names.ConditionMonPVCDeleted); report == nil || report.Status != corev1.ConditionTrue {
			return fmt.Errorf("rule mon-stores-stay: a deleted PVC is not reported; PVC %s", deleted.Name)
		}

		s.logf("recreate PVC %s on its volume", deleted.Name)
		delete(s.git.deletedMonPVCs, id)
		var held corev1.PersistentVolumeClaim
		s.readIfExists(deleted.Name, &held)
		successor := &corev1.PersistentVolumeClaim{Namespace: s.ns, Name: held.Name, Labels: held.Labels, Annotations: held.Annotations, Spec: held.Spec}
		held.Finalizers = nil
		if err := errors.Join(s.client.Update(s.ctx, &held), s.client.Create(s.ctx, successor)); err != nil {
			return err
		}
		if _, err := s.sim.Bind(s.ctx, successor); err != nil {
			return err
		}
	}
	return nil
}

// checkNoStaleProof checks the rule no-stale-proof just before a command destroys or purges an OSD.
func (s *simulation) checkNoStaleProof(cmd ceph.Command) error {
	isStale := func(state string) bool { return slices.Contains(strings.Split(state, "+"), "stale") }
	if !slices.ContainsFunc(slices.Collect(maps.Keys(s.pgStates())), isStale) {
		return nil
	}

	// An OSD that is destroyed already has nothing left to lose. Without a quorum, the command fails as this read does.
	osdMap, _ := cephosd.New(s.ceph).Dump(s.ctx)
	hasData := func(o cephosd.OSD) bool { return strconv.Itoa(o.ID) == fmt.Sprint(cmd.Args["id"]) && !o.Destroyed() }
	if slices.ContainsFunc(osdMap.OSDs, hasData) {
		return fmt.Errorf("rule no-stale-proof: an OSD is destroyed while PGs are stale; %s with %v", cmd, s.pgStates())
	}
	return nil
}

// When all OSDs fail at once, their PGs stay clean and turn stale. Ceph then calls a drained OSD safe to destroy.
// Random histories seldom meet that moment.
func TestStalePGsClearNoOSD(t *testing.T) {
	testlevel.Slow(t)
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw", Pool: "size 3"})
	drained := s.osds()[0]
	s.must(s.request(drained, spec.Replace))
	s.stepUntil("the drained OSD is scaled down", func() bool { return replicasOf(s.deployment("osd-0")) == 0 })

	// With nodown, no OSD outlives another for long enough to report that its PGs are degraded.
	s.fault("all OSDs crash")
	s.must(s.changeFlags("osd set", "nodown"))
	var ids []int
	for _, o := range s.osds() {
		s.sim.Break(o.uuid, true)
		s.ceph.StopOSD(o.id)
		ids = append(ids, o.id)
	}
	_, err := s.ceph.Mon(s.ctx, ceph.Cmd("osd down", "ids", ceph.IDStrings(ids)))
	s.must(err, s.changeFlags("osd unset", "nodown"))
	s.runMinutes(3)

	answer, err := cephosd.New(s.ceph).SafeToDestroy(s.ctx, drained.id)
	s.must(err)
	s.expect("Ceph calls the OSD safe to destroy", answer.IsSafe(drained.id), true)
}
