// Package deviceset plans the PVCs and prepare Jobs of spec.storage.storageClassDeviceSets. Only
// client.go does I/O.
//
// An OSD's data PVC holds its Record: what the OSD was created with, and where. Everything that runs,
// replaces or removes the OSD reads that record and not the set, so an edit never reinterprets a
// volume. PVCs have no owner, and outlive the CephCluster. A finalizer holds those with data.
//
// A member of a set is one OSD with its PVCs: the data PVC, and optionally one each for the DB and the WAL. A member is
// unprepared until a Job has created its OSD.
package deviceset

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Record is what is known of an OSD on PVCs.
type Record struct {
	// OSD always has Volumes. Its UUID is "" until it is prepared.
	wire.OSD
	// Replaces is set on the successor in a replacement. It names the data PVC of the old OSD, whose ID the successor takes.
	Replaces string `json:"replaces,omitempty"`
	// Template is a hash of the settings that the PVCs were created with. It is "" if they were adopted from a former operator.
	Template string `json:"template,omitempty"`
	// CountedBy is the UID of a CephCluster in which the set's count was once high enough to include this member. Lowering the
	// count removes OSDs only after that, so an adopted set whose count was too low all along loses none. See Surplus.
	CountedBy types.UID `json:"countedBy,omitempty"`
}

// RecordOf returns the record on a data PVC, or false if there is none or it describes another PVC.
func RecordOf(pvc *corev1.PersistentVolumeClaim) (Record, bool) {
	if pvc == nil || pvc.Labels[names.DeviceSetPVCIDLabel] == "" {
		return Record{}, false
	}
	return LastRecordOf(pvc)
}

// LastRecordOf is RecordOf for a PVC that need not be a member of a set any more.
func LastRecordOf(pvc *corev1.PersistentVolumeClaim) (Record, bool) {
	var record Record
	if err := json.Unmarshal([]byte(pvc.Annotations[names.PVCRecordAnnotation]), &record); err != nil {
		return record, false
	}
	return record, record.Volumes != nil && record.Volumes.Data == pvc.Name
}

// Member is an OSD of a device set, or one that is being created.
type Member struct {
	Record
	// PVC is the data PVC. Either it or Deployment may be nil.
	PVC        *corev1.PersistentVolumeClaim
	Deployment *appsv1.Deployment
}

// newUUID returns the uuid of the OSD that a prepare Job creates on the member's PVC.
func (m Member) newUUID() string { return volume.Named("pvc", string(m.PVC.UID)) }

// Inventory holds the device set PVCs of a namespace.
type Inventory struct {
	// PVCs are those with names.DeviceSetPVCIDLabel, by name.
	PVCs map[string]*corev1.PersistentVolumeClaim
	// Members are sorted by set and index.
	Members []Member
	// deployments holds the OSD Deployments by data PVC.
	deployments map[string]*appsv1.Deployment
}

// NewInventory relates PVCs to OSD Deployments. Both lists may include unrelated objects.
func NewInventory(pvcs []corev1.PersistentVolumeClaim, deployments []appsv1.Deployment) Inventory {
	inventory := Inventory{PVCs: map[string]*corev1.PersistentVolumeClaim{}, deployments: map[string]*appsv1.Deployment{}}
	for i := range deployments {
		deployment := &deployments[i]
		// The name is checked too, because a copy of an OSD's Deployment, as for maintenance, can have the same labels.
		if deployment.Labels[names.PVCLabel] != "" && deployment.Name == spec.App+"-"+deployment.Labels[names.OSDIDLabel] {
			inventory.deployments[deployment.Labels[names.PVCLabel]] = deployment
		}
	}

	for i := range pvcs {
		pvc := &pvcs[i]
		deployment := inventory.deployments[pvcs[i].Name]
		if pvc.Labels[names.DeviceSetPVCIDLabel] != "" {
			inventory.PVCs[pvc.Name] = pvc
		}

		record, ok := RecordOf(pvc)
		remains := stays(pvc) || deployment != nil
		if ok && remains {
			inventory.Members = append(inventory.Members, Member{Record: record, PVC: pvc, Deployment: deployment})
		}
	}

	// An OSD whose data PVC is missing is still a member, with the record on its Deployment.
	for name, deployment := range inventory.deployments {
		if inventory.PVCs[name] != nil {
			continue
		}
		if record, _ := reports.OnDeployment(deployment); record.Volumes != nil {
			inventory.Members = append(inventory.Members, Member{OSD: record.OSD, Deployment: deployment})
		}
	}

	slices.SortFunc(inventory.Members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Volumes.Set, b.Volumes.Set), a.Volumes.Index-b.Volumes.Index, cmp.Compare(a.Volumes.Data, b.Volumes.Data))
	})
	return inventory
}

