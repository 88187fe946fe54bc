package plan

import (
	"cmp"
	"math"
	"time"
)

// This file chooses the CRUSH weight of the new OSD. That weight follows the size of the disk. But CRUSH is uneven, and a few PGs
// more or less can fill a small disk or its neighbor. So the weight of a smaller disk is tried: if the PGs that Ceph then assigns
// do not fit on some OSD, the weight is changed by a step and tried again.

const (
	// sizeTolerance is the relative tolerance for comparing two disk sizes, or a weight and a size.
	// Disks of one nominal size differ by less across vendors.
	sizeTolerance = 0.02
	// tebibyte is the size that corresponds to CRUSH weight 1.
	tebibyte = 1 << 40

	// TrialTime is how long the PG statistics may take to show a new weight. OSDs report every five seconds.
	TrialTime = 15 * time.Second
	// minWeightShare is the least share of the size's weight that an OSD keeps.
	minWeightShare = 0.5
)

// WeightTrial is a CRUSH weight, and since when the OSD has had it.
type WeightTrial struct {
	Weight float64   `json:"weight"`
	Since  time.Time `json:"since"`
	// Lowered is true if the weight of the previous trial was higher.
	Lowered bool `json:"lowered,omitempty"`
}

// Covers reports whether the trial is that of a weight. t may be nil.
func (t *WeightTrial) Covers(weight float64) bool {
	return t != nil && sameWeight(t.Weight, weight)
}

// NextWeight returns the weight of saved.Trial times factor for an OSD of size bytes, or 0 if the weight is to stay. The trials
// come to an end, because a weight has limits, and never rises again once it has been lowered.
func (saved SavedState) NextWeight(size int64, factor float64) float64 {
	trial := saved.Trial
	lowest := min(trial.Weight, minWeightShare*float64(size)/tebibyte)
	highest := max(trial.Weight, saved.Before.CrushWeight)
	if trial.Lowered {
		highest = trial.Weight
	}

	next := min(max(trial.Weight*factor, lowest), highest)
	if trial.Covers(next) {
		return 0
	}
	return next
}

// Shrinks reports whether an OSD of newSize bytes is smaller than the old one.
func (saved SavedState) Shrinks(newSize int64) bool {
	return float64(newSize) < (1-sizeTolerance)*float64(saved.oldSize())
}

// Weight returns the desired CRUSH weight of the new OSD, or false if no change is needed. current is its weight now,
// and newSize its size in bytes according to Ceph.
//
// A disk of the same size keeps the old weight. For a different size the weight follows the size, unless the old weight
// was customized. A weight changed during the replacement is kept; one lost together with the id is restored.
func (saved SavedState) Weight(current float64, newSize int64) (float64, bool) {
	oldSize := saved.oldSize()

	// Ceph gives a new OSD its size in TiB as its weight, so any other weight was chosen by the user.
	oldWeight := saved.Before.CrushWeight
	want := oldWeight
	known := newSize > 0 && oldSize > 0 && oldWeight > 0
	resized := !similarSize(float64(newSize), float64(oldSize))
	customized := !similarSize(oldWeight*tebibyte, float64(oldSize))
	if known && resized && !customized {
		want = math.Max(float64(newSize)/tebibyte, 0.00001) // Ceph's minimum initial weight
	}

	// A destroyed OSD keeps its weight. Unless the id was lost, only the user can have changed the weight since.
	changedByUser := !saved.SlotLost && !sameWeight(current, oldWeight)
	if changedByUser || want == 0 || sameWeight(current, want) {
		return 0, false
	}
	return want, true
}

// oldSize returns the size of the old OSD in bytes. Ceph reports none for an OSD that was already out when the request was accepted.
func (saved SavedState) oldSize() int64 { return cmp.Or(saved.Before.Bytes, saved.size()) }

// size returns the recorded size of data plus database, which is how Ceph sizes an OSD.
func (saved SavedState) size() int64 {
	total := saved.Record.Data.Size
	if saved.Record.DB != nil {
		total += saved.Record.DB.Size
	}

	if total > math.MaxInt64 {
		return 0
	}
	return int64(total)
}

// similarSize reports whether two sizes differ by at most sizeTolerance.
func similarSize(a, b float64) bool { return math.Abs(a-b) <= sizeTolerance*math.Max(a, b) }

// sameWeight compares CRUSH weights or override weights. It allows for rounding, because Ceph stores them in steps of 1/65536.
func sameWeight(a, b float64) bool { return math.Abs(a-b) < 1.0/32768 }
