package observe

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// This file handles a request that has not been accepted yet. It collects the inputs of package check, and builds the state
// that is saved if the request is accepted.

// refusalTTL is how long a refused request is still accepted automatically once it becomes valid.
const refusalTTL = 24 * time.Hour

// readNewRequest validates a new request and builds its initial saved state.
func (s *facts) readNewRequest(ctx context.Context, live client.Reader, cl *cephv1.CephCluster, snapshot *view.View, deployment *appsv1.Deployment) error {
	uuid := s.UUID
	purged := s.Operation == spec.Remove && !s.Exists
	destroyedOrPurged := s.Destroyed || purged
	record, hasRecord := snapshot.Record(s.ID, deployment, uuid, destroyedOrPurged)
	if s.Operation == spec.Remove {
		record, hasRecord = snapshot.AnyRecord(s.ID, deployment, uuid, destroyedOrPurged)
	}

	model, err := snapshot.Capacity(ctx)
	if err != nil {
		s.Unchecked = err.Error()
		s.InitialProblem = err.Error()
		return nil
	}

	s.Initial = s.newSavedState(snapshot, record, model)
	s.Initial.DiskSize = diskSize(snapshot, s.Initial)
	if s.previous != nil {
		// The OSD is replaced again before its new disk has held data, so the state from before the first replacement is kept.
		s.Initial.Before = s.previous.Before
		s.Initial.SlotLost = s.previous.SlotLost
		s.Initial.Before.Replicas = s.Replicas
	}

	// Every operation needs the record. The node must exist too, except for a removal, and for an OSD on PVCs, which can be
	// recreated on another node.
	if !hasRecord {
		s.InitialProblem = fmt.Sprintf("no node has reported the disk of osd.%d", s.ID)
	} else if snapshot.Nodes[record.Node] == nil && s.Operation != spec.Remove && !record.OnPVC() {
		s.InitialProblem = fmt.Sprintf("the node %s of osd.%d does not exist", record.Host, s.ID)
	}

	req := s.readOperationInputs(cl, snapshot, model, record)
	if hasRecord {
		req.Record = &record.OSD
	}

	// Only a replacement pulls a device, and so concerns the other OSDs on it. The set decides whether that device is the data
	// disk or the metadata device, so DiskSize is looked up again.
	if hasRecord && s.Operation == spec.Replace {
		req = requestOf(snapshot, s.ID, record, deployment)
		s.Initial.Set = check.Set(req)
		s.Initial.DiskSize = diskSize(snapshot, s.Initial)
	}

	// A rebuild leaves the other OSDs of its disk alone. Their names are saved in Beside, which blocks a swap if the user asks
	// for one later.
	if req.SameDisk {
		req.MigrationBlocker = snapshot.RebuildBlocker(record)
		s.Initial.Record.Data.Beside = slices.Concat(record.Data.Beside, check.OthersOnDisk(req))
	}

	return s.validate(ctx, live, cl, snapshot, model, deployment, req)
}

// readOperationInputs adds what a removal or migration needs to s.Initial, and returns its part of the request.
func (s *facts) readOperationInputs(cl *cephv1.CephCluster, snapshot *view.View, model capacity.Model, record reports.Record) check.Request {
	req := check.Request{Operation: s.Operation}
	s.Initial.Operation = s.Operation
	switch s.Operation {
	case spec.Remove:
		req.Leaving = snapshot.Leaving(cl, s.ID)
		req.WholeNode = spec.LeavesWithNode(snapshot.Deployments[s.ID])
		s.Initial.Forecast = &cephv1.OSDRemovalForecast{}
		*s.Initial.Forecast, req.NoRoom = model.Shrink(s.ID, req.Leaving)
	case spec.Migrate:
		s.Initial.Encrypt = snapshot.NeedsEncryption(cl, record)
		req.MigrationBlocker = snapshot.MigrationBlocker(record)
	}
	return req
}

