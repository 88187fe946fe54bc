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
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// refusalTTL is how long a refused request is still accepted automatically once it becomes valid.
const refusalTTL = 24 * time.Hour

// readNewRequest validates a new request and builds its initial saved state.
func (s *facts) readNewRequest(ctx context.Context, live client.Reader, cl *cephv1.CephCluster, snapshot *view.View, deployment *appsv1.Deployment) error {
	uuid := s.UUID
	purged := s.Operation == spec.Remove && !s.Exists
	gone := s.Destroyed || purged
	record, known := snapshot.Record(s.ID, deployment, uuid, gone)
	if s.Operation == spec.Remove {
		record, known = snapshot.AnyRecord(s.ID, deployment, uuid, gone)
	}

	model, why := snapshot.Capacity(ctx)
	if why != "" {
		s.Unchecked = why
		s.InitialProblem = why
		return nil
	}

	s.Initial = newSavedState(snapshot, s.ID, record, model)
	s.Initial.DiskSize = diskSize(snapshot, s.Initial)
	if s.previous != nil {
		// The new disk never held data, so keep the state from before the first replacement.
		replicas := s.Initial.Before.Replicas
		s.Initial.Before = s.previous.Before
		s.Initial.SlotLost = s.previous.SlotLost
		s.Initial.Before.Replicas = replicas
	}

	// A removal does not need the node, and an OSD on PVCs can be recreated on another one.
	if !known {
		s.InitialProblem = fmt.Sprintf("no node has reported the disk of osd.%d", s.ID)
	} else if snapshot.Nodes[record.Node] == nil && s.Operation != spec.Remove && !record.OnPVC() {
		s.InitialProblem = fmt.Sprintf("the node %s of osd.%d does not exist", record.Host, s.ID)
	}

	req := s.readOperationInputs(cl, snapshot, model, record)
	if known {
		req.Record = &record.OSD
	}

	// Only a replacement pulls a device, and so concerns the other OSDs on it. The set decides which device that is, so
	// its size is looked up again.
	if known && s.Operation == spec.Replace {
		req = requestOf(snapshot, s.ID, record, deployment)
		s.Initial.Set = check.Set(req)
		s.Initial.DiskSize = diskSize(snapshot, s.Initial)
	}

	// A rebuild leaves the other OSDs of its disk alone. They are saved, in case the user asks for a swap later.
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
		*s.Initial.Forecast, req.Room, req.Hint = model.Shrink(s.ID, req.Leaving)
	case spec.Migrate:
		s.Initial.Encrypt = snapshot.NeedsEncryption(cl, record)
		req.MigrationBlocker = snapshot.MigrationBlocker(record)
	}
	return req
}

// validate completes the request and checks it.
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
	req.Value = value
	req.PVC = deployment.Labels[names.PVCLabel]
	req.Copies = copies
	req.Spec = &cl.Spec
	req.Exists = s.Exists
	req.Destroyed = s.Destroyed

	set := []int{s.ID}
	if s.Initial.Set != nil {
		set = s.Initial.Set.IDs()
	}
	s.readConsent(snapshot, set)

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

	// If the data has nowhere to go, a replacement may still go ahead in place. Only a definite Unsafe refuses it here;
	// the planner waits out an unknown answer.
	if s.Operation != spec.Remove {
		req.Room, req.Hint = model.Eventual().Fits(set)
	}
	if s.Operation == spec.Replace && req.Room != "" {
		s.readLiveness(ctx, cl, snapshot, set, s.Initial.Node, s.Initial.PartToPull())
		s.readKeys(ctx, snapshot, set)
		req.KeyInDoubt = s.KeyInDoubt
		req.DeviceWorks = snapshot.AnyRuns(set)
		req.Consent = s.Consent
		if other, held := snapshot.ConsentHolder(set); held {
			req.ConsentHolder = ceph.OSDName(other)
		}
		if s.Liveness == plan.MayWork && !req.DeviceWorks {
			req.Excuse = s.WhyNotDead
		}
		if answer, why := snapshot.DataElsewhere(ctx, set); answer == plan.Unsafe {
			req.Needed = why
		}
	}

	s.Refusal = check.Check(req)

	refusedUUID := deployment.Annotations[names.ReplaceRefusedUUIDAnnotation]
	if s.Refusal == nil && refusedUUID != "" && refusedUUID != s.UUID {
		// The OSD was purged manually after the refusal, and a new one inherited its Deployment.
		s.Refusal = &plan.Refusal{Reason: "RequestTooOld", Message: fmt.Sprintf("the request was made for an earlier osd.%d (uuid %s): remove its annotation",
			s.ID, refusedUUID)}
	}

	// An automatic request does not expire, because it is withdrawn when its cause is gone. Neither does the removal of a
	// node: the user expects its successor to start the drain, however late that comes. A consent to one copy fewer is
	// always recent, because a refused request loses it. And a dead disk may be replaced in place at any time, because the
	// swap then confirms the request. With a named disk or the OSD's own, the OSD would be destroyed while nobody is there.
	awaitsSwap := s.Liveness == plan.Dead && s.Consent == spec.NoConsent && !namesDisk(snapshot, set)
	expires := !s.Operation.Automatic(deployment) && !req.WholeNode && s.Consent != spec.OneCopyFewer && !awaitsSwap
	if s.Refusal == nil && expires {
		s.Refusal = refuseIfTooOld(deployment.Annotations, snapshot.Now)
	}

	if s.Consent == plan.PartialConsent {
		s.limitPartialConsent(cl, deployment.Annotations, snapshot.Now)
	}
	return nil
}

