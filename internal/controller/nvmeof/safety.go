package nvmeof

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// serving returns the gateways among ids that serve I/O.
func serving(group nvmegw.Map, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return group.State(nameOf(id)) != nvmegw.Available })
}

// up returns the gateways that are in service. None becomes Available before the group has listeners,
// so until then a ready pod has to do.
func (c controller) up(ctx context.Context, observed *state, ids []string) (map[string]bool, error) {
	up := map[string]bool{}
	available := serving(observed.group, ids)
	for _, id := range ids {
		up[id] = slices.Contains(available, id)
		if len(available) == 0 && observed.group.State(nameOf(id)) == nvmegw.Created {
			deployment, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), observed.key(nameOf(id)))
			if err != nil {
				return nil, err
			}
			up[id] = deployment != nil && kube.RolledOut(deployment)
		}
	}
	return up, nil
}

// observeHeld finds the gateways that must stay although spec.instances was lowered.
func (c controller) observeHeld(ctx context.Context, observed *state, cluster access.Cluster) error {
	// The last path of the initiators stays until a gateway of the spec serves I/O.
	if len(serving(observed.group, observed.ids)) == 0 {
		observed.held = serving(observed.group, observed.allIDs())
		if len(observed.held) > 0 {
			observed.holding = budget.LastPath("cannot remove gateway " + kit.Few(observed.held) + ": ")
		}
	}

	// Rook leaves the gateways that it removes registered, so only a Deployment shows that one still runs.
	for _, id := range observed.allIDs()[len(observed.ids):] {
		if !observed.group.Registered(nameOf(id)) || slices.Contains(observed.held, id) {
			continue
		}
		runs, err := kube.Get(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), observed.key(nameOf(id)), &appsv1.Deployment{})
		if err != nil {
			return err
		}
		if !runs {
			continue
		}

		volumes, err := child.Consumers(c.reader, cluster).Find(ctx, consumers.Gateway(nameOf(id)))
		if err != nil {
			return err
		}
		if len(volumes) > 0 {
			observed.held = append(observed.held, id)
			observed.holding = volumes.WaitToEdit("spec.instances", "remove gateway "+id)
		}
	}
	return nil
}

// observeUse decides, from live state, whether a deletion may proceed. The mons count namespaces only
// while a gateway serves them, and a restart must not let a blocked deletion through.
func (c controller) observeUse(ctx context.Context, observed *state, cluster access.Cluster) error {
	if observed.gw.DeletionTimestamp == nil {
		return nil
	}

	var gateways []consumers.Place
	for _, id := range observed.allIDs() {
		gateways = append(gateways, consumers.Gateway(nameOf(id)))
	}
	volumes, err := child.Consumers(c.reader, cluster).Find(ctx, gateways...)
	if err != nil {
		return err
	}

	var namespaces int
	registered := slices.ContainsFunc(observed.allIDs(), func(id string) bool { return observed.group.Registered(nameOf(id)) })
	if registered && !child.Forced(observed.gw) {
		namespaces = observed.group.Namespaces
		if namespaces == 0 {
			if namespaces, err = groupOf(observed.gw).StoredNamespaces(ctx, cluster.Objects); err != nil {
				return err
			}
		}
	}

	blockers := volumes.Blockers()
	hint := "delete them"
	if namespaces > 0 {
		blockers = append(blockers, fmt.Sprintf("%d NVMe namespaces of group %s", namespaces, groupOf(observed.gw).Name))
	}
	if len(volumes) == 0 {
		hint += ", or set the annotation " + names.ForceDeletionAnnotation + "=true to cut off their initiators"
	}
	observed.inUse = blockers.Wait(hint)
	observed.remove = observed.inUse == nil
	return nil
}
