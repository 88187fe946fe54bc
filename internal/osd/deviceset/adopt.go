package deviceset

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// unadopted reports whether a PVC was not created or adopted by this operator.
func unadopted(pvc *corev1.PersistentVolumeClaim) bool {
	_, recorded := RecordOf(pvc)
	return pvc.DeletionTimestamp == nil && !recorded && pvc.Annotations[names.DataPVCAnnotation] == ""
}

// adopt records the PVCs of a former operator, and returns the sets that have any.
func (p *planner) adopt() sets.Set[string] {
	pending := sets.New[string]()
	// The PVCs of one OSD have the same set and index.
	groups := map[[2]string][]*corev1.PersistentVolumeClaim{}
	key := func(pvc *corev1.PersistentVolumeClaim) [2]string {
		return [2]string{pvc.Labels[names.DeviceSetLabel], pvc.Labels[names.DeviceSetIndexLabel]}
	}
	sorted := slices.Sorted(maps.Keys(p.PVCs))
	for _, name := range sorted {
		groups[key(p.PVCs[name])] = append(groups[key(p.PVCs[name])], p.PVCs[name])
	}

	for _, name := range sorted {
		pvc := p.PVCs[name]
		if !unadopted(pvc) {
			continue
		}

		record, err := p.formerRecord(pvc, groups[key(pvc)])
		if err != nil {
			pending.Insert(pvc.Labels[names.DeviceSetLabel])
			p.Broken = append(p.Broken, fmt.Sprintf("PVC %s cannot be adopted: %v; to have it ignored, remove its label %s", name, err, names.DeviceSetPVCIDLabel))
			continue
		}

		if name == record.Volumes.Data {
			pending.Insert(record.Volumes.Set)
		}
		p.do(patch("adopting", pvc, func(to *claim) {
			describe(to, record)
			to.Labels[names.OwnedLabel] = "true"
			to.OwnerReferences = slices.DeleteFunc(to.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.Kind == "CephCluster" })
		}))
	}
	return pending
}

// formerRecord returns the record that includes a PVC. group holds the PVCs of its index, which has
// several OSDs if a template was renamed. Without a Deployment the record is that of an unprepared
// member, whose prepare Job finds the OSD if there is one.
func (p *planner) formerRecord(of *corev1.PersistentVolumeClaim, group []*corev1.PersistentVolumeClaim) (Record, error) {
	setName := of.Labels[names.DeviceSetLabel]
	taken := sets.New[string]()

	index, err := strconv.Atoi(of.Labels[names.DeviceSetIndexLabel])
	if err != nil {
		return Record{}, fmt.Errorf("its label %s is not a number", names.DeviceSetIndexLabel)
	}

	// An OSD of the group may use the PVC already. Its record is on its data PVC, or else on its Deployment.
	for _, pvc := range group {
		record, ok := RecordOf(pvc)
		deployment := p.deployments[pvc.Name]
		if !ok && deployment != nil {
			own, described := reports.OnDeployment(deployment)
			if !described {
				own.OSD, described = spec.RookRecord(deployment)
			}
			if !described || own.Volumes == nil {
				return Record{}, fmt.Errorf("the Deployment %s does not describe an OSD in raw mode", deployment.Name)
			}
			own.FSID = p.Cluster.FSID
			own.Volumes.Index = index
			record = Record{OSD: own.OSD}
			ok = true
		}

		if !ok {
			continue
		}
		taken.Insert(record.Volumes.Data, record.Volumes.DB, record.Volumes.WAL)
		if taken.Has(of.Name) {
			return record, nil
		}
	}

	// No OSD uses the PVC, so it forms a new member with the other unused PVCs of the group.
	set, err := Resolve(&p.cl.Spec, setName)
	if err != nil {
		return Record{}, err
	}

	volumes := &wire.Volumes{Set: setName, Index: index, Portable: set.Portable}
	for _, pvc := range group {
		if taken.Has(pvc.Name) || pvc.DeletionTimestamp != nil {
			continue
		}

		into := &volumes.Data
		id := pvc.Labels[names.DeviceSetPVCIDLabel]
		isData := id == set.PVCID(device.RoleBlock, index)
		for role, field := range map[device.Role]*string{device.RoleDB: &volumes.DB, device.RoleWAL: &volumes.WAL} {
			if !isData && strings.HasSuffix(id, fmt.Sprintf("-%s-%d", templateName(role), index)) {
				into = field
			}
		}
		if *into != "" {
			return Record{}, fmt.Errorf("PVCs %s and %s have the same role and index", *into, pvc.Name)
		}
		*into = pvc.Name
	}

	if volumes.Data == "" {
		return Record{}, errors.New("no OSD uses it, and its index has no unused data PVC")
	}
	return Record{OSD: wire.OSD{ID: -1, Encrypted: set.Encrypted, Volumes: volumes}}, nil
}
