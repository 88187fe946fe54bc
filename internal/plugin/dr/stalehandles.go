package dr

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// StaleHandles lists the PersistentVolumes that need a ClientProfileMapping, and the mappings that none
// needs. A volume that a mapping applies to counts unless its handle is proved to be right.
func StaleHandles(ctx context.Context, p *plugin.Plugin) error {
	s, err := ReadStorage(ctx, p)
	if err != nil {
		return err
	}
	var rows, uses [][]string
	needed := map[string]int{}
	stale, err := volumes.Find(ctx, p.Client, func(pv *corev1.PersistentVolume) bool {
		mappings, local := s.staleHandle(pv)
		for _, name := range mappings {
			needed[name]++
		}
		if len(mappings) == 0 && local == "" {
			return false
		}
		claim := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
		mapping := cmp.Or(strings.Join(mappings, ","), "MISSING")
		rows = append(rows, []string{pv.Name, plugin.Dash(path.Join(claim.Namespace, claim.Name)), mapping, cmp.Or(local, "unknown")})
		return true
	})
	if err != nil {
		return err
	}
	for _, m := range s.mappings.Items {
		name := m.Namespace + "/" + m.Name
		advice := "not needed, unless you restore volumes from the peer or a backup"
		if needed[name] > 0 {
			advice = "keep"
		}
		uses = append(uses, []string{name, strconv.Itoa(needed[name]), advice})
	}
	_, err = fmt.Fprintf(p.Out, "PersistentVolumes that need a ClientProfileMapping: %d\n", len(stale))
	return cmp.Or(err, plugin.Section(p.Out, "Volumes", []string{"NAME", "CLAIM", "MAPPING", "LOCAL HANDLE"}, rows),
		plugin.Section(p.Out, "Mappings", []string{"NAME", "VOLUMES", "ADVICE"}, uses))
}

// staleHandle returns the mappings that a volume may need, and its handle in the cluster that it is
// attached from, if that is known and differs.
func (s Storage) staleHandle(pv *corev1.PersistentVolume) (mappings []string, local string) {
	v, ok := volumes.Of(pv)
	if !ok || v.Attributes["staticVolume"] == "true" {
		return nil, ""
	}
	h, err := handle.Parse(pv.Spec.CSI.VolumeHandle)
	if err != nil {
		return nil, ""
	}
	isBlock := v.Driver == volumes.RBD || v.Driver == volumes.NVMeoF
	profiles := []string{v.ClusterID, h.ClusterID}
	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			if s.mappingApplies(m, h, isBlock) {
				mappings = append(mappings, o.Namespace+"/"+o.Name)
				profiles = append(profiles, m.LocalClientProfile, m.RemoteClientProfile)
			}
		}
	}
	mappings = slices.Compact(mappings)
	if !isBlock {
		return mappings, ""
	}
	// The namespace of the node's Secret decides which cluster a volume is attached from.
	keyFrom := ptr.Deref(pv.Spec.CSI.NodeStageSecretRef, corev1.SecretReference{}).Namespace
	keyNamesCluster := keyFrom != "" && s.ClusterOf(keyFrom) == keyFrom
	for _, profile := range profiles {
		cluster := s.ClusterOf(profile)
		if keyNamesCluster && cluster != keyFrom {
			continue
		}
		i := slices.IndexFunc(s.Pools.Items, func(p cephv1.CephBlockPool) bool {
			return p.Namespace == cluster && blocknames.Pool(&p) == v.Attributes["pool"] && p.Status.PoolID != 0
		})
		if i < 0 {
			continue
		}
		right := handle.Handle{Version: h.Version, ClusterID: profile, Pool: int64(s.Pools.Items[i].Status.PoolID), UUID: h.UUID}
		if right == h {
			return nil, ""
		}
		local, _ = right.Compose() // unknown if it is too long
		break
	}
	return mappings, local
}

// mappingApplies reports whether a mapping covers a handle. It must name the handle's clusterID and, for a block
// volume, its pool ID. Any other volume needs a mapping only if its clusterID leads to no cluster here.
func (s Storage) mappingApplies(m csiv1.MappingsSpec, h handle.Handle, isBlock bool) bool {
	if h.ClusterID != m.LocalClientProfile && h.ClusterID != m.RemoteClientProfile {
		return false
	}
	if !isBlock {
		return s.ClusterOf(h.ClusterID) == ""
	}
	poolID := strconv.FormatInt(h.Pool, 10)
	return slices.ContainsFunc(m.BlockPoolIdMapping, func(ids csiv1.BlockPoolIDPair) bool { return slices.Contains(ids, poolID) })
}
