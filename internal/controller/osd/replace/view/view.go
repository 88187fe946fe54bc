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
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// CephTimeout limits the Ceph queries of one reconcile. The disruption budget sends a mgr, which may be slow, up to eight.
const CephTimeout = time.Minute

// operationAnnotations request an operation or record its outcome.
var operationAnnotations = []string{
	names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation, names.RemoveAnnotation, names.MigrateAnnotation,
	names.ReplaceRefusedAnnotation, names.ReplacedAnnotation,
}

// Involved reports whether d is an OSD Deployment with any annotation of an operation.
func Involved(d client.Object) bool {
	if d.GetLabels()["app"] != spec.App {
		return false
	}
	for _, a := range operationAnnotations {
		if _, ok := d.GetAnnotations()[a]; ok {
			return true
		}
	}
	return spec.Replacing(d.GetAnnotations())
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
	inventory.Objects
	// OSDs is joined from the Objects and OSDMap.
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
	// keptDown and unlockable are read on first use, the latter from cache. They hold the OSDs that have the flag noup, and
	// the encrypted PVCs whose key is available.
	keptDown   sets.Set[int]
	unlockable sets.Set[string]
	cache      client.Reader
}

// Read builds a View. It returns Kubernetes and settings errors; a Ceph failure is stored in
// View.Unreachable.
func Read(ctx context.Context, r access.Reader, cl *cephv1.CephCluster) (*View, error) {
	v, err := read(ctx, r, cl, nil)
	if err != nil {
		return nil, err
	}
	v.join(r.Inventory)
	return v, nil
}

// ReadFor is Read for the replacement of OSD id, whose Deployment is d. During a recheck, the objects of
// that OSD and its node are read live. The other objects come from the cache, because their number
// grows with the cluster.
func ReadFor(ctx context.Context, r access.Reader, cl *cephv1.CephCluster, id int, d *appsv1.Deployment) (*View, error) {
	var liveFor *plan.SavedState
	var err error
	if kube.BypassesCache(ctx) {
		liveFor, err = plan.ParseSavedState(cmp.Or(d.Annotations[names.ReplacementStateAnnotation], d.Annotations[names.ReplacedAnnotation]), id)
		if err != nil {
			return nil, err
		}
	}

	v, err := read(ctx, r, cl, liveFor)
	if err != nil {
		return nil, err
	}
	if liveFor != nil {
		if err := v.readQueue(ctx, r.Live, d, liveFor); err != nil {
			return nil, err
		}
	}

	// The Deployment that was read first is kept. A patch then fails on its resourceVersion if it has changed during the
	// later reads.
	v.Deployments[id] = d
	v.join(r.Inventory)
	return v, nil
}

// read builds a View except for View.OSDs. Objects come from the cache. If liveFor is not nil, the
// objects of that replacement and its node are then read again from the API server.
func read(ctx context.Context, r access.Reader, cl *cephv1.CephCluster, liveFor *plan.SavedState) (*View, error) {
	v := &View{
		Now: kit.Now(ctx), Namespace: cl.Namespace, Recheck: kube.BypassesCache(ctx), JobSettings: spec.PrepareUser(&cl.Spec),
		Jobs: map[string]*batchv1.Job{}, cache: r.Cache,
	}

	var err error
	if v.Cluster, err = r.Open(ctx, cl); err != nil {
		return nil, err
	}
	v.Settings = v.Cluster.Settings
	v.Budget = r.Budget(ctx, cl, v.Cluster.Ceph)

	cachedCtx := AllowCache(ctx)
	if v.PodInputs, err = rollout.ForNewOSDs(cachedCtx, r.Cache, v.Cluster.Pods); err != nil {
		return nil, err
	}
	if err := v.readObjects(cachedCtx, r.Cache); err != nil {
		return nil, err
	}
	if len(cl.Spec.Storage.StorageClassDeviceSets) > 0 {
		resolver := consumers.Resolver{Live: r.Live, Namespace: cl.Namespace, OperatorNamespace: r.Operator.Namespace}
		if v.OwnClasses, err = resolver.OwnClasses(cachedCtx, r.Cache); err != nil {
			return nil, err
		}
	}

	if liveFor != nil {
		if err := v.readNode(ctx, r.Live, liveFor); err != nil {
			return nil, err
		}
	}

	// Ceph is read last, so that the OSD map shows the effects of every Job that was seen to have finished.
	v.readOSDMap(ctx)
	return v, nil
}

