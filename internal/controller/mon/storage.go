package mon

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// specZones returns the zones that can have a volumeClaimTemplate. "" stands for a cluster without zones.
func specZones(cl *cephv1.CephCluster) []string {
	var zones []string
	for _, z := range cl.Spec.Mon.EffectiveZones() {
		zones = append(zones, z.Name)
	}
	if len(zones) == 0 {
		return []string{""}
	}
	return zones
}

// specUsesPVCs reports whether the spec has a volumeClaimTemplate for any mon.
func specUsesPVCs(cl *cephv1.CephCluster) bool {
	return slices.ContainsFunc(specZones(cl), func(zone string) bool { return cl.Spec.Mon.ClaimFor(zone) != nil })
}

// readStorage reads the StorageClasses, and locates the stores of the listed mons that have no Deployment.
func (c *Controller) readStorage(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	if specUsesPVCs(cl) || observed.State.List.FailedMove != "" {
		resolver := consumers.Resolver{Live: c.Live, Namespace: cl.Namespace, OperatorNamespace: c.Operator.Namespace}
		observed.OwnClasses, err = resolver.OwnClasses(ctx, c.Cache, cl.Generation)
		if err != nil {
			return err
		}
	}

	for _, id := range observed.State.List.IDs() {
		if observed.Deployments[id] != nil {
			continue
		}
		pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c.Live, kit.Key{Namespace: cl.Namespace, Name: spec.Name(id)})
		if err != nil {
			return fmt.Errorf("looking for the volume of mon %s: %w", id, err)
		}

		// If neither case applies, the mon has no store yet, or no node that could have one, and follows the spec.
		place := observed.State.Mons[id].Place
		switch {
		case pvc != nil:
			observed.OnPVC[id] = true
		case place != nil && !observed.State.List.NeverJoined(id):
			observed.OnPVC[id] = place.OnPVC // a missing PVC may yet be restored
		}
	}
	return nil
}

// updatePlaces records in the endpoints where each mon's store is, and the node on which a mon that can move has last run.
func (s *Observed) updatePlaces() {
	s.State.List.Mons = maps.Clone(s.State.List.Mons) // Stored.List has the same map
	for id, entry := range s.State.List.Mons {
		volume := dataVolume(s.Deployments[id])
		if entry.Place == nil || volume == nil {
			continue
		}

		place := *entry.Place
		place.OnPVC = volume.PersistentVolumeClaim != nil
		mon := s.State.Mons[id]
		node := s.Nodes[id]
		canMove := place.OnPVC && !mon.Pinned
		runsOnNode := mon.Ready && node != nil && node.Name == mon.PodNode
		if canMove && runsOnNode {
			place.Name = node.Name
			place.Hostname = node.Labels[corev1.LabelHostname]
			place.Address = spec.NodeIP(node, s.Cluster.IPv6)
		}

		entry.Place = &place
		s.State.List.Mons[id] = entry
	}
}

// templateRefusal returns why no mon may get the volumeClaimTemplate of a zone, or "". A template is refused if this cluster
// itself serves its StorageClass. The text begins with the template's field.
func (s *Observed) templateRefusal(cl *cephv1.CephCluster, zone string) string {
	why := s.OwnClasses.Refusal(cl.Spec.Mon.ClaimFor(zone).ToPVC())
	if why == "" {
		return ""
	}
	return templateField(cl, zone) + ": " + why
}

// templateField returns the path of the volumeClaimTemplate that applies in a zone.
func templateField(cl *cephv1.CephCluster, zone string) string {
	if cl.Spec.Mon.ClaimFor(zone) == cl.Spec.Mon.VolumeClaimTemplate {
		return "spec.mon.volumeClaimTemplate"
	}

	field := "spec.mon.zones"
	if stretch := cl.Spec.Mon.StretchCluster; stretch != nil && len(stretch.Zones) > 0 {
		field = "spec.mon.stretchCluster.zones"
	}
	return fmt.Sprintf("%s[%d].volumeClaimTemplate", field, slices.Index(specZones(cl), zone))
}

// firstTemplateRefusal returns the templateRefusal of the first zone that has one, or "".
func (s *Observed) firstTemplateRefusal(cl *cephv1.CephCluster) string {
	for _, zone := range specZones(cl) {
		if why := s.templateRefusal(cl, zone); why != "" {
			return why
		}
	}
	return ""
}

