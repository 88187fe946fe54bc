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

// This file has the entry points for each type of daemon. Each reads Kubernetes, adds Ceph's view of the daemons, and calls State.Ask.

// AskMons decides a request about the mons in the monmap.
func (b Budget) AskMons(ctx context.Context, request Request) (Answer, error) {
	state, err := b.readKubernetes(ctx, names.Mon, b.Live)
	if err != nil {
		return Answer{}, err
	}

	quorum, err := cephmon.New(b.Ceph).QuorumStatus(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, m := range quorum.Monmap.Mons {
		state.addDaemon(daemon{name: string(names.Mon) + "." + m.Name, up: quorum.In(m.Name)})
	}

	return state.Ask(ctx, request)
}

// AskMgrs decides a request about the mgrs with these IDs. Leave out those that cannot be expected to run.
func (b Budget) AskMgrs(ctx context.Context, ids []string, request Request) (Answer, error) {
	state, err := b.readKubernetes(ctx, names.Mgr, b.Live)
	if err != nil {
		return Answer{}, err
	}

	mgrMap, err := cephmgr.New(b.Ceph).Dump(ctx)
	if err != nil {
		return Answer{}, err
	}
	for _, id := range ids {
		state.addDaemon(daemon{name: string(names.Mgr) + "." + id, up: mgrMap.Runs(id)})
	}

	return state.Ask(ctx, request)
}

// AskGateways decides a request about NVMe-oF gateways. Only the gateways with these Deployments count as paths to the
// storage. If deployments is nil, all registered gateways of the group count.
func (b Budget) AskGateways(ctx context.Context, group nvmegw.Group, deployments []string, request Request) (Answer, error) {
	state, err := b.readKubernetes(ctx, names.NVMeOF, b.Live)
	if err != nil {
		return Answer{}, err
	}

	gatewayMap, err := group.Show(ctx, b.Ceph)
	if err != nil {
		return Answer{}, err
	}
	for _, gateway := range gatewayMap.Gateways {
		if gateway.Switching() {
			state.switchingGateway = gateway.Name
		}
		inWholeGroup := deployments == nil && gatewayMap.Registered(gateway.Name)
		if inWholeGroup || slices.Contains(deployments, gateway.Name) {
			state.addDaemon(daemon{name: Gateway(gateway.Name), up: gateway.State == nvmegw.Available})
		}
	}

	return state.Ask(ctx, request)
}

// AskOSDs decides one request about OSDs. For several requests, read the State once with OSDs, and call its Ask for each.
func (b Budget) AskOSDs(ctx context.Context, request Request) (Answer, error) {
	state, err := b.OSDs(ctx)
	if err != nil {
		return Answer{}, err
	}
	return state.Ask(ctx, request)
}

// okToStop asks Ceph about the requested OSDs, together with the OSDs of their failure domain that may be gone
// without Ceph having noticed. In stretch mode it also requires each PG to keep a replica in both zones.
func (s *State) okToStop(ctx context.Context, request Request) (cephosd.StopAnswer, error) {
	q := s.question(request)
	if len(q.asked) < len(request.Daemons) {
		return cephosd.StopAnswer{}, errors.New("the OSD map lacks one of them")
	}

	// ok-to-stop assumes that every other OSD stays as Ceph last saw it. The OSDs that are going, and those that the PDB
	// lets a drain evict, are therefore added to the question.
	mayBeGone := func(d daemon) bool {
		evictable := request.eviction && d.outsidePDB
		return d.stopping() || d.statsOutdated || !d.up || evictable
	}
	var ids []int
	for _, d := range slices.Concat(q.asked, where(q.sameDomain, mayBeGone)) {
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

	// ok-to-stop only counts replicas, and would agree to stop all OSDs of a zone.
	pgs, err := pg.New(s.budget.Ceph).Dump(ctx)
	if err != nil {
		return cephosd.StopAnswer{}, err
	}
	answer.BadInactive = lastInZone(s.tree, s.osdMap.StretchMode.BucketType, pgs, ids)
	answer.OK = len(answer.BadInactive) == 0
	return answer, nil
}