// membersOf returns the members that count towards a set. A replacement counts in place of the old OSD.
func (in Inventory) membersOf(set string) []Member {
	replaced := sets.New[string]()
	for _, m := range in.Members {
		replaced.Insert(m.Replaces)
	}
	return slices.DeleteFunc(slices.Clone(in.Members), func(m Member) bool { return m.Volumes.Set != set || replaced.Has(m.Volumes.Data) })
}

// SuccessorOf returns the member that replaces an OSD, or false if there is none.
func (in Inventory) SuccessorOf(old wire.OSD) (Member, bool) {
	i := slices.IndexFunc(in.Members, func(m Member) bool { return m.Replaces == old.Volumes.Data })
	if i < 0 {
		return Member{}, false
	}
	return in.Members[i], true
}

// Records returns the OSD records that nodes have reported, followed by those of the prepared members of cluster fsid. A node's
// scan also finds the OSDs on the PVCs that are attached to it. Those reports are dropped, because the record on the PVC counts.
func (in Inventory) Records(fsid string, reported []reports.Record) []reports.Record {
	var ofMembers []reports.Record
	memberUUIDs := sets.New[string]()
	for _, member := range in.Members {
		memberUUIDs.Insert(member.UUID)
		if member.PVC == nil {
			continue
		}
		memberUUIDs.Insert(member.newUUID())
		if member.UUID != "" && member.FSID == fsid {
			ofMembers = append(ofMembers, reports.OnHost(member.OSD, member.Volumes.Host))
		}
	}

	return append(slices.DeleteFunc(reported, func(r reports.Record) bool { return memberUUIDs.Has(r.UUID) }), ofMembers...)
}

// Sizes lists the capacities of an OSD's PVCs. It fails if a new pod could not use them.
func (in Inventory) Sizes(pvcs wire.PVCs) (string, error) {
	var sizes []string
	for role, name := range pvcs.All() {
		pvc := in.PVCs[name]
		switch {
		case pvc == nil:
			return "", fmt.Errorf("its PVC %s is missing, or has not been adopted yet; if its volume still exists, recreate the PVC "+
				"(see %sguides/osds-on-pvcs.md); otherwise replace or remove the OSD", name, names.DocsURL)
		case pvc.DeletionTimestamp != nil:
			return "", fmt.Errorf("its PVC %s is being deleted; recreate it (see "+names.DocsURL+"guides/osds-on-pvcs.md), or replace or remove the OSD", name)
		default:
			sizes = append(sizes, string(role)+"="+pvc.Status.Capacity.Storage().String())
		}
	}
	return strings.Join(sizes, ","), nil
}

// Remaining returns the PVCs that an OSD still has, with the data PVC last. That includes deleted PVCs that the operator's
// finalizer keeps. It returns none if the data PVC exists and does not have the record of this OSD.
func (in Inventory) Remaining(osd wire.OSD) []*corev1.PersistentVolumeClaim {
	data := in.PVCs[osd.Volumes.Data]
	record, recorded := RecordOf(data)
	recordsThisOSD := recorded && record.UUID == osd.UUID
	if data != nil && !recordsThisOSD {
		return nil
	}

	var pvcs []*corev1.PersistentVolumeClaim
	for role, name := range osd.Volumes.All() {
		pvc := in.PVCs[name]
		if pvc == nil {
			continue
		}
		belongsToOSD := role == device.RoleBlock || pvc.Annotations[names.DataPVCAnnotation] == osd.Volumes.Data
		if stays(pvc) && belongsToOSD {
			pvcs = append(pvcs, pvc)
		}
	}
	return pvcs
}

type claim = corev1.PersistentVolumeClaim

// stays reports whether a PVC has not been deleted, or is kept by the operator's finalizer.
func stays(pvc *claim) bool { return pvc.DeletionTimestamp == nil || pvcguard.Held(pvc) }

// patch returns the action that changes a PVC. what is a verb for its description, such as "adopting". PVCs are patched and
// not applied, because most of their spec is immutable.
func patch(what string, pvc *claim, change func(*claim)) kit.Patch {
	return kit.Edit(what+" PVC "+pvc.Name, pvc, change)
}
