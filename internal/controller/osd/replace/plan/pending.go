package plan

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// PendingByNode returns the replacements that wait for a disk, by node. deployments is keyed by OSD ID.
func PendingByNode(deployments map[int]*appsv1.Deployment) map[string][]wire.Pending {
	out := map[string][]wire.Pending{}
	for id, d := range deployments {
		saved, err := ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], id)
		if err != nil || saved == nil {
			continue
		}
		// A disk that is replaced in place may have been swapped already, and no scan must take the new one.
		_, ready := d.Annotations[names.ReadyForSwapAnnotation]
		awaitsDisk := ready || saved.InPlace
		if !awaitsDisk || saved.Record.Volumes != nil {
			continue
		}
		out[saved.Node] = append(out[saved.Node], saved.Pending(d.Annotations[names.ReplaceWithAnnotation]))
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b wire.Pending) int { return a.OSD - b.OSD })
	}
	return out
}
