package budget

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// checkedBoots is how many of the latest OSD starts are looked for in the PG statistics. Their PGs have
// primaries all over the cluster, so earlier starts have been reported too.
const checkedBoots = 3

// readPGs reads the PG states once. If they allow a stop, it verifies that they are current.
func (s *State) readPGs(ctx context.Context) error {
	if s.pgs != nil {
		return nil
	}
	stat, err := s.readPGStat(ctx)
	if err != nil {
		return fmt.Errorf("reading the state of the PGs: %w", err)
	}
	s.pgs = &stat
	return nil
}

// readPGStat returns the summary of the PG states, and sets what follows from the PGs for each daemon.
func (s *State) readPGStat(ctx context.Context) (pg.Stat, error) {
	stat, err := pg.New(s.budget.Ceph).Stat(ctx)
	if err != nil {
		return pg.Stat{}, err
	}
	healthy := stat.Except(s.question(Request{}).isHealthy) == ""
	if healthy {
		return s.verifyHealthyPGs(ctx)
	}
	missing := where(s.daemons, daemon.missing)
	allAwaited := len(missing) > 0 && len(where(missing, daemon.awaited)) == len(missing)
	if allAwaited {
		return stat, nil // as in an ordinary drain, the failure domains of the missing OSDs decide alone
	}
	return stat, s.locateDegraded(ctx, stat)
}

// verifyHealthyPGs sets daemon.unreported and daemon.recovered, and returns a summary that is as new as those.
func (s *State) verifyHealthyPGs(ctx context.Context) (pg.Stat, error) {
	stopsErr := s.findUnreportedStops(ctx)
	startsErr := s.findUnreportedStarts(ctx)
	if err := cmp.Or(stopsErr, startsErr); err != nil {
		return pg.Stat{}, err
	}
	stat, err := pg.New(s.budget.Ceph).Stat(ctx) // the first reply may be older than what was verified
	if err != nil {
		return pg.Stat{}, err
	}
	if stat.Except(pg.Redundant) != "" {
		return stat, nil
	}
	for i, d := range s.daemons {
		if !d.up && !d.unreported {
			s.daemons[i].recovered = true
		}
	}
	return stat, nil
}

// findUnreportedStops finds the OSDs that are down while the mgr still maps PGs to them.
func (s *State) findUnreportedStops(ctx context.Context) error {
	var down []int
	for _, o := range s.osdMap.OSDs {
		if !bool(o.Up) {
			down = append(down, o.ID)
		}
	}
	if len(down) == 0 {
		return nil
	}
	answer, err := cephosd.New(s.budget.Ceph).SafeToDestroy(ctx, down...)
	for i, o := range s.osdMap.OSDs {
		s.daemons[i].unreported = s.daemons[i].unreported || slices.Contains(answer.Active, o.ID)
	}
	return err
}

// findUnreportedStarts finds the OSDs with PGs that were last reported before they started.
func (s *State) findUnreportedStarts(ctx context.Context) error {
	all := s.osdMap.OSDs
	var up []int
	for i, o := range all {
		if bool(o.Up) {
			up = append(up, i)
		}
	}
	slices.SortStableFunc(up, func(a, b int) int { return all[b].UpFrom - all[a].UpFrom })
	for _, i := range up[:min(len(up), checkedBoots)] {
		pgs, err := pg.New(s.budget.Ceph).OnOSD(ctx, all[i].ID)
		mgrHasItDown := ceph.Again(err)
		if err != nil && !mgrHasItDown {
			return err
		}
		s.daemons[i].unreported = mgrHasItDown || slices.ContainsFunc(pgs, func(p pg.PG) bool { return p.ReportedEpoch < all[i].UpFrom })
	}
	return nil
}
