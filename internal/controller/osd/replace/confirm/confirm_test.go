package confirm_test

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/cephtest"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/access/accesstest"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/act"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/confirm"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/kittest"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

var begun = time.Unix(1790000000, 0).UTC()

func endedJob(uid string, at time.Time, ok bool) *batchv1.Job {
	kind := batchv1.JobFailed
	if ok {
		kind = batchv1.JobComplete
	}
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Name: spec.MakeName(5), UID: types.UID(uid), Labels: map[string]string{names.OSDUUIDLabel: "u5"}},
		Status:     batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)}}},
	}
}

// An id is not reclaimed while its prepare Job runs, or after a Job that the cache has missed.
func TestReclaimWaitsForJob(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name     string
		running  bool
		live     string
		observed types.UID
		waits    bool
	}{
		{"there is none", false, "", "", false},
		{"it runs", true, "m", "m", true},
		{"it has ended, as was seen", false, "m", "m", false},
		{"it has ended, and was not seen", false, "m", "", true},
		{"another has ended", false, "m", "l", true},
	} {
		var objects []client.Object
		if c.live != "" {
			job := endedJob(c.live, begun, true)
			job.Namespace, job.Name, job.UID = "ns", spec.MakeName(5), ""
			if c.running {
				job.Status = batchv1.JobStatus{}
			}
			objects = append(objects, job)
		}
		store, err := kittest.NewStore(scheme, objects...)
		if err != nil {
			t.Fatal(err)
		}
		observed := c.observed
		if observed == "m" { // the store gives the uids
			var job batchv1.Job
			if err := store.Client().Get(t.Context(), client.ObjectKey{Namespace: "ns", Name: spec.MakeName(5)}, &job); err != nil {
				t.Fatal(err)
			}
			observed = job.UID
		}
		ctl := confirm.Checker{Access: access.Reader{Live: store.Client()}}
		w, err := confirm.CheckNoJob(ctl, t.Context(), confirm.Precondition{Needs: act.Needs(plan.Reclaim), ID: 5, Namespace: "ns", Job: observed})
		if err != nil || (w != nil) != c.waits {
			t.Errorf("%s: %+v, %v", c.name, w, err)
		}
	}
}

// Accepted data loss skips the capacity check only if the node is ready and no OSD on the device
// runs.
func TestAnAcceptedLossNeedsADeadDeviceToSkipTheQueue(t *testing.T) {
	for _, c := range []struct {
		name                    string
		accepted, stopped, pods bool
		node                    corev1.ConditionStatus
		waits                   bool
	}{
		{"dead, and accepted", true, true, false, corev1.ConditionTrue, false},
		{"it runs", true, false, true, corev1.ConditionTrue, true},
		{"Ceph calls it down, and its pod is ready", true, true, true, corev1.ConditionTrue, true},
		{"its node is not ready", true, true, false, corev1.ConditionUnknown, true},
		{"dead, and not accepted", false, true, false, corev1.ConditionTrue, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := cephtest.Healthy(t, 3, 1)
			if _, err := mem.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8, "pool_type", "replicated", "size", 3)); err != nil {
				t.Fatal(err)
			}
			mem.Settle()
			m, err := cephosd.New(mem).Dump(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			o, _ := m.Find(0)
			saved := plan.SavedState{UUID: o.UUID, Node: "n0", Host: "n0", Record: wire.OSD{ID: 0, UUID: o.UUID},
				Set: &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 0, UUID: o.UUID}}}}
			value := spec.MetadataConfirmation(0)
			if c.accepted {
				value = spec.LossConfirmation(0)
			}
			d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(0), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "0"},
				Annotations: map[string]string{names.ReplaceMetadataDeviceAnnotation: value, names.ReplacementStateAnnotation: saved.Encode()}}}
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n0"}, Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: c.node}}}}
			if c.pods {
				d.Status.ReadyReplicas = 1
			}
			scheme := runtime.NewScheme()
			if err := clientgoscheme.AddToScheme(scheme); err != nil {
				t.Fatal(err)
			}
			store, err := kittest.NewStore(scheme, d, node)
			if err != nil {
				t.Fatal(err)
			}
			if c.stopped {
				mem.StopOSD(0)
				mem.Tick(3)
			}
			ctl := confirm.Checker{Access: access.Reader{Live: store.Client()}}
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch()})
			if m, err = cephosd.New(mem).Dump(ctx); err != nil {
				t.Fatal(err)
			}
			w, err := confirm.CheckTurn(ctl, ctx, mem, m, confirm.Precondition{Needs: act.Needs(plan.Out), ID: 0, UUID: o.UUID, Namespace: "ns", Name: spec.Name(0), Set: saved.Set, Node: "n0"})
			if err != nil || (w != nil) != c.waits || w != nil && w.Reason != "Queued" {
				t.Errorf("%+v %v, waits %v", w, err, c.waits)
			}
		})
	}
}

