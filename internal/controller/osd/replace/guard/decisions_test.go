package guard_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// facts is a step that was planned for osd.0, and what Kubernetes and Ceph have by now.
type facts struct {
	guard.Guard
	world
}

// Each row of the table gives a planned step and the live state, and expects the guard to let the step run, to wait, or to fail.
func TestDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: tableNames(),
		Decide: func(f *facts) string {
			live, commander := f.open(t)
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now})
			return decisiontest.Wait(f.Confirm(ctx, childtest.Reader(live, commander, pods.Operator{}), f.cluster()))
		},
	})
}

// world is what Kubernetes and Ceph have at one time. The rows of the tables in testdata set its fields by name.
type world struct {
	decisiontest.Fault
	OSD map[int]*osd
	// Machine is the Node n1.
	Machine *corev1.Node
	// Prepare and Close are Jobs of osd.0. Scan and Watch are Jobs of its node.
	Prepare, Scan, Close, Watch *batchv1.Job
	// NoMons leaves out the list of mons. AnotherCluster gives the OSD map another FSID.
	NoMons, AnotherCluster bool
	// NoRoom makes Ceph report a full OSD and a degraded PG.
	NoRoom bool
	// PolicyOff unsets spec.removeOSDsIfOutAndSafeToRemove.
	PolicyOff bool
	// AutoSwap sets spec.storage.replaceSwappedDisks.
	AutoSwap bool
	// PGs is the state in the reply to pg stat.
	PGs string
	// List is the reply to pg ls, and Pools are those of the OSD map.
	List  []pg.PG
	Pools []cephosd.Pool
	// NewDisk is the disk that the node has matched for osd.0, and Serial that of the one disk that it reports.
	NewDisk, Serial string
	// NoDevices empties the report's list of disks. SiblingReturns starts osd.1 when the PGs are listed.
	NoDevices, SiblingReturns bool
	// PVC is the successor of the PVC "old".
	PVC *corev1.PersistentVolumeClaim
	// Alone is the first answer of safe-to-destroy, which a guard asks about its own OSD. Together answers all later calls.
	Alone, Together cephosd.SafeAnswer
	// SiblingHasPGs makes safe-to-destroy report PGs on osd.1, if it is asked about osd.0 and osd.1.
	SiblingHasPGs bool
	// Later replaces the OSDs of the map after its first reading.
	Later *[]cephosd.OSD
}

// osd is what exists of one OSD: its entry in the OSD map, its Deployment and its pod. Saved and Replaced are encoded into
// annotations of the Deployment.
type osd struct {
	Map             *cephosd.OSD
	Deployment      *appsv1.Deployment
	Saved, Replaced *plan.SavedState
	// Pod adds a pod that has not started, and Failing adds one that has been failing for long.
	Pod, Failing bool
}

// objects returns the pod and the Deployment of the OSD, as far as they exist.
func (o *osd) objects(id int) (objects []client.Object) {
	meta := metav1.ObjectMeta{Name: spec.Name(id), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: strconv.Itoa(id)}}
	if o.Pod {
		objects = append(objects, &corev1.Pod{ObjectMeta: meta})
	}
	if o.Failing {
		objects = append(objects, &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{NodeName: "n1"}, Status: corev1.PodStatus{Phase: corev1.PodRunning}})
	}
	if o.Deployment == nil {
		return objects
	}

	o.Deployment.Namespace = "ns"
	o.Deployment.Name = meta.Name
	o.Deployment.ResourceVersion = "1"
	o.Deployment.Labels = labels.Merge(meta.Labels, o.Deployment.Labels)
	for key, saved := range map[string]*plan.SavedState{names.ReplacementStateAnnotation: o.Saved, names.ReplacedAnnotation: o.Replaced} {
		if saved != nil {
			saved.Node = "n1"
			saved.Record.ID = id
			saved.Record.UUID = saved.UUID
			metav1.SetMetaDataAnnotation(&o.Deployment.ObjectMeta, key, saved.Encode())
		}
	}
	return append(objects, o.Deployment)
}

// firstThen returns a reply that changes after the first request.
func firstThen(first, later any) func() any {
	return func() (reply any) {
		reply, first = first, later
		return reply
	}
}

func (w *world) cluster() *cephv1.CephCluster {
	cl := &cephv1.CephCluster{Namespace: "ns", Spec: cephv1.ClusterSpec{RemoveOSDsIfOutAndSafeToRemove: !w.PolicyOff}}
	cl.Spec.Storage.ReplaceSwappedDisks = w.AutoSwap
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "ceph", Version: "20.2.4-0"}
	return cl
}

