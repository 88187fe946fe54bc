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

// This file reads the state of the PGs. The mgr's statistics lag behind the OSD map by seconds, so right after an OSD has
// stopped or started they can call PGs healthy that are not. A stop or start that they do not show yet is "unreported".

// checkedBoots is how many of the latest OSD starts are looked for in the PG statistics. The PGs of these OSDs
// have primaries all over the cluster, so statistics that show their starts show the earlier starts too.
const checkedBoots = 3

// readPGs sets s.pgs, and what the PGs say about each daemon. Once it has succeeded, further calls do nothing.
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

// readPGStat returns the summary of the PG states. It also updates what the PGs say about each daemon:
// statsOutdated, recovered and neededByDegraded.
func (s *State) readPGStat(ctx context.Context) (pg.Stat, error) {
	stat, err := pg.New(s.budget.Ceph).Stat(ctx)
	if err != nil {
		return pg.Stat{}, err
	}

	// Healthy statistics are not trusted at once, because they may predate the last stop or start of an OSD.
	healthy := stat.Except(s.question(Request{}).isHealthy) == ""
	if healthy {
		return s.verifyHealthyPGs(ctx)
	}

	// If Ceph is waiting for all missing OSDs to return, as in an ordinary drain, their failure domains decide alone. The
	// costly list of all PGs would add nothing.
	if allOf(where(s.daemons, daemon.missing), daemon.awaited) {
		return stat, nil
	}
	return stat, s.locateDegraded(ctx, stat)
}

// verifyHealthyPGs checks that healthy PG statistics include the latest stops and starts of OSDs, and returns a summary
// read after that check. If every PG still has all its copies, the down OSDs that the statistics show are recovered.
func (s *State) verifyHealthyPGs(ctx context.Context) (pg.Stat, error) {
	stopsErr := s.findUnreportedStops(ctx)
	startsErr := s.findUnreportedStarts(ctx)
	if err := cmp.Or(stopsErr, startsErr); err != nil {
		return pg.Stat{}, err
	}

	// The summary is read again, because the first reply may be older than the statistics that were just verified.
	stat, err := pg.New(s.budget.Ceph).Stat(ctx)
	if err != nil {
		return pg.Stat{}, err
	}
	if stat.Except(pg.Redundant) != "" {
		return stat, nil
	}

	for i, d := range s.daemons {
		if !d.up && !d.statsOutdated {
			s.daemons[i].recovered = true
		}
	}
	return stat, nil
}

// findUnreportedStops sets daemon.statsOutdated for the OSDs that are down while the mgr still maps PGs to them.
func (s *State) findUnreportedStops(ctx context.Context) error {
	down := s.osdMap.IDsWhere(func(o cephosd.OSD) bool { return !bool(o.Up) })
	if len(down) == 0 {
		return nil
	}

	// safe-to-destroy is asked only because its reply lists the OSDs to which the mgr still maps PGs.
	answer, err := cephosd.New(s.budget.Ceph).SafeToDestroy(ctx, down...)
	for i, o := range s.osdMap.OSDs {
		if slices.Contains(answer.Active, o.ID) {
			s.daemons[i].statsOutdated = true
		}
	}
	return err
}

// findUnreportedStarts sets daemon.statsOutdated for the checkedBoots OSDs that started last, according to whether
// any of their PGs was last reported before that start.
func (s *State) findUnreportedStarts(ctx context.Context) error {
	osds := s.osdMap.OSDs
	var upIndexes []int // into both osds and s.daemons
	for i, o := range osds {
		if bool(o.Up) {
			upIndexes = append(upIndexes, i)
		}
	}

	latestFirst := func(a, b int) int { return osds[b].UpFrom - osds[a].UpFrom }
	slices.SortStableFunc(upIndexes, latestFirst)

	for _, i := range upIndexes[:min(len(upIndexes), checkedBoots)] {
		pgs, err := pg.New(s.budget.Ceph).OnOSD(ctx, osds[i].ID)
		mgrHasItDown := ceph.Again(err)
		if err != nil && !mgrHasItDown {
			return err
		}
		reportedBeforeStart := func(p pg.PG) bool { return p.ReportedEpoch < osds[i].UpFrom }
		s.daemons[i].statsOutdated = mgrHasItDown || slices.ContainsFunc(pgs, reportedBeforeStart)
	}
	return nil
}