// validate completes req, and sets Refusal if it is invalid, or Unchecked if that cannot be determined.
func (s *facts) validate(
	ctx context.Context, live client.Reader, cl *cephv1.CephCluster, snapshot *view.View, model capacity.Model,
	deployment *appsv1.Deployment, req check.Request,
) error {
	copies, err := findDeploymentCopies(ctx, live, deployment)
	if err != nil {
		return err
	}

	req.OtherOperations = slices.DeleteFunc(spec.Requests(deployment.Annotations), func(o spec.Operation) bool { return o == s.Operation })
	req.Confirmed = s.Operation.Requested(deployment, s.ID, &cl.Spec)
	value, hasDiskRequest := deployment.Annotations[s.Operation.Annotation()]
	if metadataValue, ok := deployment.Annotations[names.ReplaceMetadataDeviceAnnotation]; ok {
		value = metadataValue
		req.Metadata = true
		req.BothAnnotations = hasDiskRequest
	}

	req.ID = s.ID
	req.Namespace = s.Namespace
	req.Rescan = s.Rescan
	req.Value = value
	req.PVC = deployment.Labels[names.PVCLabel]
	req.Copies = copies
	req.Spec = &cl.Spec
	req.Exists = s.Exists
	req.Destroyed = s.Destroyed

	ids := s.Initial.Set.IDsOr(s.ID)
	s.readConsent(snapshot, ids)

	// Ceph's metadata shows whether a record without a database is incomplete. An OSD that has no metadata has never run,
	// and so has no data.
	if req.Record != nil && req.Record.DB == nil {
		metadata, err := cephosd.New(snapshot.Cluster.Ceph).MetadataOf(ctx, s.ID)
		if err != nil && !ceph.NotFound(err) {
			s.Unchecked = "reading the OSD's device metadata: " + err.Error()
			return nil
		}
		req.DedicatedDB = metadata.DedicatedDB == "1"
	}

	// The room for a removal has been computed by readOperationInputs.
	if s.Operation != spec.Remove {
		req.NoRoom = model.Eventual().Fits(ids)
	}

	// If the data has nowhere to go, a replacement may still go ahead in place, so the inputs for that decision are read. Only
	// data that is definitely at risk refuses the request. If that is unknown, the planner waits later.
	if s.Operation == spec.Replace && req.NoRoom != nil {
		s.readLiveness(ctx, cl, snapshot, ids, s.Initial.Node, s.Initial.PartToPull())
		s.readKeys(ctx, snapshot, ids)
		req.KeyInDoubt = s.KeyInDoubt
		req.DeviceWorks = snapshot.AnyRuns(ids)
		req.Consent = s.Consent
		if other, held := snapshot.ConsentHolder(ids); held {
			req.ConsentHolder = ceph.OSDName(other)
		}
		if s.Liveness == plan.MayWork && !req.DeviceWorks {
			req.Excuse = &s.WhyNotDead
		}
		if answer, why := snapshot.DataElsewhere(ctx, ids); answer == plan.Unsafe {
			req.Needed = why
		}
	}

	s.Refusal = check.Check(req)

	refusedUUID := deployment.Annotations[names.ReplaceRefusedUUIDAnnotation]
	if s.Refusal == nil && refusedUUID != "" && refusedUUID != s.UUID {
		// The OSD was purged manually after the refusal, and a new one inherited its Deployment.
		s.Refusal = &cephv1.Problem{
			Reason: "RequestTooOld", Message: fmt.Sprintf("the request was made for an earlier osd.%d (uuid %s)", s.ID, refusedUUID),
			Remedy: s.remedies().Cancel(),
		}
	}

	// A request that has been refused for longer than refusalTTL is not accepted any more. There are four exceptions:
	//   - An automatic request is withdrawn when its cause is gone, so it is never outdated.
	//   - The removal of a node is expected to start when another node has room, however late that is.
	//   - A request with the consent to one copy fewer is always recent, because a refused request loses that consent.
	//   - A dead OSD is destroyed only after a swap, which confirms the request. That does not hold if the request names a disk
	//     or uses the OSD's own, because the OSD would then be destroyed while nobody is there.
	awaitsSwap := s.Liveness == plan.Dead && s.Consent == spec.NoConsent && !namesDisk(snapshot, ids)
	expires := !s.Operation.Automatic(deployment) && !req.WholeNode && s.Consent != spec.OneCopyFewer && !awaitsSwap
	if s.Refusal == nil && expires {
		s.Refusal = s.refuseIfTooOld(deployment.Annotations, snapshot.Now)
	}

	if s.Consent == plan.PartialConsent {
		s.limitPartialConsent(cl, deployment.Annotations, snapshot.Now)
	}
	return nil
}