// AllowCache returns a context whose reads come from the cache even during a recheck.
func AllowCache(ctx context.Context) context.Context { return kube.BypassCache(ctx, false) }

func (v *View) readObjects(ctx context.Context, c client.Reader) error {
	podList, err := kube.List(ctx, c, &corev1.PodList{}, client.InNamespace(v.Namespace), kube.WithEndedPods{})
	if err != nil {
		return err
	}
	v.Pods = podList.Items

	jobList, err := kube.List(ctx, c, &batchv1.JobList{}, client.InNamespace(v.Namespace))
	if err != nil {
		return err
	}
	v.DiskWriters = kube.DiskWriters(jobList.Items, v.Pods)
	for i := range jobList.Items {
		v.Jobs[jobList.Items[i].Name] = &jobList.Items[i]
	}

	v.Objects, err = inventory.Read(ctx, c, v.Namespace)
	return err
}

// PodsOf returns the pods of any owner that have an OSD's id and have not ended.
func (v *View) PodsOf(id int) []corev1.Pod {
	var pods []corev1.Pod
	label := strconv.Itoa(id)
	for i := range v.Pods {
		if p := &v.Pods[i]; p.Labels[names.OSDIDLabel] == label && !kube.PodEnded(p) {
			pods = append(pods, *p)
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
	m, err := cephosd.Recent(ctx, v.Cluster.Recent())
	switch {
	case err != nil:
		v.Unreachable = err.Error()
	case m.FSID != v.Cluster.Identity.FSID:
		v.Unreachable = "the OSD map belongs to cluster " + m.FSID
	default:
		v.OSDMap = m
	}
}

// Record looks up an OSD's disk record by uuid, in the node reports or on its Deployment.
func (v *View) Record(id int, d *appsv1.Deployment, uuid string, destroyed bool) (reports.Record, bool) {
	for _, record := range v.OSDs[id].Disks {
		if record.UUID == uuid && !v.fromOtherNode(record, d) {
			if record.OnPVC() {
				record = v.withNode(record)
			}
			return record, true
		}
	}

	// The disk may have failed or been pulled, so that no node reports it. A destroyed OSD has no uuid in Ceph to compare.
	record, ok := reports.OnDeployment(d)
	ofOtherOSD := !destroyed && record.UUID != uuid
	if !ok || record.ID != id || ofOtherOSD {
		return reports.Record{}, false
	}
	return v.withNode(record), true
}

// fromOtherNode reports whether r was reported by another node than the one that d is pinned to. Only
// the osd controller follows a moved disk.
func (v *View) fromOtherNode(r reports.Record, d *appsv1.Deployment) bool {
	if d == nil || r.OnPVC() {
		return false
	}
	reporterExists := v.Nodes[r.Node] != nil
	pinnedHost := spec.HostOf(d)
	return reporterExists && pinnedHost != "" && pinnedHost != r.Host
}

// AnyRecord is Record, but falls back to Rook's record, which names no disk. An OSD whose disk failed
// before adoption has no other record, and Rook's is enough to remove the OSD.
func (v *View) AnyRecord(id int, d *appsv1.Deployment, uuid string, destroyed bool) (reports.Record, bool) {
	if record, ok := v.Record(id, d, uuid, destroyed); ok {
		return record, true
	}

	record, ok := spec.RookRecord(d)
	host := spec.HostOf(d)
	if !ok || record.UUID != uuid || host == "" {
		return reports.Record{}, false
	}

	record.Data.Path = "(unknown)"
	return v.withNode(reports.Record{OSD: record, Node: host, Host: host}), true
}

// withNode sets the record's node name from its hostname label.
func (v *View) withNode(r reports.Record) reports.Record {
	for name, n := range v.Nodes {
		if r.Host != "" && n.Labels[corev1.LabelHostname] == r.Host {
			r.Node = name
		}
	}
	return r
}

// ToClusters maps a Deployment that is Involved to the CephClusters of its namespace.
func ToClusters(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	if !Involved(obj) {
		return nil
	}
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, obj.GetNamespace())
}