// limitPartialConsent gives the user time to annotate the other OSDs of a device, one after the other. A request that
// cannot be accepted then loses its consent like any other.
func (s *facts) limitPartialConsent(cl *cephv1.CephCluster, annotations map[string]string, now time.Time) {
	// Without a stored refusal, the request is either accepted now, which records the time, or loses its consent at once.
	if s.Refusal == nil || s.DoNotReconcile {
		s.Consent = spec.OneCopyFewer
		return
	}

	// The text never changes, so the refusal is stored once, when the consent is first seen.
	remedies := plan.Remedies{ID: s.ID, Set: s.Initial.Set, KeyInDoubt: s.KeyInDoubt}
	s.Refusal = &plan.Refusal{Reason: "SharedDisk", Message: "all OSDs on the device need the same consent; " + remedies.OneCopyFewer()}

	since, err := time.Parse(time.RFC3339, annotations[names.ReplaceRefusedSinceAnnotation])
	expired := err != nil || now.Sub(since).Abs() >= cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	if s.RefusedText == s.Refusal.Text() && expired {
		s.Consent = spec.OneCopyFewer
	}
}

// namesDisk reports whether the request of any of these OSDs names the disk to use.
func namesDisk(snapshot *view.View, ids []int) bool {
	return slices.ContainsFunc(ids, func(id int) bool {
		deployment := snapshot.Deployments[id]
		return deployment != nil && deployment.Annotations[names.ReplaceWithAnnotation] != ""
	})
}

// refuseIfTooOld refuses a request that became valid after more than refusalTTL. By then the user would
// not expect, for example, a new host to trigger a drain.
func refuseIfTooOld(annotations map[string]string, now time.Time) *plan.Refusal {
	since, err := time.Parse(time.RFC3339, annotations[names.ReplaceRefusedSinceAnnotation])
	if err != nil || now.Sub(since) <= refusalTTL {
		return nil
	}
	return &plan.Refusal{Reason: "RequestTooOld", Message: fmt.Sprintf("the request is now valid, but has been refused since %s and may be stale: "+
		"remove its annotation, and set it again when %s is gone too",
		since.UTC().Format(time.RFC3339), names.ReplaceRefusedAnnotation)}
}

// newSavedState builds the saved state from the OSD's current state.
func newSavedState(snapshot *view.View, id int, record reports.Record, model capacity.Model) plan.SavedState {
	osd, _ := snapshot.OSDMap.Find(id)
	node, _ := model.Tree.OSD(id)
	saved := plan.SavedState{
		// Truncate so that requests within one second are ordered by id.
		UUID: record.UUID, Record: record.OSD, Node: record.Node, Host: record.Host, Accepted: snapshot.Now.UTC().Truncate(time.Second),
		Before: plan.Before{
			In: bool(osd.In), Reweight: osd.Weight, CrushWeight: node.CrushWeight, Class: node.DeviceClass, Location: model.Tree.Location(id), Replicas: 1,
		},
	}

	if deployment := snapshot.Deployments[id]; deployment != nil && deployment.Spec.Replicas != nil {
		saved.Before.Replicas = *deployment.Spec.Replicas
	}
	for _, usage := range model.Usage.Nodes {
		if usage.ID == id {
			saved.Before.Bytes = usage.KB * 1024
		}
	}
	return saved
}

// diskSize returns the reported size in bytes of the disk to pull, or 0 if unknown.
func diskSize(snapshot *view.View, saved plan.SavedState) uint64 {
	report := snapshot.Reports[spec.StatusMap(saved.Node)]
	pull := saved.PartToPull()
	if report == nil {
		return 0
	}
	devices, err := reports.Devices(report)
	if err != nil {
		return 0
	}

	// A reboot can give the kernel name of a dead disk to another one. With that disk's size, the old disk would pass for
	// a new one. So a name counts only if the same scan has found the OSD, which says nothing about its metadata device.
	foundOSD := slices.ContainsFunc(snapshot.OSDs.DisksOn(saved.Node), func(r reports.Record) bool { return r.UUID == saved.UUID })
	pullsMetadata := saved.Set != nil && saved.Set.Kind == plan.OnMetadata
	scanned := foundOSD && !pullsMetadata

	// The slot may hold the new disk by now, so it does not override the size in the record of a whole raw disk.
	sizeUnknown := pull.Size == 0 || pull.LV != "" || saved.Set != nil

	samePlace := func(disk wire.Device) bool {
		if pull.Slot != "" {
			return disk.Slot == pull.Slot && (scanned || sizeUnknown)
		}
		return scanned && disk.Path == "/dev/"+pull.Disk
	}

	for _, disk := range devices {
		if disk.Type != device.Disk && disk.Type != device.Loop {
			continue
		}
		sameSerial := pull.Serial != "" && disk.Serial == pull.Serial && disk.WWN == pull.WWN
		anonymous := pull.Serial == "" && disk.Serial == ""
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
		known := snapshot.OSDs[record.ID].Ceph
		if !known.Exists || known.UUID != record.UUID {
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
	_, metadata := deployment.Annotations[names.ReplaceMetadataDeviceAnnotation]
	req := check.Request{
		ID: id, Metadata: metadata, SameDisk: spec.OnSameDisk(deployment.Annotations), Record: &record.OSD, Others: osdsOnNode(snapshot, record.Node),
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
	saved, err := plan.ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], id)
	joined := err == nil && saved != nil && set.Same(saved.Set)
	if joined {
		return ""
	}
	if why := view.JoinBlocker(deployment, saved, err); why != "" {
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
