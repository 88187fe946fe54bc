package guard_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Each fact that may change between planning and the purge stops it on its own.
func TestPurgeIsConfirmedLive(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	scheme := runtime.NewScheme()
	must(errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)))
	for change, want := range map[string]string{
		"nothing":           "<nil>",
		"cancelled":         "withdrawn",
		"policy off":        "withdrawn",
		"now a replacement": "has changed",
		"scaled up":         "replicas",
		"pod":               "still there",
		"id reused":         "no longer has the old uuid",
		"in":                "is in",
		"up":                "is up",
		"degraded":          "not safe",
	} {

		objects := childtest.Bootstrapped(t, "ns")
		id, err := identity.Parse(objects[0].(*corev1.Secret).Data)
		must(err)
		mem := cephtest.Healthy(t, 4, 1, cephtest.FSID(id.FSID))
		osds := cephosd.New(mem)
		must(ceph.Discard(mem.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8, "pool_type", "replicated", "size", 3))))
		must(cephosd.Out(0).Do(t.Context(), mem))
		mem.Settle()

		if change != "up" {
			mem.StopOSD(0)
			must(cephosd.Down(0).Do(t.Context(), mem))
		}
		m, err := osds.Dump(t.Context())
		must(err)

		saved := plan.SavedState{Operation: spec.Remove, UUID: m.OSDs[0].UUID, Node: "n0"}
		cached := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}, Spec: cephv1.ClusterSpec{RemoveOSDsIfOutAndSafeToRemove: true}}
		live := cached.DeepCopy()
		d := &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{
				Namespace:   "ns",
				Name:        spec.Name(0),
				Annotations: map[string]string{names.RemoveAnnotation: spec.AutoRemove, names.ReplaceInProgressAnnotation: "true"},
			},
			Spec: appsv1.DeploymentSpec{Replicas: new(int32(0))},
		}

		switch change {
		case "cancelled":
			delete(d.Annotations, names.RemoveAnnotation)
		case "policy off":
			live.Spec.RemoveOSDsIfOutAndSafeToRemove = false
		case "now a replacement":
			saved.Operation = spec.Replace
		case "scaled up":
			*d.Spec.Replicas = 1
		case "pod":
			objects = append(objects, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", Labels: map[string]string{names.OSDIDLabel: "0"}}})
		case "id reused":
			saved.UUID = "earlier"
		case "in":
			must(cephosd.In(0).Do(t.Context(), mem))
		case "degraded":
			mem.StopOSD(1)
		}
		mem.Tick(30)

		saved.Record.UUID = saved.UUID
		d.Annotations[names.ReplacementStateAnnotation] = saved.Encode()
		store, err := kittest.NewStore(scheme, append(objects, d, live)...)
		must(err)
		must(store.Client().Get(t.Context(), client.ObjectKeyFromObject(d), d))

		r := access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return mem }}
		guard := guard.Guard{For: plan.PurgeDrained, Operation: spec.Remove, UUID: saved.UUID, Namespace: "ns", Name: d.Name, UID: d.UID}
		w, err := guard.Confirm(t.Context(), r, cached)
		if err != nil || !strings.Contains(fmt.Sprint(w), want) {
			t.Errorf("%s: Confirm = %v, %v; want %q", change, w, err, want)
		}
	}
}
