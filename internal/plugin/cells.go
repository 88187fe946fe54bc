package plugin

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Age returns the time since t, rounded for people.
func Age(now, t time.Time) string { return duration.HumanDuration(now.Sub(t)) }

// Dash returns s, or "-" for an empty cell.
func Dash(s string) string { return cmp.Or(s, "-") }

// Size formats bytes in binary units for a table cell. It returns "-" for 0.
func Size(b uint64) string {
	if b == 0 {
		return "-"
	}
	return kit.Bytes(float64(b))
}
