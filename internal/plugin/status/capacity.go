package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
	"github.com/castellan-storage/castellan/internal/storage/survival"
)

// capacityFields sums up the OSDs and any number of pools in a few lines.
func (v View) capacityFields() (fields []display.Field) {
	if reported := v.Cluster.Status.CephStatus; reported != nil && v.figuresAreCurrent() && reported.Capacity.TotalBytes > 0 {
		raw := reported.Capacity
		text := fmt.Sprintf("%s of %s used, %s free", plugin.Size(raw.UsedBytes), plugin.Size(raw.TotalBytes), plugin.Size(raw.AvailableBytes))
		if v.Unreported > 0 {
			text += fmt.Sprintf(", without %d OSDs that have not reported their size yet", v.Unreported)
		}
		fields = append(fields, display.Field{Label: "Capacity", Value: text})
	}

	// Ceph's own pools, such as .mgr, hold no data of users and are left out.
	pools := slices.DeleteFunc(slices.Clone(v.Pools), func(p capacity.Pool) bool { return why.IsCephsOwnPool(p.Name) })
	if len(pools) > 0 {
		fields = append(fields, display.Field{Label: "Usable", Value: usable(pools, len(v.Pools))})
	}
	if v.KeptBuckets > 0 {
		fields = append(fields, display.Field{
			Label:  "Kept buckets",
			Value:  fmt.Sprintf("%s in %d bucket(s) of deleted claims", kit.Bytes(float64(v.KeptBytes)), v.KeptBuckets),
			Remedy: advice.Do("to list them").Plugin(v.Cluster.Namespace, "bucket ls"),
		})
	}
	if v.SingleFault != nil {
		fields = append(fields, display.Field{Label: "Single fault", Value: v.SingleFault.line()})
	}
	return fields
}

// usable returns the free space of the first two pools. total is the number of rows that --pools would list.
func usable(pools []capacity.Pool, total int) string {
	var free []string
	for _, p := range pools[:min(len(pools), 2)] {
		free = append(free, kit.Bytes(float64(p.Free))+" in "+p.Name)
	}

	text := strings.Join(free, ", ")
	if len(pools) > len(free) {
		text += fmt.Sprintf(" (--pools lists all %d)", total)
	}
	return text
}

// SingleFault is the worst that the loss of one disk, host or zone would do.
type SingleFault struct {
	// Worst is nil if Ceph could not be asked.
	Worst *survival.Loss `json:"worst,omitempty"`
	// Unknown names what could not be read. If there is any, the truth may be worse than Worst.
	Unknown []string `json:"unknown,omitempty"`
}

// singleFault judges a placement. pools may be empty, as it is without a mgr.
func singleFault(placement *why.Placement, pools []capacity.Pool) *SingleFault {
	cannotRecover := map[string]bool{}
	for _, p := range pools {
		cannotRecover[p.Name] = !p.Recovery.Possible
	}

	worst, unknownPools := placement.Worst(cannotRecover)
	fault := &SingleFault{Worst: &worst, Unknown: slices.Clone(placement.Unknown)}
	for _, name := range unknownPools {
		fault.Unknown = append(fault.Unknown, "the layout of pool "+name)
	}
	return fault
}

func (f SingleFault) line() string {
	switch {
	case f.Worst == nil:
		return "unknown"
	case len(f.Unknown) > 0:
		return fmt.Sprintf("unknown without %s; at best, %s", kit.Few(f.Unknown), f.Worst)
	}
	return f.Worst.String()
}
