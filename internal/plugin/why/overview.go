package why

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// Overview is the answer of "why cluster", together with what Ceph has said for it. "status" prints both.
type Overview struct {
	Answer Answer
	// Ceph is nil if Ceph did not answer, or was not asked because the cluster is stopped or has never answered.
	Ceph *Live
	// Unreachable says why Ceph did not answer, and is otherwise "".
	Unreachable string
}

// Live is what Ceph says about itself now.
type Live struct {
	Status status.Status
	// HasMgr means that a mgr answers. Without one, the PGs and the sizes in Status are out of date.
	HasMgr bool
	// Model always has the OSD map. Its Usage, and DF, are empty for an external cluster, and if CapacityError is set.
	Model         capacity.Model
	DF            status.DF
	CapacityError error
	// Placement is nil for an external cluster.
	Placement *Placement
}

// Survey diagnoses a cluster, and reads its capacity over the same connection.
func Survey(ctx context.Context, p *plugin.Plugin, target plugin.Target, cl *cephv1.CephCluster) Overview {
	q := newInquiry(ctx, p, target)
	defer q.end()

	var overview Overview
	var reading sync.WaitGroup
	if cl.Status.CephStatus != nil && downtime.Paused(cl) == nil {
		if failure := q.ceph(cl.Namespace).failure; failure != nil {
			overview.Unreachable = failure.Message
		} else {
			overview.Ceph = q.startReadingCapacity(cl, &reading)
		}
	}

	overview.Answer = answer(q.wholeCluster(cl.Namespace))
	reading.Wait()
	return overview
}

// startReadingCapacity returns Ceph's status at once, and fills in the capacity in the background. The caller must wait for
// reading before it uses the capacity. With thousands of OSDs that takes as long as the diagnosis, so both run at once.
func (q *inquiry) startReadingCapacity(cl *cephv1.CephCluster, reading *sync.WaitGroup) *Live {
	inCeph := q.ceph(cl.Namespace)
	live := &Live{
		Status: inCeph.status,
		HasMgr: q.mgrProblem(cl.Namespace) == nil,
		Model:  capacity.Model{Map: inCeph.osdMap, Tree: inCeph.crushTree, Rules: inCeph.rules},
	}

	switch {
	case !live.HasMgr:
		live.CapacityError = errors.New("only a mgr knows it, and none answers")
	case !cl.Spec.IsExternal():
		reading.Go(func() { live.Model.Usage, live.DF, live.CapacityError = inCeph.usage(q.ctx) })
	}

	if !cl.Spec.IsExternal() {
		live.Placement = q.placement(cl)
	}
	return live
}

// usage reads how full the OSDs and the pools are.
func (s *cephState) usage(ctx context.Context) (osds osd.Usage, pools status.DF, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*remote.QuorumTimeout)
	defer cancel()

	var reads errgroup.Group
	reads.Go(func() (err error) {
		osds, err = osd.New(s.commander).DF(ctx)
		return err
	})
	reads.Go(func() (err error) {
		pools, err = status.New(s.commander).DF(ctx)
		return err
	})

	err := reads.Wait()
	return osds, pools, err
}
