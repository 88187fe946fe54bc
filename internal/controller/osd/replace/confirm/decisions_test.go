package confirm_test

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/access/accesstest"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/act"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/confirm"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/decisiontest"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// facts is a step that was planned for osd.0, and what Kubernetes and Ceph have by now.
type facts struct {
	confirm.Precondition
	decisiontest.Fault
	OSD                  map[int]*osd
	Machine              *corev1.Node
	Prepare, Scan, Close *batchv1.Job
	NoMons, NoRoom       bool
	PGs                  string
	// Alone and Together are the first answer of safe-to-destroy, and the later ones.
	Alone, Together cephosd.SafeAnswer
	// Later replaces the OSDs of the map after its first reading.
	Later *[]cephosd.OSD
}

// osd has what exists of an OSD. Saved and Replaced are annotations of its Deployment.
type osd struct {
	Map             *cephosd.OSD
	Deployment      *appsv1.Deployment
	Saved, Replaced *plan.SavedState
	Pod             bool
}

func (o *osd) objects(id int) (objects []client.Object) {
	meta := metav1.ObjectMeta{Name: spec.Name(id), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: strconv.Itoa(id)}}
	if o.Pod {
		objects = append(objects, &corev1.Pod{ObjectMeta: meta})
	}
	if o.Deployment == nil {
		return objects
	}
	o.Deployment.Name, o.Deployment.Labels = meta.Name, meta.Labels
	for key, saved := range map[string]*plan.SavedState{names.ReplacementStateAnnotation: o.Saved, names.ReplacedAnnotation: o.Replaced} {
		if saved != nil {
			saved.Node, saved.Record.ID, saved.Record.UUID = "n1", id, saved.UUID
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

func TestDecisions(t *testing.T) {
	stored := accesstest.Bootstrapped(t, "ns")
	id, err := identity.Parse(stored[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"Remove": spec.Remove, "SetJoined": confirm.SetJoined, "automatic": spec.AutoRemove, "prepareJob": spec.MakeName(0), "scanJob": spec.JobName("n1"), "closeJob": spec.CloseName(0),
			"acceptLoss0": spec.LossConfirmation(0), "acceptLoss1": spec.LossConfirmation(1),
		},
		Decide: func(f *facts) string {
			cl := &cephv1.CephCluster{Spec: cephv1.ClusterSpec{RemoveOSDsIfOutAndSafeToRemove: true}}
			objects := []client.Object{cl, stored[0], f.Machine, f.Prepare, f.Scan, f.Close}
			if !f.NoMons {
				objects = append(objects, stored[1])
			}
			m, usage := cephosd.Map{FSID: id.FSID}, cephosd.Usage{}
			for _, id := range slices.Sorted(maps.Keys(f.OSD)) {
				o := f.OSD[id]
				if objects = append(objects, o.objects(id)...); o.Map != nil {
					o.Map.ID = id
					m.OSDs = append(m.OSDs, *o.Map)
				}
			}
			if f.NoRoom {
				usage.Nodes = []cephosd.NodeUsage{{KB: 1, KBUsedData: 1}}
			}
			later := cephosd.Map{FSID: m.FSID, OSDs: *cmp.Or(f.Later, &m.OSDs)}
			ceph := f.Ceph(map[string]any{
				"osd dump": firstThen(m, later), "osd safe-to-destroy": firstThen(f.Alone, f.Together), "pg stat": decisiontest.PGStat(f.PGs),
				"osd df": usage, "osd tree": cephosd.Tree{}, "osd crush rule dump": []any{},
			})
			f.Needs |= act.Needs(f.For)
			checker := confirm.Checker{Access: accesstest.Reader(f.Reader(objects...), ceph, pods.Operator{})}
			return decisiontest.Wait(checker.Confirm(kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now}), cl, f.Precondition))
		},
	})
	if w, err := (confirm.Checker{}).Confirm(t.Context(), nil, anotherCheck{}); err == nil {
		t.Errorf("an unknown check: %v", w)
	}
}

type anotherCheck struct{}

func (anotherCheck) String() string { return "something else" }
