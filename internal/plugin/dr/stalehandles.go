package dr

import (
	"cmp"
	"context"
	"fmt"
	"io"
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
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Handles is the result of StaleHandles.
type Handles struct {
	Volumes  []staleVolume `json:"volumes"`
	Mappings []mappingUse  `json:"mappings"`
}

// staleVolume is a PersistentVolume whose handle has, or may have, the clusterID or pool ID of another cluster, as after a
// failover. Handles cannot be edited, so the CSI driver needs a ClientProfileMapping to translate those IDs.
type staleVolume struct {
	Name string `json:"persistentVolume"`
	// PVC is NAMESPACE/NAME, or "".
	PVC string `json:"pvc,omitempty"`
	// Mappings is empty if the mapping that the volume needs is missing.
	Mappings []string `json:"mappings,omitempty"`
	// LocalHandle is the handle with which the volume would need no mapping, or "" if that is unknown.
	LocalHandle string `json:"localHandle,omitempty"`
}

// mappingUse is a ClientProfileMapping and the number of volumes that need it.
type mappingUse struct {
	Name    string `json:"name"`
	Volumes int    `json:"volumes"`
}

// StaleHandles lists the PersistentVolumes that need a ClientProfileMapping, and the mappings that none
// needs. A volume that a mapping applies to counts unless its handle is proved to be right.
func StaleHandles(ctx context.Context, p *plugin.Plugin) (Handles, error) {
	s, err := ReadStorage(ctx, p)
	if err != nil {
		return Handles{}, err
	}

	result := Handles{Volumes: []staleVolume{}, Mappings: []mappingUse{}}
	needed := map[string]int{} // the number of volumes that need each mapping
	addIfStale := func(pv *corev1.PersistentVolume) (stale bool) {
		mappings, local := s.staleHandle(pv)
		if len(mappings) == 0 && local == "" {
			return false
		}

		for _, name := range mappings {
			needed[name]++
		}
		claim := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
		result.Volumes = append(result.Volumes, staleVolume{Name: pv.Name, PVC: path.Join(claim.Namespace, claim.Name), Mappings: mappings, LocalHandle: local})
		return true
	}

	// Find serves only to visit each volume, so its own list of the matches is not used.
	_, err = volumes.Find(ctx, p.Client, addIfStale)
	if err != nil {
		return Handles{}, err
	}

	for _, m := range s.mappings.Items {
		name := m.Namespace + "/" + m.Name
		result.Mappings = append(result.Mappings, mappingUse{Name: name, Volumes: needed[name]})
	}
	return result, nil
}

// Render writes a table of the volumes and one of the mappings.
func (h Handles) Render(out io.Writer) error {
	page := display.NewPage(out)
	page.Text(fmt.Sprintf("PersistentVolumes that need a ClientProfileMapping: %d", len(h.Volumes)))

	var rows []display.Row
	for _, v := range h.Volumes {
		mappings := cmp.Or(strings.Join(v.Mappings, ","), "MISSING")
		rows = append(rows, display.Row{Cells: []string{v.Name, plugin.Dash(v.PVC), mappings, cmp.Or(v.LocalHandle, "unknown")}})
	}
	page.TableSection("Volumes", display.Columns("NAME", "PVC", "MAPPING", "LOCAL HANDLE"), rows)

	var uses []display.Row
	for _, m := range h.Mappings {
		advice := "not needed, unless you restore volumes from the peer or a backup"
		if m.Volumes > 0 {
			advice = "keep"
		}
		uses = append(uses, display.Row{Cells: []string{m.Name, strconv.Itoa(m.Volumes), advice}})
	}
	page.TableSection("Mappings", display.Columns("NAME", "VOLUMES", "ADVICE"), uses)

	return page.Err()
}

// staleHandle returns the ClientProfileMappings that a volume may need. For a block volume it also returns the handle that
// the volume would have in the cluster that it is attached from, if that is known. Both are empty if the handle is right.
func (s Storage) staleHandle(pv *corev1.PersistentVolume) (mappings []string, local string) {
	volume, ok := volumes.Of(pv)
	if !ok || volume.Attributes["staticVolume"] == "true" {
		return nil, ""
	}
	current, err := handle.Parse(pv.Spec.CSI.VolumeHandle)
	if err != nil {
		return nil, ""
	}

	isBlock := volume.Driver == volumes.RBD || volume.Driver == volumes.NVMeoF

	// profiles collects the ClientProfiles through which the driver may reach the volume.
	profiles := []string{volume.ClusterID, current.ClusterID}
	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			if s.mappingApplies(m, current, isBlock) {
				mappings = append(mappings, o.Namespace+"/"+o.Name)
				profiles = append(profiles, m.LocalClientProfile, m.RemoteClientProfile)
			}
		}
	}
	mappings = slices.Compact(mappings)

	if !isBlock {
		return mappings, ""
	}

	clusterID, poolID, found := s.findPool(pv, volume.Attributes["pool"], profiles)
	if !found {
		return mappings, ""
	}
	expected := handle.Handle{Version: current.Version, ClusterID: clusterID, Pool: poolID, UUID: current.UUID}
	if expected == current {
		return nil, ""
	}

	// Compose fails only if the profile's name is too long for any handle, so that the driver cannot create volumes with it.
	local, _ = expected.Compose()
	return mappings, local
}

// findPool returns the first of the ClientProfiles whose cluster has a volume's pool, and the pool's ID in that cluster.
func (s Storage) findPool(pv *corev1.PersistentVolume, pool string, profiles []string) (profile string, poolID int64, found bool) {
	// If the volume's node Secret is in the namespace of a cluster, the volume is attached from that cluster, and no other counts.
	secretNamespace := ptr.Deref(pv.Spec.CSI.NodeStageSecretRef, corev1.SecretReference{}).Namespace
	secretNamesCluster := secretNamespace != "" && s.ClusterOf(secretNamespace) == secretNamespace

	for _, candidate := range profiles {
		cluster := s.ClusterOf(candidate)
		if secretNamesCluster && cluster != secretNamespace {
			continue
		}

		i := slices.IndexFunc(s.Pools.Items, func(p cephv1.CephBlockPool) bool {
			return p.Namespace == cluster && blocknames.Pool(&p) == pool && p.Status.PoolID != 0
		})
		if i >= 0 {
			return candidate, int64(s.Pools.Items[i].Status.PoolID), true
		}
	}
	return "", 0, false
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
