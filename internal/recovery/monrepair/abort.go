package monrepair

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

// Abort implements "mons cancel", which ends an unfinished repair. If the kept mon may already have its new store, Abort still
// discards the other mons, because they would form a second quorum.
func Abort(ctx context.Context, cluster recovery.Cluster) (none cli.Outcome, _ error) {
	repair, err := load(ctx, cluster)
	if err != nil {
		return none, err
	}

	if repair.step == "" {
		return cli.Done("No repair is in progress."), nil
	}

	// At the last step, the operator has resumed, so any other mons are new members of the quorum and must not be discarded.
	if repair.step == StepDaemons {
		repair.Notes.Add("Only the last step was left: restart the gateways and all other daemons except mons, mgrs, OSDs and MDSs.")
	} else if err := repair.abort(ctx); err != nil {
		return none, err
	}

	done := cli.Done("The repair is cancelled.")
	done.Notes = repair.Notes
	return done, repair.save(ctx, "")
}

// abort starts the daemons that the repair has stopped, except for mons that must not run again.
func (r *Repair) abort(ctx context.Context) error {
	daemons := slices.Concat(r.otherMons, r.osds)

	// During StepStage, no store has changed, and all mons can start again. After it, the kept mon may have its new store.
	// At StepAbort, an earlier abort has already discarded the other mons if it had to.
	mustDiscard := r.step != StepStage && r.step != StepAbort
	if mustDiscard {
		if err := r.separateKeptMon(); err != nil {
			return err
		}
		if err := r.discardOtherMons(ctx); err != nil {
			return err
		}
		daemons = append(slices.Clone(r.osds), r.keptMon)

		r.Notes.Add("Only mon %s is left, because its store may already have been replaced.", r.Mon)
		if r.NeedsBackup {
			r.Notes.Add("Keep the backup: Ceph may not have its users and dm-crypt keys yet.")
		}
		if r.Rebuild {
			r.Notes.Add("Restart all other daemons, and check `ceph fs ls` for filesystems that you must recover by hand.")
		}
	}

	// During these steps, a filesystem may exist without its ranks, and the operator would start it.
	if r.step == StepFilesystems || r.step == StepRanks {
		if err := r.pauseFilesystems(ctx); err != nil {
			return err
		}
	}

	// The step is saved before any daemon starts, so that a half-aborted repair cannot be continued.
	if err := r.save(ctx, StepAbort); err != nil {
		return err
	}

	// Only the daemons that this repair has paused are resumed. Of these, one that was already stopped stays stopped. So does an
	// OSD that the user has skipped, because it may have a newer map than the rebuilt store.
	paused := slices.DeleteFunc(daemons, func(d *appsv1.Deployment) bool { return !maintenance.IsPaused(d) || !r.stopsDaemon(d) })
	start := func(d *appsv1.Deployment) bool { return maintenance.RanUntilPaused(d) && r.takesPart(d) }
	return maintenance.Resume(ctx, r.Cluster, start, paused...)
}

// stopsDaemon reports whether this kind of repair stops a mon or OSD. restore-quorum stops no OSD, so a paused one
// is in a maintenance of its own.
func (r *Repair) stopsDaemon(d *appsv1.Deployment) bool {
	isMon := recovery.OSDID(d) < 0
	return isMon || r.Rebuild
}