// limitPartialConsent handles a new request that has the consent to one copy fewer, while another OSD on the device lacks it.
// The user gets osdMaintenanceTimeout to annotate the other OSDs.
//
// It ends a partial consent by setting Consent to spec.OneCopyFewer, because the planner drops that consent from any request
// that it cannot accept.
func (s *facts) limitPartialConsent(cl *cephv1.CephCluster, annotations map[string]string, now time.Time) {
	// The time limit counts from a stored refusal, and none is stored in these cases. The request is either accepted now, after
	// which the saved state times the consent, or it loses its consent at once.
	if s.Refusal == nil || s.DoNotReconcile {
		s.Consent = spec.OneCopyFewer
		return
	}

	// The text never changes, so the refusal is stored once, when the consent is first seen.
	s.Refusal = &cephv1.Problem{Reason: "SharedDisk", Message: "all OSDs on the device need the same consent", Remedy: s.remedies().OneCopyFewer()}

	since, err := time.Parse(time.RFC3339, annotations[names.ReplaceRefusedSinceAnnotation])
	expired := err != nil || now.Sub(since).Abs() >= cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	if s.RefusedText == plan.RefusalText(s.Refusal) && expired {
		s.Consent = spec.OneCopyFewer
	}
}

// namesDisk reports whether the request of any of these OSDs names the disk to use.
func namesDisk(snapshot *view.View, ids []int) bool {
	return snapshot.AnyDeployment(ids, func(d *appsv1.Deployment) bool { return d.Annotations[names.ReplaceWithAnnotation] != "" })
}

// refuseIfTooOld refuses a request that became valid after more than refusalTTL. By then the user would
// not expect, for example, a new host to trigger a drain.
func (s *facts) refuseIfTooOld(annotations map[string]string, now time.Time) *cephv1.Problem {
	since, err := time.Parse(time.RFC3339, annotations[names.ReplaceRefusedSinceAnnotation])
	if err != nil || now.Sub(since) <= refusalTTL {
		return nil
	}
	return &cephv1.Problem{
		Reason:  "RequestTooOld",
		Message: "the request is now valid, but has been refused since " + since.UTC().Format(time.RFC3339) + " and may be stale",
		Remedy:  s.remedies().Cancel().Then("if it is still wanted, make it again once the annotation %s is gone", names.ReplaceRefusedAnnotation),
	}
}

// remedies returns the remedies of a request that is not accepted yet.
func (s *facts) remedies() plan.Remedies {
	return plan.Remedies{Namespace: s.Namespace, ID: s.ID, Operation: s.Operation, Set: s.Initial.Set, KeyInDoubt: s.KeyInDoubt}
}

// newSavedState builds the saved state from the OSD's current state.
func (s *facts) newSavedState(snapshot *view.View, record reports.Record, model capacity.Model) plan.SavedState {
	node, _ := model.Tree.OSD(s.ID)
	return plan.SavedState{
		// Truncate so that requests within one second are ordered by id.
		UUID: record.UUID, Record: record.OSD, Node: record.Node, Host: record.Host, Accepted: snapshot.Now.UTC().Truncate(time.Second),
		Before: plan.Before{
			In: s.In, Reweight: s.Weight, CrushWeight: node.CrushWeight, Class: node.DeviceClass, Location: model.Tree.Location(s.ID),
			Replicas: s.Replicas, Bytes: usageOf(model.Usage, s.ID).KB * 1024,
		},
	}
}

// diskSize returns the reported size in bytes of the disk to pull, or 0 if unknown.
func diskSize(snapshot *view.View, saved plan.SavedState) uint64 {
	toPull := saved.PartToPull()

	// A disk without a serial number is identified by its slot or its kernel name. But a reboot can give the name of a dead disk
	// to another disk, and with that disk's size, the old disk would pass for a new one. So the name counts only if the same
	// scan has found the OSD. That proves the name of the data disk, but not that of the metadata device.
	foundOSD := slices.ContainsFunc(snapshot.OSDs.DisksOn(saved.Node), func(r reports.Record) bool { return r.UUID == saved.UUID })
	nameIsCurrent := foundOSD && !saved.ReplacesMetadataDevice()

	// The slot may hold the new disk by now. So unless the scan has found the OSD, the slot is used only if the record lacks the
	// disk's size, as it does for a volume.
	sizeUnknown := toPull.Size == 0 || toPull.LV != "" || saved.Set != nil

	samePlace := func(disk wire.Device) bool {
		if toPull.Slot != "" {
			return disk.Slot == toPull.Slot && (nameIsCurrent || sizeUnknown)
		}
		return nameIsCurrent && disk.Path == "/dev/"+toPull.Disk
	}

	for _, disk := range snapshot.DevicesOn(saved.Node) {
		if !disk.Type.IsWholeDisk() {
			continue
		}
		sameSerial := toPull.Serial != "" && disk.Serial == toPull.Serial && disk.WWN == toPull.WWN
		anonymous := toPull.Serial == "" && disk.Serial == ""
		if sameSerial || (anonymous && samePlace(disk)) {
			return disk.Size
		}
	}
	return 0
}

