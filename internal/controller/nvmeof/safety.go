package nvmeof

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// This file decides when a gateway counts as up, and when it may be removed without cutting off initiators (NVMe-oF clients).

// serving returns the gateways among ids that serve I/O.
func serving(group nvmegw.Map, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return group.State(nameOf(id)) != nvmegw.Available })
}

// up reports, by ID, whether each gateway is in service, which normally means Available to the mons. No gateway becomes
// Available before the group has listeners. So while none is, a gateway in the state Created counts if its pod is ready.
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

// observeKept finds the gateways that must stay although spec.instances was lowered.
func (c controller) observeKept(ctx context.Context, observed *state, cluster access.Cluster) error {
	// While no gateway of the spec serves I/O, the surplus ones that do are the initiators' last path, and stay.
	if len(serving(observed.group, observed.ids)) == 0 {
		observed.kept = serving(observed.group, observed.allIDs())
		if len(observed.kept) > 0 {
			observed.keptWait = budget.LastPath("cannot remove gateway " + kit.Few(observed.kept) + ": ")
		}
	}

	// A surplus gateway also stays while it runs and a volume names it. Rook leaves the gateways that it removes registered,
	// so only a Deployment shows that one still runs.
	for _, id := range observed.allIDs()[len(observed.ids):] {
		if !observed.group.Registered(nameOf(id)) || slices.Contains(observed.kept, id) {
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
			observed.kept = append(observed.kept, id)
			observed.keptWait = volumes.WaitToEdit("spec.instances", "remove gateway "+id)
		}
	}
	return nil
}

// observeDeletion decides, from live state, whether a deletion may proceed, and sets inUse and remove. Volumes always block it.
// NVMe namespaces block it unless it is forced.
func (c controller) observeDeletion(ctx context.Context, observed *state, cluster access.Cluster) error {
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

	// The mons count namespaces only while a gateway serves them. If they count none, the group's state in RADOS is read,
	// so that a restart of the gateways cannot let a blocked deletion through.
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
	remedy := kit.DeleteThem
	if namespaces > 0 {
		// The images of the namespaces stay in their pools.
		blockers = append(blockers, kit.Blocker{Kind: fmt.Sprintf("%d NVMe namespaces of group %s", namespaces, groupOf(observed.gw).Name), Empty: true})
	}
	if len(volumes) == 0 {
		remedy = advice.Do("delete them, or set the annotation " + names.ForceDeletionAnnotation + "=true to cut off their initiators")
	}
	observed.inUse = blockers.Wait(remedy)
	observed.remove = observed.inUse == nil
	return nil
}
