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

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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

// adopt plans the patches that give a former operator's PVCs their records. It returns the names of the sets whose adoption
// is not complete. Those must not be planned yet, because they would seem to lack members.
func (p *planner) adopt() sets.Set[string] {
	incomplete := sets.New[string]()
	// The PVCs of one OSD have the same set and index.
	groups := map[[2]string][]*corev1.PersistentVolumeClaim{}
	groupOf := func(pvc *corev1.PersistentVolumeClaim) [2]string {
		return [2]string{pvc.Labels[names.DeviceSetLabel], pvc.Labels[names.DeviceSetIndexLabel]}
	}
	pvcNames := slices.Sorted(maps.Keys(p.PVCs))
	for _, name := range pvcNames {
		groups[groupOf(p.PVCs[name])] = append(groups[groupOf(p.PVCs[name])], p.PVCs[name])
	}

	for _, name := range pvcNames {
		pvc := p.PVCs[name]
		if !unadopted(pvc) {
			continue
		}

		record, err := p.formerRecord(pvc, groups[groupOf(pvc)])
		if err != nil {
			incomplete.Insert(pvc.Labels[names.DeviceSetLabel])
			p.Broken = append(p.Broken, cephv1.Problem{
				Message: fmt.Sprintf("PVC %s cannot be adopted: %v", name, err),
				Remedy:  p.setAside(name),
			})
			continue
		}

		if name == record.Volumes.Data {
			incomplete.Insert(record.Volumes.Set)
		}
		p.do(patch("adopting", pvc, func(to *claim) {
			describe(to, record)
			to.Labels[names.OwnedLabel] = "true"
			to.OwnerReferences = slices.DeleteFunc(to.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.Kind == "CephCluster" })
		}))
	}
	return incomplete
}

// formerRecord returns the record of the member that a former operator's PVC, wanted, belongs to. group holds the PVCs with
// the same set and index. Those can belong to several OSDs if a template was renamed.
//
// If no OSD is known to use the PVC, the record is that of an unprepared member. Its prepare Job finds the OSD if there is one.
func (p *planner) formerRecord(wanted *corev1.PersistentVolumeClaim, group []*corev1.PersistentVolumeClaim) (Record, error) {
	setName := wanted.Labels[names.DeviceSetLabel]
	usedByOSDs := sets.New[string]()

	index, err := strconv.Atoi(wanted.Labels[names.DeviceSetIndexLabel])
	if err != nil {
		return Record{}, fmt.Errorf("its label %s is not a number", names.DeviceSetIndexLabel)
	}

	// An OSD of the group may use the PVC already. Its record is on its data PVC, or else on its Deployment.
	for _, pvc := range group {
		record, ok := RecordOf(pvc)
		deployment := p.deployments[pvc.Name]
		if !ok && deployment != nil {
			onDeployment, described := reports.OnDeployment(deployment)
			if !described {
				onDeployment.OSD, described = spec.RookRecord(deployment)
			}
			if !described || onDeployment.Volumes == nil {
				return Record{}, fmt.Errorf("the Deployment %s does not describe an OSD in raw mode", deployment.Name)
			}
			onDeployment.FSID = p.Cluster.FSID
			onDeployment.Volumes.Index = index
			record = Record{OSD: onDeployment.OSD}
			ok = true
		}

		if !ok {
			continue
		}
		usedByOSDs.Insert(record.Volumes.Data, record.Volumes.DB, record.Volumes.WAL)
		if usedByOSDs.Has(wanted.Name) {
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
		if usedByOSDs.Has(pvc.Name) || pvc.DeletionTimestamp != nil {
			continue
		}

		// The ID label ends with the name of the template and the index, as in "set1-metadata-0". A PVC that is neither for the DB
		// nor for the WAL holds the data.
		roleField := &volumes.Data
		id := pvc.Labels[names.DeviceSetPVCIDLabel]
		isData := id == set.PVCID(device.RoleBlock, index)
		for role, field := range map[device.Role]*string{device.RoleDB: &volumes.DB, device.RoleWAL: &volumes.WAL} {
			if !isData && strings.HasSuffix(id, fmt.Sprintf("-%s-%d", templateName(role), index)) {
				roleField = field
			}
		}
		if *roleField != "" {
			return Record{}, fmt.Errorf("PVCs %s and %s have the same role and index", *roleField, pvc.Name)
		}
		*roleField = pvc.Name
	}

	if volumes.Data == "" {
		return Record{}, errors.New("no OSD uses it, and its index has no unused data PVC")
	}
	return Record{ID: -1, Encrypted: set.Encrypted, Volumes: volumes}, nil
}
