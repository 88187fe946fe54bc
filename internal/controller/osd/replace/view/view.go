// Package view reads the cluster-wide inputs of replacements: Kubernetes objects from the cache
// and the OSD map from Ceph. It also computes facts that span several OSDs: sibling state, queue
// order and capacity.
//
// It is read-only and never treats an unreachable Ceph as an empty result. The state of a single
// replacement is built in package observe.
package view

import (
	"cmp"
	"context"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// CephTimeout limits all Ceph queries of one reconcile together. The disruption budget alone sends up to eight queries to
// the mgr, which may be slow.
const CephTimeout = time.Minute

// operationAnnotations request an operation or record its outcome.
var operationAnnotations = []string{
	names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.RemoveAnnotation, names.MigrateAnnotation,
	names.ReplaceRefusedAnnotation, names.ReplacedAnnotation,
}

// Involved reports whether obj is an OSD Deployment with any annotation of an operation.
func Involved(obj client.Object) bool {
	if obj.GetLabels()["app"] != spec.App {
		return false
	}
	return spec.HasAny(obj.GetAnnotations(), operationAnnotations...) || spec.Replacing(obj.GetAnnotations())
}

// View is a snapshot of a cluster.
type View struct {
	// Now is the time of the reconcile.
	Now       time.Time
	Namespace string
	Settings  settings.Settings
	// Cluster holds the cluster's identity and its live connection to Ceph.
	Cluster access.Cluster
	// PodInputs are the cluster-wide inputs for the pods of new OSDs.
	PodInputs podspec.Cluster
	// JobSettings are the user's pod settings for the Jobs.
	JobSettings podspec.User
	// Recheck is true while kit plans again, just before a step.
	Recheck bool
	// Budget decides whether a running OSD may stop.
	Budget budget.Budget
	// Objects provides the fields Deployments, Nodes, Reports and Sets, among others.
	inventory.Objects
	// OSDs holds what the Objects and the OSDMap say about each OSD, by id.
	OSDs inventory.Rows
	// Pods and Jobs are those of the namespace. Jobs is keyed by name. Pods includes those that have ended, because they
	// hold the results of Jobs; use PodsOf for the pods of an OSD.
	Pods []corev1.Pod
	Jobs map[string]*batchv1.Job
	// OwnClasses is read only if the spec has device sets.
	OwnClasses volumes.OwnClasses
	// DiskWriters names the Job or pod that is using a host's disks, by hostname label.
	DiskWriters map[string]string
	// Unreachable explains why the OSD map could not be read; "" if OSDMap is valid.
	Unreachable string
	OSDMap      cephosd.Map
	// resolver is made on first use. selected holds the hostname labels of its storage nodes, by node name.
	resolver *selection.Resolver
	selected map[string]string
	// keptDown holds the OSDs that the flag noup keeps down. It is read on first use.
	keptDown map[int]*cephv1.Problem
	// unlockable holds the encrypted PVCs whose key is available. It is read from cache, together with keptDown.
	unlockable sets.Set[string]
	cache      client.Reader
}

// Read builds a View. It returns Kubernetes and settings errors; a Ceph failure is stored in
// View.Unreachable.
func Read(ctx context.Context, reader access.Reader, cl *cephv1.CephCluster) (*View, error) {
	snapshot, err := read(ctx, reader, cl, nil)
	if err != nil {
		return nil, err
	}
	snapshot.join(reader.Inventory)
	return snapshot, nil
}

// ReadFor is Read for the replacement of OSD id, which has the given Deployment. During a recheck, the objects of that OSD
// and its node are read live. The other objects come from the cache, because their number grows with the cluster.
func ReadFor(ctx context.Context, reader access.Reader, cl *cephv1.CephCluster, id int, deployment *appsv1.Deployment) (*View, error) {
	var liveFor *plan.SavedState
	var err error
	if kube.BypassesCache(ctx) {
		liveFor, err = plan.ParseSavedState(cmp.Or(deployment.Annotations[names.ReplacementStateAnnotation], deployment.Annotations[names.ReplacedAnnotation]), id)
		if err != nil {
			return nil, err
		}
	}

	snapshot, err := read(ctx, reader, cl, liveFor)
	if err != nil {
		return nil, err
	}
	if liveFor != nil {
		if err := snapshot.refreshQueue(ctx, reader.Live, deployment, liveFor); err != nil {
			return nil, err
		}
	}

	// The Deployment that was read first is kept. A patch then fails on its resourceVersion if it has changed during the
	// later reads.
	snapshot.Deployments[id] = deployment
	snapshot.join(reader.Inventory)
	return snapshot, nil
}

// read builds a View except for View.OSDs. Objects come from the cache. If liveFor is not nil, the
// objects of that replacement and its node are then read again from the API server.
func read(ctx context.Context, reader access.Reader, cl *cephv1.CephCluster, liveFor *plan.SavedState) (*View, error) {
	snapshot := &View{
		Now: kit.Now(ctx), Namespace: cl.Namespace, Recheck: kube.BypassesCache(ctx), JobSettings: spec.PrepareUser(&cl.Spec),
		cache: reader.Cache,
	}

	var err error
	snapshot.Cluster, err = reader.Open(ctx, cl)
	if err != nil {
		return nil, err
	}
	snapshot.Settings = snapshot.Cluster.Settings
	snapshot.Budget = reader.Budget(ctx, snapshot.Cluster)

	cachedCtx := AllowCache(ctx)
	snapshot.PodInputs, err = rollout.ForNewOSDs(cachedCtx, reader.Cache, snapshot.Cluster.Pods)
	if err != nil {
		return nil, err
	}
	if err := snapshot.readObjects(cachedCtx, reader.Cache); err != nil {
		return nil, err
	}
	if len(cl.Spec.Storage.StorageClassDeviceSets) > 0 {
		resolver := consumers.Resolver{Live: reader.Live, Namespace: cl.Namespace, OperatorNamespace: reader.Operator.Namespace}
		snapshot.OwnClasses, err = resolver.OwnClasses(cachedCtx, reader.Cache, cl.Generation)
		if err != nil {
			return nil, err
		}
	}

	if liveFor != nil {
		if err := snapshot.refreshReplacement(ctx, reader.Live, liveFor); err != nil {
			return nil, err
		}
	}

	// Ceph is read last, so that the OSD map shows the effects of every Job that was seen to have finished.
	snapshot.readOSDMap(ctx)
	return snapshot, nil
}

// AllowCache returns a context whose reads come from the cache even during a recheck.
func AllowCache(ctx context.Context) context.Context { return kube.BypassCache(ctx, false) }

// readObjects reads the pods, the Jobs and the inventory of the namespace.
func (v *View) readObjects(ctx context.Context, reader client.Reader) error {
	podList, err := kube.List(ctx, reader, &corev1.PodList{}, client.InNamespace(v.Namespace), kube.WithEndedPods{})
	if err != nil {
		return err
	}
	v.Pods = podList.Items

	jobList, err := kube.List(ctx, reader, &batchv1.JobList{}, client.InNamespace(v.Namespace))
	if err != nil {
		return err
	}
	v.DiskWriters = kube.DiskWriters(jobList.Items, v.Pods)
	v.Jobs = kube.ByName(jobList.Items)

	v.Objects, err = inventory.Read(ctx, reader, v.Namespace)
	return err
}

// DevicesOn returns the devices in a node's report. There are none if the report is missing or unreadable, so an empty result
// does not show that a disk is gone.
func (v *View) DevicesOn(node string) []wire.Device {
	report := v.Reports[spec.StatusMap(node)]
	if report == nil {
		return nil
	}

	devices, _ := reports.Devices(report)
	return devices
}

// PodsOf returns the pods of any owner that have an OSD's id and have not ended.
func (v *View) PodsOf(id int) []corev1.Pod {
	var pods []corev1.Pod
	label := strconv.Itoa(id)
	for i := range v.Pods {
		if pod := &v.Pods[i]; pod.Labels[names.OSDIDLabel] == label && !kube.PodEnded(pod) {
			pods = append(pods, *pod)
		}
	}
	return pods
}

// join sets v.OSDs. It skips the records of an unreadable node report; the osd controller reports that error.
func (v *View) join(parser *inventory.Parser) {
	v.OSDs, _ = parser.Join(v.Objects, v.PodInputs.FSID)
	v.OSDs.AddCeph(v.OSDMap)
}

// readOSDMap reads the OSD map, or sets v.Unreachable. The map of another cluster is refused, because every OSD would
// seem to have been purged.
func (v *View) readOSDMap(ctx context.Context) {
	osdMap, err := cephosd.Recent(ctx, v.Cluster.Recent())
	switch {
	case err != nil:
		v.Unreachable = err.Error()
	case osdMap.FSID != v.Cluster.Identity.FSID:
		v.Unreachable = "the OSD map belongs to cluster " + osdMap.FSID
	default:
		v.OSDMap = osdMap
	}
}

// Record looks up an OSD's disk record by uuid, in the node reports or on its Deployment. If destroyed is true, Ceph no longer
// has the OSD's uuid, and the record on the Deployment is accepted with any uuid.
func (v *View) Record(id int, deployment *appsv1.Deployment, uuid string, destroyed bool) (reports.Record, bool) {
	for _, record := range v.OSDs[id].Disks {
		if record.UUID == uuid && !v.fromOtherNode(record, deployment) {
			if record.OnPVC() {
				record = v.withNode(record)
			}
			return record, true
		}
	}

	// The disk may have failed or been pulled, so that no node reports it. A destroyed OSD has no uuid in Ceph to compare.
	record, ok := reports.OnDeployment(deployment)
	ofOtherOSD := !destroyed && record.UUID != uuid
	if !ok || record.ID != id || ofOtherOSD {
		return reports.Record{}, false
	}
	return v.withNode(record), true
}

// fromOtherNode reports whether a record was reported by another node than the one that the Deployment is pinned to. Only
// the osd controller follows a moved disk.
func (v *View) fromOtherNode(record reports.Record, deployment *appsv1.Deployment) bool {
	if record.OnPVC() {
		return false
	}
	reporterExists := v.Nodes[record.Node] != nil
	pinnedHost := spec.HostOf(deployment)
	return reporterExists && pinnedHost != "" && pinnedHost != record.Host
}

// AnyRecord is Record, but falls back to Rook's record, which names no disk. An OSD whose disk failed
// before adoption has no other record, and Rook's is enough to remove the OSD.
func (v *View) AnyRecord(id int, deployment *appsv1.Deployment, uuid string, destroyed bool) (reports.Record, bool) {
	if record, ok := v.Record(id, deployment, uuid, destroyed); ok {
		return record, true
	}

	record, ok := spec.RookRecord(deployment)
	host := spec.HostOf(deployment)
	if !ok || record.UUID != uuid || host == "" {
		return reports.Record{}, false
	}

	record.Data.Path = "(unknown)"
	return v.withNode(reports.Record{OSD: record, Node: host, Host: host}), true
}

// withNode sets the record's node name from its hostname label.
func (v *View) withNode(record reports.Record) reports.Record {
	for name, node := range v.Nodes {
		if record.Host != "" && node.Labels[corev1.LabelHostname] == record.Host {
			record.Node = name
		}
	}
	return record
}

// ToClusters maps a Deployment that is Involved to the CephClusters of its namespace.
func ToClusters(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	if !Involved(obj) {
		return nil
	}
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, obj.GetNamespace())
}