// report returns the status ConfigMap of node n1, or nil if Serial is not set.
func (w *world) report() *corev1.ConfigMap {
	if w.Serial == "" {
		return nil
	}
	devices := fmt.Sprintf(`[{"path":"/dev/sdb","serial":%q}]`, w.Serial)
	if w.NoDevices {
		devices = "[]"
	}
	return &corev1.ConfigMap{
		Name: spec.StatusMap("n1"),
		Data: map[string]string{
			"devices": devices,
			"swaps":   fmt.Sprintf(`{"matches":{"0":{"device":%q}}}`, w.NewDisk),
		},
	}
}

// open returns the world's API server and Ceph.
func (w *world) open(t *testing.T) (client.Reader, ceph.Commander) {
	stored := childtest.Bootstrapped(t, "ns")
	id, err := identity.Parse(stored[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}

	identitySecret, monList := stored[0], stored[1]
	report := w.report()
	objects := []client.Object{w.cluster(), identitySecret, w.Machine, w.Prepare, w.Scan, w.Close, w.Watch, w.PVC, report}
	if !w.NoMons {
		objects = append(objects, monList)
	}

	osdMap := cephosd.Map{FSID: id.FSID, Pools: w.Pools}
	usage := cephosd.Usage{}
	tree := cephosd.Tree{}
	if w.AnotherCluster {
		osdMap.FSID = "another"
	}

	for _, id := range slices.Sorted(maps.Keys(w.OSD)) {
		o := w.OSD[id]
		objects = append(objects, o.objects(id)...)
		if o.Map != nil {
			o.Map.ID = id
			osdMap.OSDs = append(osdMap.OSDs, *o.Map)
		}
	}

	if report != nil && w.Watch != nil { // the node has been scanned for the replacement of osd.0
		hash := reports.PendingHash(plan.PendingByNode(map[int]*appsv1.Deployment{0: w.OSD[0].Deployment})["n1"])
		report.Labels = map[string]string{"app": spec.App, "status": "provisioning", names.PendingReplacementsLabel: hash}
		w.Watch.Labels = map[string]string{names.PendingReplacementsLabel: hash}
	}

	if w.NoRoom {
		usage.Nodes = []cephosd.NodeUsage{{KB: 1, KBUsedData: 1}}
		w.List = []pg.PG{{ID: "1.0", State: "active+undersized+degraded", Objects: pg.Objects{Bytes: 1024}}}
	}

	laterMap := cephosd.Map{FSID: osdMap.FSID, Pools: w.Pools, OSDs: *cmp.Or(w.Later, &osdMap.OSDs)}
	listPGs := func() any {
		if w.SiblingReturns {
			osdMap.OSDs[1].Up = true
		}
		return map[string]any{"pg_ready": true, "pg_stats": w.List}
	}

	commander := w.Ceph(map[string]any{
		"osd dump":            firstThen(osdMap, laterMap),
		"osd safe-to-destroy": firstThen(w.Alone, w.Together),
		"pg stat":             decisiontest.PGStat(w.PGs),
		"osd df":              usage,
		"osd tree":            tree,
		"osd crush rule dump": []any{},
		"config dump":         []any{},
		"pg ls-by-osd":        map[string]any{},
		"pg ls":               listPGs,
		"osd ok-to-stop":      errors.New("no answer"),
	})

	return w.Reader(objects...), ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if w.SiblingHasPGs && fmt.Sprint(cmd.Args["ids"]) == "[0 1]" {
			return ceph.Reply{Out: []byte(`{"active":[1]}`)}, nil
		}
		return commander.(ceph.Func)(ctx, to, cmd)
	})
}

// tableNames returns the values that the tables in testdata refer to by name.
func tableNames() map[string]any {
	return map[string]any{
		"Remove": spec.Remove, "Migrate": spec.Migrate, "migrate0": spec.Migrate.Confirmation(0), "automatic": spec.AutoRemove,
		"swap":        spec.AutoReplace,
		"acceptLoss0": spec.AcceptLoss.Added(spec.MetadataConfirmation(0)), "acceptLoss1": spec.AcceptLoss.Added(spec.MetadataConfirmation(1)),
		"oneCopyFewer": spec.OneCopyFewer.Added(spec.Confirmation(0)), "acceptLoss": spec.AcceptLoss.Added(spec.Confirmation(0)),
		"watchJob": spec.WatchName("n1"), "checkJob": spec.JobName("new"),
		"successor": func() *corev1.PersistentVolumeClaim {
			record := wire.Encode(deviceset.Record{Volumes: &wire.Volumes{Data: "new"}, Replaces: "old"})
			return &corev1.PersistentVolumeClaim{
				Name:        "new",
				Labels:      map[string]string{names.DeviceSetPVCIDLabel: "x"},
				Annotations: map[string]string{names.PVCRecordAnnotation: record}}
		},
		"prepareJob": spec.MakeName(0), "scanJob": spec.JobName("n1"), "closeJob": spec.CloseName(0), "abandon0": spec.AbandonConfirmation(0),
	}
}
