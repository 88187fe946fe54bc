// Package check validates a replacement request before anything is changed.
//
// It is pure. Each refusal gives the problem and the remedy, in text that is stable while the
// cause is unchanged. The controller calls it only when all inputs could be read.
package check

import (
	"fmt"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Request holds the inputs for validating a replacement request.
type Request struct {
	ID int
	// Operation is the requested one, and OtherOperations lists any others that are requested too.
	Operation       spec.Operation
	OtherOperations []spec.Operation
	// Confirmed is true if Value is valid for a removal or migration.
	Confirmed bool
	// Leaving lists the OSDs that the cluster must be able to lose. It is set only for a removal.
	Leaving []int
	// WholeNode is true if the removal is that of the OSD's node.
	WholeNode bool
	// MigrationBlocker is why the OSD cannot be recreated on its own disk, or "".
	MigrationBlocker string
	// Metadata is true if the request is for the metadata device rather than the data disk.
	Metadata bool
	// SameDisk is true if the OSD is to be rebuilt on its own disk, which is then not pulled.
	SameDisk bool
	// Value is the value of names.ReplaceAnnotation, or of names.ReplaceMetadataDeviceAnnotation if
	// Metadata is set. BothAnnotations is true if both annotations are present.
	Value           string
	BothAnnotations bool
	// PVC is the Deployment's label ceph.rook.io/pvc, or "" if the OSD is not on a PVC.
	PVC string
	// Copies are other Deployments or pods with the OSD's id, such as the one that
	// kubectl's plugin makes for maintenance.
	Copies []string
	Spec   *cephv1.ClusterSpec
	// Exists and Destroyed are from the OSD map.
	Exists, Destroyed bool
	// Record describes the OSD's disks; nil if unknown.
	Record *wire.OSD
	// Others are the records of the node's other OSDs; Unrecorded are the ids that have no record.
	Others     []wire.OSD
	Unrecorded []int
	// Requested marks the node's OSDs that have a valid request or were accepted into the same
	// set. JoinBlockers explains, by id, why an OSD cannot join a set.
	Requested    map[int]bool
	JoinBlockers map[int]string
	// Room is "" if the data of the whole set fits on the other OSDs. Otherwise it explains the lack of room, and Hint is the
	// remedy. Both come from capacity.Model.
	Room string
	Hint string

	// The next fields decide whether a replacement whose data does not fit can go ahead in place, without a drain.

	// DeviceWorks is true if an OSD on the device runs.
	DeviceWorks bool
	// Consent is the consent that all OSDs on the device have.
	Consent spec.Consent
	// Needed names the PGs that Ceph cannot serve without the OSDs on the device, or is "".
	Needed string
	// ConsentHolder names an OSD on another device that has the consent to one copy fewer now, or is "".
	ConsentHolder string
	// Excuse is a cause other than its disk for which the OSD may be down, such as a missing key, or "".
	Excuse string
	// KeyInDoubt means that an OSD on the device might not open its volumes again after a stop.
	KeyInDoubt bool

	// DedicatedDB is true if the OSD's metadata in Ceph shows a separate database device.
	DedicatedDB bool
}

// Check returns the first refusal, or nil. The checks of Rook's design run first, in its order.
//
// The order also matters for two other reasons. The checks after disksRecorded use req.Record, which may be nil
// before that. And roomToDrain comes last, so that the user is not asked to add capacity or to give up a copy for a request
// that would be refused anyway.
func Check(req Request) *plan.Refusal {
	checks := map[spec.Operation][]func(Request) *plan.Refusal{
		spec.Replace: {
			confirmation, exists, adopted, healthCheckEnabled, notUnderMaintenance, disksRecorded, recreatable,
			noForeignData, sharedDataDisk, sharedMetadataDevice, roomToDrain,
		},
		spec.Remove:  {confirmation, exists, adopted, notUnderMaintenance, disksRecorded, roomToDrain},
		spec.Migrate: {confirmation, exists, adopted, notUnderMaintenance, disksRecorded, recreatable, migratable, roomToDrain},
	}

	// A disk that is rebuilt is not pulled, so it does not matter what else is on it.
	if req.SameDisk {
		checks[spec.Replace] = []func(Request) *plan.Refusal{
			confirmation, exists, adopted, healthCheckEnabled, notUnderMaintenance, disksRecorded, recreatable, rebuildable, roomToDrain,
		}
	}

	// An OSD on PVCs is recreated on new PVCs, so the checks of a node's disks do not apply to it.
	if req.onRecordedPVCs() {
		checks[spec.Replace] = []func(Request) *plan.Refusal{confirmation, exists, healthCheckEnabled, notUnderMaintenance, deviceSet, roomToDrain}
		checks[spec.Migrate] = []func(Request) *plan.Refusal{confirmation, exists, notUnderMaintenance, deviceSet, roomToDrain}
	}

	for _, check := range checks[req.Operation] {
		if refusal := check(req); refusal != nil {
			return refusal
		}
	}
	return nil
}

const rescanHint = "trigger a device scan by changing the annotation " + names.RescanAnnotation + " of the CephCluster"

func refuse(reason, format string, args ...any) *plan.Refusal {
	return &plan.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// confirmation requires exactly one request, whose value confirms it for this OSD. The value includes the id, so that
// an annotation which is copied to another Deployment has no effect there.
func confirmation(req Request) *plan.Refusal {
	want := req.Operation.Confirmation(req.ID)
	_, metadataConfirmed := spec.ParseConsent(req.Value, spec.MetadataConfirmation(req.ID))

	switch {
	// Conflicts come first, because one of the conflicting requests may well be confirmed.
	case len(req.OtherOperations) > 0:
		return refuse("ConflictingRequests", "both a %s and a %s are requested for osd.%d; remove one of the annotations",
			req.Operation.Noun(), req.OtherOperations[0].Noun(), req.ID)
	case req.BothAnnotations:
		return refuse("ConflictingRequests", "both %s and %s are set on osd.%d; replace one after the other",
			names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, req.ID)

	case req.Metadata && !metadataConfirmed:
		return refuse("WrongConfirmation", "the annotation %s of osd.%d is %q; it is confirmed by %s",
			names.ReplaceMetadataDeviceAnnotation, req.ID, shorten(req.Value), spec.MetadataConfirmation(req.ID))
	case req.Metadata, req.Value == want, req.Confirmed:
		return nil
	}

	return refuse("WrongConfirmation", "the annotation %s of osd.%d is %q; it is confirmed by %s",
		req.Operation.Annotation(), req.ID, shorten(req.Value), want)
}

// shorten limits a text from an annotation or a node before it is quoted in a refusal.
func shorten(text string) string {
	if len(text) > 80 {
		return text[:80] + "..."
	}
	return text
}

// exists requires an OSD that is still intact in the OSD map.
func exists(req Request) *plan.Refusal {
	switch {
	case !req.Exists:
		return refuse("NoSuchOSD", "Ceph has no osd.%d; delete its Deployment if nothing else needs it", req.ID)
	case req.Destroyed:
		return refuse("AlreadyDestroyed", "osd.%d is destroyed already, and not by a replacement of this operator, so its disk is not known; "+
			"purge it with: ceph osd purge %d --yes-i-really-mean-it, and let the new disk become a new OSD", req.ID, req.ID)
	}
	return nil
}

// adopted refuses an OSD on a PVC that has no record yet, because only the record says which PVCs belong to it.
func adopted(req Request) *plan.Refusal {
	if req.PVC == "" || req.onRecordedPVCs() {
		return nil
	}
	return refuse("OnPVC", "osd.%d is on the PersistentVolumeClaim %s, which the operator has not adopted; see status.components.provisioning", req.ID, req.PVC)
}

// deviceSet requires a valid device set, whose templates provide the new PVCs. Without them, the OSD would be destroyed
// and could not be recreated.
func deviceSet(req Request) *plan.Refusal {
	if req.Metadata {
		return refuse("OnPVC", "all PVCs of osd.%d are replaced together; use the annotation %s", req.ID, names.ReplaceAnnotation)
	}

	if req.SameDisk {
		return refuse("OnPVC", "the PVCs of osd.%d are never erased; to rebuild it on new ones, run kubectl castellan osd replace %[1]d", req.ID)
	}

	if _, err := selection.ResolveDeviceSet(req.Spec, req.Record.Volumes.Set); err != nil {
		return refuse("InvalidDeviceSet", "osd.%d could not be recreated: %v", req.ID, err)
	}
	return nil
}

// healthCheckEnabled refuses a replacement while the OSD health check is disabled.
func healthCheckEnabled(req Request) *plan.Refusal {
	if req.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled {
		return refuse("ConflictingSetting",
			"spec.healthCheck.daemonHealth.osd.disabled is true, and replacements are part of that check; set it to false during the replacement")
	}
	return nil
}

// notUnderMaintenance refuses an OSD that another workload uses too. Scaling down the OSD's own Deployment would not
// stop that workload from writing to the disk.
func notUnderMaintenance(req Request) *plan.Refusal {
	if len(req.Copies) == 0 {
		return nil
	}
	return refuse("UnderMaintenance", "osd.%d is also used by %s; stop that first", req.ID, strings.Join(req.Copies, ", "))
}

// disksRecorded requires a record of the OSD's disks. The later checks and the saved state are built from it.
func disksRecorded(req Request) *plan.Refusal {
	if req.Record == nil || req.Record.UUID == "" || req.Record.Data.Path == "" {
		return refuse("DiskUnknown", "no node has reported the disk of osd.%d, so the disk to pull cannot be identified; "+rescanHint, req.ID)
	}
	return nil
}

// recreatable requires the database and WAL to be LVM volumes, the only kind the new OSD can
// reuse. Otherwise it would silently put everything on its data disk.
func recreatable(req Request) *plan.Refusal {
	for _, part := range []*wire.Part{req.Record.DB, req.Record.WAL} {
		if part != nil && part.LV == "" {
			return refuse("NotOnLVM", "osd.%d has its database or WAL on %s, which is not an LVM volume, so the new OSD could not reuse it: "+
				"move it to a volume first with ceph-volume lvm migrate; or cancel this, run kubectl castellan osd remove %[1]d, "+
				"and let the new disk become another OSD", req.ID, part.Path)
		}
	}

	// The database device may have failed before any node reported it. Ceph's metadata still shows that there was one.
	if req.DedicatedDB && req.Record.DB == nil {
		return refuse("DiskUnknown", "osd.%d has its database on a separate device according to Ceph, but no node has reported which: "+
			"the new OSD would be created without one; "+rescanHint, req.ID)
	}
	return nil
}

// migratable refuses the migration of an OSD that the node could not erase and recreate by itself.
func migratable(req Request) *plan.Refusal {
	if req.MigrationBlocker == "" {
		return nil
	}
	return refuse("NotMigratable", "osd.%d cannot be recreated in place: %s; remove the OSD and wipe its device instead", req.ID, req.MigrationBlocker)
}

// rebuildable refuses an OSD that the node could not erase and recreate by itself.
func rebuildable(req Request) *plan.Refusal {
	if req.MigrationBlocker == "" {
		return nil
	}
	return refuse("NotRebuildable", "osd.%d cannot be rebuilt on its own disk: %s; to swap the disk, run kubectl castellan osd replace %[1]d; "+
		"to keep it, if the OSD is down and all PGs are active: cancel this, run kubectl castellan osd remove %[1]d "+
		"(if that is refused for lack of a host, cancel it too, run ceph osd purge %[1]d --yes-i-really-mean-it and delete the OSD's Deployment), "+
		"wipe the OSD's device, and "+rescanHint,
		req.ID, req.MigrationBlocker)
}

// noForeignData refuses a disk that also holds something other than this cluster's OSDs, which would be pulled with it.
func noForeignData(req Request) *plan.Refusal {
	toPull := &req.Record.Data
	if req.Metadata {
		toPull = req.Record.MetadataPart()
	}

	// toPull is nil for an OSD without a metadata device. sharedMetadataDevice refuses that request.
	if toPull == nil || len(toPull.Beside) == 0 {
		return nil
	}
	return refuse("SharedDisk",
		"the disk %s also holds non-OSD data, which would be lost when it is pulled: %s; move that away or remove it first, and "+rescanHint,
		describeDisk(*toPull), shorten(strings.Join(toPull.Beside, ", ")))
}

func osdNames(ids []int) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = fmt.Sprintf("osd.%d", id)
	}
	return strings.Join(parts, ", ")
}

