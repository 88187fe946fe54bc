package plan

import "math"

const (
	// sizeTolerance is the relative tolerance for comparing two disk sizes, or a weight and a size.
	// Disks of one nominal size differ by less across vendors.
	sizeTolerance = 0.02
	// tebibyte is the size that corresponds to CRUSH weight 1.
	tebibyte = 1 << 40
)

// Weight returns the desired CRUSH weight of the new OSD, or false if no change is needed. current is its weight now,
// and newSize its size in bytes according to Ceph.
//
// A disk of the same size keeps the old weight. For a different size the weight follows the size, unless the old weight
// was customized. A weight changed during the replacement is kept; one lost together with the id is restored.
func (saved SavedState) Weight(current float64, newSize int64) (float64, bool) {
	// Ceph reports no size for an OSD that was already out when the request was accepted.
	oldSize := saved.Before.Bytes
	if oldSize == 0 {
		oldSize = saved.size()
	}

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
	changedByUser := !saved.SlotLost && !sameCrushWeight(current, oldWeight)
	if changedByUser || want == 0 || sameCrushWeight(current, want) {
		return 0, false
	}
	return want, true
}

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

// sameCrushWeight compares CRUSH weights. It allows for rounding, because Ceph stores them in steps of 1/65536.
func sameCrushWeight(a, b float64) bool { return math.Abs(a-b) < 1.0/32768 }
