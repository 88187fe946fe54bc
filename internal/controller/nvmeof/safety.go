package nvmeof

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// serving returns the gateways among ids that serve I/O.
func serving(group nvmegw.Map, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return group.State(nameOf(id)) != nvmegw.Available })
}

// up returns the gateways that are in service. None becomes Available before the group has listeners,
// so until then a ready pod has to do.
func (c controller) up(ctx context.Context, s *state, ids []string) (map[string]bool, error) {
	up, available := map[string]bool{}, serving(s.group, ids)
	for _, id := range ids {
		up[id] = slices.Contains(available, id)
		if len(available) == 0 && s.group.State(nameOf(id)) == nvmegw.Created {
			d, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), s.key(nameOf(id)))
			if err != nil {
				return nil, err
			}
			up[id] = d != nil && kube.RolledOut(d)
		}
	}
	return up, nil
}

// observeUse decides, from live state, whether a deletion may proceed. The mons count namespaces only
// while a gateway serves them, and a restart must not let a blocked deletion through.
func (c controller) observeUse(ctx context.Context, s *state, cluster access.Cluster) error {
	if s.remove = s.gw.DeletionTimestamp != nil; !s.remove || child.Forced(s.gw) {
		return nil
	}
	clusterIDs, err := volumes.ClusterIDs(ctx, c.reader.Live, c.reader.Operator.Namespace, s.gw.Namespace)
	if err != nil {
		return err
	}
	users, err := volumes.Using(ctx, c.reader.Live, func(v volumes.Volume) bool {
		return v.Driver == volumes.NVMeoF && clusterIDs.Has(v.ClusterID) && slices.ContainsFunc(s.allIDs(), func(id string) bool {
			return strings.Contains(v.Attributes["listeners"], `"`+nameOf(id)+`"`) || strings.HasPrefix(v.Attributes["nvmeofGatewayAddress"]+".", nameOf(id)+".")
		})
	})
	var namespaces int
	if err == nil && slices.ContainsFunc(s.allIDs(), func(id string) bool { return s.group.Registered(nameOf(id)) }) {
		if namespaces = s.group.Namespaces; namespaces == 0 {
			namespaces, err = groupOf(s.gw).StoredNamespaces(ctx, cluster.Objects)
		}
	}
	var message string
	switch {
	case len(users) > 0:
		message = "the gateways serve the PersistentVolumes " + kit.Few(users)
	case namespaces > 0:
		message = fmt.Sprintf("group %s exports %d NVMe namespaces", groupOf(s.gw).Name, namespaces)
	default:
		return err
	}
	s.remove, s.inUse = false, &kit.Wait{Reason: ReasonInUse, Message: message, Blocked: true, For: 2 * poll,
		Hint: "delete them, or set the annotation " + child.ForceAnnotation + "=true to cut off their initiators"}
	return err
}
