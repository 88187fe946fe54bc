package guard_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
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

	// Each key names what changes after the purge was planned, and its value is a part of the resulting wait. "<nil>" means no wait.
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
		// osd.0 is drained, stopped and down, and its automatic removal is accepted.
		objects := childtest.Bootstrapped(t, "ns")
		clusterIdentity, err := identity.Parse(objects[0].(*corev1.Secret).Data)
		must(err)
		fakeCeph := cephtest.Healthy(t, 4, 1, cephtest.FSID(clusterIdentity.FSID))
		osds := cephosd.New(fakeCeph)
		must(ceph.Discard(fakeCeph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8, "pool_type", "replicated", "size", 3))))
		must(cephosd.Out(0).Do(t.Context(), fakeCeph))
		fakeCeph.Settle()

		if change != "up" {
			fakeCeph.StopOSD(0)
			must(cephosd.Down(0).Do(t.Context(), fakeCeph))
		}
		osdMap, err := osds.Dump(t.Context())
		must(err)

		saved := plan.SavedState{Operation: spec.Remove, UUID: osdMap.OSDs[0].UUID, Node: "n0"}
		cached := &cephv1.CephCluster{Namespace: "ns", Name: "c", Spec: cephv1.ClusterSpec{RemoveOSDsIfOutAndSafeToRemove: true}}
		live := cached.DeepCopy()
		deployment := &appsv1.Deployment{
			Namespace:   "ns",
			Name:        spec.Name(0),
			Annotations: map[string]string{names.RemoveAnnotation: spec.AutoRemove, names.ReplaceInProgressAnnotation: "true"},
			Spec:        appsv1.DeploymentSpec{Replicas: new(int32(0))},
		}

		switch change {
		case "cancelled":
			delete(deployment.Annotations, names.RemoveAnnotation)
		case "policy off":
			live.Spec.RemoveOSDsIfOutAndSafeToRemove = false
		case "now a replacement":
			saved.Operation = spec.Replace
		case "scaled up":
			*deployment.Spec.Replicas = 1
		case "pod":
			objects = append(objects, &corev1.Pod{Namespace: "ns", Name: "p", Labels: map[string]string{names.OSDIDLabel: "0"}})
		case "id reused":
			saved.UUID = "earlier"
		case "in":
			must(cephosd.In(0).Do(t.Context(), fakeCeph))
		case "degraded":
			fakeCeph.StopOSD(1)
		}
		fakeCeph.Tick(30)

		saved.Record.UUID = saved.UUID
		deployment.Annotations[names.ReplacementStateAnnotation] = saved.Encode()
		store, err := kittest.NewStore(scheme, append(objects, deployment, live)...)
		must(err)
		must(store.Client().Get(t.Context(), client.ObjectKeyFromObject(deployment), deployment))

		reader := access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return fakeCeph }}
		purgeGuard := guard.Guard{For: plan.PurgeDrained, Operation: spec.Remove, UUID: saved.UUID, Namespace: "ns", Name: deployment.Name, UID: deployment.UID}
		wait, err := purgeGuard.Confirm(t.Context(), reader, cached)
		if err != nil || !strings.Contains(fmt.Sprint(wait), want) {
			t.Errorf("%s: Confirm = %v, %v; want %q", change, wait, err, want)
		}
	}
}