// roomToDrain refuses an OSD that cannot be drained, unless it can be replaced in place.
func roomToDrain(req Request) *plan.Refusal {
	switch {
	case req.Room == "":
		return nil

	// A removal or migration always needs a drain. Only the removal of a whole node is expected to wait for room.
	case req.WholeNode:
		// Hint is left out. It may suggest adding an OSD to the same host, and that OSD would have to leave too.
		return refuse(spec.AwaitingRoom,
			"the removal waits until the cluster can lose %s: %s; add a host with OSDs, or disks to the other hosts if only space is short",
			osdNames(req.Leaving), req.Room)
	case req.Operation == spec.Remove && len(req.Leaving) == 1:
		return refuse(spec.InsufficientCapacity, "the cluster cannot lose %s: %s; %s; or, to swap its disk, cancel this and run kubectl castellan osd replace %d",
			osdNames(req.Leaving), req.Room, req.Hint, req.ID)
	case req.Operation == spec.Remove:
		return refuse(spec.InsufficientCapacity, "the cluster cannot lose %s: %s; %s", osdNames(req.Leaving), req.Room, req.Hint)
	case req.Operation == spec.Migrate:
		return refuse(spec.InsufficientCapacity, "%s can never become safe to destroy: %s; %s", req.drainedOSDNames(), req.Room, req.Hint)
	}

	// A replacement can go ahead in place, by the rule in plan/inplace.go. Data at risk is reported first, because
	// agreeing to one copy fewer would not help then.
	remedies := plan.Remedies{ID: req.ID, Set: Set(req), SameDisk: req.SameDisk, KeyInDoubt: req.KeyInDoubt}
	oneCopyFewer := remedies.OneCopyFewer()
	if req.ConsentHolder != "" && !req.KeyInDoubt {
		oneCopyFewer = "wait until " + req.ConsentHolder + " runs again, because only one disk is stopped at a time, and then " + oneCopyFewer
	}

	lossAllowed := req.Consent == spec.AcceptLoss && !req.DeviceWorks
	mayStop := req.Consent == spec.OneCopyFewer && !req.KeyInDoubt
	switch {
	case req.Needed != "" && !lossAllowed:
		return refuse("DataAtRisk", "%s cannot be drained (%s), and Ceph needs it for %s; %s",
			req.drainedOSDNames(), req.Room, req.Needed, remedies.DataAtRisk(req.DeviceWorks))

	// Only a dead OSD is given up without consent. An OSD that runs, or that is down for another reason than its disk, is not dead.
	case req.DeviceWorks && !mayStop:
		return refuse(spec.InsufficientCapacity, "%s cannot be drained: %s; %s; or %s", req.drainedOSDNames(), req.Room, req.Hint, oneCopyFewer)
	case req.Excuse != "" && !mayStop:
		return refuse(spec.InsufficientCapacity, "%s cannot be drained (%s), and is not known to be dead: %s; correct that, or %s",
			req.drainedOSDNames(), req.Room, req.Excuse, oneCopyFewer)
	}

	return nil
}

// onRecordedPVCs reports whether the OSD's record names its PVCs.
func (req Request) onRecordedPVCs() bool { return req.Record != nil && req.Record.Volumes != nil }

// drainedOSDNames names the OSDs that are drained together.
func (req Request) drainedOSDNames() string {
	if set := Set(req); set != nil && req.Operation == spec.Replace {
		return osdNames(set.IDs())
	}
	return osdNames([]int{req.ID})
}