// Volumes are wiped only if live reads show the abandon request, no OSD pod, and no OSD of any id
// with their uuid.
func TestVolumesOfExistingOSDAreNotWiped(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	bootstrapped := accesstest.Bootstrapped(t, "ns")
	id, err := identity.Parse(bootstrapped[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}
	mem := cephtest.Healthy(t, 3, 1, cephtest.FSID(id.FSID))
	m, err := cephosd.New(mem).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	held, _ := m.Find(1)
	for _, c := range []struct {
		name     string
		uuid     string
		word     string
		replicas int32
		pod      bool
		waits    bool
	}{
		{"gone", "u5", spec.AbandonConfirmation(5), 0, false, false},
		{"the word is taken back", "u5", "", 0, false, true},
		{"the Deployment wants it to run", "u5", spec.AbandonConfirmation(5), 1, false, true},
		{"a pod is there", "u5", spec.AbandonConfirmation(5), 0, true, true},
		{"Ceph has it under another id", held.UUID, spec.AbandonConfirmation(5), 0, false, true},
	} {
		saved := plan.SavedState{UUID: c.uuid, Node: "n0", Host: "n0", Record: wire.OSD{ID: 5, UUID: c.uuid}}
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(5), Annotations: map[string]string{names.ReplaceAbandonAnnotation: c.word, names.ReplacementStateAnnotation: saved.Encode()}},
			Spec: appsv1.DeploymentSpec{Replicas: &c.replicas}}
		objects := append(accesstest.Bootstrapped(t, "ns"), d)
		if c.pod {
			objects = append(objects, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", Labels: map[string]string{names.OSDIDLabel: "5"}}})
		}
		store, err := kittest.NewStore(scheme, objects...)
		if err != nil {
			t.Fatal(err)
		}
		if err := store.Client().Get(t.Context(), client.ObjectKeyFromObject(d), d); err != nil {
			t.Fatal(err)
		}
		ctl := confirm.Checker{Access: access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return mem }}}
		cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}}
		w, err := ctl.Confirm(t.Context(), cl, confirm.Precondition{Needs: act.Needs(plan.StartZapJob), ID: 5, UUID: c.uuid, Namespace: "ns", Name: d.Name, UID: d.UID})
		if err != nil || (w != nil) != c.waits {
			t.Errorf("%s: %+v, %v", c.name, w, err)
		}
	}
}

// An id may be purged and reused after it was observed, so each Ceph command first rechecks the
// uuid.
func TestNoCommandIsSentToAReusedID(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	bootstrapped := accesstest.Bootstrapped(t, "ns")
	id, err := identity.Parse(bootstrapped[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}
	mem := cephtest.Healthy(t, 4, 1, cephtest.FSID(id.FSID))
	m, err := cephosd.New(mem).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o, _ := m.Find(0)
	for _, k := range []plan.Kind{plan.Out, plan.Down, plan.In, plan.Reweight, plan.SetCrushWeight} {
		for _, uuid := range []string{o.UUID, "11111111-0000-4000-8000-000000000000"} {
			replicas := int32(1)
			if k == plan.Down {
				replicas = 0
			}
			saved := plan.SavedState{UUID: uuid, Node: "n0", Host: "n0", Record: wire.OSD{ID: 0, UUID: uuid}}
			key, asked := names.ReplacementStateAnnotation, ""
			switch k {
			case plan.Out, plan.Down:
				asked = spec.Confirmation(0)
			case plan.SetCrushWeight:
				saved.UUID, saved.Record.UUID, saved.Replaced, key = "u-old", "u-old", uuid, names.ReplacedAnnotation
			}
			d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.Name(0), Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "0"},
				Annotations: map[string]string{key: saved.Encode(), names.ReplaceInProgressAnnotation: "true", names.ReplaceAnnotation: asked}}, Spec: appsv1.DeploymentSpec{Replicas: &replicas}}
			store, err := kittest.NewStore(scheme, append(accesstest.Bootstrapped(t, "ns"), d)...)
			if err != nil {
				t.Fatal(err)
			}
			if err := store.Client().Get(t.Context(), client.ObjectKeyFromObject(d), d); err != nil {
				t.Fatal(err)
			}
			ctl := confirm.Checker{Access: access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return mem }}}
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch()})
			w, err := ctl.Confirm(ctx, &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}}, confirm.Precondition{Needs: act.Needs(k), ID: 0, UUID: uuid, Namespace: "ns", Name: d.Name, UID: d.UID})
			if err != nil || (w == nil) != (uuid == o.UUID) {
				t.Errorf("%s of %s: %+v, %v", k, uuid, w, err)
			}
		}
	}
}

// In another cluster's OSD map no member of the set is running, which must not count as proof.
func TestSetChecksRejectAnotherCluster(t *testing.T) {
	const other = "22222222-0000-4000-8000-000000000000"
	store, err := kittest.NewStore(clientgoscheme.Scheme, accesstest.Bootstrapped(t, "ns")...)
	if err != nil {
		t.Fatal(err)
	}
	mem := cephtest.Healthy(t, 3, 1, cephtest.FSID(other))
	ctl := confirm.Checker{Access: access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return mem }}}
	ctx := kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch()})
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}}
	set := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 0, UUID: "u0"}, {ID: 1, UUID: "u1"}}}
	for _, k := range []plan.Kind{plan.Out, plan.Stop, plan.Destroy, plan.MarkReadyForSwap, plan.ForceDestroy, plan.StopFailedOSD} {
		w, err := confirm.CheckSet(ctl, ctx, cl, confirm.Precondition{Needs: act.Needs(k), UUID: "u0", Namespace: "ns", Set: set}, nil)
		if err == nil || !strings.Contains(err.Error(), other) {
			t.Errorf("%s: %+v, %v; want an error that names the other cluster", k, w, err)
		}
	}
}
