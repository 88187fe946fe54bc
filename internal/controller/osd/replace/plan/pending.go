package plan

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// PendingByNode returns the ready-for-swap replacements among the OSD Deployments deps, by node.
func PendingByNode(deps []appsv1.Deployment) map[string][]wire.Pending {
	out := map[string][]wire.Pending{}
	for i := range deps {
		d := &deps[i]
		id, err := spec.IDOf(d)
		if err != nil {
			continue
		}
		saved, err := ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], id)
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