// refusedVolumesCondition returns the condition for a refused volumeClaimTemplate.
func (s *Observed) refusedVolumesCondition(cl *cephv1.CephCluster) kit.Condition {
	refusal := s.firstTemplateRefusal(cl)
	if refusal == "" {
		return kit.Reporting(names.ConditionMonVolumeRefused)
	}
	return kit.Reporting(names.ConditionMonVolumeRefused, cephv1.Problem{Reason: "OwnStorageClass", Message: refusal})
}

// claimFor returns the storage of a new mon in a zone. Nil is a host path.
func (s *Observed) claimFor(cl *cephv1.CephCluster, zone string) *cephv1.VolumeClaimTemplate {
	if fallback, ok := s.Fallbacks[zone]; ok {
		return fallback
	}
	return cl.Spec.Mon.ClaimFor(zone)
}

// readFallbacks sets observed.Fallbacks for the zones whose volumeClaimTemplate is refused, or to whose storage a move has
// failed. A failover can then go on, because the new mon gets the same kind of storage as an existing mon.
func (c *Controller) readFallbacks(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	zones := specZones(cl)
	for _, id := range observed.State.List.IDs() {
		zones = append(zones, observed.zoneOf(cl, id)) // the mon may be in a zone that the spec no longer has
	}
	slices.Sort(zones)

	for _, zone := range slices.Compact(zones) {
		example := observed.storageExample(cl, zone)
		hasFailed := observed.State.List.FailedMove != "" && observed.Misfits[example].volume != ""
		if !hasFailed && observed.templateRefusal(cl, zone) == "" {
			continue
		}

		pvc, err := c.readDataPVC(ctx, observed.Deployments[example])
		if err != nil {
			return err
		}

		// If the existing mon's PVC would be refused too, or if it has none, the new mon gets a host path.
		observed.Fallbacks[zone] = nil
		if pvc != nil && observed.OwnClasses.Refusal(pvc) == "" {
			observed.Fallbacks[zone] = &cephv1.VolumeClaimTemplate{Spec: corev1.PersistentVolumeClaimSpec{
				StorageClassName: pvc.Spec.StorageClassName, AccessModes: pvc.Spec.AccessModes, Resources: pvc.Spec.Resources,
			}}
		}
	}
	return nil
}

// storageExample returns the mon whose kind of storage a fallback copies: the oldest deployed mon of a zone or, if the zone
// has none, of the cluster. It returns "" if no mon is deployed.
func (s *Observed) storageExample(cl *cephv1.CephCluster, zone string) string {
	ids := slices.DeleteFunc(s.State.List.IDs(), func(id string) bool { return s.Deployments[id] == nil })
	if len(ids) == 0 {
		return ""
	}

	first := slices.IndexFunc(ids, func(id string) bool { return s.zoneOf(cl, id) == zone })
	return ids[max(first, 0)]
}

// dataVolume returns the volume with a mon's store, or nil. deployment may be nil.
func dataVolume(deployment *appsv1.Deployment) *corev1.Volume {
	if deployment == nil {
		return nil
	}
	for i, v := range deployment.Spec.Template.Spec.Volumes {
		if v.Name == podspec.VolumeData {
			return &deployment.Spec.Template.Spec.Volumes[i]
		}
	}
	return nil
}

// readDataPVC returns the PVC with a mon's store, or nil if there is none. deployment may be nil.
func (c *Controller) readDataPVC(ctx context.Context, deployment *appsv1.Deployment) (*corev1.PersistentVolumeClaim, error) {
	volume := dataVolume(deployment)
	if volume == nil || volume.PersistentVolumeClaim == nil {
		return nil, nil
	}

	key := kit.Key{Namespace: deployment.Namespace, Name: volume.PersistentVolumeClaim.ClaimName}
	pvc, err := kit.Unwatched(ctx, "PVC "+key.Name, func() (*corev1.PersistentVolumeClaim, error) {
		return kube.Lookup[corev1.PersistentVolumeClaim](ctx, kube.CacheFirst(c.Cache, c.Live), key)
	})
	if err != nil {
		return nil, fmt.Errorf("reading PVC %s: %w", key.Name, err)
	}
	return pvc, nil
}
