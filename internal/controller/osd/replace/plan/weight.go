package plan

import "math"

const (
	// sameSize is the relative tolerance for comparing two disk sizes, or a weight and a size.
	// Disks of one nominal size differ by less across vendors.
	sameSize = 0.02
	// tebibyte is the size that corresponds to CRUSH weight 1.
	tebibyte = 1 << 40
)

// Weight returns the desired CRUSH weight of the new OSD, or false if no change is needed. now is
// its current weight and bytes its size according to Ceph.
//
// A disk of the same size keeps the old weight. For a different size the weight follows the size,
// unless the old weight was customized. A weight changed during the replacement is kept; one lost
// together with the id is restored.
func (n SavedState) Weight(now float64, bytes int64) (float64, bool) {
	old := n.Before.Bytes
	if old == 0 {
		old = n.size()
	}
	before := n.Before.CrushWeight
	want := before
	known := bytes > 0 && old > 0 && before > 0
	resized := !similar(float64(bytes), float64(old))
	customized := !similar(before*tebibyte, float64(old))
	if known && resized && !customized {
		want = math.Max(float64(bytes)/tebibyte, 0.00001) // Ceph's minimum initial weight
	}
	changedByUser := !n.SlotLost && !equal(now, before)
	if changedByUser || want == 0 || equal(now, want) {
		return 0, false
	}
	return want, true
}

// size returns the recorded size of data plus database, which is how Ceph sizes an OSD.
func (n SavedState) size() int64 {
	total := n.Record.Data.Size
	if n.Record.DB != nil {
		total += n.Record.DB.Size
	}
	if total > math.MaxInt64 {
		return 0
	}
	return int64(total)
}

func similar(a, b float64) bool { return math.Abs(a-b) <= sameSize*math.Max(a, b) }

// equal compares CRUSH weights, which Ceph keeps in 1/65536.
func equal(a, b float64) bool { return math.Abs(a-b) < 1.0/32768 }
