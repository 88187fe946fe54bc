package budget

import (
	"context"
	"errors"
	"slices"
	"strconv"

	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/names"
)

// AskMons decides a request about the mons in the monmap.
func (b Budget) AskMons(ctx context.Context, r Request) (Answer, error) {
	s, err := b.readKubernetes(ctx, names.Mon, b.Live)
	if err != nil {
		return Answer{}, err
	}
	quorum, err := cephmon.New(b.Ceph).QuorumStatus(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, m := range quorum.Monmap.Mons {
		s.addDaemon(daemon{name: string(names.Mon) + "." + m.Name, up: quorum.In(m.Name)})
	}
	return s.Ask(ctx, r)
}

// AskMgrs decides a request about the mgrs with these IDs. Leave out those that cannot be expected to run.
func (b Budget) AskMgrs(ctx context.Context, ids []string, r Request) (Answer, error) {
	s, err := b.readKubernetes(ctx, names.Mgr, b.Live)
	if err != nil {
		return Answer{}, err
	}
	m, err := cephmgr.New(b.Ceph).Dump(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, id := range ids {
		s.addDaemon(daemon{name: string(names.Mgr) + "." + id, up: m.Runs(id)})
	}
	return s.Ask(ctx, r)
}

// AskGateways decides a request about the NVMe-oF gateways with these Deployments. Nil means the whole group.
func (b Budget) AskGateways(ctx context.Context, group nvmegw.Group, deployments []string, r Request) (Answer, error) {
	s, err := b.readKubernetes(ctx, names.NVMeOF, b.Live)
	if err != nil {
		return Answer{}, err
	}
	m, err := group.Show(ctx, b.Ceph)
	if err != nil {
		return Answer{}, err
	}
	for _, g := range m.Gateways {
		if g.Switching() {
			s.switchingGateway = g.Name
		}
		inWholeGroup := deployments == nil && m.Registered(g.Name)
		if inWholeGroup || slices.Contains(deployments, g.Name) {
			s.addDaemon(daemon{name: Gateway(g.Name), up: g.State == nvmegw.Available})
		}
	}
	return s.Ask(ctx, r)
}

// AskOSDs decides a request about OSDs. To ask about several, use OSDs.
func (b Budget) AskOSDs(ctx context.Context, r Request) (Answer, error) {
	s, err := b.OSDs(ctx)
	if err != nil {
		return Answer{}, err
	}
	return s.Ask(ctx, r)
}

// okToStop asks Ceph about the requested OSDs, together with the OSDs of their failure domain that may be gone
// without Ceph having noticed. In stretch mode it also requires each PG to keep a replica in both zones.
func (s *State) okToStop(ctx context.Context, r Request) (cephosd.StopAnswer, error) {
	q := s.question(r)
	if len(q.asked) < len(r.Daemons) {
		return cephosd.StopAnswer{}, errors.New("the OSD map lacks one of them")
	}
	mayBeGone := func(d daemon) bool {
		evictable := r.eviction && d.outsidePDB
		return d.stopping() || d.statsOutdated || !d.up || evictable
	}
	var ids []int
	for _, d := range slices.Concat(q.asked, where(q.domain, mayBeGone)) {
		id, _ := strconv.Atoi(idOf(d.name))
		ids = append(ids, id)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	answer, err := cephosd.New(s.budget.Ceph).OkToStop(ctx, 0, ids...)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	if !answer.OK || !s.osdMap.StretchMode.Enabled {
		return answer, nil
	}
	pgs, err := pg.New(s.budget.Ceph).Dump(ctx)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	answer.BadInactive = lastInZone(s.tree, s.osdMap.StretchMode.BucketType, pgs, ids)
	answer.OK = len(answer.BadInactive) == 0
	return answer, nil
}
