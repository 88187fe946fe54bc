package observe

import (
	"cmp"
	"context"
	"sort"

	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// This file has the one size check of a new disk or volume, however it was chosen: its share of the data fits below the
// nearfull ratio.

// sizeStep is the precision of the size that a refusal asks for, in bytes.
const sizeStep = 1 << 30

// readMinSize sets MinSize if the matched disk is too small, or may be.
func (s *facts) readMinSize(ctx context.Context, snapshot *view.View) {
	if s.Match == nil || s.Match.Size == 0 {
		return
	}

	// A disk that has been claimed is not refused once the old OSD is gone. A refusal would then only keep the copies missing.
	if s.UUID != s.Saved.UUID && s.Claimed() {
		return
	}

	sharing := savedStatesOnDevice(*s.Saved, snapshot)
	if s.Saved.ReplacesMetadataDevice() {
		s.MinSize = plan.MinMetadataSize(sharing)
		return
	}

	var oldSize uint64
	for _, saved := range sharing {
		oldSize += dataSize(saved, snapshot)
	}
	if s.Match.Size >= oldSize {
		return // No OSD gets fuller than it was.
	}

	// Without an estimate, only the old size is known to be enough. That also holds for an id that CRUSH has lost.
	s.MinSize = oldSize
	if !s.Exists {
		return
	}

	fits, err := readFit(ctx, snapshot, sharing)
	switch {
	case err != nil:
		s.Unchecked = err.Error()
	case fits(s.Match.Size):
		s.MinSize = 0
	default:
		// The refusal names the smallest multiple of sizeStep that fits, or the old size if that is less. The search counts in
		// steps, from the first one above the disk's size up to the old size.
		firstStep := s.Match.Size/sizeStep + 1
		extraSteps := sort.Search(int(oldSize/sizeStep+1-firstStep), func(i int) bool { return fits((firstStep + uint64(i)) * sizeStep) })
		s.MinSize = min((firstStep+uint64(extraSteps))*sizeStep, oldSize)
	}
}

// readFit reads Ceph's usage, and returns a function that reports whether the data of the OSDs in sharing would stay below the
// nearfull ratio on a new disk of the given size in bytes.
func readFit(ctx context.Context, snapshot *view.View, sharing []plan.SavedState) (func(size uint64) bool, error) {
	model, err := snapshot.Capacity(ctx)
	if err != nil {
		return nil, err
	}
	df, err := status.New(snapshot.Cluster.Ceph).DF(ctx)
	if err != nil {
		return nil, err
	}
	stat, err := pg.New(snapshot.Cluster.Ceph).Stat(ctx)
	if err != nil {
		return nil, err
	}

	// sizeOf returns the size and CRUSH weight that an OSD would have with a data volume of dataBytes. Ceph counts an OSD's
	// database towards its size.
	sizeOf := func(saved plan.SavedState, dataBytes uint64) capacity.Size {
		bytes := dataBytes
		if db := saved.Record.DB; db != nil {
			bytes += db.Size
		}
		node, _ := model.Tree.OSD(saved.Record.ID)
		weight, changes := saved.Weight(node.CrushWeight, int64(bytes))
		if !changes {
			weight = node.CrushWeight
		}
		return capacity.Size{KiB: float64(bytes) / 1024, Weight: weight}
	}

	oldSizes := map[int]capacity.Size{}
	for _, saved := range sharing {
		oldSizes[saved.Record.ID] = sizeOf(saved, dataSize(saved, snapshot))
	}
	filling, err := model.FillingOf(oldSizes, df, float64(stat.DegradedObjects)/float64(max(stat.DegradedTotal, 1)))

	return func(size uint64) bool {
		sizes := map[int]capacity.Size{}
		for _, saved := range sharing {
			sizes[saved.Record.ID] = sizeOf(saved, size/uint64(len(sharing)))
		}
		return filling.Fits(sizes)
	}, err
}

// readWeightTrial sets UntriedWeight, WeightProblem or DesiredWeight until the PGs of a new OSD fit on its smaller disk. The
// OSD has the given CRUSH weight, and size bytes.
func (s *facts) readWeightTrial(ctx context.Context, snapshot *view.View, weight float64, size int64) {
	trial := s.Saved.Trial
	if !trial.Covers(weight) {
		s.UntriedWeight = weight
		return
	}
	if snapshot.Now.Sub(trial.Since).Abs() < plan.TrialTime {
		s.WeightProblem = "Ceph is still assigning PGs to the smaller disk"
		return
	}

	own, ownErr := pg.New(snapshot.Cluster.Ceph).OnOSD(ctx, s.ID)
	remapped, remappedErr := pg.New(snapshot.Cluster.Ceph).Remapped(ctx)
	df, dfErr := status.New(snapshot.Cluster.Ceph).DF(ctx)
	if err := cmp.Or(ownErr, remappedErr, dfErr); err != nil {
		s.WeightProblem = err.Error()
		return
	}
	model, err := snapshot.Capacity(ctx)
	if err != nil {
		s.WeightProblem = err.Error()
		return
	}
	s.DesiredWeight = s.Saved.NextWeight(size, model.WeightFactor(s.ID, df, own, remapped))
}

// dataSize returns the size in bytes of an old OSD's data volume. A PVC may have been expanded since it was recorded.
func dataSize(saved plan.SavedState, snapshot *view.View) uint64 {
	size := saved.Record.Data.Size
	if volumes := saved.Record.Volumes; volumes != nil && snapshot.Sets.PVCs[volumes.Data] != nil {
		size = max(size, uint64(snapshot.Sets.PVCs[volumes.Data].Status.Capacity.Storage().Value()))
	}
	return size
}

// savedStatesOnDevice returns the saved states of the OSDs that will share the new device, beginning with this one's.
func savedStatesOnDevice(saved plan.SavedState, snapshot *view.View) []plan.SavedState {
	all := []plan.SavedState{saved}
	if saved.Set == nil {
		return all
	}

	for _, member := range saved.Set.Members {
		deployment := snapshot.Deployments[member.ID]
		if member.ID == saved.Record.ID || deployment == nil {
			continue
		}
		other, accepted := plan.ReadableState(deployment, member.ID)
		if accepted && saved.Set.Same(other.Set) { // otherwise it is abandoned or already replaced
			all = append(all, *other)
		}
	}
	return all
}
