package plan

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// PendingByNode returns the replacements that wait for a disk, by node. deployments is keyed by OSD ID.
func PendingByNode(deployments map[int]*appsv1.Deployment) map[string][]wire.Pending {
	pending := map[string][]wire.Pending{}
	for id, deployment := range deployments {
		saved, accepted := ReadableState(deployment, id)
		if !accepted {
			continue
		}

		// A disk that is replaced in place may have been swapped already, so it counts before ready-for-swap is set.
		// Otherwise a scan could turn the new disk into a new OSD. An OSD on PVCs waits for no disk of the node.
		_, readyForSwap := deployment.Annotations[names.ReadyForSwapAnnotation]
		awaitsDisk := readyForSwap || (saved.InPlace && !saved.OnSameDisk(deployment.Annotations))
		if !awaitsDisk || saved.Record.Volumes != nil {
			continue
		}

		replacement := saved.Pending(deployment.Annotations[names.ReplaceWithAnnotation])
		replacement.Swapped = spec.Replace.Automatic(deployment)
		pending[saved.Node] = append(pending[saved.Node], replacement)
	}

	// The list is hashed to decide whether the node needs a new scan, so its order must be stable.
	for _, list := range pending {
		slices.SortFunc(list, func(a, b wire.Pending) int { return a.OSD - b.OSD })
	}

	return pending
}
