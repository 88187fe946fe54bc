package crash

import (
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
)

// This file has the faults that last until the end of a history, and what ends them.

const (
	// slowStart is how long an OSD takes to start after the event "slow starts".
	slowStart = 20 * time.Minute
	// widePool is a pool without a CephBlockPool that wants more copies than there are hosts.
	widePool = "wide"
	// maxPoolSize is Ceph's limit.
	maxPoolSize = 10
)

// cordonOnly cordons a node without evicting anything.
func (s *simulation) cordonOnly(pick int) error {
	node := among(pick, s.nodes()...)
	s.logf("cordon %s", node)
	return s.setUnschedulable(node, true)
}

func (s *simulation) delayMgr(pick int) error {
	s.mgrLatency.Delay = among(pick, 1100*time.Millisecond, 2*time.Second)
	s.logf("the mgr takes %v for each command", s.mgrLatency.Delay)
	return nil
}

func (s *simulation) delayStarts(int) error {
	s.logf("OSDs take %v to start", slowStart)
	s.sim.SlowStart("osd", slowStart)
	return nil
}

// addWidePool creates a pool that is active, but never clean.
func (s *simulation) addWidePool(int) error {
	size := s.shape.Nodes + 1
	if s.shape.has(portable) { // each OSD is a CRUSH host
		size = s.shape.osdsPerNode()*s.shape.Nodes + 1
	}
	if size > maxPoolSize || slices.Contains(s.ceph.Pools(), widePool) {
		return nil
	}
	_, err := s.ceph.Mon(s.ctx, ceph.Cmd("osd pool create", "pool", widePool, "pg_num", 4))
	if ceph.Unreachable(err) {
		return nil
	}
	s.fault("create a pool of size %d", size)
	s.widePoolUndersized = true
	return errors.Join(err, s.resizeWidePool(size))
}

func (s *simulation) resizeWidePool(size int) error {
	_, sizeErr := s.ceph.Mon(s.ctx, ceph.Cmd("osd pool set", "pool", widePool, "var", "size", "val", fmt.Sprint(size)))
	_, minErr := s.ceph.Mon(s.ctx, ceph.Cmd("osd pool set", "pool", widePool, "var", "min_size", "val", "2"))
	return errors.Join(sizeErr, minErr)
}

// shrinkWidePool lets the pool get clean. It does nothing without a quorum.
func (s *simulation) shrinkWidePool() {
	if s.widePoolUndersized && s.resizeWidePool(3) == nil {
		s.fault("shrink the pool")
		s.widePoolUndersized = false
	}
}

// keepMonsOff excludes a node from the mons' placement. "" removes the exclusion.
func (s *simulation) keepMonsOff(node string) error {
	return s.changeSpec(fmt.Sprintf("keep the mons off %q", node), func(c *cephv1.ClusterSpec) {
		if node == "" {
			delete(c.Placement, "mon")
			return
		}
		notThere := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpNotIn, Values: []string{node}}
		selector := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{notThere}}}}
		c.Placement = cephv1.PlacementSpec{"mon": {NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: selector}}}
	})
}

// nodeWithoutMons returns the node that keepMonsOff has excluded, or "".
func nodeWithoutMons(cl *cephv1.CephCluster) string {
	affinity := cl.Spec.Placement["mon"].NodeAffinity
	if affinity == nil {
		return ""
	}
	return affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchExpressions[0].Values[0]
}

// drainInTurn is a node upgrade: it drains two nodes, and uncordons each once its drain has ended or cannot end.
func (s *simulation) drainInTurn(pick int) error {
	for turn := range 2 {
		for _, node := range sorted(s.draining) {
			if err := s.uncordon(node); err != nil {
				return err
			}
		}
		node := among(pick+turn, s.nodes()...)
		if err := errors.Join(s.drain(node), s.expectProgress(0)); err != nil {
			return err
		}
		if err := s.uncordon(node); err != nil {
			return err
		}
	}
	return nil
}

// endLastingFaults ends the faults that the user can end without a quorum and without a new disk.
func (s *simulation) endLastingFaults() error {
	s.mgrLatency.Delay = 0
	s.sim.EndSlowStarts()
	s.repairMons()
	for _, node := range sorted(s.deadNodes) {
		s.boot(node)
	}
	for _, node := range sorted(s.unschedulable) {
		if err := s.uncordon(node); err != nil {
			return err
		}
	}
	return errors.Join(s.keepMonsOff(""), s.endMonEdits())
}
