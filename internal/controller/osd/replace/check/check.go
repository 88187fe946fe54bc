// Package check validates a replacement request before anything is changed.
//
// It is pure. Each refusal gives the problem and the remedy, in text that is stable while the
// cause is unchanged. The controller calls it only when all inputs could be read.
package check

import (
	"fmt"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Request holds the inputs for validating a replacement request.
type Request struct {
	ID int
	// Namespace is that of the cluster, and Rescan the step that has its nodes scanned again. Both are only for remedies.
	Namespace string
	Rescan    advice.Remedy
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
	// NoRoom is nil if the data of the whole set fits on the other OSDs. It comes from capacity.Model.
	NoRoom *cephv1.Problem

	// The next fields decide whether a replacement whose data does not fit can go ahead in place, without a drain.

	// DeviceWorks is true if an OSD on the device runs.
	DeviceWorks bool
	// Consent is the consent that all OSDs on the device have.
	Consent spec.Consent
	// Needed names the PGs that Ceph cannot serve without the OSDs on the device, or is "".
	Needed string
	// ConsentHolder names an OSD on another device that has the consent to one copy fewer now, or is "".
	ConsentHolder string
	// Excuse is a cause other than its disk for which the OSD may be down, such as a missing key, or nil.
	Excuse *cephv1.Problem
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
func Check(req Request) *cephv1.Problem {
	checks := map[spec.Operation][]func(Request) *cephv1.Problem{
		spec.Replace: {
			confirmation, exists, adopted, healthCheckEnabled, notUnderMaintenance, disksRecorded, recreatable,
			noForeignData, sharedDataDisk, sharedMetadataDevice, roomToDrain,
		},
		spec.Remove:  {confirmation, exists, adopted, notUnderMaintenance, disksRecorded, roomToDrain},
		spec.Migrate: {confirmation, exists, adopted, notUnderMaintenance, disksRecorded, recreatable, migratable, roomToDrain},
	}

	// A disk that is rebuilt is not pulled, so it does not matter what else is on it.
	if req.SameDisk {
		checks[spec.Replace] = []func(Request) *cephv1.Problem{
			confirmation, exists, adopted, healthCheckEnabled, notUnderMaintenance, disksRecorded, recreatable, rebuildable, roomToDrain,
		}
	}

	// An OSD on PVCs is recreated on new PVCs, so the checks of a node's disks do not apply to it.
	if req.onRecordedPVCs() {
		checks[spec.Replace] = []func(Request) *cephv1.Problem{confirmation, exists, healthCheckEnabled, notUnderMaintenance, deviceSet, roomToDrain}
		checks[spec.Migrate] = []func(Request) *cephv1.Problem{confirmation, exists, notUnderMaintenance, deviceSet, roomToDrain}
	}

	for _, check := range checks[req.Operation] {
		if refusal := check(req); refusal != nil {
			return refusal
		}
	}
	return nil
}

func refuse(reason string, remedy advice.Remedy, format string, args ...any) *cephv1.Problem {
	return &cephv1.Problem{Reason: reason, Severity: cephv1.Blocked, Message: fmt.Sprintf(format, args...), Remedy: remedy}
}

func (req Request) remedies() plan.Remedies {
	return plan.Remedies{
		Namespace: req.Namespace, ID: req.ID, Operation: req.Operation, Set: Set(req), SameDisk: req.SameDisk, KeyInDoubt: req.KeyInDoubt,
	}
}

// instead returns the steps that cancel the request, and make another with the plugin's command "osd VERB ID".
func (req Request) instead(purpose, verb advice.Text) advice.Remedy {
	return req.remedies().Cancel().Then(purpose).Plugin(req.Namespace, "osd %s %d", verb, req.ID)
}

// confirm returns the steps that cancel the request, or give its annotation the value that confirms it. The cancellation comes
// first, because the annotation may have been set on the wrong Deployment.
func (req Request) confirm(annotation, value string) advice.Remedy {
	return req.remedies().Cancel().
		Then("only if osd.%d is meant, confirm the request, which destroys it", req.ID).
		Kubectl(req.Namespace, "annotate --overwrite deployment %s %s=%s", spec.Name(req.ID), annotation, value)
}

// deleteDeployment returns the step that deletes the OSD's Deployment.
func (req Request) deleteDeployment(why advice.Text) advice.Remedy {
	return advice.Do(why).Kubectl(req.Namespace, "delete deployment %s", spec.Name(req.ID))
}

// confirmation requires exactly one request, whose value confirms it for this OSD. The value includes the id, so that
// an annotation which is copied to another Deployment has no effect there.
func confirmation(req Request) *cephv1.Problem {
	want := req.Operation.Confirmation(req.ID)
	_, metadataConfirmed := spec.ParseConsent(req.Value, spec.MetadataConfirmation(req.ID))

	switch {
	// Conflicts come first, because one of the conflicting requests may well be confirmed.
	case len(req.OtherOperations) > 0:
		return refuse("ConflictingRequests", advice.Do("remove one of the annotations"), "both a %s and a %s are requested for osd.%d",
			req.Operation.Noun(), req.OtherOperations[0].Noun(), req.ID)
	case req.BothAnnotations:
		return refuse("ConflictingRequests", advice.Do("replace one after the other"), "both %s and %s are set on osd.%d",
			names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, req.ID)

	case req.Metadata && !metadataConfirmed:
		return refuse("WrongConfirmation", req.confirm(names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(req.ID)),
			"the annotation %s of osd.%d is %q; it is confirmed by %s",
			names.ReplaceMetadataDeviceAnnotation, req.ID, shorten(req.Value), spec.MetadataConfirmation(req.ID))
	case req.Metadata, req.Value == want, req.Confirmed:
		return nil
	}

	return refuse("WrongConfirmation", req.confirm(req.Operation.Annotation(), want),
		"the annotation %s of osd.%d is %q; it is confirmed by %s",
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
func exists(req Request) *cephv1.Problem {
	switch {
	case !req.Exists:
		return refuse("NoSuchOSD", req.deleteDeployment("delete its Deployment if nothing else needs it"), "Ceph has no osd.%d", req.ID)
	case req.Destroyed:
		remedy := advice.Do("purge it").Plugin(req.Namespace, "ceph osd purge %d --yes-i-really-mean-it", req.ID).
			And(req.deleteDeployment("let the new disk become a new OSD"))
		return refuse("AlreadyDestroyed", remedy, "osd.%d is destroyed already, and not by a replacement of this operator, so its disk is not known", req.ID)
	}
	return nil
}

// adopted refuses an OSD on a PVC that has no record yet, because only the record says which PVCs belong to it.
func adopted(req Request) *cephv1.Problem {
	if req.PVC == "" || req.onRecordedPVCs() {
		return nil
	}
	return refuse("OnPVC", nil, "osd.%d is on the PersistentVolumeClaim %s, which the operator has not adopted", req.ID, req.PVC)
}

// deviceSet requires a valid device set, whose templates provide the new PVCs. Without them, the OSD would be destroyed
// and could not be recreated.
func deviceSet(req Request) *cephv1.Problem {
	if req.Metadata {
		return refuse("OnPVC", req.instead("then replace them all", "replace"), "all PVCs of osd.%d are replaced together", req.ID)
	}

	if req.SameDisk {
		return refuse("OnPVC", advice.Do("rebuild it on new ones").Plugin(req.Namespace, "osd replace %d", req.ID),
			"the PVCs of osd.%d are never erased", req.ID)
	}

	if _, err := selection.ResolveDeviceSet(req.Spec, req.Record.Volumes.Set); err != nil {
		return refuse("InvalidDeviceSet", nil, "osd.%d could not be recreated: %v", req.ID, err)
	}
	return nil
}

// healthCheckEnabled refuses a replacement while the OSD health check is disabled.
func healthCheckEnabled(req Request) *cephv1.Problem {
	if req.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled {
		return refuse("ConflictingSetting", advice.Do("set it to false during the replacement"),
			"spec.healthCheck.daemonHealth.osd.disabled is true, and replacements are part of that check")
	}
	return nil
}

// notUnderMaintenance refuses an OSD that another workload uses too. Scaling down the OSD's own Deployment would not
// stop that workload from writing to the disk.
func notUnderMaintenance(req Request) *cephv1.Problem {
	if len(req.Copies) == 0 {
		return nil
	}
	return refuse("UnderMaintenance", advice.Do("stop that first"), "osd.%d is also used by %s", req.ID, strings.Join(req.Copies, ", "))
}

// disksRecorded requires a record of the OSD's disks. The later checks and the saved state are built from it.
func disksRecorded(req Request) *cephv1.Problem {
	if req.Record != nil && req.Record.UUID != "" && req.Record.Data.Path != "" {
		return nil
	}

	// No scan finds a disk that has died before the cluster was adopted. A removal can do without it.
	remedy := req.Rescan
	if req.Operation != spec.Remove {
		remedy = remedy.Otherwise(req.instead("then, if its disk is dead, remove the OSD; a new disk becomes a new OSD", "remove"))
	}
	return refuse("DiskUnknown", remedy, "no node has reported the disk of osd.%d, so the disk to pull cannot be identified", req.ID)
}

// recreatable requires the database and WAL to be LVM volumes, the only kind the new OSD can
// reuse. Otherwise it would silently put everything on its data disk.
func recreatable(req Request) *cephv1.Problem {
	if part, found := req.Record.MetadataOffLVM(); found {
		remedy := advice.Do("move it to a volume first, with ceph-volume's subcommand lvm migrate").
			Otherwise(req.instead("then remove the OSD, and let the new disk become another", "remove"))
		return refuse("NotOnLVM", remedy,
			"osd.%d has its database or WAL on %s, which is not an LVM volume, so the new OSD could not reuse it", req.ID, part.Path)
	}

	// The database device may have failed before any node reported it. Ceph's metadata still shows that there was one.
	if req.DedicatedDB && req.Record.DB == nil {
		return refuse("DiskUnknown", req.Rescan, "osd.%d has its database on a separate device according to Ceph, but no node has reported which: "+
			"the new OSD would be created without one", req.ID)
	}
	return nil
}

// migratable refuses the migration of an OSD that the node could not erase and recreate by itself.
func migratable(req Request) *cephv1.Problem {
	if req.MigrationBlocker == "" {
		return nil
	}
	return refuse("NotMigratable", advice.Do("remove the OSD and wipe its device instead"),
		"osd.%d cannot be recreated in place: %s", req.ID, req.MigrationBlocker)
}

// rebuildable refuses an OSD that the node could not erase and recreate by itself.
func rebuildable(req Request) *cephv1.Problem {
	if req.MigrationBlocker == "" {
		return nil
	}

	remedy := advice.Do("swap the disk").Plugin(req.Namespace, "osd replace %d", req.ID).
		Otherwise(req.instead("then, to keep the disk, remove the OSD if it is down and all PGs are active", "remove")).
		Then("if that is refused for lack of a host, cancel it too, and purge the OSD").
		Plugin(req.Namespace, "ceph osd purge %d --yes-i-really-mean-it", req.ID).
		And(req.deleteDeployment("delete its Deployment")).Then("wipe the OSD's device").And(req.Rescan)
	return refuse("NotRebuildable", remedy, "osd.%d cannot be rebuilt on its own disk: %s", req.ID, req.MigrationBlocker)
}

// noForeignData refuses a disk that also holds something other than this cluster's OSDs, which would be pulled with it.
func noForeignData(req Request) *cephv1.Problem {
	toPull := &req.Record.Data
	if req.Metadata {
		toPull = req.Record.MetadataPart()
	}

	// toPull is nil for an OSD without a metadata device. sharedMetadataDevice refuses that request.
	if toPull == nil || len(toPull.Beside) == 0 {
		return nil
	}
	return refuse("SharedDisk", advice.Do("move that away or remove it first").And(req.Rescan),
		"the disk %s also holds non-OSD data, which would be lost when it is pulled: %s",
		describeDisk(*toPull), shorten(strings.Join(toPull.Beside, ", ")))
}

func osdNames(ids []int) string { return strings.Join(spec.OSDNames(ids), ", ") }

// roomToDrain refuses an OSD that cannot be drained, unless it can be replaced in place.
func roomToDrain(req Request) *cephv1.Problem {
	switch {
	case req.NoRoom == nil:
		return nil

	// A removal or migration always needs a drain. Only the removal of a whole node is expected to wait for room.
	case req.WholeNode:
		// The usual remedy is left out. It may suggest adding an OSD to the same host, and that OSD would have to leave too.
		return refuse(spec.AwaitingRoom, advice.Do("add a host with OSDs, or disks to the other hosts if only space is short"),
			"the removal waits until the cluster can lose %s: %s", osdNames(req.Leaving), req.NoRoom.Message)
	case req.Operation == spec.Remove && len(req.Leaving) == 1:
		return refuse(spec.InsufficientCapacity, advice.Remedy(req.NoRoom.Remedy).Otherwise(req.instead("then swap its disk", "replace")),
			"the cluster cannot lose %s: %s", osdNames(req.Leaving), req.NoRoom.Message)
	case req.Operation == spec.Remove:
		return refuse(spec.InsufficientCapacity, req.NoRoom.Remedy, "the cluster cannot lose %s: %s", osdNames(req.Leaving), req.NoRoom.Message)
	case req.Operation == spec.Migrate:
		return refuse(spec.InsufficientCapacity, req.NoRoom.Remedy, "%s can never become safe to destroy: %s", req.drainedOSDNames(), req.NoRoom.Message)
	}

	// A replacement can go ahead in place, by the rule in plan/inplace.go. Data at risk is reported first, because
	// agreeing to one copy fewer would not help then.
	remedies := req.remedies()
	oneCopyFewer := remedies.OneCopyFewer()
	if !req.DeviceWorks && !req.KeyInDoubt {
		oneCopyFewer = remedies.GiveUp()
	}
	if req.ConsentHolder != "" && !req.KeyInDoubt {
		oneCopyFewer = advice.Do("wait until %s runs again, because only one disk is stopped at a time", req.ConsentHolder).And(oneCopyFewer)
	}

	lossAllowed := req.Consent == spec.AcceptLoss && !req.DeviceWorks
	mayStop := req.Consent == spec.OneCopyFewer && !req.KeyInDoubt
	switch {
	case req.Needed != "" && !lossAllowed:
		return refuse("DataAtRisk", remedies.DataAtRisk(req.DeviceWorks),
			"%s cannot be drained (%s), and Ceph needs it for %s", req.drainedOSDNames(), req.NoRoom.Message, req.Needed)

	// Only a dead OSD is given up without consent. An OSD that runs, or that is down for another reason than its disk, is not dead.
	case req.DeviceWorks && !mayStop:
		return refuse(spec.InsufficientCapacity, advice.Remedy(req.NoRoom.Remedy).Otherwise(oneCopyFewer),
			"%s cannot be drained: %s", req.drainedOSDNames(), req.NoRoom.Message)
	case req.Excuse != nil && !mayStop:
		return refuse(spec.InsufficientCapacity, advice.Remedy(req.Excuse.Remedy).Otherwise(oneCopyFewer),
			"%s cannot be drained (%s), and is not known to be dead: %s", req.drainedOSDNames(), req.NoRoom.Message, req.Excuse.Message)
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