// osdsOnNode returns the OSDs on a node, from its report and its Deployments. The report alone would miss an OSD whose
// disk has failed.
func osdsOnNode(snapshot *view.View, node string) []wire.OSD {
	var osds []wire.OSD
	add := func(record wire.OSD) {
		inCeph := snapshot.OSDs[record.ID].Ceph
		if !inCeph.Exists || inCeph.UUID != record.UUID {
			return // an old disk, whose OSD has another one now
		}
		if !slices.ContainsFunc(osds, func(o wire.OSD) bool { return o.UUID == record.UUID }) {
			osds = append(osds, record)
		}
	}

	for _, r := range snapshot.OSDs.DisksOn(node) {
		add(r.OSD)
	}
	for _, osd := range snapshot.OSDs {
		workload := osd.Workload
		onNode := snapshot.Nodes[node] != nil && workload.Record.Host == snapshot.Nodes[node].Labels[corev1.LabelHostname]
		if workload.Scanned() && onNode {
			add(workload.Record.OSD)
		}
	}

	slices.SortFunc(osds, func(a, b wire.OSD) int { return a.ID - b.ID })
	return osds
}

// requestOf collects the validation inputs about an OSD's disks and the OSDs that share them.
func requestOf(snapshot *view.View, id int, record reports.Record, deployment *appsv1.Deployment) check.Request {
	_, metadataRequested := deployment.Annotations[names.ReplaceMetadataDeviceAnnotation]
	req := check.Request{
		ID: id, Metadata: metadataRequested, SameDisk: spec.OnSameDisk(deployment.Annotations), Record: &record.OSD, Others: osdsOnNode(snapshot, record.Node),
		Requested: map[int]bool{}, JoinBlockers: map[int]string{},
	}

	set := check.Set(req)
	host := ""
	if node := snapshot.Nodes[record.Node]; node != nil {
		host = node.Labels[corev1.LabelHostname]
	}

	for otherID, other := range snapshot.Deployments {
		if otherID == id {
			continue
		}

		osd := snapshot.OSDs[otherID]
		alive := osd.Ceph.Exists && !osd.Ceph.Destroyed
		onSameHost := host != "" && osd.Workload.Host == host
		recorded := slices.ContainsFunc(req.Others, func(o wire.OSD) bool { return o.ID == otherID })
		if alive && onSameHost && !recorded {
			req.Unrecorded = append(req.Unrecorded, otherID)
		}

		if set == nil || !slices.Contains(set.IDs(), otherID) {
			continue
		}
		req.Requested[otherID] = set.Kind.Requested(other.Annotations, otherID)
		if why := whyCannotJoin(set, otherID, other); why != "" {
			req.JoinBlockers[otherID] = why
		}
	}

	slices.Sort(req.Unrecorded)
	return req
}

// whyCannotJoin returns why OSD id, which has the given Deployment, cannot join the set. It returns "" if the OSD can join or already has.
func whyCannotJoin(set *plan.Set, id int, deployment *appsv1.Deployment) string {
	if saved, accepted := plan.ReadableState(deployment, id); accepted && set.Same(saved.Set) {
		return ""
	}
	if why := view.JoinBlocker(deployment, id); why != "" {
		return why
	}

	_, otherKindRequested := deployment.Annotations[names.ReplaceMetadataDeviceAnnotation]
	if set.Kind == plan.OnMetadata {
		otherKindRequested = plan.OnDisk.Requested(deployment.Annotations, id)
	}
	if otherKindRequested {
		return "another kind of replacement is requested for it"
	}

	if pvc := deployment.Labels[names.PVCLabel]; pvc != "" {
		return "it is on the PersistentVolumeClaim " + pvc
	}
	return ""
}

// findDeploymentCopies returns other Deployments with the OSD's id. It reads live because the cache holds only
// the operator's objects.
func findDeploymentCopies(ctx context.Context, live client.Reader, deployment *appsv1.Deployment) ([]string, error) {
	list, err := kube.List(ctx, live, &appsv1.DeploymentList{}, client.InNamespace(deployment.Namespace),
		client.MatchingLabels{names.OSDIDLabel: deployment.Labels[names.OSDIDLabel]})
	if err != nil {
		return nil, err
	}

	var names []string
	for i := range list.Items {
		if list.Items[i].Name != deployment.Name {
			names = append(names, "Deployment "+list.Items[i].Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
