// Package stretch turns on Ceph's stretch mode once the mons and OSDs of a stretch cluster are in
// place, and then reports whether the cluster would survive the loss of a zone.
//
// It never turns stretch mode off, and leaves the handling of a lost zone to Ceph. The mon
// controller places the mons and replaces the tiebreaker.
package stretch

import (
	"context"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Controller reconciles the stretch mode of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{Name: "stretch", Gate: gate, When: access.When(), Report: kit.ComponentReport(names.ComponentStretch)}
}

func gate(obj kit.Object) *kit.Plan {
	cl, ok := obj.(*cephv1.CephCluster)
	if !ok || !cl.Spec.IsStretchCluster() || cl.Spec.External.Enable {
		return &kit.Plan{NotApplicable: true, Conditions: []kit.Condition{{Type: names.ConditionStretchDegraded}}}
	}
	if err := zones.Validate(&cl.Spec); err != nil {
		return &kit.Plan{Err: err}
	}
	return access.AwaitBootstrap(obj)
}

// Observed is the input to Plan.
type Observed struct {
	*zones.Layout
	Version release.Version
	Quorum  cephmon.Quorum
	OSDMap  cephosd.Map
	Tree    cephosd.Tree
	Rules   []crush.Rule
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	s := Observed{Layout: zones.Of(&cl.Spec)}
	s.Version, _ = release.ParseLabel(cluster.Pods.CephVersion) // an unknown version gets the stricter rules
	if err := s.read(ctx, cluster.Ceph); err != nil {
		return Observed{}, kit.Waiting(kit.Wait{Reason: access.ReasonNoMons, Message: "cannot read the state of stretch mode: " + err.Error(), For: pollWaiting})
	}
	return s, nil
}

func (s *Observed) read(ctx context.Context, c ceph.Commander) (err error) {
	if s.Quorum, err = cephmon.New(c).QuorumStatus(ctx); err != nil {
		return err
	}
	if s.OSDMap, err = cephosd.Recent(ctx, ceph.Recently(c)); err != nil {
		return err
	}
	if s.Tree, err = cephosd.New(c).Tree(ctx); err != nil {
		return err
	}
	s.Rules, err = crush.New(c).Rules(ctx)
	return err
}

// Teardown implements kit.Controller.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
