package kit

import (
	"fmt"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/release"
)

// SeeCondition is the message of a condition whose cause and remedy are in other conditions.
func SeeCondition(types ...string) string {
	if len(types) > 1 {
		return "see conditions " + strings.Join(types, ", ")
	}
	return "see condition " + strings.Join(types, "")
}

// ReasonCephTooOld is the reason of the wait for a feature that the running Ceph lacks.
const ReasonCephTooOld = "CephTooOld"

// NeedsCeph returns the wait of a field that has no effect before a Ceph release, such as "19.2.3".
func NeedsCeph(field, oldest string) *Wait {
	return &Wait{
		Reason: ReasonCephTooOld, Message: field + " needs Ceph " + oldest + " or later",
		Remedy: advice.Do("upgrade Ceph to " + release.Advised + ", or change the spec"), Severity: cephv1.Blocked, For: time.Minute,
	}
}

// Bytes formats a size in binary units: "1.65 MiB", "1010 KiB".
func Bytes(n float64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	i := 0
	for ; n >= 1024 && i < len(units)-1; i++ {
		n /= 1024
	}
	if i == 0 || n >= 100 {
		return fmt.Sprintf("%.0f %s", n, units[i])
	}
	return fmt.Sprintf("%.3g %s", n, units[i])
}
