// Package pending lists the destroyed OSDs on each node that wait for a new disk, so that all
// controllers pass the same list to device scans.
//
// It is pure.
package pending

import (
	"encoding/json"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Of returns the ready-for-swap replacements among the OSD Deployments deps, by node.
func Of(deps []appsv1.Deployment) map[string][]wire.Pending {
	out := map[string][]wire.Pending{}
	for i := range deps {
		d := &deps[i]
		id, err := spec.IDOf(d)
		if err != nil {
			continue
		}
		saved, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], id)
		if _, ready := d.Annotations[names.ReadyForSwapAnnotation]; err != nil || saved == nil || !ready {
			continue
		}
		out[saved.Node] = append(out[saved.Node], saved.Pending(d.Annotations[names.ReplaceWithAnnotation]))
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b wire.Pending) int { return a.OSD - b.OSD })
	}
	return out
}

// ScanInput returns slots without the saved disk lists. Those lists are scan results, so saving
// them must not trigger another scan.
func ScanInput(slots []wire.Pending) []wire.Pending {
	q := slices.Clone(slots)
	for i := range q {
		q[i].Before = nil
	}
	return q
}

// Hash returns a hash of ScanInput(slots), or "" if there are none.
func Hash(slots []wire.Pending) string {
	if len(slots) == 0 {
		return ""
	}
	b, err := json.Marshal(ScanInput(slots))
	if err != nil {
		panic("encoding pending slots: " + err.Error()) // they are plain values
	}
	return names.Hash(string(b))[:16]
}

// Labels returns the report labels that the next writer must preserve.
func Labels(of map[string]string) map[string]string {
	out := map[string]string{}
	for k, v := range of {
		switch k {
		case "app", "status":
		default:
			out[k] = v
		}
	}
	return out
}
